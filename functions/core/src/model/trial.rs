//! The dummy cluster and resources created by a trial, which is an end-to-end test in a real
//! account.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::provenance::{Provenance, provenance};

/// The prefix and suffix of a trial cluster's name. `.invalid` is reserved (RFC 2606), so no real
/// cluster has such a name.
const NAME_PREFIX: &str = "try-";
const NAME_SUFFIX: &str = ".etcd-backup.invalid";

/// The description prefix of a trial's first snapshot. Descriptions are immutable.
const DESCRIPTION_PREFIX: &str = "A trial of etcd-backup: ";

/// The size of every trial volume, in GiB. kops creates larger etcd volumes, so forged tags or
/// descriptions cannot make a real one look like part of a trial.
pub const VOLUME_SIZE_GIB: u32 = 1;

/// Generates the cluster name for a new trial.
#[must_use]
pub fn cluster_name(now: Timestamp, random: u16) -> String {
    format!(
        "{NAME_PREFIX}{}-{random:04x}{NAME_SUFFIX}",
        now.strftime("%Y%m%dt%H%M%S")
    )
}

/// Returns whether this is a trial's dummy cluster, which has no etcd-manager and exists only for
/// minutes.
#[must_use]
pub fn is_trial_cluster(name: &str) -> bool {
    name.starts_with(NAME_PREFIX) && name.ends_with(NAME_SUFFIX)
}

/// Returns the KMS key for a trial's volume: the most common key among the real etcd volumes. With
/// any other key, a trial could succeed even though no real snapshot is readable.
#[must_use]
pub fn kms_key(etcd_volumes: &[Volume]) -> Option<&str> {
    let mut volumes_by_key: BTreeMap<&str, usize> = BTreeMap::new();
    for volume in etcd_volumes {
        let is_real = volume.size_gib != VOLUME_SIZE_GIB && !volume.is_retired();
        if is_real && let Some(key) = &volume.kms_key {
            *volumes_by_key.entry(key).or_default() += 1;
        }
    }
    let (key, _) = volumes_by_key
        .into_iter()
        .max_by_key(|(_, volumes)| *volumes)?;
    Some(key)
}

/// Resources created by trials or derived from them, for example by the hourly backup. They are
/// identified by data that EC2 itself records (descriptions, and the source of each volume and
/// snapshot), never by tags alone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrialResources {
    /// The cluster of the trial to track, or `None` for all trials.
    cluster: Option<String>,
    /// All known trial snapshots, including deleted ones.
    pub snapshots: BTreeSet<SnapshotId>,
    /// All known trial volumes, including deleted ones.
    pub volumes: BTreeSet<VolumeId>,
}

/// The trial resources that can be deleted next.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CleanupBatch {
    /// The snapshots to delete.
    pub snapshots: Vec<SnapshotId>,
    /// The volumes to delete.
    pub volumes: Vec<VolumeId>,
}

impl CleanupBatch {
    /// Returns whether there is nothing to delete.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.snapshots.is_empty() && self.volumes.is_empty()
    }
}

impl TrialResources {
    /// Tracks only the resources of the trial with this cluster name.
    #[must_use]
    pub fn for_cluster(cluster: &str) -> Self {
        Self {
            cluster: Some(cluster.to_owned()),
            ..Self::default()
        }
    }

    /// Returns the EC2 filter pattern for the tracked cluster names.
    #[must_use]
    pub fn cluster_pattern(&self) -> String {
        self.cluster
            .clone()
            .unwrap_or_else(|| format!("{NAME_PREFIX}*{NAME_SUFFIX}"))
    }

    /// Returns the EC2 filter pattern for the description of each trial's first snapshot. For a
    /// single trial, this is the exact description.
    #[must_use]
    pub fn description_pattern(&self) -> String {
        format!("{DESCRIPTION_PREFIX}{}", self.cluster_pattern())
    }

    /// Returns whether the cluster belongs to a tracked trial.
    fn tracks_cluster(&self, cluster: &str) -> bool {
        is_trial_cluster(cluster)
            && self
                .cluster
                .as_ref()
                .is_none_or(|tracked| tracked == cluster)
    }

    /// Records the trial resources in a listing, and returns those from which no other resource was
    /// created. Resources are recognized through their source, so deleting the sources last ensures
    /// that a later cleanup can still find whatever could not be deleted.
    pub fn next_cleanup_batch(
        &mut self,
        volumes: &[Volume],
        snapshots: &[Snapshot],
    ) -> CleanupBatch {
        let volumes: Vec<&Volume> = volumes
            .iter()
            .filter(|volume| volume.size_gib == VOLUME_SIZE_GIB)
            .collect();
        let snapshots: Vec<&Snapshot> = snapshots
            .iter()
            .filter(|snapshot| snapshot.size_gib == VOLUME_SIZE_GIB)
            .collect();
        for snapshot in &snapshots {
            if self.is_first_snapshot(snapshot) || self.is_backup(snapshot) {
                self.snapshots.insert(snapshot.id.clone());
            }
        }
        self.add_descendants(&volumes, &snapshots);
        self.deletable(volumes, snapshots)
    }

    /// Returns whether this is the initial snapshot of a tracked trial.
    fn is_first_snapshot(&self, snapshot: &Snapshot) -> bool {
        let Some(cluster) = snapshot.description.strip_prefix(DESCRIPTION_PREFIX) else {
            return false;
        };
        snapshot.is_owned_by_account && self.tracks_cluster(cluster)
    }

    /// Whether `backup` took this snapshot of a trial's cluster.
    fn is_backup(&self, snapshot: &Snapshot) -> bool {
        let Provenance::Managed(managed) = provenance(snapshot) else {
            return false;
        };
        self.tracks_cluster(managed.member_ref.etcd_cluster.cluster.as_str())
    }

    /// Transitively adds the volumes created from known snapshots, and the snapshots of known
    /// volumes.
    fn add_descendants(&mut self, volumes: &[&Volume], snapshots: &[&Snapshot]) {
        loop {
            let mut has_grown = false;
            for volume in volumes {
                if let Some(origin) = &volume.snapshot
                    && self.snapshots.contains(origin)
                {
                    has_grown |= self.volumes.insert(volume.id.clone());
                }
            }
            for snapshot in snapshots {
                if snapshot.is_owned_by_account && self.volumes.contains(&snapshot.volume) {
                    has_grown |= self.snapshots.insert(snapshot.id.clone());
                }
            }
            if !has_grown {
                return;
            }
        }
    }

    /// Returns the listed trial resources from which no other one is derived.
    fn deletable(&self, mut volumes: Vec<&Volume>, mut snapshots: Vec<&Snapshot>) -> CleanupBatch {
        snapshots.retain(|snapshot| self.snapshots.contains(&snapshot.id));
        volumes
            .retain(|volume| self.volumes.contains(&volume.id) && !volume.is_deleting_or_deleted());
        let mut batch = CleanupBatch::default();
        for snapshot in &snapshots {
            let has_volume = volumes
                .iter()
                .any(|volume| volume.snapshot.as_ref() == Some(&snapshot.id));
            if !has_volume {
                batch.snapshots.push(snapshot.id.clone());
            }
        }
        for volume in &volumes {
            let has_snapshot = snapshots
                .iter()
                .any(|snapshot| snapshot.volume == volume.id);
            if !has_snapshot {
                batch.volumes.push(volume.id.clone());
            }
        }
        batch
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::model::fixtures::{etcd_cluster, managed_snapshot};
    use crate::model::snapshot::SnapshotState;

    const TRIAL_CLUSTER: &str = "try-20261221t140000-00ff.etcd-backup.invalid";

    /// Builds a trial-sized snapshot of `volume`, owned by this account.
    fn snapshot(id: &str, volume: &str, description: &str) -> Snapshot {
        let mut snapshot = managed_snapshot("2026-11-23T02:00:00Z", "a", SnapshotState::Completed)
            .to_ec2_snapshot();
        snapshot.size_gib = VOLUME_SIZE_GIB;
        snapshot.id = SnapshotId::parse(id).expect("an id");
        snapshot.volume = VolumeId::parse(volume).expect("an id");
        snapshot.description = description.to_owned();
        snapshot
    }

    fn volume(id: &str, from: &str) -> Volume {
        let volume = Volume::for_member("a").with_id(id);
        Volume {
            snapshot: Some(SnapshotId::parse(from).expect("an id")),
            size_gib: VOLUME_SIZE_GIB,
            ..volume
        }
    }

    fn ids(batch: &CleanupBatch) -> Vec<&str> {
        let snapshots = batch.snapshots.iter().map(SnapshotId::as_str);
        snapshots
            .chain(batch.volumes.iter().map(VolumeId::as_str))
            .collect()
    }

    #[test]
    fn trial_uses_most_common_kms_key() {
        let with_key = |key: &str, size_gib| Volume {
            kms_key: Some(key.to_owned()),
            size_gib,
            ..Volume::for_member("a")
        };
        let volumes = [
            with_key("common", 20),
            with_key("common", 20),
            with_key("rare", 20),
        ];
        assert_eq!(kms_key(&volumes), Some("common"));
        assert_eq!(
            kms_key(&[with_key("of an earlier trial", VOLUME_SIZE_GIB)]),
            None
        );
    }

    #[test]
    fn cleanup_deletes_derived_resources_first() {
        let first = snapshot(
            "snap-first",
            "vol-none",
            &format!("A trial of etcd-backup: {TRIAL_CLUSTER}"),
        );
        let hourly = snapshot("snap-hourly", "vol-made", "of another tool");
        let real = snapshot(
            "snap-real",
            "vol-real",
            "A trial of etcd-backup: k8s.example.com",
        );
        let created = volume("vol-made", "snap-first");
        let restored = volume("vol-restored", "snap-hourly");
        let unrelated = volume("vol-other", "snap-real");
        let all = [first.clone(), hourly.clone(), real.clone()];
        let mut resources = TrialResources::for_cluster(TRIAL_CLUSTER);
        assert_eq!(
            ids(&resources.next_cleanup_batch(&[restored, created.clone(), unrelated], &all)),
            ["vol-restored"]
        );
        assert_eq!(
            ids(&resources.next_cleanup_batch(std::slice::from_ref(&created), &all)),
            ["snap-hourly"]
        );
        assert_eq!(
            ids(&resources.next_cleanup_batch(&[created], &[first.clone(), real])),
            ["vol-made"]
        );
        // A snapshot was taken just before its volume was deleted.
        let late = snapshot("snap-late", "vol-made", "");
        assert_eq!(
            ids(&resources.next_cleanup_batch(&[], &[first.clone(), late])),
            ["snap-first", "snap-late"]
        );
        assert!(
            TrialResources::for_cluster("try-another.etcd-backup.invalid")
                .next_cleanup_batch(&[], &[first])
                .is_empty()
        );
    }

    #[test]
    fn forged_tags_do_not_identify_trial_backup() {
        let mut backup = managed_snapshot("2026-11-23T02:00:00Z", "a", SnapshotState::Completed);
        let large = backup
            .clone()
            .with_etcd_cluster(&etcd_cluster(TRIAL_CLUSTER, "main"))
            .to_ec2_snapshot();
        assert!(
            TrialResources::default()
                .next_cleanup_batch(&[], &[large])
                .is_empty(),
            "a real backup tagged as a trial should not be deleted"
        );
        Arc::make_mut(&mut backup.volume).size_gib = VOLUME_SIZE_GIB;
        let real = backup
            .to_ec2_snapshot()
            .with_tag("etcd-backup/cluster", TRIAL_CLUSTER);
        let backup = backup
            .with_etcd_cluster(&etcd_cluster(TRIAL_CLUSTER, "main"))
            .to_ec2_snapshot();
        assert_eq!(
            ids(&TrialResources::default().next_cleanup_batch(&[], &[backup.clone(), real])),
            [backup.id.as_str()]
        );
    }
}
