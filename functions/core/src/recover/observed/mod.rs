//! The observed AWS state of a cluster that a recovery depends on.

pub(super) mod client_tokens;
pub(super) mod instances;
mod members;
pub(super) mod stores;

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::findings::Findings;
use etcd_backup_contract::position::Ancestry;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use self::client_tokens::SentTokens;
use self::instances::Instance;
use self::stores::StoreControlFiles;
use crate::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId, SnapshotId, VolumeId};
use crate::model::ec2::node_state::InactiveNodes;
use crate::model::ec2::status_checks::StatusChecks;
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::groups::{LaunchCapability, ScalingGroup};
use crate::model::inventory::snapshot_listing::SnapshotListing;
use crate::model::kops::discovery::live_member_volumes;
use crate::model::kops::zone_outage::ZoneOutage;
use crate::model::raft::{RaftPosition, findings};
use crate::model::recovery::history;
use crate::model::recovery::record::RecoveryRecord;
use crate::model::restore_tags::id::RestoreId;
use crate::model::settings::{BackupSettings, RestoreSettings};
use crate::model::snapshot::ManagedSnapshot;
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::model::store::contents;
use crate::model::store::contents::UnreadableStore;
use crate::model::survivor_rebuild::AncestryQuery;
use crate::model::volume_plan::encryption::EbsDefaultEncryption;

/// The `restore` and `backup` settings that also apply to a recovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecoverySettings {
    /// Settings for creating volumes.
    pub restore: RestoreSettings,
    /// Settings for creating snapshots.
    pub backup: BackupSettings,
}

/// One cluster's AWS resources, and the results of this run's reads and calls.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedCluster {
    /// The Kubernetes cluster's name.
    pub cluster: Cluster,
    /// Volumes with an etcd tag or restore tags, and volumes [referenced by snapshots and
    /// records](Self::unlisted_volumes).
    pub volumes: Vec<Volume>,
    /// This account's snapshots of the cluster, both recovery points and temporary snapshots.
    pub snapshots: SnapshotListing,
    /// The default EBS encryption setting, if it could be read.
    pub encryption: Option<EbsDefaultEncryption>,
    /// A warning for each part of that setting that could not be read.
    pub encryption_warnings: Vec<Warning>,
    /// The Auto Scaling groups with the cluster's tag.
    pub groups: Vec<ScalingGroup>,
    /// The instances in groups with [control-plane
    /// names](crate::model::groups::group_name_patterns).
    pub nodes: Vec<Instance>,
    /// The instances with the cluster's tag. These are only reported, never modified.
    pub instances: Vec<Instance>,
    /// The volumes and instances that EC2 reports as impaired.
    pub status_checks: StatusChecks,
    /// The instances that were not running at the first listing.
    pub inactive_nodes: InactiveNodes,
    /// The launch template status of each control-plane group, by group name.
    pub launches: BTreeMap<String, LaunchCapability>,
    /// Each etcd cluster's backup store control files, or the read error. Empty if the store check
    /// is skipped.
    pub stores: BTreeMap<EtcdCluster, Result<StoreControlFiles, UnreadableStore>>,
    /// The backups in each store, or the listing error. Only populated when needed.
    pub backups: BTreeMap<EtcdCluster, Result<contents::StoreContents, UnreadableStore>>,
    /// The findings for each snapshot that this run has read.
    pub findings: BTreeMap<SnapshotId, Findings>,
    /// The time of the last write in each snapshot that was read in depth.
    pub last_writes: BTreeMap<SnapshotId, Option<Timestamp>>,
    /// The results of log ancestry checks.
    pub ancestries: BTreeMap<AncestryQuery, Ancestry>,
    /// Whether this run has waited for the survivors' temporary snapshots. After that, a plan asks
    /// about a survivor that has none.
    pub has_waited_for_survivors: bool,
    /// The volume IDs that EC2 returned to this run, by source snapshot. Unlike tags, these cannot
    /// be forged.
    pub created: BTreeMap<SnapshotId, VolumeId>,
    /// EC2's responses to this run's client tokens.
    pub sent_tokens: SentTokens,
    /// Volumes for which this run's snapshot request failed. The recovery can proceed without those
    /// snapshots.
    pub not_snapshotted: BTreeSet<VolumeId>,
    /// The errors of those requests, if this invocation made them.
    pub snapshot_errors: BTreeMap<VolumeId, Text>,
    /// The survivors' temporary snapshots that this run could not read, with the errors.
    pub unreadable_survivors: BTreeMap<SnapshotId, Text>,
    /// Temporary snapshots that this run has deleted or failed to delete. EC2 may still list them.
    pub attempted_deletions: BTreeSet<SnapshotId>,
}

/// A volume that a control-plane node would use.
#[derive(Debug, Clone, Copy)]
pub(super) struct LiveVolume<'a> {
    pub volume: &'a Volume,
    /// The member name from the volume's tag. It may be invalid.
    pub member: &'a str,
}

impl ObservedCluster {
    /// Returns whether the record's current operation (the recovery or its undo) has been recorded
    /// in AWS, rather than only proposed.
    pub(super) fn has_started(&self, record: &RecoveryRecord) -> bool {
        self.records()
            .iter()
            .any(|stored| stored.id == record.id && stored.direction() == record.direction())
    }

    /// Creates an empty observation of the cluster.
    #[must_use]
    pub fn new(cluster: Cluster) -> Self {
        Self {
            cluster,
            volumes: Vec::new(),
            snapshots: SnapshotListing::default(),
            encryption: None,
            encryption_warnings: Vec::new(),
            groups: Vec::new(),
            nodes: Vec::new(),
            instances: Vec::new(),
            status_checks: StatusChecks::default(),
            inactive_nodes: InactiveNodes::new(),
            launches: BTreeMap::new(),
            stores: BTreeMap::new(),
            backups: BTreeMap::new(),
            findings: BTreeMap::new(),
            last_writes: BTreeMap::new(),
            ancestries: BTreeMap::new(),
            has_waited_for_survivors: false,
            created: BTreeMap::new(),
            sent_tokens: SentTokens::default(),
            not_snapshotted: BTreeSet::new(),
            snapshot_errors: BTreeMap::new(),
            unreadable_survivors: BTreeMap::new(),
            attempted_deletions: BTreeSet::new(),
        }
    }

    /// Returns a copy with only this run's read results and snapshot attempts, to be completed by a
    /// new listing.
    #[must_use]
    pub fn without_listings(&self) -> Self {
        Self {
            findings: self.findings.clone(),
            last_writes: self.last_writes.clone(),
            ancestries: self.ancestries.clone(),
            has_waited_for_survivors: self.has_waited_for_survivors,
            not_snapshotted: self.not_snapshotted.clone(),
            snapshot_errors: self.snapshot_errors.clone(),
            unreadable_survivors: self.unreadable_survivors.clone(),
            ..Self::new(self.cluster.clone())
        }
    }

    /// Returns the volumes that snapshots, records and retired volumes refer to, but that are not
    /// listed. They may only have lost their tags.
    #[must_use]
    pub fn unlisted_volumes(&self) -> BTreeSet<VolumeId> {
        let mut referenced: BTreeSet<VolumeId> = self
            .snapshots
            .iter()
            .map(|snapshot| snapshot.volume.clone())
            .collect();
        for record in self.records() {
            referenced.extend(record.volumes().cloned());
        }
        let replacements = self.volumes.iter().filter(|it| !it.is_retired_for_blank());
        let replacements = replacements.filter_map(Volume::replacement);
        referenced.extend(replacements.filter_map(|id| VolumeId::parse(id).ok()));
        referenced.retain(|id| self.volumes.iter().all(|volume| volume.id != *id));
        referenced
    }

    /// The etcd clusters that have volumes or recovery points.
    #[must_use]
    pub fn etcd_clusters(&self) -> BTreeSet<EtcdCluster> {
        let mut names = self.live_etcd_clusters();
        for snapshot in self.snapshots.trusted() {
            let etcd_cluster = &snapshot.member_ref.etcd_cluster;
            if etcd_cluster.cluster == self.cluster {
                names.insert(etcd_cluster.name.clone());
            }
        }
        names
    }

    /// The etcd clusters for which a control-plane node would find a volume.
    pub(super) fn live_etcd_clusters(&self) -> BTreeSet<EtcdCluster> {
        let mut names: BTreeSet<EtcdCluster> = self
            .volumes
            .iter()
            .flat_map(|volume| tags::etcd_tags(&volume.tags))
            .filter_map(|(name, _value)| EtcdCluster::parse(name).ok())
            .collect();
        names.retain(|name| !self.live_member_volumes(name).is_empty());
        names
    }

    /// The etcd clusters that start with the nodes: the live ones, and those that this recovery
    /// restores.
    pub(super) fn starting_etcd_clusters(&self, record: &RecoveryRecord) -> BTreeSet<EtcdCluster> {
        let mut names = self.live_etcd_clusters();
        names.extend(record.intent.etcd.keys().cloned());
        names
    }

    /// Returns the volumes that control-plane nodes would use for the etcd cluster, with their
    /// member names.
    pub(super) fn live_member_volumes(&self, name: &EtcdCluster) -> Vec<LiveVolume<'_>> {
        live_member_volumes(&self.volumes, &self.etcd_cluster_id(name))
            .map(|(volume, member)| LiveVolume { volume, member })
            .collect()
    }

    /// Returns the volumes that control-plane nodes would use for the etcd cluster.
    pub(super) fn live_volumes(&self, name: &EtcdCluster) -> Vec<&Volume> {
        self.live_member_volumes(name)
            .into_iter()
            .map(|live| live.volume)
            .collect()
    }

    /// Returns the live volumes of all etcd clusters.
    pub(super) fn all_live_volumes(&self) -> Vec<&Volume> {
        self.live_etcd_clusters()
            .iter()
            .flat_map(|name| self.live_volumes(name))
            .collect()
    }

    pub(crate) fn zone_outages(&self) -> Vec<ZoneOutage<'_>> {
        ZoneOutage::find_all(&self.cluster, &self.volumes, &self.status_checks)
    }

    pub(super) fn etcd_cluster_id(&self, name: &EtcdCluster) -> EtcdClusterId {
        EtcdClusterId {
            cluster: self.cluster.clone(),
            name: name.clone(),
        }
    }

    /// Looks up a volume, ignoring any that is deleted or being deleted.
    pub(super) fn volume(&self, id: &VolumeId) -> Option<&Volume> {
        self.volumes
            .iter()
            .find(|volume| volume.id == *id && !volume.is_deleting_or_deleted())
    }

    /// Looks up a snapshot.
    #[must_use]
    pub fn snapshot(&self, id: &SnapshotId) -> Option<&Snapshot> {
        self.snapshots.iter().find(|snapshot| snapshot.id == *id)
    }

    /// Looks up one of this tool's trusted snapshots.
    pub(super) fn backup(&self, id: &SnapshotId) -> Option<&ManagedSnapshot> {
        let mut trusted = self.snapshots.trusted().iter();
        trusted.find(|snapshot| snapshot.id == *id)
    }

    /// Returns the cluster's recovery records.
    #[must_use]
    pub fn records(&self) -> Vec<RecoveryRecord> {
        let records = self.snapshots.classified().recoveries.iter();
        records
            .filter(|record| record.cluster == self.cluster)
            .cloned()
            .collect()
    }

    /// Looks up a recovery record by ID.
    #[must_use]
    pub fn record(&self, id: &RestoreId) -> Option<RecoveryRecord> {
        self.records().into_iter().find(|record| record.id == *id)
    }

    /// Returns whether a recovery is in progress.
    #[must_use]
    pub fn has_open_record(&self) -> bool {
        history::active_record(&self.records()).is_some()
    }

    /// Returns the Raft position in a snapshot, if it was read and has restorable etcd data.
    pub(super) fn position(&self, snapshot: &SnapshotId) -> Option<RaftPosition> {
        findings::position(self.findings.get(snapshot)?).ok()
    }

    /// Returns the IDs of the given snapshots that are completed but not yet read by this run.
    pub(super) fn unread<'s>(
        &self,
        snapshots: impl IntoIterator<Item = &'s Snapshot>,
    ) -> Vec<SnapshotId> {
        snapshots
            .into_iter()
            .filter(|snapshot| {
                snapshot.state == SnapshotState::Completed
                    && !self.findings.contains_key(&snapshot.id)
            })
            .map(|snapshot| snapshot.id.clone())
            .collect()
    }

    /// Returns the etcd cluster's live volumes, excluding leftovers.
    pub(super) fn member_volumes(&self, name: &EtcdCluster) -> Vec<&Volume> {
        let member_list = self.member_list(name);
        let mut volumes = self.live_volumes(name);
        volumes.retain(|volume| !member_list.is_leftover(&volume.id));
        volumes
    }
}
