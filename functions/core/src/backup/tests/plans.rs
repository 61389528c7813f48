//! Helpers that build backup plans from fixtures and summarize them in one line per member.

use std::collections::BTreeSet;

use super::super::{BackupPlan, BackupRunRequest, MemberBackupPlan, SnapshotAction, plan};
use crate::model::ec2::ids::SnapshotId;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::Volume;
use crate::model::fixtures::MEMBERS;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::pruning::{PrunePlan, PruneProtections, plan_prune};
use crate::model::settings::BackupSettings;
use crate::model::snapshot::Snapshot;

/// The current time and slot in the table-driven tests.
pub(super) const NOW: &str = "2026-11-23T02:00:40Z";
pub(super) const SLOT: &str = "2026-11-23T02:00:00Z";

/// The attached volumes of members a, b and c.
pub(super) fn three_volumes() -> Vec<Volume> {
    MEMBERS.map(Volume::for_member).to_vec()
}

/// Plans a request with the given settings.
pub(super) fn plan_with_settings(
    settings: &BackupSettings,
    request: &BackupRunRequest,
    volumes: Vec<Volume>,
    snapshots: Vec<Snapshot>,
) -> BackupPlan {
    let listing = Ec2Listing {
        volumes,
        snapshots: snapshots.into_iter().collect(),
        ..Ec2Listing::default()
    };
    plan(listing, request, settings, NOW.parse().expect("a time"))
}

/// Plans a request with `keep-last=1` retention.
pub(super) fn plan_request(
    request: &BackupRunRequest,
    volumes: Vec<Volume>,
    snapshots: Vec<Snapshot>,
) -> BackupPlan {
    plan_with_settings(
        &BackupSettings::from_retention("keep-last=1"),
        request,
        volumes,
        snapshots,
    )
}

/// Plans a scheduled run over all clusters.
pub(super) fn plan_scheduled(volumes: Vec<Volume>, snapshots: Vec<Snapshot>) -> BackupPlan {
    plan_request(&BackupRunRequest::scheduled(SLOT), volumes, snapshots)
}

/// Returns the IDs of the snapshots that a plan deletes.
pub(super) fn deleted_ids(plan: &BackupPlan) -> BTreeSet<SnapshotId> {
    let deletions = plan
        .etcd_clusters
        .iter()
        .flat_map(|etcd_cluster| &etcd_cluster.prune.deletions);
    deletions
        .map(|deletion| deletion.snapshot.clone())
        .collect()
}

/// Formats one line per member, such as `main: a vol-a create` or
/// `main: c vol-c nothing: <problem>`, with `-` for unknown values.
pub(super) fn describe_plan(plan: &BackupPlan) -> Vec<String> {
    let lines = plan.etcd_clusters.iter().flat_map(|etcd_cluster| {
        etcd_cluster
            .members
            .iter()
            .map(move |member| (etcd_cluster, member))
    });
    lines
        .map(|(etcd_cluster, member)| {
            format!(
                "{}: {}",
                etcd_cluster.etcd_cluster.name,
                describe_member(member)
            )
        })
        .collect()
}

fn describe_member(plan: &MemberBackupPlan) -> String {
    let member = plan.member.as_ref().map_or("-", |member| member.as_str());
    let volume = plan.volume.as_ref().map_or("-", |volume| volume.as_str());
    let action = match &plan.action {
        SnapshotAction::Create(_) => "create".to_owned(),
        SnapshotAction::Existing(existing) => format!("existing {}", existing.snapshot),
        SnapshotAction::Skip => "nothing".to_owned(),
    };
    let problem = plan
        .problem
        .as_ref()
        .map(|problem| format!(": {}", problem.message().as_str()))
        .unwrap_or_default();
    format!("{member} {volume} {action}{problem}")
}

/// The result of pruning one etcd cluster.
pub(super) struct PruneResult {
    pub(super) plan: PrunePlan,
    /// The IDs of the deleted snapshots.
    pub(super) deleted: BTreeSet<SnapshotId>,
    /// The recovery points that remain.
    pub(super) remaining: Vec<RecoveryPoint>,
}

/// Prunes the points, sorted newest first, as a run for the slot `this_run` would.
pub(super) fn run_prune(
    points: &[RecoveryPoint],
    this_run: Slot,
    settings: &BackupSettings,
) -> PruneResult {
    prune_with_protections(&PruneProtections::default(), points, this_run, settings)
}

pub(super) fn prune_with_protections(
    protections: &PruneProtections<'_>,
    points: &[RecoveryPoint],
    this_run: Slot,
    settings: &BackupSettings,
) -> PruneResult {
    let plan = plan_prune(
        points,
        this_run,
        &settings.policy,
        settings.max_prune,
        protections,
    );
    let deleted: BTreeSet<SnapshotId> = plan
        .deletions
        .iter()
        .map(|deletion| deletion.snapshot.clone())
        .collect();
    let mut remaining = points.to_vec();
    for point in &mut remaining {
        point
            .snapshots
            .retain(|snapshot| !deleted.contains(&snapshot.id));
    }
    remaining.retain(|point| !point.snapshots.is_empty());
    PruneResult {
        plan,
        deleted,
        remaining,
    }
}
