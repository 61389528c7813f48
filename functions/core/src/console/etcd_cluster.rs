//! The view of one etcd cluster: its problems, the progress of a restore, its members, and its
//! recovery points as a timeline and as a list.

use etcd_backup_contract::restore::Event;
use etcd_backup_contract::warning::Warning;
use maud::{Markup, html};
use serde_json::Value;

use super::action::{ButtonStyle, open_etcd_cluster, open_point, plan, plan_latest, sent};
use super::badge::Badge;
use super::confirmation::{joined, undone};
use super::functions::ViewFunction;
use super::need::in_words;
use super::notes::{doubtful_snapshots, warnings};
use super::page::{page, table};
use super::point::kept;
use super::recovery::recorded;
use super::steps;
use super::timeline::timeline;
use super::view::Viewer;
use super::words::{ago, at, count, foreign, list, prose};
use crate::model::ec2::commands;
use crate::model::ec2::ids::Member;
use crate::model::restore_marks::id::RestoreId;
use crate::model::restores::finished::Finished;
use crate::model::restores::under_way::NextEvents;
use crate::status::{EtcdClusterDetails, MemberHealth, Need, PointDetails, UnfinishedRestore};

/// The most recovery points in the list.
const MOST_POINTS: usize = 150;
/// The most finished restores that are shown.
const MOST_FINISHED: usize = 3;
/// The most doubtful snapshots that are shown.
const MOST_DOUBTFUL: usize = 20;

/// Makes the view. If `details` is `None`, there is neither a volume nor a recovery point of that
/// name.
#[must_use]
pub fn etcd_cluster(
    viewer: &Viewer,
    details: Option<&EtcdClusterDetails>,
    other_warnings: &[Warning],
) -> String {
    let Some(details) = details else {
        return page(
            viewer,
            &viewer.asked,
            &html! { "No such etcd cluster" },
            &viewer.home(),
            &html! {
                p { "It has neither volumes nor recovery points in this account and region." }
                (warnings(viewer, other_warnings))
            },
        );
    };
    let place = open_etcd_cluster(&details.health.etcd_cluster);
    let title = html! { "etcd " (details.health.etcd_cluster.name) " of " (details.health.etcd_cluster.cluster) };
    let actions = html! { (viewer.refresh(&place)) (viewer.home()) };
    let body = html! {
        (state(viewer, details))
        @for restore in &details.health.restores { (unfinished(viewer, details, restore)) }
        @if let Some(ended) = &details.health.last_recovery { (recorded::last(viewer, &details.health.etcd_cluster.cluster, ended)) }
        @for restore in details.health.finished.iter().take(MOST_FINISHED) { (finished(viewer, restore)) }
        h3 { "Recovery points" }
        (timeline(viewer, details))
        (points(viewer, details))
        h3 { "Members now" }
        (members(&details.health.members))
        (doubtful(details))
        (warnings(viewer, other_warnings))
    };
    page(viewer, &place, &title, &actions, &body)
}

fn state(viewer: &Viewer, details: &EtcdClusterDetails) -> Markup {
    html! {
        (in_words(details.health.need))
        // An unfinished restore has its own instructions.
        @if details.health.need.is_any() && details.health.restores.is_empty() { (steps::all(viewer, &details.health)) }
        @if details.health.need == Need::Restore && viewer.can_recover() {
            div class="actions" {
                (viewer.plan_recovery(&commands::recover(&details.health.etcd_cluster.cluster), ButtonStyle::Primary))
                (viewer.call(ViewFunction::Plan, &plan_latest(&details.health.etcd_cluster), ButtonStyle::Normal, "Plan a restore by hand"))
                span class="soft" { "Both show a plan first." }
            }
        } @else if details.health.need == Need::Restore {
            div class="actions" {
                (viewer.call(ViewFunction::Plan, &plan_latest(&details.health.etcd_cluster), ButtonStyle::Primary, "Plan a restore of the newest point"))
                span class="soft" { "Changes nothing. Or choose another point below." }
            }
        }
    }
}

/// A restore whose volumes wait, with the buttons to continue or undo it.
fn unfinished(
    viewer: &Viewer,
    details: &EtcdClusterDetails,
    restore: &UnfinishedRestore,
) -> Markup {
    let waiting = list(restore.waiting.keys());
    let NextEvents { then, undo } = &restore.next;
    html! {
        div class="box wait" {
            span class="state" { (Badge::Pending.shape()) span { "Restore under way" } }
            p {
                @if let Some(point) = restore.point { "Of the point " (at(point.time())) ". " }
                @if then.is_some() {
                    "The members of the first stage have their volumes. The volumes of " (waiting) " wait for the second stage. Continue when the members of the first stage \
                         are healthy: " code { "etcdctl endpoint health --cluster" } " must report each as healthy."
                } @else {
                    "The volumes of " (waiting) " are made, but the members do not use them yet. If nothing is running \
                         any more, the restore was interrupted: continue it, or undo it."
                }
            }
            p class="soft" { "Restore " (foreign(&restore.id)) }
            div class="actions" {
                @if let Some(then) = then {
                    (viewer.call_once_confirmed(ViewFunction::Restore, &sent(then), ButtonStyle::Primary, "Next stage",
                        &joined(&list(restore.waiting.values()), then)))
                } @else if let Some(again) = plan_again(details, restore) {
                    (viewer.call(ViewFunction::Plan, &again, ButtonStyle::Primary, "Continue"))
                }
                (viewer.call_once_confirmed(ViewFunction::Restore, &sent(undo), ButtonStyle::Normal, "Undo", &undone(undo)))
            }
        }
    }
}

/// A finished restore. It is shown as long as the old volumes exist.
fn finished(viewer: &Viewer, restore: &Finished) -> Markup {
    let (style, label) = if restore.is_undo_begun {
        (ButtonStyle::Primary, "Continue the undo")
    } else {
        (ButtonStyle::Normal, "Undo")
    };
    html! {
        div class="box plain" {
            @if restore.is_undo_begun {
                p { "An undo has begun and is not finished: the old volumes still exist, without \
                     their tags. Continue it." }
            } @else {
                span class="state" { (Badge::Sound.shape()) span { "Restored " (ago(restore.at.time(), viewer.now)) } }
                p { "The old volumes still exist. If the restore was a mistake, stop the \
                     control-plane nodes, then undo it." }
            }
            div class="actions" {
                (viewer.call_once_confirmed(ViewFunction::Restore, &sent(&restore.undo), style, label, &undone(&restore.undo)))
            }
        }
    }
}

/// A plan with the id of an interrupted restore shows its progress, and can continue it.
fn plan_again(details: &EtcdClusterDetails, restore: &UnfinishedRestore) -> Option<Value> {
    let id = RestoreId::parse(&restore.id).ok()?;
    let point = restore.point?;
    Some(sent(&Event {
        id: Some(id.to_string()),
        ..plan(&details.health.etcd_cluster, point.to_string())
    }))
}

fn members(members: &[MemberHealth]) -> Markup {
    let rows = html! {
        @for member in members {
            tr {
                td { (member.member.as_ref().map_or("not readable", Member::as_str)) }
                td class="id" { (member.volume.as_ref().map_or("none", |volume| volume.as_str())) }
                td { (member.zone.as_ref().map_or("", |zone| zone.as_str())) }
                td class="long" {
                    @match &member.wrong { Some(wrong) => span class="warn" { (prose(wrong)) }, None => "has its volume" }
                }
            }
        }
    };
    table("Members now", &["Member", "Volume", "Zone", "State"], &rows)
}

fn points(viewer: &Viewer, details: &EtcdClusterDetails) -> Markup {
    let rows = html! { @for point in details.points.iter().take(MOST_POINTS) { (row(viewer, details, point)) } };
    html! {
        @if details.points.is_empty() { p { "There is none." } }
        @else { (table("Recovery points", &["Point", "State", "Age", "Why it is kept"], &rows)) }
        @if details.points.len() > MOST_POINTS { p { (count(details.points.len() - MOST_POINTS, "older point")) " not shown." } }
    }
}

fn row(viewer: &Viewer, details: &EtcdClusterDetails, point: &PointDetails) -> Markup {
    let time = point.listed.recovery_point;
    html! {
        tr {
            td { (viewer.open(&open_point(&details.health.etcd_cluster, point), ButtonStyle::Name, &at(time))) }
            td { (Badge::of(&point.listed).with_word()) }
            td { (ago(time, viewer.now)) }
            td class="long" { (kept(&point.kept)) }
        }
    }
}

fn doubtful(details: &EtcdClusterDetails) -> Markup {
    html! {
        @if !details.doubtful.is_empty() {
            h3 { "Doubtful snapshots" }
            p class="soft" { (Badge::Doubtful.meaning()) " As long as a changed snapshot exists, no snapshot of this etcd cluster is \
                 pruned." }
            (doubtful_snapshots(&details.doubtful.iter().take(MOST_DOUBTFUL).collect::<Vec<_>>()))
            @if details.doubtful.len() > MOST_DOUBTFUL { p { (details.doubtful.len() - MOST_DOUBTFUL) " more not shown." } }
        }
    }
}
