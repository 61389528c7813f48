//! Builds the verification plan from the request and the observed snapshots.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::restore::Mode;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::{SignedDuration, Timestamp};

use super::plan::{InspectionPlan, ObservedSnapshots, SnapshotInspection, VerifyPlan};
use super::request::{VerifyPolicy, VerifyRequest, VerifySettings};
use super::typed_time::{later_points_advice, timings};
use crate::model::ec2::fields::PointSelector;
use crate::model::ec2::ids::{EtcdClusterId, Member, Region, SnapshotId};
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::slot::Slot;
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::inventory::ignored::remedy;
use crate::model::lineage::regions::CopiedPoints;
use crate::model::lineage::{Lineage, LineageSources};
use crate::model::point::advice::no_copies_refusal;
use crate::model::point::by_time::{LateStart, LaterInMinute};
use crate::model::point::grouping::group_points;
use crate::model::point::recovery_point::{PointState, RecoveryPoint, position};
use crate::model::point::time_limit::{
    describe_time_limit, future_time_warning, is_within_time_limit,
};
use crate::model::point::{last_good, removal};
use crate::model::raft::startup::PositionUnknown;
use crate::model::raft::verdict::{self, Verdict};
use crate::model::snapshot::provenance::{Provenance, provenance};
use crate::model::snapshot::{ManagedSnapshot, Snapshot, SnapshotState};

/// A read error fails a sweep only if the point is at most this old. Some snapshots become
/// permanently unreadable, for example if their KMS key is deleted. Without this limit, they would
/// keep the alarm firing and mask other failures.
const MAX_FAILING_POINT_AGE: SignedDuration = SignedDuration::from_hours(7 * 24);

/// The reason that a scheduled run reports when verification is off.
const DISABLED_MESSAGE: &str = "`VERIFY` is `off`: snapshots are verified only on request";

/// Plans a manual or scheduled run. Refuses a manual request that cannot be fulfilled.
pub fn plan(
    observed: &ObservedSnapshots,
    request: &VerifyRequest,
    settings: &VerifySettings,
    now: Timestamp,
) -> Result<VerifyPlan, Refusal> {
    if *request == VerifyRequest::Sweep && settings.policy == VerifyPolicy::Off {
        return Ok(VerifyPlan::Skip(DISABLED_MESSAGE.to_owned()));
    }
    let copied = observed.copied_histories();
    if let Some((region, copies)) = requested_copies(request, &copied)? {
        let mut plan = plan_in_history(copies, request, settings, now)?;
        set_source_region(&mut plan.list, region);
        return Ok(VerifyPlan::Inspect(plan));
    }
    let mut plan = plan_in_history(observed, request, settings, now)?;
    if *request == VerifyRequest::Sweep {
        for (region, copies) in &copied {
            let mut sweep = plan_in_history(copies, request, &settings.for_copies(), now)?;
            set_source_region(&mut sweep.list, region);
            plan.list.extend(sweep.list);
            plan.warnings.extend(sweep.warnings);
        }
        plan.list = sort_inspections(plan.list);
    }
    Ok(VerifyPlan::Inspect(plan))
}

/// Returns the copies that a manual request selects, by their region or by a snapshot's ID.
fn requested_copies<'a>(
    request: &VerifyRequest,
    histories: &'a BTreeMap<Region, ObservedSnapshots>,
) -> Result<Option<(&'a Region, &'a ObservedSnapshots)>, Refusal> {
    match request {
        VerifyRequest::Snapshot { id, .. } => Ok(histories
            .iter()
            .find(|(_, copies)| copies.find(id).is_some())),
        VerifyRequest::Point {
            source_region: Some(region),
            ..
        } => match histories.get_key_value(region) {
            None => Err(no_copies_refusal(region)),
            copies => Ok(copies),
        },
        VerifyRequest::Point { .. } | VerifyRequest::Sweep => Ok(None),
    }
}

/// Marks the inspections that were planned within the history of a region's copies.
pub(super) fn set_source_region(inspections: &mut [SnapshotInspection], region: &Region) {
    for inspection in inspections {
        inspection.source_region = Some(region.clone());
    }
}

/// Plans within one history: this region's snapshots, or the copies from one other region.
fn plan_in_history(
    observed: &ObservedSnapshots,
    request: &VerifyRequest,
    settings: &VerifySettings,
    now: Timestamp,
) -> Result<InspectionPlan, Refusal> {
    let mut inspections = match request {
        VerifyRequest::Snapshot { id, deep } => {
            plan_snapshot(observed, id, *deep, &settings.clusters)?
        }
        VerifyRequest::Point {
            etcd_cluster,
            source_region,
            point,
            at,
            typed_minute,
            deep,
        } => {
            let ObservedPoints {
                mut by_etcd_cluster,
                warnings,
            } = observed_points(observed, |other| other == etcd_cluster);
            let points = by_etcd_cluster.remove(etcd_cluster).unwrap_or_default();
            let timings = timings(&points, now);
            let later = typed_minute
                .and_then(|minute| LaterInMinute::find(minute, timings.iter().copied()))
                .map(|later| later_points_advice(&later, etcd_cluster, source_region.as_ref()));
            let Some(requested) = requested_point(&points, *point, *at) else {
                return Err(no_such_point(etcd_cluster, *point, *at).and(later));
            };

            let mut plan = plan_point(observed, etcd_cluster, requested, *deep, warnings)?;
            plan.warnings.extend(future_time_warning(*at, now));
            if let Some(later) = later {
                let warning = etcd_cluster.warning(WarningType::NewerPointPassedOver, later);
                plan.warnings.push(warning);
            }
            if let Some(late_start) = LateStart::find(requested.slot.time(), timings)
                && *at == Some(requested.slot.time())
            {
                plan.warnings.push(late_start.warning());
            }
            plan
        }
        VerifyRequest::Sweep => plan_sweep(observed, settings, now),
    };
    observed.add_history(&mut inspections.list);
    Ok(inspections)
}

/// Plans the inspection of a single snapshot, which must be managed, in scope and readable.
fn plan_snapshot(
    observed: &ObservedSnapshots,
    id: &SnapshotId,
    deep: bool,
    clusters: &ClusterSet,
) -> Result<InspectionPlan, Refusal> {
    let Some(snapshot) = observed.find(id) else {
        let message = format!("snapshot: this account has no {id} in this region");
        return Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message));
    };
    let Some(managed) = snapshot.to_managed() else {
        let message = text!["snapshot: ", unmanaged_reason(snapshot)];
        return Err(Refusal::new(RefusalKind::NotOurs, message).and(remedy(snapshot)));
    };
    clusters
        .resolve(managed.member_ref.etcd_cluster.cluster.as_str())
        .map_err(Refusal::invalid)?;
    if let Some(refusal) = snapshot.check_readable() {
        return Err(refusal);
    }

    let point = RecoveryPoint::new(managed.slot, vec![managed.clone()]);
    let mut inspection = plan_inspection(&point, &managed);
    inspection.deep |= deep;
    // Mark the other members as not inspected. They are absent from this point only because their
    // snapshots were not requested.
    for (member, position) in &mut inspection.members {
        if *member != managed.member_ref.member {
            *position = Err(PositionUnknown::NotInspected);
        }
    }
    Ok(InspectionPlan {
        list: vec![inspection],
        is_sweep: false,
        warnings: observed.unreadable.clone(),
    })
}

fn unmanaged_reason(snapshot: &Snapshot) -> Text {
    let id = &snapshot.id;
    match provenance(snapshot) {
        Provenance::Untrusted(untrusted) => text!["{id} is untrusted: ", untrusted.issue.message()],
        Provenance::Copy => text!["{id} is a copy"],
        Provenance::Managed(_) | Provenance::Foreign => {
            text!["{id} is not this tool's own snapshot: `backup` did not take it in this account"]
        }
    }
}

/// Plans the inspection of one of the point's snapshots, using a quick read where that is enough.
pub(super) fn plan_inspection(
    point: &RecoveryPoint,
    snapshot: &ManagedSnapshot,
) -> SnapshotInspection {
    let selected = point.selected_snapshots();
    let mut members = BTreeMap::new();
    for member in point.expected_members() {
        members.insert(member.clone(), position(selected.get(member).copied()));
    }
    let member_snapshot = selected.get(&snapshot.member_ref.member);
    SnapshotInspection {
        snapshot: snapshot.id.clone(),
        member_ref: (*snapshot.member_ref).clone(),
        slot: snapshot.slot,
        source_region: None,
        size_gib: snapshot.volume.size_gib,
        // Only a deep inspection can replace a `corrupt` verdict.
        deep: snapshot.has_outdated_verdict() && snapshot.verdict() == Some(Verdict::Corrupt),
        members,
        remaining: removal::remaining_members(point).cloned(),
        surplus: point.leftover.contains(snapshot)
            || member_snapshot.is_some_and(|selected| selected.id != snapshot.id),
        earlier_verdict: snapshot.verdict(),
        is_retry: snapshot
            .verified
            .as_deref()
            .is_some_and(verdict::is_in_progress),
        is_old: false,
        is_new_member: false,
    }
}

/// Plans a sweep of the completed managed snapshots that either are due and unverified, or have an
/// outdated verdict. Archived snapshots cannot be read, so they are skipped.
fn plan_sweep(
    observed: &ObservedSnapshots,
    settings: &VerifySettings,
    now: Timestamp,
) -> InspectionPlan {
    let ObservedPoints {
        by_etcd_cluster,
        warnings,
    } = observed_points(observed, |etcd_cluster| {
        settings.clusters.contains(&etcd_cluster.cluster)
    });
    let mut list = Vec::new();
    let copied_points = CopiedPoints::by_etcd_cluster(&observed.snapshots);
    for (id, points) in &by_etcd_cluster {
        let mut due = last_good::candidates(points);
        let copies = copied_points.get(id).map_or(&[][..], Vec::as_slice);
        let lineage = Lineage::trace(points, LineageSources::new(&[], &[], copies));
        due.extend(lineage.points_around_setbacks(points));
        due.extend(
            due_points(points, settings.policy, now)
                .iter()
                .map(|point| point.slot),
        );
        for point in points {
            let is_old = now.duration_since(point.slot.time()) > MAX_FAILING_POINT_AGE;
            for snapshot in point.all_snapshots() {
                let is_due = due.contains(&point.slot) && snapshot.verdict().is_none();
                if (is_due || snapshot.has_outdated_verdict()) && is_ready(observed, &snapshot.id) {
                    list.push(SnapshotInspection {
                        is_old,
                        ..plan_inspection(point, snapshot)
                    });
                }
            }
        }
    }
    InspectionPlan {
        list: sort_inspections(list),
        is_sweep: true,
        warnings,
    }
}

/// Returns the etcd cluster's points that a sweep should verify now.
fn due_points(points: &[RecoveryPoint], policy: VerifyPolicy, now: Timestamp) -> &[RecoveryPoint] {
    match policy {
        VerifyPolicy::All => points,
        VerifyPolicy::Periodic(periodic) => match periodic.due_point(points, Slot::at(now), now) {
            Some(point) => std::slice::from_ref(point),
            None => &[],
        },
        VerifyPolicy::Off => &[],
    }
}

/// Whether the snapshot can be read now.
fn is_ready(observed: &ObservedSnapshots, id: &SnapshotId) -> bool {
    observed
        .find(id)
        .is_some_and(|snapshot| snapshot.check_readable().is_none())
}

/// Sorts by point, newest first. Snapshots that may have crashed an earlier run come last, so that
/// another crash blocks nothing else. Snapshots that already have a verdict also come last, because
/// their tag is not changed before a read, so an earlier crash would have left no trace.
pub(super) fn sort_inspections(mut list: Vec<SnapshotInspection>) -> Vec<SnapshotInspection> {
    list.sort_by_cached_key(|inspection| {
        (
            inspection.earlier_verdict.is_some(),
            inspection.is_retry,
            Reverse(inspection.slot),
            inspection.source_region.clone(),
            inspection.member_ref.clone(),
            inspection.surplus,
            inspection.snapshot.clone(),
        )
    });
    list
}

/// The recovery points of the selected etcd clusters.
struct ObservedPoints {
    /// Each etcd cluster's recovery points, newest first.
    by_etcd_cluster: BTreeMap<EtcdClusterId, Vec<RecoveryPoint>>,
    /// Warnings about unreadable and untrusted snapshots.
    warnings: Vec<Warning>,
}

fn observed_points(
    observed: &ObservedSnapshots,
    is_selected: impl Fn(&EtcdClusterId) -> bool,
) -> ObservedPoints {
    let snapshots: ClassifiedSnapshots = observed.snapshots.iter().collect();
    let (managed, untrusted_warnings) = snapshots.into_trusted(is_selected);
    let mut warnings = observed.unreadable.clone();
    warnings.extend(untrusted_warnings);
    ObservedPoints {
        by_etcd_cluster: group_points(managed),
        warnings,
    }
}

/// Returns the point that a manual request selects. `points` are newest first.
fn requested_point(
    points: &[RecoveryPoint],
    which: PointSelector,
    at: Option<Timestamp>,
) -> Option<&RecoveryPoint> {
    points.iter().find(|point| match which {
        PointSelector::Latest if at.is_some() => {
            is_within_time_limit(point, at) && point.is_valid()
        }
        PointSelector::Latest => point.state() == PointState::Complete && point.defect().is_none(),
        PointSelector::Slot(slot) => point.slot == slot,
    })
}

/// Plans to inspect the snapshot that a restore would use for each member of a point. Adds a warning
/// for each unreadable snapshot, and refuses if all are unreadable.
fn plan_point(
    observed: &ObservedSnapshots,
    etcd_cluster: &EtcdClusterId,
    point: &RecoveryPoint,
    deep: bool,
    mut warnings: Vec<Warning>,
) -> Result<InspectionPlan, Refusal> {
    let MemberInspections { mut list, refusals } = member_inspections(observed, point);
    if list.is_empty()
        && let Some(refusal) = Refusal::combine(&refusals)
    {
        return Err(refusal);
    }
    for inspection in &mut list {
        inspection.deep |= deep;
    }
    for refusal in refusals {
        warnings.push(etcd_cluster.warning(WarningType::NotExamined, refusal.message));
    }
    Ok(InspectionPlan {
        list,
        is_sweep: false,
        warnings,
    })
}

/// The planned inspections of a point's members, and refusals for the unreadable ones.
pub(super) struct MemberInspections {
    /// A quick inspection for each readable member.
    pub list: Vec<SnapshotInspection>,
    /// The reason that each remaining member cannot be read.
    pub refusals: Vec<Refusal>,
}

/// Plans an inspection of the snapshot that a restore would use for each member, or records why it
/// is unreadable.
pub(super) fn member_inspections(
    observed: &ObservedSnapshots,
    point: &RecoveryPoint,
) -> MemberInspections {
    let selected = point.selected_snapshots();
    let mut list = Vec::new();
    let mut refusals = Vec::new();
    for member in point.expected_members() {
        let Some(snapshot) = selected.get(member) else {
            refusals.push(not_completed(point, member));
            continue;
        };
        match observed
            .find(&snapshot.id)
            .and_then(Snapshot::check_readable)
        {
            Some(refusal) => refusals.push(refusal),
            None => list.push(plan_inspection(point, snapshot)),
        }
    }
    // Also inspect the snapshots of leftover volumes, because pruning depends on their verdicts
    // too.
    for leftover in point
        .leftover
        .iter()
        .filter(|snapshot| is_ready(observed, &snapshot.id))
    {
        list.push(plan_inspection(point, leftover));
    }
    MemberInspections { list, refusals }
}

fn no_such_point(
    etcd_cluster: &EtcdClusterId,
    which: PointSelector,
    at: Option<Timestamp>,
) -> Refusal {
    let which = match which {
        PointSelector::Latest if at.is_some() => {
            format!("usable recovery point{}", describe_time_limit(at))
        }
        PointSelector::Latest => "complete recovery point".to_owned(),
        PointSelector::Slot(slot) => format!("recovery point {slot}"),
    };
    let message = text![
        "{etcd_cluster} has no {which} in this account and region. To list its recovery points, ",
        Remedy::send(etcd_cluster.event(Mode::List)),
    ];
    Refusal::new(RefusalKind::NoSuchRecoveryPoint, message)
}

/// The refusal for a member that has no completed snapshot in the point.
fn not_completed(point: &RecoveryPoint, member: &Member) -> Refusal {
    let is_pending = |snapshot: &ManagedSnapshot| {
        snapshot.member_ref.member == *member && snapshot.state == SnapshotState::Pending
    };
    let reason = if point.snapshots.iter().any(is_pending) {
        "is still pending"
    } else {
        "is missing"
    };
    let message = format!("{}: member {member}'s snapshot {reason}", point.slot);
    Refusal::new(RefusalKind::SnapshotNotCompleted, message)
}
