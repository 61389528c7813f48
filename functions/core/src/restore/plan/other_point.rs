//! Recommends a recovery point: the first one to try, a later one that has a quorum, or an earlier
//! one if the selected point proves unusable.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::restore::{Event, ResolvedRequest};
use etcd_backup_contract::status::{EtcdClusterStatus, Need};
use etcd_backup_contract::{humanize, text};
use jiff::Timestamp;

use super::context::RestoreContext;
use super::restore_plan::RestorePlan;
use crate::model::ec2::ids::{EtcdClusterId, Member, Zone};
use crate::model::ec2::slot::Slot;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::point::advice::verify_event;
use crate::model::point::candidate::{RestoreCandidate, restore_candidates};
use crate::model::point::grouping::group_points;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::time_limit::is_within_time_limit;
use crate::model::raft::quorum;
use crate::restore::evidence::EtcdClusterEvidence;
use crate::restore::request::to_event::move_members;
use crate::restore::request::validated::{
    AllowedRisk, RestorePointSelector, RestoreRequest, SourceSelector,
};
use crate::restore::selection::selected::RestoreSelection;

/// Returns how to start a manual restore of the most urgent etcd cluster in a list, unless it needs
/// a repair instead.
#[must_use]
pub fn suggest_restore(listing: &Ec2Listing, statuses: &[EtcdClusterStatus]) -> Option<Text> {
    let status = statuses.first()?;
    let is_lost = status.need == Need::Restore;
    if status.need.is_urgent() && !is_lost {
        return None;
    }
    let own = listing.snapshots.trusted.iter().filter(|snapshot| {
        let EtcdClusterId { cluster, name } = &snapshot.member_ref.etcd_cluster;
        cluster.as_str() == status.cluster && name.as_str() == status.etcd_cluster
    });
    let (id, points) = group_points(own.cloned().collect()).pop_first()?;
    let request = ResolvedRequest::new(
        Event::default(),
        &status.cluster,
        &status.etcd_cluster,
        None,
    );
    let Some(candidate) =
        restore_candidates(&points).find(|candidate| is_lost || candidate.is_whole())
    else {
        // The plan explains what is wrong with the point, and lists the options.
        let newest = status.newest?.to_string();
        return Some(text![
            "The newest recovery point is {newest}. To plan a manual restore, ",
            Remedy::send(request.plan_point(&newest))
        ]);
    };
    Some(offer(&candidate, &id, &request))
}

/// Returns the latest usable point after the selected one, within a time limit.
pub(super) fn later_candidate<'a>(
    context: &RestoreContext<'a>,
    selection: &RestoreSelection<'_>,
    limit: Option<Timestamp>,
) -> Option<RestoreCandidate<'a>> {
    let selected = selection.trusted_slot()?;
    restore_candidates(context.points)
        .take_while(|candidate| candidate.point.slot > selected)
        .filter(|candidate| is_within_time_limit(candidate.point, limit))
        .find(|candidate| !candidate.follows_replacement(context.points))
}

/// Offers a later point that `latest` skipped, although a quorum of its members is usable.
pub(super) fn later_quorum(
    context: &RestoreContext<'_>,
    selection: &RestoreSelection<'_>,
) -> Option<Text> {
    if !wants_any_point(context.request) || !context.is_lost() {
        return None;
    }
    let later = later_candidate(context, selection, context.request.selector.time_limit())
        .filter(|later| !later.is_whole())?;
    Some(offer(
        &later,
        &context.sources.etcd_cluster,
        &context.resolved,
    ))
}

/// Offers a quorum of a lost etcd cluster's latest point, for the error that no point is `latest`.
pub(super) fn quorum_without_latest(
    request: &RestoreRequest,
    own: &EtcdClusterEvidence<'_>,
) -> Option<Text> {
    if !wants_any_point(request) || !own.health.needs_recovery() {
        return None;
    }
    let (id, limit) = (&own.health.etcd_cluster, request.selector.time_limit());
    let latest = restore_candidates(&own.points)
        .find(|candidate| is_within_time_limit(candidate.point, limit))?;
    (!latest.is_whole()).then(|| offer(&latest, id, &request.resolve(id, None)))
}

fn wants_any_point(request: &RestoreRequest) -> bool {
    request.cut_over
        && matches!(
            request.selector,
            SourceSelector::Point {
                point: RestorePointSelector::Latest {
                    verified: false,
                    ..
                },
                members: None,
                ..
            }
        )
}

/// Offers the next best data if the selected snapshots are unusable. That is never a later point,
/// which may hold the very changes that the operator wants to undo.
pub(super) fn fall_back(
    plan: &RestorePlan,
    context: &RestoreContext<'_>,
    selection: &RestoreSelection<'_>,
) -> Option<Text> {
    let slot = selection.trusted_slot()?;
    let points = &context.points[context.points.partition_point(|point| point.slot > slot)..];
    if !is_unusable(plan, context, points) {
        return None;
    }
    let request = context.request;
    let restored = context.sources.restored_members().cloned().collect();
    let requested = match &request.selector {
        SourceSelector::Point { members, .. } => members.as_ref(),
        SourceSelector::Set(_) => Some(&restored).filter(|_| request.empty_others),
        SourceSelector::Snapshot(..) => None,
    };
    let zones = request.chosen_zones(context.sources);
    for mut candidate in restore_candidates(points) {
        if let Some(requested) = requested {
            // An earlier suggestion may have listed the members, so offer another quorum rather
            // than skip a point. With `allow_attached`, the list excludes a zone that is down.
            let common = &candidate.members & requested;
            if common.len() >= quorum(plan.expected_members.len())
                || !request.empty_others
                || request.allows(AllowedRisk::Attached)
            {
                candidate.members = common;
            }
        }
        let may_omit_members = request.empty_others || context.is_lost();
        if candidate.is_whole() || (may_omit_members && candidate.has_quorum()) {
            return Some(text![
                "Not every member can start with its data from {slot}. ",
                offer_in_zones(&candidate, &plan.etcd_cluster, &context.resolved, &zones)
            ]);
        }
    }
    None
}

/// Returns whether the plan's members cannot start from the first of these points.
fn is_unusable(plan: &RestorePlan, context: &RestoreContext<'_>, points: &[RecoveryPoint]) -> bool {
    if plan
        .refusals
        .iter()
        .any(|refusal| refusal.kind.rules_out_point())
    {
        return true;
    }
    // No refusal covers missing voters, damaged etcd-manager files or replaced data.
    let Some(point) = points.first() else {
        return false;
    };
    let is_judged = !point.lacks_verdict() && !point.is_unsupported() && point.defect().is_none();
    let is_pending = plan
        .refusals
        .iter()
        .any(|refusal| refusal.kind == RefusalKind::SnapshotNotCompleted);
    let accepts_risk = context
        .request
        .allowed
        .iter()
        .any(|risk| *risk != AllowedRisk::Attached);
    if !is_judged || is_pending || accepts_risk {
        return false;
    }
    let restored: BTreeSet<Member> = context.sources.restored_members().cloned().collect();
    restore_candidates(points).next().is_none_or(|usable| {
        usable.point.slot != point.slot
            || !(usable.is_whole() || restored.is_subset(&usable.members))
    })
}

/// Returns the advice to restore a candidate with the request's options.
fn offer(candidate: &RestoreCandidate<'_>, id: &EtcdClusterId, request: &ResolvedRequest) -> Text {
    offer_in_zones(candidate, id, request, &BTreeMap::new())
}

fn offer_in_zones(
    candidate: &RestoreCandidate<'_>,
    id: &EtcdClusterId,
    request: &ResolvedRequest,
    zones: &BTreeMap<Member, Zone>,
) -> Text {
    let slot = candidate.point.slot;
    let mut event = request.plan_point(&slot.to_string());
    (event.members, event.others) = (None, None);
    let mut advice = text!["The best recovery point is {slot}"];
    if !candidate.is_whole() {
        event.members = Some(candidate.members.iter().map(Member::to_string).collect());
        event.others = Some("empty".to_owned());
        let members = humanize::members(&candidate.members);
        advice.push(format!(
            ", with only {members}. You replace the others afterwards"
        ));
    }
    if !zones.is_empty() {
        event = move_members(event, candidate, zones);
    }
    if !candidate.needs_verification() {
        return text![advice, ". To plan a manual restore, ", Remedy::send(event)];
    }
    text![
        advice,
        ". To verify it before a manual restore, ",
        verify_then_plan(id, slot, event)
    ]
}

/// Returns the advice to verify a point, with an event whose summary leads on to `plan`.
pub(super) fn verify_then_plan(id: &EtcdClusterId, slot: Slot, plan: Event) -> Text {
    ResolvedRequest::new(
        plan,
        id.cluster.as_str(),
        id.name.as_str(),
        Some(slot.time()),
    )
    .carry_into(&Remedy::send(verify_event(id, slot)).into())
}
