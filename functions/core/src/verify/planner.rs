//! Makes the plan from what was observed and the request.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use super::plan::{Examination, Examinations, Observed, VerifyPlan};
use super::request::{Reads, Request, Settings};
use crate::contract::advice::Remedy;
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::restore::Mode;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::fields::WhichPoint;
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId};
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::slot::Slot;
use crate::model::inventory::own_and_doubtful::OwnAndDoubtful;
use crate::model::inventory::uncounted::remedy;
use crate::model::point::recovery_point::{PointState, RecoveryPoint, group, position};
use crate::model::raft::set::PositionUnknown;
use crate::model::raft::verdict;
use crate::model::snapshot::provenance::{Provenance, provenance};
use crate::model::snapshot::{OurSnapshot, Snapshot, SnapshotState};
use crate::text;

/// For this long after a point, a sweep fails if it cannot read the point's snapshots. Some can
/// never be read again, for example because their key is gone. They would keep the alarm on, so
/// that it could report nothing else.
const UNREAD_FOR: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Why a run that nobody started by hand reads nothing.
const OFF: &str = "`VERIFY` is `off`: snapshots are read only by hand";

/// Decides a run that was started by hand or by schedule. A request by hand that cannot be done is
/// refused.
pub fn plan(
    observed: &Observed,
    request: &Request,
    settings: &Settings,
    now: Timestamp,
) -> Result<VerifyPlan, Refusal> {
    let clusters = &settings.clusters;
    match request {
        Request::Snapshot { id, deep } => {
            by_hand(observed, id, *deep, clusters).map(VerifyPlan::Examine)
        }
        Request::Point {
            etcd_cluster,
            point: which,
            deep,
        } => point(observed, etcd_cluster, *which, *deep).map(VerifyPlan::Examine),
        Request::Sweep if settings.reads == Reads::Off => Ok(VerifyPlan::Nothing(OFF.to_owned())),
        Request::Sweep => Ok(VerifyPlan::Examine(sweep(observed, settings, now))),
    }
}

fn by_hand(
    observed: &Observed,
    id: &SnapshotId,
    deep: bool,
    clusters: &ClusterSet,
) -> Result<Examinations, Refusal> {
    let snapshot = observed.find(id).ok_or_else(|| {
        let message = format!("snapshot: this account has no {id} in this region");
        Refusal::new(RefusalKind::NoSuchRecoveryPoint, message)
    })?;
    let not_ours = || {
        Refusal::new(
            RefusalKind::NotOurs,
            format!("snapshot: {}", why_not_ours(snapshot)),
        )
        .and(remedy(snapshot))
    };
    let ours = snapshot.ours().ok_or_else(not_ours)?;
    clusters
        .named(ours.lineage.etcd_cluster.cluster.as_str())
        .map_err(Refusal::invalid)?;
    match snapshot.unready() {
        Some(refusal) => Err(refusal),
        None => Ok(alone(&ours, deep, observed)),
    }
}

pub(super) fn why_not_ours(snapshot: &Snapshot) -> String {
    let id = &snapshot.id;
    match provenance(snapshot) {
        Provenance::Doubtful(doubtful) => format!("{id} is doubtful: {}", doubtful.doubt),
        Provenance::Copy => format!("{id} is a copy"),
        Provenance::Ours(_) | Provenance::Foreign => {
            format!("{id} is not ours: `backup` did not take it in this account")
        }
    }
}

fn alone(ours: &OurSnapshot, deep: bool, observed: &Observed) -> Examinations {
    let mut examination = examination(
        &RecoveryPoint::new(ours.slot, vec![ours.clone()]),
        ours,
        deep,
    );
    let others = examination
        .members
        .iter_mut()
        .filter(|(member, _)| **member != ours.lineage.member);
    others.for_each(|(_, position)| *position = Err(PositionUnknown::NotLookedAt));
    Examinations {
        list: vec![examination],
        is_sweep: false,
        warnings: observed.unreadable.clone(),
    }
}

pub(super) fn examination(
    point: &RecoveryPoint,
    snapshot: &OurSnapshot,
    deep: bool,
) -> Examination {
    let chosen = point.chosen();
    let known = |member: &&Member| ((*member).clone(), position(chosen.get(*member).copied()));
    let own = chosen
        .get(&snapshot.lineage.member)
        .map(|chosen| &chosen.id);
    Examination {
        snapshot: snapshot.id.clone(),
        lineage: (*snapshot.lineage).clone(),
        slot: snapshot.slot,
        size_gib: snapshot.volume.size_gib,
        deep,
        members: point.expected().iter().map(known).collect(),
        surplus: own.is_some_and(|own| *own != snapshot.id),
        was: snapshot.verdict(),
        again: snapshot.verified.as_deref().is_some_and(verdict::is_begun),
        old: false,
    }
}

/// All completed snapshots of ours without a verdict that counts, the newest point first. Snapshots
/// whose examination may have ended an earlier run come last: if they end this one too, all others
/// have been read. Archived snapshots are not readable, and are left out.
fn sweep(observed: &Observed, settings: &Settings, now: Timestamp) -> Examinations {
    let (points, warnings) = points(observed, |etcd_cluster| {
        settings.clusters.contains(&etcd_cluster.cluster)
    });
    let mut list = Vec::new();
    let wanted = points.values().flat_map(|points| match settings.reads {
        Reads::All => points.iter().collect(),
        Reads::Periodic(periodic) => periodic
            .due(points, Slot::at(now), now)
            .into_iter()
            .collect(),
        Reads::Off => Vec::new(),
    });
    for point in wanted {
        let unjudged = point
            .snapshots
            .iter()
            .filter(|snapshot| snapshot.verdict().is_none());
        let readable = unjudged.filter(|ours| {
            observed
                .find(&ours.id)
                .is_some_and(|it| it.unready().is_none())
        });
        let old = now.duration_since(point.slot.time()) > UNREAD_FOR;
        list.extend(readable.map(|snapshot| Examination {
            old,
            ..examination(point, snapshot, false)
        }));
    }
    Examinations {
        list: in_order(list),
        is_sweep: true,
        warnings,
    }
}

/// Sorts by point, newest first. Snapshots whose examination may have ended an earlier run come
/// last.
pub(super) fn in_order(mut list: Vec<Examination>) -> Vec<Examination> {
    list.sort_by_cached_key(|one| {
        (
            one.again,
            Reverse(one.slot),
            one.lineage.clone(),
            one.surplus,
            one.snapshot.clone(),
        )
    });
    list
}

/// The recovery points of these etcd clusters, newest first, with warnings about doubtful and
/// unreadable snapshots.
fn points(
    observed: &Observed,
    is_meant: impl Fn(&EtcdClusterId) -> bool,
) -> (BTreeMap<EtcdClusterId, Vec<RecoveryPoint>>, Vec<Warning>) {
    let (ours, warnings) = observed
        .snapshots
        .iter()
        .collect::<OwnAndDoubtful>()
        .within(is_meant);
    (
        group(ours),
        observed
            .unreadable
            .iter()
            .cloned()
            .chain(warnings)
            .collect(),
    )
}

/// For each member of a point, the snapshot that a restore would use. Unreadable ones cause a
/// warning, and if all are unreadable the run is refused.
fn point(
    observed: &Observed,
    etcd_cluster: &EtcdClusterId,
    which: WhichPoint,
    deep: bool,
) -> Result<Examinations, Refusal> {
    let (mut points, mut warnings) = points(observed, |one| one == etcd_cluster);
    let points = points.remove(etcd_cluster).unwrap_or_default();
    let meant = points.iter().find(|point| match which {
        WhichPoint::Latest => point.state() == PointState::Complete && point.flaw().is_none(),
        WhichPoint::Slot(slot) => point.slot == slot,
    });
    let point = meant.ok_or_else(|| no_such_point(etcd_cluster, which))?;
    let (list, refusals) = members(observed, point, deep);
    if let (true, Some(refusal)) = (list.is_empty(), Refusal::all(&refusals)) {
        return Err(refusal);
    }
    warnings.extend(
        refusals
            .into_iter()
            .map(|one| etcd_cluster.warning(WarningType::NotExamined, one.message)),
    );
    Ok(Examinations {
        list,
        is_sweep: false,
        warnings,
    })
}

/// For each member of a point, the snapshot that a restore would use, or why it cannot be read.
pub(super) fn members(
    observed: &Observed,
    point: &RecoveryPoint,
    deep: bool,
) -> (Vec<Examination>, Vec<Refusal>) {
    let chosen = point.chosen();
    let mut list = Vec::new();
    let mut refusals = Vec::new();
    for member in point.expected() {
        let snapshot = chosen.get(member).copied();
        let unready = snapshot.map_or_else(
            || Some(not_completed(point, member)),
            |snapshot| observed.find(&snapshot.id).and_then(Snapshot::unready),
        );
        list.extend(
            snapshot
                .filter(|_| unready.is_none())
                .map(|snapshot| examination(point, snapshot, deep)),
        );
        refusals.extend(unready);
    }
    (list, refusals)
}

fn no_such_point(etcd_cluster: &EtcdClusterId, which: WhichPoint) -> Refusal {
    let which = match which {
        WhichPoint::Latest => "complete recovery point".to_owned(),
        WhichPoint::Slot(slot) => format!("recovery point {slot}"),
    };
    let message = text![
        "{etcd_cluster} has no {which} in this account and region. To list its recovery points, ",
        Remedy::send(etcd_cluster.event(Mode::List)),
    ];
    Refusal::new(RefusalKind::NoSuchRecoveryPoint, message)
}

fn not_completed(point: &RecoveryPoint, member: &Member) -> Refusal {
    let is_pending =
        |one: &OurSnapshot| one.lineage.member == *member && one.state == SnapshotState::Pending;
    let why = if point.snapshots.iter().any(is_pending) {
        "is still pending"
    } else {
        "is missing"
    };
    let message = format!("{}: member {member}'s snapshot {why}", point.slot);
    Refusal::new(RefusalKind::SnapshotNotCompleted, message)
}
