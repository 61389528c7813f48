//! The shared inputs for planning a restore's members.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use jiff::Timestamp;

use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::account::volume_etcd_cluster;
use crate::model::members::lost::MemberLoss;
use crate::model::members::{HealthSignals, MembershipHealth, SharedNodes};
use crate::model::restores::in_progress::restores_in_progress;
use crate::model::snapshot::Snapshot;
use crate::model::volume_plan::point::RecoveryPoints;
use crate::model::volume_plan::source::RestoreSources;
use crate::restore::observed::RestoreObservation;
use crate::restore::request::validated::RestoreRequest;

/// A restore request with its sources and the EC2 listing.
pub(super) struct RestoreContext<'a> {
    pub request: &'a RestoreRequest,
    pub sources: &'a RestoreSources<'a>,
    pub volumes: &'a [Volume],
    pub snapshots: &'a [Snapshot],
    pub observed: &'a RestoreObservation,
    /// The members' current health. `None` where health does not matter: for an inspection, or once
    /// any restore of this etcd cluster has started.
    pub members: Option<MembershipHealth<'a>>,
    /// The cluster's other etcd clusters.
    others: Vec<MembershipHealth<'a>>,
    pub now: Timestamp,
}

impl<'a> RestoreContext<'a> {
    pub(super) fn new(
        observed: &'a RestoreObservation,
        request: &'a RestoreRequest,
        sources: &'a RestoreSources<'a>,
        now: Timestamp,
    ) -> Self {
        Self {
            request,
            sources,
            volumes: &observed.volumes,
            snapshots: &observed.snapshots,
            observed,
            members: assess_members(observed, request, sources),
            others: assess_other_clusters(observed, &sources.etcd_cluster),
            now,
        }
    }

    pub(super) fn shared_nodes(&self) -> Option<SharedNodes<'_>> {
        Some(SharedNodes::new(self.members.as_ref()?, &self.others))
    }

    /// Returns the steps that replace the lost members. Empty unless the remaining members have
    /// quorum.
    pub(super) fn replacement_steps(&self) -> Vec<Text> {
        match (self.shared_nodes(), self.lost()) {
            (Some(nodes), Some(lost)) => nodes.steps_for(lost.repair(&self.sources.etcd_cluster)),
            _ => Vec::new(),
        }
    }

    pub(super) fn lost(&self) -> Option<MemberLoss> {
        self.members.as_ref()?.member_loss()
    }
}

fn assess_members<'a>(
    observed: &'a RestoreObservation,
    request: &RestoreRequest,
    sources: &RestoreSources<'_>,
) -> Option<MembershipHealth<'a>> {
    let volumes = &observed.volumes;
    let etcd_cluster = &sources.etcd_cluster;
    let has_started = request.apply.is_some()
        || restores_in_progress(volumes)
            .iter()
            .any(|restore| restore.etcd_cluster == *etcd_cluster);
    if !request.cut_over || has_started {
        return None;
    }
    Some(assess_cluster(observed, etcd_cluster))
}

fn assess_other_clusters<'a>(
    observed: &'a RestoreObservation,
    own: &EtcdClusterId,
) -> Vec<MembershipHealth<'a>> {
    let others: BTreeSet<EtcdClusterId> = observed
        .volumes
        .iter()
        .filter_map(volume_etcd_cluster)
        .filter(|other| other.cluster == own.cluster && other != own)
        .collect();
    others
        .iter()
        .map(|other| assess_cluster(observed, other))
        .collect()
}

fn assess_cluster<'a>(
    observed: &'a RestoreObservation,
    etcd_cluster: &EtcdClusterId,
) -> MembershipHealth<'a> {
    let points = RecoveryPoints::new(etcd_cluster, &observed.snapshots);
    MembershipHealth::assess(
        etcd_cluster,
        HealthSignals::from_volumes(&observed.volumes),
        &points.newest_first,
    )
}
