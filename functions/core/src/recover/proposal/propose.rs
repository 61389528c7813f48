//! Decides whether a request resumes the last recovery, reports its result, or starts a new one.

use etcd_backup_contract::advice::{Remedy, Text, enabled_flag, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::recover::Way;
use etcd_backup_contract::text;

use super::new_recovery::propose_new_recovery;
use super::outcome::{ProposalError, ProposalOutcome};
use super::proposer::Proposer;
use super::readiness::{DraftProposal, check_readiness};
use super::request::RecoveryRequest;
use super::targets::assess_all;
use super::undo::propose_undo;
use crate::model::ec2::commands;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::point::removal;
use crate::model::recovery::history;
use crate::model::recovery::record::{Milestone, RecoveryRecord};
use crate::model::recovery::unfinished::{ExecutionState, UnfinishedRecovery};
use crate::model::restore_tags::id::RestoreId;
use crate::model::volume_plan::overrides::VolumeOverrides;
use crate::recover::observed::{ObservedCluster, RecoverySettings};
use crate::recover::points::MAIN;

/// Decides how to handle a request. The timestamp in `id` is used as the current time. A new
/// recovery gets this ID unless the request specifies one.
#[must_use]
pub fn propose(
    observed: &ObservedCluster,
    request: &RecoveryRequest,
    settings: &RecoverySettings,
    id: &RestoreId,
) -> ProposalOutcome {
    let proposer = Proposer::new(observed, request, settings, id);
    match decide(&proposer) {
        Err(ProposalError::NeedsReads(reads)) => {
            propose_provisionally(proposer).unwrap_or(ProposalOutcome::NeedsReads(reads))
        }
        result => result.unwrap_or_else(ProposalOutcome::from),
    }
}

/// Requests the survivors' temporary snapshots before the points are read, so that EBS copies them
/// in the meantime. This provisional proposal never starts a recovery, and the next one runs every
/// check.
fn propose_provisionally(mut proposer: Proposer<'_>) -> Option<ProposalOutcome> {
    if proposer.request.dry_run {
        return None;
    }
    proposer.defer_reads = true;
    let Ok(ProposalOutcome::Ready(proposal)) = decide(&proposer) else {
        return None;
    };
    // Do not propose provisionally if members appear damaged. Until the recovery point is read,
    // tags are the only evidence of that damage.
    if !proposal.unverified.as_ref()?.damaged.is_empty() {
        return None;
    }
    Some(ProposalOutcome::Ready(proposal))
}

fn decide(proposer: &Proposer<'_>) -> Result<ProposalOutcome, ProposalError> {
    // Resolve membership first, because everything else depends on it.
    for name in proposer.observed.live_etcd_clusters() {
        let points = proposer.points(&name);
        if let Some(point) = removal::point_to_verify(&points.all) {
            points.read_unless_archived(point)?;
        }
    }
    if proposer.request.undo {
        propose_undo(proposer)
    } else {
        propose_recovery(proposer)
    }
}

/// Proposes a new or resumed recovery. The last record is checked before member health, because
/// once an unfinished recovery has tagged its first-stage volumes, the etcd cluster no longer looks
/// lost.
fn propose_recovery(proposer: &Proposer<'_>) -> Result<ProposalOutcome, ProposalError> {
    let Some(last) = history::last_record(&proposer.records) else {
        return propose_new_recovery(proposer);
    };
    if is_invalidated(proposer, last) {
        ensure_no_undo_required(proposer, last)?;
        return propose_new_recovery(proposer);
    }
    if proposer.request.is_check && !last.has_reached(Milestone::Finished) {
        return Err(in_progress_refusal(proposer.observed, last).into());
    }
    if requests_new_recovery(proposer, last) {
        return propose_new_recovery(proposer);
    }
    if !last.has_reached(Milestone::Finished) {
        return propose_resume(proposer, last);
    }
    if last.direction() == Way::Forward && proposer.has_just_finished(last) {
        return handle_recent_recovery(proposer, last);
    }
    propose_new_recovery(proposer)
}

/// Returns whether the recovery was aborted, or the volumes contradict its record.
fn is_invalidated(proposer: &Proposer<'_>, record: &RecoveryRecord) -> bool {
    let volumes = &proposer.observed.volumes;
    if record.is_abandoned() {
        return true;
    }
    let listing_may_lag = record.is_ahead_of_listing(volumes, record.id.planned_at(), proposer.now);
    !listing_may_lag && record.find_conflict(volumes).is_some()
}

/// Refuses to start a new recovery after a stuck rollback unless `--again` is given. The rollback
/// may have retired the old volumes, which then look lost although they have the newest data.
fn ensure_no_undo_required(
    proposer: &Proposer<'_>,
    record: &RecoveryRecord,
) -> Result<(), Refusal> {
    let request = proposer.request;
    let volumes = &proposer.observed.volumes;
    if request.again || !record.is_stuck(volumes) {
        return Ok(());
    }
    // Allow another rollback if the stuck rollback has not retired the old volumes. They still have
    // their tags, so the new rollback finds them and can be undone.
    if request.replace && !record.has_retired_volumes(volumes) {
        return Ok(());
    }
    let message = text![
        "the last recovery is not finished. ",
        UnfinishedRecovery::from_record(record, volumes).advice(&ExecutionState::Unknown)
    ];
    Err(Refusal::new(RefusalKind::RestoreInProgress, message))
}

/// Returns whether `--again` allows a new recovery to follow this one.
fn requests_new_recovery(proposer: &Proposer<'_>, record: &RecoveryRecord) -> bool {
    if !proposer.request.again {
        return false;
    }
    if record.has_reached(Milestone::Finished) {
        return true;
    }
    // An unfinished recovery may have to be replaced by one that restores different data: etcd may
    // never start on the new volumes, or a backup store may not match them. The request must differ
    // from the record, though. The command that started this recovery may also have had `--again`,
    // and repeating that command must resume the recovery.
    let is_different = record.direction() == Way::Back || !matches_record(proposer, record);
    (record.has_reached(Milestone::Started) || record.is_preparing()) && is_different
}

/// Returns whether the request's etcd clusters and time are compatible with the record.
fn matches_record(proposer: &Proposer<'_>, record: &RecoveryRecord) -> bool {
    let request = proposer.request;
    let intent = &record.intent;
    if !request.etcd_clusters.is_empty() && !request.etcd_clusters.iter().eq(intent.etcd.keys()) {
        return false;
    }
    // An operator whose key does not work starts over with another.
    if let Some(field) = &request.kms_key
        && record.is_preparing()
    {
        let key = VolumeOverrides::default()
            .with_key_field(Some(field.clone()))
            .kms_key;
        if intent.etcd.values().any(|restored| restored.key != key) {
            return false;
        }
    }
    if record.has_survivor_rebuild() {
        return request.wants_newest_data();
    }
    if request.at.is_none() || request.at == intent.at {
        return true;
    }
    // A different time also matches if it selects the same points.
    intent.etcd.iter().all(|(name, restored)| {
        let points = proposer.points(name);
        points
            .newest_up_to(request.at)
            .is_some_and(|point| point.slot.time() == restored.point)
    })
}

/// Proposes resuming an unfinished recovery.
fn propose_resume(
    proposer: &Proposer<'_>,
    record: &RecoveryRecord,
) -> Result<ProposalOutcome, ProposalError> {
    if record.direction() == Way::Back || !matches_record(proposer, record) {
        return Err(in_progress_refusal(proposer.observed, record).into());
    }
    // Refuse for a zone outage only if the recovery has not begun stopping nodes. After that, it
    // must be able to resume so that it can restore the group sizes.
    if !record.may_have_stopped_nodes()
        && let Some(outage) = proposer.observed.zone_outages().first()
    {
        let message = text![
            outage.message(),
            ". If the zone is down, this recovery cannot continue. To undo it, ",
            commands::resume(&record.cluster, Way::Back)
        ];
        return Err(Refusal::new(RefusalKind::ZoneImpaired, message).into());
    }
    check_readiness(proposer, DraftProposal::from_record(record.clone()))
}

fn in_progress_refusal(observed: &ObservedCluster, record: &RecoveryRecord) -> Refusal {
    let volumes = &observed.volumes;
    let points: Vec<String> = record
        .intent
        .etcd
        .iter()
        .map(|(name, restored)| match &restored.rebuild {
            Some(rebuild) => format!("{name} from {}", join(rebuild.survivors.keys())),
            None => format!("{name} to {}", restored.point),
        })
        .collect();
    let points = join(&points);
    let mut message = text!["this cluster already has a recovery of {points}. "];
    let advice_includes_undo = record.may_keep_api_down() && record.has_old_quorum(volumes);
    if record.direction() == Way::Forward && record.can_be_undone(volumes) && !advice_includes_undo
    {
        message.push(text![
            "To undo it, ",
            commands::resume(&record.cluster, Way::Back),
            ". "
        ]);
    }
    message.push(UnfinishedRecovery::from_record(record, volumes).advice(&ExecutionState::Unknown));
    Refusal::new(RefusalKind::RestoreInProgress, message)
}

/// Handles a request shortly after a recovery has finished. A repeated command must not roll etcd
/// back a second time.
fn handle_recent_recovery(
    proposer: &Proposer<'_>,
    record: &RecoveryRecord,
) -> Result<ProposalOutcome, ProposalError> {
    let request = proposer.request;
    let intent = &record.intent;
    let is_repeated = matches_record(proposer, record)
        && request.replace == intent.replace
        && request.at.is_some() == intent.at.is_some();

    // A rollback that specifies no etcd cluster applies only to `main`.
    let was_main_only = intent.etcd.keys().map(EtcdCluster::as_str).eq([MAIN]);
    let has_same_targets = !request.replace || was_main_only || !request.etcd_clusters.is_empty();
    if is_repeated && has_same_targets && all_members_healthy(proposer)? {
        return Ok(ProposalOutcome::AlreadyFinished(Box::new(record.clone())));
    }
    if !request.replace {
        // If the volumes were lost once more, the same command is a new recovery.
        return propose_new_recovery(proposer);
    }
    let message = text![
        "a recovery of this cluster ended less than an ",
        Text::age("hour ago"),
        ". Check the result with `etcd-backup status`. To roll etcd back again, ",
        Remedy::Again(enabled_flag(flag::AGAIN))
    ];
    Err(Refusal::new(RefusalKind::AlreadyApplied, message).into())
}

/// Returns whether no member of any etcd cluster is known to be lost or unhealthy.
fn all_members_healthy(proposer: &Proposer<'_>) -> Result<bool, ProposalError> {
    let all = assess_all(proposer)?;
    for target in &all {
        target.points.read_newest()?;
    }
    Ok(all.iter().all(|target| target.members.need().is_none()))
}
