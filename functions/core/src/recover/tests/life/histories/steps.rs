//! The steps of a history.

use super::History;
use super::operator::Way;
use super::storage::Switch;
use crate::model::ec2::ids::VolumeId;
use crate::model::ec2::volume::Volume;
use crate::recover::tests::life::events::MemberFault;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// A few minutes pass. etcd writes whenever it has quorum.
    Write,
    BackUp(Backup),
    /// Days pass, with verified backups.
    Wait(i64),
    Lose(Members),
    Corrupt(Members),
    /// The volumes lose their tags, and etcd goes on running.
    LoseTags,
    /// The operator puts those tags back, and deletes the volumes that have them now.
    PutTagsBack,
    /// kops creates the missing volumes. A member joins on one if etcd has quorum.
    CreateBlankVolumes,
    /// kops creates the missing volumes, and a new etcd starts on them.
    StartOnBlankVolumes(Ids),
    /// A second, blank volume gets member a's tags, or is deleted again.
    ToggleDuplicate,
    Wipe(Ids),
    /// A new etcd starts, on blank volumes if the old ones are gone, and runs for two days.
    RunNewEtcd,
    /// Member b starts an etcd of its own.
    Secede,
    /// The operator moves the data back from etcd-manager's trashcan.
    MoveDataBack,
    RestoreFromStore,
    Accept,
    Restore(Way),
    Recover(Recovery),
    Undo,
    /// Terraform tags the volumes that the last restore has retired, the nodes mount them, and the
    /// operator untags the restored ones.
    ReturnRetiredVolumes,
    /// Member b gets a blank volume while the others have quorum.
    ReplaceMember,
    DeleteRetiredVolumes,
    FailOver(Outage),
    /// The copies are restored in the other region, but no node starts there.
    AbandonFailover(Cleanup),
    CallOffFailover,
    /// The dark region answers again, and its nodes stay stopped.
    EndOutage,
    FailBack {
        accepts_deletion: bool,
    },
    /// The cluster is deleted, and the operator confirms that.
    DeleteCluster,
}

/// What has become of the source of a failover.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outage {
    /// It is stopped, and its last writes are backed up and copied.
    Planned,
    /// It is stopped, and does not answer.
    Dark,
    /// Nobody can stop it, so it goes on writing.
    Unreachable,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cleanup {
    Nothing,
    Undo,
    DeleteVolumes,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Backup {
    Verified,
    Unverified,
    /// The snapshots stay pending until the next backup.
    Pending,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Members {
    B,
    AAndC,
    All,
}

/// The cluster and member IDs of a new etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ids {
    New,
    /// protokube gives an empty etcd the old IDs.
    Same,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Recovery {
    AfterLoss,
    Rollback,
    ToOldestPoint,
}

impl Step {
    pub(super) const ROUTINE: [Self; 6] = [
        Self::Write,
        Self::BackUp(Backup::Verified),
        Self::BackUp(Backup::Verified),
        Self::BackUp(Backup::Verified),
        Self::BackUp(Backup::Unverified),
        Self::BackUp(Backup::Pending),
    ];

    pub(super) const INCIDENTS_AND_REPAIRS: [Self; 35] = [
        Self::Wait(2),
        Self::Wait(36),
        Self::Lose(Members::B),
        Self::Lose(Members::AAndC),
        Self::Lose(Members::All),
        Self::Corrupt(Members::B),
        Self::Corrupt(Members::AAndC),
        Self::Corrupt(Members::All),
        Self::LoseTags,
        Self::PutTagsBack,
        Self::CreateBlankVolumes,
        Self::StartOnBlankVolumes(Ids::New),
        Self::StartOnBlankVolumes(Ids::Same),
        Self::ToggleDuplicate,
        Self::Wipe(Ids::New),
        Self::Wipe(Ids::Same),
        Self::RunNewEtcd,
        Self::Secede,
        Self::MoveDataBack,
        Self::RestoreFromStore,
        Self::Accept,
        Self::Restore(Way::Empty),
        Self::Restore(Way::Cluster),
        Self::Restore(Way::Rollback),
        Self::Restore(Way::EarlierTime),
        Self::Restore(Way::OldestSnapshot),
        Self::Restore(Way::NewestSnapshot),
        Self::Restore(Way::NewestPointAnyway),
        Self::Recover(Recovery::AfterLoss),
        Self::Recover(Recovery::Rollback),
        Self::Recover(Recovery::ToOldestPoint),
        Self::Undo,
        Self::ReturnRetiredVolumes,
        Self::ReplaceMember,
        Self::DeleteRetiredVolumes,
    ];

    pub(super) const BETWEEN_REGIONS: [Self; 11] = [
        Self::FailOver(Outage::Planned),
        Self::FailOver(Outage::Dark),
        Self::FailOver(Outage::Unreachable),
        Self::AbandonFailover(Cleanup::Nothing),
        Self::AbandonFailover(Cleanup::Undo),
        Self::AbandonFailover(Cleanup::DeleteVolumes),
        Self::CallOffFailover,
        Self::EndOutage,
        Self::FailBack {
            accepts_deletion: true,
        },
        Self::FailBack {
            accepts_deletion: false,
        },
        Self::DeleteCluster,
    ];

    /// Returns whether the step ends with a verified backup.
    pub(super) fn verifies(self) -> bool {
        matches!(
            self,
            Self::BackUp(Backup::Verified) | Self::Wait(_) | Self::RunNewEtcd
        )
    }
}

impl History {
    /// Takes a step, and returns whether that was possible. If not, the history is of no more use.
    pub(super) fn take(&mut self, step: Step) -> bool {
        if self.is_deleted && !Step::ROUTINE.contains(&step) {
            return false;
        }
        self.steps.push(step);
        let moment = (self.life.sim.now, self.ledger.undiscarded());
        self.life.data_alarms.clear();
        self.leftovers.has_pruned_wanted = false;
        if let Some(other) = &mut self.other {
            other.leftovers.has_pruned_wanted = false;
        }
        self.pass_seconds(60);
        self.renew_undecidable();
        let volumes_before = self.member_volumes();
        let is_recorded = matches!(
            (step, self.leftovers.undo_events.last()),
            (Step::Recover(_) | Step::CallOffFailover, _) | (Step::Undo, Some(None))
        );
        let outcome = match step {
            Step::Write => Some(()),
            Step::BackUp(kind) => {
                self.back_up(kind);
                Some(())
            }
            Step::Wait(days) => self.wait(days),
            Step::Lose(members) => self.fail(members, MemberFault::VolumeLost),
            Step::Corrupt(members) => self.fail(members, MemberFault::DatabaseDamaged),
            Step::LoseTags => self.lose_tags(),
            Step::PutTagsBack => self.put_tags_back(),
            Step::CreateBlankVolumes => self.create_blank_volumes(),
            Step::StartOnBlankVolumes(ids) => self.start_on_blank_volumes(ids),
            Step::ToggleDuplicate => self.toggle_duplicate(),
            Step::Wipe(ids) => self.wipe(ids),
            Step::RunNewEtcd => self.run_new_etcd(),
            Step::Secede => self.secede(),
            Step::MoveDataBack => self.move_data_back(),
            Step::RestoreFromStore => self.restore_from_store(),
            Step::Accept => self.accept(),
            Step::Restore(way) => self.restore(way),
            Step::Recover(recovery) => self.recover(recovery),
            Step::Undo => self.undo(),
            Step::ReturnRetiredVolumes => self.return_retired_volumes(),
            Step::ReplaceMember => self.replace_member(),
            Step::DeleteRetiredVolumes => self.delete_volumes(Volume::is_retired),
            Step::FailOver(outage) => self.fail_over(outage),
            Step::AbandonFailover(cleanup) => self.abandon_failover(cleanup),
            Step::CallOffFailover => self.call_off_failover(),
            Step::EndOutage => self.end_outage(),
            Step::FailBack { accepts_deletion } => self.fail_back(accepts_deletion),
            Step::DeleteCluster => self.delete_cluster(),
        };
        self.moments.push(moment);
        self.note_switch(step, &volumes_before, is_recorded);
        self.settle();
        // An undo may have brought back a new etcd that has long been verified.
        self.accept_verified_by_age();
        outcome.is_some()
    }

    pub(super) fn pass_seconds(&mut self, seconds: i64) {
        self.life.sim.advance_seconds(seconds);
        self.ledger.record_writes(self.life.etcds());
    }

    pub(super) fn settle(&mut self) {
        self.life.settle();
        self.ledger.record_writes(self.life.etcds());
    }

    fn note_switch(&mut self, step: Step, before: &[VolumeId], is_recorded: bool) {
        let is_restore = matches!(
            step,
            Step::Restore(_) | Step::FailOver(_) | Step::FailBack { .. }
        );
        let is_return = matches!(
            step,
            Step::Undo | Step::ReturnRetiredVolumes | Step::PutTagsBack
        );
        if is_return {
            self.note_forgotten_restore();
        }
        if !is_restore && !is_return && !matches!(step, Step::Recover(_) | Step::CallOffFailover) {
            return;
        }
        let sim = &self.life.sim;
        let is_retired = |id: &&VolumeId| sim.aws.volume(id).is_some_and(Volume::is_retired);
        let is_forgotten = |id: &VolumeId| {
            let had_point = self.leftovers.taken.values().any(|it| it.volume == *id);
            sim.aws.volume(id).is_some_and(|it| it.snapshot.is_none())
                && sim.aws.snapshots.iter().all(|it| it.volume != *id)
                && (had_point || step == Step::ReturnRetiredVolumes)
        };
        self.leftovers.switches.push(Switch {
            at: sim.now,
            volumes: self.member_volumes(),
            retired: before.iter().filter(is_retired).cloned().collect(),
            is_recorded,
            has_forgotten_volumes: self.member_volumes().iter().any(is_forgotten),
            is_restore,
        });
    }
}
