//! Which of a cluster's records counts, and whether the volumes still agree with it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use super::record::{Entry, Mark, Record, Restored};
use crate::contract::advice::{Text, join};
use crate::contract::recover::{Recover, Way};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::volume::{Volume, VolumeState, failed};
use crate::model::kops::discovery::claimants;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::replaced_data::KEPT_FOR;
use crate::model::raft::quorum;
use crate::text;

/// How long EC2's listings may lag behind a change.
pub const LAG: SignedDuration = SignedDuration::from_mins(1);

/// The record that is not ended. If two operators began at once, the one that has come to the nodes
/// wins, and otherwise the earlier one.
pub(crate) fn open<'r>(records: impl IntoIterator<Item = &'r Record>) -> Option<&'r Record> {
    let open = records
        .into_iter()
        .filter(|record| !record.has(Mark::Ended));
    open.max_by_key(|record| (record.has_come_to_the_nodes(), Reverse(&record.id)))
}

/// The open record, or else the newest one that has changed something.
pub(crate) fn last(records: &[Record]) -> Option<&Record> {
    open(records).or_else(|| {
        records
            .iter()
            .filter(|record| record.has_come_to_the_nodes())
            .max_by_key(|record| &record.id)
    })
}

/// Why a record is void.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Contradiction {
    /// Somebody has restored the etcd cluster in another way, or has undone this recovery by hand.
    Overtaken(String),
    /// It lacks a volume.
    Gone(String),
}

impl Record {
    pub(crate) fn has_come_to_the_nodes(&self) -> bool {
        Way::ALL
            .iter()
            .any(|way| self.when(*way, Mark::Down).is_some())
    }

    /// The restored etcd clusters that cannot run on their old volumes: they were lost, or too few
    /// of these are left.
    pub(crate) fn without_old_quorum(&self, volumes: &[Volume]) -> Vec<&EtcdCluster> {
        let lacks = |(name, restored): &(&EtcdCluster, &Restored)| {
            let entries = self.entries_of(name);
            let left = entries
                .iter()
                .filter(|entry| entry.old.iter().any(|old| usable(volumes, old).is_some()));
            restored.survivors.is_some() || left.count() < quorum(entries.len())
        };
        self.intent
            .etcd
            .iter()
            .filter(lacks)
            .map(|(name, _)| name)
            .collect()
    }

    pub(crate) fn has_old_quorum(&self, volumes: &[Volume]) -> bool {
        self.without_old_quorum(volumes).is_empty()
    }

    /// Once a quorum of the restored etcd is proven, it may be all that there is. Then it is never
    /// only withdrawn.
    pub(crate) fn can_be_undone(&self, volumes: &[Volume]) -> bool {
        self.has_old_quorum(volumes) || !(self.has(Mark::Quorum) || self.has(Mark::Ended))
    }

    /// Why a roll-back that has stopped the nodes cannot start them again, if its undo can.
    pub(crate) fn stuck(&self, volumes: &[Volume]) -> Option<String> {
        let is_down = self.has(Mark::Down) && !self.has(Mark::Quorum) && !self.has(Mark::Ended);
        match self.contradiction(volumes)? {
            Contradiction::Gone(why)
                if is_down && self.way() == Way::Forward && self.has_old_quorum(volumes) =>
            {
                Some(why)
            }
            _ => None,
        }
    }

    /// Whether any of the old volumes is retired.
    pub(crate) fn has_retired(&self, volumes: &[Volume]) -> bool {
        self.entries()
            .flat_map(|entry| entry.old)
            .filter_map(|old| usable(volumes, old))
            .any(Volume::is_retired)
    }

    /// The oldest of the points that it restores.
    pub(crate) fn point(&self) -> Option<Timestamp> {
        self.intent.etcd.values().map(|one| one.point).min()
    }

    /// The command for another recovery of the same etcd clusters.
    pub(crate) fn again(&self, at: Option<Timestamp>) -> Recover {
        let etcd_cluster = Some(join(self.intent.etcd.keys()).replace(' ', ""));
        let initialization_rate = self.intent.rate;
        Recover {
            etcd_cluster,
            at,
            initialization_rate,
            replace: true,
            again: true,
            ..Recover::of(&self.cluster)
        }
    }

    /// Whether this listing may only be too old to have all new volumes. They were made after
    /// `since`.
    pub(crate) fn is_newer_than(
        &self,
        volumes: &[Volume],
        since: Timestamp,
        now: Timestamp,
    ) -> bool {
        let is_unlisted = |new: &VolumeId| volumes.iter().all(|one| one.id != *new);
        let made = self.when(Way::Forward, Mark::Down).unwrap_or(since);
        self.made.iter().flatten().any(is_unlisted) && now.duration_since(made) <= LAG
    }

    /// Whether a node has attached the volume since the cut-over. An old listing may still show an
    /// earlier attachment.
    pub(crate) fn is_attached_anew(&self, volume: &Volume) -> bool {
        let since = volume
            .attached_since
            .zip(self.when(Way::Forward, Mark::Cut));
        since.is_some_and(|(attached, cut)| attached.as_second() > cut.as_second())
    }

    pub(crate) fn contradiction(&self, volumes: &[Volume]) -> Option<Contradiction> {
        let each = || self.intent.etcd.keys().map(|name| self.entries_of(name));
        let overtaken = each()
            .find_map(|entries| self.overtaken(&entries, volumes))
            .map(Contradiction::Overtaken);
        overtaken.or_else(|| {
            let gone = match &self.undo {
                Some(undo) => (undo.returns && !self.has_old_quorum(volumes))
                    .then(|| "its old volumes are gone".to_owned()),
                None => each().find_map(|entries| self.lacks(&entries, volumes)),
            };
            gone.map(Contradiction::Gone)
        })
    }

    /// kops makes no volume from a snapshot.
    fn overtaken(&self, entries: &[Entry<'_>], volumes: &[Volume]) -> Option<String> {
        let is_restored =
            |one: &&Volume| one.snapshot.is_some() && self.volumes().all(|known| *known != one.id);
        let other = entries
            .iter()
            .find_map(|entry| Some((entry, claimants(volumes, &entry.lineage).find(is_restored)?)));
        if let Some((entry, volume)) = other {
            return Some(format!(
                "{} now has {}, which another restore made",
                entry.lineage, volume.id
            ));
        }
        let has_old = |entry: &&Entry<'_>| {
            claimants(volumes, &entry.lineage).any(|one| entry.old.contains(&one.id))
        };
        // A listing from before the recovery has neither sign.
        let has_sign = |entry: &Entry<'_>| {
            let is_new = |one: &Volume| Some(&one.id) == entry.new;
            volumes.iter().any(|one| {
                is_new(one) || (entry.old.contains(&one.id) && self.is_attached_anew(one))
            })
        };
        let is_back = self.way() == Way::Forward
            && self.has(Mark::Cut)
            && entries.iter().any(has_sign)
            && entries.iter().filter(has_old).count() >= quorum(entries.len())
            && entries
                .iter()
                .all(|entry| kept_new(entry, volumes).is_none());
        is_back.then(|| "the members have their old volumes again".to_owned())
    }

    /// Once the members run, some may be replaced by empty ones.
    fn lacks(&self, entries: &[Entry<'_>], volumes: &[Volume]) -> Option<String> {
        self.made.as_ref()?;
        let counts =
            |entry: &&Entry<'_>| entry.stage == 1 || !self.has(Mark::Cut) || self.has(Mark::Quorum);
        let (kept, gone): (Vec<&Entry<'_>>, Vec<_>) = entries
            .iter()
            .filter(counts)
            .partition(|entry| kept_new(entry, volumes).is_some());
        let entry = gone
            .first()
            .filter(|_| !self.has(Mark::Started) || kept.len() < quorum(entries.len()))?;
        let what = match volumes.iter().find(|volume| Some(&volume.id) == entry.new) {
            Some(volume) if volume.is_retired() => format!("its volume {} was retired", volume.id),
            Some(volume) => failed(volume),
            None => {
                "its new volume is gone. EC2 deletes one if it may not use its KMS key".to_owned()
            }
        };
        Some(format!("{}: {what}", entry.lineage))
    }
}

fn usable<'v>(volumes: &'v [Volume], id: &VolumeId) -> Option<&'v Volume> {
    volumes.iter().find(|volume| {
        volume.id == *id && !volume.is_leaving() && volume.state != VolumeState::Error
    })
}

/// The member's new volume, unless it has failed, is gone or was retired.
pub(crate) fn kept_new<'v>(entry: &Entry<'_>, volumes: &'v [Volume]) -> Option<&'v Volume> {
    usable(volumes, entry.new?).filter(|volume| !volume.is_retired())
}

/// A recovery that is under way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unfinished {
    /// Its id.
    pub id: String,
    cluster: Cluster,
    way: Way,
    began: Timestamp,
    /// Why only an undo can end it.
    stuck: Option<String>,
}

/// The recoveries that are under way, for each etcd cluster that they restore.
pub(crate) fn unfinished(
    records: &[Record],
    volumes: &[Volume],
) -> BTreeMap<EtcdClusterId, Unfinished> {
    let clusters: BTreeSet<&Cluster> = records.iter().map(|record| &record.cluster).collect();
    let open = clusters
        .into_iter()
        .filter_map(|name| open(records.iter().filter(|record| record.cluster == *name)));
    let open = open.filter(|record| {
        record.contradiction(volumes).is_none() || record.stuck(volumes).is_some()
    });
    let each = |record: &Record| {
        let unfinished = Unfinished::of(record, volumes);
        record
            .entries()
            .map(|entry| (entry.lineage.etcd_cluster, unfinished.clone()))
            .collect::<Vec<_>>()
    };
    open.flat_map(each).collect()
}

impl Unfinished {
    pub(crate) fn of(record: &Record, volumes: &[Volume]) -> Self {
        let (id, cluster) = (record.id.to_string(), record.cluster.clone());
        Self {
            id,
            cluster,
            way: record.way(),
            began: record.began(),
            stuck: record.stuck(volumes),
        }
    }

    /// What is under way, and how to go on.
    #[must_use]
    pub fn advice(&self) -> Text {
        if let Some(why) = &self.stuck {
            return text![
                "A recovery has stopped the control-plane nodes, and cannot go on: {why}. To \
                 start them on the old volumes, ",
                Recover::going(&self.cluster, Way::Back),
            ];
        }
        let what = if self.way == Way::Back {
            "The undo of a recovery"
        } else {
            "A recovery"
        };
        text![
            format!(
                "{what} began at {}, and is not finished. To go on from any machine, ",
                Slot::at(self.began)
            ),
            Recover::going(&self.cluster, self.way),
        ]
    }

    pub(crate) fn warning(&self, etcd_cluster: &EtcdClusterId) -> Warning {
        etcd_cluster.warning(
            WarningType::RestoreUnderWay,
            text!["{etcd_cluster}: ", self.advice()],
        )
    }
}

/// The points that stay because of a recovery: the restored ones, which also hold its record, and
/// those of its survivors. `points` are sorted newest first. Like all retention, this measures from
/// the newest point.
pub(crate) fn kept(
    records: &[Record],
    etcd_cluster: &EtcdClusterId,
    points: &[RecoveryPoint],
) -> BTreeSet<Slot> {
    let Some(newest) = points.iter().find(|point| point.counts()) else {
        return BTreeSet::new();
    };
    let is_recent = |record: &&Record| {
        !record.has(Mark::Ended) || newest.slot.time().duration_since(record.began()) < KEPT_FOR
    };
    let of_record = |record: &Record| {
        let restored = record
            .intent
            .etcd
            .get(&etcd_cluster.name)
            .map(|restored| Slot::at(restored.point));
        let of_survivors = points.iter().filter(|point| {
            point
                .snapshots
                .iter()
                .any(|one| one.request == record.id.as_str())
        });
        of_survivors
            .map(|point| point.slot)
            .chain(restored)
            .collect::<Vec<_>>()
    };
    records
        .iter()
        .filter(|record| record.cluster == etcd_cluster.cluster)
        .filter(is_recent)
        .flat_map(of_record)
        .collect()
}
