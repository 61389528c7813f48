//! What AWS shows of a cluster, as far as a recovery needs it.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::contract::findings::Findings;
use crate::model::ec2::ids::{
    Cluster, EtcdCluster, EtcdClusterId, InstanceId, Member, SnapshotId, VolumeId, Zone,
};
use crate::model::ec2::status_checks::StatusChecks;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::{listed, live};
use crate::model::raft::{Position, findings, quorum};
use crate::model::recovery::record::{Record, Size};
use crate::model::restoration::encryption::DefaultEncryption;
use crate::model::settings::{BackupSettings, RestoreSettings};
use crate::model::snapshot::Snapshot;
use crate::model::store::contents::Control;

/// The settings of the functions whose work a recovery does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// For the volumes.
    pub restore: RestoreSettings,
    /// For the snapshots.
    pub backup: BackupSettings,
}

/// Everything that is known about one cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Observed {
    /// The cluster.
    pub cluster: Cluster,
    /// Volumes with an etcd tag or a mark of a restore, and those that [snapshots and records
    /// name](Self::named_volumes).
    pub volumes: Vec<Volume>,
    /// This account's snapshots of the cluster: recovery points and probes.
    pub snapshots: Vec<Snapshot>,
    /// EBS's default for encryption, if it could be read.
    pub encryption: Option<DefaultEncryption>,
    /// The Auto Scaling groups with the cluster's tag.
    pub groups: Vec<Group>,
    /// The instances of groups that have [the names of the control plane's](super::group_names).
    pub nodes: Vec<Instance>,
    /// The instances with the cluster's tag. They are only shown, and never touched.
    pub instances: Vec<Instance>,
    /// The volumes and instances that EC2 finds impaired.
    pub status_checks: StatusChecks,
    /// What each group of the control plane would launch.
    pub launches: BTreeMap<String, Launch>,
    /// The store of each etcd cluster, or why it cannot be read. Empty if the stores are not
    /// checked.
    pub stores: BTreeMap<EtcdCluster, Result<Store, String>>,
    /// What was read in snapshots.
    pub found: BTreeMap<SnapshotId, Findings>,
    /// The volumes that EC2 has named in its responses to this run, by their snapshots. Tags could
    /// be forged.
    pub created: BTreeMap<SnapshotId, VolumeId>,
    /// Volumes of which EC2 took no snapshot, although this run has asked. The recovery can do
    /// without these.
    pub not_snapshotted: BTreeSet<VolumeId>,
}

/// An Auto Scaling group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    /// Its name.
    pub name: String,
    /// Its tags.
    pub tags: Tags,
    /// Its zones.
    pub zones: BTreeSet<Zone>,
    /// Its minimum and its desired capacity.
    pub size: Size,
    /// Its maximum.
    pub max: u32,
    /// Its suspended processes.
    pub suspended: BTreeSet<String>,
    /// Whether it keeps instances ready beside those that it needs.
    pub has_warm_pool: bool,
    /// The instances that it lists.
    pub members: Vec<GroupMember>,
    /// Its last failed launch, if it lacks an instance.
    pub failure: Option<FailedLaunch>,
}

/// A launch that Auto Scaling gave up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedLaunch {
    /// When it began.
    pub at: Timestamp,
    /// Auto Scaling's reason.
    pub why: String,
}

/// An instance, as its group lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupMember {
    /// The instance.
    pub id: InstanceId,
    /// What the group does with it.
    pub lifecycle: Lifecycle,
    /// The version of the launch template that it was started from.
    pub template_version: Option<String>,
}

/// What a group does with one of its instances.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lifecycle {
    /// It counts towards the desired capacity.
    Staying,
    /// The group terminates it. A lifecycle hook keeps it listed for minutes after its end.
    Leaving,
    /// The group leaves it alone, and does not check its health. So it stays listed after its end,
    /// also when EC2 has forgotten it.
    Standby,
}

/// What a group would launch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Launch {
    /// An instance, from this version of its launch template, if it has one.
    Possible(Option<String>),
    /// Nothing: its launch template or launch configuration is gone.
    TemplateGone,
    /// Nothing: this image is gone.
    ImageGone(String),
}

/// An EC2 instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Instance {
    /// Its id.
    pub id: InstanceId,
    /// Its zone.
    pub zone: Zone,
    /// Its state.
    pub state: InstanceState,
    /// When it was last started.
    pub launched: Timestamp,
    /// The volumes that its termination would delete, with their devices.
    pub deletes: BTreeMap<VolumeId, String>,
    /// Its tags.
    pub tags: Tags,
}

/// How far an instance is from its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InstanceState {
    /// It runs, or could run again.
    Alive,
    /// It is being terminated, and may still run.
    ShuttingDown,
    /// It has ended for good.
    Terminated,
}

/// What decides what etcd-manager does when it starts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Store {
    /// Its place: `s3://…`.
    pub place: String,
    /// Its bucket.
    pub bucket: String,
    /// The marker and the commands.
    pub control: Control,
    /// The number of members and the version of etcd in its spec, or why that cannot be read.
    pub spec: Result<(usize, String), String>,
    /// When the spec was last written.
    pub spec_written: Option<Timestamp>,
}

impl Instance {
    /// Its group. Only AWS can write this tag.
    pub(super) fn group(&self) -> Option<&str> {
        self.tags.get(tags::AUTO_SCALING_GROUP).map(String::as_str)
    }
}

impl Observed {
    /// Nothing is known yet.
    #[must_use]
    pub fn of(cluster: Cluster) -> Self {
        Self {
            cluster,
            volumes: Vec::new(),
            snapshots: Vec::new(),
            encryption: None,
            groups: Vec::new(),
            nodes: Vec::new(),
            instances: Vec::new(),
            status_checks: StatusChecks::default(),
            launches: BTreeMap::new(),
            stores: BTreeMap::new(),
            found: BTreeMap::new(),
            created: BTreeMap::new(),
            not_snapshotted: BTreeSet::new(),
        }
    }

    /// The volumes that may matter although they have lost their tags.
    #[must_use]
    pub fn named_volumes(&self) -> BTreeSet<VolumeId> {
        let of_snapshots = self
            .snapshots
            .iter()
            .map(|snapshot| snapshot.volume.clone());
        of_snapshots
            .chain(self.records().iter().flat_map(Record::volumes).cloned())
            .collect()
    }

    /// The etcd clusters that have volumes or recovery points.
    #[must_use]
    pub fn etcd_clusters(&self) -> BTreeSet<EtcdCluster> {
        let of_points = self
            .snapshots
            .iter()
            .filter_map(Snapshot::ours)
            .map(|ours| ours.lineage.etcd_cluster.clone());
        of_points
            .filter(|one| one.cluster == self.cluster)
            .map(|one| one.name)
            .chain(self.with_volumes())
            .collect()
    }

    /// The etcd clusters for which a control-plane node would find a volume.
    pub(super) fn with_volumes(&self) -> BTreeSet<EtcdCluster> {
        let named = self
            .volumes
            .iter()
            .flat_map(|volume| tags::etcd_tags(&volume.tags));
        let named: BTreeSet<EtcdCluster> = named
            .filter_map(|(name, _)| EtcdCluster::parse(name).ok())
            .collect();
        named
            .into_iter()
            .filter(|name| self.live(name).next().is_some())
            .collect()
    }

    /// The volumes that a control-plane node would use for the etcd cluster, each with its member's
    /// name.
    pub(super) fn live(
        &self,
        name: &EtcdCluster,
    ) -> impl Iterator<Item = (&Volume, &str)> + use<'_> {
        live(&self.volumes, &self.id_of(name))
            .collect::<Vec<_>>()
            .into_iter()
    }

    pub(super) fn id_of(&self, name: &EtcdCluster) -> EtcdClusterId {
        EtcdClusterId {
            cluster: self.cluster.clone(),
            name: name.clone(),
        }
    }

    /// The volume, unless it is gone or going.
    pub(super) fn volume(&self, id: &VolumeId) -> Option<&Volume> {
        self.volumes
            .iter()
            .find(|volume| volume.id == *id && !volume.is_leaving())
    }

    pub(super) fn snapshot(&self, id: &SnapshotId) -> Option<&Snapshot> {
        self.snapshots.iter().find(|snapshot| snapshot.id == *id)
    }

    /// The records of the cluster's recoveries.
    #[must_use]
    pub fn records(&self) -> Vec<Record> {
        self.snapshots
            .iter()
            .flat_map(Record::on)
            .filter(|record| record.cluster == self.cluster)
            .collect()
    }

    /// Where the member of a snapshot stood, if it was read and has a restorable etcd.
    pub(super) fn position(&self, snapshot: &SnapshotId) -> Option<Position> {
        findings::position(self.found.get(snapshot)?).ok()
    }

    /// The members of an etcd cluster, as its live volumes list them.
    pub(super) fn members(&self, name: &EtcdCluster) -> BTreeSet<Member> {
        self.live(name)
            .filter_map(|(volume, _)| listed(&volume.tags, &self.id_of(name)))
            .flatten()
            .collect()
    }

    /// Whether the live volumes that pass this test are a quorum of the etcd cluster.
    pub(super) fn has_quorum(&self, name: &EtcdCluster, counts: impl Fn(&Volume) -> bool) -> bool {
        let counted: BTreeSet<&str> = self
            .live(name)
            .filter(|(volume, _)| counts(volume))
            .map(|(_, member)| member)
            .collect();
        counted.len() >= quorum(self.members(name).len())
    }
}
