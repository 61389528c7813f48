//! The course of a recovery and of its undo: from what is observed and the record to the next action.

use jiff::{SignedDuration, Timestamp};

use super::action::{Action, Call, Due, Next, Phase, call_all, stop_if, try_all};
use super::health::{Health, Watched};
use super::history::{self, Contradiction, LAG};
use super::nodes::{self, Nodes};
use super::observed::{Observed, Settings};
use super::probe::{self, Probes, Taken};
use super::record::{Entry, Mark, Record, Undo};
use super::store;
use super::volumes::Volumes;
use crate::contract::error::Refusal;
use crate::contract::recover::Way;
use crate::ec2::slot::Slot;
use crate::raft::quorum;
use crate::restore::RestoreId;
use crate::snapshot::SnapshotState;
use crate::text;

/// How long a phase waits. A lifecycle hook and a load balancer can hold a node for ten minutes, and a new one needs about
/// five to start etcd.
const PATIENCE: SignedDuration = SignedDuration::from_mins(20);
/// A probe of an undo that never began counts for this long. Somebody may have used the old volume since.
const BASELINE_HOLDS: SignedDuration = SignedDuration::from_hours(1);

/// What one run works on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Job {
    /// The recovery.
    pub id: RestoreId,
    /// The direction that the operator has confirmed.
    pub way: Way,
    /// When she did.
    pub since: Timestamp,
    /// The phase in which this run is, and since when. Each run waits anew.
    pub phase: Option<(Phase, Timestamp)>,
}

/// Decides the next action.
#[must_use]
pub fn next(observed: &Observed, job: &Job, settings: &Settings, now: Timestamp) -> Next {
    let records = observed.records();
    let Some(record) = records.iter().find(|record| record.id == job.id) else {
        let is_late = now.duration_since(job.since) <= LAG;
        let gone =
            || Action::stop("its record is gone: somebody has deleted or changed a snapshot of the recovery point");
        let action = if is_late { Action::wait("EC2 does not show the record yet") } else { gone() };
        return Next { phase: Phase::Prepare, action };
    };
    let course = Course { observed, record, job, settings, now };
    let phase = course.phase();
    let is_overdue = job.phase.is_some_and(|(known, since)| known == phase && now.duration_since(since) > PATIENCE);
    let action = match course.due(&records, is_overdue) {
        Ok(()) => Action::Done,
        Err(Action::Wait { why, help }) if is_overdue => {
            Action::stop(text![format!("after {} minutes, ", PATIENCE.as_mins()), why].and(help))
        }
        Err(action) => action,
    };
    Next { phase, action }
}

#[derive(Clone, Copy)]
struct Course<'a> {
    observed: &'a Observed,
    record: &'a Record,
    job: &'a Job,
    settings: &'a Settings,
    now: Timestamp,
}

impl<'a> Course<'a> {
    fn phase(self) -> Phase {
        let phases = [
            (Mark::Proven, Phase::CleanUp),
            (Mark::Quorum, Phase::Join),
            (Mark::Started, Phase::Start),
            (Mark::Cut, Phase::CutOver),
            (Mark::Down, Phase::Stop),
        ];
        let reached = phases.into_iter().find(|(mark, _)| self.record.when(self.job.way, *mark).is_some());
        reached.map_or(Phase::Prepare, |(_, phase)| phase)
    }

    fn due(self, records: &[Record], is_overdue: bool) -> Due {
        let record = self.record;
        match (self.job.way, record.way()) {
            (Way::Forward, Way::Back) => return Err(Action::stop("somebody has begun to undo this recovery")),
            (Way::Back, Way::Forward) => return self.begin_undo(),
            _ => {}
        }
        self.be_the_only_one(records)?;
        if record.has(Mark::Proven) {
            // A second operator may have taken a probe after the end. By then, a later recovery may need its own.
            if history::open(records).is_none_or(|open| open.id == record.id) {
                call_all(probe::all(self.observed).into_iter().map(Call::Delete))?;
            }
            return self.mark(Mark::Ended);
        }
        self.agree_with_the_volumes()?;
        self.volumes().withdraw_strays()?;
        match &record.undo {
            None => self.forward()?,
            Some(undo) => self.back(undo)?,
        }
        self.prove(is_overdue)
    }

    /// Each operator writes her record before she looks for others, so at least one of two sees the other.
    fn be_the_only_one(self, records: &[Record]) -> Due {
        let record = self.record;
        if let Some(winner) = history::open(records) {
            let others = records.iter().filter(|other| other.id != winner.id && !other.has(Mark::Ended));
            call_all(others.map(|other| other.write_mark(Mark::Ended, self.now, &[])))?;
        }
        if !record.is_given_up() {
            return Ok(());
        }
        self.volumes().withdraw_strays()?;
        let is_twin = |other: &&Record| {
            let is_as_old = record.began().duration_since(other.began()) < PATIENCE;
            other.restores_the_same(record) && other.way() == self.job.way && !other.is_given_up() && is_as_old
        };
        Err(match history::last(records).filter(is_twin) {
            Some(twin) => Action::Adopt(twin.id.clone()),
            None => Action::stop("somebody has begun another recovery of this cluster, so this one was given up"),
        })
    }

    fn agree_with_the_volumes(self) -> Due {
        let Self { observed, record, job, now, .. } = self;
        if record.is_newer_than(&observed.volumes, job.since, now) {
            return Err(Action::wait("EC2 does not list all new volumes yet"));
        }
        stop_if(
            record
                .contradiction(&observed.volumes)
                .map(|(Contradiction::Gone(why) | Contradiction::Overtaken(why))| why),
        )
    }

    fn forward(self) -> Due {
        let (record, volumes) = (self.record, self.volumes());
        volumes.untouched()?;
        if !record.has(Mark::Down) {
            volumes.keep_survivors()?;
            volumes.make()?;
            return self.go_down(volumes.to_ask()?);
        }
        let may_start = record.has(Mark::Started) || (record.has(Mark::Cut) && volumes.is_cut_over());
        if !may_start {
            // kops and Terraform start the nodes again, so this comes before each change of tags.
            self.nodes().stop()?;
            self.mark(Mark::Cut)?;
            volumes.retire_the_others()?;
        }
        volumes.keep_old_ones_retired()?;
        volumes.tag(1)?;
        if record.has(Mark::Quorum) {
            return volumes.tag(2);
        }
        self.start()
    }

    /// Reads the old volumes before anything else changes: if etcd cannot run on them, the restored one must go on.
    fn begin_undo(self) -> Due {
        let Self { observed, record, job, settings, now } = self;
        let is_too_late = !record.can_be_undone(&observed.volumes);
        stop_if(
            is_too_late.then_some("etcd runs on the new volumes by now, and too few old ones are left for an undo"),
        )?;
        let returns = record.has_old_quorum(&observed.volumes);
        let before = Probes { observed, record, way: Way::Back, taken: Taken::Before };
        let since = job.since.checked_sub(BASELINE_HOLDS).unwrap_or(job.since);
        let retired: Vec<_> = self.volumes().old_ones().filter(|(_, old)| returns && old.is_retired()).collect();
        let unprobed = retired.iter().filter(|(_, old)| before.of(&old.id, since).is_empty());
        call_all(unprobed.map(|(_, old)| Call::Snapshot(before.new_one(&old.id, settings))))?;
        let probes: Vec<_> =
            retired.iter().filter_map(|(entry, old)| Some((entry, before.of(&old.id, since).pop()?))).collect();
        if let Some((_, probe)) = probes.iter().find(|(_, probe)| probe.state == SnapshotState::Pending) {
            return Err(Action::wait(format!("EBS copies the probe {}", probe.id)));
        }
        probe::read(observed, probes.iter().map(|(_, probe)| *probe))?;
        for name in record.intent.etcd.keys().filter(|_| returns) {
            let entries = record.entries_of(name);
            let is_sound = |entry: &&Entry<'_>| {
                let mut own = probes.iter().filter(|(of, _)| of.lineage == entry.lineage);
                entry.old.iter().any(|old| observed.volume(old).is_some())
                    && own.all(|(_, probe)| observed.position(&probe.id).is_some())
            };
            if entries.iter().filter(is_sound).count() < quorum(entries.len()) {
                let why =
                    text!["too few of the old volumes of {name} have an etcd that could start, so nothing was undone"];
                return Err(Action::Stop(why, probes.iter().map(|(_, probe)| probe.id.clone()).collect()));
            }
        }
        let undo = Undo { at: Slot::at(now).time(), returns, sizes: nodes::sizes(observed, Some(record)) };
        Err(Action::call(record.write_undo(&undo)))
    }

    fn back(self, undo: &Undo) -> Due {
        let (record, volumes) = (self.record, self.volumes());
        if !record.has_come_to_the_nodes() && !volumes.is_any_new_one_live() {
            volumes.cut_back()?;
            return self.mark(Mark::Proven);
        }
        if !record.has(Mark::Down) {
            return self.go_down(volumes.give_backs()?.into_iter().take(1).map(Call::Retag).collect());
        }
        let may_start = record.has(Mark::Started) || (record.has(Mark::Cut) && volumes.is_cut_back());
        if !may_start {
            self.nodes().stop()?;
            self.mark(Mark::Cut)?;
            volumes.cut_back()?;
        }
        if !record.has(Mark::Quorum) {
            self.start()?;
        }
        if undo.returns { Ok(()) } else { self.mark(Mark::Proven) }
    }

    /// The last checks before the API goes down.
    fn go_down(self, mut asked: Vec<Call>) -> Due {
        let Self { observed, record, settings, now, .. } = self;
        self.check_stores()?;
        stop_if(self.nodes().cannot_stop())?;
        let after = Probes { observed, record, way: record.way(), taken: Taken::After };
        let volume = record.volumes().filter_map(|id| observed.volume(id)).find(|volume| !volume.is_retired());
        asked.extend(volume.map(|volume| Call::Snapshot(after.new_one(&volume.id, settings))));
        Err(Action::Call { asked, optional: Vec::new(), needed: vec![record.write_mark(Mark::Down, now, &[])] })
    }

    fn start(self) -> Due {
        if !self.record.has(Mark::Started) {
            if self.record.undo.as_ref().is_none_or(|undo| undo.returns) {
                try_all(self.health().to_take_before())?;
            }
            self.check_stores()?;
            self.mark(Mark::Started)?;
        }
        self.nodes().start()
    }

    fn check_stores(self) -> Due {
        let Self { observed, record, .. } = self;
        if record.way() == Way::Forward {
            probe::read(observed, record.entries().filter_map(|entry| observed.snapshot(entry.snapshot)))?;
        }
        stop_if(Refusal::all(&store::refusals(observed, record, record.way())).map(|refusal| refusal.message))
    }

    /// An etcd cluster that was not restored may have been broken before, so it keeps no recovery from ending.
    fn prove(self, is_overdue: bool) -> Due {
        let (record, health) = (self.record, self.health());
        let all = health.watch()?;
        let restored = || all.iter().filter(|watched| watched.is_restored);
        if !record.has(Mark::Quorum) {
            let times: Option<Vec<Timestamp>> = restored().map(Watched::quorum_at).collect();
            if let Some(at) = times.and_then(|times| times.into_iter().max()) {
                return Err(Action::call(record.write_mark(Mark::Quorum, at, &[])));
            }
            health.probe(&all)?;
            health.waits(restored()).map_or(Ok(()), Err)?;
            // An undo has no second stage that would need the proof.
            let is_needed = record.way() == Way::Forward;
            stop_if(is_needed.then_some("no quorum can be proven, because snapshots of the recovery point are gone"))?;
        }
        health.probe(&all)?;
        health.waits(all.iter().filter(|watched| watched.is_restored || !is_overdue)).map_or(Ok(()), Err)?;
        let unproven: Vec<String> = all.iter().flat_map(Watched::unproven).collect();
        Err(Action::call(record.write_mark(Mark::Proven, self.now, &unproven)))
    }

    /// Writing the mark is due, unless the record has it.
    fn mark(self, mark: Mark) -> Due {
        call_all((!self.record.has(mark)).then(|| self.record.write_mark(mark, self.now, &[])))
    }

    fn nodes(self) -> Nodes<'a> {
        Nodes { observed: self.observed, record: self.record }
    }

    fn volumes(self) -> Volumes<'a> {
        Volumes { observed: self.observed, record: self.record, settings: self.settings, now: self.now }
    }

    fn health(self) -> Health<'a> {
        Health { observed: self.observed, record: self.record, settings: self.settings, now: self.now }
    }
}
