//! The steps of a history: what each does to the cluster, and what it means for the writes.

use etcd_backup_contract::backup::Event as BackupEvent;
use etcd_backup_contract::findings::Findings;
use etcd_backup_contract::point::Verdict;
use jiff::SignedDuration;

use super::History;
use super::operator::Way;
use super::storage::{Switch, is_tagged, slot};
use super::undecidable::Undecidable;
use crate::backup::{self, BackupPlan, BackupRunRequest, BackupTrigger};
use crate::model::ec2::ids::VolumeId;
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::snapshot::SnapshotState;
use crate::recover::tests::life::etcds::{blank_disk, last_write};
use crate::recover::tests::life::events::MemberFault;
use crate::recover::tests::life::functions::{ALL_CLUSTERS, settings};
use crate::recover::tests::operator::undo_request;
use crate::recover::tests::simulation::CLUSTER;
use crate::recover::{Outcome, ProposalOutcome, RecoveryRequest};
use crate::verify::{VerifyPolicy, VerifyRequest, VerifySchedule};

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;

/// How many backups are taken while days pass. They fill the hourly retention.
const BACKUPS_PER_WAIT: i64 = 8;

/// After this time, a new etcd counts as accepted.
const ACCEPTED_AFTER: SignedDuration = SignedDuration::from_secs(30 * DAY);

/// A cluster that has had no backup for a week counts as deleted, and other tests cover that.
const MAX_BACKUP_GAP: SignedDuration = SignedDuration::from_secs(6 * DAY);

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
    /// Member b starts an etcd of its own.
    Secede,
    /// The operator moves the data back from etcd-manager's trashcan.
    MoveDataBack,
    RestoreFromStore,
    Accept,
    Restore(Way),
    Recover(Recovery),
    Undo,
    /// Member b gets a blank volume while the others have quorum.
    ReplaceMember,
    DeleteRetiredVolumes,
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

    pub(super) const INCIDENTS_AND_REPAIRS: [Self; 33] = [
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
        Self::ReplaceMember,
        Self::DeleteRetiredVolumes,
    ];
}

impl History {
    /// Takes a step, and returns whether that was possible. If not, the history is of no more use.
    pub(super) fn take(&mut self, step: Step) -> bool {
        self.steps.push(step);
        let moment = (self.life.sim.now, self.ledger.undiscarded());
        self.life.data_alarms.clear();
        self.pass_seconds(60);
        let volumes_before = self.member_volumes();
        let is_recovery = matches!(
            (step, self.leftovers.undo_events.last()),
            (Step::Recover(_), _) | (Step::Undo, Some(None))
        );
        let outcome = match step {
            Step::Write => Some(()),
            Step::BackUp(kind) => self.back_up(kind),
            Step::Wait(days) => self.wait(days),
            Step::Lose(members) => self.fail(members, MemberFault::VolumeLost),
            Step::Corrupt(members) => self.fail(members, MemberFault::DatabaseDamaged),
            Step::LoseTags => self.lose_tags(),
            Step::PutTagsBack => self.put_tags_back(),
            Step::CreateBlankVolumes => self.create_blank_volumes(),
            Step::StartOnBlankVolumes(ids) => self.start_on_blank_volumes(ids),
            Step::ToggleDuplicate => self.toggle_duplicate(),
            Step::Wipe(ids) => self.wipe(ids),
            Step::Secede => self.secede(),
            Step::MoveDataBack => self.move_data_back(),
            Step::RestoreFromStore => self.restore_from_store(),
            Step::Accept => self.accept(),
            Step::Restore(way) => self.restore(way),
            Step::Recover(recovery) => self.recover(recovery),
            Step::Undo => self.undo(),
            Step::ReplaceMember => self.replace_member(),
            Step::DeleteRetiredVolumes => self.delete_volumes(Volume::is_retired),
        };
        self.moments.push(moment);
        self.note_switch(step, &volumes_before, is_recovery);
        self.settle();
        outcome.is_some()
    }

    fn pass_seconds(&mut self, seconds: i64) {
        self.life.sim.advance_seconds(seconds);
        self.ledger.record_writes(self.life.etcds());
    }

    fn settle(&mut self) {
        self.life.settle();
        self.ledger.record_writes(self.life.etcds());
    }

    /// Plans the next scheduled backup. Its listing has no retired volumes.
    pub(super) fn plan_backup(&self) -> BackupPlan {
        let now = self.life.sim.now;
        let mut listing = self.life.listing();
        listing.volumes.retain(is_tagged);
        let trigger = BackupTrigger::Schedule(self.life.period.slot(now).time());
        let request = BackupRunRequest {
            prune: true,
            ..BackupRunRequest::new("schedule", trigger, ALL_CLUSTERS)
        };
        backup::plan(listing, &request, &settings(), now)
    }

    fn back_up(&mut self, kind: Backup) -> Option<()> {
        for snapshot in &mut self.life.sim.aws.snapshots {
            snapshot.state = SnapshotState::Completed;
        }
        self.pass_seconds(HOUR - self.life.sim.now.as_second() % HOUR);
        let is_pending = kind == Backup::Pending;
        self.life.sim.latencies.snapshot = if is_pending { DAY } else { 5 };
        let plan = self.plan_backup();
        self.life.execute_backup(&plan);
        self.pass_seconds(90);
        if kind == Backup::Verified {
            let (every, slot) = (self.life.period, self.life.period);
            let policy = VerifyPolicy::Periodic(VerifySchedule { every, slot });
            self.life.verify(&VerifyRequest::Sweep, policy).unwrap();
        }
        let newest = self.usable_points().pop()?;
        if self.life.sim.now.duration_since(newest.slot).as_secs() < HOUR {
            self.leftovers.store_backup.get_or_insert(newest.last_write);
            self.leftovers.taken.insert(newest.slot, newest);
        }
        Some(())
    }

    fn wait(&mut self, days: i64) -> Option<()> {
        for _ in 0..BACKUPS_PER_WAIT {
            self.pass_seconds(days * DAY / BACKUPS_PER_WAIT - HOUR);
            self.back_up(Backup::Verified)?;
            self.accept_by_age();
        }
        let last_backup = self.life.sim.aws.snapshots.last()?.started;
        (self.life.sim.now.duration_since(last_backup) < MAX_BACKUP_GAP).then_some(())
    }

    /// Accepts the last new etcd that was first backed up long enough ago.
    fn accept_by_age(&mut self) {
        let (now, etcds) = (self.life.sim.now, self.life.etcds());
        let unaccepted = &self.ledger.kept.unaccepted;
        if !unaccepted.contains(&etcds.last_writes["main"]) {
            return;
        }
        let old = self.leftovers.taken.values().rfind(|point| {
            unaccepted.contains(&point.last_write)
                && now.duration_since(point.slot) >= ACCEPTED_AFTER
        });
        if let Some(point) = old {
            self.ledger.record_acceptance(etcds, point.last_write);
        }
    }

    fn fail(&mut self, members: Members, fault: MemberFault) -> Option<()> {
        let names = match members {
            Members::All => self.life.sim.members.clone(),
            _ if self.life.sim.members.len() == 1 => return None,
            Members::B => vec!["b"],
            Members::AAndC => vec!["a", "c"],
        };
        let before = (self.member_volumes(), self.life.sim.disks.clone());
        for member in names {
            self.life.inject_fault(fault, "main", member);
        }
        (before != (self.member_volumes(), self.life.sim.disks.clone())).then_some(())
    }

    fn delete_volumes(&mut self, is_deleted: impl Fn(&Volume) -> bool) -> Option<()> {
        let volumes = &mut self.life.sim.aws.volumes;
        let before = volumes.len();
        volumes.retain(|volume| !is_deleted(volume));
        (volumes.len() < before).then_some(())
    }

    fn has_one_volume_per_member(&self) -> bool {
        let members = &self.life.sim.members;
        let has_volume = |member: &&str| self.life.member_volume("main", member).is_some();
        self.member_volumes().len() == members.len() && members.iter().all(has_volume)
    }

    fn lose_tags(&mut self) -> Option<()> {
        if !self.leftovers.lost_tags.is_empty() || !self.has_one_volume_per_member() {
            return None;
        }
        for id in self.member_volumes() {
            let tags = std::mem::take(&mut self.life.sim.volume(id.as_str()).tags);
            self.leftovers.lost_tags.insert(id, tags);
        }
        self.leftovers.restores_before_lost_tags = self.ledger.restore_count();
        Some(())
    }

    /// Putting the tags back also undoes any restore that was made meanwhile.
    fn put_tags_back(&mut self) -> Option<()> {
        let restores = self.leftovers.restores_before_lost_tags;
        if self.leftovers.lost_tags.is_empty() || self.ledger.restore_count() < restores {
            return None;
        }
        self.delete_volumes(is_tagged);
        for (id, tags) in std::mem::take(&mut self.leftovers.lost_tags) {
            self.life.sim.volume(id.as_str()).tags = tags;
        }
        self.life.detach_volumes();
        self.record_undo(restores);
        Some(())
    }

    fn create_blank_volumes(&mut self) -> Option<()> {
        let before = self.member_volumes();
        self.life.detach_volumes();
        self.life.update_cluster();
        (self.member_volumes() != before).then_some(())
    }

    fn start_on_blank_volumes(&mut self, ids: Ids) -> Option<()> {
        self.create_blank_volumes();
        let is_blank = |id| self.life.sim.disks[id] == blank_disk();
        if !self.has_one_volume_per_member() || !self.member_volumes().iter().all(is_blank) {
            return None;
        }
        self.start_new_etcd(ids)
    }

    fn toggle_duplicate(&mut self) -> Option<()> {
        let mut duplicate = self.life.sim.kops_volume("duplicate", "main", "a");
        if let Some(existing) = self.life.sim.aws.volume(&duplicate.id) {
            if existing.is_attached() || !is_tagged(existing) {
                return None;
            }
            return self.delete_volumes(|volume| volume.id == duplicate.id);
        }
        let sim = &self.life.sim;
        if !self.has_one_volume_per_member() || sim.disks.contains_key(&duplicate.id) {
            return None;
        }
        duplicate.created = sim.now;
        self.life
            .sim
            .disks
            .insert(duplicate.id.clone(), blank_disk());
        self.life.sim.aws.volumes.push(duplicate);
        Some(())
    }

    fn wipe(&mut self, ids: Ids) -> Option<()> {
        if !self.is_running() {
            return None;
        }
        let volumes = self.life.etcds().serving["main"].clone();
        let disks = &self.life.sim.disks;
        self.leftovers.trashcan = volumes
            .into_iter()
            .map(|id| (id.clone(), disks[&id].clone()))
            .collect();
        self.start_new_etcd(ids)
    }

    /// Starts an empty etcd on all of the members' volumes.
    fn start_new_etcd(&mut self, ids: Ids) -> Option<()> {
        let last_write_made = self.life.etcds().last_writes["main"];
        let disks = self.life.sim.disks.values();
        let old = disks.max_by_key(|disk| last_write(disk) == Some(last_write_made))?;
        let old_id = old.cluster_id;
        let members = self.life.sim.members.clone();
        for (member, mut disk) in members.iter().zip(self.life.etcds_mut().new_etcd(&members)) {
            if ids == Ids::Same {
                disk.cluster_id = old_id;
            }
            if let Some(volume) = self.life.member_volume("main", member) {
                self.life.sim.disks.insert(volume, disk);
            }
        }
        self.life.detach_volumes();
        Some(())
    }

    fn secede(&mut self) -> Option<()> {
        if self.life.etcds().serving["main"].len() < 3 {
            return None;
        }
        let volume = self.life.member_volume("main", "b")?;
        let first = Some(1);
        let disk = Findings {
            revision: Some(1),
            consistent_index: first,
            wal_last_index: first,
            commit: first,
            wal_last_term: first,
            commit_term: first,
            term: first,
            ..self.life.etcds_mut().new_etcd(&["b"]).remove(0)
        };
        self.life.sim.disks.insert(volume, disk);
        Some(())
    }

    fn move_data_back(&mut self) -> Option<()> {
        let trashcan = std::mem::take(&mut self.leftovers.trashcan);
        let volumes = self.member_volumes();
        if trashcan.is_empty() || !trashcan.keys().all(|id| volumes.contains(id)) {
            return None;
        }
        for (id, disk) in trashcan {
            let wiped = &self.life.sim.disks[&id];
            if wiped.verdict != Verdict::Ok {
                return None;
            }
            if wiped.cluster_id == disk.cluster_id {
                self.note(Undecidable::SameIds);
            }
            self.life.sim.disks.insert(id, disk);
        }
        self.life.detach_volumes();
        Some(())
    }

    /// etcd-manager builds a new etcd from the backup, and renumbers the revisions.
    fn restore_from_store(&mut self) -> Option<()> {
        if !self.has_one_volume_per_member() {
            return None;
        }
        let backup = self.leftovers.store_backup?;
        let mut contents = self.life.sim.snapshot_contents.values();
        let writes = contents
            .find(|disk| last_write(disk) == Some(backup))?
            .db_bytes;
        if !self.lacks_verified_writes(&self.log(Some(backup))) {
            self.note(Undecidable::CompleteStoreBackup);
        }
        self.leftovers.trashcan.clear();
        self.start_new_etcd(Ids::New)?;
        for id in self.member_volumes() {
            self.life.sim.disks.get_mut(&id)?.db_bytes = writes;
        }
        self.ledger.record_store_restore();
        Some(())
    }

    fn accept(&mut self) -> Option<()> {
        let event = BackupEvent {
            cluster: Some(CLUSTER.to_owned()),
            accept_data: Some(true),
            ..BackupEvent::default()
        };
        let before = self.life.sim.aws.snapshots.clone();
        self.life.invoke_backup(&event).ok()?;
        let sim = &self.life.sim;
        let tagged = sim.aws.snapshots.iter().filter(|snapshot| {
            snapshot.tags.contains_key(tags::DATA_ACCEPTED) && !before.contains(snapshot)
        });
        let accepted = tagged
            .filter_map(|snapshot| last_write(&sim.snapshot_contents[&snapshot.id]))
            .max()?;
        if self.ledger.kept.unaccepted.contains(&accepted) {
            self.ledger.record_acceptance(self.life.etcds(), accepted);
        }
        Some(())
    }

    fn restore(&mut self, way: Way) -> Option<()> {
        let (event, _) = self.first_event(way)?;
        let plan = if way == Way::NewestPointAnyway {
            self.life.detach_volumes();
            self.life.invoke_restore(&event).ok()?.result
        } else {
            let conversation = self.life.converse(event.into());
            match conversation.options.last() {
                Some(option) => self.life.converse(option.clone().into()).plan,
                None => conversation.plan,
            }
        };
        let applied = self.life.invoke_restore(&plan?.apply?).unwrap().result?;
        self.life.detach_volumes();
        self.leftovers.undo_events.push(applied.undo);
        self.record_restore();
        Some(())
    }

    fn recover(&mut self, recovery: Recovery) -> Option<()> {
        let oldest = self.life.sim.aws.snapshots.iter().find_map(slot);
        let request = RecoveryRequest {
            replace: recovery != Recovery::AfterLoss,
            at: oldest.filter(|_| recovery == Recovery::ToOldestPoint),
            again: true,
            ..RecoveryRequest::default()
        };
        self.run_recovery(&request)?;
        self.leftovers.undo_events.push(None);
        self.record_restore();
        Some(())
    }

    fn run_recovery(&mut self, request: &RecoveryRequest) -> Option<()> {
        let sim = &mut self.life.sim;
        sim.latencies.snapshot = 5;
        let ProposalOutcome::Ready(proposal) = sim.propose(request) else {
            return None;
        };
        let outcome = sim.confirm(&proposal).finish(sim).outcome;
        matches!(outcome, Outcome::Recovered | Outcome::Undone).then_some(())
    }

    fn undo(&mut self) -> Option<()> {
        if let Some(event) = self.leftovers.undo_events.last()?.clone() {
            self.life.detach_volumes();
            self.life.invoke_restore(&event).ok()?;
        } else {
            self.run_recovery(&undo_request())?;
        }
        self.record_undo(self.ledger.restore_count() - 1);
        Some(())
    }

    fn replace_member(&mut self) -> Option<()> {
        let volume = self.life.member_volume("main", "b");
        let mut others = self.life.etcds().serving["main"].clone();
        others.retain(|other| Some(other) != volume.as_ref());
        if others.len() < 2 || !self.is_running() {
            return None;
        }
        self.delete_volumes(|other| Some(&other.id) == volume.as_ref());
        self.create_blank_volumes()
    }

    fn record_restore(&mut self) {
        let data = self.live_data();
        self.ledger.record_restore(self.life.etcds(), data);
    }

    fn record_undo(&mut self, remaining: usize) {
        let data = self.live_data();
        self.ledger.record_undo(self.life.etcds(), remaining, &data);
        self.leftovers.undo_events.truncate(remaining);
    }

    fn note_switch(&mut self, step: Step, before: &[VolumeId], is_recovery: bool) {
        let sim = &self.life.sim;
        let is_retired = |id: &&VolumeId| sim.aws.volume(id).is_some_and(Volume::is_retired);
        let is_forgotten = |id: &VolumeId| {
            sim.aws.volume(id).is_some_and(|it| it.snapshot.is_none())
                && sim.aws.snapshots.iter().all(|it| it.volume != *id)
                && self.leftovers.taken.values().any(|it| it.volume == *id)
        };
        if matches!(
            step,
            Step::Restore(_) | Step::Recover(_) | Step::Undo | Step::PutTagsBack
        ) {
            self.leftovers.switches.push(Switch {
                at: sim.now,
                volumes: self.member_volumes(),
                retired: before.iter().filter(is_retired).cloned().collect(),
                is_recorded: is_recovery,
                has_forgotten_volumes: self.member_volumes().iter().any(is_forgotten),
                is_restore: matches!(step, Step::Restore(_)),
            });
        }
    }
}
