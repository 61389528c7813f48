//! What an earlier restore, or another one, has done. Only tags show it.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use super::events::{names, undo_of, volume_names};
use super::kops::{claimants, claims};
use super::parking::{is_retired, originals};
use super::request::RestoreId;
use super::source::join;
use crate::contract::advice::{Remedy, Text};
use crate::contract::restore::{Event, Mode};
use crate::contract::warning::{Warning, WarningType};
use crate::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId, Lineage, Member, SnapshotId, VolumeId};
use crate::ec2::printable;
use crate::ec2::slot::Slot;
use crate::ec2::tags::{self, Tags};
use crate::ec2::volume::{Volume, VolumeState};
use crate::raft::quorum;
use crate::snapshot::OurSnapshot;
use crate::text;

/// An unfinished restore. Its volumes wait for the next stage, or for somebody who continues it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnderWay {
    /// The etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// The restore.
    pub id: String,
    /// The waiting volumes by member, each with the snapshot that it was made from.
    pub waiting: BTreeMap<Member, (VolumeId, Option<SnapshotId>)>,
    /// Whether the volumes wait for the second stage: all members of the first one are tagged.
    pub is_between_stages: bool,
}

/// The events that continue or undo an unfinished restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NextEvents {
    /// The event of the second stage, if the first one is tagged. If not, the operator has to send the `apply` again,
    /// which the volumes' tags do not contain.
    pub then: Option<Event>,
    /// The event that undoes it.
    pub undo: Event,
}

impl NextEvents {
    /// How to continue or undo the restore. `waiting`: the members whose volumes wait.
    pub(crate) fn advice<'m>(self, waiting: impl Iterator<Item = &'m Member>) -> Text {
        let (waiting, undo) = (join(waiting), Remedy::send(self.undo));
        let Some(then) = self.then else {
            return text!["if it was interrupted, apply its plan again. Or, to undo it, ", undo];
        };
        text![
            "its first stage is tagged, and {waiting} waits for the second. To undo it, ",
            undo,
            ". To go on, when the members of the first stage are healthy, ",
            Remedy::send(then),
        ]
    }
}

/// The unfinished restores to which some of these volumes belong. Volumes for inspection do not count.
#[must_use]
pub fn under_way(volumes: &[Volume]) -> Vec<UnderWay> {
    let mut all: BTreeMap<(EtcdClusterId, String), UnderWay> = BTreeMap::new();
    for volume in volumes {
        let Some((lineage, id)) = waits_for(volume) else { continue };
        let none = || UnderWay {
            etcd_cluster: lineage.etcd_cluster.clone(),
            id: id.to_owned(),
            waiting: BTreeMap::new(),
            is_between_stages: true,
        };
        let one = all.entry((lineage.etcd_cluster.clone(), id.to_owned())).or_insert_with(none);
        // `2/2`: the volume is of the last stage.
        let mark = volume.tags.get(tags::STAGE).and_then(|mark| mark.split_once('/'));
        one.is_between_stages &= mark.is_some_and(|(stage, of)| stage == of);
        one.waiting.insert(lineage.member, (volume.id.clone(), volume.snapshot.clone()));
    }
    all.into_values().collect()
}

/// The member for which a volume is being made, and the restore that makes it.
fn waits_for(volume: &Volume) -> Option<(Lineage, &str)> {
    let id = volume.tags.get(tags::RESTORE)?;
    let (name, member) = volume.tags.get(tags::LINEAGE)?.split_once('/')?;
    let etcd_cluster = EtcdClusterId {
        cluster: Cluster::parse(volume.tags.get(tags::CLUSTER)?).ok()?,
        name: EtcdCluster::parse(name).ok()?,
    };
    let lineage = Lineage { etcd_cluster, member: Member::parse(member).ok()? };
    let is_over = is_retired(&volume.tags) || volume.is_leaving() || volume.state == VolumeState::Error;
    (!is_over).then_some((lineage, id))
}

impl UnderWay {
    /// The warning about it, with the events that continue or undo it.
    #[must_use]
    pub fn warning(&self, volumes: &[Volume], ours: &[OurSnapshot]) -> Warning {
        let message = text![
            format!("{}: the restore {} is not finished: ", self.etcd_cluster, printable::value(&self.id)),
            self.how_to_finish(volumes, ours),
        ];
        self.etcd_cluster.warning(WarningType::RestoreUnderWay, message)
    }

    /// The snapshots that its waiting volumes were made from.
    pub fn made_from(&self) -> impl Iterator<Item = &SnapshotId> {
        self.waiting.values().filter_map(|(_, snapshot)| snapshot.as_ref())
    }

    /// How to continue or undo it, for messages.
    pub(super) fn how_to_finish(&self, volumes: &[Volume], ours: &[OurSnapshot]) -> Text {
        self.next_events(volumes, ours).advice(self.waiting.keys())
    }

    /// The events that continue or undo it.
    #[must_use]
    pub fn next_events(&self, volumes: &[Volume], ours: &[OurSnapshot]) -> NextEvents {
        let made = volumes_of_restore(volumes, &self.etcd_cluster, &self.id);
        NextEvents { then: self.then(&made, volumes, ours), undo: undo_event(&self.etcd_cluster, &made, volumes) }
    }

    /// The event of the stage for which its volumes wait.
    fn then(&self, made: &BTreeMap<String, String>, volumes: &[Volume], ours: &[OurSnapshot]) -> Option<Event> {
        if !self.is_between_stages {
            return None;
        }
        let made_from = self.waiting.values().find_map(|(_, snapshot)| snapshot.as_ref())?;
        let ours = ours.iter().find(|snapshot| snapshot.id == *made_from)?;
        let first: BTreeMap<&Member, &Volume> =
            ours.members.iter().filter_map(|member| Some((member, self.live(member, made, volumes)?))).collect();
        let waiting: Vec<Member> = self.waiting.keys().cloned().collect();
        // If one of them is gone, the others are no quorum, and no member may join them.
        if first.len() < quorum(ours.members.len()) {
            return None;
        }
        let of_first = first.iter().filter_map(|(member, volume)| Some((*member, volume.snapshot.as_ref()?)));
        let of_waiting = self.waiting.iter().filter_map(|(member, (_, snapshot))| Some((member, snapshot.as_ref()?)));
        let snapshots = of_first.chain(of_waiting).map(|(member, snapshot)| (member.to_string(), snapshot.to_string()));
        Some(Event {
            mode: Some(Mode::Apply),
            cluster: Some(self.etcd_cluster.cluster.to_string()),
            etcd_cluster: Some(self.etcd_cluster.name.to_string()),
            recovery_point: Some(ours.slot.to_string()),
            snapshots: Some(snapshots.collect()),
            retire: Some(volume_names(&old_volumes(made, volumes))),
            stages: Some(names(&[first.into_keys().cloned().collect(), waiting])),
            stage: Some(2),
            id: Some(self.id.clone()),
            ..Event::default()
        })
    }

    /// The volume of this restore that the member already has.
    fn live<'v>(&self, member: &Member, made: &BTreeMap<String, String>, volumes: &'v [Volume]) -> Option<&'v Volume> {
        let made = made.get(member.as_str()).filter(|_| !self.waiting.contains_key(member))?;
        let lineage = Lineage { etcd_cluster: self.etcd_cluster.clone(), member: member.clone() };
        claimants(volumes, &lineage).find(|volume| volume.id.as_str() == made)
    }
}

/// A restore whose volumes are in use by the members, while the old volumes still exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finished {
    /// When it retired the old volumes.
    pub at: Slot,
    /// Whether its volumes have been retired since. An undo has then begun, and the old volumes do not have their tags
    /// yet.
    pub is_undo_begun: bool,
    /// The event that undoes it.
    pub undo: Event,
}

/// The finished restores of an etcd cluster, newest first. A restore that replaced no volume leaves no trace.
#[must_use]
pub fn finished(etcd_cluster: &EtcdClusterId, volumes: &[Volume]) -> Vec<Finished> {
    let mut restores: BTreeMap<&str, Slot> = BTreeMap::new();
    for old in volumes.iter().filter(|volume| was_of(volume, etcd_cluster) && !volume.is_leaving()) {
        let at = old.tags.get(tags::RETIRED_AT).and_then(|at| Slot::parse(at));
        restores.extend(old.tags.get(tags::RESTORE).map(String::as_str).zip(at));
    }
    let finished = restores.into_iter().rev().filter_map(|(id, at)| {
        let made = volumes_of_restore(volumes, etcd_cluster, id);
        let is_whole =
            !made.is_empty() && made.iter().all(|(member, volume)| is_live(etcd_cluster, member, volume, volumes));
        let is_undo_begun = made.values().any(|volume| is_taken_back(volume, volumes));
        (is_whole || is_undo_begun).then(|| Finished {
            at,
            is_undo_begun,
            undo: undo_event(etcd_cluster, &made, volumes),
        })
    });
    finished.collect()
}

/// Whether a retired volume was one of the etcd cluster's.
fn was_of(volume: &Volume, etcd_cluster: &EtcdClusterId) -> bool {
    let is_of_cluster = |was: &Tags| tags::is(was, tags::CLUSTER, etcd_cluster.cluster.as_str());
    volume.tags.contains_key(tags::REPLACED_BY)
        && originals(&volume.tags).is_some_and(|was| was.contains_key(&etcd_cluster.etcd_key()) && is_of_cluster(&was))
}

fn is_live(etcd_cluster: &EtcdClusterId, member: &str, id: &str, volumes: &[Volume]) -> bool {
    let Ok(member) = Member::parse(member) else { return false };
    let lineage = Lineage { etcd_cluster: etcd_cluster.clone(), member };
    volumes.iter().any(|volume| volume.id.as_str() == id && !is_retired(&volume.tags) && claims(&volume.tags, &lineage))
}

/// Whether an undo has retired a restored volume: then the volume names no replacement.
fn is_taken_back(id: &str, volumes: &[Volume]) -> bool {
    let is_it = |volume: &&Volume| volume.id.as_str() == id && !volume.is_leaving();
    volumes
        .iter()
        .find(is_it)
        .is_some_and(|volume| is_retired(&volume.tags) && !volume.tags.contains_key(tags::REPLACED_BY))
}

/// The volumes that a restore has made, by member, as far as their marks and those of the replaced volumes show it.
pub(super) fn volumes_of_restore(
    volumes: &[Volume],
    etcd_cluster: &EtcdClusterId,
    restore: &str,
) -> BTreeMap<String, String> {
    let of_it = || volumes.iter().filter(|volume| tags::is(&volume.tags, tags::RESTORE, restore));
    // On a retired volume the list can only be left over from the restore that had made it.
    let unfinished = of_it().filter(|volume| !volume.tags.contains_key(tags::REPLACED_BY));
    let beside = unfinished.filter_map(|volume| volume.tags.get(tags::RESTORED_VOLUMES)).flat_map(|all| all.split(','));
    let beside = beside.filter_map(|id| {
        let volume = volumes.iter().find(|volume| volume.id.as_str() == id)?;
        Some((member_of(&volume.tags, etcd_cluster)?, id.to_owned()))
    });
    let made = of_it().filter_map(|volume| {
        let Some(new) = volume.tags.get(tags::REPLACED_BY) else {
            return Some((member_of(&volume.tags, etcd_cluster)?, volume.id.to_string()));
        };
        // The old volume of a member that joins empty names another member's new volume. The new volume's own tags say
        // whose it is.
        let by_itself = volumes.iter().find(|volume| volume.id.as_str() == new);
        let by_itself = by_itself.and_then(|volume| member_of(&volume.tags, etcd_cluster));
        Some((by_itself.or_else(|| member_of(&volume.tags, etcd_cluster))?, new.clone()))
    });
    let mut made: BTreeMap<String, String> = beside.chain(made).collect();
    for (member, volume) in without_marks(volumes, etcd_cluster, restore) {
        made.entry(member).or_insert(volume);
    }
    made
}

/// The volumes that a finished restore gave to members without an old volume. Nothing names them. But kops makes no
/// volume from a snapshot, and a restore makes all its volumes before it retires the first old one.
fn without_marks<'a>(
    volumes: &'a [Volume],
    etcd_cluster: &'a EtcdClusterId,
    restore: &'a str,
) -> impl Iterator<Item = (String, String)> + 'a {
    let old = volumes
        .iter()
        .filter(|volume| volume.tags.contains_key(tags::REPLACED_BY) && tags::is(&volume.tags, tags::RESTORE, restore));
    let retired = old.filter_map(|volume| Slot::parse(volume.tags.get(tags::RETIRED_AT)?)).max();
    let made = RestoreId::parse(restore).ok().map(|id| id.planned()).zip(retired);
    let is_made = move |volume: &&Volume| {
        let in_time = |(from, until): (Timestamp, Slot)| {
            // The mark has no fractions of a second.
            volume.created >= from && volume.created.duration_since(until.time()) < SignedDuration::from_secs(1)
        };
        let is_live = tags::is(&volume.tags, tags::CLUSTER, etcd_cluster.cluster.as_str())
            && ![tags::LINEAGE, tags::RETIRED_AT].iter().any(|mark| volume.tags.contains_key(*mark));
        volume.snapshot.is_some() && is_live && made.is_some_and(in_time) && !is_of_another(volumes, volume, restore)
    };
    let name = |volume: &Volume| Some((member_of(&volume.tags, etcd_cluster)?, volume.id.to_string()));
    volumes.iter().filter(is_made).filter_map(name)
}

/// The member to which a volume belongs, or belonged before it was retired, by its tags.
pub(super) fn member_of(tags: &Tags, etcd_cluster: &EtcdClusterId) -> Option<String> {
    if let Some((name, member)) = tags.get(tags::LINEAGE).and_then(|value| value.split_once('/')) {
        return (name == etcd_cluster.name.as_str()).then(|| member.to_owned());
    }
    let was = originals(tags);
    let value = tags.get(&etcd_cluster.etcd_key()).or_else(|| was.as_ref()?.get(&etcd_cluster.etcd_key()))?;
    Some(value.split('/').next()?.to_owned())
}

/// The volumes that were retired in favour of these, according to their marks.
pub(super) fn old_volumes(made: &BTreeMap<String, String>, volumes: &[Volume]) -> BTreeSet<VolumeId> {
    let is_old = |volume: &&Volume| {
        !volume.is_leaving() && volume.tags.get(tags::REPLACED_BY).is_some_and(|by| made.values().any(|new| new == by))
    };
    volumes.iter().filter(is_old).map(|volume| volume.id.clone()).collect()
}

/// The event that undoes these volumes. Everybody who may tag volumes can have written their names, and messages show
/// them.
pub(super) fn undo_event(etcd_cluster: &EtcdClusterId, made: &BTreeMap<String, String>, volumes: &[Volume]) -> Event {
    let shown = |(member, volume): (&String, &String)| {
        (printable::value(member).to_string(), printable::value(volume).to_string())
    };
    undo_of(etcd_cluster, made.iter().map(shown).collect(), &old_volumes(made, volumes))
}

/// Whether an old volume shows that another restore than this one made the volume.
pub(super) fn is_of_another(volumes: &[Volume], volume: &Volume, restore: &str) -> bool {
    let says_so = |old: &Volume| {
        tags::is(&old.tags, tags::REPLACED_BY, volume.id.as_str())
            && old.tags.get(tags::RESTORE).is_some_and(|of| of != restore)
    };
    volumes.iter().any(says_so)
}
