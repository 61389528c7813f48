//! The course of a recovery: from what is observed and the record to the next action.

use jiff::{SignedDuration, Timestamp};

use super::action::{Action, Call, Due, Next, Phase, call_all, stop_if, try_all};
use super::health::{Health, Watched};
use super::nodes::Nodes;
use super::observed::{Observed, Settings};
use super::probe::{self, Probes, Taken};
use super::versions::Versions;
use super::volumes::Volumes;
use super::way_back::Initiator;
use super::{outage, store};
use crate::contract::error::Refusal;
use crate::contract::recover::Way;
use crate::model::recovery::history::{self, Contradiction, LAG};
use crate::model::recovery::record::{Mark, Record};
use crate::model::restore_marks::id::RestoreId;
use crate::text;

/// How long a phase waits. A lifecycle hook and a load balancer can hold a node for ten minutes,
/// and a new one needs about five to start etcd.
const PATIENCE: SignedDuration = SignedDuration::from_mins(20);
/// When the same wait has lasted this long, the operator is shown what may help.
pub const HELP_AFTER: SignedDuration = SignedDuration::from_mins(5);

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
        let gone = || {
            Action::stop(
                "its record is gone: somebody has deleted or changed a snapshot of the recovery \
                 point",
            )
        };
        let action = if is_late {
            Action::wait("EC2 does not show the record yet")
        } else {
            gone()
        };
        return Next {
            phase: Phase::Prepare,
            action,
        };
    };
    let course = Course {
        observed,
        record,
        job,
        settings,
        now,
    };
    let phase = course.phase();
    course.next(phase, course.due(&records, course.is_overdue(phase)))
}

/// One decision of a run.
#[derive(Clone, Copy)]
pub(super) struct Course<'a> {
    pub observed: &'a Observed,
    pub record: &'a Record,
    pub job: &'a Job,
    pub settings: &'a Settings,
    pub now: Timestamp,
}

impl<'a> Course<'a> {
    /// What is due, as the next action. A wait that has lasted too long becomes a stop.
    pub(super) fn next(self, phase: Phase, due: Due) -> Next {
        let action = match due {
            Ok(()) => Action::Done,
            Err(Action::Wait { why, help }) if self.is_overdue(phase) => Action::stop(
                text![format!("after {} minutes, ", PATIENCE.as_mins()), why].and(help),
            ),
            Err(action) => action,
        };
        Next { phase, action }
    }

    pub(super) fn is_overdue(self, phase: Phase) -> bool {
        self.job.phase.is_some_and(|(known, since)| {
            known == phase && self.now.duration_since(since) > PATIENCE
        })
    }

    fn phase(self) -> Phase {
        let phases = [
            (Mark::Proven, Phase::CleanUp),
            (Mark::Quorum, Phase::Join),
            (Mark::Started, Phase::Start),
            (Mark::Cut, Phase::CutOver),
            (Mark::Down, Phase::Stop),
        ];
        let reached = phases
            .into_iter()
            .find(|(mark, _)| self.record.when(self.job.way, *mark).is_some());
        reached.map_or(Phase::Prepare, |(_, phase)| phase)
    }

    pub(super) fn due(self, records: &[Record], is_overdue: bool) -> Due {
        let record = self.record;
        match (self.job.way, record.way()) {
            (Way::Forward, Way::Back) => {
                return Err(Action::stop("somebody has begun to undo this recovery"));
            }
            (Way::Back, Way::Forward) => return self.begin_undo(Initiator::Operator),
            _ => {}
        }
        self.be_the_only_one(records)?;
        if record.has(Mark::Proven) {
            // A second operator may have taken a probe after the end. By then, a later recovery may
            // need its own.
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

    /// Each operator writes her record before she looks for others, so at least one of two sees the
    /// other.
    fn be_the_only_one(self, records: &[Record]) -> Due {
        let record = self.record;
        if let Some(winner) = history::open(records) {
            let others = records
                .iter()
                .filter(|other| other.id != winner.id && !other.has(Mark::Ended));
            call_all(others.map(|other| other.write_mark(Mark::Ended, self.now, &[])))?;
        }
        if !record.is_given_up() {
            return Ok(());
        }
        self.volumes().withdraw_strays()?;
        let is_twin = |other: &&Record| {
            let is_as_old = record.began().duration_since(other.began()) < PATIENCE;
            other.restores_the_same(record)
                && other.way() == self.job.way
                && !other.is_given_up()
                && is_as_old
        };
        Err(match history::last(records).filter(is_twin) {
            Some(twin) => Action::Adopt(twin.id.clone()),
            None => Action::stop(
                "somebody has begun another recovery of this cluster, so this one was given up",
            ),
        })
    }

    fn agree_with_the_volumes(self) -> Due {
        let Self {
            observed,
            record,
            job,
            now,
            ..
        } = self;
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
            // The zone may have failed since the operator confirmed.
            stop_if(outage::described(self.observed))?;
            volumes.keep_survivors()?;
            Versions {
                observed: self.observed,
                record,
            }
            .find_out(self.settings)?;
            self.check_stores()?;
            volumes.make()?;
            return self.go_down(volumes.to_ask()?);
        }
        let may_start =
            record.has(Mark::Started) || (record.has(Mark::Cut) && volumes.is_cut_over());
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

    /// The last checks before the API goes down.
    pub(super) fn go_down(self, mut asked: Vec<Call>) -> Due {
        let Self {
            observed,
            record,
            settings,
            now,
            ..
        } = self;
        self.check_stores()?;
        stop_if(self.nodes().cannot_stop())?;
        let after = Probes {
            observed,
            record,
            way: record.way(),
            taken: Taken::After,
        };
        let volume = record
            .volumes()
            .filter_map(|id| observed.volume(id))
            .find(|volume| !volume.is_retired());
        asked.extend(volume.map(|volume| Call::Snapshot(after.new_one(&volume.id, settings))));
        Err(Action::Call {
            asked,
            optional: Vec::new(),
            needed: vec![record.write_mark(Mark::Down, now, &[])],
        })
    }

    pub(super) fn start(self) -> Due {
        if !self.record.has(Mark::Started) {
            if self.record.undo.as_ref().is_none_or(|undo| undo.returns) {
                try_all(self.health().to_take_before())?;
            }
            self.check_stores()?;
            self.mark(Mark::Started)?;
        }
        self.nodes().start()
    }

    pub(super) fn check_stores(self) -> Due {
        let Self {
            observed, record, ..
        } = self;
        stop_if(Refusal::all(&store::refusals(observed, record)).map(|refusal| refusal.message))
    }

    fn prove(self, is_overdue: bool) -> Due {
        let (record, health) = (self.record, self.health());
        let is_forward = record.way() == Way::Forward;
        let all = health.watch()?;
        let restored = || all.iter().filter(|watched| watched.is_restored);
        if !record.has(Mark::Quorum) {
            let times: Option<Vec<Timestamp>> = restored().map(Watched::quorum_at).collect();
            if let Some(at) = times.and_then(|times| times.into_iter().max()) {
                return Err(Action::call(record.write_mark(Mark::Quorum, at, &[])));
            }
            health.probe(&all)?;
            health.wait_for(restored())?;
            // An undo has no second stage that would need the proof.
            if is_forward {
                return Err(Action::stop(
                    "no quorum can be proven, because snapshots of the recovery point are gone",
                ));
            }
        }
        health.probe(&all)?;
        if !is_overdue {
            health.wait_for(all.iter())?;
        } else if is_forward {
            // Only restored members keep the record open. One that has kept its volume, or has got
            // it back, may have been broken before.
            health.wait_for(restored())?;
        }
        let unproven: Vec<String> = all.iter().flat_map(Watched::unproven).collect();
        Err(Action::call(record.write_mark(
            Mark::Proven,
            self.now,
            &unproven,
        )))
    }

    /// Writing the mark is due, unless the record has it.
    pub(super) fn mark(self, mark: Mark) -> Due {
        call_all((!self.record.has(mark)).then(|| self.record.write_mark(mark, self.now, &[])))
    }

    pub(super) fn nodes(self) -> Nodes<'a> {
        Nodes {
            observed: self.observed,
            record: self.record,
        }
    }

    pub(super) fn volumes(self) -> Volumes<'a> {
        Volumes {
            observed: self.observed,
            record: self.record,
            settings: self.settings,
            now: self.now,
        }
    }

    pub(super) fn health(self) -> Health<'a> {
        let Self {
            observed,
            record,
            job,
            settings,
            now,
        } = self;
        let waits_since = job.phase.map_or(now, |(_, since)| since);
        Health {
            observed,
            record,
            settings,
            waits_since,
            now,
        }
    }
}
