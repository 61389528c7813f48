//! The view of one etcd cluster: its problems, the progress of a restore, its members, and its
//! recovery points as a timeline and as a list.

use etcd_backup_contract::humanize::etcd_clusters_at_start;
use etcd_backup_contract::warning::Warning;
use maud::{Markup, html};

use super::action::{ButtonStyle, etcd_cluster_event, point_event, to_payload};
use super::badge::Badge;
use super::confirmation::undo_prompt;
use super::formatting::{count, format_relative, format_time, render_text, sanitize};
use super::functions::ViewFunction;
use super::need::render_diagnosis;
use super::notes::{render_untrusted_snapshots, render_warnings};
use super::page::{render_page, table};
use super::point::describe_retention;
use super::readiness;
use super::recovery::recorded;
use super::steps;
use super::timeline::render_timeline;
use super::view::ViewContext;
use crate::model::ec2::ids::Member;
use crate::model::restores::finished::FinishedRestore;
use crate::status::{EtcdClusterDetails, MemberHealth, PointDetails, UnfinishedRestore};

/// Maximum number of recovery points to list.
const MAX_POINTS: usize = 150;
/// Maximum number of finished restores to show.
const MAX_FINISHED_RESTORES: usize = 3;
/// Maximum number of untrusted snapshots to show.
const MAX_UNTRUSTED_SNAPSHOTS: usize = 20;

/// Renders the etcd cluster view. `details` is `None` if the etcd cluster has neither volumes nor
/// recovery points.
#[must_use]
pub fn render_etcd_cluster(
    viewer: &ViewContext,
    details: Option<&EtcdClusterDetails>,
    other_warnings: &[Warning],
) -> String {
    let Some(details) = details else {
        return render_page(
            viewer,
            &viewer.event,
            &html! { "No such etcd cluster" },
            &viewer.home_button(),
            &html! {
                p { "It has neither volumes nor recovery points in this account and region." }
                (render_warnings(viewer, other_warnings))
            },
        );
    };
    let view_event = etcd_cluster_event(&details.health.etcd_cluster);
    let title = html! { (etcd_clusters_at_start([&details.health.etcd_cluster.name])) " of " (details.health.etcd_cluster.cluster) };
    let check = readiness::button(viewer, Some(details.health.etcd_cluster.cluster.as_str()));
    let actions = html! { (viewer.refresh_button(&view_event)) (check) (viewer.home_button()) };
    let mut warnings = other_warnings.to_vec();
    warnings.retain(|warning| {
        let mut steps = details.health.all_steps();
        !details.health.covers(warning)
            && !steps.any(|step| step.details.contains(warning.message.as_str()))
    });
    let body = html! {
        (render_state(viewer, details))
        @let style = ButtonStyle::primary_if(details.health.restores.len() == 1);
        @for restore in &details.health.restores { (render_interrupted_restore(viewer, restore, style)) }
        @if let Some(recovery) = &details.health.last_recovery {
            // During a new outage, showing a finished recovery would suggest that all is well, so
            // show it only if it can still be undone.
            @if recovery.can_be_undone || !details.health.need.is_urgent() { (recorded::render_finished(viewer, &details.health.etcd_cluster.cluster, recovery)) }
        }
        @for (index, restore) in details.health.finished.iter().take(MAX_FINISHED_RESTORES).enumerate() {
            @let label = if index == 0 { "Undo".to_owned() } else { format!("Undo restore {}", sanitize(&restore.id)) };
            (render_finished_restore(viewer, restore, &label))
        }
        h3 { "Recovery points" }
        (render_timeline(viewer, details))
        (render_points(viewer, details))
        h3 { "Members" }
        (render_members(&details.health.members))
        (render_untrusted(details))
        (render_warnings(viewer, &warnings))
    };
    render_page(viewer, &view_event, &title, &actions, &body)
}

fn render_state(viewer: &ViewContext, details: &EtcdClusterDetails) -> Markup {
    html! {
        (render_diagnosis(details.health.diagnosis()))
        @if details.health.has_steps() { (steps::render_all(viewer, &details.health)) }
    }
}

/// Renders the button that resumes an interrupted restore. The button plans the restore again,
/// because the volumes' tags do not store the original `apply` event.
fn render_interrupted_restore(
    viewer: &ViewContext,
    restore: &UnfinishedRestore,
    style: ButtonStyle,
) -> Markup {
    html! {
        @if let (None, Some(event)) = (&restore.next.second_stage, &restore.plan_again) {
            div class="actions" {
                (viewer.call_button(ViewFunction::Plan, &to_payload(event), style, "Continue"))
                span class="soft" { "Shows the plan of restore " (sanitize(&restore.id)) " again." }
            }
        }
    }
}

/// Renders a finished restore, which is shown as long as the old volumes exist.
fn render_finished_restore(viewer: &ViewContext, restore: &FinishedRestore, label: &str) -> Markup {
    html! {
        // An interrupted undo is already shown in the next steps.
        @if !restore.is_undo_started {
            div class="box plain" {
                span class="state" { (Badge::Verified.icon()) span { "Restored " (format_relative(restore.retired_at.time(), viewer.now)) } }
                p { "The old volumes still exist. If the restore was a mistake, pause kops and stop the \
                     control-plane nodes, then undo it. While a restored volume is attached, Undo is \
                     refused, and shows the commands that stop the nodes." }
                div class="actions" {
                    (viewer.confirm_button(ViewFunction::Restore, &to_payload(&restore.undo), ButtonStyle::Normal, label, &undo_prompt(&restore.undo)))
                }
            }
        }
    }
}

fn render_members(members: &[MemberHealth]) -> Markup {
    let same_problem =
        members.chunk_by(|left, right| left.problem.is_some() && left.problem == right.problem);
    let rows = html! {
        @for group in same_problem { @for (index, member) in group.iter().enumerate() {
            tr {
                td { (member.member.as_ref().map_or("unreadable", Member::as_str)) }
                td class="id" { (member.volume.as_ref().map_or("none", |volume| volume.as_str())) }
                td { (member.zone.as_ref().map_or("", |zone| zone.as_str())) }
                @if index == 0 {
                    td class="long" rowspan=(group.len()) {
                        @match &member.problem { Some(problem) => span class="warn" { (render_text(problem)) }, None => "has its volume" }
                    }
                }
            }
        } }
    };
    table("Members", &["Member", "Volume", "Zone", "State"], &rows)
}

fn render_points(viewer: &ViewContext, details: &EtcdClusterDetails) -> Markup {
    let rows = html! { @for point in details.points.iter().take(MAX_POINTS) { (render_row(viewer, details, point)) } };
    html! {
        @if details.points.is_empty() { p { "None yet." } }
        @else { (table("Recovery points", &["Point", "State", "Age", "Why it is kept"], &rows)) }
        @if details.points.len() > MAX_POINTS { p { (count(details.points.len() - MAX_POINTS, "older point")) " not shown." } }
    }
}

fn render_row(viewer: &ViewContext, details: &EtcdClusterDetails, point: &PointDetails) -> Markup {
    let time = point.listed.recovery_point;
    html! {
        tr {
            td { (viewer.open_button(&point_event(&details.health.etcd_cluster, point), ButtonStyle::Link, &format_time(time))) }
            td { (Badge::for_point(point).render()) }
            td { (format_relative(time, viewer.now)) }
            td class="long" { (describe_retention(point)) }
        }
    }
}

fn render_untrusted(details: &EtcdClusterDetails) -> Markup {
    html! {
        @if !details.untrusted.is_empty() {
            h3 { "Untrusted snapshots" }
            p class="soft" { (Badge::Untrusted.description()) " Pruning of this etcd cluster is paused \
                while a modified snapshot exists." }
            (render_untrusted_snapshots(&details.untrusted.iter().take(MAX_UNTRUSTED_SNAPSHOTS).collect::<Vec<_>>()))
            @if details.untrusted.len() > MAX_UNTRUSTED_SNAPSHOTS { p { (details.untrusted.len() - MAX_UNTRUSTED_SNAPSHOTS) " more not shown." } }
        }
    }
}
