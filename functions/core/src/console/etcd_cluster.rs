//! The view of one etcd cluster: its problems, the progress of a restore, its members, and its
//! recovery points as a timeline and as a list.

use maud::{Markup, html};
use serde_json::Value;

use super::action::{
    ButtonStyle, joined, open_etcd_cluster, open_point, plan_latest, sent, undone,
};
use super::functions::Function;
use super::overview::{advice, doubtful_snapshots, in_words, warnings};
use super::page::{page, table};
use super::point::kept;
use super::timeline::timeline;
use super::view::Viewer;
use super::words::{Mark, ago, at, count, foreign, list, prose};
use crate::console::action::plan;
use crate::contract::restore::Event;
use crate::contract::warning::Warning;
use crate::model::restore_marks::id::RestoreId;
use crate::model::restores::finished::Finished;
use crate::model::restores::under_way::NextEvents;
use crate::status::{Need, Surveyed, SurveyedMember, SurveyedPoint, SurveyedRestore};

/// The most recovery points in the list.
const MOST_POINTS: usize = 150;
/// The most finished restores that are shown.
const MOST_FINISHED: usize = 3;
/// The most doubtful snapshots that are shown.
const MOST_DOUBTFUL: usize = 20;

/// Makes the view. If `one` is `None`, there is neither a volume nor a recovery point of that name.
#[must_use]
pub fn etcd_cluster(viewer: &Viewer, one: Option<&Surveyed>, told_warnings: &[Warning]) -> String {
    let Some(one) = one else {
        return page(
            viewer,
            &viewer.asked,
            &html! { "No such etcd cluster" },
            &viewer.home(),
            &html! {
                p { "It has neither volumes nor recovery points in this account and region." }
                (warnings(told_warnings))
            },
        );
    };
    let place = open_etcd_cluster(&one.etcd_cluster);
    let title = html! { "etcd " (one.etcd_cluster.name) " of " (one.etcd_cluster.cluster) };
    let actions = html! { (viewer.refresh(&place)) (viewer.home()) };
    let body = html! {
        (state(viewer, one))
        @for restore in &one.restores { (unfinished(viewer, one, restore)) }
        @for restore in one.finished.iter().take(MOST_FINISHED) { (finished(viewer, restore)) }
        h3 { "Recovery points" }
        (timeline(viewer, one))
        (points(viewer, one))
        h3 { "Members now" }
        (members(&one.members))
        (doubtful(one))
        (warnings(told_warnings))
    };
    page(viewer, &place, &title, &actions, &body)
}

fn state(viewer: &Viewer, one: &Surveyed) -> Markup {
    html! {
        (in_words(one.need))
        // An unfinished restore has its own instructions.
        @if one.need.is_any() && one.restores.is_empty() { p { (advice(one)) } }
        @if one.need == Need::Restore {
            div class="actions" {
                (viewer.call(Function::Plan, &plan_latest(&one.etcd_cluster), ButtonStyle::Primary, "Plan a restore of the newest point"))
                span class="soft" { "Changes nothing. Or choose another point below." }
            }
        }
    }
}

/// A restore whose volumes wait, with the buttons to continue or undo it.
fn unfinished(viewer: &Viewer, one: &Surveyed, restore: &SurveyedRestore) -> Markup {
    let waiting = list(restore.waiting.keys());
    let NextEvents { then, undo } = &restore.next;
    html! {
        div class="box wait" {
            span class="state" { (Mark::Pending.shape(false)) span { "Restore under way" } }
            p {
                @if let Some(point) = restore.point { "Of the point " (at(point.time())) ". " }
                @if then.is_some() {
                    "The first stage is tagged; the volumes of " (waiting) " wait for the second. Continue when the members of the first are \
                         healthy: " code { "etcdctl endpoint health --cluster" } " must report each as healthy."
                } @else {
                    "The volumes of " (waiting) " are made, but the members do not use them yet. If nothing is running \
                         any more, the restore was interrupted: continue it, or undo it."
                }
            }
            p class="soft" { "Restore " (foreign(&restore.id)) }
            div class="actions" {
                @if let Some(then) = then {
                    (viewer.call_once_confirmed(Function::Restore, &sent(then), ButtonStyle::Primary, "Next stage",
                        &joined(&list(restore.waiting.values()), then)))
                } @else if let Some(again) = plan_again(one, restore) {
                    (viewer.call(Function::Plan, &again, ButtonStyle::Primary, "Continue"))
                }
                (viewer.call_once_confirmed(Function::Restore, &sent(undo), ButtonStyle::Normal, "Undo", &undone(undo)))
            }
        }
    }
}

/// A finished restore. It is shown as long as the old volumes exist.
fn finished(viewer: &Viewer, restore: &Finished) -> Markup {
    let (look, button) = if restore.is_undo_begun {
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
                span class="state" { (Mark::Sound.shape(false)) span { "Restored " (ago(restore.at.time(), viewer.now)) } }
                p { "The old volumes still exist. If the restore was a mistake, stop the \
                     control-plane nodes, then undo it." }
            }
            div class="actions" {
                (viewer.call_once_confirmed(Function::Restore, &sent(&restore.undo), look, button, &undone(&restore.undo)))
            }
        }
    }
}

/// A plan with the id of an interrupted restore shows its progress, and can continue it.
fn plan_again(one: &Surveyed, restore: &SurveyedRestore) -> Option<Value> {
    let (id, point) = (RestoreId::parse(&restore.id).ok()?, restore.point?);
    Some(sent(&Event {
        id: Some(id.to_string()),
        ..plan(&one.etcd_cluster, point.to_string())
    }))
}

fn members(members: &[SurveyedMember]) -> Markup {
    let rows = html! {
        @for one in members {
            tr {
                td { (one.member.as_ref().map_or("not readable", |member| member.as_str())) }
                td class="id" { (one.volume.as_ref().map_or("none", |volume| volume.as_str())) }
                td { (one.zone.as_ref().map_or("", |zone| zone.as_str())) }
                td class="long" {
                    @match &one.wrong { Some(wrong) => span class="warn" { (prose(wrong)) }, None => "has its volume" }
                }
            }
        }
    };
    table("Members now", &["Member", "Volume", "Zone", "State"], &rows)
}

fn points(viewer: &Viewer, one: &Surveyed) -> Markup {
    let rows =
        html! { @for point in one.points.iter().take(MOST_POINTS) { (row(viewer, one, point)) } };
    html! {
        @if one.points.is_empty() { p { "There is none." } }
        @else { (table("Recovery points", &["Point", "State", "Age", "Why it is kept"], &rows)) }
        @if one.points.len() > MOST_POINTS { p { (count(one.points.len() - MOST_POINTS, "older point")) " not shown." } }
    }
}

fn row(viewer: &Viewer, one: &Surveyed, point: &SurveyedPoint) -> Markup {
    let time = point.listed.recovery_point;
    html! {
        tr {
            td { (viewer.open(&open_point(&one.etcd_cluster, point), ButtonStyle::Name, &at(time))) }
            td { (Mark::of(&point.listed).with_word()) }
            td { (ago(time, viewer.now)) }
            td class="long" { (kept(&point.kept)) }
        }
    }
}

fn doubtful(one: &Surveyed) -> Markup {
    html! {
        @if !one.doubtful.is_empty() {
            h3 { "Doubtful snapshots" }
            p class="soft" { (Mark::Doubtful.meaning()) " As long as a changed snapshot exists, nothing of this etcd cluster is pruned." }
            (doubtful_snapshots(&one.doubtful.iter().take(MOST_DOUBTFUL).collect::<Vec<_>>()))
            @if one.doubtful.len() > MOST_DOUBTFUL { p { (one.doubtful.len() - MOST_DOUBTFUL) " more not shown." } }
        }
    }
}
