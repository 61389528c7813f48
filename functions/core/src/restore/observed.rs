//! The EC2 state that a restore is planned from.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::warning::Warning;

use super::request::validated::RestoreRequest;
use crate::model::ec2::ids::{Cluster, EtcdClusterId, InstanceId, VolumeId, Zone};
use crate::model::ec2::node_state::InactiveNodes;
use crate::model::ec2::status_checks::StatusChecks;
use crate::model::ec2::volume::Volume;
use crate::model::groups::ScalingGroup;
use crate::model::inventory::snapshot_listing::SnapshotListing;
use crate::model::kops::zone_outage::ZoneOutage;
use crate::model::lineage::LineageSources;
use crate::model::lineage::regions::CopiedPoints;
use crate::model::members::{HealthSignals, MembershipHealth};
use crate::model::volume_plan::encryption::EbsDefaultEncryption;

/// The EC2 resources and settings read before planning a restore.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RestoreObservation {
    /// The etcd cluster's volumes: those that have its etcd tag, a `Name` that kops would give
    /// them, or a tag of this tool. Also the volumes of the cluster's other etcd clusters.
    pub volumes: Vec<Volume>,
    /// The cluster's snapshots that have backup tags or kops tags, and any that the event names.
    /// For an undo, the backups and those that the restored volumes were created from.
    pub snapshots: SnapshotListing,
    /// The volumes that the event's snapshots were taken of, if nothing else identifies them.
    pub source_volumes: Vec<Volume>,
    /// The lost members' last volumes, if they still exist without their tags.
    pub untagged_volumes: Vec<Volume>,
    /// The cluster's control-plane nodes.
    pub nodes: Vec<ControlPlaneNode>,
    /// The control-plane Auto Scaling groups, if they were read.
    pub groups: Option<Vec<ScalingGroup>>,
    /// The failed status checks, if they were read.
    pub status_checks: Option<StatusChecks>,
    /// The instances that the status checks show as not running.
    pub inactive_nodes: InactiveNodes,
    /// The EBS default encryption settings, or `None` if they were not read.
    pub encryption: Option<EbsDefaultEncryption>,
    /// The error, if a default encryption setting matters but could not be read.
    pub encryption_error: Option<Text>,
    /// The region in which the volumes will be created, if known.
    pub region: Option<String>,
    /// The region's Availability Zones, or none if they were not looked up.
    pub zones: Vec<Zone>,
    /// All zones that a request may name, including impaired and Local Zones, if they were listed.
    pub existing_zones: Option<Vec<Zone>>,
    /// Warnings about resources that could not be listed or parsed.
    pub warnings: Vec<Warning>,
    /// Whether the stack is known to lack the `recover` function.
    pub is_recover_off: bool,
}

impl RestoreObservation {
    /// Returns what the members' health is judged by. With `replace`, and before any apply, the
    /// operator stops the nodes for the restore, so a missing node is no fault.
    pub(crate) fn signals(&self, request: &RestoreRequest) -> HealthSignals<'_> {
        let counts_nodes = !request.replace && request.apply.is_none();
        HealthSignals {
            status_checks: self.status_checks.as_ref(),
            inactive_nodes: counts_nodes.then_some(&self.inactive_nodes),
            groups: self.groups.as_deref().filter(|_| counts_nodes),
            is_recover_off: self.is_recover_off,
            ..HealthSignals::from_volumes(&self.volumes)
        }
    }

    /// Returns whether a zone of this cluster seems to be down.
    #[must_use]
    pub fn has_zone_outage(&self, cluster: &Cluster) -> bool {
        let checks = self.status_checks.as_ref();
        checks
            .is_some_and(|it| !ZoneOutage::find_for_rollback(cluster, &self.volumes, it).is_empty())
    }
}

/// A control-plane node of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControlPlaneNode {
    /// The EC2 instance ID.
    pub instance: InstanceId,
    /// The instance's availability zone.
    pub zone: Zone,
    /// The Auto Scaling group that manages the instance, if any.
    pub group: Option<String>,
    /// Whether the instance is terminated but still listed by EC2. Such an instance matters because
    /// its Auto Scaling group still has to be scaled back up.
    pub is_terminated: bool,
}

/// Returns the lost members' last volumes, which a listing by tags would miss if they still exist.
#[must_use]
pub fn lost_volumes(
    observed: &RestoreObservation,
    etcd_cluster: &EtcdClusterId,
) -> BTreeSet<VolumeId> {
    let points = observed.snapshots.points(etcd_cluster);
    let health = MembershipHealth::assess(
        etcd_cluster,
        HealthSignals::from_volumes(&observed.volumes),
        points,
    );
    let snapshots = observed.snapshots.classified();
    let records = &snapshots.recoveries;
    let copies = CopiedPoints::of(etcd_cluster, &snapshots.copies);
    let sources = LineageSources::new(&observed.volumes, records, &copies);
    let lineage = health.member_list.lineage(points, sources);
    let last = health.last_volumes(points, &lineage, records).into_iter();
    last.map(|volume| volume.id).collect()
}
