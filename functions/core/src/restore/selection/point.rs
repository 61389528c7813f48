//! Finds the recovery point and its snapshots that a request is about.

use std::collections::BTreeSet;

use super::source::{RollBack, Source, Sources};
use crate::contract::advice::{Remedy, Text, about, join, valued};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::restore::Mode;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Membership};
use crate::model::inventory::former::waiting;
use crate::model::inventory::own_and_doubtful::OwnAndDoubtful;
use crate::model::inventory::uncounted::{Existing, Uncounted};
use crate::model::point::advice::verify_event;
use crate::model::point::lost::with_data;
use crate::model::point::recovery_point::{PointState, RecoveryPoint, group, position, skew};
use crate::model::point::replaced_data;
use crate::model::raft::quorum;
use crate::model::raft::set::Set;
use crate::model::raft::verdict::{Verdict, Verified};
use crate::model::snapshot::{OurSnapshot, Snapshot, SnapshotState};
use crate::restore::request::accepted::{Allow, RestoreRequest, WhichPoint};
use crate::{field, text};

pub(crate) fn of_point<'a>(
    request: &RestoreRequest,
    snapshots: &'a [Snapshot],
    (etcd_cluster, which, named): (&EtcdClusterId, WhichPoint, Option<&BTreeSet<Member>>),
) -> Result<Sources<'a>, Refusal> {
    let ours = snapshots.iter().filter_map(Snapshot::ours);
    let points = group(
        ours.filter(|snapshot| snapshot.lineage.etcd_cluster == *etcd_cluster)
            .collect(),
    )
    .remove(etcd_cluster)
    .unwrap_or_default();
    let sorted: OwnAndDoubtful = snapshots.iter().collect();
    let mut warnings = waiting(&sorted.doubtful, |one| one == etcd_cluster);
    let point = match which {
        WhichPoint::Slot(slot) => points
            .iter()
            .find(|point| point.slot == slot)
            .ok_or_else(|| no_such_point(etcd_cluster, slot, &points))?,
        WhichPoint::Latest { verified } => latest(
            etcd_cluster,
            &points,
            Needs {
                verified,
                order: request.cut_over,
            },
            &mut warnings,
        )?,
    };
    warnings.extend(replaced_data::warning(etcd_cluster, &points, point));
    let unread = if matches!(which, WhichPoint::Latest { .. }) {
        warnings.extend(newer_uncounted(etcd_cluster, &sorted, point));
        unread(&points, point.slot)
    } else {
        None
    };
    let expected: BTreeSet<Member> = point.expected().into_iter().cloned().collect();
    let wanted = wanted(request, named, &expected)?;
    let chosen = point.chosen();
    let mut refusals: Vec<Refusal> = wanted
        .iter()
        .filter_map(|member| missing(request, point, member, named.is_some()))
        .collect();
    refusals.extend(
        wanted
            .iter()
            .filter(|member| point.contested().contains(*member))
            .map(|member| contested(point, member)),
    );
    let best = wanted
        .iter()
        .filter_map(|member| chosen.get(member).copied());
    let with_pinned: Vec<(&OurSnapshot, &OurSnapshot)> = best
        .map(|best| (best, pinned(request, point, best).unwrap_or(best)))
        .collect();
    let supplanted = with_pinned
        .iter()
        .find(|(best, chosen)| best.id != chosen.id)
        .map(|(best, chosen)| {
            format!(
                "member {} would now be restored from {}, the plan showed {}",
                best.lineage.member, best.id, chosen.id
            )
        });
    let chosen: Vec<&OurSnapshot> = with_pinned.into_iter().map(|(_, chosen)| chosen).collect();
    if chosen.is_empty() && refusals.is_empty() {
        refusals.push(Refusal::new(
            RefusalKind::IncompleteRecoveryPoint,
            format!(
                "{}: no member has a completed snapshot. Take another point",
                point.slot
            ),
        ));
    }
    if request.zone.is_some() && chosen.len() != 1 && wanted.len() != 1 {
        let message = about(
            field!(restore.zone),
            text![
                "is accepted for one member only; name that member in ",
                field!(restore.members)
            ],
        );
        return Err(Refusal::invalid(message));
    }
    let emptied = if request.empty_others {
        &expected - wanted
    } else {
        BTreeSet::new()
    };
    let members = chosen
        .iter()
        .filter_map(|ours| source(ours, snapshots, request));
    let with_data = with_data(&points)
        .map(RecoveryPoint::chosen)
        .unwrap_or_default();
    Ok(Sources {
        etcd_cluster: etcd_cluster.clone(),
        slot: Some(point.slot),
        skew: skew(chosen.iter().map(|snapshot| snapshot.started)),
        emptied,
        members: members.collect(),
        set: set(&chosen, expected.len()),
        roll_back: roll_back(&chosen, &points, point.slot),
        with_data: with_data
            .into_iter()
            .map(|(member, snapshot)| (member.clone(), snapshot.clone()))
            .collect(),
        lost: None,
        unread,
        full: chosen.iter().find_map(|one| found_full(one, &points)),
        expected,
        supplanted,
        refusals,
        warnings,
    })
}

/// The warning that there are newer snapshots than those of `latest`, which do not count.
fn newer_uncounted(
    etcd_cluster: &EtcdClusterId,
    sorted: &OwnAndDoubtful,
    latest: &RecoveryPoint,
) -> Option<Warning> {
    let Uncounted { told, newest } = Existing::of(sorted).uncounted.remove(etcd_cluster)?;
    let is_newer = newest > latest.snapshots.iter().map(|one| one.started).max();
    let message = || {
        text![
            format!("`latest` is {}, but newer snapshots exist. ", latest.slot),
            told
        ]
    };
    is_newer.then(|| etcd_cluster.warning(WarningType::NewerPointPassedOver, message()))
}

/// The members to restore.
fn wanted<'m>(
    request: &RestoreRequest,
    named: Option<&'m BTreeSet<Member>>,
    expected: &'m BTreeSet<Member>,
) -> Result<&'m BTreeSet<Member>, Refusal> {
    let Some(named) = named else {
        return Ok(expected);
    };
    if let Some(stranger) = named.iter().find(|member| !expected.contains(member)) {
        let message = about(
            field!(restore.members),
            format!(
                "the recovery point has no member `{stranger}`; it has {}",
                join(expected)
            ),
        );
        return Err(Refusal::invalid(message));
    }
    let quorum = quorum(expected.len());
    if request.empty_others && named.len() < quorum {
        let message = about(
            field!(restore.others),
            text![
                "`empty` needs at least a quorum in ",
                field!(restore.members),
                format!(", {quorum} of {}", join(expected))
            ],
        );
        return Err(Refusal::invalid(message));
    }
    Ok(named)
}

/// The member's snapshot that the plan showed. A restore that has begun continues with it.
fn pinned<'a>(
    request: &RestoreRequest,
    point: &'a RecoveryPoint,
    best: &OurSnapshot,
) -> Option<&'a OurSnapshot> {
    let id = request
        .apply
        .as_ref()?
        .pins
        .snapshots
        .get(&best.lineage.member)?;
    let is_it = |one: &&OurSnapshot| one.id == *id && one.lineage == best.lineage;
    point
        .snapshots
        .iter()
        .filter(is_it)
        .find(|one| one.state == SnapshotState::Completed)
}

/// How the members can start together. Fewer members than a quorum cannot start on their own, and
/// it is not known which members they would meet.
fn set(chosen: &[&OurSnapshot], expected: usize) -> Option<Set> {
    let members = chosen
        .iter()
        .map(|one| (&one.lineage.member, position(Some(one))));
    (chosen.len() >= quorum(expected)).then(|| Set::of(expected, members))
}

/// How many revisions the newest point that `verify` has read is ahead. It must be of the same
/// etcd.
fn roll_back(chosen: &[&OurSnapshot], points: &[RecoveryPoint], slot: Slot) -> Option<RollBack> {
    let greatest = |snapshots: &mut dyn Iterator<Item = &OurSnapshot>| {
        let positions = snapshots.filter_map(OurSnapshot::position);
        positions
            .filter_map(|position| Some((position.revision?, position.cluster)))
            .max()
    };
    let (to, cluster) = greatest(&mut chosen.iter().copied())?;
    let newer = points.iter().take_while(|point| point.slot > slot);
    let mut read =
        newer.filter_map(|point| Some((point.slot, greatest(&mut point.snapshots.iter())?)));
    let (newest, (from, _)) = read.find(|(_, (revision, of))| *of == cluster && *revision > to)?;
    Some(RollBack { to, newest, from })
}

/// Another snapshot of the same volume that `verify` found full, if nobody has read this one. The
/// newest one that was read counts.
fn found_full(unread: &OurSnapshot, points: &[RecoveryPoint]) -> Option<SnapshotId> {
    let found = |one: &OurSnapshot| Verified::parse(one.verified.as_ref()?);
    let is_of_volume =
        |one: &&OurSnapshot| found(unread).is_none() && one.volume.id == unread.volume.id;
    let mut others = points
        .iter()
        .flat_map(|point| &point.snapshots)
        .filter(is_of_volume);
    others
        .find_map(|one| Some((one, found(one)?)))
        .filter(|(_, found)| found.full)
        .map(|(one, _)| one.id.clone())
}

fn source<'a>(
    ours: &OurSnapshot,
    snapshots: &'a [Snapshot],
    request: &RestoreRequest,
) -> Option<Source<'a>> {
    let snapshot = snapshots.iter().find(|snapshot| snapshot.id == ours.id)?;
    Some(Source {
        membership: Membership {
            member: ours.lineage.member.clone(),
            members: (*ours.members).clone(),
        },
        etcd_value: snapshot.tags.get(tags::SNAPSHOT_MEMBER)?.clone(),
        snapshot,
        zone: request
            .zone
            .clone()
            .unwrap_or_else(|| ours.volume.zone.clone()),
        recorded: Some((*ours.volume).clone()),
    })
}

fn no_such_point(etcd_cluster: &EtcdClusterId, slot: Slot, points: &[RecoveryPoint]) -> Refusal {
    let there = match (points.first(), points.last()) {
        (Some(newest), Some(oldest)) => {
            format!("there are points from {} to {}", oldest.slot, newest.slot)
        }
        _ => "there are none in this account and region".to_owned(),
    };
    let message = text![
        "{etcd_cluster} has no recovery point {slot}; {there}. To see them, ",
        Remedy::send(etcd_cluster.event(Mode::List)),
    ];
    Refusal::new(RefusalKind::NoSuchRecoveryPoint, message)
}

/// The member's snapshots are of several volumes, and this tool does not choose between them.
fn contested(point: &RecoveryPoint, member: &Member) -> Refusal {
    let of_member = point
        .snapshots
        .iter()
        .filter(|one| one.lineage.member == *member && one.state.is_good());
    let each: Vec<String> = of_member
        .map(|one| format!("{} of {}", one.id, one.volume.id))
        .collect();
    let message = text![
        format!(
            "{}: member {member} has snapshots of several volumes ({}): take another point, or \
             restore the right one by its ",
            point.slot,
            each.join(", ")
        ),
        field!(restore.snapshot),
    ];
    Refusal::new(RefusalKind::IncompleteRecoveryPoint, message)
}

/// Why a member cannot be restored from the point, if there is a reason.
fn missing(
    request: &RestoreRequest,
    point: &RecoveryPoint,
    member: &Member,
    is_named: bool,
) -> Option<Refusal> {
    let has = |state| {
        point
            .snapshots
            .iter()
            .any(|one| one.lineage.member == *member && one.state == state)
    };
    if has(SnapshotState::Completed) || (request.allows(Allow::Partial) && !is_named) {
        return None;
    }
    let (kind, why) = if has(SnapshotState::Pending) {
        (
            RefusalKind::SnapshotNotCompleted,
            text!["is still pending: wait, or take an older point"],
        )
    } else if is_named {
        (
            RefusalKind::IncompleteRecoveryPoint,
            text!["is missing: take another point"],
        )
    } else {
        (
            RefusalKind::IncompleteRecoveryPoint,
            text![
                "is missing. Take another point; or name the other members in ",
                field!(restore.members),
                ", at least a quorum, with ",
                valued(field!(restore.others), "empty"),
                ", and replace this member afterwards; or set ",
                field!(restore.allow_partial),
            ],
        )
    };
    Some(Refusal::new(
        kind,
        text![format!("{}: member {member}'s snapshot ", point.slot), why],
    ))
}

/// How many of the skipped points are reported with their reasons.
const TOLD: usize = 3;

/// What `latest` must be, besides complete and without a flaw.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Needs {
    /// Every member was found `ok`.
    pub verified: bool,
    /// The members can start in a known order. Volumes for inspection need none.
    pub order: bool,
}

/// Finds it among points that are sorted newest first.
pub(crate) fn latest<'p>(
    etcd_cluster: &EtcdClusterId,
    points: &'p [RecoveryPoint],
    needs: Needs,
    warnings: &mut Vec<Warning>,
) -> Result<&'p RecoveryPoint, Refusal> {
    let (mut passed_over, mut to_read) = (Vec::new(), None);
    for point in points {
        if to_read.is_none() && needs.order && is_unread(point) {
            let verify = Remedy::send(verify_event(etcd_cluster, point.slot));
            to_read = Some(text![format!("To have {} read, ", point.slot), verify]);
        }
        match unfit(point, needs) {
            None => {
                warnings.extend(first_few(&passed_over).map(|why| {
                    let message = text![
                        format!("`latest` is {}; newer points were skipped: ", point.slot),
                        why
                    ];
                    etcd_cluster.warning(WarningType::NewerPointPassedOver, message.and(to_read))
                }));
                return Ok(point);
            }
            Some(why) => passed_over.push(text![format!("{} (", point.slot), why, ")"]),
        }
    }
    let message = match first_few(&passed_over) {
        None => text!["{etcd_cluster} has no recovery points in this account and region"],
        Some(why) => text![
            "no recovery point of {etcd_cluster} can be `latest`: ",
            why,
            ". You can name one by its time. To see them all, ",
            Remedy::send(etcd_cluster.event(Mode::List)),
        ],
    };
    Err(Refusal::new(
        RefusalKind::NoSuchRecoveryPoint,
        message.and(to_read),
    ))
}

/// The newest point after this one that could be `latest`, if only `verify` had read it.
pub(crate) fn unread(points: &[RecoveryPoint], after: Slot) -> Option<Slot> {
    points
        .iter()
        .take_while(|point| point.slot > after)
        .find(|point| is_unread(point))
        .map(|point| point.slot)
}

fn is_unread(point: &RecoveryPoint) -> bool {
    let is_whole =
        point.state() == PointState::Complete && point.flaw().is_none() && !point.is_corrupt();
    is_whole && matches!(point.set(), Set::Unknown { unread: true, .. })
}

/// Why `latest` skips a point.
fn unfit(point: &RecoveryPoint, needs: Needs) -> Option<Text> {
    if point.state() != PointState::Complete {
        return Some(Text::from(format!("it is {}", point.state())));
    }
    if let Some(flaw) = point.flaw() {
        return Some(flaw.to_string().into());
    }
    if point.is_corrupt() {
        return Some(text!["it was found corrupt"]);
    }
    if needs.order
        && let Some(member) = point.unstartable().first()
    {
        return Some(text!["etcd-manager cannot start its member {member}"]);
    }
    let unordered = match point.set() {
        _ if !needs.order => None,
        Set::Contradicts(contradiction) => {
            Some(text!["its members contradict each other: {contradiction}"])
        }
        Set::Unknown { why, .. } => Some(why.into()),
        Set::Ordered(_) => None,
    };
    let is_ok = !needs.verified || point.verdict() == Some(Verdict::Ok);
    unordered.or_else(|| (!is_ok).then(|| text!["not every member was found `ok`"]))
}

fn first_few(passed_over: &[Text]) -> Option<Text> {
    (!passed_over.is_empty()).then(|| Text::first_of(passed_over, TOLD, ", "))
}
