//! Asks which data the operator wants if the selected recovery point holds a new etcd. They answer
//! with a point's exact time.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use super::outcome::{ProposalError, refuse_if_any};
use super::proposer::Proposer;
use super::target::RecoveryTarget;
use crate::model::catalog::question::{DataOption, DataQuestion, accept_advice};
use crate::model::catalog::{Answer, AnswerKind, DataRequest};
use crate::model::ec2::commands;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::ec2::slot::Slot;
use crate::model::lineage::replacement::DataReplacement;
use crate::model::point::advice::verify_to_compare;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::REPLACEMENT_RETENTION;
use crate::model::snapshot::ManagedSnapshot;
use crate::recover::points::PointCatalog;

/// An etcd cluster whose data was replaced, which no operator has accepted.
struct ReplacedData<'a> {
    points: PointCatalog<'a>,
    replacement: DataReplacement,
    /// The newest point with the new data, up to the requested time.
    newest: Slot,
    /// The best point of each new etcd that the operator may want, and of what late undos left behind.
    answers: Vec<Answer>,
}

/// Refuses if the data at the requested time, or else that on the members' current volumes, had
/// recently replaced different data.
pub(super) fn ensure_live_data_not_replaced(
    proposer: &Proposer<'_>,
    RecoveryTarget { points, .. }: &RecoveryTarget<'_>,
) -> Result<(), ProposalError> {
    for wanted in [proposer.request.wanted(), DataRequest::default()] {
        if let Some(newest) = points.newest_restorable(wanted.limit)? {
            ensure_data_not_replaced(proposer, points, newest, &wanted)?;
        }
    }
    Ok(())
}

/// Refuses a point if etcd's data was replaced shortly before it, as shown by earlier points,
/// unless the operator accepted the replacement. The refusal covers the other etcd clusters too,
/// because whatever wipes one usually wipes all.
pub(super) fn ensure_data_not_replaced(
    proposer: &Proposer<'_>,
    points: &PointCatalog<'_>,
    point: &RecoveryPoint,
    wanted: &DataRequest,
) -> Result<(), ProposalError> {
    if is_answered(proposer, wanted) || find_replacement(points, point, wanted)?.is_none() {
        return Ok(());
    }
    let mut replaced = Vec::new();
    let mut unaffected = BTreeMap::new();
    for name in proposer.observed.etcd_clusters() {
        let others = proposer.points(&name);
        let newest = if name == *points.name() {
            Some(point)
        } else {
            others.newest_restorable(wanted.limit)?
        };
        let Some(newest) = newest else { continue };
        if let Some(replacement) = find_replacement(&others, newest, wanted)? {
            replaced.push(ReplacedData {
                replacement,
                newest: newest.slot,
                answers: others.data(proposer.now).other_answers(wanted),
                points: others,
            });
        } else if wanted.limit.is_some() && would_restore(proposer, &name) {
            unaffected.insert(name, newest.slot);
        }
    }
    replaced.sort_by_key(|it| !it.points.etcd_cluster.is_main());

    // A recovery has one time for all etcd clusters, so each interval gets its own question.
    let mut questions: Vec<Vec<ReplacedData<'_>>> = Vec::new();
    for data in replaced {
        let is_same_interval = |group: &&mut Vec<ReplacedData<'_>>| {
            let mut replacements = group.iter().map(|other| &other.replacement);
            replacements.all(|other| other.overlaps(&data.replacement))
        };
        match questions.iter_mut().find(is_same_interval) {
            Some(group) => group.push(data),
            None => questions.push(vec![data]),
        }
    }
    refuse_if_any(
        questions
            .iter()
            .filter_map(|it| question(it, &unaffected, proposer, wanted.limit))
            .collect(),
    )
}

/// Returns whether the time has been confirmed, or is a point's exact time. A recovery has one time,
/// so the point may be of any etcd cluster.
fn is_answered(proposer: &Proposer<'_>, wanted: &DataRequest) -> bool {
    let is_confirmed = wanted.limit.is_some() && proposer.request.id.is_some();
    let has_chosen_point = |name: &EtcdCluster| {
        let points = proposer.points(name);
        points.all.iter().any(|it| wanted.chooses(it.slot.time()))
    };
    is_confirmed
        || proposer
            .observed
            .etcd_clusters()
            .iter()
            .any(has_chosen_point)
}

fn would_restore(proposer: &Proposer<'_>, name: &EtcdCluster) -> bool {
    let (request, members) = (proposer.request, proposer.observed.assess_members(name));
    request.applies_to(name) && (request.replace || members.needs_recovery())
}

/// Reads what it takes to tell whether the data was replaced before `point`, and when.
fn find_replacement(
    points: &PointCatalog<'_>,
    point: &RecoveryPoint,
    wanted: &DataRequest,
) -> Result<Option<DataReplacement>, ProposalError> {
    // A new etcd that started on blank volumes passes verification, so the data loss can be
    // detected only by comparing this point with an earlier point.
    if let Some(before) = last_before_blank_volumes(points, point) {
        points.read(before)?;
    }
    let lineage = points.lineage();
    let replacement = match wanted.limit {
        Some(_) if !lineage.has_new_etcd_in(point.slot) => None,
        Some(_) => lineage.replacement(Some(point.slot)),
        None => lineage.unaccepted_replacement(),
    };
    let Some(replacement) = replacement else {
        return Ok(None);
    };
    // Read the unverified points in between, because one of them may be the last point before the
    // data was replaced.
    for between in points
        .all
        .iter()
        .filter(|point| replacement.unverified.contains(&point.slot))
    {
        points.read_unless_archived(between)?;
    }
    Ok(Some(replacement))
}

/// Asks which data the operator wants for etcd clusters that were replaced in the same interval.
/// Each answer also restores the `unaffected` ones, to the points that they have at the requested time.
fn question(
    group: &[ReplacedData<'_>],
    unaffected: &BTreeMap<EtcdCluster, Slot>,
    proposer: &Proposer<'_>,
    limit: Option<Timestamp>,
) -> Option<Refusal> {
    let has_survivor = |data: &ReplacedData<'_>| {
        let members = proposer.observed.assess_members(data.points.name());
        !members.survivors().is_empty()
    };
    let mut options = Vec::new();
    for (index, answer) in answers(group)?.into_iter().enumerate() {
        let is_current = |data: &ReplacedData<'_>| index == 0 && data.replacement.is_current;
        let needed = group
            .iter()
            .filter(|it| limit.is_some() || !is_current(it) || !it.points.lineage().is_intact());
        let needed: Vec<&EtcdCluster> = needed.map(|it| it.points.name()).collect();
        let restore = roll_back(proposer, &needed, answer.time, unaffected);
        let accepted = group.iter().filter(|it| is_current(it) && has_survivor(it));
        options.push(DataOption {
            answer,
            restore: (!needed.is_empty()).then_some(restore),
            acceptances: accepted.map(accept_data_advice).collect(),
        });
    }
    let question = DataQuestion {
        names: group.iter().map(|it| it.points.name()).collect(),
        options,
        limit,
        is_recent: group.iter().all(|it| it.points.lineage().has_fresh_wipe()),
    };
    let message = question.ask();
    let copies = group.first()?.points.copies_warning(limit, proposer.now);
    let kind = match limit {
        Some(_) => RefusalKind::ChoiceRequired,
        None => RefusalKind::NoSuchRecoveryPoint,
    };
    Some(Refusal::new(kind, message).and(copies.map(|it| it.message)))
}

/// Says how to roll these etcd clusters back to a point. A recovery has one time for all that it
/// restores, so only a manual restore can give the `unaffected` ones later points.
fn roll_back(
    proposer: &Proposer<'_>,
    names: &[&EtcdCluster],
    time: Timestamp,
    unaffected: &BTreeMap<EtcdCluster, Slot>,
) -> Text {
    let command = proposer.request.to_command(&proposer.observed.cluster);
    let replaced = names.iter().map(|name| (*name, time));
    let all = replaced.chain(unaffected.iter().map(|(name, it)| (name, it.time())));
    if unaffected.values().all(|point| point.time() <= time) {
        let names: Vec<&str> = all.map(|(name, _)| name.as_str()).collect();
        return Text::from(Recover {
            etcd_cluster: Some(names.join(",")),
            at: Some(time.to_string()),
            replace: true,
            ..command
        });
    }
    let parts = all.map(|(name, time)| Event {
        at: Some(time.to_string()),
        replace: Some(true),
        kms_key: command.kms_key.clone(),
        initialization_rate: command.initialization_rate,
        ..proposer.points(name).etcd_cluster.event(Mode::Plan)
    });
    text![
        "restore manually, so that the other etcd clusters keep your time: ",
        Remedy::send(Event::join(parts).unwrap_or_default())
    ]
}

/// Returns the answers from the newest point to the last one before the change.
fn answers(group: &[ReplacedData<'_>]) -> Option<Vec<Answer>> {
    let mut between = BTreeMap::new();
    for data in group {
        for answer in &data.answers {
            let is_newest = (answer.since..=answer.time).contains(&data.newest.time());
            if !is_newest || answer.kind == AnswerKind::LeftBehind {
                between.insert(answer.time, *answer);
            }
        }
    }
    let newest = Answer {
        kind: AnswerKind::NewEtcd,
        since: group.iter().map(|it| it.replacement.after).min()?.time(),
        time: group.iter().map(|it| it.newest).max()?.time(),
    };
    let replaced = Answer {
        kind: AnswerKind::Replaced,
        since: Timestamp::MIN,
        time: group.iter().map(|it| it.replacement.before).max()?.time(),
    };
    let mut answers = vec![newest];
    answers.extend(between.into_values().rev());
    answers.push(replaced);
    Some(answers)
}

fn accept_data_advice(data: &ReplacedData<'_>) -> Text {
    let (points, replacement) = (&data.points, &data.replacement);
    let etcd_cluster = &points.etcd_cluster;
    let mut advice = Text::default();
    // Advise running `verify` first on points without verdict tags. To accept the new data,
    // `backup` relies on those tags instead of reading snapshots, and this run does not write them.
    for point in &points.all {
        let slot = point.slot;
        if [replacement.before, replacement.after].contains(&slot)
            && !points.has_verdict_tags(point)
        {
            advice.push(text![
                "That requires {slot} to be verified, so first ",
                Remedy::send(verify_to_compare(etcd_cluster, slot)),
                ". "
            ]);
        }
    }
    text![advice, accept_advice(etcd_cluster)]
}

/// Warns if the members run a new etcd that nobody has accepted.
pub(super) fn replaced_data_warning(
    RecoveryTarget { points, .. }: &RecoveryTarget<'_>,
) -> Option<Warning> {
    let replacement = points.lineage().unaccepted_replacement()?;
    Some(replacement.warning(&points.etcd_cluster))
}

/// Warns if the plan relies on an accepted data replacement, because a node could forge the
/// acceptance.
pub(super) fn accepted_data_warning(
    RecoveryTarget { points, .. }: &RecoveryTarget<'_>,
    point: &RecoveryPoint,
) -> Option<Warning> {
    let replacement = points.lineage().replacement(Some(point.slot))?;
    replacement
        .is_accepted
        .then(|| replacement.warning(&points.etcd_cluster))
}

/// Returns the newest recent point from before most members' volumes were replaced by the blank
/// ones in `point`.
fn last_before_blank_volumes<'p>(
    points: &'p PointCatalog<'_>,
    point: &RecoveryPoint,
) -> Option<&'p RecoveryPoint> {
    let snapshots = point.selected_snapshots();
    let was_replaced_by_blank = |older: &&ManagedSnapshot| {
        let Some(newer) = snapshots.get(&older.member_ref.member) else {
            return false;
        };
        newer.volume.created_blank && newer.volume.id != older.volume.id
    };
    points
        .up_to(None)
        .filter(|older| {
            older.slot < point.slot && point.slot.since(older.slot) < REPLACEMENT_RETENTION
        })
        .find(|older| {
            let replaced = older
                .selected_snapshots()
                .into_values()
                .filter(was_replaced_by_blank)
                .count();
            replaced * 2 > snapshots.len()
        })
}

/// Refuses a point from a deleted cluster with the same name. Restoring one requires `--replace`.
pub(super) fn ensure_not_from_deleted_cluster(
    RecoveryTarget { points, members }: &RecoveryTarget<'_>,
    point: &RecoveryPoint,
) -> Result<(), Refusal> {
    let own_points = members.member_list.own_points(&points.all);
    if own_points.iter().any(|own| own.slot == point.slot) {
        return Ok(());
    }
    let (etcd_cluster, slot) = (&points.etcd_cluster, point.slot);
    let replace = Recover {
        etcd_cluster: Some(etcd_cluster.name.to_string()),
        at: Some(slot.time().to_string()),
        replace: true,
        ..commands::recover(&etcd_cluster.cluster)
    };
    let message = text![
        "recovery point {slot} is from a deleted cluster, and {etcd_cluster} has since been \
         recreated. To restore the deleted cluster's data into it, ",
        replace
    ];
    Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message))
}
