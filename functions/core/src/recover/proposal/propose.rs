//! Decides whether a request goes on with the last recovery, reports it, or begins a new one.

use etcd_backup_contract::advice::{Remedy, Text, join, switch};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::recover::Way;
use etcd_backup_contract::text;

use super::new_recovery::new_recovery;
use super::proposed::{NoProposal, Proposed};
use super::proposer::Proposer;
use super::readiness::{Draft, check_readiness};
use super::request::Request;
use super::targets::judge_all;
use super::undo::undo;
use crate::model::ec2::commands;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::point::removal;
use crate::model::recovery::history;
use crate::model::recovery::record::{Milestone, Record};
use crate::model::recovery::unfinished::{ExecutionState, Unfinished};
use crate::model::restore_marks::id::RestoreId;
use crate::recover::observed::{Observed, Settings};
use crate::recover::outage::Outage;
use crate::recover::points::MAIN;

/// Decides what a request leads to. The time of `id` is now. A new recovery gets this id, unless
/// the request has one.
#[must_use]
pub fn propose(
    observed: &Observed,
    request: &Request,
    settings: &Settings,
    id: &RestoreId,
) -> Proposed {
    let proposer = Proposer::new(observed, request, settings, id);
    match decide(&proposer) {
        Err(NoProposal::Unread(readings)) => {
            probes_first(proposer).unwrap_or(Proposed::Read(readings))
        }
        decided => decided.unwrap_or_else(Proposed::from),
    }
}

/// Asks for the probes of survivors before the points are read, so that EBS copies them meanwhile.
/// Nothing begins on such a proposal, and the one after the probes makes every check.
fn probes_first(mut proposer: Proposer<'_>) -> Option<Proposed> {
    if proposer.request.dry_run {
        return None;
    }
    proposer.reads_later = true;
    let Ok(Proposed::Ready(proposal)) = decide(&proposer) else {
        return None;
    };
    // Until the point is read, only tags say that members are damaged.
    if !proposal.unjudged.as_ref()?.damaged.is_empty() {
        return None;
    }
    Some(Proposed::Ready(proposal))
}

fn decide(proposer: &Proposer<'_>) -> Result<Proposed, NoProposal> {
    // All else depends on who is a member.
    for name in proposer.observed.live_etcd_clusters() {
        let points = proposer.points(&name);
        if let Some(point) = removal::to_read(&points.all) {
            points.read_if_possible(point)?;
        }
    }
    if proposer.request.undo {
        undo(proposer)
    } else {
        recovery(proposer)
    }
}

/// The record is read before the loss is judged: once the first stage is tagged, nothing looks
/// lost.
fn recovery(proposer: &Proposer<'_>) -> Result<Proposed, NoProposal> {
    let Some(last) = history::last(&proposer.records) else {
        return new_recovery(proposer);
    };
    if is_void(proposer, last) {
        refuse_if_it_needs_its_undo(proposer, last)?;
        return new_recovery(proposer);
    }
    if proposer.request.is_check && !last.has(Milestone::Ended) {
        return Err(another_is_under_way(proposer.observed, last).into());
    }
    if asks_for_another(proposer, last) {
        return new_recovery(proposer);
    }
    if !last.has(Milestone::Ended) {
        return go_on(proposer, last);
    }
    if last.way() == Way::Forward && proposer.has_just_ended(last) {
        return just_after(proposer, last);
    }
    new_recovery(proposer)
}

/// Whether the record was given up, or the volumes contradict it.
fn is_void(proposer: &Proposer<'_>, record: &Record) -> bool {
    let volumes = &proposer.observed.volumes;
    if record.is_given_up() {
        return true;
    }
    let listing_may_lag = record.is_ahead_of_listing(volumes, record.id.planned(), proposer.now);
    !listing_may_lag && record.contradiction(volumes).is_some()
}

/// A roll-back that is stuck may have retired the old volumes. They look lost, but have the newest
/// data, so no new recovery passes them over unless the operator says `--again`.
fn refuse_if_it_needs_its_undo(proposer: &Proposer<'_>, record: &Record) -> Result<(), Refusal> {
    let request = proposer.request;
    let volumes = &proposer.observed.volumes;
    if request.again || !record.is_stuck(volumes) {
        return Ok(());
    }
    // The old volumes still have their tags, so another roll-back finds them, and can be undone.
    if request.replace && !record.has_retired(volumes) {
        return Ok(());
    }
    let message = text![
        "the last recovery is not finished. ",
        Unfinished::of(record, volumes).advice(&ExecutionState::Unknown)
    ];
    Err(Refusal::new(RefusalKind::RestoreInProgress, message))
}

/// Whether `--again` lets a new recovery follow this one.
fn asks_for_another(proposer: &Proposer<'_>, record: &Record) -> bool {
    if !proposer.request.again {
        return false;
    }
    if record.has(Milestone::Ended) {
        return true;
    }
    // etcd may never start on its volumes, or a store may not fit them. Then only other data help.
    // But the command that began this very recovery has `--again` too, and must go on with it when
    // it is repeated.
    let is_other = record.way() == Way::Back || !fits(proposer, record);
    (record.has(Milestone::Started) || record.has_only_prepared()) && is_other
}

/// Whether the request names no other etcd clusters and no other time than the record.
fn fits(proposer: &Proposer<'_>, record: &Record) -> bool {
    let request = proposer.request;
    let intent = &record.intent;
    if !request.etcd_clusters.is_empty() && !request.etcd_clusters.iter().eq(intent.etcd.keys()) {
        return false;
    }
    if record.continues() {
        return request.wants_the_newest_data();
    }
    if request.at.is_none() || request.at == intent.at {
        return true;
    }
    // Another time fits too if it leads to the same points.
    intent.etcd.iter().all(|(name, restored)| {
        let points = proposer.points(name);
        points
            .newest_up_to(request.at)
            .is_some_and(|point| point.slot.time() == restored.point)
    })
}

/// Proposes to go on with an open record.
fn go_on(proposer: &Proposer<'_>, record: &Record) -> Result<Proposed, NoProposal> {
    if record.way() == Way::Back || !fits(proposer, record) {
        return Err(another_is_under_way(proposer.observed, record).into());
    }
    // Once it has come to the nodes, a run may find them stopped. It must be able to give their
    // groups their sizes back, so an outage is no reason to refuse it then.
    if !record.has_come_to_the_nodes()
        && let Some(outage) = Outage::find(proposer.observed)
    {
        let message = text![
            outage.message(),
            ". If the zone is down, this recovery cannot continue. To undo it, ",
            commands::go_on(&record.cluster, Way::Back)
        ];
        return Err(Refusal::new(RefusalKind::ZoneImpaired, message).into());
    }
    check_readiness(proposer, Draft::of(record.clone()))
}

fn another_is_under_way(observed: &Observed, record: &Record) -> Refusal {
    let volumes = &observed.volumes;
    let points: Vec<String> = record
        .intent
        .etcd
        .iter()
        .map(|(name, restored)| match &restored.continued {
            Some(continued) => format!("{name} from {}", join(continued.from.keys())),
            None => format!("{name} to {}", restored.point),
        })
        .collect();
    let points = join(&points);
    let mut message = text!["this cluster already has a recovery of {points}. "];
    let advice_names_the_undo = record.may_keep_api_down() && record.has_old_quorum(volumes);
    if record.way() == Way::Forward && record.can_be_undone(volumes) && !advice_names_the_undo {
        message.push(text![
            "To undo it, ",
            commands::go_on(&record.cluster, Way::Back),
            ". "
        ]);
    }
    message.push(Unfinished::of(record, volumes).advice(&ExecutionState::Unknown));
    Refusal::new(RefusalKind::RestoreInProgress, message)
}

/// Answers a request that comes just after a recovery has ended. A repeated command must not take
/// etcd back in time a second time.
fn just_after(proposer: &Proposer<'_>, record: &Record) -> Result<Proposed, NoProposal> {
    let request = proposer.request;
    let intent = &record.intent;
    let is_repeated = fits(proposer, record)
        && request.replace == intent.replace
        && request.at.is_some() == intent.at.is_some();

    // A roll-back that names no etcd cluster means `main` alone.
    let was_of_main = intent.etcd.keys().map(EtcdCluster::as_str).eq([MAIN]);
    let names_the_same = !request.replace || was_of_main || !request.etcd_clusters.is_empty();
    if is_repeated && names_the_same && is_all_well(proposer)? {
        return Ok(Proposed::Ended(Box::new(record.clone())));
    }
    if !request.replace {
        // If the volumes were lost once more, the same command is a new recovery.
        return new_recovery(proposer);
    }
    let message = text![
        "a recovery of this cluster ended less than an ",
        Text::age("hour ago"),
        ". Check the result with `etcd-backup status`. To roll etcd back again, ",
        Remedy::Again(switch(flag::AGAIN))
    ];
    Err(Refusal::new(RefusalKind::AlreadyApplied, message).into())
}

/// Whether no member of any etcd cluster is known to be lost, or in trouble.
fn is_all_well(proposer: &Proposer<'_>) -> Result<bool, NoProposal> {
    let all = judge_all(proposer)?;
    for target in &all {
        target.points.read_the_newest()?;
    }
    Ok(all.iter().all(|target| target.members.need().is_none()))
}
