//! Probes the members after the nodes have started, and says what each one is waited for.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use super::action::{Action, Call, Due, call_all, try_all};
use super::nodes::Nodes;
use super::observed::{Observed, Settings};
use super::probe::{self, Probes, Taken};
use super::proof::Baseline;
use crate::contract::recover::Way;
use crate::model::ec2::ids::{EtcdCluster, Member, VolumeId};
use crate::model::ec2::printable;
use crate::model::ec2::volume::Volume;
use crate::model::raft::{LogEnd, Position, quorum};
use crate::model::recovery::record::{Mark, Record};
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::text;

/// EC2 takes no second snapshot of a volume sooner (`SnapshotCreationPerVolumeRateExceeded`).
const BETWEEN_PROBES: SignedDuration = SignedDuration::from_secs(15);
/// The time between two probes grows to this part of the time that the member has been waited for.
const PART_OF_THE_WAIT: i32 = 5;
/// A sound member has a leader within this time after its volume was attached. An earlier probe
/// that shows none says little.
const LEADER_WITHIN: SignedDuration = SignedDuration::from_mins(5);

/// The etcd clusters of a recovery whose nodes have started.
#[derive(Clone, Copy)]
pub(super) struct Health<'a> {
    pub observed: &'a Observed,
    pub record: &'a Record,
    pub settings: &'a Settings,
    /// When this run entered its present phase.
    pub waits_since: Timestamp,
    pub now: Timestamp,
}

/// What the probes show of one etcd cluster.
pub(super) struct Watched<'a> {
    pub name: EtcdCluster,
    pub is_restored: bool,
    /// `None` if nothing can be proven, because too little is known of the time before.
    baseline: Option<Baseline>,
    /// A probe that is being copied, if there is no baseline without it.
    unready: Option<&'a Snapshot>,
    members: Vec<WatchedMember<'a>>,
    quorum: Option<LogEnd>,
}

struct WatchedMember<'a> {
    name: Member,
    volume: Option<&'a Volume>,
    /// The oldest first, each with what was read in it.
    probes: Vec<(&'a Snapshot, Option<Position>)>,
    /// Whether it is known not to join, or no probe could show that. Once the others are a quorum,
    /// nobody waits for it.
    is_hopeless: bool,
}

/// How far from running the cause of a wait is. The furthest one is named.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Obstacle {
    NoNode,
    NoLeader,
    ProbePending,
    OtherMembers,
}

impl<'a> Health<'a> {
    fn probes(self, taken: Taken) -> Probes<'a> {
        Probes {
            observed: self.observed,
            record: self.record,
            way: self.record.way(),
            taken,
        }
    }

    /// The live volumes whose logs nobody has read: all but those that come from the recovery
    /// point.
    fn unread(self, name: &EtcdCluster) -> Vec<&'a Volume> {
        let is_from_point =
            self.record.way() == Way::Forward && self.record.intent.etcd.contains_key(name);
        self.observed
            .live(name)
            .map(|(volume, _)| volume)
            .filter(|_| !is_from_point)
            .collect()
    }

    /// The probes that must be taken before the nodes start. Nobody waits for them until then.
    pub(super) fn to_take_before(self) -> Vec<Call> {
        let Self {
            observed,
            record,
            settings,
            ..
        } = self;
        let before = self.probes(Taken::Before);
        let is_due = |volume: &&Volume| {
            before.of(&volume.id, record.id.planned()).is_empty()
                && !observed.not_snapshotted.contains(&volume.id)
        };
        let volumes = observed
            .with_volumes()
            .into_iter()
            .flat_map(|name| self.unread(&name));
        volumes
            .filter(is_due)
            .map(|volume| Call::Snapshot(before.new_one(&volume.id, settings)))
            .collect()
    }

    /// Reads what is new, and judges each etcd cluster.
    pub(super) fn watch(self) -> Due<Vec<Watched<'a>>> {
        let names: BTreeSet<EtcdCluster> = self
            .observed
            .with_volumes()
            .into_iter()
            .chain(self.record.intent.etcd.keys().cloned())
            .collect();
        names.into_iter().map(|name| self.watch_one(name)).collect()
    }

    fn watch_one(self, name: EtcdCluster) -> Due<Watched<'a>> {
        let Self {
            observed, record, ..
        } = self;
        let entries = record.entries_of(&name);
        let mut before: Vec<(&VolumeId, &Snapshot)> = Vec::new();
        if record.way() == Way::Forward {
            before.extend(
                entries
                    .iter()
                    .filter_map(|entry| Some((entry.new?, observed.snapshot(entry.snapshot)?))),
            );
        }
        for volume in self.unread(&name) {
            before.extend(
                self.probes(Taken::Before)
                    .of(&volume.id, record.id.planned())
                    .pop()
                    .map(|probe| (&volume.id, probe)),
            );
        }
        probe::read(observed, before.iter().map(|(_, snapshot)| *snapshot))?;
        let positions: BTreeMap<VolumeId, Position> = before
            .iter()
            .filter_map(|(volume, snapshot)| {
                Some(((*volume).clone(), observed.position(&snapshot.id)?))
            })
            .collect();
        let started = record.when(record.way(), Mark::Started).unwrap_or(self.now);
        let member = |member: Member| {
            let own = observed
                .live(&name)
                .filter(|(_, of)| *of == member.as_str())
                .map(|(volume, _)| volume);
            let volume = own.max_by_key(|volume| volume.is_attached());
            let probes = volume
                .map(|volume| self.probes(Taken::After).of(&volume.id, started))
                .unwrap_or_default();
            let probes = probes
                .into_iter()
                .map(|probe| (probe, observed.position(&probe.id)))
                .collect();
            let is_hopeless =
                volume.is_some_and(|volume| self.is_hopeless(volume, positions.get(&volume.id)));
            WatchedMember {
                name: member,
                volume,
                probes,
                is_hopeless,
            }
        };
        let names = if entries.is_empty() {
            observed.members(&name)
        } else {
            entries
                .iter()
                .map(|entry| entry.lineage.member.clone())
                .collect()
        };
        let members: Vec<WatchedMember<'a>> = names.into_iter().map(member).collect();
        probe::read(
            observed,
            members
                .iter()
                .flat_map(|member| &member.probes)
                .map(|(probe, _)| *probe),
        )?;
        // A quorum of logs is enough for a baseline, so a probe that never completes holds nothing
        // up.
        let baseline = Baseline::of(members.len(), &positions);
        let pending = before
            .iter()
            .map(|(_, snapshot)| *snapshot)
            .find(|one| one.state == SnapshotState::Pending);
        let unready = if baseline.is_none() { pending } else { None };
        let read = members
            .iter()
            .flat_map(|member| &member.probes)
            .filter_map(|(probe, position)| Some((&probe.volume, position.as_ref()?)));
        let quorum = baseline.as_ref().and_then(|baseline| baseline.quorum(read));
        Ok(Watched {
            name,
            is_restored: !entries.is_empty(),
            baseline,
            unready,
            members,
            quorum,
        })
    }

    /// `before` is what was read of the volume before the nodes started.
    fn is_hopeless(self, volume: &Volume, before: Option<&Position>) -> bool {
        let Self {
            observed, record, ..
        } = self;
        if before.is_some_and(|position| !position.can_start) {
            return true;
        }
        // An undo must not wait for the very thing that made the recovery stop.
        let has_no_node = !volume.is_attached()
            && Nodes { observed, record }
                .failed_launch(&volume.zone)
                .is_some();
        let has_no_probe = observed.status_checks.volumes.contains_key(&volume.id)
            || observed.not_snapshotted.contains(&volume.id);
        record.way() == Way::Back && (has_no_node || has_no_probe)
    }

    /// Probes the members that are not proven, and deletes the probes that are of no use any more.
    pub(super) fn probe(self, all: &[Watched<'a>]) -> Due {
        let (mut new, mut useless) = (Vec::new(), Vec::new());
        for watched in all {
            let Some(baseline) = &watched.baseline else {
                continue;
            };
            for member in &watched.members {
                let Some(volume) = member.volume else {
                    continue;
                };
                if watched.lags(member)
                    && watched.waits_for(member)
                    && self.is_probe_due(member, volume)
                {
                    new.push(Call::Snapshot(
                        self.probes(Taken::After).new_one(&volume.id, self.settings),
                    ));
                }
                // The last finished probe stays, because the next one may take minutes, and it says
                // why the member is waited for.
                for (probe, read) in member.finished_probes().rev().skip(1) {
                    if read
                        .as_ref()
                        .and_then(|position| baseline.advanced(&volume.id, position))
                        .is_none()
                    {
                        useless.push(Call::Delete(probe.id.clone()));
                    }
                }
            }
        }
        if self.record.way() == Way::Back {
            // An undo can end without the proof, also if EC2 refuses the snapshots of one zone.
            try_all(new)?;
        } else {
            call_all(new)?;
        }
        call_all(useless)
    }

    /// The longer a member is waited for, the less often it is probed.
    fn is_probe_due(self, member: &WatchedMember<'_>, volume: &Volume) -> bool {
        let Some(attached) = volume.attached_since else {
            return false;
        };
        if self.record.way() == Way::Back && self.observed.not_snapshotted.contains(&volume.id) {
            return false;
        }
        let Some((last, _)) = member.probes.last() else {
            return true;
        };
        let waited = self.now.duration_since(attached.max(self.waits_since));
        let pause = BETWEEN_PROBES.max(waited / PART_OF_THE_WAIT);
        last.state != SnapshotState::Pending && self.now.duration_since(last.started) >= pause
    }

    /// Waits if a member of these etcd clusters is not proven yet.
    pub(super) fn wait_for<'w>(self, all: impl Iterator<Item = &'w Watched<'a>>) -> Due
    where
        'a: 'w,
    {
        let mut waits = Vec::new();
        for watched in all {
            if let Some(probe) = watched.unready {
                waits.push((Obstacle::ProbePending, copying(probe)));
            }
            for member in watched
                .members
                .iter()
                .filter(|member| watched.waits_for(member))
            {
                waits.extend(
                    member
                        .volume
                        .map(|volume| self.obstacle(watched, member, volume)),
                );
            }
        }
        match waits.into_iter().min_by_key(|(obstacle, _)| *obstacle) {
            Some((_, wait)) => Err(wait),
            None => Ok(()),
        }
    }

    fn obstacle(
        self,
        watched: &Watched<'_>,
        member: &WatchedMember<'_>,
        volume: &Volume,
    ) -> (Obstacle, Action) {
        if volume.attached_since.is_none() {
            return (
                Obstacle::NoNode,
                Nodes {
                    observed: self.observed,
                    record: self.record,
                }
                .not_attached(volume),
            );
        }
        let pending = member
            .probes
            .iter()
            .map(|(probe, _)| *probe)
            .find(|probe| probe.state == SnapshotState::Pending);
        match (member.finished_probes().next_back(), pending) {
            (Some(_), _) if !watched.lags(member) => (
                Obstacle::OtherMembers,
                Action::wait(format!("{} has no quorum yet", watched.name)),
            ),
            (Some(last), None) => (Obstacle::NoLeader, self.behind(watched, member, last)),
            (Some(last), Some(_)) if member.had_time_for_a_leader() => {
                (Obstacle::NoLeader, self.behind(watched, member, last))
            }
            (_, Some(pending)) => (Obstacle::ProbePending, copying(pending)),
            (None, None) => (Obstacle::ProbePending, Action::wait("EC2 takes a probe")),
        }
    }

    /// Whether probes show that a restored etcd cluster gets no leader, although its members have
    /// had their volumes for long enough. Only then may other data help.
    pub(super) fn finds_no_leader(self) -> bool {
        let has_no_leader = |watched: &Watched<'_>| {
            let mut with_volumes = watched
                .members
                .iter()
                .filter(|member| member.volume.is_some());
            let is_waiting =
                watched.is_restored && watched.baseline.is_some() && watched.quorum.is_none();
            is_waiting
                && with_volumes
                    .all(|member| !watched.lags(member) || member.had_time_for_a_leader())
        };
        self.watch().is_ok_and(|all| all.iter().any(has_no_leader))
    }

    fn behind(
        self,
        watched: &Watched<'_>,
        member: &WatchedMember<'_>,
        (probe, read): &(&Snapshot, Option<Position>),
    ) -> Action {
        let who = format!("member {} of {}", member.name, watched.name);
        let why = match read {
            Some(position)
                if watched
                    .baseline
                    .as_ref()
                    .is_some_and(|it| it.is_foreign(position)) =>
            {
                format!("{who} has another etcd on its volume")
            }
            Some(position) if !position.can_start => {
                let help = text!["Read docs/restore.md#etcd-manager-does-not-start-etcd"];
                let why = text![
                    "etcd-manager cannot start {who}, because its `state` or its keys are empty \
                     or damaged"
                ];
                return Action::Wait {
                    why,
                    help: Some(help),
                };
            }
            Some(_) if watched.quorum.is_some() => format!("{who} has not joined the others"),
            Some(_) => format!("{who} has seen no leader"),
            None => {
                let reason = self
                    .observed
                    .found
                    .get(&probe.id)
                    .and_then(|found| found.reason.as_ref())
                    .or(probe.state_message.as_ref());
                format!(
                    "the probe of {who} shows no etcd: {}",
                    printable::sentence(reason.map_or("it has failed", String::as_str))
                )
            }
        };
        Action::Wait {
            why: why.into(),
            help: Some(text![
                "Read its node's log of etcd \
                 (docs/restore.md#if-the-members-do-not-become-healthy)"
            ]),
        }
    }
}

fn copying(probe: &Snapshot) -> Action {
    let help = text![
        "AWS promises no time for that, and etcd may be running already: try `kubectl get nodes`"
    ];
    Action::Wait {
        why: format!("EBS copies the probe {}", probe.id).into(),
        help: Some(help),
    }
}

impl<'a> WatchedMember<'a> {
    /// The probes that have completed or failed, the oldest first.
    fn finished_probes(
        &self,
    ) -> impl DoubleEndedIterator<Item = &(&'a Snapshot, Option<Position>)> {
        self.probes
            .iter()
            .filter(|(probe, _)| probe.state != SnapshotState::Pending)
    }

    /// Whether its last completed probe was taken so late that a sound member would have had a
    /// leader.
    fn had_time_for_a_leader(&self) -> bool {
        let Some(attached) = self.volume.and_then(|volume| volume.attached_since) else {
            return false;
        };
        let last = self
            .finished_probes()
            .rfind(|(probe, _)| probe.state == SnapshotState::Completed);
        last.is_some_and(|(probe, _)| probe.started.duration_since(attached) >= LEADER_WITHIN)
    }
}

impl Watched<'_> {
    fn waits_for(&self, member: &WatchedMember<'_>) -> bool {
        let is_given_up = member.is_hopeless && self.quorum.is_some();
        self.baseline.is_some() && !self.has_joined(member) && !is_given_up
    }

    /// How far a new leader has written to the member's log.
    fn end_of(&self, member: &WatchedMember<'_>) -> Option<LogEnd> {
        let baseline = self.baseline.as_ref()?;
        member
            .probes
            .iter()
            .filter_map(|(probe, read)| baseline.advanced(&probe.volume, read.as_ref()?))
            .max()
    }

    fn has_joined(&self, member: &WatchedMember<'_>) -> bool {
        self.quorum.is_some() && self.end_of(member) >= self.quorum
    }

    /// Whether another probe of the member could show more.
    fn lags(&self, member: &WatchedMember<'_>) -> bool {
        let term = |member: &WatchedMember<'_>| self.end_of(member).map(|end| end.term);
        if self.quorum.is_some() {
            return !self.has_joined(member);
        }
        term(member).is_none() || term(member) < self.members.iter().filter_map(term).max()
    }

    /// When the probes were taken that show a quorum, if there are some.
    pub(super) fn quorum_at(&self) -> Option<Timestamp> {
        let (end, baseline) = self.quorum.zip(self.baseline.as_ref())?;
        let first = |member: &WatchedMember<'_>| {
            let shows = |(probe, read): &&(&Snapshot, Option<Position>)| {
                read.as_ref()
                    .and_then(|it| baseline.advanced(&probe.volume, it))
                    >= Some(end)
            };
            member
                .probes
                .iter()
                .find(shows)
                .map(|(probe, _)| probe.started)
        };
        let mut times: Vec<Timestamp> = self.members.iter().filter_map(first).collect();
        times.sort_unstable();
        times.get(quorum(self.members.len()) - 1).copied()
    }

    /// The members that no probe has shown to run, each as `<etcd cluster>/<member>`.
    pub(super) fn unproven(&self) -> impl Iterator<Item = String> {
        self.members
            .iter()
            .filter(|member| !self.has_joined(member))
            .map(|member| format!("{}/{}", self.name, member.name))
    }
}
