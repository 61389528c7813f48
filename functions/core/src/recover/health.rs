//! Probes the members after the nodes have started, and says what each one is waited for.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use super::action::{Action, Call, Due, call_all};
use super::nodes::Nodes;
use super::observed::{Observed, Settings};
use super::probe::{self, Probes, Taken};
use super::proof::Baseline;
use super::record::{Mark, Record};
use crate::contract::recover::Way;
use crate::ec2::ids::{EtcdCluster, Member, VolumeId};
use crate::ec2::printable;
use crate::ec2::volume::Volume;
use crate::raft::{LogEnd, Position, quorum};
use crate::restore::listed;
use crate::snapshot::{Snapshot, SnapshotState};
use crate::text;

/// EC2 takes no second snapshot of a volume sooner (`SnapshotCreationPerVolumeRateExceeded`).
const BETWEEN_PROBES: SignedDuration = SignedDuration::from_secs(15);

/// The etcd clusters of a recovery whose nodes have started.
#[derive(Clone, Copy)]
pub(super) struct Health<'a> {
    pub observed: &'a Observed,
    pub record: &'a Record,
    pub settings: &'a Settings,
    pub now: Timestamp,
}

/// What the probes show of one etcd cluster.
pub(super) struct Watched<'a> {
    pub name: EtcdCluster,
    pub is_restored: bool,
    /// `None` if nothing can be proven, because too little is known of the time before.
    baseline: Option<Baseline>,
    /// The probe that is being copied, if the baseline waits for one.
    unready: Option<&'a Snapshot>,
    members: Vec<WatchedMember<'a>>,
    quorum: Option<LogEnd>,
}

struct WatchedMember<'a> {
    name: Member,
    volume: Option<&'a Volume>,
    /// The oldest first, each with what was read in it.
    probes: Vec<(&'a Snapshot, Option<Position>)>,
}

/// The members of an etcd cluster, as its live volumes list them.
pub(super) fn members(observed: &Observed, name: &EtcdCluster) -> BTreeSet<Member> {
    observed.live(name).filter_map(|(volume, _)| listed(&volume.tags, &observed.id_of(name))).flatten().collect()
}

impl<'a> Health<'a> {
    fn probes(self, taken: Taken) -> Probes<'a> {
        Probes { observed: self.observed, record: self.record, way: self.record.way(), taken }
    }

    /// The live volumes whose logs nobody has read: all but those that come from the recovery point.
    fn unread(self, name: &EtcdCluster) -> Vec<&'a Volume> {
        let is_from_point = self.record.way() == Way::Forward && self.record.intent.etcd.contains_key(name);
        self.observed.live(name).map(|(volume, _)| volume).filter(|_| !is_from_point).collect()
    }

    /// The probes that must be taken before the nodes start. Nobody waits for them until then.
    pub(super) fn to_take_before(self) -> Vec<Call> {
        let Self { observed, record, settings, .. } = self;
        let before = self.probes(Taken::Before);
        let is_due = |volume: &&Volume| {
            before.of(&volume.id, record.id.planned()).is_empty() && !observed.not_snapshotted.contains(&volume.id)
        };
        let volumes = observed.with_volumes().into_iter().flat_map(|name| self.unread(&name));
        volumes.filter(is_due).map(|volume| Call::Snapshot(before.new_one(&volume.id, settings))).collect()
    }

    /// Reads what is new, and judges each etcd cluster.
    pub(super) fn watch(self) -> Due<Vec<Watched<'a>>> {
        let names: BTreeSet<EtcdCluster> =
            self.observed.with_volumes().into_iter().chain(self.record.intent.etcd.keys().cloned()).collect();
        names.into_iter().map(|name| self.watch_one(name)).collect()
    }

    fn watch_one(self, name: EtcdCluster) -> Due<Watched<'a>> {
        let Self { observed, record, .. } = self;
        let entries = record.entries_of(&name);
        let mut before: Vec<(&VolumeId, &Snapshot)> = Vec::new();
        if record.way() == Way::Forward {
            before.extend(entries.iter().filter_map(|entry| Some((entry.new?, observed.snapshot(entry.snapshot)?))));
        }
        for volume in self.unread(&name) {
            before.extend(
                self.probes(Taken::Before).of(&volume.id, record.id.planned()).pop().map(|probe| (&volume.id, probe)),
            );
        }
        let started = record.when(record.way(), Mark::Started).unwrap_or(self.now);
        let member = |member: Member| {
            let own = observed.live(&name).filter(|(_, of)| *of == member.as_str()).map(|(volume, _)| volume);
            let volume = own.max_by_key(|volume| volume.is_attached());
            let probes = volume.map(|volume| self.probes(Taken::After).of(&volume.id, started)).unwrap_or_default();
            let probes = probes.into_iter().map(|probe| (probe, observed.position(&probe.id))).collect();
            WatchedMember { name: member, volume, probes }
        };
        let names = if entries.is_empty() {
            members(observed, &name)
        } else {
            entries.iter().map(|entry| entry.lineage.member.clone()).collect()
        };
        let members: Vec<WatchedMember<'a>> = names.into_iter().map(member).collect();
        let after = members.iter().flat_map(|member| &member.probes).map(|(probe, _)| *probe);
        probe::read(observed, before.iter().map(|(_, snapshot)| *snapshot).chain(after))?;
        let unready =
            before.iter().map(|(_, snapshot)| *snapshot).find(|snapshot| snapshot.state == SnapshotState::Pending);
        let positions: BTreeMap<VolumeId, Position> = before
            .iter()
            .filter_map(|(volume, snapshot)| Some(((*volume).clone(), observed.position(&snapshot.id)?)))
            .collect();
        let baseline = Baseline::of(members.len(), &positions).filter(|_| unready.is_none());
        let read = members
            .iter()
            .flat_map(|member| &member.probes)
            .filter_map(|(probe, position)| Some((&probe.volume, position.as_ref()?)));
        let quorum = baseline.as_ref().and_then(|baseline| baseline.quorum(read));
        Ok(Watched { name, is_restored: !entries.is_empty(), baseline, unready, members, quorum })
    }

    /// Probes the members that are not proven, and deletes the probes that have shown nothing.
    pub(super) fn probe(self, all: &[Watched<'a>]) -> Due {
        let mut calls = Vec::new();
        for (watched, baseline) in all.iter().filter_map(|watched| Some((watched, watched.baseline.as_ref()?))) {
            for member in &watched.members {
                let Some(volume) = member.volume.filter(|volume| volume.attached_since.is_some()) else { continue };
                let is_recent = |(probe, _): &(&Snapshot, _)| {
                    probe.state == SnapshotState::Pending || self.now.duration_since(probe.started) < BETWEEN_PROBES
                };
                if watched.lags(member) && !member.probes.last().is_some_and(is_recent) {
                    calls.push(Call::Snapshot(self.probes(Taken::After).new_one(&volume.id, self.settings)));
                }
                let earlier =
                    member.probes.iter().rev().skip(1).filter(|(probe, _)| probe.state != SnapshotState::Pending);
                let useless = earlier
                    .filter(|(_, read)| read.as_ref().and_then(|it| baseline.advanced(&volume.id, it)).is_none());
                calls.extend(useless.map(|(probe, _)| Call::Delete(probe.id.clone())));
            }
        }
        call_all(calls)
    }

    /// What is waited for, if anything. Whatever is furthest from running comes first.
    pub(super) fn waits<'w>(self, all: impl Iterator<Item = &'w Watched<'a>>) -> Option<Action>
    where
        'a: 'w,
    {
        let mut waits = Vec::new();
        for watched in all {
            waits.extend(watched.unready.map(|probe| (2, copying(probe))));
            for member in
                watched.members.iter().filter(|member| watched.baseline.is_some() && !watched.has_joined(member))
            {
                let Some(volume) = member.volume else { continue };
                let nodes = Nodes { observed: self.observed, record: self.record };
                waits.push(match member.probes.iter().rfind(|(probe, _)| probe.state != SnapshotState::Pending) {
                    _ if volume.attached_since.is_none() => (0, nodes.not_attached(volume)),
                    Some(last) if watched.lags(member) => (1, self.behind(watched, member, last)),
                    Some(_) => (3, Action::wait(format!("{} has no quorum yet", watched.name))),
                    None => (
                        2,
                        member
                            .probes
                            .last()
                            .map_or_else(|| Action::wait("EC2 takes a probe"), |(probe, _)| copying(probe)),
                    ),
                });
            }
        }
        waits.into_iter().min_by_key(|(nearness, _)| *nearness).map(|(_, wait)| wait)
    }

    fn behind(
        self,
        watched: &Watched<'_>,
        member: &WatchedMember<'_>,
        (probe, read): &(&Snapshot, Option<Position>),
    ) -> Action {
        let who = format!("member {} of {}", member.name, watched.name);
        let why = match read {
            Some(position) if watched.baseline.as_ref().is_some_and(|it| it.is_foreign(position)) => {
                format!("{who} has another etcd on its volume")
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
            help: Some(text!["Read its node's log of etcd (docs/restore.md#if-the-members-do-not-become-healthy)"]),
        }
    }
}

fn copying(probe: &Snapshot) -> Action {
    Action::wait(format!("EBS copies the probe {}", probe.id))
}

impl Watched<'_> {
    /// How far a new leader has written to the member's log.
    fn end_of(&self, member: &WatchedMember<'_>) -> Option<LogEnd> {
        let baseline = self.baseline.as_ref()?;
        member.probes.iter().filter_map(|(probe, read)| baseline.advanced(&probe.volume, read.as_ref()?)).max()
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
                read.as_ref().and_then(|it| baseline.advanced(&probe.volume, it)) >= Some(end)
            };
            member.probes.iter().find(shows).map(|(probe, _)| probe.started)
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
