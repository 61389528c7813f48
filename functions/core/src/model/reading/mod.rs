//! Chooses the snapshot in which etcd's database is read, for an export or for its objects.
//!
//! A member's etcd can have stopped hours before its snapshot. Its database is sound, and only a
//! comparison with other members and with earlier points shows that it is outdated. `verify` has
//! read only some points, so the choice may first ask its caller for a look at some snapshots.

mod choice;
mod looks;
mod members;
mod points;
#[cfg(test)]
pub(crate) mod tests;
mod timeline;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use etcd_backup_contract::advice::{Text, about};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::field;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

pub use self::choice::{Candidate, ChosenSnapshots, NoChoice, newer_point_skipped};
pub use self::looks::{Look, Looks};
pub use self::members::PassedOver;
use self::members::Readable;
pub use self::points::{PointDate, ReadablePoints};
use crate::model::ec2::fields::WhichPoint;
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::inventory::missed::deletion_accepted;
use crate::model::inventory::own_and_doubtful::OwnAndDoubtful;
use crate::model::inventory::uncounted::remedy;
use crate::model::point::grouping::group;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::provenance::{Provenance, provenance};

/// What was listed.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ListedSnapshots {
    /// The snapshots.
    pub snapshots: Vec<Snapshot>,
    /// Snapshots that could not be read.
    pub unreadable: Vec<Warning>,
}

impl ListedSnapshots {
    fn find(&self, id: &SnapshotId) -> Option<&Snapshot> {
        self.snapshots.iter().find(|snapshot| snapshot.id == *id)
    }

    /// The etcd clusters of a scope that have recovery points, and the one that the scope names.
    #[must_use]
    pub fn etcd_clusters(&self, scope: &Scope) -> BTreeSet<EtcdClusterId> {
        let snapshots: OwnAndDoubtful = self.snapshots.iter().collect();
        let mut etcd_clusters = BTreeSet::new();
        for ours in &snapshots.ours {
            if scope.contains(&ours.member_ref.etcd_cluster) {
                etcd_clusters.insert(ours.member_ref.etcd_cluster.clone());
            }
        }
        if let ClusterSet::Named(clusters) = &scope.clusters
            && let Some(name) = &scope.etcd_cluster
        {
            for cluster in clusters {
                etcd_clusters.insert(EtcdClusterId {
                    cluster: cluster.clone(),
                    name: name.clone(),
                });
            }
        }
        etcd_clusters
    }

    /// The etcd clusters that were deleted on purpose after their newest points.
    #[must_use]
    pub fn deleted_on_purpose(&self) -> Vec<EtcdClusterId> {
        let OwnAndDoubtful {
            ours, recoveries, ..
        } = self.snapshots.iter().collect();
        let mut points = group(ours);
        points.retain(|etcd_cluster, points| {
            deletion_accepted(etcd_cluster, points, &recoveries).is_some()
        });
        points.into_keys().collect()
    }

    /// The times of the oldest and of the newest point of each etcd cluster.
    #[must_use]
    pub fn points(&self) -> BTreeMap<EtcdClusterId, RangeInclusive<Timestamp>> {
        let snapshots: OwnAndDoubtful = self.snapshots.iter().collect();
        let mut points = BTreeMap::new();
        for ours in snapshots.ours {
            let time = ours.slot.time();
            let span = points
                .entry(ours.member_ref.etcd_cluster.clone())
                .or_insert(time..=time);
            *span = time.min(*span.start())..=time.max(*span.end());
        }
        points
    }
}

/// Which snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WhichSnapshot {
    /// A snapshot of a recovery point.
    Point {
        /// Of this etcd cluster.
        etcd_cluster: EtcdClusterId,
        /// Which point.
        point: WhichPoint,
        /// The snapshot of this member; if `None`, the best one.
        member: Option<Member>,
    },
    /// This snapshot.
    Snapshot(SnapshotId),
}

/// Chooses the snapshots whose database could be read. If the best one cannot be used after all,
/// the caller notes that in `looks`, and asks again.
pub fn choose(
    observed: &ListedSnapshots,
    which: &WhichSnapshot,
    clusters: &ClusterSet,
    looks: &Looks,
) -> Result<ChosenSnapshots, NoChoice<Refusal>> {
    let (etcd_cluster, point, member) = match which {
        WhichSnapshot::Snapshot(id) => return Ok(choose_by_id(observed, id, clusters, looks)?),
        WhichSnapshot::Point {
            etcd_cluster,
            point,
            member,
        } => (etcd_cluster, point, member.as_ref()),
    };
    let points = ReadablePoints::of(observed, etcd_cluster);
    if let WhichPoint::Slot(slot) = point {
        return points.named(*slot, member, looks);
    }
    match points.newest(|_| true, member, looks) {
        Ok(choice) => Ok(choice),
        Err(NoChoice::Unseen(snapshots)) => Err(NoChoice::Unseen(snapshots)),
        Err(NoChoice::Refused(_)) => Err(no_point(etcd_cluster, member).into()),
    }
}

/// The snapshot with this id, which must be ours, of a cluster that is looked after, and readable.
fn choose_by_id(
    observed: &ListedSnapshots,
    id: &SnapshotId,
    clusters: &ClusterSet,
    looks: &Looks,
) -> Result<ChosenSnapshots, Refusal> {
    if let Some(Look::Refused(refusal)) = looks.get(id) {
        return Err(refusal.clone());
    }
    let Some(snapshot) = observed.find(id) else {
        let message = about(
            field!(export.snapshot),
            format!("this account has no {id} in this region"),
        );
        return Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message));
    };
    let refused = |kind, message: Text| Err(Refusal::new(kind, message).and(remedy(snapshot)));
    let ours = match provenance(snapshot) {
        Provenance::Ours(ours) => ours,
        Provenance::Doubtful(doubtful) => {
            return refused(RefusalKind::Foreign, doubtful.message());
        }
        Provenance::Copy | Provenance::Foreign => {
            let message = about(
                field!(export.snapshot),
                format!("{id} is not a snapshot that `backup` took in this account"),
            );
            return refused(RefusalKind::NotOurs, message);
        }
    };
    clusters
        .named(ours.member_ref.etcd_cluster.cluster.as_str())
        .map_err(Refusal::invalid)?;
    if let Some(refusal) = snapshot.unready() {
        return Err(refusal);
    }
    let readable = Readable {
        snapshot: &ours,
        position: None,
    };
    Ok(ChosenSnapshots {
        candidates: vec![readable.into()],
        passed_over: BTreeMap::new(),
        skipped: Vec::new(),
        doubt: None,
        warnings: observed.unreadable.clone(),
    })
}

fn no_point(etcd_cluster: &EtcdClusterId, member: Option<&Member>) -> Refusal {
    let whose = match member {
        Some(member) => format!(" with a snapshot of member {member}"),
        None => String::new(),
    };
    let message = format!(
        "{etcd_cluster} has no recovery point{whose} that can be read, in this account and region"
    );
    Refusal::new(RefusalKind::NoSuchRecoveryPoint, message)
}
