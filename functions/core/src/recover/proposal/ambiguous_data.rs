//! Refuses automatic selection when the newest recovery point may not have the data that the
//! operator wants. The operator must then specify a time.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use super::outcome::{ProposalError, refuse_if_any};
use super::proposer::Proposer;
use super::target::RecoveryTarget;
use crate::model::catalog::question::{DataOption, DataQuestion, accept_advice};
use crate::model::catalog::{Answer, AnswerKind};
use crate::model::ec2::commands;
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
    /// The newest point with the new data.
    newest: Slot,
    /// The best point of each new etcd that ran for over a day, and of what late undos left behind.
    answers: Vec<Answer>,
}

/// Refuses if the data on the members' current volumes recently replaced different data.
pub(super) fn ensure_live_data_not_replaced(
    proposer: &Proposer<'_>,
    RecoveryTarget { points, .. }: &RecoveryTarget<'_>,
) -> Result<(), ProposalError> {
    match points.newest_restorable(None)? {
        Some(newest) => ensure_data_not_replaced(proposer, points, newest),
        None => Ok(()),
    }
}

/// Refuses a point if etcd's data was replaced shortly before it, as shown by earlier points,
/// unless the operator accepted the replacement. The refusal covers the other etcd clusters too,
/// because whatever wipes one usually wipes all.
pub(super) fn ensure_data_not_replaced(
    proposer: &Proposer<'_>,
    points: &PointCatalog<'_>,
    point: &RecoveryPoint,
) -> Result<(), ProposalError> {
    if find_replacement(points, point)?.is_none() {
        return Ok(());
    }
    let mut replaced = Vec::new();
    for name in proposer.observed.etcd_clusters() {
        let others = proposer.points(&name);
        let newest = if name == *points.name() {
            Some(point)
        } else {
            others.newest_restorable(None)?
        };
        if let Some(newest) = newest
            && let Some(replacement) = find_replacement(&others, newest)?
        {
            replaced.push(ReplacedData {
                replacement,
                newest: newest.slot,
                answers: others.data(proposer.now).other_answers(),
                points: others,
            });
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
            .filter_map(|it| question(it, proposer))
            .collect(),
    )
}

/// Reads what it takes to tell whether the data was replaced before `point`, and when.
fn find_replacement(
    points: &PointCatalog<'_>,
    point: &RecoveryPoint,
) -> Result<Option<DataReplacement>, ProposalError> {
    // A new etcd that started on blank volumes passes verification, so the data loss can be
    // detected only by comparing this point with an earlier point.
    if let Some(before) = last_before_blank_volumes(points, point) {
        points.read(before)?;
    }
    let Some(replacement) = points.lineage().unaccepted_replacement() else {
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
fn question(group: &[ReplacedData<'_>], proposer: &Proposer<'_>) -> Option<Refusal> {
    let cluster = &group.first()?.points.etcd_cluster.cluster;
    let has_survivor = |data: &ReplacedData<'_>| {
        let members = proposer.observed.assess_members(data.points.name());
        !members.survivors().is_empty()
    };
    let mut options = Vec::new();
    for (index, answer) in answers(group)?.into_iter().enumerate() {
        let is_current = index == 0;
        let needed = group
            .iter()
            .filter(|it| !is_current || !it.points.lineage().is_intact());
        let names: Vec<&str> = needed.map(|it| it.points.name().as_str()).collect();
        let roll_back = Recover {
            etcd_cluster: Some(names.join(",")),
            at: Some(answer.time),
            replace: true,
            kms_key: proposer.request.kms_key.clone(),
            ..commands::recover(cluster)
        };
        let accepted = group.iter().filter(|it| is_current && has_survivor(it));
        options.push(DataOption {
            answer,
            restore: (!names.is_empty()).then(|| roll_back.into()),
            acceptances: accepted.map(accept_data_advice).collect(),
        });
    }
    let question = DataQuestion {
        names: group.iter().map(|it| it.points.name()).collect(),
        options,
        is_recent: group.iter().all(|it| it.points.lineage().has_fresh_wipe()),
    };
    let message = question.ask();
    let copies = group.first()?.points.copies_warning(None, proposer.now);
    Some(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message).and(copies.map(|it| it.message)))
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
        at: Some(slot.time()),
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
