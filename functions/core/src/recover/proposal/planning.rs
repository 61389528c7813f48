//! Plans the recovery of one etcd cluster: a survivor rebuild or a rollback to a recovery point.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};

use super::ambiguous_data::{
    accepted_data_warning, ensure_data_not_replaced, ensure_live_data_not_replaced,
    ensure_not_from_deleted_cluster,
};
use super::damaged;
use super::manual::manual_restore_advice;
use super::newer_backup;
use super::outcome::ProposalError;
use super::proposer::Proposer;
use super::rebuild::{RebuildAssessment, RebuildAttempt, RebuildProposal, try_rebuild};
use super::target::RecoveryTarget;
use super::unassessed::UnassessedSurvivor;
use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdClusterId, Member, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::members::QuorumState;
use crate::model::point::divergence::Divergences;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::survivor::lost_survivor_warning;
use crate::model::recovery::record::{MemberIntent, RecoveryRecord, RestoredEtcdCluster};
use crate::model::restore_tags::retirement::TagChange;
use crate::model::snapshot::ManagedSnapshot;
use crate::recover::volume_plan::{
    CheckedVolumePlan, RebuildLayout, RecoveryVolumePlanner, RestoredMember,
};

/// The recovery plan for one etcd cluster.
pub(super) struct EtcdRecoveryPlan {
    pub restored: RestoredEtcdCluster,
    pub warnings: Vec<Warning>,
    /// The tag changes that retire the old volumes, for EC2 dry runs.
    pub retirements: Vec<TagChange>,
    /// The survivor volumes that still need a temporary snapshot. The plan is provisional until
    /// this is empty.
    pub unverified: Vec<VolumeId>,
    /// The survivors that the plan gives up without having seen their data.
    pub unassessed: Vec<UnassessedSurvivor>,
}

pub(super) fn plan(
    proposer: &Proposer<'_>,
    target: &RecoveryTarget<'_>,
) -> Result<EtcdRecoveryPlan, ProposalError> {
    if !proposer.request.wants_newest_data() {
        return plan_rollback(proposer, target, None);
    }
    let points = &target.points;
    proposer.allow_deferred_read(ensure_live_data_not_replaced(proposer, target))?;
    let is_damaged = target.members.quorum() == QuorumState::Damaged;
    let RebuildAssessment {
        attempt,
        unassessed,
    } = try_rebuild(proposer, target)?;
    let mut planned = match attempt {
        RebuildAttempt::Planned(rebuild_plan) => plan_rebuild(proposer, target, rebuild_plan)?,
        RebuildAttempt::NoSurvivor if is_damaged => {
            return Err(damaged::cannot_rebuild_refusal(
                proposer,
                &target.members,
                "no node would find a survivor's volume",
            )
            .into());
        }
        RebuildAttempt::NoSurvivor => plan_rollback(proposer, target, None)?,
        RebuildAttempt::Failed(reason) => {
            let reason = format!(
                "{} cannot be rebuilt from a survivor: {reason}",
                points.name()
            );
            if is_damaged {
                return Err(
                    damaged::cannot_rebuild_refusal(proposer, &target.members, &reason).into(),
                );
            }
            plan_rollback(proposer, target, Some(&reason))
                .map_err(|error| prepend_reason(error, &reason))?
        }
    };
    let warning = newer_backup::record_and_warn(&mut planned.restored, points);
    planned.warnings.extend(warning);
    planned.unassessed = unassessed;
    Ok(planned)
}

/// Prefixes a rollback refusal with the reason that a rollback was needed.
fn prepend_reason(mut error: ProposalError, reason: &str) -> ProposalError {
    if let ProposalError::Refused(refusals) = &mut error
        && let Some(first) = refusals.first_mut()
    {
        first.message = text!["{reason}. Also, ", first.message.clone()];
    }
    error
}

fn plan_rebuild(
    proposer: &Proposer<'_>,
    target: &RecoveryTarget<'_>,
    rebuild_plan: RebuildProposal<'_>,
) -> Result<EtcdRecoveryPlan, ProposalError> {
    let RebuildProposal {
        point,
        stages,
        rebuild,
        skipped,
        unverified,
    } = rebuild_plan;
    let etcd_cluster = &target.points.etcd_cluster;
    let rebuild_layout = RebuildLayout {
        stages: &stages,
        rebuild: &rebuild,
    };
    let checked = check_volume_plan(proposer, etcd_cluster, point.slot, Some(&rebuild_layout))?;

    let mut warnings = checked.warnings;
    warnings.extend(accepted_data_warning(target, point));
    warnings.extend(
        target
            .members
            .divergence_warnings(|member| rebuild.survivors.contains_key(member)),
    );
    let restored = point.snapshots.iter().filter(|snapshot| {
        let member = &snapshot.member_ref.member;
        !rebuild.survivors.contains_key(member)
            && stages.0.iter().flatten().any(|staged| staged == member)
    });
    warnings.extend(
        Divergences::find(&target.points.all, &proposer.observed.volumes).warnings(restored),
    );
    for sentence in skipped {
        let message = format!("{}: {sentence}", etcd_cluster.name);
        warnings.push(etcd_cluster.warning(WarningType::MemberPassedOver, message));
    }
    if !unverified.is_empty() && !proposer.defer_reads {
        warnings.push(fallback_warning(proposer, target)?);
    }
    let mut survivors = target.members.volumes_with_data.clone();
    survivors.extend(rebuild.survivors.values().map(|kept| kept.volume.clone()));
    survivors.sort();
    survivors.dedup();
    let restored = RestoredEtcdCluster {
        point: point.slot.time(),
        survivors: Some(survivors),
        size: checked.size,
        key: checked.key,
        members: member_intents(checked.members),
        rebuild: Some(rebuild),
        newer_backup: None,
    };
    Ok(EtcdRecoveryPlan {
        restored,
        warnings,
        retirements: checked.retirements,
        unverified,
        unassessed: Vec::new(),
    })
}

/// Describes the fallback if the survivors turn out to be unusable. Used by dry runs, which create
/// no temporary snapshots.
fn fallback_warning(
    proposer: &Proposer<'_>,
    target: &RecoveryTarget<'_>,
) -> Result<Warning, ProposalError> {
    let etcd_cluster = &target.points.etcd_cluster;
    let name = &etcd_cluster.name;
    let fallback = match plan_rollback(proposer, target, None) {
        Ok(_) if target.members.quorum() == QuorumState::Damaged => {
            text!["the recovery is refused"]
        }
        Ok(planned) => {
            let point = Slot::at(planned.restored.point);
            text!["it is rolled back to recovery point {point}, and all later writes are lost"]
        }
        Err(ProposalError::Refused(refusals)) => {
            let messages = refusals.into_iter().map(|refusal| refusal.message);
            text![
                "the recovery is refused: ",
                Text::join(messages, ". Also, ")
            ]
        }
        Err(unread) => return Err(unread),
    };
    let message = text![
        "only a new snapshot can show whether {name} can be rebuilt from a survivor. If it \
         cannot, ",
        fallback
    ];
    Ok(etcd_cluster.warning(WarningType::WritesLost, message))
}

/// Selects the point to roll all members back to, and checks that it can be restored. `reason`
/// explains the failed survivor rebuild, if one was tried.
fn plan_rollback(
    proposer: &Proposer<'_>,
    target: &RecoveryTarget<'_>,
    reason: Option<&str>,
) -> Result<EtcdRecoveryPlan, ProposalError> {
    let request = proposer.request;
    let RecoveryTarget { points, members } = target;
    let etcd_cluster = &points.etcd_cluster;
    let point = points.select(request, proposer.now)?;
    if !request.replace {
        ensure_not_from_deleted_cluster(target, point)?;
    }

    // A readiness check treats the point as if it had been requested explicitly.
    if !request.is_check {
        ensure_data_not_replaced(proposer, points, point, &request.wanted())?;
    }
    let checked = check_volume_plan(proposer, etcd_cluster, point.slot, None)?;

    let mut warnings = Vec::from_iter(accepted_data_warning(target, point));
    if !request.is_check {
        warnings.extend(points.earlier_data_warning(point, request.at, proposer.now));
    }
    warnings.extend(points.newer_points_warning(point, request.at, proposer.now)?);
    warnings.extend(lost_survivor_warning(
        &points.all,
        point.slot,
        request.at,
        &points.observed.volumes,
    ));
    warnings.extend(points.verdict_warnings(point, proposer.now));
    warnings.extend(checked.warnings);
    if let Some(reason) = reason {
        let message = format!(
            "{reason}. All members will be rolled back to the recovery point, and the survivors' \
             volumes retired. `export` can save their data from any snapshot that the result names"
        );
        warnings.push(etcd_cluster.warning(WarningType::WritesLost, message));
    } else if members.quorum() == QuorumState::Lost && !members.volumes_with_data.is_empty() {
        warnings.push(survivor_data_warning(
            etcd_cluster,
            point,
            &members.volumes_with_data,
        ));
    } else if members.quorum() == QuorumState::Damaged && !members.survivors().is_empty() {
        let (name, survivors) = (&etcd_cluster.name, join(&members.survivors()));
        let message = text![
            "this discards the newer data of {name} on member {survivors}. To rebuild from that \
             data instead, ",
            commands::recover(&etcd_cluster.cluster)
        ];
        warnings.push(etcd_cluster.warning(WarningType::WritesLost, message));
    }

    let restored = RestoredEtcdCluster {
        point: point.slot.time(),
        survivors: (members.quorum() == QuorumState::Lost)
            .then(|| members.volumes_with_data.clone()),
        size: checked.size,
        key: checked.key,
        members: member_intents(checked.members),
        rebuild: None,
        newer_backup: None,
    };
    Ok(EtcdRecoveryPlan {
        restored,
        warnings,
        retirements: checked.retirements,
        unverified: Vec::new(),
        unassessed: Vec::new(),
    })
}

fn member_intents(members: Vec<RestoredMember>) -> BTreeMap<Member, MemberIntent> {
    let mut intents = BTreeMap::new();
    for member in members {
        let intent = MemberIntent {
            snapshot: member.snapshot,
            stage: member.stage,
            old: member.old,
        };
        intents.insert(member.member, intent);
    }
    intents
}

/// Warns that survivors may have newer data than an explicitly requested point. Survivors are not
/// read when a point is requested, so the revisions in the warning come from their snapshots in
/// that point.
fn survivor_data_warning(
    etcd_cluster: &EtcdClusterId,
    point: &RecoveryPoint,
    survivors: &[VolumeId],
) -> Warning {
    let mut message = format!(
        "{} may still have newer data than the recovery point, on {}. The recovery saves that \
         data in a snapshot, but does not restore it",
        etcd_cluster.name,
        join(survivors)
    );
    let revision = |snapshot: &ManagedSnapshot| snapshot.position()?.revision;
    let highest = point
        .selected_snapshots()
        .into_values()
        .filter_map(revision)
        .max();
    for (member, snapshot) in point.selected_snapshots() {
        if survivors.contains(&snapshot.volume.id)
            && let (Some(member_revision), Some(highest)) = (revision(snapshot), highest)
            && member_revision < highest
        {
            message = format!(
                "{message}. In the point, member {member} was at revision {member_revision} of {highest}, so \
                 it has newer data only if it has caught up since"
            );
        }
    }
    etcd_cluster.warning(WarningType::WritesLost, message)
}

/// Validates the volume plan with the same checks as a manual restore.
fn check_volume_plan(
    proposer: &Proposer<'_>,
    etcd_cluster: &EtcdClusterId,
    slot: Slot,
    rebuild_layout: Option<&RebuildLayout<'_>>,
) -> Result<CheckedVolumePlan, Refusal> {
    let observed = proposer.observed;
    let mut volumes = observed.volumes.clone();
    volumes.retain(|volume| !is_unused_recovery_volume(volume, &proposer.records));
    let volume_plan = RecoveryVolumePlanner {
        kms_key: proposer.request.kms_key.as_deref(),
        id: proposer.id,
        etcd_cluster,
        slot,
        volumes: &volumes,
        snapshots: &proposer.snapshots,
        encryption: observed.encryption.as_ref(),
        settings: &proposer.settings.restore,
    };
    let checked = match rebuild_layout {
        Some(rebuild_layout) => volume_plan.check_rebuild(rebuild_layout, proposer.now)?,
        None => volume_plan.check(proposer.now)?,
    };
    let Some(refusal) = Refusal::combine(&checked.refusals) else {
        return Ok(checked);
    };
    // That refusal already says how to finish or undo the other restore.
    if refusal.kind == RefusalKind::RestoreInProgress {
        return Err(refusal);
    }
    let alternative = text![
        "Only `plan` has these flags; `recover` does not. ",
        manual_restore_advice(etcd_cluster, Some(slot))
    ];
    Err(refusal.and(Some(alternative)))
}

/// Returns whether an earlier recovery created the volume and no member uses it. Such a volume is
/// not a blocker, because the new recovery withdraws it.
fn is_unused_recovery_volume(volume: &Volume, records: &[RecoveryRecord]) -> bool {
    let Some((_, restore_tags)) = volume.target_member() else {
        return false;
    };
    let has_etcd_tag = tags::etcd_tags(&volume.tags).next().is_some();
    !has_etcd_tag
        && records
            .iter()
            .any(|record| record.id.as_str() == restore_tags.restore)
}
