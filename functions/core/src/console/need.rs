//! Says what an etcd cluster needs.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::status::FindingKind;
use maud::{Markup, html};

use super::badge::Badge;
use super::recovery::recorded;
use super::view::Viewer;
use super::words::{list, prose};
use crate::model::members::back_up_instead;
use crate::status::{Health, Need};

/// Two or three words, with a shape.
pub(crate) fn in_words(need: Need) -> Markup {
    let (shape, tone) = match need {
        Need::FinishRestore => (Badge::Pending, "bad"),
        Need::Restore | Need::Start | Need::Attach | Need::Outage => (Badge::Corrupt, "bad"),
        Need::Rejoin | Need::Enlarge | Need::Compact | Need::Impaired | Need::Repair => {
            (Badge::Partial, "bad")
        }
        Need::CorrectStore => (Badge::Doubtful, "bad"),
        Need::Mend
        | Need::Backup
        | Need::Migrate
        | Need::Compare
        | Need::Correct
        | Need::Recount => (Badge::Doubtful, "warn"),
        Need::Verify => (Badge::Unread, "wait"),
        Need::Nothing => (Badge::Sound, "good"),
        Need::Deleted => (Badge::Flawed, "plain"),
    };
    html! {
        span class={ "state " (tone) } {
            svg class="mark" viewBox="0 0 16 16" aria-hidden="true" { (shape.drawn()) }
            span { (need.in_words()) }
        }
    }
}

/// One or two sentences that say what to do.
pub(crate) fn advice(viewer: &Viewer, health: &Health) -> Markup {
    if let Some(step) = &health.read_first {
        return prose(step);
    }
    match health.need {
        Need::FinishRestore if let Some(recovery) = &health.recovery => {
            recorded::under_way(viewer, recovery)
        }
        Need::FinishRestore => {
            let waiting = list(
                health
                    .restores
                    .iter()
                    .flat_map(|restore| restore.waiting.keys()),
            );
            html! {
                @if waiting.is_empty() { "An undo is not finished. Open this etcd cluster to continue it." }
                @else { "The volumes of " (waiting) " wait. Open this etcd cluster to continue or undo the restore." }
            }
        }
        Need::Restore | Need::Rejoin => html! {
            @if health.finding == Some(FindingKind::UnreadVolumes) {
                (prose(back_up_instead(&health.etcd_cluster))) ". Otherwise etcd is lost. "
            }
            @if let Some(lost) = &health.lost {
                "No volume, or a blank one: " (list(&lost.members)) ". So " (viewer.advice(&lost.advice(Some(&health.etcd_cluster.cluster))))
            }
            @if let Some(event) = &health.accept_deletion {
                " If you deleted it on purpose, " (prose(Text::from(event.clone()))) "."
            }
        },
        Need::Start
        | Need::Attach
        | Need::Outage
        | Need::Enlarge
        | Need::Compact
        | Need::Impaired
        | Need::Repair => html! {
            @for step in &health.against_troubles { (viewer.advice(step)) " " }
        },
        Need::Mend => {
            let wrong = health
                .members
                .iter()
                .find_map(|member| member.wrong.clone())
                .unwrap_or_default();
            prose(wrong)
        }
        Need::Backup => {
            html! { "Look at the alarms, and at the last errors of " code { "backup" } " on this dashboard." }
        }
        Need::Verify => {
            let sound = if health.verified.is_some() {
                "The newest sound point is more than a day old"
            } else {
                "No point was found sound yet"
            };
            if let Some(findings) = &health.explanation {
                return html! { (sound) ". In the newest point, " (prose(findings)) "." };
            }
            html! { (sound) ". Open the newest point, and have its snapshots read." }
        }
        Need::CorrectStore | Need::Migrate | Need::Compare | Need::Correct | Need::Recount => {
            prose(health.explanation.clone().unwrap_or_default())
        }
        Need::Nothing => html! { "Nothing to do." },
        Need::Deleted => {
            html! { "If the cluster was deleted on purpose, delete its snapshots by hand." }
        }
    }
}
