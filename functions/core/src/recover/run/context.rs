//! What one decision of a run depends on, and the steps that both directions have in common.

use etcd_backup_contract::error::Refusal;
use jiff::Timestamp;

use super::job::Job;
use crate::model::recovery::record::{Milestone, Record};
use crate::recover::action::{Action, AwsCall, Due};
use crate::recover::health::Watcher;
use crate::recover::nodes::ControlPlane;
use crate::recover::observed::{Observed, Settings};
use crate::recover::probes::{ProbeKind, Probes};
use crate::recover::stores::{self, Versions};
use crate::recover::volumes::Volumes;

/// A run at the moment of one decision.
#[derive(Clone, Copy)]
pub(crate) struct Run<'a> {
    pub observed: &'a Observed,
    /// The record of the job's recovery.
    pub record: &'a Record,
    pub job: &'a Job,
    pub settings: &'a Settings,
    pub now: Timestamp,
}

impl<'a> Run<'a> {
    pub(crate) fn control_plane(self) -> ControlPlane<'a> {
        ControlPlane {
            observed: self.observed,
            record: self.record,
        }
    }

    pub(crate) fn volumes(self) -> Volumes<'a> {
        Volumes {
            observed: self.observed,
            record: self.record,
            settings: self.settings,
            now: self.now,
        }
    }

    pub(super) fn versions(self) -> Versions<'a> {
        Versions {
            observed: self.observed,
            record: self.record,
        }
    }

    pub(crate) fn watcher(self) -> Watcher<'a> {
        Watcher {
            observed: self.observed,
            record: self.record,
            settings: self.settings,
            waits_since: self.job.current.map_or(self.now, |current| current.since),
            now: self.now,
        }
    }

    /// Writes the milestone, unless the record has it.
    pub(super) fn reach(self, milestone: Milestone) -> Due {
        if self.record.has(milestone) {
            return Ok(());
        }
        Err(Action::record(
            self.record.milestone_tags(milestone, self.now),
        ))
    }

    /// Stops the run if etcd-manager would destroy the data because of what is in a store.
    pub(super) fn check_stores(self) -> Due {
        match Refusal::all(&stores::refusals(self.observed, self.record)) {
            Some(refusal) => Err(Action::stop(refusal.message)),
            None => Ok(()),
        }
    }

    /// Makes the last checks before the API goes down, and writes the milestone `Down`.
    ///
    /// `asked` are calls like those of the cut-over. If AWS would deny one, or a probe, the
    /// milestone is not written, and so no node is stopped.
    pub(super) fn go_down(self, mut asked: Vec<AwsCall>) -> Due {
        let Self {
            observed,
            record,
            settings,
            now,
            ..
        } = self;
        self.check_stores()?;
        if let Some(why) = self.control_plane().why_it_cannot_stop() {
            return Err(Action::stop(why));
        }
        let mut volumes = record.volumes().filter_map(|id| observed.volume(id));
        if let Some(volume) = volumes.find(|volume| !volume.is_retired()) {
            let probe = Probes::new(observed, record, ProbeKind::AfterStart)
                .new_probe(&volume.id, settings);
            asked.push(AwsCall::Snapshot(probe));
        }
        Err(Action::Call {
            asked,
            optional: Vec::new(),
            needed: vec![AwsCall::Record(record.milestone_tags(Milestone::Down, now))],
        })
    }

    /// Stops all nodes, and writes the milestone `Cut`. Only after that may tags change.
    ///
    /// kops and Terraform can start the nodes again at any time. So a run passes here before each
    /// change of tags, and not only once.
    pub(super) fn keep_nodes_stopped(self) -> Due {
        self.control_plane().stop()?;
        self.reach(Milestone::Cut)
    }

    /// Starts the nodes. The members must have their volumes.
    pub(super) fn start_nodes(self) -> Due {
        if !self.record.has(Milestone::Started) {
            // This is the last moment at which no etcd runs. A recovery that is only withdrawn
            // proves nothing.
            if !self.record.is_only_withdrawn() {
                self.watcher().probe_before_start()?;
            }
            // etcd-manager acts on the stores as soon as it starts, and they may have changed while
            // the nodes were stopped.
            self.check_stores()?;
            self.reach(Milestone::Started)?;
        }
        self.control_plane().start()
    }
}
