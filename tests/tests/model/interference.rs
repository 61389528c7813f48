//! Outside changes made by EC2, operators and other tools.

use jiff::SignedDuration;
use scenarios::resources::SimulatedSnapshot;
use scenarios::{RawSnapshot, RawVolume, tags};

use super::operations::LookalikeKind;
use super::points::{PointsBySlot, ids, slot_name};
use super::simulation::{BackupModel, ModelMember};
use crate::sequences::pick;

const OTHER_ACCOUNT: &str = "999988887777";

impl BackupModel<'_> {
    async fn managed_snapshots(&self) -> Vec<SimulatedSnapshot> {
        let (points, mut snapshots) = self.observe().await;
        snapshots.retain(|snapshot| ids(points.values()).any(|id| id == snapshot.id));
        snapshots
    }

    async fn pending(&self) -> Vec<String> {
        let pending = self
            .managed_snapshots()
            .await
            .into_iter()
            .filter(|snapshot| snapshot.state == "pending");
        pending
            .map(|snapshot| snapshot.id)
            .filter(|id| !self.stuck.contains(id))
            .collect()
    }

    pub(super) async fn settle(&self, every: u8) {
        let settled: Vec<String> = self
            .pending()
            .await
            .into_iter()
            .step_by(every.into())
            .collect();
        self.account
            .change_snapshots(settled)
            .state("completed")
            .await;
    }

    pub(super) async fn fail_snapshot(&self, index: u8) {
        if let Some(id) = pick(&self.pending().await, index) {
            self.account
                .change_snapshots(id)
                .state("error")
                .state_message("Client.InternalError")
                .await;
        }
    }

    pub(super) async fn stall_snapshot(&mut self, index: u8) {
        let pending = self.pending().await;
        self.stuck.extend(pick(&pending, index).cloned());
    }

    pub(super) async fn lose_volume(&mut self, index: u8) {
        let present: Vec<usize> = (0..self.members.len())
            .filter(|n| self.members[*n].volume.is_some())
            .collect();
        if let Some(n) = pick(&present, index) {
            self.delete_volume(*n).await;
        }
    }

    pub(super) async fn lose_all_volumes(&mut self, index: u8) {
        let Some(etcd_cluster) =
            pick(&self.members, index).map(|member| member.etcd_cluster.clone())
        else {
            return;
        };
        for n in 0..self.members.len() {
            if self.members[n].etcd_cluster == etcd_cluster {
                self.delete_volume(n).await;
            }
        }
    }

    /// Replaces a lost volume, or any volume if none is lost.
    pub(super) async fn replace(&mut self, index: u8) {
        let lost: Vec<usize> = (0..self.members.len())
            .filter(|n| self.members[*n].volume.is_none())
            .collect();
        let any: Vec<usize> = (0..self.members.len()).collect();
        let Some(&n) = pick(&lost, index).or_else(|| pick(&any, index)) else {
            return;
        };
        self.delete_volume(n).await;
        self.create_blank_volume(n).await;
    }

    pub(super) async fn replace_lost(&mut self) {
        for n in 0..self.members.len() {
            if self.members[n].volume.is_none() {
                self.create_blank_volume(n).await;
            }
        }
    }

    async fn delete_volume(&mut self, n: usize) {
        if let Some(volume) = self.members[n].volume.take() {
            self.account.detach(&volume).await;
            self.account.delete_volume(&volume).await;
        }
    }

    async fn create_blank_volume(&mut self, n: usize) {
        let ModelMember { zone, tags, .. } = &self.members[n];
        let volume = RawVolume::in_zone(zone)
            .tags(tags)
            .create(self.account)
            .await;
        let node = self.account.run_instance(zone).await;
        self.account.attach(&volume, &node, "/dev/xvdu").await;
        self.members[n].volume = Some(volume);
    }

    pub(super) async fn pin(&self, index: u8) {
        if let Some(snapshot) = pick(&self.managed_snapshots().await, index) {
            self.account
                .change_snapshots(&snapshot.id)
                .tags(&tags::from_pairs([("etcd-backup/keep", "because")]))
                .await;
        }
    }

    pub(super) async fn unpin(&self, index: u8) {
        let (points, _) = self.observe().await;
        let pinned: Vec<_> = points
            .values()
            .flat_map(PointsBySlot::values)
            .filter(|point| point.is_pinned())
            .collect();
        if let Some(point) = pick(&pinned, index) {
            let ids: Vec<String> = point.0.iter().map(|snapshot| snapshot.id.clone()).collect();
            self.account
                .change_snapshots(ids)
                .tags(&tags::from_pairs([("etcd-backup/keep", "false")]))
                .await;
        }
    }

    pub(super) async fn add_foreign_snapshot(&mut self, kind: LookalikeKind, index: u8) {
        self.tally.count_variant(&kind);
        let managed = self.managed_snapshots().await;
        let copy_of = |volume: &str, snapshot: &SimulatedSnapshot| {
            RawSnapshot::new(volume, &snapshot.start_time.to_string()).tags(&snapshot.tags)
        };
        let seeded = match (kind, pick(&managed, index), pick(&self.members, index)) {
            (LookalikeKind::KopsTagsOnly, _, Some(member)) => {
                self.snapshot_with_kops_tags(member, &[])
            }
            (LookalikeKind::PointTagOnly, Some(snapshot), Some(member)) => self
                .snapshot_with_kops_tags(
                    member,
                    &[(
                        "etcd-backup/recovery-point",
                        &snapshot.tags["etcd-backup/recovery-point"],
                    )],
                ),
            (LookalikeKind::Copy, Some(snapshot), _) => {
                copy_of("vol-ffffffff", snapshot).description("a copy")
            }
            (LookalikeKind::OtherOwner, Some(snapshot), _) => copy_of(&snapshot.volume, snapshot)
                .description(&snapshot.description)
                .owned_by(OTHER_ACCOUNT),
            _ => return,
        };
        let ids = self.account.seed_snapshots(&[seeded]).await;
        self.foreign.extend(self.account.snapshot(&ids[0]).await);
    }

    fn snapshot_with_kops_tags(
        &self,
        member: &ModelMember,
        extra_tags: &[(&str, &str)],
    ) -> RawSnapshot {
        let ModelMember { volume, tags, .. } = member;
        let start = slot_name(self.slot);
        RawSnapshot::new(volume.as_deref().unwrap_or("vol-0000aaaa"), &start)
            .tags(tags)
            .tagged(extra_tags.iter().copied())
    }

    /// Delays each member's duplicate snapshots in `slot` by a multiple of `spread_secs` seconds.
    pub(super) async fn spread_duplicates(&self, slot: i64, spread_secs: u8) {
        let (points, _) = self.observe().await;
        for point in points.values().filter_map(|points| points.get(&slot)) {
            for (n, member) in (1..).zip(point.members()) {
                let later = point
                    .0
                    .iter()
                    .filter(|snapshot| snapshot.member == member && snapshot.is_usable())
                    .skip(1);
                for snapshot in later {
                    // Use a different delay per member, so that the least skewed set mixes
                    // originals and duplicates.
                    let start = snapshot.started + i64::from(spread_secs) * n * 1000;
                    let start = jiff::Timestamp::from_millisecond(start)
                        .unwrap()
                        .to_string();
                    self.account
                        .change_snapshots(&snapshot.id)
                        .start_time(&start)
                        .await;
                }
            }
        }
        // Make the next replacement volume newer than all of these snapshots, and older than the
        // next delivery.
        let after = jiff::Timestamp::from_second(slot).unwrap() + SignedDuration::from_secs(35);
        self.account.freeze_clock(&after.to_string()).await;
    }
}
