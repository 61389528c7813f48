//! Probes: snapshots that only show where a member's log ends, or which etcd wrote it. They have no
//! mark of a recovery point, so no version of this tool counts them, doubts them or prunes them.

use std::collections::BTreeSet;

use etcd_backup_contract::recover::Way;
use jiff::{SignedDuration, Timestamp};

use super::action::{Action, AwsCall, Due, NewSnapshot, try_calls};
use super::observed::{Observed, Settings};
use super::survivors::probing;
use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::ec2::required_tags::custom_tags_beside;
use crate::model::ec2::tags::{self, Tags};
use crate::model::recovery::record::Record;
use crate::model::snapshot::Snapshot;

/// By how much a record's times may be ahead of EC2's. They are estimated from its last response.
pub(super) const RECORD_AHEAD_BY: SignedDuration = SignedDuration::from_mins(1);

/// What a probe is taken for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ProbeKind {
    /// It is taken while no etcd runs on the volume, and shows the term that a new leader must
    /// exceed.
    BeforeStart,
    /// It is taken after the nodes have started, and shows whether a new leader has written.
    AfterStart,
    /// It is taken at any time before they start, and only shows the version of etcd.
    Version,
    /// It is taken when the old nodes have ended, and shows whether a damaged member has more than
    /// the survivors.
    AfterStop,
}

/// The probes of one recovery, in one direction, of one kind.
#[derive(Debug, Clone, Copy)]
pub(super) struct Probes<'a> {
    pub observed: &'a Observed,
    pub record: &'a Record,
    pub way: Way,
    pub kind: ProbeKind,
}

impl<'a> Probes<'a> {
    /// Those of the record's present direction.
    pub(super) fn new(observed: &'a Observed, record: &'a Record, kind: ProbeKind) -> Self {
        Self {
            observed,
            record,
            way: record.way(),
            kind,
        }
    }

    /// A probe is known by its description. Nobody can change that, so a tag cannot make a recovery
    /// point look like a probe, and have it deleted.
    fn description(&self) -> String {
        let kind = match self.kind {
            ProbeKind::BeforeStart => "before",
            ProbeKind::AfterStart => "after",
            ProbeKind::Version => "version",
            ProbeKind::AfterStop => "stopped",
        };
        format!(
            "etcd-volume-backup probe={} {kind}={}",
            self.record.id, self.way
        )
    }

    /// The snapshot to take for another probe of this volume.
    pub(super) fn new_probe(&self, volume: &VolumeId, settings: &Settings) -> NewSnapshot {
        new(
            self.observed,
            volume,
            self.description(),
            self.record.id.as_str(),
            settings,
        )
    }

    /// Those of a volume, the oldest first.
    pub(super) fn of(&self, volume: &VolumeId) -> Vec<&'a Snapshot> {
        self.taken_since(volume, self.record.id.planned())
    }

    /// Those of a volume that were taken since then, the oldest first.
    pub(super) fn taken_since(&self, volume: &VolumeId, since: Timestamp) -> Vec<&'a Snapshot> {
        let description = self.description();
        let is_meant = |snapshot: &&Snapshot| {
            snapshot.volume == *volume
                && since.duration_since(snapshot.started) <= RECORD_AHEAD_BY
                && is_probe(snapshot, &description)
        };
        let mut probes: Vec<&Snapshot> = self.observed.snapshots.iter().filter(is_meant).collect();
        probes.sort_by_key(|probe| (probe.started, &probe.id));
        probes
    }
}

/// A probe to take. `of` says who takes it. It gets the same required and custom tags as a backup,
/// so that a policy that allows backups allows it too.
pub(super) fn new(
    observed: &Observed,
    volume: &VolumeId,
    description: String,
    of: &str,
    settings: &Settings,
) -> NewSnapshot {
    let required = &settings.backup.required_tags;
    let mut of_volume = observed
        .volume(volume)
        .map(|volume| tags::originals(&volume.tags))
        .unwrap_or_default();
    let mut tags = required.clone();
    tags.insert(tags::PROBE.to_owned(), of.to_owned());
    tags.insert(
        tags::SNAPSHOT_CLUSTER.to_owned(),
        observed.cluster.to_string(),
    );
    tags.extend(of_volume.remove_entry(tags::NAME));
    let custom_tags = if settings.backup.copy_labels {
        custom_tags_beside(required, of_volume)
    } else {
        Tags::new()
    };
    NewSnapshot {
        volume: volume.clone(),
        description,
        tags,
        custom_tags,
    }
}

/// Nobody can forge a probe. Only EC2 writes a snapshot's owner, volume and time, and a
/// control-plane node cannot take a snapshot without a tag of kops.
pub(super) fn is_probe(snapshot: &Snapshot, description: &str) -> bool {
    snapshot.is_of_account
        && snapshot.description == description
        && !snapshot.tags.keys().any(|key| tags::gives_rights(key))
}

/// All probes of the cluster's recoveries, also of one that was killed or given up.
pub(super) fn all(observed: &Observed) -> Vec<SnapshotId> {
    let mut probes = probing::all(observed);
    for record in &observed.records() {
        for way in Way::ALL {
            probes.extend(all_of(observed, record, *way));
        }
    }
    probes
}

/// All probes of one recovery in one direction.
pub(super) fn all_of(observed: &Observed, record: &Record, way: Way) -> Vec<SnapshotId> {
    let volumes = volumes_ever_known(observed);
    let mut ids = Vec::new();
    for kind in [
        ProbeKind::BeforeStart,
        ProbeKind::AfterStart,
        ProbeKind::Version,
        ProbeKind::AfterStop,
    ] {
        let probes = Probes {
            observed,
            record,
            way,
            kind,
        };
        for volume in &volumes {
            ids.extend(probes.of(volume).into_iter().map(|probe| probe.id.clone()));
        }
    }
    ids
}

/// The volumes of the cluster's etcd, whether or not they still exist.
pub(super) fn volumes_ever_known(observed: &Observed) -> BTreeSet<VolumeId> {
    let mut volumes = BTreeSet::new();
    for record in observed.records() {
        volumes.extend(record.volumes().chain(record.kept_volumes()).cloned());
    }
    for volume in observed.all_live_volumes() {
        volumes.insert(volume.id.clone());
    }
    for snapshot in observed.snapshots.iter().filter_map(Snapshot::ours) {
        volumes.insert(snapshot.volume.id.clone());
    }
    volumes
}

/// Has those of these snapshots read that are completed. It does not wait for pending ones.
pub(super) fn read<'s>(
    observed: &Observed,
    snapshots: impl IntoIterator<Item = &'s Snapshot>,
) -> Due {
    let unread = observed.unread(snapshots);
    if unread.is_empty() {
        return Ok(());
    }
    Err(Action::Read(unread))
}

/// Has these probes deleted. One that cannot be deleted stops nothing: it only costs money.
///
/// No deletion is repeated for an old listing. Under a policy with a condition on tags, EC2 may deny
/// a call for what is gone.
pub(super) fn delete(observed: &Observed, probes: Vec<SnapshotId>) -> Due {
    let unsettled = probes
        .into_iter()
        .filter(|probe| !observed.settled_probes.contains(probe));
    try_calls(unsettled.map(AwsCall::Delete))
}
