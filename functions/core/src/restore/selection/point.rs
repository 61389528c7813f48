//! Selects the snapshots of a recovery point, for all its members or some.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{field_error, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::{field, text};
use jiff::Timestamp;

use super::latest::recommended_point;
use super::latest::{LatestPointCriteria, earlier_damage_warning, resolve_latest};
use super::selected::{RestoreSelection, RevisionRollback};
use crate::model::catalog::DataCatalog;
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::slot::Slot;
use crate::model::inventory::snapshot_listing::SnapshotListing;
use crate::model::inventory::unmigrated;
use crate::model::point::recovery_point::{RecoveryPoint, position, skew};
use crate::model::point::time_limit::future_time_warning;
use crate::model::raft::quorum;
use crate::model::raft::startup::StartupAssessment;
use crate::model::snapshot::{ManagedSnapshot, SnapshotState};
use crate::model::volume_plan::point::{RecoveryPoints, previous_or_best_snapshot};
use crate::restore::request::validated::{AllowedRisk, RestorePointSelector, RestoreRequest};

/// Finds the recovery point and selects the requested members, or all of them by default.
pub(super) fn select_point<'a>(
    request: &RestoreRequest,
    etcd_cluster: &EtcdClusterId,
    selector: RestorePointSelector,
    requested: Option<&BTreeSet<Member>>,
    snapshots: &'a SnapshotListing,
    catalog: &DataCatalog,
    now: Timestamp,
) -> Result<RestoreSelection<'a>, Refusal> {
    let points = RecoveryPoints::new(etcd_cluster, snapshots);
    let untrusted = &snapshots.classified().untrusted;
    let mut warnings = unmigrated::migration_warnings(untrusted, |other| other == etcd_cluster);
    let point = match selector {
        RestorePointSelector::Slot(slot) => points.at(slot)?,
        RestorePointSelector::Latest { verified, at } => {
            warnings.extend(future_time_warning(at, now));
            let requirements = LatestPointCriteria {
                verified,
                known_order: request.cut_over,
                at,
            };
            match recommended_point(request, catalog) {
                Some(slot) => points.at(slot)?,
                None => newest_complete(request, &points, requirements)?,
            }
        }
    };
    warnings.extend(earlier_damage_warning(point, &points, request));

    // If the request includes a removed member, use the point with all its original snapshots.
    let unfiltered = RecoveryPoint::new(point.slot, point.all_snapshots().cloned().collect());
    let point = if requests_removed_member(request, point, requested) {
        &unfiltered
    } else {
        point
    };
    let mut selection = select_members(request, &points, point, requested)?;
    selection.warnings = warnings;
    Ok(selection)
}

fn newest_complete<'p>(
    request: &RestoreRequest,
    points: &'p RecoveryPoints<'_>,
    requirements: LatestPointCriteria,
) -> Result<&'p RecoveryPoint, Refusal> {
    let found = resolve_latest(points, requirements);
    if found.is_ok() || !request.allows(AllowedRisk::Unordered) {
        return found;
    }
    // Without a better point, an operator who declines verification gets the newest.
    let unordered = LatestPointCriteria {
        known_order: false,
        ..requirements
    };
    resolve_latest(points, unordered)
}

fn requests_removed_member(
    request: &RestoreRequest,
    point: &RecoveryPoint,
    requested: Option<&BTreeSet<Member>>,
) -> bool {
    let confirmed = request
        .apply
        .iter()
        .flat_map(|apply| apply.confirmed.snapshots.keys());
    let mut all_requested = requested.into_iter().flatten().chain(confirmed);
    all_requested.any(|member| {
        point
            .leftover
            .iter()
            .any(|snapshot| snapshot.member_ref.member == *member)
    })
}

/// Selects a snapshot of the point for each wanted member that has one.
fn select_members<'a>(
    request: &RestoreRequest,
    points: &RecoveryPoints<'a>,
    point: &RecoveryPoint,
    requested: Option<&BTreeSet<Member>>,
) -> Result<RestoreSelection<'a>, Refusal> {
    let expected: BTreeSet<Member> = point.expected_members().into_iter().cloned().collect();
    if let Some(requested) = requested {
        check_requested_members(request, requested, &expected)?;
    }
    let wanted = requested.unwrap_or(&expected);
    let SelectedSnapshots {
        selected,
        superseded,
    } = select_member_snapshots(request, point, wanted);

    let mut refusals = missing_snapshot_refusals(request, point, wanted, requested);
    for member in point.ambiguous_members() {
        if wanted.contains(member) {
            refusals.push(ambiguous_member_refusal(point, member));
        }
    }
    if selected.is_empty() && refusals.is_empty() {
        let message = format!(
            "{}: no member has a completed snapshot. Choose another point",
            point.slot
        );
        refusals.push(Refusal::new(RefusalKind::IncompleteRecoveryPoint, message));
    }

    let mut sources = points.sources(point, &selected);
    if request.empty_others {
        sources.joining_empty = &expected - wanted;
    }
    if request.zone.is_some() && selected.len() != 1 && wanted.len() != 1 {
        let reason = text![
            "is accepted for one member only; specify that member in ",
            field!(restore.members),
            ", or each member's zone in ",
            field!(restore.zones)
        ];
        return Err(Refusal::invalid(field_error(field!(restore.zone), reason)));
    }
    check_known_members(field!(restore.zones), request.zones.keys(), &expected)?;
    for source in &mut sources.members {
        if let Some(zone) = request.zone.as_ref().or(request.zones.get(source.member())) {
            source.zone.clone_from(zone);
        }
    }
    // A point from between the stages has the restored etcd's own revisions.
    let is_later = |point: &RecoveryPoint| point.slot.time() > request.id.planned_at();
    let earlier_points = &points.newest_first[points.newest_first.partition_point(is_later)..];
    Ok(RestoreSelection {
        slot: Some(point.slot),
        skew: skew(selected.iter().map(|snapshot| snapshot.started)),
        start_order: find_start_order(&selected, expected.len()),
        rollback: find_revision_rollback(&selected, earlier_points, point.slot),
        superseded,
        refusals,
        ..RestoreSelection::new(sources)
    })
}

/// Checks that the requested members are in the point, and that they form a quorum if the others
/// will rejoin empty.
fn check_requested_members(
    request: &RestoreRequest,
    requested: &BTreeSet<Member>,
    expected: &BTreeSet<Member>,
) -> Result<(), Refusal> {
    check_known_members(field!(restore.members), requested.iter(), expected)?;
    let quorum = quorum(expected.len());
    if request.empty_others && requested.len() < quorum {
        let reason = text![
            "`empty` needs at least a quorum in ",
            field!(restore.members),
            format!(", {quorum} of {}", join(expected))
        ];
        return Err(Refusal::invalid(field_error(
            field!(restore.others),
            reason,
        )));
    }
    Ok(())
}

fn check_known_members<'m>(
    field: FieldName,
    mut named: impl Iterator<Item = &'m Member>,
    expected: &BTreeSet<Member>,
) -> Result<(), Refusal> {
    let Some(unknown) = named.find(|member| !expected.contains(member)) else {
        return Ok(());
    };
    let reason = format!(
        "the recovery point has no member `{unknown}`; it has {}",
        join(expected)
    );
    Err(Refusal::invalid(field_error(field, reason)))
}

/// The snapshots that the wanted members are restored from.
struct SelectedSnapshots<'p> {
    selected: Vec<&'p ManagedSnapshot>,
    /// See [`RestoreSelection::superseded`].
    superseded: Option<String>,
}

/// Selects the snapshots in the confirmed plan, falling back to the point's best ones.
fn select_member_snapshots<'p>(
    request: &RestoreRequest,
    point: &'p RecoveryPoint,
    wanted: &BTreeSet<Member>,
) -> SelectedSnapshots<'p> {
    let mut selected = Vec::new();
    let mut superseded = None;
    for (member, best) in point.selected_snapshots() {
        if !wanted.contains(member) {
            continue;
        }
        let confirmed = request
            .apply
            .as_ref()
            .and_then(|apply| apply.confirmed.snapshots.get(member));
        let snapshot = previous_or_best_snapshot(point, confirmed, best);
        if snapshot.id != best.id && superseded.is_none() {
            superseded = Some(format!(
                "member {member} would now be restored from {}, but the plan showed {}",
                best.id, snapshot.id
            ));
        }
        selected.push(snapshot);
    }
    SelectedSnapshots {
        selected,
        superseded,
    }
}

/// Returns a refusal for each wanted member without a completed snapshot in the point.
/// `allow_partial` overrides these, unless the event lists the members explicitly.
fn missing_snapshot_refusals(
    request: &RestoreRequest,
    point: &RecoveryPoint,
    wanted: &BTreeSet<Member>,
    requested: Option<&BTreeSet<Member>>,
) -> Vec<Refusal> {
    if request.allows(AllowedRisk::Partial) && requested.is_none() {
        return Vec::new();
    }
    let mut refusals = Vec::new();
    for member in wanted {
        if has_snapshot(point, member, SnapshotState::Completed) {
            continue;
        }
        let snapshot = format!("{}: member {member}'s snapshot", point.slot.readable());
        let refusal = if has_snapshot(point, member, SnapshotState::Pending) {
            let message = text!["{snapshot} is still pending: wait, or choose an older point"];
            Refusal::new(RefusalKind::SnapshotNotCompleted, message)
        } else if requested.is_some() {
            let message = text!["{snapshot} is missing: choose another point"];
            Refusal::new(RefusalKind::IncompleteRecoveryPoint, message)
        } else {
            let message = text![
                "{snapshot} is missing. Choose another point, or set ",
                field!(restore.allow_partial),
            ];
            Refusal::new(RefusalKind::IncompleteRecoveryPoint, message)
        };
        refusals.push(refusal);
    }
    refusals
}

fn has_snapshot(point: &RecoveryPoint, member: &Member, state: SnapshotState) -> bool {
    point
        .snapshots
        .iter()
        .any(|snapshot| snapshot.member_ref.member == *member && snapshot.state == state)
}

/// Returns the refusal for a member with snapshots of several volumes. This tool does not guess
/// which is right.
fn ambiguous_member_refusal(point: &RecoveryPoint, member: &Member) -> Refusal {
    let candidates: Vec<String> = point
        .snapshots
        .iter()
        .filter(|snapshot| {
            snapshot.member_ref.member == *member && snapshot.state.is_pending_or_completed()
        })
        .map(|snapshot| format!("{} of {}", snapshot.id, snapshot.volume.id))
        .collect();
    let message = text![
        format!(
            "{}: member {member} has snapshots of several volumes ({}): choose another point, or \
             select the right one with ",
            point.slot,
            candidates.join(", ")
        ),
        field!(restore.snapshot),
    ];
    Refusal::new(RefusalKind::IncompleteRecoveryPoint, message)
}

/// Determines the members' start order. Returns `None` if the selected members are too few for a
/// quorum: they cannot start on their own, and the state of the other members is unknown.
fn find_start_order(selected: &[&ManagedSnapshot], expected: usize) -> Option<StartupAssessment> {
    if selected.len() < quorum(expected) {
        return None;
    }
    let positions = selected
        .iter()
        .map(|snapshot| (&snapshot.member_ref.member, position(Some(snapshot))));
    Some(StartupAssessment::assess(expected, positions))
}

/// Returns how far the restore rolls back etcd's revision. The selected snapshots are compared with
/// the newest later point in which `verify` found a higher revision and the same etcd cluster ID.
pub(super) fn find_revision_rollback(
    selected: &[&ManagedSnapshot],
    newest_first: &[RecoveryPoint],
    slot: Slot,
) -> Option<RevisionRollback> {
    let restored = highest_revision(selected.iter().copied())?;
    for newer in newest_first.iter().take_while(|point| point.slot > slot) {
        let Some(highest) = highest_revision(newer.snapshots.iter()) else {
            continue;
        };
        if highest.cluster_id == restored.cluster_id && highest.number > restored.number {
            return Some(RevisionRollback {
                to: restored.number,
                newest: newer.slot,
                from: highest.number,
            });
        }
    }
    None
}

/// An etcd revision, with the ID of the cluster that it belongs to.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ClusterRevision {
    number: i64,
    cluster_id: Option<u64>,
}

/// Returns the highest revision that `verify` found in these snapshots.
fn highest_revision<'s>(
    snapshots: impl Iterator<Item = &'s ManagedSnapshot>,
) -> Option<ClusterRevision> {
    let revision = |snapshot: &ManagedSnapshot| {
        let position = snapshot.position()?;
        Some(ClusterRevision {
            number: position.revision?,
            cluster_id: position.cluster,
        })
    };
    snapshots.filter_map(revision).max()
}
