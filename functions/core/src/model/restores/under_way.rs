//! Restores that have begun and are not finished, and how to continue or undo them.

use std::collections::BTreeMap;

use super::made::{old_volumes, undo_event, volumes_of_restore};
use crate::contract::advice::{Remedy, Text, join};
use crate::contract::restore::{Event, Mode};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Lineage, Member, SnapshotId, VolumeId};
use crate::model::ec2::printable;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::claimants;
use crate::model::raft::quorum;
use crate::model::recovery::unfinished::Unfinished;
use crate::model::restore_marks::id::RestoreId;
use crate::model::restore_marks::role::Made;
use crate::model::restores::events::{names, volume_names};
use crate::model::snapshot::OurSnapshot;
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
    /// The event of the second stage, if the first one is tagged. If not, the operator has to send
    /// the `apply` again, which the volumes' tags do not contain.
    pub then: Option<Event>,
    /// The event that undoes it.
    pub undo: Event,
}

impl NextEvents {
    /// How to continue or undo the restore. `waiting`: the members whose volumes wait.
    pub(crate) fn advice<'m>(self, waiting: impl Iterator<Item = &'m Member>) -> Text {
        let (waiting, undo) = (join(waiting), Remedy::send(self.undo));
        let Some(then) = self.then else {
            return text![
                "if it was interrupted, apply its plan again. Or, to undo it, ",
                undo
            ];
        };
        text![
            "its first stage is tagged, and {waiting} waits for the second. To undo it, ",
            undo,
            ". To go on, when the members of the first stage are healthy, ",
            Remedy::send(then),
        ]
    }
}

/// The unfinished restores to which some of these volumes belong. Volumes for inspection do not
/// count.
#[must_use]
pub fn under_way(volumes: &[Volume]) -> Vec<UnderWay> {
    let mut all: BTreeMap<(EtcdClusterId, String), UnderWay> = BTreeMap::new();
    for volume in volumes {
        let Some((
            lineage,
            Made {
                restore: id,
                is_of_last_stage,
                ..
            },
        )) = volume.waits_for()
        else {
            continue;
        };
        let none = || UnderWay {
            etcd_cluster: lineage.etcd_cluster.clone(),
            id: id.to_owned(),
            waiting: BTreeMap::new(),
            is_between_stages: true,
        };
        let one = all
            .entry((lineage.etcd_cluster.clone(), id.to_owned()))
            .or_insert_with(none);
        one.is_between_stages &= is_of_last_stage;
        one.waiting
            .insert(lineage.member, (volume.id.clone(), volume.snapshot.clone()));
    }
    all.into_values().collect()
}

impl UnderWay {
    /// The warning about it, with the events that continue or undo it.
    #[must_use]
    pub fn warning(&self, volumes: &[Volume], ours: &[OurSnapshot]) -> Warning {
        let message = text![
            format!(
                "{}: the restore {} is not finished: ",
                self.etcd_cluster,
                printable::value(&self.id)
            ),
            self.how_to_finish(volumes, ours),
        ];
        self.etcd_cluster
            .warning(WarningType::RestoreUnderWay, message)
    }

    /// Whether it is no part of one of these recoveries. Those have their own advice: `apply` would
    /// start no node.
    pub(crate) fn is_by_hand(&self, recoveries: &BTreeMap<EtcdClusterId, Unfinished>) -> bool {
        recoveries
            .get(&self.etcd_cluster)
            .is_none_or(|recovery| recovery.id != self.id)
    }

    /// The snapshots that its waiting volumes were made from.
    pub fn made_from(&self) -> impl Iterator<Item = &SnapshotId> {
        self.waiting
            .values()
            .filter_map(|(_, snapshot)| snapshot.as_ref())
    }

    /// How to continue or undo it, for messages.
    pub(crate) fn how_to_finish(&self, volumes: &[Volume], ours: &[OurSnapshot]) -> Text {
        self.next_events(volumes, ours).advice(self.waiting.keys())
    }

    /// The events that continue or undo it.
    #[must_use]
    pub fn next_events(&self, volumes: &[Volume], ours: &[OurSnapshot]) -> NextEvents {
        let made = volumes_of_restore(volumes, &self.etcd_cluster, &self.id);
        NextEvents {
            then: self.then(&made, volumes, ours),
            undo: undo_event(&self.etcd_cluster, &made, volumes),
        }
    }

    /// The event of the stage for which its volumes wait.
    fn then(
        &self,
        made: &BTreeMap<String, String>,
        volumes: &[Volume],
        ours: &[OurSnapshot],
    ) -> Option<Event> {
        if !self.is_between_stages {
            return None;
        }
        let made_from = self
            .waiting
            .values()
            .find_map(|(_, snapshot)| snapshot.as_ref())?;
        let ours = ours.iter().find(|snapshot| snapshot.id == *made_from)?;
        let first: BTreeMap<&Member, &Volume> = ours
            .members
            .iter()
            .filter_map(|member| Some((member, self.live(member, made, volumes)?)))
            .collect();
        let waiting: Vec<Member> = self.waiting.keys().cloned().collect();
        // If one of them is gone, the others are no quorum, and no member may join them.
        if first.len() < quorum(ours.members.len()) {
            return None;
        }
        let of_first = first
            .iter()
            .filter_map(|(member, volume)| Some((*member, volume.snapshot.as_ref()?)));
        let of_waiting = self
            .waiting
            .iter()
            .filter_map(|(member, (_, snapshot))| Some((member, snapshot.as_ref()?)));
        let snapshots = of_first
            .chain(of_waiting)
            .map(|(member, snapshot)| (member.to_string(), snapshot.to_string()));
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
    fn live<'v>(
        &self,
        member: &Member,
        made: &BTreeMap<String, String>,
        volumes: &'v [Volume],
    ) -> Option<&'v Volume> {
        let made = made
            .get(member.as_str())
            .filter(|_| !self.waiting.contains_key(member))?;
        let lineage = Lineage {
            etcd_cluster: self.etcd_cluster.clone(),
            member: member.clone(),
        };
        claimants(volumes, &lineage).find(|volume| volume.id.as_str() == made)
    }
}

/// The volumes that other restores than `id` are making for the member, each with its restore.
pub(crate) fn rivals<'a>(
    volumes: &'a [Volume],
    lineage: &Lineage,
    id: Option<&RestoreId>,
) -> impl Iterator<Item = (&'a str, &'a Volume)> {
    volumes.iter().filter_map(move |volume| {
        let (member, Made { restore, .. }) = volume.waits_for()?;
        (member == *lineage && id.is_none_or(|id| restore != id.as_str()))
            .then_some((restore, volume))
    })
}
