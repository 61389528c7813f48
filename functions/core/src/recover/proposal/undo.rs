//! Plans the undo of the last recovery.

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::recover::{Recover, Way};
use etcd_backup_contract::text;

use super::outcome::{ProposalError, ProposalOutcome};
use super::proposer::Proposer;
use super::readiness::{DraftProposal, check_readiness};
use crate::model::ec2::commands;
use crate::model::recovery::consistency::RecordConflict;
use crate::model::recovery::history;
use crate::model::recovery::record::{Milestone, RecoveryRecord, RecoveryUndo};
use crate::recover::nodes::sizes_to_record;
use crate::recover::observed::ObservedCluster;

/// Proposes starting or resuming an undo.
pub(super) fn propose_undo(proposer: &Proposer<'_>) -> Result<ProposalOutcome, ProposalError> {
    let cluster = &proposer.observed.cluster;
    let Some(record) = record_to_undo(proposer) else {
        return Err(nothing_to_undo(text![
            "{cluster} has no record of a recovery. Records are kept for 30 days. To undo an \
             `apply`, use `etcd-backup undo`"
        ]));
    };
    let has_started = record.direction() == Way::Back;
    if has_started && record.has_reached(Milestone::Finished) {
        if proposer.has_just_finished(record) && !record.is_abandoned() {
            return Ok(ProposalOutcome::AlreadyFinished(Box::new(record.clone())));
        }
        return Err(nothing_to_undo(text![
            "the last recovery of {cluster} is already undone"
        ]));
    }
    match record.find_conflict(&proposer.observed.volumes) {
        Some(RecordConflict::Superseded(reason)) => Err(nothing_to_undo(text![
            "the last recovery of {cluster} has been superseded: {reason}"
        ])),
        Some(RecordConflict::MissingVolume(reason)) if has_started => Err(nothing_to_undo(text![
            "the undo cannot continue: {reason}. To restore etcd instead, ",
            commands::recover(cluster)
        ])),
        None if has_started => {
            check_readiness(proposer, DraftProposal::from_record(record.clone()))
        }
        // A recovery that has lost one of its new volumes can still be undone.
        Some(RecordConflict::MissingVolume(_)) | None => new_undo(proposer, record),
    }
}

fn record_to_undo<'p>(proposer: &'p Proposer<'_>) -> Option<&'p RecoveryRecord> {
    let records = &proposer.records;
    if let Some(open) = history::active_record(records) {
        return Some(open);
    }
    // `last_record` below only returns recoveries that began stopping nodes. If the newest recovery
    // was just undone before it got that far, return it here. A repeated undo command then reports
    // that result instead of undoing the previous recovery.
    if let Some(newest) = records.iter().max_by_key(|record| &record.id)
        && newest.direction() == Way::Back
        && proposer.has_just_finished(newest)
    {
        return Some(newest);
    }
    history::last_record(records)
}

fn new_undo(
    proposer: &Proposer<'_>,
    record: &RecoveryRecord,
) -> Result<ProposalOutcome, ProposalError> {
    let observed = proposer.observed;
    if !record.can_be_undone(&observed.volumes) {
        return Err(too_few_old_volumes(observed, record));
    }
    if record.has_reached(Milestone::Finished) {
        ensure_no_new_members(observed, record)?;
    }
    // This undo entry is only displayed. The run writes its own after checking the old volumes.
    let undo = RecoveryUndo {
        at: proposer.now,
        restarts_etcd: record.has_old_quorum(&observed.volumes),
        automatic: false,
        sizes: sizes_to_record(observed, Some(record)),
    };
    let mut draft = DraftProposal::from_record(record.with_undo(undo));
    let restored = record.new_volumes().collect();
    for name in record.intent.etcd.keys() {
        let points = proposer.points(name);
        let (id, lineage) = (&points.etcd_cluster, points.lineage());
        draft
            .warnings
            .extend(lineage.undo_alarm_warning(id, &points.all, &restored));
    }
    check_readiness(proposer, draft)
}

fn too_few_old_volumes(observed: &ObservedCluster, record: &RecoveryRecord) -> ProposalError {
    if record.has_survivor_rebuild() {
        return nothing_to_undo(text![
            "etcd was rebuilt from its survivors and has quorum again. An undo could only lose \
             that quorum. To roll etcd back, ",
            Recover {
                replace: true,
                again: true,
                ..commands::recover(&record.cluster)
            }
        ]);
    }
    let names = join(record.clusters_without_old_quorum(&observed.volumes));
    let mut message = text![
        "too few of the old volumes of {names} still exist with their data, so etcd could not run \
         on them"
    ];
    if record.intent.replace {
        let nodes_stopped = record.reached_at(Way::Forward, Milestone::Down);
        message.push(text![
            ". To restore the last point from before the rollback, ",
            record.new_recovery_command(nodes_stopped)
        ]);
    }
    nothing_to_undo(message)
}

/// Refuses the undo if members have joined since the recovery. They have no old volumes, and are
/// unknown to the old members.
fn ensure_no_new_members(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
) -> Result<(), Refusal> {
    for (name, restored) in &record.intent.etcd {
        let members = observed.member_list(name).members;
        if members
            .iter()
            .any(|member| !restored.members.contains_key(member))
        {
            let message = format!(
                "{name} now has members {}, but its old volumes list only {}",
                join(&members),
                join(restored.members.keys())
            );
            return Err(Refusal::new(RefusalKind::MemberRollback, message));
        }
    }
    Ok(())
}

fn nothing_to_undo(reason: Text) -> ProposalError {
    Refusal::new(RefusalKind::NothingToUndo, reason).into()
}
