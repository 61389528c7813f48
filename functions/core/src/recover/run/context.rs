//! The context for a run's decisions, and the steps shared by recovery and undo.

use etcd_backup_contract::error::Refusal;
use jiff::Timestamp;

use crate::model::recovery::record::{Milestone, RecoveryRecord};
use crate::recover::action::{AwsCall, RecoveryAction, StepStatus};
use crate::recover::health::HealthWatcher;
use crate::recover::job::RecoveryJob;
use crate::recover::nodes::ControlPlaneView;
use crate::recover::observed::{ObservedCluster, RecoverySettings};
use crate::recover::stores::{self, VersionChecker};
use crate::recover::temp_snapshots::{TempSnapshotKind, TempSnapshots};
use crate::recover::volumes::RecoveryVolumes;

/// The state from which a run decides its next action.
#[derive(Clone, Copy)]
pub(crate) struct RecoveryContext<'a> {
    pub observed: &'a ObservedCluster,
    /// The record of the job's recovery.
    pub record: &'a RecoveryRecord,
    pub job: &'a RecoveryJob,
    pub settings: &'a RecoverySettings,
    pub now: Timestamp,
}

impl<'a> RecoveryContext<'a> {
    pub(crate) fn control_plane(self) -> ControlPlaneView<'a> {
        ControlPlaneView {
            observed: self.observed,
            record: self.record,
        }
    }

    pub(crate) fn volumes(self) -> RecoveryVolumes<'a> {
        RecoveryVolumes {
            observed: self.observed,
            record: self.record,
            settings: self.settings,
            now: self.now,
        }
    }

    pub(super) fn versions(self) -> VersionChecker<'a> {
        VersionChecker {
            observed: self.observed,
            record: self.record,
        }
    }

    pub(crate) fn watcher(self) -> HealthWatcher<'a> {
        HealthWatcher {
            observed: self.observed,
            record: self.record,
            settings: self.settings,
            phase_started: self.job.current.map_or(self.now, |current| current.since),
            now: self.now,
        }
    }

    /// Writes the milestone unless it is already recorded.
    pub(super) fn record_milestone(self, milestone: Milestone) -> StepStatus {
        if self.record.has_reached(milestone) {
            return Ok(());
        }
        Err(RecoveryAction::write_record(
            self.record.milestone_tags(milestone, self.now),
        ))
    }

    /// Stops the run if a backup store's contents would make etcd-manager destroy the data.
    pub(super) fn check_stores(self) -> StepStatus {
        match Refusal::combine(&stores::refusals(self.observed, self.record)) {
            Some(refusal) => Err(RecoveryAction::stop(refusal.message)),
            None => Ok(()),
        }
    }

    /// Runs the final checks before the API goes down, and writes the `Down` milestone.
    ///
    /// `preflight_calls` holds representative cutover calls. If AWS would deny one of them or a
    /// temporary snapshot, the milestone is not written and no node is stopped.
    pub(super) fn start_downtime(self, mut preflight_calls: Vec<AwsCall>) -> StepStatus {
        let Self {
            observed,
            record,
            settings,
            now,
            ..
        } = self;
        self.check_stores()?;
        if let Some(reason) = self.control_plane().stop_blocker() {
            return Err(RecoveryAction::stop(reason));
        }
        let mut volumes = record.volumes().filter_map(|id| observed.volume(id));
        if let Some(volume) = volumes.find(|volume| !volume.is_retired()) {
            let temp_snapshot = TempSnapshots::new(observed, record, TempSnapshotKind::AfterStart)
                .new_snapshot(&volume.id, settings);
            preflight_calls.push(AwsCall::CreateSnapshot(temp_snapshot));
        }
        Err(RecoveryAction::Call {
            dry_runs: preflight_calls,
            optional: Vec::new(),
            required: vec![AwsCall::WriteRecord(
                record.milestone_tags(Milestone::Down, now),
            )],
        })
    }

    /// Stops all nodes and writes the `Cutover` milestone, after which volume tags may change.
    ///
    /// kops and Terraform can restart the nodes at any time, so this runs before every tag change.
    pub(super) fn ensure_nodes_stopped(self) -> StepStatus {
        self.control_plane().stop()?;
        self.record_milestone(Milestone::Cutover)
    }

    /// Starts the nodes. The members must have their volumes.
    pub(super) fn start_nodes(self) -> StepStatus {
        if !self.record.has_reached(Milestone::Started) {
            // This is the last chance to take the health check's baseline snapshots while etcd is
            // stopped. A withdrawal (an undo that does not bring etcd back) has no health check, so
            // it needs no baseline.
            if !self.record.is_withdrawal() {
                self.watcher().snapshot_before_start()?;
            }
            // etcd-manager acts on the stores as soon as it starts, and they may have changed while
            // the nodes were stopped.
            self.check_stores()?;
            self.record_milestone(Milestone::Started)?;
        }
        self.control_plane().start()
    }
}
