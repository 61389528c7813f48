//! Planned changes and faults that the simulation applies to the cluster.

use etcd_backup_contract::backup;
use etcd_backup_contract::point::Verdict;

use super::ClusterLifecycle;
use super::invariants::LifecycleResult;
use crate::model::ec2::ids::VolumeId;
use crate::model::fixtures::etcd_cluster;
use crate::model::recovery::record::GroupSize;
use crate::recover::AwsCall;
use crate::recover::tests::operator::{rollback_request, undo_request};
use crate::recover::tests::simulation::CLUSTER;
use crate::restore::{self, Mode};

#[derive(Debug, Clone, Copy)]
pub(super) enum MemberFault {
    VolumeLost,
    DatabaseDamaged,
    LatentDatabaseDamage,
    WalDamaged,
    GroupScaledToZero,
    GroupDeleted,
    /// etcd stops on an intact volume (kops#8959).
    EtcdStops,
    NodeFailsToAttach,
    NodeStopped,
    NodeHangsOnShutdown,
    /// An operator removes a working member's ID, along with those of the lost members.
    RemovedFromEtcd,
}

impl ClusterLifecycle {
    pub(super) fn advance_randomly(&mut self) -> LifecycleResult {
        match self.random_below(8) {
            0 | 1 => Ok(()),
            2 => self.back_up_manually(),
            3 => self.wait_days(2),
            _ => {
                let hours = self.pick(&[1, 2, 4]);
                self.wait_hours(hours)
            }
        }
    }

    fn back_up_manually(&mut self) -> LifecycleResult {
        let keep = Some(self.one_in(3));
        self.log("manual backup");
        self.invoke_backup(&backup::Event {
            keep,
            ..backup::Event::default()
        })
    }

    /// Applies a random planned change. The cluster must be healthy.
    pub(super) fn apply_planned_change(&mut self) -> LifecycleResult {
        match self.random_below(14) {
            // protokube does not change membership automatically, and has no backups to restore.
            0..=2 if !self.has_etcd_2 => self.resize(),
            3 => self.roll_back_and_maybe_undo(),
            4 => self.recreate_cluster(),
            5 => self.back_up_manually(),
            6 | 7 if !self.has_etcd_2 => self.wait_and_restore_backup(),
            8 => self.run_rolling_update(),
            9 => self.shut_down_overnight(),
            10 => {
                self.wait_hours(4)?;
                let etcd = self.pick(self.etcd_clusters);
                self.abandon_restore(etcd);
                self.advance_randomly()
            }
            _ => self.advance_randomly(),
        }
    }

    fn resize(&mut self) -> LifecycleResult {
        let before = self.sim.members.len();
        let size = if before == 3 {
            self.pick(&[1, 1, 5])
        } else {
            3
        };
        if self.one_in(2) {
            let steps = self.random_below(4);
            self.resize_with_pause(size, steps)?;
        } else {
            self.resize_to(size);
        }
        if size > before {
            self.check_readiness()?;
        }
        self.wait_hours(1)?;
        if self.one_in(3) {
            self.wait_days(19)?;
        }
        Ok(())
    }

    fn wait_and_restore_backup(&mut self) -> LifecycleResult {
        self.wait_hours(4)?;
        let etcd = self.pick(self.etcd_clusters);
        if self.one_in(2) {
            self.replace_all_volumes(etcd);
        }
        self.restore_store_backup(etcd);
        if self.one_in(2) {
            self.repair_and_check()?;
        }
        self.wait_hours(4)
    }

    fn roll_back_and_maybe_undo(&mut self) -> LifecycleResult {
        self.wait_hours(2)?;
        self.recover(&rollback_request())?;
        if self.one_in(2) {
            self.recover(&undo_request())?;
        }
        self.settle();
        self.follow_status()
    }

    fn recreate_cluster(&mut self) -> LifecycleResult {
        // Run any due backup first. If it ran later, it would put the new cluster's snapshots into
        // a slot that belongs to the old cluster.
        self.run_schedule()?;
        self.delete_cluster();
        let accept = backup::Event {
            cluster: Some(CLUSTER.to_owned()),
            accept_deletion: Some(true),
            ..backup::Event::default()
        };
        match self.random_below(3) {
            0 => {
                self.wait_days(40)?;
                self.create_cluster();
            }
            1 => {
                self.invoke_backup(&accept)?;
                self.follow_status()?;
                self.create_cluster();
            }
            _ => {
                self.create_cluster();
                self.advance_randomly()?;
                self.invoke_backup(&accept)?;
            }
        }
        self.repair_and_check()?;
        self.wait_hours(1)
    }

    pub(super) fn inject_random_fault(&mut self) -> LifecycleResult {
        let etcd = self.pick(self.etcd_clusters);
        if self.is_fully_healthy() && self.one_in(6) {
            return self.wait_and_wipe_data(etcd);
        }
        if self.is_fully_healthy() && !self.has_etcd_2 && self.one_in(12) {
            self.add_unstarted_voter(etcd);
            return Ok(());
        }
        if self.etcd_clusters.len() > 1 && self.one_in(3) {
            self.fail_one_member_per_cluster();
            return Ok(());
        }
        let fault = self.pick(&[
            MemberFault::VolumeLost,
            MemberFault::VolumeLost,
            MemberFault::VolumeLost,
            MemberFault::DatabaseDamaged,
            MemberFault::DatabaseDamaged,
            MemberFault::LatentDatabaseDamage,
            MemberFault::WalDamaged,
            MemberFault::GroupScaledToZero,
            MemberFault::GroupDeleted,
            MemberFault::EtcdStops,
            MemberFault::NodeFailsToAttach,
            MemberFault::NodeStopped,
            MemberFault::NodeHangsOnShutdown,
        ]);
        // A stopped etcd is detectable only for `main`, because the others may just be idle.
        let etcd = if matches!(fault, MemberFault::EtcdStops) {
            "main"
        } else {
            etcd
        };
        let mut members = self.sim.members.clone();
        for _ in 0..self.random_below(members.len()) {
            members.remove(self.random_below(members.len()));
        }
        self.log(format!("{fault:?}: {} of {etcd}", members.join(",")));
        for member in members {
            self.inject_fault(fault, etcd, member);
        }
        self.settle();
        if self.one_in(6) {
            self.log("a pipeline runs kops");
            self.update_cluster();
            self.settle();
        }
        Ok(())
    }

    fn fail_one_member_per_cluster(&mut self) {
        for etcd in self.etcd_clusters {
            let member = self.pick(&self.sim.members.clone());
            let fault = self.pick(&[
                MemberFault::VolumeLost,
                MemberFault::VolumeLost,
                MemberFault::DatabaseDamaged,
                MemberFault::LatentDatabaseDamage,
            ]);
            self.log(format!("{fault:?}: {member} of {etcd}"));
            self.inject_fault(fault, etcd, member);
        }
        self.settle();
    }

    /// Simulates an apply that stops after creating its first volume and is never resumed.
    pub(super) fn abandon_restore(&mut self, etcd: &str) {
        self.log(format!("a restore of {etcd} is abandoned"));
        let event = restore::Event {
            replace: Some(true),
            ..etcd_cluster(self.sim.aws.cluster.as_str(), etcd).event(Mode::Plan)
        };
        let first = self.plan(event).unwrap().members.remove(0);
        self.sim
            .execute(&AwsCall::CreateVolume(Box::new(first.new)));
        self.abandoned_at = Some(self.sim.now);
    }

    pub(super) fn inject_fault(&mut self, fault: MemberFault, etcd: &str, member: &str) {
        let Some(volume) = self.member_volume(etcd, member) else {
            return;
        };
        let disk = self.sim.disks.get_mut(&volume).unwrap();
        let latent_damage = &mut self.sim.etcds.as_mut().unwrap().latent_damage;
        match fault {
            MemberFault::VolumeLost => self.sim.aws.volumes.retain(|other| other.id != volume),
            MemberFault::DatabaseDamaged => disk.verdict = Verdict::Corrupt,
            MemberFault::LatentDatabaseDamage => {
                if disk.verdict == Verdict::Ok {
                    latent_damage.insert(volume);
                }
                disk.verdict = Verdict::Corrupt;
            }
            MemberFault::WalDamaged => {
                latent_damage.remove(&volume);
                disk.verdict = Verdict::Corrupt;
                (disk.wal_last_term, disk.wal_last_index) = (None, None);
            }
            MemberFault::GroupScaledToZero => {
                if self.has_group(member) {
                    self.sim.group(member).size = GroupSize::ZERO;
                }
            }
            MemberFault::RemovedFromEtcd => self.remove_from_etcd(etcd, &volume),
            MemberFault::GroupDeleted => self.delete_group(member),
            MemberFault::EtcdStops => {
                self.etcds_mut().hung.insert(volume);
            }
            MemberFault::NodeStopped => {
                let nodes = self.sim.volume(volume.as_str()).attached_to.clone();
                self.sim.stopped.extend(nodes);
            }
            MemberFault::NodeHangsOnShutdown => {
                for node in self.sim.volume(volume.as_str()).attached_to.clone() {
                    self.sim.shut_down(&node);
                    self.sim.hang_on_shutdown.insert(node);
                }
            }
            MemberFault::NodeFailsToAttach => {
                if self.has_group(member) {
                    self.replace_node(member);
                    for node in self.sim.group(member).members.clone() {
                        self.sim.fail_to_attach.insert(node.id);
                    }
                }
            }
        }
    }

    /// etcd refuses a removal that would cost its quorum (`mayRemoveMember` in
    /// `server/etcdserver/server.go`), so the IDs of lost members have to go too.
    fn remove_from_etcd(&mut self, etcd: &str, volume: &VolumeId) {
        let mut others = self.etcds().serving[etcd].clone();
        others.retain(|other| other != volume);
        let voters: Vec<_> = others
            .iter()
            .filter_map(|other| self.sim.disks[other].member_id)
            .collect();
        for other in &others {
            let disk = self.sim.disks.get_mut(other).unwrap();
            disk.voters = Some(voters.clone());
            disk.wal_last_index = disk.wal_last_index.map(|index| index + 1);
        }
    }

    /// Adds a voter that never starts (kops#3412). etcd-manager removes it again if a quorum
    /// remains.
    pub(super) fn add_unstarted_voter(&mut self, etcd: &str) {
        self.log(format!("{etcd} gets a voter that never starts"));
        let id = self.etcds_mut().new_id("stranger");
        for volume in self.etcds().serving[etcd].clone() {
            let disk = self.sim.disks.get_mut(&volume).unwrap();
            disk.voters.as_mut().unwrap().push(id);
        }
        self.settle();
    }

    fn wait_and_wipe_data(&mut self, etcd: &'static str) -> LifecycleResult {
        // Wiped data is only detectable by comparison with an earlier verdict for the same volumes.
        let hours = self.pick(&[4, 5, 6]);
        self.wait_hours(hours)?;
        if self.one_in(2) {
            self.back_up_manually()?;
        }
        self.wipe_data(etcd);
        Ok(())
    }

    /// Simulates etcd-manager moving the data to its trashcan (etcd-manager#299), or protokube
    /// starting from scratch.
    pub(super) fn wipe_data(&mut self, etcd: &'static str) {
        self.log(format!("{etcd} is emptied"));
        self.emptied.insert(etcd, self.etcds().last_writes[etcd]);
        if self.has_etcd_2 {
            self.start_etcd_2_on_blank_volumes(etcd);
        } else {
            self.start_empty_etcd(etcd);
        }
        self.settle();
    }
}
