//! The recovery point view: its contents, its status and the restore actions.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::advice::{Part, Remedy};
use etcd_backup_contract::field;
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::restore::{ListedMember, ListedPoint, Mode};
use etcd_backup_contract::verify::VerifyResult;
use maud::{Markup, html};
use serde::Deserialize;
use serde_json::json;

use super::action::{ButtonStyle, etcd_cluster_event, navigation_event, point_event};
use super::badge::Badge;
use super::confirmation::VERIFY_PROMPT;
use super::formatting::{
    first_line, format_relative, format_time, render_startup_order, render_text, sanitize,
};
use super::functions::ViewFunction;
use super::notes::{render_untrusted_snapshots, render_warnings};
use super::page::{notice, render_page, table};
use super::restore::plan_again_button;
use super::view::ViewContext;
use crate::model::ec2::commands;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::Slot;
use crate::model::point::retention::KeepReason;
use crate::model::raft::verdict::{Verdict, VerdictTag};
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::provenance::is_within_slot_window;
use crate::status::{EtcdClusterDetails, PointDetails, UntrustedSnapshotDetails};

/// Renders the recovery point view, or a notice if the point does not exist.
#[must_use]
pub fn render_point(
    viewer: &ViewContext,
    etcd_cluster: &EtcdClusterId,
    slot: Slot,
    details: Option<&EtcdClusterDetails>,
    snapshots: &[Snapshot],
) -> String {
    let found = details.and_then(|details| {
        details
            .points
            .iter()
            .find(|point| point.listed.recovery_point == slot.time())
    });
    let back = viewer.open_button(
        &etcd_cluster_event(etcd_cluster),
        ButtonStyle::Normal,
        &format!("Back to etcd {}", etcd_cluster.name),
    );
    let title = html! { (format_time(slot.time())) " of etcd " (etcd_cluster.name) ", " (etcd_cluster.cluster) };
    let Some(point) = found else {
        let is_manual = true;
        let is_in_slot = |snapshot: &&UntrustedSnapshotDetails| {
            is_within_slot_window(slot, is_manual, snapshot.started)
        };
        let untrusted: Vec<&UntrustedSnapshotDetails> = details
            .iter()
            .flat_map(|details| &details.untrusted)
            .filter(is_in_slot)
            .collect();
        let gone = html! {
            @if untrusted.is_empty() {
                p { "This recovery point no longer exists. It may have been pruned." }
            } @else {
                p { "This recovery point is now ignored. Its snapshots still exist:" }
                (render_untrusted_snapshots(&untrusted))
            }
        };
        return render_page(viewer, &viewer.event, &title, &back, &gone);
    };
    let body = html! {
        (render_summary(point))
        (render_actions(viewer, etcd_cluster, point))
        (render_facts(viewer, point))
        h3 { "Members" }
        (render_members(&point.listed))
        (render_tags(&point.listed, snapshots))
    };
    render_page(
        viewer,
        &point_event(etcd_cluster, point),
        &title,
        &back,
        &body,
    )
}

fn render_summary(point: &PointDetails) -> Markup {
    let badge = Badge::for_point(point);
    html! {
        (badge.render())
        // The startup order says the same as these badges, with the members' names.
        @if !matches!(badge, Badge::Verified | Badge::TwoStage) {
            p { (badge.description()) @if let Some(flaw) = &point.listed.flaw { " Why: " (flaw) "." } }
        }
        // Points with any other badge get no startup order, because the badge already explains why
        // they cannot be fully restored.
        @if matches!(badge, Badge::Verified | Badge::TwoStage | Badge::Damaged | Badge::Unverified | Badge::Replaced | Badge::Inconsistent) {
            (render_startup_order(&point.listed.set))
        }
    }
}

fn render_actions(
    viewer: &ViewContext,
    etcd_cluster: &EtcdClusterId,
    point: &PointDetails,
) -> Markup {
    let event = point_event(etcd_cluster, point);
    let mut plan = event.clone();
    plan[field!(restore.mode).as_str()] = json!(Mode::Plan);
    let plan_label = format!("Plan a manual restore of {}", etcd_cluster.name);
    let roll_back = Recover {
        etcd_cluster: Some(etcd_cluster.name.to_string()),
        at: Some(point.listed.recovery_point.to_string()),
        replace: true,
        ..commands::recover(&etcd_cluster.cluster)
    };
    let is_restorable = matches!(
        Badge::for_point(point),
        Badge::Verified | Badge::TwoStage | Badge::Damaged | Badge::Unverified | Badge::Replaced
    );
    html! {
        div class="actions" {
            (viewer.confirm_button(ViewFunction::Verify, &event, ButtonStyle::Normal, "Verify now", VERIFY_PROMPT))
            (viewer.call_button(ViewFunction::Plan, &plan, ButtonStyle::Normal, &plan_label))
            @if is_restorable && viewer.can_recover() {
                (viewer.plan_recovery_button(&roll_back, ButtonStyle::Normal))
            }
            @if viewer.functions.is_some() { span class="soft" { "Nothing is restored until you confirm a plan." } }
        }
    }
}

fn render_facts(viewer: &ViewContext, point: &PointDetails) -> Markup {
    let ListedPoint {
        recovery_point,
        skew_ms,
        skewed,
        pinned,
        ..
    } = &point.listed;
    html! {
        dl class="facts" {
            div { dt { "Age" } dd { (format_relative(*recovery_point, viewer.now)) } }
            div { dt { "Time between snapshots" } dd { @match skew_ms { Some(ms) => { (ms) " ms" }, None => "unknown" } @if *skewed { ", skewed" } } }
            div { dt { "Pinned" } dd { @if *pinned { "yes" } @else { "no" } } }
            div { dt { "Why it is kept" } dd { (describe_retention(point)) } }
        }
    }
}

fn render_members(point: &ListedPoint) -> Markup {
    let rows = html! { @for member in &point.members { (render_row(member)) } };
    table(
        "Members",
        &[
            "Member",
            "Snapshot",
            "Volume",
            "Size",
            "Result",
            "Raft position",
        ],
        &rows,
    )
}

fn render_row(member: &ListedMember) -> Markup {
    let verification = member.verified.as_deref().and_then(VerdictTag::parse);
    html! {
        tr {
            td { (member.member) }
            td { span class="id" { (member.snapshot.as_deref().unwrap_or("none")) } div class="soft" { (member.state) } }
            td {
                span class="id" { (member.volume.as_deref().unwrap_or("none")) }
                div class="soft" { (member.zone.as_deref().unwrap_or_default()) }
            }
            td { @if let Some(size) = member.size_gib { (size) " GiB" } }
            td class="long" {
                @match &verification {
                    Some(verification) => {
                        (verification.verdict)
                        @if let Some(reason) = &verification.reason { ": " (sanitize(reason)) }
                        @if let Some(time) = verification.at { div class="soft" { "checked " (format_time(time)) } }
                    },
                    None => "unverified",
                }
            }
            td {
                @if let Some(position) = verification.as_ref().and_then(|verification| verification.position.as_ref()) {
                    @if let Some(revision) = position.revision { "revision " (revision) }
                    div class="soft" { "log ends at " (position.last) ", committed " (position.commit) }
                }
            }
        }
    }
}

/// Renders the raw tags of the point's snapshots.
fn render_tags(point: &ListedPoint, snapshots: &[Snapshot]) -> Markup {
    let find = |id: &str| snapshots.iter().find(|snapshot| snapshot.id.as_str() == id);
    html! {
        @for member in &point.members {
            @if let Some(snapshot) = member.snapshot.as_deref().and_then(find) {
                details {
                    summary { "Tags of " (member.member) "'s snapshot" }
                    (table("Tags", &[], &html! {
                        @for (key, value) in &snapshot.tags {
                            tr { th scope="row" { (sanitize(key)) } td class="long" { (sanitize(value)) } }
                        }
                    }))
                }
            }
        }
    }
}

/// Lists the reasons that a point is retained, or notes that it will be deleted.
pub(crate) fn describe_retention(point: &PointDetails) -> String {
    let label = |reason: &KeepReason| match reason {
        // The usual labels would pass a new etcd's point off as the last good one.
        KeepReason::DataReplaced | KeepReason::MayBeLastGood if point.has_new_etcd => {
            "in case you want the new data"
        }
        _ => keep_reason_label(*reason),
    };
    let mut labels: Vec<&str> = point.keep_reasons.iter().map(label).collect();
    let mut seen = BTreeSet::new();
    labels.retain(|label| seen.insert(*label));
    if labels.is_empty() {
        "next backup will delete it".to_owned()
    } else {
        labels.join(", ")
    }
}

fn keep_reason_label(reason: KeepReason) -> &'static str {
    match reason {
        KeepReason::KeepLast => "one of the newest points",
        KeepReason::KeepWithin => "keep-within",
        KeepReason::Pinned => "pinned",
        KeepReason::Locked => "has a locked snapshot",
        KeepReason::LocksUnknown => "locked snapshots could not be listed",
        KeepReason::NewestComplete => "newest complete",
        KeepReason::NewestVerified => "last verified",
        KeepReason::VolumeReplaced => "last point of a replaced volume",
        KeepReason::ReplacementVolume => "first point of a new volume",
        KeepReason::DataReplaced => "last point before etcd's data was replaced",
        KeepReason::ReplacementData => "first point with new data",
        KeepReason::BeforeBlankVolumes => "from before the members got blank volumes",
        KeepReason::ClusterStopped => "kept longer while the cluster is stopped",
        KeepReason::WouldStayIfSound => "kept as long as an intact point would be",
        KeepReason::MayBeLastGood => "may be the last point before a loss",
        KeepReason::ShowsDamage => "shows where damage began",
        KeepReason::ByHand => "manual backup, under a day old",
        KeepReason::AcceptsDeletion => "records an intentional cluster deletion",
        KeepReason::ThisRun => "just taken",
        KeepReason::Recovery => "used by a recovery",
        KeepReason::RestoreUnderWay => "restore in progress",
        KeepReason::AcceptsMembers => "records an intentional member removal",
        KeepReason::History => "needed for the history up to a --fresh point",
        KeepReason::Pending => "being copied",
        KeepReason::RecentPartial => "incomplete, but less than a day old",
        KeepReason::NoCompletePoint => "there is no complete point",
        KeepReason::NotDeletable => "EC2 does not allow deletion yet",
        KeepReason::MemberFailed => "pruning is paused: a member has no snapshot",
        KeepReason::DoubtfulSnapshots => "pruning is paused: there are untrusted snapshots",
        KeepReason::PruneOff => "pruning is off",
        KeepReason::MaxPrune => "a later backup deletes it",
        KeepReason::KeepHourly => "hourly",
        KeepReason::KeepDaily => "daily",
        KeepReason::KeepWeekly => "weekly",
        KeepReason::KeepMonthly => "monthly",
        KeepReason::KeepYearly => "yearly",
    }
}

/// Renders a verification result. `error` describes any snapshots that could not be read.
#[must_use]
pub fn render_verification(
    viewer: &ViewContext,
    result: &VerifyResult,
    error: Option<&Text>,
) -> String {
    let view_event = navigation_event(
        &result.cluster,
        &result.etcd_cluster,
        Some(result.recovery_point),
    );
    let title = html! { "Verification: " (format_time(result.recovery_point)) " of etcd " (result.etcd_cluster) ", " (result.cluster) };
    let rows = html! {
        @for member in &result.members {
            tr {
                td { (member.member) }
                td class="id" { (member.snapshot) }
                td class="long" {
                    (render_verdict(member.found.verdict))
                    @if let Some(reason) = &member.found.reason { p { (sanitize(reason)) } }
                }
            }
        }
    };
    let body = html! {
        @if let Some(error) = error {
            div class="box warn" {
                span class="state" { (Badge::Partial.icon()) span { "Not all snapshots could be \
                    read" } }
                p { (render_text(error)) }
                div class="actions" { (viewer.retry_button("Try again", ButtonStyle::Normal)) }
            }
        }
        (render_startup_order(&result.set))
        (table("Members", &["Member", "Snapshot", "Result"], &rows))
        div class="actions" {
            // The point's own plan would cover only this etcd cluster.
            @if let Some(plan) = viewer.event.get(field!(verify.plan).as_str()) {
                (viewer.call_button(ViewFunction::Plan, plan, ButtonStyle::Primary, "Continue the restore"))
                (viewer.open_button(&view_event, ButtonStyle::Normal, "Back to the point"))
            } @else {
                (viewer.open_button(&view_event, ButtonStyle::Primary, "Back to the point"))
            }
        }
        (render_warnings(viewer, &result.warnings))
    };
    render_page(viewer, &view_event, &title, &viewer.home_button(), &body)
}

fn render_verdict(verdict: Verdict) -> Markup {
    match verdict {
        Verdict::Ok => Badge::Verified,
        Verdict::Degraded => Badge::Damaged,
        Verdict::Unsupported => Badge::Unreadable,
        Verdict::Corrupt => Badge::Corrupt,
    }
    .render()
}

/// Renders a refusal or error. `reason` explains what happened and what to do next.
#[must_use]
pub fn render_error(viewer: &ViewContext, reason: &Text) -> String {
    let reason = first_line(reason);
    // If the message suggests another event, the same one would fail again.
    let retry_style = match reason.requests().next() {
        Some(_) => ButtonStyle::Normal,
        None => ButtonStyle::Primary,
    };
    let is_apply =
        Event::deserialize(&viewer.event).is_ok_and(|event| event.mode == Some(Mode::Apply));
    let mut remedies = reason
        .parts()
        .filter(|part| matches!(part, Part::Do(_)))
        .peekable();
    let needs_new_plan = is_apply
        && remedies.peek().is_some()
        && remedies.all(|part| matches!(part, Part::Do(Remedy::PlanAgain(_))));
    let button = if needs_new_plan {
        plan_again_button(viewer)
    } else {
        viewer.retry_button("Try again", retry_style)
    };
    let reason = html! { p { (viewer.render_message(&reason)) } };
    let body = html! {
        (notice(Badge::Partial, "The request was not completed:", &reason))
        div class="actions" { (button) }
    };
    render_page(
        viewer,
        &json!({}),
        &html! { "Not completed" },
        &viewer.home_button(),
        &body,
    )
}
