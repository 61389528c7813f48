//! What goes wrong with the volumes, and with the data on them.

use etcd_backup_contract::findings::Findings;

use super::History;
use super::steps::{Ids, Members};
use super::storage::is_tagged;
use super::undecidable::Undecidable;
use crate::model::ec2::volume::Volume;
use crate::model::point::deletion::ASSUME_DELETED_AFTER;
use crate::model::restore_tags::retirement::decode_saved_tags;
use crate::recover::tests::life::etcds::{blank_disk, last_write};
use crate::recover::tests::life::events::MemberFault;

impl History {
    pub(super) fn fail(&mut self, members: Members, fault: MemberFault) -> Option<()> {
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

    pub(super) fn delete_volumes(&mut self, is_deleted: impl Fn(&Volume) -> bool) -> Option<()> {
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

    pub(super) fn lose_tags(&mut self) -> Option<()> {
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

    /// Terraform sets exactly the tags in its state, so the old volumes lose their retirement tags.
    pub(super) fn return_retired_volumes(&mut self) -> Option<()> {
        let remaining = self.ledger.restore_count().checked_sub(1)?;
        let (current, switches) = (self.member_volumes(), &self.leftovers.switches);
        let restore = switches.iter().find(|it| it.volumes == current)?;
        let mut returning = Vec::new();
        for id in &restore.retired {
            let old = self.life.sim.aws.volume(id).filter(|it| it.is_retired())?;
            returning.push((id.clone(), decode_saved_tags(&old.tags)?));
        }
        if returning.len() < self.life.sim.members.len() || !self.has_one_volume_per_member() {
            return None;
        }
        for id in current {
            self.life.sim.volume(id.as_str()).tags.clear();
        }
        for (id, tags) in returning {
            self.life.sim.volume(id.as_str()).tags = tags;
        }
        self.life.detach_volumes();
        self.record_undo(remaining);
        Some(())
    }

    pub(super) fn create_blank_volumes(&mut self) -> Option<()> {
        let before = self.member_volumes();
        self.life.detach_volumes();
        self.life.update_cluster();
        (self.member_volumes() != before).then_some(())
    }

    pub(super) fn start_on_blank_volumes(&mut self, ids: Ids) -> Option<()> {
        self.create_blank_volumes();
        let is_blank = |id| self.life.sim.disks[id] == blank_disk();
        if !self.has_one_volume_per_member() || !self.member_volumes().iter().all(is_blank) {
            return None;
        }
        let last_usable = self.usable_points().pop()?.slot;
        if self.life.sim.now.duration_since(last_usable) >= ASSUME_DELETED_AFTER {
            self.note(Undecidable::LongOutage);
        }
        self.start_new_etcd(ids)
    }

    pub(super) fn toggle_duplicate(&mut self) -> Option<()> {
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

    pub(super) fn wipe(&mut self, ids: Ids) -> Option<()> {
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

    pub(super) fn run_new_etcd(&mut self) -> Option<()> {
        self.wipe(Ids::New)
            .or_else(|| self.start_on_blank_volumes(Ids::New))?;
        self.settle();
        self.wait(2)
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

    pub(super) fn secede(&mut self) -> Option<()> {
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

    /// etcd-manager builds a new etcd from the backup, and renumbers the revisions.
    pub(super) fn restore_from_store(&mut self) -> Option<()> {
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
}
