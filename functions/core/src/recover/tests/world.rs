//! A kops cluster on a simulated AWS, in which a recovery's calls take effect and time passes.
//!
//! Groups and instances behave as the user guides of Auto Scaling and EC2 say. A node attaches one
//! volume of each etcd cluster, and then looks for no other (etcd-manager
//! `pkg/volumes/mounter.go`). Members that are a quorum elect a leader, who writes an entry of a
//! new term to each log.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use etcd_backup_contract::findings::{EtcdId, Findings};
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::position::Ancestry;
use jiff::{SignedDuration, Timestamp};

use super::super::{
    AwsCall, ControlFiles, FailedLaunch, Group, GroupMember, Instance, InstanceState, Launch,
    Lifecycle, NewSnapshot, Observed, Reading,
};
use super::life::{Etcds, as_read};
use crate::model::ec2::ids::{
    Cluster, EtcdCluster, InstanceId, Member, SnapshotId, VolumeId, Zone,
};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::status_checks::VolumeFault;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::fixtures::{etcd_cluster, our_snapshot};
use crate::model::raft::quorum;
use crate::model::recovery::record::{Record, Size};
use crate::model::recovery::stored::RecordTags;
use crate::model::restoration::new_volume::NewVolume;
use crate::model::restore_marks::retirement::TagChange;
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::model::store::contents::{Control, Store, UnreadableStore};
use crate::recover::StoreSpec;

pub(super) const CLUSTER: &str = "k8s.example.com";
/// The time of the recovery point that each world begins with.
pub(super) const POINT: &str = "2026-11-23T02:00:00Z";
/// kops' lifecycle hook keeps a node running for this long after its group has scaled in.
const HOOK: SignedDuration = SignedDuration::from_secs(300);

/// How many seconds things take.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pace {
    pub volume: i64,
    pub shutdown: i64,
    /// From the launch of a node until it attaches its volumes.
    pub boot: i64,
    /// From then until its etcd runs.
    pub etcd: i64,
    pub snapshot: i64,
}

/// What never happens in a zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Never {
    NodeEnds,
    NodeStarts,
    VolumeIsMade,
    VolumeIsDetached,
    ProbeCompletes,
    EtcdStarts,
}

#[derive(Debug, Clone)]
pub(super) struct World {
    pub now: Timestamp,
    pub pace: Pace,
    pub never: BTreeSet<(Never, Zone)>,
    /// Nodes that run, and attach no volume (kops#5410).
    pub attach_nothing: BTreeSet<InstanceId>,
    /// What AWS shows, and what the present run has read and made.
    pub aws: Observed,
    /// The etcd on each volume, and in each snapshot.
    pub disks: BTreeMap<VolumeId, Findings>,
    pub contents: BTreeMap<SnapshotId, Findings>,
    /// What these snapshots are to a survivor. All others are its ancestors.
    pub ancestries: BTreeMap<&'static str, Ancestry>,
    /// The time of the last write in a survivor's log.
    pub last_write: Option<Timestamp>,
    /// How many probes were taken.
    pub probes: usize,
    /// The members in the cluster's spec.
    pub members: Vec<&'static str>,
    /// Etcds that also take writes, and change their members. Without them, there are only
    /// elections.
    pub etcds: Option<Etcds>,
    /// When a node that shuts down has ended.
    ends: BTreeMap<InstanceId, Timestamp>,
    /// When the hook of a node that leaves its group has ended.
    leaves: BTreeMap<InstanceId, Timestamp>,
    /// The volumes on which an etcd ran at the last look.
    running: BTreeSet<VolumeId>,
}

pub(super) fn zone(member: &str) -> Zone {
    Zone::parse(&format!("eu-central-1{member}")).unwrap()
}

/// The last letter of a zone, which is also the name of its member.
pub(super) fn member_in(zone: &Zone) -> &str {
    &zone.as_str()[zone.as_str().len() - 1..]
}

fn name_of(etcd: &str) -> EtcdCluster {
    EtcdCluster::parse(etcd).unwrap()
}

fn seconds(seconds: i64) -> SignedDuration {
    SignedDuration::from_secs(seconds)
}

impl World {
    /// A running cluster with the etcd cluster `main`, half an hour after its recovery point.
    pub(super) fn of_three() -> Self {
        Self::new(&["a", "b", "c"], &["main"])
    }

    /// In the recovery point, each member's log is longer than that of the member before. So the
    /// first stage has the last members.
    pub(super) fn new(members: &[&'static str], etcd_clusters: &[&str]) -> Self {
        let mut world = Self {
            now: "2026-11-23T01:30:00Z".parse().unwrap(),
            pace: Pace {
                volume: 5,
                shutdown: 40,
                boot: 120,
                etcd: 10,
                snapshot: 5,
            },
            never: BTreeSet::new(),
            attach_nothing: BTreeSet::new(),
            aws: Observed::of(Cluster::parse(CLUSTER).unwrap()),
            disks: BTreeMap::new(),
            contents: BTreeMap::new(),
            ancestries: BTreeMap::new(),
            last_write: None,
            probes: 0,
            members: members.to_vec(),
            etcds: None,
            ends: BTreeMap::new(),
            leaves: BTreeMap::new(),
            running: BTreeSet::new(),
        };
        for member in members {
            world.add_group(member);
        }
        for etcd in etcd_clusters {
            world.add_etcd_cluster(etcd);
        }
        world.pass_minutes(30);
        world.back_up();
        world.pass_minutes(30);
        world
    }

    pub(super) fn add_group(&mut self, member: &str) {
        let name = format!("{member}.masters.{CLUSTER}");
        let tags = [(tags::CLUSTER, CLUSTER), (tags::ROLE_MASTER, tags::ROLE)];
        self.aws
            .launches
            .insert(name.clone(), Launch::Possible(None));
        self.aws.groups.push(Group {
            name,
            tags: tags
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .into(),
            zones: [zone(member)].into(),
            size: Size { min: 1, desired: 1 },
            max: 1,
            suspended: BTreeSet::new(),
            has_warm_pool: false,
            members: Vec::new(),
            failure: None,
            activities_unknown: None,
        });
    }

    /// A volume as kops makes it. Its id is like `vol-<generation>-main-a`.
    pub(super) fn volume_of_kops(&self, generation: &str, etcd: &str, member: &str) -> Volume {
        let id = etcd_cluster(CLUSTER, etcd);
        let mut volume =
            Volume::of_member(member).named(&format!("vol-{generation}-{etcd}-{member}"));
        volume.state = VolumeState::Available;
        volume.tags = Tags::from([
            (tags::NAME.to_owned(), id.volume_name(member)),
            (tags::CLUSTER.to_owned(), CLUSTER.to_owned()),
            (
                id.etcd_key(),
                format!("{member}/{}", self.members.join(",")),
            ),
            (tags::ROLE_MASTER.to_owned(), tags::ROLE.to_owned()),
            (tags::ROLE_CONTROL_PLANE.to_owned(), tags::ROLE.to_owned()),
            (id.owned_key(), tags::OWNED.to_owned()),
        ]);
        volume
    }

    fn add_etcd_cluster(&mut self, etcd: &str) {
        let id = etcd_cluster(CLUSTER, etcd);
        let voters: Vec<EtcdId> = (0..self.members.len() as u64).map(EtcdId).collect();
        for (member, member_id) in self.members.iter().zip(&voters) {
            let volume = self.volume_of_kops("old", etcd, member);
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
        let store = ControlFiles {
            place: format!("s3://state/{CLUSTER}/backups/etcd/{etcd}"),
            template: Some("s3://state/{cluster}/backups/etcd/{etcd_cluster}".to_owned()),
            bucket: "state".to_owned(),
            control: Control {
                has_spec: true,
                has_created: true,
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

    /// Takes a recovery point of each etcd cluster now. A snapshot's id is like
    /// `snap-main-a-02:00`.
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
            let member = member_in(&volume.zone);
            let mut ours = our_snapshot(&slot.to_string(), member, SnapshotState::Completed);
            ours.id = SnapshotId::parse(&format!(
                "snap-{etcd}-{member}-{}",
                self.now.strftime("%H:%M")
            ))
            .unwrap();
            ours.members = Arc::new(members.clone());
            ours.volume = Arc::new(volume.recorded());
            Arc::make_mut(&mut ours.member_ref).etcd_cluster = etcd_cluster(CLUSTER, etcd);
            self.contents
                .insert(ours.id.clone(), self.disks[&volume.id].clone());
            self.aws.snapshots.push(ours.observed());
        }
    }

    // What a test changes.

    pub(super) fn never(&mut self, what: Never, member: &str) {
        self.never.insert((what, zone(member)));
    }

    /// EC2 finds the hosts of the nodes in this member's zone impaired.
    pub(super) fn impair_host(&mut self, member: &str) {
        let there = self
            .aws
            .nodes
            .iter()
            .filter(|node| node.zone == zone(member));
        self.aws
            .status_checks
            .bad_hosts
            .extend(there.map(|node| node.id.clone()));
    }

    /// The member's zone is down, and EC2's status checks show it.
    pub(super) fn darken(&mut self, member: &str) {
        for what in [
            Never::NodeEnds,
            Never::NodeStarts,
            Never::VolumeIsMade,
            Never::ProbeCompletes,
            Never::EtcdStarts,
        ] {
            self.never(what, member);
        }
        self.impair_host(member);
        let there = self
            .aws
            .volumes
            .iter()
            .filter(|volume| volume.zone == zone(member));
        self.aws
            .status_checks
            .volumes
            .extend(there.map(|volume| (volume.id.clone(), VolumeFault::Stalled)));
    }

    /// Deletes the volumes of these members under their running nodes.
    pub(super) fn lose(&mut self, etcd: &str, members: &[&str]) {
        for member in members {
            self.aws
                .volumes
                .retain(|volume| volume.id.as_str() != format!("vol-old-{etcd}-{member}"));
        }
    }

    /// Sets all groups to 0 by hand, and waits until their nodes have ended.
    pub(super) fn stop_all_nodes(&mut self) {
        for group in &mut self.aws.groups {
            group.size = Size::default();
        }
        self.pass_minutes(10);
    }

    pub(super) fn group(&mut self, member: &str) -> &mut Group {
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

    pub(super) fn store(&mut self, etcd: &str) -> &mut ControlFiles {
        self.aws
            .stores
            .get_mut(&name_of(etcd))
            .unwrap()
            .as_mut()
            .unwrap()
    }

    /// Under protokube, nothing writes to etcd-manager's stores.
    pub(super) fn empty_the_stores(&mut self) {
        for (name, store) in &mut self.aws.stores {
            let store = store.as_mut().unwrap();
            store.control = Control::default();
            store.spec = Err(UnreadableStore::because("it is missing"));
            store.spec_written = None;
            self.aws.backups.insert(name.clone(), Ok(Store::default()));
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
        self.contents
            .get_mut(&SnapshotId::parse(snapshot).unwrap())
            .unwrap()
    }

    // What a test looks at.

    /// The desired capacity of each group.
    pub(super) fn sizes(&self) -> Vec<u32> {
        self.aws
            .groups
            .iter()
            .map(|group| group.size.desired)
            .collect()
    }

    /// The volumes of an etcd cluster that a running node has attached.
    pub(super) fn served(&self, etcd: &str) -> Vec<&str> {
        let of_etcd = self
            .aws
            .volumes
            .iter()
            .filter(|volume| etcd_of(volume) == etcd);
        of_etcd
            .filter(|volume| self.is_on_a_running_node(volume))
            .map(|volume| volume.id.as_str())
            .collect()
    }

    pub(super) fn has_quorum(&self, etcd: &str) -> bool {
        self.served(etcd).len() >= quorum(self.members.len())
    }

    fn is_on_a_running_node(&self, volume: &Volume) -> bool {
        self.aws
            .nodes
            .iter()
            .any(|node| node.state == InstanceState::Alive && volume.attached_to.contains(&node.id))
    }

    fn happens(&self, what: Never, zone: &Zone) -> bool {
        !self.never.contains(&(what, zone.clone()))
    }

    // The calls of a recovery.

    pub(super) fn read(&mut self, snapshots: &[SnapshotId]) {
        for id in snapshots {
            self.aws
                .found
                .insert(id.clone(), as_read(&self.contents[id]));
        }
    }

    pub(super) fn read_for_proposal(&mut self, readings: Vec<Reading>) {
        for reading in readings {
            match reading {
                Reading::Snapshot(snapshot) => self.read(&[snapshot]),
                Reading::Survivor(probe) => {
                    self.read(std::slice::from_ref(&probe));
                    self.aws.last_writes.insert(probe, self.last_write);
                }
                Reading::Ancestry(comparison) => {
                    let known = self.ancestries.get(comparison.earlier.as_str());
                    let ancestry = match &self.etcds {
                        Some(etcds) => etcds.ancestry(
                            &self.contents[&comparison.earlier],
                            &self.contents[&comparison.later],
                        ),
                        None => known.copied().unwrap_or(Ancestry::Ancestor),
                    };
                    self.aws.ancestries.insert(comparison, ancestry);
                }
            }
        }
    }

    pub(super) fn make(&mut self, call: &AwsCall) {
        match call {
            AwsCall::Record(RecordTags {
                snapshot: anchor,
                tags,
            }) => {
                let anchor = self
                    .aws
                    .snapshots
                    .iter_mut()
                    .find(|snapshot| snapshot.id == *anchor)
                    .unwrap();
                anchor.tags.extend(tags.clone());
            }
            AwsCall::Create(new) => self.create_volume(new),
            AwsCall::Retag(TagChange {
                volume,
                write,
                take,
            }) => {
                let tags = &mut self.volume(volume.as_str()).tags;
                tags.extend(write.clone());
                tags.retain(|key, _| !take.contains_key(key));
            }
            AwsCall::Snapshot(new) => self.take_snapshot(new),
            AwsCall::Delete(probe) => self.aws.snapshots.retain(|snapshot| snapshot.id != *probe),
            AwsCall::Resize { group, size, .. } => {
                self.aws
                    .groups
                    .iter_mut()
                    .find(|one| one.name == *group)
                    .unwrap()
                    .size = *size;
            }
            AwsCall::Terminate(node) => self.shut_down(node),
        }
    }

    /// The id is like `vol-new-main-a`. A later recovery's volume has one more `new`.
    fn create_volume(&mut self, new: &NewVolume) {
        let member_ref = new.tags[tags::LINEAGE].replace('/', "-");
        let has_token =
            |volume: &&Volume| volume.tags.get(tags::RESTORE) == new.tags.get(tags::RESTORE);
        let of_member: Vec<&Volume> = self
            .aws
            .volumes
            .iter()
            .filter(|one| one.id.as_str().ends_with(&member_ref))
            .collect();
        if let Some(made) = of_member.iter().copied().find(has_token) {
            assert_eq!(
                (made.size_gib, made.iops),
                (new.settings.size_gib, new.settings.iops),
                "EC2 refuses a client token that comes again with other settings"
            );
            self.aws
                .created
                .insert(new.snapshot.clone(), made.id.clone());
            return;
        }
        let is_earlier = |id: &&VolumeId| id.as_str().ends_with(&format!("new-{member_ref}"));
        let earlier = self.disks.keys().filter(is_earlier).count();
        let id = format!("vol-{}{member_ref}", "new-".repeat(earlier + 1));
        let volume = Volume {
            state: VolumeState::Creating,
            created: self.now,
            snapshot: Some(new.snapshot.clone()),
            tags: new.all_tags(),
            volume_type: new.settings.volume_type.clone(),
            size_gib: new.settings.size_gib,
            iops: new.settings.iops,
            throughput: new.settings.throughput,
            ..Volume::of_member(member_in(&new.zone)).named(&id)
        };
        self.disks
            .insert(volume.id.clone(), self.contents[&new.snapshot].clone());
        self.aws
            .created
            .insert(new.snapshot.clone(), volume.id.clone());
        self.aws.volumes.push(volume);
    }

    fn take_snapshot(&mut self, new: &NewSnapshot) {
        self.probes += usize::from(new.tags.contains_key(tags::PROBE));
        let id = SnapshotId::parse(&format!("snap-{}", self.contents.len())).unwrap();
        self.contents
            .insert(id.clone(), self.disks[&new.volume].clone());
        self.aws.snapshots.push(Snapshot {
            id,
            volume: new.volume.clone(),
            started: self.now,
            description: new.description.clone(),
            tags: new.tags.clone(),
            ..our_snapshot(POINT, "a", SnapshotState::Pending).observed()
        });
    }

    pub(super) fn shut_down(&mut self, id: &InstanceId) {
        let node = self
            .aws
            .nodes
            .iter_mut()
            .find(|node| node.id == *id)
            .unwrap();
        if node.state == InstanceState::Alive {
            node.state = InstanceState::ShuttingDown;
            self.ends
                .insert(id.clone(), self.now + seconds(self.pace.shutdown));
        }
    }

    // What happens by itself.

    pub(super) fn pass_minutes(&mut self, minutes: i64) {
        for _ in 0..minutes * 4 {
            self.pass_seconds(15);
        }
    }

    pub(super) fn pass_seconds(&mut self, passed: i64) {
        self.now += seconds(passed);
        self.settle_storage();
        self.end_nodes();
        for nth in 0..self.aws.groups.len() {
            self.scale(nth);
        }
        self.attach_volumes();
        let Some(mut etcds) = self.etcds.take() else {
            self.run_members();
            return;
        };
        etcds.run(self);
        self.etcds = Some(etcds);
    }

    fn settle_storage(&mut self) {
        let mut volumes = std::mem::take(&mut self.aws.volumes);
        for volume in volumes
            .iter_mut()
            .filter(|volume| volume.state == VolumeState::Creating)
        {
            if self.now >= volume.created + seconds(self.pace.volume)
                && self.happens(Never::VolumeIsMade, &volume.zone)
            {
                volume.state = VolumeState::Available;
            }
        }
        let mut snapshots = std::mem::take(&mut self.aws.snapshots);
        for snapshot in snapshots
            .iter_mut()
            .filter(|snapshot| snapshot.state == SnapshotState::Pending)
        {
            let Some(volume) = volumes.iter().find(|volume| volume.id == snapshot.volume) else {
                continue;
            };
            let is_due = self.now >= snapshot.started + seconds(self.pace.snapshot);
            if is_due && self.happens(Never::ProbeCompletes, &volume.zone) {
                snapshot.state = SnapshotState::Completed;
            }
        }
        (self.aws.volumes, self.aws.snapshots) = (volumes, snapshots);
    }

    fn end_nodes(&mut self) {
        for (node, hook_ends) in self.leaves.clone() {
            if self.now >= hook_ends {
                self.shut_down(&node);
                for group in &mut self.aws.groups {
                    group.members.retain(|member| member.id != node);
                }
            }
        }
        let mut nodes = std::mem::take(&mut self.aws.nodes);
        for node in &mut nodes {
            let is_due = self.ends.get(&node.id).is_some_and(|end| self.now >= *end);
            if is_due && self.happens(Never::NodeEnds, &node.zone) {
                node.state = InstanceState::Terminated;
            }
            if node.state == InstanceState::Terminated
                && self.happens(Never::VolumeIsDetached, &node.zone)
            {
                for volume in self
                    .aws
                    .volumes
                    .iter_mut()
                    .filter(|volume| volume.attached_to.contains(&node.id))
                {
                    (volume.state, volume.attached_since) = (VolumeState::Available, None);
                    volume.attached_to.clear();
                }
            }
        }
        self.aws.nodes = nodes;
    }

    /// A group lets go of the nodes that no longer run or that it has too many of, and launches
    /// what it lacks.
    fn scale(&mut self, nth: usize) {
        let mut group = self.aws.groups[nth].clone();
        let zone = group.zones.first().unwrap().clone();
        let mut staying = 0;
        for member in group
            .members
            .iter_mut()
            .filter(|member| member.lifecycle == Lifecycle::Staying)
        {
            let Some(node) = self.aws.nodes.iter().find(|node| node.id == member.id) else {
                continue;
            };
            if node.state == InstanceState::Alive && staying < group.size.desired {
                staying += 1;
            } else {
                member.lifecycle = Lifecycle::Leaving;
                self.leaves.insert(member.id.clone(), self.now + HOOK);
            }
        }
        group.failure = None;
        if staying < group.size.desired {
            if self.happens(Never::NodeStarts, &zone) {
                let id = self.launch(&group.name, zone);
                group.members.push(GroupMember {
                    id,
                    lifecycle: Lifecycle::Staying,
                    template_version: None,
                });
            } else {
                group.failure = Some(FailedLaunch {
                    at: self.now,
                    why: "We currently do not have sufficient capacity".to_owned(),
                });
            }
        }
        self.aws.groups[nth] = group;
    }

    /// The id is like `i-a1` for the first node in zone a.
    fn launch(&mut self, group: &str, zone: Zone) -> InstanceId {
        let earlier = self
            .aws
            .nodes
            .iter()
            .filter(|node| node.zone == zone)
            .count();
        let id = InstanceId::parse(&format!("i-{}{}", member_in(&zone), earlier + 1)).unwrap();
        self.aws.nodes.push(Instance {
            id: id.clone(),
            zone,
            state: InstanceState::Alive,
            launched: self.now,
            deletes: BTreeMap::new(),
            tags: Tags::from([(tags::AUTO_SCALING_GROUP.to_owned(), group.to_owned())]),
        });
        id
    }

    fn attach_volumes(&mut self) {
        let has_booted = |node: &&Instance| {
            !self.attach_nothing.contains(&node.id)
                && node.state == InstanceState::Alive
                && self.now >= node.launched + seconds(self.pace.boot)
        };
        for node in self.aws.nodes.iter().filter(has_booted) {
            let own = self
                .aws
                .volumes
                .iter()
                .filter(|volume| volume.attached_to.contains(&node.id));
            let mut mounted: BTreeSet<String> =
                own.map(|volume| etcd_of(volume).to_owned()).collect();
            for volume in &mut self.aws.volumes {
                let is_found =
                    volume.zone == node.zone && tags::etcd_tags(&volume.tags).next().is_some();
                if is_found
                    && volume.state == VolumeState::Available
                    && mounted.insert(etcd_of(volume).to_owned())
                {
                    (volume.state, volume.attached_since) = (VolumeState::InUse, Some(self.now));
                    volume.attached_to = vec![node.id.clone()];
                }
            }
        }
    }

    /// Panics if members of two generations could meet, other than survivors from which etcd
    /// continues. An etcd may run until its node is terminated.
    fn run_members(&mut self) {
        let mut running = BTreeSet::new();
        for etcd in self
            .aws
            .stores
            .keys()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
        {
            let volumes: Vec<&Volume> = self
                .aws
                .volumes
                .iter()
                .filter(|volume| etcd_of(volume) == etcd)
                .collect();
            let may_run = |volume: &&&Volume| {
                let holds = |node: &Instance| {
                    node.state != InstanceState::Terminated && volume.attached_to.contains(&node.id)
                };
                self.aws.nodes.iter().any(holds)
            };
            let records = self.aws.records();
            let is_survivor = |volume: &Volume| {
                let is_kept = |record: &Record| record.is_kept_volume(&volume.id);
                records.iter().any(is_kept) && !volume.is_retired()
            };
            let generations: BTreeSet<Option<Timestamp>> = volumes
                .iter()
                .filter(may_run)
                .filter(|volume| !is_survivor(volume))
                .map(|one| generation(one))
                .collect();
            assert!(
                generations.len() <= 1,
                "members of two generations of {etcd} run at {}",
                self.now
            );

            let members: Vec<VolumeId> = volumes
                .iter()
                .filter(|volume| self.runs_etcd(volume))
                .map(|volume| volume.id.clone())
                .collect();
            let has_grown = members.iter().any(|volume| !self.running.contains(volume));
            if has_grown && members.len() >= quorum(self.members.len()) {
                self.elect(&members);
            }
            running.extend(members);
        }
        self.running = running;
    }

    pub(super) fn runs_etcd(&self, volume: &Volume) -> bool {
        let has_started = volume
            .attached_since
            .is_some_and(|since| self.now >= since + seconds(self.pace.etcd));
        has_started
            && !self.disks[&volume.id].unstartable
            && self.is_on_a_running_node(volume)
            && self.happens(Never::EtcdStarts, &volume.zone)
    }

    /// Each log becomes as long as the longest. The first election leaves them as they are, so that
    /// a point has stages.
    fn elect(&mut self, members: &[VolumeId]) {
        if self.aws.snapshots.is_empty() {
            return;
        }
        let disks = || members.iter().map(|volume| &self.disks[volume]);
        let term = disks()
            .filter_map(|disk| disk.term)
            .max()
            .map(|term| term + 1);
        let index = disks()
            .filter_map(|disk| disk.wal_last_index)
            .max()
            .map(|index| index + 1);
        for volume in members {
            let disk = self.disks.get_mut(volume).unwrap();
            (disk.term, disk.wal_last_term, disk.wal_last_index) = (term, term, index);
        }
    }
}

/// The name of the etcd cluster in a volume's id. Its tags say nothing while it waits or is
/// retired.
pub(super) fn etcd_of(volume: &Volume) -> &str {
    volume.id.as_str().rsplit('-').nth(1).unwrap()
}

/// `None` for an old volume. A recovery makes all of its volumes at one moment.
fn generation(volume: &Volume) -> Option<Timestamp> {
    volume.snapshot.as_ref().map(|_| volume.created)
}
