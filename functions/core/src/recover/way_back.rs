//! The course of an undo.

use jiff::SignedDuration;

use super::action::{Action, Call, Due, try_all};
use super::course::Course;
use super::probe::{self, Probes, Taken};
use super::versions::Versions;
use super::{nodes, store};
use crate::contract::recover::Way;
use crate::model::ec2::ids::SnapshotId;
use crate::model::ec2::slot::Slot;
use crate::model::raft::quorum;
use crate::model::recovery::record::{Entry, Mark, Undo};
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::text;

/// A probe of an undo that never began counts for this long. Somebody may have used the old volume
/// since.
const BASELINE_HOLDS: SignedDuration = SignedDuration::from_hours(1);

/// How long an undo waits for its probes while the recovery keeps the nodes down.
const WAIT_WHILE_DOWN: SignedDuration = SignedDuration::from_mins(5);

/// Who begins an undo.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Initiator {
    Operator,
    /// A run that has to give up.
    Run,
}

/// An old volume that an undo reads before it begins.
struct Probed<'a> {
    entry: Entry<'a>,
    /// `None` if EC2 took no snapshot of it.
    probe: Option<&'a Snapshot>,
}

impl<'a> Course<'a> {
    /// Checks the old volumes and the stores before anything changes: if etcd cannot run on the old
    /// volumes, the restored one must go on.
    pub(super) fn begin_undo(self, initiator: Initiator) -> Due {
        let Self {
            observed,
            record,
            now,
            ..
        } = self;
        if !record.can_be_undone(&observed.volumes) {
            return Err(Action::stop(
                "etcd runs on the new volumes by now, and too few old ones are left for an undo",
            ));
        }
        let undo = Undo {
            at: Slot::at(now).time(),
            returns: record.has_old_quorum(&observed.volumes),
            automatic: initiator == Initiator::Run,
            sizes: nodes::sizes(observed, Some(record)),
        };
        if self.nodes().are_touched_by_an_undo(self.volumes()) {
            if undo.returns {
                self.check_old_volumes()?;
            }
            let undone = record.undone_by(undo.clone());
            let versions = Versions {
                observed,
                record: &undone,
            };
            probe::read(observed, versions.to_read())?;
            versions.find_out(self.settings)?;
            let refusals = store::refusals(observed, &undone);
            if !refusals.is_empty() {
                return Err(Action::Refuse(refusals, self.probes_of_the_undo()));
            }
        }
        Err(Action::call(record.write_undo(&undo)))
    }

    /// Goes on as soon as a quorum of each etcd cluster's old volumes is known to be sound, because
    /// a probe in a zone that is down may never complete.
    fn check_old_volumes(self) -> Due {
        let Self {
            observed,
            record,
            job,
            now,
            ..
        } = self;
        let probed = self.probe_old_volumes()?;
        probe::read(observed, probed.iter().filter_map(|one| one.probe))?;

        let shows_an_etcd = |one: &Probed<'_>| {
            one.probe
                .and_then(|probe| observed.position(&probe.id))
                .is_some_and(|position| position.can_start)
        };
        let is_sound = |entry: &&Entry<'_>| {
            let exists = entry.old.iter().any(|old| observed.volume(old).is_some());
            exists
                && probed
                    .iter()
                    .filter(|one| one.entry.lineage == entry.lineage)
                    .all(shows_an_etcd)
        };
        for name in record.intent.etcd.keys() {
            let entries = record.entries_of(name);
            if entries.iter().filter(is_sound).count() >= quorum(entries.len()) {
                continue;
            }
            let mut own = probed
                .iter()
                .filter(|one| one.entry.lineage.etcd_cluster.name == *name);
            let is_pending = |probe: &&Snapshot| probe.state == SnapshotState::Pending;
            let pending = own.clone().filter_map(|one| one.probe).find(is_pending);
            let are_all_read = own.all(|one| {
                one.probe
                    .is_some_and(|probe| probe.state == SnapshotState::Completed)
            });
            // No restored etcd is at stake then, so unchecked volumes are better than nodes that
            // stay down.
            let is_down = !record.has(Mark::Quorum) && self.nodes().are_kept_down();
            let has_waited_enough =
                pending.is_none() || now.duration_since(job.since) > WAIT_WHILE_DOWN;
            if is_down && !are_all_read && has_waited_enough {
                continue;
            }
            if let Some(pending) = pending {
                return Err(Action::wait(format!("EBS copies the probe {}", pending.id)));
            }
            let why = if are_all_read {
                text![
                    "too few of the old volumes of {name} have an etcd that could start, so \
                     nothing was undone"
                ]
            } else {
                text![
                    "EC2 took snapshots of too few old volumes of {name} to check them, so \
                     nothing was undone"
                ]
            };
            return Err(Action::Stop(why, self.probes_of_the_undo()));
        }
        Ok(())
    }

    /// What an undo that does not begin has to delete. The recovery's own probes stay, because it
    /// may go on.
    fn probes_of_the_undo(self) -> Vec<SnapshotId> {
        probe::all_of(self.observed, self.record, Way::Back)
    }

    /// Takes a probe of each retired old volume. Anything may have happened to those.
    fn probe_old_volumes(self) -> Due<Vec<Probed<'a>>> {
        let Self {
            observed,
            record,
            job,
            settings,
            ..
        } = self;
        let before = Probes {
            observed,
            record,
            way: Way::Back,
            taken: Taken::Before,
        };
        let since = job.since.checked_sub(BASELINE_HOLDS).unwrap_or(job.since);
        let (mut probed, mut due) = (Vec::new(), Vec::new());
        for (entry, old) in self.volumes().old_ones() {
            if !old.is_retired() {
                continue;
            }
            let probe = before.of(&old.id, since).pop();
            if probe.is_none() && !observed.not_snapshotted.contains(&old.id) {
                due.push(Call::Snapshot(before.new_one(&old.id, settings)));
            }
            probed.push(Probed { entry, probe });
        }
        try_all(due)?;
        Ok(probed)
    }

    pub(super) fn back(self, undo: &Undo) -> Due {
        let (record, volumes) = (self.record, self.volumes());
        if volumes.are_as_found() {
            // An old node that is still there can only meet members of its own generation, so
            // nobody waits for it.
            if record.has_come_to_the_nodes() {
                self.check_stores()?;
                self.nodes().start()?;
            }
            volumes.cut_back()?;
            return self.mark(Mark::Proven);
        }
        if !record.has(Mark::Down) {
            return self.go_down(
                volumes
                    .give_backs()?
                    .into_iter()
                    .take(1)
                    .map(Call::Retag)
                    .collect(),
            );
        }
        let may_start =
            record.has(Mark::Started) || (record.has(Mark::Cut) && volumes.is_cut_back());
        if !may_start {
            // Any node may run restored data, so all of them must have ended.
            self.nodes().stop()?;
            self.mark(Mark::Cut)?;
            volumes.cut_back()?;
        }
        if !record.has(Mark::Quorum) {
            self.start()?;
        }
        if undo.returns {
            Ok(())
        } else {
            self.mark(Mark::Proven)
        }
    }
}
