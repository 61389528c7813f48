//! Probes: snapshots that only show where a member's log ends, or which etcd wrote it. They have no
//! mark of a recovery point, so no version of this tool counts them, doubts them or prunes them.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};

use super::action::{Action, Due};
use super::observed::{Observed, Settings};
use crate::contract::recover::Way;
use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::tags::{self, Tags};
use crate::model::recovery::record::Record;
use crate::model::snapshot::{Snapshot, SnapshotState};

/// By how much a record's times may be ahead of EC2's. They are estimated from its last response.
const AHEAD: SignedDuration = SignedDuration::from_mins(1);

/// A snapshot to take.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewSnapshot {
    /// Of this volume.
    pub volume: VolumeId,
    /// Its description.
    pub description: String,
    /// Its tags.
    pub tags: Tags,
}

/// When a probe is taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Taken {
    /// While no etcd runs on the volume. It shows the term that a new leader must exceed.
    Before,
    /// After the nodes have started.
    After,
    /// At any time before they start. It only shows the version of etcd.
    ForVersion,
}

/// The probes of one recovery, in one direction, of one kind.
#[derive(Debug, Clone, Copy)]
pub(super) struct Probes<'a> {
    pub observed: &'a Observed,
    pub record: &'a Record,
    pub way: Way,
    pub taken: Taken,
}

impl<'a> Probes<'a> {
    /// Nobody can change a description, so a tag cannot make a recovery point look like a probe.
    fn description(&self) -> String {
        let taken = match self.taken {
            Taken::Before => "before",
            Taken::After => "after",
            Taken::ForVersion => "version",
        };
        format!(
            "etcd-volume-backup probe={} {taken}={}",
            self.record.id, self.way
        )
    }

    pub(super) fn new_one(&self, volume: &VolumeId, settings: &Settings) -> NewSnapshot {
        let mut tags = settings.backup.required_tags.clone();
        tags.insert(tags::PROBE.to_owned(), self.record.id.to_string());
        tags.insert(
            tags::SNAPSHOT_CLUSTER.to_owned(),
            self.record.cluster.to_string(),
        );
        NewSnapshot {
            volume: volume.clone(),
            description: self.description(),
            tags,
        }
    }

    /// Those of a volume that were taken since then, the oldest first. Only EC2 writes a snapshot's
    /// owner, volume and time. A control-plane node cannot take one without a tag of kops.
    pub(super) fn of(&self, volume: &VolumeId, since: Timestamp) -> Vec<&'a Snapshot> {
        let description = self.description();
        let is_one = |one: &&Snapshot| {
            one.is_of_account
                && one.volume == *volume
                && since.duration_since(one.started) <= AHEAD
                && one.description == description
                && !one.tags.keys().any(|key| tags::gives_rights(key))
        };
        let mut probes: Vec<&Snapshot> = self.observed.snapshots.iter().filter(is_one).collect();
        probes.sort_by_key(|probe| (probe.started, &probe.id));
        probes
    }
}

/// All probes of the cluster's recoveries, also of one that was killed or given up.
pub(super) fn all(observed: &Observed) -> Vec<SnapshotId> {
    let mut all = Vec::new();
    for record in &observed.records() {
        for way in Way::ALL {
            all.extend(all_of(observed, record, *way));
        }
    }
    all
}

/// All probes of one recovery in one direction.
pub(super) fn all_of(observed: &Observed, record: &Record, way: Way) -> Vec<SnapshotId> {
    let records = observed.records();
    let live = observed
        .with_volumes()
        .into_iter()
        .flat_map(|name| observed.live(&name).map(|(volume, _)| volume.id.clone()));
    let of_points = observed
        .snapshots
        .iter()
        .filter_map(Snapshot::ours)
        .map(|ours| ours.volume.id.clone());
    let volumes: BTreeSet<VolumeId> = records
        .iter()
        .flat_map(Record::volumes)
        .cloned()
        .chain(live)
        .chain(of_points)
        .collect();
    let mut all = Vec::new();
    for taken in [Taken::Before, Taken::After, Taken::ForVersion] {
        let probes = Probes {
            observed,
            record,
            way,
            taken,
        };
        all.extend(
            volumes
                .iter()
                .flat_map(|volume| probes.of(volume, record.id.planned()))
                .map(|one| one.id.clone()),
        );
    }
    all
}

/// Those of these snapshots that are completed have to be read.
pub(super) fn read<'s>(
    observed: &Observed,
    snapshots: impl IntoIterator<Item = &'s Snapshot>,
) -> Due {
    let is_unread = |one: &&Snapshot| {
        one.state == SnapshotState::Completed && !observed.found.contains_key(&one.id)
    };
    let unread: Vec<SnapshotId> = snapshots
        .into_iter()
        .filter(is_unread)
        .map(|one| one.id.clone())
        .collect();
    if unread.is_empty() {
        Ok(())
    } else {
        Err(Action::Read(unread))
    }
}
