//! Running clusters that have something to lose.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;
use scenarios::control_plane::ControlPlane;
use scenarios::{
    DiskFixture, KopsCluster, LocalAccount, LocalAws, RunningFunction, TestFunction, clock,
};
use serde_json::{Value, json};

use super::Offer;
use crate::etcds::CLUSTER;
use crate::recover::ALL_MEMBERS;

#[derive(Debug, Clone, Copy)]
pub(super) enum Situation {
    /// Two of three volumes are lost.
    Survivor,
    /// The survivor also has a duplicate, made from its snapshot.
    DuplicateVolume,
    /// All volumes are lost, and EBS has not completed the newest point.
    PendingPoint,
    /// A new etcd has replaced the data, and has a verified point.
    Wipe,
    /// The zones of these members are down, and the operator asks for a rollback.
    ZoneOutage(&'static [&'static str]),
}

impl Situation {
    async fn create(self, account: &LocalAccount) -> ControlPlane<'_> {
        let cluster = KopsCluster::builder(CLUSTER).etcd(["main"]);
        let cluster = cluster.create(account).await;
        let plane = match self {
            Self::Wipe => {
                let old_etcd = |member: &str| DiskFixture::from_set("3.5-close-0", member);
                cluster.start_with_disks(old_etcd).await
            }
            _ => cluster.start().await,
        };
        back_up_and_verify(&plane).await;
        match self {
            Self::Survivor => plane.destroy_volumes("main", &["a", "b"]).await,
            Self::DuplicateVolume => {
                plane.destroy_volumes("main", &["a", "b"]).await;
                duplicate_from_snapshot(account, &plane, "c").await;
            }
            Self::PendingPoint => {
                account.keep_snapshots_pending().await;
                plane.cli().run_json("backup").await;
                plane.destroy_volumes("main", &ALL_MEMBERS).await;
            }
            Self::Wipe => {
                for member in ALL_MEMBERS {
                    let new_etcd = DiskFixture::for_member(member);
                    let volume = plane.kops.volume("main", member);
                    plane.overwrite(volume, &new_etcd.blocks).await;
                }
                back_up_and_verify(&plane).await;
            }
            Self::ZoneOutage(members) => {
                for member in members {
                    plane.set_zone_down(member, true).await;
                }
            }
        }
        plane
    }

    /// Returns the event that an operator would send first.
    pub(super) fn first_event(self) -> Value {
        match self {
            Self::ZoneOutage(_) => json!({"cluster": CLUSTER, "replace": true}),
            _ => json!({}),
        }
    }
}

async fn back_up_and_verify(plane: &ControlPlane<'_>) {
    let shell = plane.cli();
    shell.run_json("backup").await;
    shell.run_json("verify").await;
    clock::skip(Duration::from_mins(10));
}

async fn duplicate_from_snapshot(account: &LocalAccount, plane: &ControlPlane<'_>, member: &str) {
    let original = plane.kops.get("main", member);
    let mut snapshots = account.snapshots().await.into_iter();
    let snapshot = snapshots.find(|it| it.volume == original.id).unwrap();
    let request = account.ec2().create_volume().snapshot_id(snapshot.id);
    let copy = request.availability_zone(&original.zone).send().await;
    let id = copy.unwrap().volume_id.unwrap();
    account.tag(&id, &original.tags).await;
}

/// An account in one situation, with the stack's functions.
pub(super) struct Site {
    pub account: LocalAccount,
    pub plan: RunningFunction,
    pub recover: RunningFunction,
    situation: Situation,
    points: BTreeSet<Timestamp>,
    zones: BTreeSet<String>,
}

impl Site {
    pub(super) async fn create(situation: Situation) -> Self {
        let account = LocalAws::account();
        let plane = situation.create(&account).await;
        let snapshots = account.snapshots().await;
        let points = snapshots
            .iter()
            .map(|it| &it.tags["etcd-backup/recovery-point"]);
        Self {
            plan: TestFunction::plan().account(&account).start().await,
            recover: plane.recover_function().start().await,
            situation,
            points: points.map(|time| time.parse().unwrap()).collect(),
            zones: plane.kops.volumes().map(|it| it.zone.clone()).collect(),
            account,
        }
    }

    /// Reverts what an attempt has changed.
    pub(super) async fn reset(&mut self) {
        // Hung calls take simulated minutes, and a point is awaited for only half an hour.
        if matches!(self.situation, Situation::PendingPoint) {
            self.account.close().await;
            *self = Self::create(self.situation).await;
        }
        for snapshot in self.account.snapshots().await {
            if snapshot.tags.contains_key("etcd-backup/probe") {
                let deletion = self.account.ec2().delete_snapshot();
                deletion.snapshot_id(snapshot.id).send().await.unwrap();
            }
        }
    }

    /// Names a recovery point by its number, which is the same in every account.
    pub(super) fn name_point(&self, time: &Value) -> String {
        let time: Timestamp = time.as_str().unwrap().parse().unwrap();
        let index = self.points.iter().position(|point| *point == time);
        format!("point {}", index.unwrap() + 1)
    }

    /// Returns the offer of a restore or recovery, which stops all control-plane nodes.
    pub(super) fn restore(&self, data: BTreeMap<String, String>, summary: &str) -> Offer {
        Offer {
            data,
            stopped_zones: self.zones.clone(),
            summary: summary.to_owned(),
        }
    }
}
