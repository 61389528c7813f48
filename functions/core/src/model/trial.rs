//! A trial of the whole chain in a real account: the cluster that it makes, and what belongs to it.

use std::collections::BTreeSet;

use jiff::Timestamp;

use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::provenance::{Provenance, provenance};

/// How the name of a trial's cluster begins and ends. No domain has this ending (RFC 2606), so no
/// real cluster has such a name.
const BEGIN: &str = "try-";
const END: &str = ".etcd-backup.invalid";

/// The beginning of the description of a trial's first snapshot. Nobody can change a description.
const DESCRIPTION: &str = "A trial of etcd-backup: ";

/// The size of all its volumes, in GiB. kops makes etcd's volumes larger. So whatever others write
/// into tags and descriptions, no volume of a real etcd belongs to a trial.
pub const GIB: u32 = 1;

/// The name of a new trial's cluster.
#[must_use]
pub fn cluster(now: Timestamp, random: u16) -> String {
    format!("{BEGIN}{}-{random:04x}{END}", now.strftime("%Y%m%dt%H%M%S"))
}

/// Whether a trial has made up this cluster. It has no etcd-manager, and is gone after some
/// minutes.
#[must_use]
pub fn is_cluster(name: &str) -> bool {
    name.starts_with(BEGIN) && name.ends_with(END)
}

/// What trials made, and what others made from that, such as the hourly backup. Only what EC2
/// itself records says so: the origin of each volume and snapshot, and descriptions. Tags alone do
/// not.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Belongings {
    /// The cluster of a single trial.
    cluster: Option<String>,
    /// All snapshots, also deleted ones.
    pub snapshots: BTreeSet<SnapshotId>,
    /// All volumes, also deleted ones.
    pub volumes: BTreeSet<VolumeId>,
}

/// What is to be deleted next.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Remains {
    /// Snapshots.
    pub snapshots: Vec<SnapshotId>,
    /// Volumes.
    pub volumes: Vec<VolumeId>,
}

impl Remains {
    /// Whether nothing is left.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.snapshots.is_empty() && self.volumes.is_empty()
    }
}

impl Belongings {
    /// Those of the trial with this cluster.
    #[must_use]
    pub fn of(cluster: &str) -> Self {
        Self {
            cluster: Some(cluster.to_owned()),
            ..Self::default()
        }
    }

    /// EC2's pattern for the names of the clusters.
    #[must_use]
    pub fn clusters(&self) -> String {
        self.cluster
            .clone()
            .unwrap_or_else(|| format!("{BEGIN}*{END}"))
    }

    /// EC2's pattern for the descriptions of the first snapshots. For a single trial, it is the
    /// description.
    #[must_use]
    pub fn descriptions(&self) -> String {
        format!("{DESCRIPTION}{}", self.clusters())
    }

    fn has(&self, cluster: &str) -> bool {
        is_cluster(cluster) && self.cluster.as_ref().is_none_or(|own| own == cluster)
    }

    /// Learns from a listing what else belongs to trials, and says what of it can be deleted next:
    /// that from which nothing else was made. So if the rest cannot be deleted, a later clean-up
    /// still finds the way to it.
    pub fn learn(&mut self, volumes: &[Volume], snapshots: &[Snapshot]) -> Remains {
        let is_first = |snapshot: &Snapshot| {
            snapshot.is_of_account
                && snapshot
                    .description
                    .strip_prefix(DESCRIPTION)
                    .is_some_and(|name| self.has(name))
        };
        let is_backup = |snapshot: &Snapshot| matches!(provenance(snapshot), Provenance::Ours(ours) if self.has(ours.lineage.etcd_cluster.cluster.as_str()));
        let volumes: Vec<&Volume> = volumes.iter().filter(|one| one.size_gib == GIB).collect();
        let snapshots: Vec<&Snapshot> =
            snapshots.iter().filter(|one| one.size_gib == GIB).collect();
        let known = snapshots
            .iter()
            .filter(|one| is_first(one) || is_backup(one))
            .map(|one| one.id.clone());
        let known: Vec<SnapshotId> = known.collect();
        self.snapshots.extend(known);
        let mut before = None;
        while before != Some((self.snapshots.len(), self.volumes.len())) {
            before = Some((self.snapshots.len(), self.volumes.len()));
            let made = volumes.iter().filter(|one| {
                one.snapshot
                    .as_ref()
                    .is_some_and(|it| self.snapshots.contains(it))
            });
            self.volumes.extend(made.map(|one| one.id.clone()));
            let taken = snapshots
                .iter()
                .filter(|one| one.is_of_account && self.volumes.contains(&one.volume));
            self.snapshots.extend(taken.map(|one| one.id.clone()));
        }
        let snapshots: Vec<_> = snapshots
            .iter()
            .filter(|one| self.snapshots.contains(&one.id))
            .collect();
        let volumes: Vec<_> = volumes
            .iter()
            .filter(|one| self.volumes.contains(&one.id) && !one.is_leaving())
            .collect();
        let is_used = |id: &SnapshotId| {
            volumes
                .iter()
                .any(|volume| volume.snapshot.as_ref() == Some(id))
        };
        let is_kept = |id: &VolumeId| snapshots.iter().any(|snapshot| snapshot.volume == *id);
        Remains {
            snapshots: snapshots
                .iter()
                .map(|one| &one.id)
                .filter(|id| !is_used(id))
                .cloned()
                .collect(),
            volumes: volumes
                .iter()
                .map(|one| &one.id)
                .filter(|id| !is_kept(id))
                .cloned()
                .collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::model::fixtures::{etcd_cluster, our_snapshot};
    use crate::model::snapshot::SnapshotState;

    const OURS: &str = "try-20261221t140000-00ff.etcd-backup.invalid";

    /// A snapshot of this account, and the volume that it was taken of.
    fn snapshot(id: &str, volume: &str, description: &str) -> Snapshot {
        let mut snapshot =
            our_snapshot("2026-11-23T02:00:00Z", "a", SnapshotState::Completed).observed();
        snapshot.size_gib = GIB;
        snapshot.id = SnapshotId::parse(id).expect("an id");
        snapshot.volume = VolumeId::parse(volume).expect("an id");
        snapshot.description = description.to_owned();
        snapshot
    }

    fn volume(id: &str, from: &str) -> Volume {
        let volume = Volume::of_member("a").named(id);
        Volume {
            snapshot: Some(SnapshotId::parse(from).expect("an id")),
            size_gib: GIB,
            ..volume
        }
    }

    fn ids(remains: &Remains) -> Vec<&str> {
        let snapshots = remains.snapshots.iter().map(SnapshotId::as_str);
        snapshots
            .chain(remains.volumes.iter().map(VolumeId::as_str))
            .collect()
    }

    #[test]
    fn what_came_from_a_trial_goes_beginning_with_what_was_made_last() {
        let first = snapshot(
            "snap-first",
            "vol-none",
            &format!("A trial of etcd-backup: {OURS}"),
        );
        let hourly = snapshot("snap-hourly", "vol-made", "of another tool");
        let real = snapshot(
            "snap-real",
            "vol-real",
            "A trial of etcd-backup: k8s.example.com",
        );
        let (made, restored) = (
            volume("vol-made", "snap-first"),
            volume("vol-restored", "snap-hourly"),
        );
        let of_real = volume("vol-other", "snap-real");
        let all = [first.clone(), hourly.clone(), real.clone()];
        let mut belongings = Belongings::of(OURS);
        assert_eq!(
            ids(&belongings.learn(&[restored, made.clone(), of_real], &all)),
            ["vol-restored"]
        );
        assert_eq!(
            ids(&belongings.learn(std::slice::from_ref(&made), &all)),
            ["snap-hourly"]
        );
        assert_eq!(
            ids(&belongings.learn(&[made], &[first.clone(), real])),
            ["vol-made"]
        );
        // Somebody took a snapshot of a volume in its last moment.
        let late = snapshot("snap-late", "vol-made", "");
        assert_eq!(
            ids(&belongings.learn(&[], &[first.clone(), late])),
            ["snap-first", "snap-late"]
        );
        assert!(
            Belongings::of("try-another.etcd-backup.invalid")
                .learn(&[], &[first])
                .is_empty()
        );
    }

    #[test]
    fn a_backup_of_a_trial_is_known_by_its_own_marks_and_not_by_tags_that_others_wrote() {
        let mut backup = our_snapshot("2026-11-23T02:00:00Z", "a", SnapshotState::Completed);
        let large = backup
            .clone()
            .moved_to(&etcd_cluster(OURS, "main"))
            .observed();
        assert!(
            Belongings::default().learn(&[], &[large]).is_empty(),
            "a real volume under a trial's name"
        );
        Arc::make_mut(&mut backup.volume).size_gib = GIB;
        let real = backup.observed().tagged("etcd-backup/cluster", OURS);
        let backup = backup.moved_to(&etcd_cluster(OURS, "main")).observed();
        assert_eq!(
            ids(&Belongings::default().learn(&[], &[backup.clone(), real])),
            [backup.id.as_str()]
        );
    }
}
