//! Selects the snapshot from which to read etcd's database, for an export or an object query.
//!
//! A member may have stopped hours before its snapshot. Its database is intact, and only comparing
//! it with other members and earlier points shows that it is stale. `verify` reads only some
//! points, so the selection may first ask its caller to inspect some snapshots.

mod members;
mod outcome;
mod points;
mod read_cache;
mod replaced;
#[cfg(test)]
pub(crate) mod tests;
mod timeline;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::field;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

pub use self::members::MemberExclusion;
use self::members::ReadableSnapshot;
pub use self::outcome::{ReadCandidate, ReadSelection, SelectionError, skipped_point_message};
pub use self::points::{PointDate, ReadablePoints};
pub use self::read_cache::{ReadCache, ReadCacheEntry};
pub use self::replaced::ReplacedData;
use crate::model::ec2::fields::PointSelector;
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::inventory::ignored::remedy;
use crate::model::inventory::missing::deletion_accepted_at;
use crate::model::point::grouping::group_points;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::provenance::{Provenance, provenance};

/// The snapshots listed by EC2, from which one is selected for reading.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ListedSnapshots {
    /// The successfully parsed snapshots.
    pub snapshots: Vec<Snapshot>,
    /// Warnings about snapshot entries that could not be parsed.
    pub parse_warnings: Vec<Warning>,
}

impl ListedSnapshots {
    fn find(&self, id: &SnapshotId) -> Option<&Snapshot> {
        self.snapshots.iter().find(|snapshot| snapshot.id == *id)
    }

    /// Returns the etcd clusters in scope that have recovery points, plus any that the scope names
    /// explicitly.
    #[must_use]
    pub fn etcd_clusters(&self, scope: &Scope) -> BTreeSet<EtcdClusterId> {
        let snapshots: ClassifiedSnapshots = self.snapshots.iter().collect();
        let mut etcd_clusters = BTreeSet::new();
        for trusted in &snapshots.trusted {
            if scope.contains(&trusted.member_ref.etcd_cluster) {
                etcd_clusters.insert(trusted.member_ref.etcd_cluster.clone());
            }
        }
        if let Some(clusters) = scope.clusters.names()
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

    /// Returns the etcd clusters that were deleted intentionally after their latest points.
    #[must_use]
    pub fn accepted_deletions(&self) -> Vec<EtcdClusterId> {
        let ClassifiedSnapshots {
            trusted,
            recoveries,
            ..
        } = self.snapshots.iter().collect();
        let mut points = group_points(trusted);
        points.retain(|etcd_cluster, points| {
            deletion_accepted_at(etcd_cluster, points, &recoveries).is_some()
        });
        points.into_keys().collect()
    }

    /// Returns each etcd cluster's time range, from its oldest point to its latest.
    #[must_use]
    pub fn point_time_ranges(&self) -> BTreeMap<EtcdClusterId, RangeInclusive<Timestamp>> {
        let snapshots: ClassifiedSnapshots = self.snapshots.iter().collect();
        let mut points = BTreeMap::new();
        for trusted in snapshots.trusted {
            let time = trusted.slot.time();
            let span = points
                .entry(trusted.member_ref.etcd_cluster.clone())
                .or_insert(time..=time);
            *span = time.min(*span.start())..=time.max(*span.end());
        }
        points
    }
}

/// The snapshot that a request asks to read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RequestedSnapshot {
    /// A snapshot from a recovery point.
    Point {
        /// The etcd cluster to read.
        etcd_cluster: EtcdClusterId,
        /// The recovery point to read.
        point: PointSelector,
        /// The member to read, or `None` for the one with the latest data.
        member: Option<Member>,
    },
    /// A specific snapshot, by ID.
    Snapshot(SnapshotId),
}

/// Selects the snapshots whose databases can be read, best first. If the best one proves unusable,
/// the caller records that in `cache` and calls again.
pub fn select_snapshots(
    observed: &ListedSnapshots,
    selector: &RequestedSnapshot,
    clusters: &ClusterSet,
    cache: &ReadCache,
) -> Result<ReadSelection, SelectionError<Refusal>> {
    let (etcd_cluster, point, member) = match selector {
        RequestedSnapshot::Snapshot(id) => return Ok(select_by_id(observed, id, clusters, cache)?),
        RequestedSnapshot::Point {
            etcd_cluster,
            point,
            member,
        } => (etcd_cluster, point, member.as_ref()),
    };
    let points = ReadablePoints::from_listing(observed, etcd_cluster);
    if let PointSelector::Slot(slot) = point {
        return points.select_requested(*slot, member, cache);
    }
    match points.select_latest(|_| true, member, cache) {
        Ok(selection) => Ok(selection),
        Err(SelectionError::NeedsInspection(snapshots)) => {
            Err(SelectionError::NeedsInspection(snapshots))
        }
        Err(SelectionError::Refused(_)) => Err(no_point_refusal(etcd_cluster, member).into()),
    }
}

/// Selects a snapshot by ID. It must be trusted, readable, and belong to a managed cluster.
fn select_by_id(
    observed: &ListedSnapshots,
    id: &SnapshotId,
    clusters: &ClusterSet,
    cache: &ReadCache,
) -> Result<ReadSelection, Refusal> {
    if let Some(ReadCacheEntry::Refused(refusal)) = cache.get(id) {
        return Err(refusal.clone());
    }
    let Some(snapshot) = observed.find(id) else {
        let message = field_error(
            field!(export.snapshot),
            format!("this account has no {id} in this region"),
        );
        return Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message));
    };
    let snapshot = &*snapshot.in_original_place();
    let refuse = |kind, message: Text| Err(Refusal::new(kind, message).and(remedy(snapshot)));
    let trusted = match provenance(snapshot) {
        Provenance::Managed(trusted) => trusted,
        Provenance::Untrusted(untrusted) => {
            return refuse(RefusalKind::Foreign, untrusted.message());
        }
        Provenance::Copy | Provenance::Foreign => {
            let message = field_error(
                field!(export.snapshot),
                format!("{id} is not a snapshot that `backup` took in this account"),
            );
            return refuse(RefusalKind::NotOurs, message);
        }
    };
    clusters
        .resolve(trusted.member_ref.etcd_cluster.cluster.as_str())
        .map_err(Refusal::invalid)?;
    if let Some(refusal) = snapshot.check_readable() {
        return Err(refusal);
    }
    let readable = ReadableSnapshot {
        snapshot: &trusted,
        position: None,
    };
    Ok(ReadSelection {
        candidates: vec![readable.into()],
        excluded: BTreeMap::new(),
        skipped: Vec::new(),
        caveat: None,
        warnings: observed.parse_warnings.clone(),
    })
}

fn no_point_refusal(etcd_cluster: &EtcdClusterId, member: Option<&Member>) -> Refusal {
    let qualifier = match member {
        Some(member) => format!(" with a snapshot of member {member}"),
        None => String::new(),
    };
    let message = format!(
        "{etcd_cluster} has no recovery point{qualifier} that can be read, in this account and region"
    );
    Refusal::new(RefusalKind::NoSuchRecoveryPoint, message)
}
