//! Builds a case's volumes and snapshots, runs its nodes, and checks the volumes in the end.

use std::collections::BTreeMap;

use jiff::SignedDuration;
use scenarios::disk::{SparseBlocks, protokube_volume};
use scenarios::kops::KopsVolume;
use scenarios::resources::SimulatedVolume;
use scenarios::tag_history::claims;
use scenarios::{DiskFixture, KopsCluster, LocalAccount, REGION, RawSnapshot, clock, tags};
use serde_json::{Value, json};

use super::cases::{Backups, Case, Damage, Events, Layout, Start};
use crate::backup::hours_ago;
use crate::etcds::CLUSTER;

/// One of an etcd cluster's two backups.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Age {
    Older,
    Newer,
}

/// A member as it was before the incident.
struct BackedUpMember {
    volume: KopsVolume,
    older_snapshot: String,
    newer_snapshot: String,
}

/// An account in which a case has happened.
pub(super) struct Incident<'a> {
    pub account: &'a LocalAccount,
    pub case: Case,
    members: Vec<BackedUpMember>,
    /// The control-plane nodes by member. The etcd clusters share them.
    nodes: BTreeMap<String, String>,
    /// The volumes as the operator finds them.
    initial_volumes: Vec<SimulatedVolume>,
}

impl<'a> Incident<'a> {
    pub(super) async fn create(account: &'a LocalAccount, case: Case) -> Self {
        account.freeze_clock(&hours_ago(24)).await;
        let mut cluster = KopsCluster::builder(CLUSTER)
            .etcd(case.etcd_clusters().iter().copied())
            .members(case.members().iter().copied())
            .create(account)
            .await;
        let mut members = Vec::new();
        for volume in cluster.volumes() {
            members.push(BackedUpMember {
                volume: volume.clone(),
                older_snapshot: seed_snapshot(account, case, volume, Age::Older).await,
                newer_snapshot: seed_snapshot(account, case, volume, Age::Newer).await,
            });
        }

        backdate(account, SignedDuration::from_mins(5)).await;
        for etcd in case.etcd_clusters() {
            for member in case.damaged_members(etcd) {
                if matches!(case.damage, Damage::MinorityBlank | Damage::AllBlank) {
                    cluster.replace(etcd, member).await;
                } else {
                    cluster.destroy_volume(etcd, member).await;
                }
            }
        }
        let mut incident = Self {
            account,
            case,
            members,
            nodes: BTreeMap::new(),
            initial_volumes: Vec::new(),
        };
        incident.start_nodes().await;
        incident.initial_volumes = account.volumes().await;
        incident
    }

    /// Returns the event that the operator types.
    pub(super) fn first_event(&self) -> Value {
        let first = self.members_of("main").next().unwrap();
        match self.case.start {
            Start::Empty => json!({}),
            Start::Cluster => json!({"cluster": CLUSTER}),
            Start::ClusterWithReplace => json!({"cluster": CLUSTER, "replace": true}),
            // The advice that names the stack setting also asks for the zone.
            Start::SnapshotId if self.case.backups == Backups::OtherToolAllowed => {
                json!({"snapshot_id": first.newer_snapshot, "zone": first.volume.zone})
            }
            Start::SnapshotId => json!({"snapshot_id": first.newer_snapshot}),
        }
    }

    /// Takes the zones from the cluster spec, if neither a snapshot nor a volume records them.
    pub(super) fn check_guessed_zones(&self, event: &mut Value) {
        if self.case.backups.is_from_other_tool() && self.initial_volumes.is_empty() {
            for member in self.members_of("main") {
                event["zones"][&member.volume.member] = json!(member.volume.zone);
            }
        }
    }

    fn members_of(&self, etcd: &str) -> impl Iterator<Item = &BackedUpMember> {
        self.members
            .iter()
            .filter(move |member| member.volume.etcd == etcd)
    }

    /// Attaches every volume that a node would find, long enough ago for a second stage.
    pub(super) async fn start_nodes(&mut self) {
        let account = self.account;
        backdate(account, SignedDuration::from_secs(90)).await;
        let volumes = account.volumes().await;
        for member in &self.members {
            let Some(volume) = member
                .live_volume(&volumes)
                .filter(|live| live.instance.is_none())
            else {
                continue;
            };
            let KopsVolume {
                etcd, member, zone, ..
            } = &member.volume;
            if !self.nodes.contains_key(member) {
                self.nodes
                    .insert(member.clone(), account.run_instance(zone).await);
            }
            let device = if etcd == "main" {
                "/dev/xvdu"
            } else {
                "/dev/xvdv"
            };
            account
                .attach(&volume.id, &self.nodes[member], device)
                .await;
        }
        account.reset_clock().await;
    }

    pub(super) async fn stop_nodes(&self) {
        for volume in self.account.volumes().await {
            if volume.instance.is_some() && volume.tags.contains_key("KubernetesCluster") {
                self.account.detach(&volume.id).await;
            }
        }
    }

    /// Returns whether a volume that survived the incident with its data has been retired.
    pub(super) async fn has_retired_data(&self, etcd: &str) -> bool {
        let volumes = self.account.volumes().await;
        self.members_of(etcd).any(|member| {
            let original = volumes.iter().find(|volume| volume.id == member.volume.id);
            original.is_some() && original != member.live_volume(&volumes)
        })
    }

    /// Asserts that each etcd cluster that needs a restore has a quorum of restored volumes.
    pub(super) async fn assert_first_stages_done(&self) {
        let volumes = self.account.volumes().await;
        for etcd in self.case.etcd_clusters() {
            let live = self
                .members_of(etcd)
                .filter_map(|member| member.live_volume(&volumes));
            let restored = live.filter(|volume| volume.snapshot.is_some()).count();
            assert!(
                restored >= self.case.quorum() || !self.case.restores(etcd),
                "the nodes should not start before the first stage of {etcd}"
            );
        }
    }

    /// Asserts that each member has either its newest intact backup, or the volume that it had.
    pub(super) async fn assert_final_volumes(&self) {
        let volumes = self.account.volumes().await;
        let mut restored = 0;
        for member in &self.members {
            let KopsVolume {
                etcd, zone, tags, ..
            } = &member.volume;
            let name = &tags["Name"];
            let live = member.live_volume(&volumes);
            if !self.case.restores(etcd) {
                let [before, after] = [member.live_volume(&self.initial_volumes), live]
                    .map(|volume| volume.map(|volume| (&volume.id, &volume.tags)));
                assert_eq!(before, after, "{name} should be unchanged");
                continue;
            }
            let omits_corrupt = self.case.omits_corrupt_member(etcd);
            if omits_corrupt && member.volume.member == self.case.members()[0] {
                assert_eq!(live, None, "{name} should rejoin empty");
                continue;
            }
            let live = live.unwrap_or_else(|| panic!("{name} should have a volume"));
            let expected = if self.case.is_corrupt(etcd) && !omits_corrupt {
                &member.older_snapshot
            } else {
                &member.newer_snapshot
            };
            assert_eq!(
                live.snapshot.as_ref(),
                Some(expected),
                "{name} should be restored from the expected snapshot"
            );
            assert_eq!(live.zone, *zone, "{name} should keep its zone");
            for (key, value) in tags {
                assert_eq!(
                    live.tags.get(key),
                    Some(value),
                    "{name} should keep its {key} tag"
                );
            }
            restored += 1;
        }
        let created = volumes.iter().filter(|volume| {
            volume.snapshot.is_some() && volume.tags.contains_key("KubernetesCluster")
        });
        assert_eq!(created.count(), restored, "every new volume should be used");
    }
}

impl BackedUpMember {
    /// Returns the volume that the member's node would mount.
    fn live_volume<'v>(&self, volumes: &'v [SimulatedVolume]) -> Option<&'v SimulatedVolume> {
        let KopsVolume { etcd, member, .. } = &self.volume;
        let mut live = volumes
            .iter()
            .filter(|volume| claims(&volume.tags, CLUSTER, etcd, member));
        let first = live.next();
        assert_eq!(
            live.next(),
            None,
            "{member} of {etcd} should have at most one volume"
        );
        first
    }
}

async fn backdate(account: &LocalAccount, age: SignedDuration) {
    account
        .freeze_clock(&(clock::now() - age).to_string())
        .await;
}

/// Seeds a snapshot with a verdict, or else with contents for `verify` to read.
async fn seed_snapshot(
    account: &LocalAccount,
    case: Case,
    volume: &KopsVolume,
    age: Age,
) -> String {
    let is_corrupt = case.is_corrupt(&volume.etcd) && age == Age::Newer && volume.member == "a";
    let is_unverified = match age {
        Age::Older => case.backups == Backups::Unverified,
        Age::Newer => case.backups.is_unverified(),
    };
    let mut snapshot = raw_snapshot(case.backups, volume, age);
    if !is_unverified && !case.backups.is_from_other_tool() {
        let verdict = if is_corrupt {
            format!("corrupt at={} reason=the WAL has a wrong CRC", hours_ago(0))
        } else {
            ok_verdict(case, volume, age)
        };
        snapshot = snapshot.tagged([("etcd-backup/verified", verdict.as_str())]);
    }
    let id = account.seed_snapshots(&[snapshot]).await.remove(0);
    // `verify` finds a snapshot without contents corrupt.
    if is_unverified && !is_corrupt {
        account.put_disk(&id, &disk(case, &volume.member)).await;
    }
    id
}

fn raw_snapshot(backups: Backups, volume: &KopsVolume, age: Age) -> RawSnapshot {
    let slot = match age {
        Age::Older => hours_ago(1),
        Age::Newer => hours_ago(0),
    };
    let id = &volume.id;
    if backups.is_from_other_tool() {
        return RawSnapshot::new(id, &slot).tags(&volume.tags);
    }
    let region = if backups.is_remote() {
        "us-east-1"
    } else {
        REGION
    };
    let zone = volume.zone.replace(REGION, region);
    let settings = format!(
        "id={id} type=gp3 size=20 iops=3000 throughput=125 zone={zone} encrypted=true made=blank"
    );
    let source = match backups {
        Backups::Copies | Backups::RemoteCopies => "vol-ffffffff",
        Backups::RemoteCopiesWithVolumeId => "vol-0123456789abcdef0",
        _ => id,
    };
    let snapshot =
        RawSnapshot::new(source, &slot).tags(&tags::snapshot(&volume.tags, &slot, &settings));
    if source == id {
        snapshot.with_request_id("of-the-past")
    } else {
        snapshot.description(&format!("Copied from {region}"))
    }
}

/// Returns an intact member's verdict. In a busy etcd's newer backup, the logs differ enough to
/// need two stages. The older backup has a short log and no IDs, to agree with any recorded volume.
fn ok_verdict(case: Case, volume: &KopsVolume, age: Age) -> String {
    let rank = case
        .members()
        .iter()
        .position(|member| *member == volume.member)
        .unwrap();
    let is_idle = volume.etcd == "events" && case.events == Events::DamagedWhileIdle;
    let last = match age {
        Age::Older => 2,
        Age::Newer if is_idle => 500,
        Age::Newer => 500 + 50 * rank,
    };
    let layout = match case.layout {
        Layout::EtcdManager => format!("revision={last} index={last} layout=etcd-manager"),
        Layout::Protokube => "layout=protokube".to_owned(),
    };
    format!(
        "ok at={} term=2 last=2.{last} commit={last} {layout}",
        hours_ago(0)
    )
}

fn disk(case: Case, member: &str) -> SparseBlocks {
    match case.layout {
        Layout::Protokube => protokube_volume(&format!("2.2.1-{member}")),
        Layout::EtcdManager if case.size == 1 => DiskFixture::load("clean-3.5").blocks,
        Layout::EtcdManager => DiskFixture::for_member(member).blocks,
    }
}
