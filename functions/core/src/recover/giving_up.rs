//! What a run does after it has given up. It must not leave nodes stopped that could run.
//!
//! Until the mark `Cut` of its direction, a run has changed no tag. So the members can start again
//! on the volumes that they had, without waiting for the node or the volume that the run has waited
//! for in vain.

use jiff::Timestamp;

use super::action::{Action, Due, Next, Phase};
use super::course::{Course, Job};
use super::nodes::Nodes;
use super::observed::{Observed, Settings};
use super::probe;
use super::versions::Versions;
use super::way_back::Initiator;
use crate::contract::recover::Way;
use crate::model::ec2::volume::VolumeState;
use crate::model::recovery::history::{self, Contradiction};
use crate::model::recovery::record::{Mark, Record};
use crate::text;

/// Decides the next action of a run that has given up. It is `Done` at once if the run has left no
/// node stopped, or if tags have changed since the nodes ran. A `Stop` says why the nodes have to
/// stay down.
#[must_use]
pub fn after_giving_up(
    observed: &Observed,
    job: &Job,
    settings: &Settings,
    now: Timestamp,
) -> Next {
    let records = observed.records();
    let Some(record) = records.iter().find(|record| record.id == job.id) else {
        return Next {
            phase: Phase::GiveBack,
            action: Action::Done,
        };
    };
    let going_back = Job {
        way: Way::Back,
        ..job.clone()
    };
    let course = Course {
        observed,
        record,
        job: &going_back,
        settings,
        now,
    };
    let is_stopping_nodes =
        record.has(Mark::Down) && !record.has(Mark::Cut) && !record.has(Mark::Ended);
    let due = match (job.way, &record.undo) {
        (Way::Forward, None) if is_stopping_nodes => course.withdraw(),
        (Way::Forward, Some(undo)) if undo.automatic && !record.has(Mark::Ended) => {
            course.due(&records, course.is_overdue(Phase::GiveBack))
        }
        (Way::Forward, Some(_)) => course.leave_to_the_undo(&records),
        (Way::Back, Some(_)) if is_stopping_nodes => course.restart_the_restored_members(),
        _ => Ok(()),
    };
    course.next(Phase::GiveBack, due)
}

impl Course<'_> {
    /// Begins the undo of a recovery. It is written to the record, so that no other operator goes
    /// on with the recovery.
    fn withdraw(self) -> Due {
        let Self {
            observed, record, ..
        } = self;
        if let Some(Contradiction::Overtaken(why)) = record.contradiction(&observed.volumes) {
            return Err(Action::stop(why));
        }
        if !self.volumes().are_as_found() {
            return Err(Action::stop(
                "somebody has given a member its new volume, so a node may run restored data",
            ));
        }
        let mut lost = record.without_old_quorum(&observed.volumes);
        let live = observed.with_volumes();
        lost.extend(live.iter().filter(|name| {
            !observed.has_quorum(name, |volume| volume.state != VolumeState::Error)
        }));
        if let Some(name) = lost.first() {
            return Err(Action::stop(text![
                "too few members of {name} have their old volumes for a quorum"
            ]));
        }
        self.begin_undo(Initiator::Run)
    }

    /// An undo before the cut takes only seconds. A run that did not see it in time may have set
    /// the groups to 0 again, after the undo had given them their sizes. Nobody else would repair
    /// that.
    fn leave_to_the_undo(self, records: &[Record]) -> Due {
        let record = self.record;
        let is_overtaken = history::open(records).is_some_and(|open| open.id != record.id);
        let may_start = record.has(Mark::Proven) || self.volumes().are_as_found();
        if is_overtaken || !may_start || !record.has_come_to_the_nodes() {
            return Ok(());
        }
        let resizing = self.nodes().start();
        if resizing.is_err() {
            self.check_stores()?;
        }
        resizing
    }

    /// An undo that cannot stop all nodes lets the others run on the restored volumes again. Its
    /// record stays open, and a later run waits for the slow node before it stops any other.
    fn restart_the_restored_members(self) -> Due {
        let Self {
            observed, record, ..
        } = self;
        if record.when(Way::Forward, Mark::Started).is_none() {
            // The cut-over of the recovery is half done, so the members would find volumes of both
            // generations.
            return Ok(());
        }
        if let Some(Contradiction::Overtaken(why)) = record.contradiction(&observed.volumes) {
            return Err(Action::stop(why));
        }
        // The stores must fit the restored data, and not those that the undo was checked for.
        let forward = Record {
            undo: None,
            ..record.clone()
        };
        probe::read(
            observed,
            Versions {
                observed,
                record: &forward,
            }
            .to_read(),
        )?;
        Course {
            record: &forward,
            ..self
        }
        .check_stores()?;
        self.volumes().keep_old_ones_retired()?;
        if record.when(Way::Forward, Mark::Quorum).is_some() {
            self.volumes().tag(2)?;
            return self.nodes().put_back_as_found();
        }
        // The undo's record has the sizes from before the recovery then, which may have started
        // groups that were at 0.
        Nodes {
            observed,
            record: &forward,
        }
        .start()
    }
}
