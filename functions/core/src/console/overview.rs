//! The view of all etcd clusters, the most urgent first.

use maud::{Markup, html};

use super::action::{ButtonStyle, open_etcd_cluster, plan_latest};
use super::functions::Function;
use super::page::page;
use super::timeline::last_day;
use super::view::Viewer;
use super::words::{Mark, age, at, count, foreign, list, prose};
use crate::contract::warning::Warning;
use crate::model::ec2::ids::EtcdClusterId;
use crate::status::{DoubtfulSnapshot, Need, Survey, Surveyed, SurveyedMember};

/// The most etcd clusters that are shown. Those without a problem come last.
const MOST_ROWS: usize = 40;
/// From this number on, there is a field to find an etcd cluster.
const MANY: usize = 8;

/// Makes the view.
#[must_use]
pub fn overview(viewer: &Viewer, survey: &Survey) -> String {
    let find = viewer.find.to_lowercase();
    let is_found =
        |etcd_cluster: &EtcdClusterId| etcd_cluster.to_string().to_lowercase().contains(&find);
    let found: Vec<&Surveyed> = survey
        .etcd_clusters
        .iter()
        .filter(|one| is_found(&one.etcd_cluster))
        .collect();
    let again = viewer.refresh(&viewer.home);
    let body = html! {
        @if survey.etcd_clusters.len() > MANY && viewer.functions.is_some() { (finder(viewer)) }
        @if found.is_empty() { p { (nothing_found(&viewer.find)) } }
        ul class="rows" { @for one in found.iter().take(MOST_ROWS) { (row(viewer, one)) } }
        @if found.len() > MOST_ROWS {
            p { (count(found.len() - MOST_ROWS, "more etcd cluster")) " not shown: those with the least to do. Find one by its name." }
        }
        (warnings(&survey.warnings))
    };
    page(
        viewer,
        &viewer.home,
        &html! { (summary(&found)) },
        &again,
        &body,
    )
}

/// One sentence that says whether somebody has to act.
fn summary(found: &[&Surveyed]) -> String {
    let urgent = found.iter().filter(|one| one.need.is_urgent()).count();
    let others = found.iter().filter(|one| one.need.is_any()).count() - urgent;
    let of = count(found.len(), "etcd cluster");
    let now = format!(
        "{urgent} {} attention now",
        if urgent == 1 { "needs" } else { "need" }
    );
    match (urgent, others) {
        (0, 0) => format!("{of}: nothing to do"),
        (0, others) => format!("{of}: {others} to look at"),
        (_, 0) => format!("{of}: {now}"),
        (_, others) => format!("{of}: {now}, {others} to look at"),
    }
}

fn finder(viewer: &Viewer) -> Markup {
    html! {
        form class="actions" method="dialog" {
            label for="evb-find" { "Cluster" }
            input type="text" id="evb-find" name="find" value=(foreign(&viewer.find));
            (viewer.call(Function::Console, &viewer.home, ButtonStyle::Normal, "Find"))
            (viewer.call_on_enter(Function::Console, &viewer.home))
        }
    }
}

fn nothing_found(find: &str) -> String {
    if find.is_empty() {
        "No volume has an etcd tag, and there is no recovery point. Is this the right region?"
            .to_owned()
    } else {
        format!("No etcd cluster has \"{}\" in its name.", foreign(find))
    }
}

/// Snapshots, each with the reason why it does not count.
pub(super) fn doubtful_snapshots(doubtful: &[&DoubtfulSnapshot]) -> Markup {
    html! {
        ul class="notes" {
            @for one in doubtful {
                li { span class="id" { (one.snapshot) } ", of " (at(one.started)) ": " (prose(&one.why)) }
            }
        }
    }
}

fn row(viewer: &Viewer, one: &Surveyed) -> Markup {
    html! {
        li {
            div {
                (viewer.open(&open_etcd_cluster(&one.etcd_cluster), ButtonStyle::Name, one.etcd_cluster.name.as_str()))
                " " span class="soft" { (one.etcd_cluster.cluster) }
                div { (in_words(one.need)) }
                @if one.need.is_any() { p class="soft" { (advice(one)) } }
            }
            dl {
                div { dt { "Newest point" } dd { (age(one.newest, viewer.now)) } }
                div { dt { "Newest sound" } dd { (age(one.verified, viewer.now)) } }
                div { dt { "Members" } dd class="chips" { @for member in &one.members { (chip(member)) } } }
            }
            div { p class="soft" { "Last 24 hours" } (last_day(&one.points, viewer.now)) }
            div class="actions" {
                @if one.need == Need::Restore {
                    (viewer.call(Function::Plan, &plan_latest(&one.etcd_cluster), ButtonStyle::Primary, "Plan"))
                }
            }
        }
    }
}

/// A member, with a word for its problem.
fn chip(member: &SurveyedMember) -> Markup {
    let name = member.member.as_ref().map_or("?", |member| member.as_str());
    html! {
        @match (&member.wrong, lost(member)) {
            (None, _) => span { (name) },
            (Some(_), true) => span class="bad" { (name) " lost" },
            (Some(_), false) => span class="warn" { (name) " ?" },
        }
    }
}

/// Two or three words, with a shape.
pub(crate) fn in_words(need: Need) -> Markup {
    let (shape, tone) = match need {
        Need::FinishRestore => (Mark::Pending, "bad"),
        Need::Restore | Need::Outage => (Mark::Corrupt, "bad"),
        Need::Rejoin | Need::Enlarge | Need::Impaired | Need::Repair => (Mark::Partial, "bad"),
        Need::Mend | Need::Backup | Need::Migrate | Need::Compare | Need::Recount => {
            (Mark::Doubtful, "warn")
        }
        Need::Verify => (Mark::Unread, "wait"),
        Need::Nothing => (Mark::Sound, "good"),
        Need::Deleted => (Mark::Flawed, "plain"),
    };
    html! {
        span class={ "state " (tone) } {
            svg class="mark" viewBox="0 0 16 16" aria-hidden="true" { (shape.drawn(false)) }
            span { (need.in_words()) }
        }
    }
}

/// One or two sentences that say what to do.
pub(crate) fn advice(one: &Surveyed) -> Markup {
    match one.need {
        Need::FinishRestore if let Some(recovery) = &one.recovery => {
            html! { (prose(&recovery.advice())) "." }
        }
        Need::FinishRestore => {
            let waiting = list(
                one.restores
                    .iter()
                    .flat_map(|restore| restore.waiting.keys()),
            );
            html! {
                @if waiting.is_empty() { "An undo is not finished. Open this etcd cluster to continue it." }
                @else { "The volumes of " (waiting) " wait. Open this etcd cluster to continue or undo the restore." }
            }
        }
        Need::Restore | Need::Rejoin => html! {
            @if let Some(lost) = &one.lost {
                "No volume, or a blank one: " (list(&lost.members)) ". So " (prose(&lost.advice(Some(&one.etcd_cluster.cluster)))) "."
            }
        },
        Need::Outage | Need::Enlarge | Need::Impaired | Need::Repair => html! {
            @for step in &one.against_troubles { (prose(step)) ". " }
        },
        Need::Mend => {
            let wrong = one
                .members
                .iter()
                .find_map(|member| member.wrong.as_deref())
                .unwrap_or_default();
            prose(wrong)
        }
        Need::Backup => {
            html! { "Look at the alarms, and at the last errors of " code { "backup" } " on this dashboard." }
        }
        Need::Verify => {
            let sound = if one.verified.is_some() {
                "The newest sound point is more than a day old"
            } else {
                "No point was found sound yet"
            };
            html! { (sound) ". Open the newest point, and have it read." }
        }
        Need::Migrate | Need::Compare | Need::Recount => {
            prose(one.told.as_deref().unwrap_or_default())
        }
        Need::Nothing => html! { "Nothing to do." },
        Need::Deleted => {
            html! { "If the cluster was deleted on purpose, delete its snapshots by hand." }
        }
    }
}

/// Whether a member has no volume.
pub(crate) fn lost(member: &SurveyedMember) -> bool {
    member.volume.is_none()
}

/// The most warnings that are shown.
const MOST_WARNINGS: usize = 10;

pub(crate) fn warnings(warnings: &[Warning]) -> Markup {
    html! {
        @if !warnings.is_empty() {
            h3 { "Warnings" }
            ul class="notes" { @for warning in warnings.iter().take(MOST_WARNINGS) { li { (prose(&warning.message)) } } }
            @if warnings.len() > MOST_WARNINGS {
                p class="soft" {
                    (count(warnings.len() - MOST_WARNINGS, "more warning")) ". To see them all, send " code { "{}" }
                    " to the function " code { "plan" } "."
                }
            }
        }
    }
}
