//! The little that a recovery cannot observe. It is kept in tags of one snapshot of its recovery
//! point, because kops removes unknown tags from groups and volumes, and a cluster's control-plane
//! nodes may not tag our snapshots.
//!
//! The keys begin with `etcd-backup/recovery/<id>/`. Each is written once, so that a slow second
//! operator cannot turn a recovery back:
//! - `intent/1`, …: what it restores, and the groups' sizes, as JSON.
//! - `volumes/1`, …: the volumes that it has made, in the order of the intent's members.
//! - `undo/1`, …: that it is taken back.
//! - `recover-<mark>` and `undo-<mark>`: the time of each [`Mark`].

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::contract::recover::Way;
use crate::model::ec2::ids::{
    Cluster, EtcdCluster, EtcdClusterId, Lineage, Member, SnapshotId, VolumeId,
};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Tags};
use crate::model::restore_marks::id::RestoreId;
use crate::model::snapshot::Snapshot;
use crate::recover::Call;

const INTENT: &str = "intent/";
const VOLUMES: &str = "volumes/";
const UNDO: &str = "undo/";
const SURVIVOR: &str = "survivor";

/// One recovery of one cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// Its id. Its volumes have it as the id of their restore.
    pub id: RestoreId,
    pub(crate) cluster: Cluster,
    /// The snapshot whose tags it is in.
    pub(crate) anchor: SnapshotId,
    pub(crate) intent: Intent,
    pub(crate) made: Option<Vec<VolumeId>>,
    pub(crate) undo: Option<Undo>,
    pub(crate) marks: BTreeMap<(Way, Mark), Marked>,
}

/// What was confirmed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Intent {
    pub replace: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
    /// How fast EBS loads the blocks of the new volumes, in MiB/s. A repeated `CreateVolume` must
    /// name the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<u32>,
    pub etcd: BTreeMap<EtcdCluster, Restored>,
    pub sizes: Sizes,
}

/// An etcd cluster that is restored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Restored {
    pub point: Timestamp,
    /// If it had lost its quorum: the volumes that still had data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub survivors: Option<Vec<VolumeId>>,
    /// The size of the new volumes in GiB, if they must be larger.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<u32>,
    /// Of each member: its snapshot, its stage from 1, and the volumes that it had.
    pub members: BTreeMap<Member, (SnapshotId, usize, Vec<VolumeId>)>,
}

/// The sizes in which groups were found, by their names without the cluster's.
pub(crate) type Sizes = BTreeMap<String, Size>;

/// The size of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Size {
    /// Its minimum.
    pub min: u32,
    /// Its desired capacity.
    pub desired: u32,
}

/// That a recovery is taken back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Undo {
    pub at: Timestamp,
    /// Whether etcd can run on the old volumes. If not, the recovery is only withdrawn.
    pub returns: bool,
    /// Whether a run began it because it had to give up. Nobody has confirmed it then, so it starts
    /// no group that was found at 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub automatic: bool,
    pub sizes: Sizes,
}

/// How far a recovery has come in one direction. A mark is written before what it permits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mark {
    /// All is ready. The nodes may be stopped.
    Down,
    /// The nodes were seen terminated. The volumes' tags may be changed.
    Cut,
    /// The first stage has its tags. The nodes may start, and are not stopped again.
    Started,
    /// Probes have shown a quorum. The second stage may be tagged.
    Quorum,
    /// Nothing more can be proven. The probes may be deleted.
    Proven,
    /// Nothing is left to do. Without `Proven`, it was given up.
    Ended,
}

/// The value of a mark.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Marked {
    pub at: Timestamp,
    /// For `Proven`: the members that are not, each as `<etcd cluster>/<member>`.
    pub but: Vec<String>,
}

impl Mark {
    const ALL: [(Self, &str); 6] = [
        (Self::Down, "down"),
        (Self::Cut, "cut"),
        (Self::Started, "started"),
        (Self::Quorum, "quorum"),
        (Self::Proven, "proven"),
        (Self::Ended, "ended"),
    ];

    fn keys() -> impl Iterator<Item = ((Way, Self), String)> {
        Way::ALL
            .iter()
            .flat_map(|way| Self::ALL.map(|(mark, name)| ((*way, mark), format!("{way}-{name}"))))
    }
}

/// One member of a restored etcd cluster.
#[derive(Debug, Clone)]
pub(crate) struct Entry<'a> {
    pub lineage: Lineage,
    pub snapshot: &'a SnapshotId,
    pub stage: usize,
    pub old: &'a [VolumeId],
    pub new: Option<&'a VolumeId>,
}

impl Record {
    /// The records in a snapshot's tags. Only a snapshot that is ours can have one, and only one
    /// that restores it.
    pub(crate) fn on(snapshot: &Snapshot) -> Vec<Self> {
        let ids = snapshot
            .tags
            .keys()
            .filter_map(|key| key.strip_prefix(tags::RECOVERY_PREFIX)?.split('/').next());
        let ids: BTreeSet<&str> = ids.collect();
        let read = |id: &str| {
            let (id, cluster) = (
                RestoreId::parse(id).ok()?,
                snapshot.ours()?.lineage.etcd_cluster.cluster.clone(),
            );
            let (prefix, tags) = (prefix(&id), &snapshot.tags);
            let marked = |(mark, name)| {
                let mut words = tags.get(&format!("{prefix}{name}"))?.split_whitespace();
                Some((
                    mark,
                    Marked {
                        at: words.next()?.parse().ok()?,
                        but: words.map(str::to_owned).collect(),
                    },
                ))
            };
            let record = Self {
                intent: part(tags, &prefix, INTENT)?,
                made: part(tags, &prefix, VOLUMES),
                undo: part(tags, &prefix, UNDO),
                marks: Mark::keys().filter_map(marked).collect(),
                anchor: snapshot.id.clone(),
                id,
                cluster,
            };
            let restores_it = record.entries().any(|entry| *entry.snapshot == snapshot.id);
            restores_it.then_some(record)
        };
        ids.into_iter().filter_map(read).collect()
    }

    /// The members of all restored etcd clusters.
    pub(crate) fn entries(&self) -> impl Iterator<Item = Entry<'_>> {
        let members = self
            .intent
            .etcd
            .iter()
            .flat_map(|(name, one)| one.members.iter().map(move |member| (name, member)));
        members
            .enumerate()
            .map(|(nth, (name, (member, (snapshot, stage, old))))| Entry {
                lineage: Lineage {
                    etcd_cluster: EtcdClusterId {
                        cluster: self.cluster.clone(),
                        name: name.clone(),
                    },
                    member: member.clone(),
                },
                snapshot,
                stage: *stage,
                old,
                new: self.made.as_ref().and_then(|made| made.get(nth)),
            })
    }

    pub(crate) fn entries_of(&self, name: &EtcdCluster) -> Vec<Entry<'_>> {
        self.entries()
            .filter(|entry| entry.lineage.etcd_cluster.name == *name)
            .collect()
    }

    /// The old volumes and the new ones.
    pub(crate) fn volumes(&self) -> impl Iterator<Item = &VolumeId> {
        self.entries()
            .flat_map(|entry| entry.old.iter().chain(entry.new))
    }

    pub(crate) fn way(&self) -> Way {
        if self.undo.is_some() {
            Way::Back
        } else {
            Way::Forward
        }
    }

    /// Whether this is an old volume that its undo has given back to its member.
    pub(crate) fn has_given_back(&self, volume: &VolumeId) -> bool {
        self.undo.as_ref().is_some_and(|undo| undo.returns)
            && self.entries().any(|entry| entry.old.contains(volume))
    }

    /// The record as it will be when this undo is written.
    pub(crate) fn undone_by(&self, undo: Undo) -> Self {
        Self {
            undo: Some(undo),
            ..self.clone()
        }
    }

    /// When it began in its present direction.
    pub(crate) fn began(&self) -> Timestamp {
        self.undo
            .as_ref()
            .map_or_else(|| self.id.planned(), |undo| undo.at)
    }

    pub(crate) fn when(&self, way: Way, mark: Mark) -> Option<Timestamp> {
        self.marks.get(&(way, mark)).map(|marked| marked.at)
    }

    /// Whether it has come so far in its present direction.
    pub(crate) fn has(&self, mark: Mark) -> bool {
        self.when(self.way(), mark).is_some()
    }

    pub(crate) fn is_given_up(&self) -> bool {
        self.has(Mark::Ended) && !self.has(Mark::Proven)
    }

    /// Whether both restore the same etcd clusters to the same points.
    #[must_use]
    pub fn restores_the_same(&self, other: &Self) -> bool {
        self.entries()
            .map(|entry| entry.snapshot)
            .eq(other.entries().map(|entry| entry.snapshot))
    }

    pub(crate) fn write_intent(&self) -> Call {
        self.write(self.cut(INTENT, &self.intent))
    }

    pub(crate) fn write_made(&self, made: &[&VolumeId]) -> Call {
        self.write(self.cut(VOLUMES, &made))
    }

    pub(crate) fn write_undo(&self, undo: &Undo) -> Call {
        self.write(self.cut(UNDO, undo))
    }

    /// Writes a mark of its present direction.
    pub(crate) fn write_mark(&self, mark: Mark, at: Timestamp, but: &[String]) -> Call {
        let mut value = Slot::at(at).to_string();
        for member in but {
            if value.len() + member.len() < tags::MOST_VALUE {
                value = format!("{value} {member}");
            }
        }
        let key = Mark::keys().filter(|(it, _)| *it == (self.way(), mark));
        self.write(
            key.map(|(_, name)| (prefix(&self.id) + &name, value.clone()))
                .collect(),
        )
    }

    /// How many tags it has when it is undone.
    pub(crate) fn most_tags(&self) -> usize {
        let made = vec!["vol-00000000000000000"; self.entries().count()];
        let undo = Undo {
            at: self.began(),
            returns: false,
            automatic: true,
            sizes: self.intent.sizes.clone(),
        };
        self.cut(INTENT, &self.intent).len()
            + self.cut(VOLUMES, &made).len()
            + self.cut(UNDO, &undo).len()
            + Mark::keys().count()
    }

    /// The key that marks the snapshot of a surviving member.
    pub(crate) fn survivor_key(&self) -> String {
        prefix(&self.id) + SURVIVOR
    }

    fn cut(&self, name: &str, value: &impl Serialize) -> Tags {
        tags::cut(&json!(value).to_string(), &(prefix(&self.id) + name))
    }

    fn write(&self, tags: Tags) -> Call {
        Call::Record(self.anchor.clone(), tags)
    }
}

fn prefix(id: &RestoreId) -> String {
    format!("{}{id}/", tags::RECOVERY_PREFIX)
}

/// If two operators wrote a part at once, the end of the longer text can follow the shorter one.
fn part<T: DeserializeOwned>(tags: &Tags, prefix: &str, name: &str) -> Option<T> {
    let text = tags::joined(tags, &format!("{prefix}{name}"))?;
    serde_json::Deserializer::from_str(&text)
        .into_iter()
        .next()?
        .ok()
}
