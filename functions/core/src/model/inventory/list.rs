//! Lists the recovery points.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use super::own_and_doubtful::OwnAndDoubtful;
use super::uncounted::Existing;
use crate::contract::point::SetReport;
use crate::contract::restore::{ListOutcome, ListResult, ListedMember, ListedPoint, ListedState};
use crate::contract::warning::Warning;
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::volume::Volume;
use crate::model::point::recovery_point::{RecoveryPoint, group, millis};
use crate::model::point::replaced_data;
use crate::model::recovery::unfinished::unfinished;
use crate::model::restores::under_way::under_way;
use crate::model::snapshot::{OurSnapshot, SnapshotState};

/// Lists a scope's recovery points: the newest `limit` of each etcd cluster, also of clusters
/// without volumes. `volumes` only serve to find unfinished restores.
#[must_use]
pub fn list(
    (snapshots, volumes, mut warnings): (OwnAndDoubtful, &[Volume], Vec<Warning>),
    scope: &Scope,
    limit: usize,
    max_skew: SignedDuration,
    now: Timestamp,
) -> ListResult {
    let existing = Existing::of(&snapshots);
    let recoveries = unfinished(&snapshots.recoveries, volumes);
    let (ours, of_doubtful) = snapshots.within(|etcd_cluster| scope.contains(etcd_cluster));
    for restore in under_way(volumes)
        .into_iter()
        .filter(|restore| scope.contains(&restore.etcd_cluster))
    {
        warnings.extend(
            restore
                .is_by_hand(&recoveries)
                .then(|| restore.warning(volumes, &ours)),
        );
    }
    let points: BTreeMap<EtcdClusterId, Vec<RecoveryPoint>> = group(ours);
    warnings.extend(existing.warnings(scope, &points.keys().collect()));
    let replaced = |(etcd_cluster, points): (_, &Vec<RecoveryPoint>)| {
        replaced_data::warning(etcd_cluster, points, points.first()?)
    };
    warnings.extend(points.iter().filter_map(replaced));
    // There may be thousands.
    warnings.extend(of_doubtful);
    let listed = points.iter().flat_map(|(etcd_cluster, points)| {
        points
            .iter()
            .take(limit)
            .map(|point| listed(etcd_cluster, point, max_skew, now))
    });
    ListResult {
        outcome: ListOutcome::Listed,
        recovery_points: listed.collect(),
        etcd_clusters: Vec::new(),
        warnings,
    }
}

fn listed(
    etcd_cluster: &EtcdClusterId,
    point: &RecoveryPoint,
    max_skew: SignedDuration,
    now: Timestamp,
) -> ListedPoint {
    let skew = point.skew();
    let chosen = point.chosen();
    let member = |member: &Member| {
        let of_member = || {
            point
                .snapshots
                .iter()
                .filter(|one| one.lineage.member == *member)
        };
        let pending = || of_member().find(|one| one.state == SnapshotState::Pending);
        let shown = chosen
            .get(member)
            .copied()
            .or_else(pending)
            .or_else(|| of_member().next());
        listed_member(member, shown)
    };
    ListedPoint {
        cluster: etcd_cluster.cluster.to_string(),
        etcd_cluster: etcd_cluster.name.to_string(),
        recovery_point: point.slot.time(),
        taken: chosen.values().map(|snapshot| snapshot.started).max(),
        state: point.state(),
        flaw: point.flaw().map(|flaw| flaw.to_string()),
        age_seconds: now.duration_since(point.slot.time()).as_secs(),
        skew_ms: skew.map(millis),
        skewed: skew.is_some_and(|skew| skew > max_skew),
        pinned: point.is_pinned(),
        verified: point.verdict(),
        set: SetReport::from(&point.set()),
        members: point.expected().into_iter().map(member).collect(),
    }
}

fn listed_member(member: &Member, shown: Option<&OurSnapshot>) -> ListedMember {
    ListedMember {
        member: member.to_string(),
        snapshot: shown.map(|one| one.id.to_string()),
        volume: shown.map(|one| one.volume.id.to_string()),
        zone: shown.map(|one| one.volume.zone.to_string()),
        size_gib: shown.map(|one| one.volume.size_gib),
        state: shown.map_or(ListedState::Missing, |one| state(one.state)),
        verified: shown.and_then(|one| one.verified.clone()),
    }
}

fn state(state: SnapshotState) -> ListedState {
    match state {
        SnapshotState::Completed => ListedState::Completed,
        SnapshotState::Pending => ListedState::Pending,
        SnapshotState::Error => ListedState::Error,
        SnapshotState::Other => ListedState::Other,
    }
}
