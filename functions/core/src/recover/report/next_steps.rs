//! Suggested commands after a run has stopped.

use etcd_backup_contract::advice::{Remedy, Step, Text};
use etcd_backup_contract::recover::{Recover, Way};
use etcd_backup_contract::text;
use jiff::SignedDuration;

use crate::model::ec2::commands;
use crate::model::recovery::record::Milestone;
use crate::model::volume_plan::overrides::SNAPSHOT_KEY;
use crate::recover::points::PointCatalog;
use crate::recover::rollback::rollback_command;
use crate::recover::run::context::RecoveryContext;
use crate::recover::stores;

/// Returns the operator's options. The usual command comes last, where it stays visible.
pub(super) fn steps(run: RecoveryContext<'_>) -> Vec<Step> {
    let mut options = fallback_advice(run);
    options.extend(key_advice(run));
    options.extend(undo_advice(run));
    options.extend(resume_or_restart_advice(run));

    options.into_iter().map(Step::new).collect()
}

/// Returns whether any work remains. This includes an undo that stopped before it was written to
/// the record: the record still shows a finished recovery, but the undo can be retried.
fn is_unfinished(run: RecoveryContext<'_>) -> bool {
    !run.record.has_reached(Milestone::Finished) || resume_direction(run) != run.record.direction()
}

/// Returns the direction in which the next run would resume, which is backward once an undo has
/// been requested.
fn resume_direction(run: RecoveryContext<'_>) -> Way {
    match run.job.direction {
        Way::Back => Way::Back,
        Way::Forward => run.record.direction(),
    }
}

/// Returns the way past a key that does not work. EC2 refuses to create such a volume, or deletes
/// it, before any node is stopped.
fn key_advice(run: RecoveryContext<'_>) -> Option<Text> {
    let record = run.record;
    let has_key = record.intent.etcd.values().any(|it| it.key.is_some());
    let has_volumes = record.created_volumes.is_some()
        && record
            .members()
            .iter()
            .all(|it| it.usable_new_volume(&run.observed.volumes).is_some());
    if !has_key || has_volumes || record.has_reached_forward(Milestone::Down) {
        return None;
    }
    let recovery = Recover {
        kms_key: Some(SNAPSHOT_KEY.to_owned()),
        replace: record.intent.replace,
        ..record.new_recovery_command(record.intent.at)
    };
    Some(text![
        "To keep the snapshots' encryption if the KMS key cannot be used, ",
        recovery
    ])
}

fn undo_advice(run: RecoveryContext<'_>) -> Option<Text> {
    let RecoveryContext {
        observed, record, ..
    } = run;
    let is_going_forward = is_unfinished(run) && resume_direction(run) == Way::Forward;
    if !is_going_forward
        || record.has_reached(Milestone::HealthChecked)
        || !record.can_be_undone(&observed.volumes)
    {
        return None;
    }
    let undo = commands::resume(&observed.cluster, Way::Back);
    Some(text!["To undo the recovery, ", undo])
}

fn resume_or_restart_advice(run: RecoveryContext<'_>) -> Option<Text> {
    let RecoveryContext {
        observed, record, ..
    } = run;
    if is_unfinished(run) && record.find_conflict(&observed.volumes).is_none() {
        let is_blocked_by_store = !record.has_reached(Milestone::Started)
            && !stores::refusals(observed, record).is_empty();
        let purpose = if is_blocked_by_store {
            "To continue after fixing the store, "
        } else {
            "To continue from any machine, "
        };
        let resume = commands::resume(&observed.cluster, resume_direction(run));
        return Some(text![purpose, resume]);
    }
    if record.is_stuck(&observed.volumes) {
        return None;
    }
    Some(text!["To start over, ", Remedy::again()])
}

/// Returns advice on restoring different data if etcd cannot start on this run's volumes.
fn fallback_advice(run: RecoveryContext<'_>) -> Vec<Text> {
    let Some(recovery) = fallback_command(run) else {
        return Vec::new();
    };
    if !run.record.has_survivor_rebuild() {
        return vec![text![
            "To restore different data if etcd cannot start on these volumes, ",
            recovery
        ]];
    }
    let mut sentences = Vec::new();
    if run.record.intent.etcd.len() > 1 {
        sentences.push(text![
            "If an etcd cluster already has a leader, the next command leaves it with only a bare \
             quorum. Afterwards, `etcd-backup status` shows how to replace its other members"
        ]);
    }
    sentences.push(text![
        "To roll back to the last recovery point if etcd cannot be rebuilt from its survivors, ",
        recovery
    ]);
    sentences
}

fn fallback_command(run: RecoveryContext<'_>) -> Option<Recover> {
    let RecoveryContext {
        observed,
        record,
        job,
        ..
    } = run;
    if record.is_stuck(&observed.volumes) {
        // A stuck recovery should be undone. Only suggest restoring the same points again if the
        // undo failed too.
        return match job.direction {
            Way::Forward => None,
            Way::Back => Some(record.new_recovery_command(record.oldest_point())),
        };
    }
    let is_awaiting_leader = record.has_reached(Milestone::Started)
        && !record.has_reached(Milestone::Quorum)
        && !record.has_reached(Milestone::Finished);
    // Different data would not fix a failing launch or a slow snapshot.
    let leaderless = run.watcher().leaderless_clusters();
    if !is_awaiting_leader || leaderless.is_empty() {
        return None;
    }
    if record.direction() == Way::Back {
        return Some(record.new_recovery_command(None));
    }
    if record.has_survivor_rebuild() {
        // Roll back only the etcd clusters without a leader, so that the others keep their
        // survivors' writes.
        return Some(Recover {
            initialization_rate: record.intent.rate,
            replace: true,
            again: true,
            ..rollback_command(observed, &leaderless)?
        });
    }
    earlier_points_command(run)
}

/// Returns the command that restores earlier recovery points, if every etcd cluster has one.
fn earlier_points_command(run: RecoveryContext<'_>) -> Option<Recover> {
    let RecoveryContext {
        observed, record, ..
    } = run;
    let just_before = record
        .oldest_point()?
        .checked_sub(SignedDuration::from_secs(1))
        .ok();
    for name in record.intent.etcd.keys() {
        PointCatalog::new(observed, &observed.snapshots, name).newest_up_to(just_before)?;
    }
    Some(record.new_recovery_command(just_before))
}
