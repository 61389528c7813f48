//! Simulates kops, which creates a blank volume for any that it cannot find (`EBSVolume.Find`), and
//! leaves a removed member's volume unchanged (kops#16971).

use etcd_backup_contract::findings::{Findings, Layout};

use super::ClusterLifecycle;
use super::etcds::{ETCD_2, blank_disk};
use crate::model::ec2::ids::VolumeId;
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::recovery::record::GroupSize;
use crate::recover::tests::simulation::{etcd_name, zone};

pub(super) const MEMBERS: [&str; 5] = ["a", "b", "c", "d", "e"];

impl ClusterLifecycle {
    /// The volume that has this member's tag.
    pub(super) fn member_volume(&self, etcd: &str, member: &str) -> Option<VolumeId> {
        let is_match = |volume: &&Volume| {
            let is_tagged = tags::etcd_tags(&volume.tags).next().is_some();
            is_tagged && etcd_name(volume) == etcd && volume.zone == zone(member)
        };
        Some(self.sim.aws.volumes.iter().find(is_match)?.id.clone())
    }

    pub(super) fn has_group(&self, member: &str) -> bool {
        let groups = &self.sim.aws.groups;
        groups
            .iter()
            .any(|group| group.zones.contains(&zone(member)))
    }

    pub(super) fn create_cluster(&mut self) {
        let size = self.pick(&[1, 3, 3, 3, 5]);
        self.create_cluster_with_size(size);
    }

    pub(super) fn create_cluster_with_size(&mut self, size: usize) {
        self.log(format!("a cluster of {size} is created"));
        self.sim.members = MEMBERS[..size].to_vec();
        self.update_cluster();
        for etcd in self.etcd_clusters {
            self.start_empty_etcd(etcd);
        }
        if self.has_etcd_2 {
            self.switch_to_etcd_2();
        }
        self.settle();
    }

    /// Converts the cluster to etcd 2, with a log so long that a wiped etcd never catches up.
    fn switch_to_etcd_2(&mut self) {
        for volume in &self.sim.aws.volumes {
            let disk = self.sim.disks.get_mut(&volume.id).unwrap();
            disk.etcd_version = Some(ETCD_2.to_owned());
            disk.layout = Some(Layout::Protokube);
            disk.wal_last_index = Some(1_000_000);
        }
        self.sim.clear_stores();
    }

    /// protokube starts etcd on blank volumes with its fixed token, so all ids are as before (seen
    /// with kops 1.11.1 and etcd 2.2.1).
    pub(super) fn start_etcd_2_on_blank_volumes(&mut self, etcd: &str) {
        let members = self.sim.members.clone();
        let old: Vec<VolumeId> = members
            .iter()
            .filter_map(|member| self.member_volume(etcd, member))
            .collect();
        self.replace_all_volumes(etcd);
        for (member, old) in members.iter().zip(&old) {
            let empty = Findings {
                db_bytes: None,
                wal_last_index: None,
                term: None,
                ..self.sim.disks[old].clone()
            };
            self.sim
                .disks
                .insert(self.member_volume(etcd, member).unwrap(), empty);
        }
    }

    pub(super) fn replace_all_volumes(&mut self, etcd: &str) {
        self.sim
            .aws
            .volumes
            .retain(|volume| etcd_name(volume) != etcd || volume.target_member().is_some());
        self.update_cluster();
    }

    /// Terminates a member's node. Its group launches a replacement, which has not booted on
    /// return.
    pub(super) fn replace_node(&mut self, member: &str) {
        for node in self.sim.group(member).members.clone() {
            self.sim.shut_down(&node.id);
        }
        self.sim.advance_seconds(self.sim.latencies.shutdown);
    }

    pub(super) fn start_empty_etcd(&mut self, etcd: &str) {
        let members = self.sim.members.clone();
        let disks = self.sim.etcds.as_mut().unwrap().new_etcd(&members);
        for (member, disk) in members.iter().zip(disks) {
            let volume = self.member_volume(etcd, member).unwrap();
            self.sim.disks.insert(volume, disk);
        }
    }

    pub(super) fn update_cluster(&mut self) {
        for member in self.sim.members.clone() {
            if !self.has_group(member) {
                self.sim.add_group(member);
            }
            self.sim.group(member).size = GroupSize { min: 1, desired: 1 };
            for etcd in self.etcd_clusters {
                let generation = format!("blank{}", self.sim.disks.len());
                let mut volume = self.sim.kops_volume(&generation, etcd, member);
                if let Some(found) = self.member_volume(etcd, member) {
                    self.sim.volume(found.as_str()).tags = volume.tags;
                } else {
                    volume.created = self.sim.now;
                    self.sim.disks.insert(volume.id.clone(), blank_disk());
                    self.sim.aws.volumes.push(volume);
                }
                if !self.has_etcd_2 {
                    self.sim.write_spec(etcd, "3.5.16");
                }
            }
        }
    }

    pub(super) fn resize_to(&mut self, size: usize) {
        self.start_resize(size);
        self.finish_resize();
    }

    pub(super) fn start_resize(&mut self, size: usize) {
        let before = self.sim.members.len();
        self.log(format!("resize from {before} to {size} members"));
        // A member that returns needs a blank volume.
        for member in MEMBERS.iter().take(size).skip(before) {
            self.sim
                .aws
                .volumes
                .retain(|volume| volume.zone != zone(member));
        }
        self.sim.members = MEMBERS[..size].to_vec();
        self.update_cluster();
        self.settle();
    }

    pub(super) fn finish_resize(&mut self) {
        for member in &MEMBERS[self.sim.members.len()..] {
            self.delete_group(member);
        }
        self.settle();
        // A point with different members can only be restored manually, after changing the spec.
        self.good_points.clear();
    }

    pub(super) fn delete_group(&mut self, member: &str) {
        if !self.has_group(member) {
            return;
        }
        for node in self.sim.group(member).members.clone() {
            self.sim.shut_down(&node.id);
        }
        let groups = &mut self.sim.aws.groups;
        groups.retain(|group| !group.zones.contains(&zone(member)));
    }

    pub(super) fn delete_cluster(&mut self) {
        self.log("the cluster is deleted");
        for member in MEMBERS {
            self.delete_group(member);
        }
        self.sim.aws.volumes.clear();
        self.good_points.clear();
        self.settle();
    }

    /// Advances time until nodes have finished terminating and starting.
    pub(super) fn settle(&mut self) {
        for _ in 0..5 {
            self.sim.advance_seconds(150);
        }
    }
}
