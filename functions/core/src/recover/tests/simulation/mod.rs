//! A kops cluster on a simulated AWS, in which a recovery's calls take effect and time passes.

mod calls;
pub(super) mod replacement;
mod time;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use etcd_backup_contract::findings::{EtcdId, Findings};
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::position::Ancestry;
use jiff::{SignedDuration, Timestamp};

use super::super::{
    AwsCall, CreateSnapshotParams, FailedLaunch, GroupLifecycle, GroupMember, Instance,
    InstanceState, LaunchCapability, ObservedCluster, RequiredRead, ScalingGroup,
    StoreControlFiles,
};
use super::life::{EtcdSimulator, blank_disk, read_disk};
use crate::model::ec2::ids::{
    Cluster, EtcdCluster, InstanceId, Member, SnapshotId, VolumeId, Zone,
};
use crate::model::ec2::node_state::InactiveState;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::status_checks::VolumeFault;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::fixtures::{etcd_cluster, managed_snapshot};
use crate::model::raft::quorum;
use crate::model::recovery::record::{GroupSize, RecoveryRecord};
use crate::model::recovery::storage::RecordTags;
use crate::model::restore_tags::retirement::TagChange;
use crate::model::snapshot::{CorruptVolumes, Snapshot, SnapshotState};
use crate::model::store::contents::{StoreContents, StoreControlState, UnreadableStore};
use crate::model::volume_plan::new_volume::{Blank, NewVolume, ReturnedVolume};
use crate::recover::StoreSpec;

pub(super) const CLUSTER: &str = "k8s.example.com";
/// The time of each simulation's initial recovery point.
pub(super) const FIRST_POINT: &str = "2026-11-23T02:00:00Z";
/// How long kops' lifecycle hook keeps a node running after its group has scaled in.
const LIFECYCLE_HOOK_DELAY: SignedDuration = SignedDuration::from_secs(300);

/// The durations of simulated operations, in seconds.
#[derive(Debug, Clone, Copy)]
pub(super) struct SimulatedLatencies {
    pub volume: i64,
    pub shutdown: i64,
    /// Seconds from a node's launch until it attaches its volumes.
    pub boot: i64,
    /// Seconds from volume attachment until etcd is running.
    pub etcd: i64,
    pub snapshot: i64,
}

/// An operation that never succeeds in an availability zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ZoneFault {
    TerminationHangs,
    LaunchFails,
    VolumeCreationHangs,
    DetachHangs,
    SnapshotHangs,
    EtcdFailsToStart,
}

#[derive(Debug, Clone)]
pub(super) struct RecoverySimulation {
    pub now: Timestamp,
    pub latencies: SimulatedLatencies,
    pub faults: BTreeSet<(ZoneFault, Zone)>,
    /// Nodes that are running but never attach a volume (kops#5410).
    pub fail_to_attach: BTreeSet<InstanceId>,
    /// Nodes in the `stopped` state. Their Auto Scaling groups do not replace them, as if the nodes
    /// were in Standby.
    pub stopped: BTreeSet<InstanceId>,
    /// Nodes that hang in `shutting-down` with their volumes until forced to terminate (kops#4128).
    pub hang_on_shutdown: BTreeSet<InstanceId>,
    /// The visible AWS state, and the results of the current run's reads and calls.
    pub aws: ObservedCluster,
    /// The etcd data on each volume.
    pub disks: BTreeMap<VolumeId, Findings>,
    /// The etcd data in each snapshot.
    pub snapshot_contents: BTreeMap<SnapshotId, Findings>,
    /// Ancestry results by snapshot ID. Unlisted snapshots count as ancestors of the survivor.
    pub ancestries: BTreeMap<&'static str, Ancestry>,
    /// The time of the last write in a survivor's log.
    pub last_write: Option<Timestamp>,
    /// The number of temporary snapshots created so far.
    pub temp_snapshots_created: usize,
    /// The members in the cluster's spec.
    pub members: Vec<&'static str>,
    /// The full etcd simulation, with writes and membership changes. If `None`, only elections are
    /// simulated.
    pub etcds: Option<EtcdSimulator>,
    /// The request that created each blank volume, by client token.
    pub blank_volume_requests: BTreeMap<String, NewVolume<Blank>>,
    /// The volume that each client token has created.
    token_volumes: BTreeMap<String, ReturnedVolume>,
    /// Whether EC2 rejects a deleted volume's client token (aws-ebs-csi-driver#1951), instead of
    /// returning that volume.
    pub rejects_spent_tokens: bool,
    /// Whether EC2 deletes each new volume at once, because it cannot use the KMS key.
    pub has_unusable_key: bool,
    /// When each node that is shutting down will be terminated.
    termination_times: BTreeMap<InstanceId, Timestamp>,
    /// When the lifecycle hook expires for each node that is leaving its group.
    hook_deadlines: BTreeMap<InstanceId, Timestamp>,
    /// The volumes on which etcd was running at the previous time step.
    running: BTreeSet<VolumeId>,
}

pub(super) fn zone(member: &str) -> Zone {
    Zone::parse(&format!("eu-central-1{member}")).unwrap()
}

/// The last letter of a zone, which is also the name of its member.
pub(super) fn zone_member(zone: &Zone) -> &str {
    &zone.as_str()[zone.as_str().len() - 1..]
}

fn parse_etcd_name(etcd: &str) -> EtcdCluster {
    EtcdCluster::parse(etcd).unwrap()
}

fn seconds(seconds: i64) -> SignedDuration {
    SignedDuration::from_secs(seconds)
}

impl RecoverySimulation {
    /// A running cluster with the etcd cluster `main`, half an hour after its recovery point.
    pub(super) fn with_three_members() -> Self {
        Self::new(&["a", "b", "c"], &["main"])
    }

    /// Creates a running cluster with one recovery point. In that point, each member's log is
    /// longer than the previous member's log, so a restore starts the last members in its first
    /// stage.
    pub(super) fn new(members: &[&'static str], etcd_clusters: &[&str]) -> Self {
        let mut sim = Self {
            now: "2026-11-23T01:30:00Z".parse().unwrap(),
            latencies: SimulatedLatencies {
                volume: 5,
                shutdown: 40,
                boot: 120,
                etcd: 10,
                snapshot: 5,
            },
            faults: BTreeSet::new(),
            fail_to_attach: BTreeSet::new(),
            stopped: BTreeSet::new(),
            hang_on_shutdown: BTreeSet::new(),
            aws: ObservedCluster::new(Cluster::parse(CLUSTER).unwrap()),
            disks: BTreeMap::new(),
            snapshot_contents: BTreeMap::new(),
            ancestries: BTreeMap::new(),
            last_write: None,
            temp_snapshots_created: 0,
            members: members.to_vec(),
            etcds: None,
            blank_volume_requests: BTreeMap::new(),
            token_volumes: BTreeMap::new(),
            rejects_spent_tokens: false,
            has_unusable_key: false,
            termination_times: BTreeMap::new(),
            hook_deadlines: BTreeMap::new(),
            running: BTreeSet::new(),
        };
        for member in members {
            sim.add_group(member);
        }
        for etcd in etcd_clusters {
            sim.add_etcd_cluster(etcd);
        }
        sim.advance_minutes(30);
        sim.back_up();
        sim.advance_minutes(30);
        sim
    }

    /// Begins the IDs of a cluster with another name, so that one listing can have several clusters.
    pub(super) fn id_prefix(&self) -> String {
        match self.aws.cluster.as_str() {
            CLUSTER => String::new(),
            other => format!("{other}-"),
        }
    }

    pub(super) fn add_group(&mut self, member: &str) {
        let cluster = self.aws.cluster.to_string();
        let name = format!("{member}.masters.{cluster}");
        let tags = [
            (tags::CLUSTER, cluster.as_str()),
            (tags::ROLE_MASTER, tags::ROLE_VALUE),
        ];
        self.aws
            .launches
            .insert(name.clone(), LaunchCapability::Possible(None));
        self.aws.groups.push(ScalingGroup {
            name,
            tags: tags
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .into(),
            zones: [zone(member)].into(),
            size: GroupSize { min: 1, desired: 1 },
            max: 1,
            suspended: BTreeSet::new(),
            has_warm_pool: false,
            members: Vec::new(),
            failed_launch: None,
            activities_error: None,
        });
    }

    /// Builds a volume as kops would create it, with an ID like `vol-<generation>-main-a`.
    pub(super) fn kops_volume(&self, generation: &str, etcd: &str, member: &str) -> Volume {
        let id = etcd_cluster(self.aws.cluster.as_str(), etcd);
        let volume_id = format!("vol-{}{generation}-{etcd}-{member}", self.id_prefix());
        let mut volume = Volume::for_member(member).with_id(&volume_id);
        volume.state = VolumeState::Available;
        volume.tags = Tags::from([
            (tags::NAME.to_owned(), id.volume_name(member)),
            (tags::CLUSTER.to_owned(), id.cluster.to_string()),
            (
                id.etcd_key(),
                format!("{member}/{}", self.members.join(",")),
            ),
            (tags::ROLE_MASTER.to_owned(), tags::ROLE_VALUE.to_owned()),
            (
                tags::ROLE_CONTROL_PLANE.to_owned(),
                tags::ROLE_VALUE.to_owned(),
            ),
            (id.owned_key(), tags::OWNED.to_owned()),
        ]);
        volume
    }

    fn add_etcd_cluster(&mut self, etcd: &str) {
        let id = etcd_cluster(CLUSTER, etcd);
        let voters: Vec<EtcdId> = (0..self.members.len() as u64).map(EtcdId).collect();
        for (member, member_id) in self.members.iter().zip(&voters) {
            let volume = self.kops_volume("old", etcd, member);
            let index = Some(100 + 10 * member_id.0);
            let disk = Findings {
                verdict: Verdict::Ok,
                etcd_version: Some("3.5".to_owned()),
                cluster_id: Some(EtcdId(0xc1)),
                member_id: Some(*member_id),
                wal_last_index: index,
                wal_last_term: Some(1),
                term: Some(1),
                commit: index,
                commit_term: Some(1),
                voters: Some(voters.clone()),
                ..Findings::default()
            };
            self.disks.insert(volume.id.clone(), disk);
            self.aws.volumes.push(volume);
        }
        let store = StoreControlFiles {
            location: format!("s3://state/{CLUSTER}/backups/etcd/{etcd}"),
            template: Some("s3://state/{cluster}/backups/etcd/{etcd_cluster}".to_owned()),
            bucket: "state".to_owned(),
            control: StoreControlState {
                has_spec: true,
                has_created_marker: true,
                commands: Vec::new(),
            },
            spec: Ok(StoreSpec {
                members: self.members.len(),
                etcd_version: "3.5.16".to_owned(),
            }),
            spec_written: Some(self.now),
        };
        self.aws.stores.insert(id.name, Ok(store));
    }

    /// Creates a recovery point for each etcd cluster, with snapshot IDs like `snap-main-a-02:00`.
    pub(super) fn back_up(&mut self) {
        let slot = Slot::at(self.now);
        let members: BTreeSet<Member> = self
            .members
            .iter()
            .map(|name| Member::parse(name).unwrap())
            .collect();
        for volume in self.aws.volumes.clone() {
            let Some((etcd, _)) = tags::etcd_tags(&volume.tags).next() else {
                continue;
            };
            let member = zone_member(&volume.zone);
            let mut managed = managed_snapshot(&slot.to_string(), member, SnapshotState::Completed);
            managed.id = SnapshotId::parse(&format!(
                "snap-{etcd}-{member}-{}",
                self.now.strftime("%H:%M")
            ))
            .unwrap();
            managed.members = Arc::new(members.clone());
            managed.volume = Arc::new(volume.to_recorded());
            Arc::make_mut(&mut managed.member_ref).etcd_cluster = etcd_cluster(CLUSTER, etcd);
            self.snapshot_contents
                .insert(managed.id.clone(), self.disks[&volume.id].clone());
            self.aws.snapshots.push(managed.to_ec2_snapshot());
        }
    }

    // Test setup and fault injection.

    pub(super) fn inject_fault(&mut self, fault: ZoneFault, member: &str) {
        self.faults.insert((fault, zone(member)));
    }

    /// Marks the hosts of the nodes in this member's zone as impaired.
    pub(super) fn impair_host(&mut self, member: &str) {
        let in_zone = self
            .aws
            .nodes
            .iter()
            .filter(|node| node.zone == zone(member));
        self.aws
            .status_checks
            .impaired_hosts
            .extend(in_zone.map(|node| node.id.clone()));
    }

    /// Simulates an outage of the member's zone that shows in EC2's status checks.
    pub(super) fn fail_zone(&mut self, member: &str) {
        for fault in [
            ZoneFault::TerminationHangs,
            ZoneFault::LaunchFails,
            ZoneFault::VolumeCreationHangs,
            ZoneFault::SnapshotHangs,
            ZoneFault::EtcdFailsToStart,
        ] {
            self.inject_fault(fault, member);
        }
        self.impair_host(member);
        let in_zone = self
            .aws
            .volumes
            .iter()
            .filter(|volume| volume.zone == zone(member));
        self.aws
            .status_checks
            .volumes
            .extend(in_zone.map(|volume| (volume.id.clone(), VolumeFault::Stalled)));
    }

    /// Deletes these members' volumes while their nodes keep running.
    pub(super) fn lose_volumes(&mut self, etcd: &str, members: &[&str]) {
        for member in members {
            self.aws
                .volumes
                .retain(|volume| volume.id.as_str() != format!("vol-old-{etcd}-{member}"));
        }
    }

    /// Scales all groups to 0 and waits for their nodes to terminate.
    pub(super) fn stop_all_nodes(&mut self) {
        for group in &mut self.aws.groups {
            group.size = GroupSize::default();
        }
        self.advance_minutes(10);
    }

    pub(super) fn group(&mut self, member: &str) -> &mut ScalingGroup {
        self.aws
            .groups
            .iter_mut()
            .find(|group| group.zones.contains(&zone(member)))
            .unwrap()
    }

    pub(super) fn volume(&mut self, id: &str) -> &mut Volume {
        self.aws
            .volumes
            .iter_mut()
            .find(|volume| volume.id.as_str() == id)
            .unwrap()
    }

    pub(super) fn store(&mut self, etcd: &str) -> &mut StoreControlFiles {
        self.aws
            .stores
            .get_mut(&parse_etcd_name(etcd))
            .unwrap()
            .as_mut()
            .unwrap()
    }

    /// Clears etcd-manager's stores, which are unused under protokube.
    pub(super) fn clear_stores(&mut self) {
        for (name, store) in &mut self.aws.stores {
            let store = store.as_mut().unwrap();
            store.control = StoreControlState::default();
            store.spec = Err(UnreadableStore::new("it is missing"));
            store.spec_written = None;
            self.aws
                .backups
                .insert(name.clone(), Ok(StoreContents::default()));
        }
    }

    /// Writes a version of etcd into the store's spec now.
    pub(super) fn write_spec(&mut self, etcd: &str, version: &str) {
        self.store(etcd).spec = Ok(StoreSpec {
            members: self.members.len(),
            etcd_version: version.to_owned(),
        });
        self.store(etcd).spec_written = Some(self.now);
    }

    pub(super) fn content(&mut self, snapshot: &str) -> &mut Findings {
        self.snapshot_contents
            .get_mut(&SnapshotId::parse(snapshot).unwrap())
            .unwrap()
    }

    // Accessors for test assertions.

    /// The desired capacity of each group.
    pub(super) fn sizes(&self) -> Vec<u32> {
        self.aws
            .groups
            .iter()
            .map(|group| group.size.desired)
            .collect()
    }

    /// The volumes of an etcd cluster that a running node has attached.
    pub(super) fn active_volumes(&self, etcd: &str) -> Vec<&str> {
        let cluster_volumes = self
            .aws
            .volumes
            .iter()
            .filter(|volume| etcd_name(volume) == etcd);
        cluster_volumes
            .filter(|volume| self.is_on_running_node(volume))
            .map(|volume| volume.id.as_str())
            .collect()
    }

    pub(super) fn has_quorum(&self, etcd: &str) -> bool {
        self.active_volumes(etcd).len() >= quorum(self.members.len())
    }

    fn is_on_running_node(&self, volume: &Volume) -> bool {
        self.aws.nodes.iter().any(|node| {
            self.inactive_state(node).is_none() && volume.attached_to.contains(&node.id)
        })
    }

    fn inactive_state(&self, node: &Instance) -> Option<InactiveState> {
        match node.state {
            InstanceState::Alive => self
                .stopped
                .contains(&node.id)
                .then_some(InactiveState::Stopped),
            InstanceState::ShuttingDown => Some(InactiveState::ShuttingDown),
            InstanceState::Terminated => Some(InactiveState::Terminated),
        }
    }

    fn is_free_of(&self, fault: ZoneFault, zone: &Zone) -> bool {
        !self.faults.contains(&(fault, zone.clone()))
    }

    // Snapshot reads requested by a recovery.

    pub(super) fn read(&mut self, snapshots: &[SnapshotId]) {
        let corrupt = CorruptVolumes::find(&self.aws.snapshots);
        for id in snapshots {
            let is_deep = self
                .aws
                .snapshot(id)
                .is_some_and(|snapshot| corrupt.needs_deep_read(snapshot));
            self.aws
                .findings
                .insert(id.clone(), read_disk(&self.snapshot_contents[id], is_deep));
        }
    }

    pub(super) fn read_deeply(&mut self, id: &SnapshotId) {
        self.aws
            .findings
            .insert(id.clone(), read_disk(&self.snapshot_contents[id], true));
        self.aws.last_writes.insert(id.clone(), self.last_write);
    }

    pub(super) fn read_for_proposal(&mut self, reads: Vec<RequiredRead>) {
        for read in reads {
            match read {
                RequiredRead::Snapshot(snapshot) => self.read(&[snapshot]),
                RequiredRead::Survivor(snapshot) | RequiredRead::Leftover(snapshot) => {
                    self.read_deeply(&snapshot);
                }
                RequiredRead::Ancestry(comparison) => {
                    let known = self.ancestries.get(comparison.earlier.as_str());
                    let ancestry = match &self.etcds {
                        Some(etcds) => etcds.ancestry(
                            &self.snapshot_contents[&comparison.earlier],
                            &self.snapshot_contents[&comparison.later],
                        ),
                        None => known.copied().unwrap_or(Ancestry::Ancestor),
                    };
                    self.aws.ancestries.insert(comparison, ancestry);
                }
            }
        }
    }
}

/// Extracts the etcd cluster name from a volume's ID, because staged and retired volumes have no
/// etcd tag.
pub(super) fn etcd_name(volume: &Volume) -> &str {
    volume.id.as_str().rsplit('-').nth(1).unwrap()
}

/// Identifies the recovery that created a volume by its creation time, which all of that recovery's
/// volumes share. Returns `None` for an original volume.
fn generation(volume: &Volume) -> Option<Timestamp> {
    volume.snapshot.as_ref().map(|_| volume.created)
}
