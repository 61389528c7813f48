//! Preflight checks shared by recovery and undo: nodes, backup stores and AWS permissions.

use etcd_backup_contract::advice::enabled_flag;
use etcd_backup_contract::advice::{Remedy, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::field;
use etcd_backup_contract::recover::Way;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;

use super::manual::manual_recovery_advice;
use super::outcome::{ProposalError, ProposalOutcome, RecoveryProposal, request_reads};
use super::proposer::Proposer;
use super::risks::ReplacementRisks;
use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdCluster, Zone};
use crate::model::recovery::record::{Milestone, RecoveryRecord, RestoredEtcdCluster};
use crate::model::volume_plan::last_backups::LastBackups;
use crate::recover::action::AwsCall;
use crate::recover::nodes::ControlPlaneView;
use crate::recover::observed::ObservedCluster;
use crate::recover::report::planned::{self, NodeEffect};
use crate::recover::stores::{self, VersionChecker, protokube};
use crate::recover::survivors::inspection::UnverifiedSurvivors;
use crate::recover::temp_snapshots::{TempSnapshotKind, TempSnapshots};
use crate::recover::volumes::RecoveryVolumes;

/// A proposal that has not passed the readiness checks yet.
pub(super) struct DraftProposal {
    /// The record as it will be once the run has started.
    pub record: RecoveryRecord,
    /// Calls that AWS must permit, in addition to those that the readiness checks add.
    pub preflight_calls: Vec<AwsCall>,
    /// The calls that start the run.
    pub start_calls: Vec<AwsCall>,
    pub warnings: Vec<Warning>,
    pub unverified: Option<UnverifiedSurvivors>,
}

impl DraftProposal {
    /// Creates a draft for a recovery that already has a record.
    pub(super) fn from_record(record: RecoveryRecord) -> Self {
        Self {
            record,
            preflight_calls: Vec::new(),
            start_calls: Vec::new(),
            warnings: Vec::new(),
            unverified: None,
        }
    }
}

/// Runs the node and backup store checks that apply to the remaining steps, and completes the
/// proposal.
pub(super) fn check_readiness(
    proposer: &Proposer<'_>,
    draft: DraftProposal,
) -> Result<ProposalOutcome, ProposalError> {
    let Proposer {
        observed,
        settings,
        now,
        ..
    } = *proposer;
    let DraftProposal {
        record,
        mut preflight_calls,
        start_calls,
        mut warnings,
        unverified,
    } = draft;
    let volumes = RecoveryVolumes {
        observed,
        record: &record,
        settings,
        now,
    };
    let control_plane = ControlPlaneView {
        observed,
        record: &record,
    };

    if record.direction() == Way::Forward
        && let Some(reason) = volumes.detect_tampering()
    {
        let message = text![
            reason,
            ". To do that, ",
            commands::resume(&record.cluster, Way::Back)
        ];
        return Err(Refusal::new(RefusalKind::VolumeAttached, message).into());
    }

    let effect = effect_on_nodes(volumes);
    let mut refusals = Vec::new();
    match effect {
        NodeEffect::None => {}
        // Restoring group sizes needs no node checks, but etcd-manager reads the stores on each new
        // node.
        NodeEffect::SizesRestored => refusals = store_refusals(proposer, &record)?,
        NodeEffect::Replaced => {
            refusals = store_refusals(proposer, &record)?;
            let risks = ReplacementRisks::find(proposer, control_plane);
            refusals.extend(risks.refusals);
            warnings.extend(risks.warnings);
            refusals = with_node_refusals(proposer, refusals, control_plane);
            warnings.extend(control_plane.warnings());
            warnings.extend(observed.status_checks.warning());
            if record.direction() == Way::Forward {
                warnings.extend(observed.encryption_warnings.clone());
            }
            preflight_calls.extend(control_plane.preflight_calls());
            preflight_calls.extend(snapshot_preflight_calls(volumes));
        }
    }
    if !refusals.is_empty() && !proposer.request.is_check {
        return Err(ProposalError::Refused(refusals));
    }
    if effect != NodeEffect::None {
        warnings.extend(
            VersionChecker {
                observed,
                record: &record,
            }
            .upgrade_warnings(),
        );
    }

    if record.direction() == Way::Forward && record.created_volumes.is_none() {
        let planned_volumes = volumes
            .planned_volumes()
            .map_err(|reason| Refusal::new(RefusalKind::NoSuchRecoveryPoint, reason))?;
        for planned_volume in planned_volumes.into_values() {
            preflight_calls.push(AwsCall::CreateVolume(Box::new(planned_volume.new)));
        }
    }
    // Any milestone works here: the call only tests permission to write the record.
    preflight_calls.push(AwsCall::WriteRecord(
        record.milestone_tags(Milestone::Finished, now),
    ));

    let mut response = planned::response(observed, &record, effect, warnings);
    response.refusals = refusals;
    if let Some(unverified) = &unverified {
        let volumes = join(unverified.volumes.values().flatten());
        let unchecked = format!("whether etcd can be rebuilt from {volumes}");
        response.unchecked.insert(0, unchecked);
    }
    Ok(ProposalOutcome::Ready(Box::new(RecoveryProposal {
        record,
        response,
        preflight_calls,
        start_calls,
        unverified,
    })))
}

/// Returns how the remaining steps affect the nodes.
fn effect_on_nodes(volumes: RecoveryVolumes<'_>) -> NodeEffect {
    let record = volumes.record;
    if record.has_reached(Milestone::Started) {
        NodeEffect::None
    } else if record.direction() == Way::Forward || !volumes.is_before_cutover() {
        NodeEffect::Replaced
    } else if record.may_have_stopped_nodes() {
        NodeEffect::SizesRestored
    } else {
        NodeEffect::None
    }
}

/// Returns a snapshot call for each of the recovery's volumes, for EC2 dry runs.
fn snapshot_preflight_calls(volumes: RecoveryVolumes<'_>) -> Vec<AwsCall> {
    let RecoveryVolumes {
        observed,
        record,
        settings,
        ..
    } = volumes;
    let all = record.volumes().chain(record.survivor_volumes());
    let temp_snapshots = TempSnapshots::new(observed, record, TempSnapshotKind::AfterStart);
    all.filter_map(|id| observed.volume(id))
        .map(|volume| AwsCall::CreateSnapshot(temp_snapshots.new_snapshot(&volume.id, settings)))
        .collect()
}

/// Returns the backup store problems that would block a recovery.
fn store_refusals(
    proposer: &Proposer<'_>,
    record: &RecoveryRecord,
) -> Result<Vec<Refusal>, ProposalError> {
    let observed = proposer.observed;
    let version_snapshots = VersionChecker { observed, record }.snapshots_to_read();
    proposer.allow_deferred_read(request_reads(observed.unread(version_snapshots)))?;
    let lacks_store = proposer.request.lacks_store;
    let is_skipped = observed.stores.is_empty() && !lacks_store;
    if !is_skipped {
        request_reads(protokube::snapshots_to_read(observed, record))?;
        if protokube::runs_etcd(observed, record) {
            return Ok(unknown_layout_refusal(observed, record)
                .filter(|_| !proposer.request.is_check)
                .into_iter()
                .collect());
        }
    }
    let mut refusals = stores::refusals(observed, record);
    if lacks_store {
        let message = text![
            "cannot check etcd-manager's store because its location is unknown. A wrong file \
             there destroys the restored data. Set the stack's Store parameter. The CLI also \
             accepts --store, or KOPS_STATE_STORE as kops does, such as s3://my-kops-state. If \
             you have checked the store yourself, or etcd-manager is not in use, add ",
            enabled_flag(field!(recover.skip_store_check))
        ];
        refusals.push(Refusal::new(RefusalKind::StoreNotEtcdManagers, message));
    }
    Ok(refusals)
}

/// Refuses a new recovery while a pending snapshot could still reveal a migration to etcd-manager.
fn unknown_layout_refusal(observed: &ObservedCluster, record: &RecoveryRecord) -> Option<Refusal> {
    if record.direction() == Way::Back || observed.has_started(record) {
        return None;
    }
    let snapshot = protokube::pending_snapshot(observed, record)?;
    let message = text![
        "EBS is still copying {snapshot}, which will show whether protokube still runs etcd. If \
         you know that etcd-manager is not in use, add ",
        enabled_flag(field!(recover.skip_store_check)),
        ". Otherwise wait, and ",
        Remedy::again()
    ];
    Some(Refusal::new(RefusalKind::SnapshotNotCompleted, message))
}

/// Appends a refusal for each reason that the nodes cannot be replaced.
fn with_node_refusals(
    proposer: &Proposer<'_>,
    mut refusals: Vec<Refusal>,
    control_plane: ControlPlaneView<'_>,
) -> Vec<Refusal> {
    let ControlPlaneView { observed, record } = control_plane;
    let are_stores_safe = refusals.is_empty();
    let not_replaceable = |reason| Refusal::new(RefusalKind::NodesNotReplaceable, reason);
    refusals.extend(control_plane.stop_blocker().map(not_replaceable));

    let zones = member_zones(observed, record);
    let mut start_blockers = control_plane.start_blockers(&zones);
    // If the groups are unusable and nothing has changed yet, `plan` and `apply` can still restore
    // the volumes. Add that advice to the last refusal, where it stays visible.
    let is_untouched = record.direction() == Way::Forward && !record.may_have_stopped_nodes();
    if is_untouched
        && !proposer.request.is_check
        && let Some(last) = start_blockers.last_mut()
    {
        last.push(text![". ", manual_recovery_advice(record)]);
        // If the backup store has its cluster-created marker, etcd-manager does not start etcd on
        // blank volumes.
        let are_blank_volumes_harmless = are_stores_safe
            && !observed.stores.is_empty()
            && !protokube::runs_etcd(observed, record);
        if record.has_survivor_rebuild()
            && are_blank_volumes_harmless
            && control_plane.check_node_capacity(&zones).is_some()
        {
            last.push(text![
                ". That loses the survivors' newer data. To keep it, have kops recreate the \
                 groups. The blank volumes that kops also creates are harmless here: ",
                commands::kops("update", &record.cluster, &["--yes"]),
                ". Then ",
                Remedy::again()
            ]);
        }
    }
    refusals.extend(start_blockers.into_iter().map(not_replaceable));
    refusals
}

/// The zone of each member of the largest restored etcd cluster. A node runs one member of each
/// etcd cluster, so the smaller etcd clusters need no additional nodes.
fn member_zones(observed: &ObservedCluster, record: &RecoveryRecord) -> Vec<Zone> {
    let cluster_zones = |(name, restored): (&EtcdCluster, &RestoredEtcdCluster)| -> Vec<Zone> {
        let points = observed.snapshots.points(&observed.etcd_cluster_id(name));
        let zones = LastBackups::from_points(points);
        let new_volume_zones = restored.members.keys().filter_map(|member| {
            let member_ref = record.member_ref(name, member);
            zones
                .target_zone(&member_ref, &observed.volumes, &record.id)
                .cloned()
        });
        let survivor_zones = restored
            .surviving_members()
            .filter_map(|(_, survivor)| observed.volume(&survivor.volume))
            .map(|volume| volume.zone.clone());
        new_volume_zones.chain(survivor_zones).collect()
    };
    record
        .intent
        .etcd
        .iter()
        .map(cluster_zones)
        .max_by_key(Vec::len)
        .unwrap_or_default()
}
