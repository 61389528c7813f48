//! Builds the record of a new recovery, which lists the snapshots to restore for each etcd cluster.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{links, text};

use super::anchor::create_record;
use super::minute::{ensure_time_is_unambiguous, late_start_warning};
use super::outcome::{ProposalError, ProposalOutcome};
use super::planning::{EtcdRecoveryPlan, plan};
use super::proposer::Proposer;
use super::readiness::{DraftProposal, check_readiness};
use super::skipped_points::{ensure_no_awaited_point, ensure_no_newer_quorum};
use super::target::RecoveryTarget;
use super::targets::{SelectedTargets, select_targets};
use super::unassessed::{AtStake, ensure_survivors_assessed};
use crate::model::catalog::DataRequest;
use crate::model::catalog::failover::standby_etcd_clusters;
use crate::model::ec2::ids::{EtcdCluster, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::members::{QuorumState, would_not_survive_restart};
use crate::model::raft::verdict::Verdict;
use crate::model::recovery::history;
use crate::model::recovery::record::{Milestone, RecoveryIntent};
use crate::recover::action::AwsCall;
use crate::recover::nodes::sizes_to_record;
use crate::recover::survivors::inspection::{self, UnverifiedSurvivors};

/// Proposes a recovery that has no record yet.
pub(super) fn propose_new_recovery(
    proposer: &Proposer<'_>,
) -> Result<ProposalOutcome, ProposalError> {
    let Proposer {
        observed,
        request,
        records,
        settings,
        now,
        ..
    } = proposer;
    if let Some(reason) = &request.unlikely_time {
        return Err(Refusal::invalid(reason).into());
    }
    refuse_failover(proposer)?;
    ensure_time_is_unambiguous(proposer)?;
    let SelectedTargets {
        restored,
        unrestored,
        replaced,
    } = select_targets(proposer)?;

    let mut plans = BTreeMap::new();
    for target in &restored {
        plans.insert(target.points.name().clone(), plan(proposer, target)?);
    }
    let unverified = unverified_survivors(proposer, &restored, &plans);

    let mut etcd = BTreeMap::new();
    let mut warnings: Vec<Warning> = restored
        .iter()
        .filter(|target| !has_read_new_volumes(proposer, target, &plans[target.points.name()]))
        .filter_map(|target| target.members.warning())
        .collect();
    warnings.extend(replaced);
    warnings.extend(late_start_warning(proposer, &plans));

    for target in &restored {
        warnings.extend(target.points.copies_warning(request.at, *now));
    }
    let mut at_stake = Vec::new();
    for target in &restored {
        let survivors = plans[target.points.name()].unassessed.clone();
        at_stake.push(AtStake { target, survivors });
    }
    let mut preflight_calls = Vec::new();
    for (name, planned) in plans {
        for volume in &planned.unverified {
            let temp_snapshot = inspection::new_snapshot(observed, volume, settings);
            preflight_calls.push(AwsCall::CreateSnapshot(temp_snapshot));
        }
        etcd.insert(name, planned.restored);
        warnings.extend(planned.warnings);
        preflight_calls.extend(planned.retirements.into_iter().map(AwsCall::Retag));
    }
    ensure_survivors_assessed(proposer, at_stake, &etcd)?;
    ensure_no_awaited_point(proposer, &restored, &etcd)?;
    ensure_no_newer_quorum(proposer, &restored, &etcd)?;
    for RecoveryTarget { points, members } in &unrestored {
        if would_not_survive_restart(members) {
            warnings.push(
                points
                    .etcd_cluster
                    .warning(WarningType::WritesLost, members.restart_risk_message()),
            );
            continue;
        }
        let message = format!(
            "{} has also lost quorum, but this recovery does not restore it",
            points.name()
        );
        warnings.push(points.etcd_cluster.warning(WarningType::NotFound, message));
    }

    let intent = RecoveryIntent {
        replace: request.replace,
        at: request.at,
        rate: request.initialization_rate,
        etcd,
        sizes: sizes_to_record(observed, history::last_record(records)),
    };
    let record = create_record(proposer, intent)?;

    // Mark any unfinished recoveries as finished first. If two records are open, the earlier
    // recovery takes precedence, so this new recovery would be aborted.
    let mut start_calls = Vec::new();
    for other in records
        .iter()
        .filter(|other| !other.has_reached(Milestone::Finished))
    {
        start_calls.push(AwsCall::WriteRecord(
            other.milestone_tags(Milestone::Finished, *now),
        ));
    }
    start_calls.push(AwsCall::WriteRecord(record.intent_tags()));
    check_readiness(
        proposer,
        DraftProposal {
            record,
            preflight_calls,
            start_calls,
            warnings,
            unverified,
        },
    )
}

/// Refuses a cluster whose `main` has no data here but scheduled copies. A recovery needs the
/// cluster's nodes and stores, which an operator must first move to this region.
fn refuse_failover(proposer: &Proposer<'_>) -> Result<(), Refusal> {
    let snapshots = proposer.snapshots.classified();
    let standby = standby_etcd_clusters(snapshots, &proposer.observed.volumes, proposer.now);
    let Some(main) = standby
        .into_iter()
        .find(|standby| standby.id.is_main() && !standby.local.exists())
    else {
        return Ok(());
    };
    let id = &main.id;
    let best = main.copies.catalog.recommend(&DataRequest::default());
    let newest = best.map_or(String::new(), |best| {
        format!(" up to {}", Slot::at(best.entry.time))
    });
    let message = text![
        "the data of {id}{newest} is in copies from another region, which `recover` does not use. \
         To fail over (",
        links::FAIL_OVER,
        "), ",
        Remedy::send(main.copies.plan_event(id))
    ];
    Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message))
}

/// Returns whether each volume that was assumed to be blank has since proved to be a survivor, or to
/// have no usable data. The warning about such volumes is then out of date.
fn has_read_new_volumes(
    proposer: &Proposer<'_>,
    target: &RecoveryTarget<'_>,
    plan: &EtcdRecoveryPlan,
) -> bool {
    let Proposer { observed, now, .. } = *proposer;
    let members = &target.members;
    let is_settled = |id: &VolumeId| {
        let is_kept = plan
            .restored
            .surviving_members()
            .any(|(_, survivor)| survivor.volume == *id);
        inspection::best_snapshot(observed, id, now)
            .and_then(|snapshot| observed.findings.get(&snapshot.id))
            .is_some_and(|findings| is_kept || findings.verdict == Verdict::Corrupt)
    };
    members.quorum() == QuorumState::Lost
        && members.member_list.volumes.iter().all(|(_, volume)| {
            members.volumes_with_data.contains(&volume.id)
                || !volume.state.can_be_snapshotted()
                || is_settled(&volume.id)
        })
}

/// Returns the survivors that still need a temporary snapshot, if any.
fn unverified_survivors(
    proposer: &Proposer<'_>,
    targets: &[RecoveryTarget<'_>],
    planned: &BTreeMap<EtcdCluster, EtcdRecoveryPlan>,
) -> Option<UnverifiedSurvivors> {
    let mut volumes = BTreeMap::new();
    for (name, planned) in planned {
        if !planned.unverified.is_empty() {
            volumes.insert(name.clone(), planned.unverified.clone());
        }
    }
    if volumes.is_empty() {
        return None;
    }
    let mut rolling_back: Vec<EtcdCluster> = planned.keys().cloned().collect();
    rolling_back.retain(|name| planned[name].restored.rebuild.is_none());
    let damaged = targets
        .iter()
        .filter(|target| target.members.quorum() == QuorumState::Damaged);
    Some(UnverifiedSurvivors {
        volumes,
        damaged: damaged.map(|target| target.points.name().clone()).collect(),
        rolling_back,
        initialization_rate: proposer.request.initialization_rate,
    })
}
