//! Observes a cluster's AWS resources: first in full, then only those that a recovery changes.

use std::time::Duration;

use etcd_backup_core::model::ec2::node_state::InactiveNodes;
use etcd_backup_core::model::ec2::status_checks::StatusChecks;
use etcd_backup_core::model::ec2::tags;
use etcd_backup_core::model::snapshot::Snapshot;
use etcd_backup_core::model::volume_plan::encryption::NeededDefaults;
use etcd_backup_core::recover::function::CachedReads;
use etcd_backup_core::recover::{
    LaunchCapability, ObservedCluster, RecoveryPhase, RecoveryRequest, ScalingGroup,
    StoreControlFiles,
};
use futures::future::{join_all, try_join_all};
use tokio::time::timeout;

use super::recovery::RecoveryRunner;
use super::retry::retry_on_timeout;
use super::stores::ControlFilesByCluster;
use crate::aws::autoscaling::LaunchSource;
use crate::aws::error::AwsError;
use crate::sink::ProgressUpdate;

/// Timeout for reading the backup stores when they are not essential.
const OPTIONAL_STORE_TIMEOUT: Duration = Duration::from_secs(2);

impl RecoveryRunner<'_> {
    /// Lists all of the cluster's resources, retrying through short network outages.
    pub(super) async fn observe(&mut self) -> Result<(), AwsError> {
        self.sink.progress(ProgressUpdate::LISTING);
        retry_on_timeout(self.sink, async || {
            let launch_sources = self.observe_cluster().await?;
            self.observe_referenced_resources(&launch_sources).await
        })
        .await
    }

    /// Lists the resources needed to resume a recovery, and merges in the results that earlier
    /// invocations read and cached.
    pub(super) async fn observe_for_resume(
        &mut self,
        cached_reads: &CachedReads,
    ) -> Result<(), AwsError> {
        self.observe_cluster().await?;
        cached_reads.clone().merge_into(&mut self.observed);
        // At this point the backup stores are read only to improve the report. Ignore errors and
        // timeouts, so that an S3 outage does not keep the nodes down. The reconciliation loop
        // rereads the stores in the phases that need them.
        if let Ok(Ok(stores)) = timeout(OPTIONAL_STORE_TIMEOUT, self.read_stores()).await {
            self.observed.stores = stores;
        }
        Ok(())
    }

    /// Lists etcd-manager's backups, if they matter to this request.
    pub(super) async fn observe_backups(&mut self, request: &RecoveryRequest) {
        if !request.undo || has_empty_store(&self.observed.stores) {
            self.list_backups().await;
        }
    }

    /// Lists the backups again after a recovery, because a restarted etcd-manager deletes some.
    pub(super) async fn refresh_backups(&mut self) {
        self.observed.backups.clear();
        timeout(OPTIONAL_STORE_TIMEOUT, self.list_backups())
            .await
            .ok();
    }

    async fn list_backups(&mut self) {
        if let Some(stores) = &self.stores {
            let names = self.observed.etcd_clusters();
            self.observed.backups = stores
                .list_all(&self.observed.cluster, names, self.sink)
                .await;
        }
    }

    /// Makes the first round of listing calls. Results already read from snapshots are preserved.
    async fn observe_cluster(&mut self) -> Result<Vec<Option<LaunchSource>>, AwsError> {
        let ec2 = &self.ec2;
        let cluster = &self.observed.cluster;
        // The encryption defaults and status checks are optional, so their errors only warn.
        let snapshots = async {
            let snapshots = ec2.cluster_snapshots(cluster).await?;
            let needed = NeededDefaults::for_snapshots(&snapshots);
            Ok((snapshots, ec2.default_encryption(needed).await))
        };
        let members = async {
            let (volumes, nodes) = tokio::try_join!(
                Box::pin(ec2.volumes_for_recovery(cluster)),
                Box::pin(ec2.group_instances(cluster)),
            )?;
            let statuses = ec2
                .status_checks(&volumes, nodes.iter().map(|node| &node.id))
                .await;
            Ok((volumes, nodes, statuses))
        };
        let ((snapshots, encryption), (volumes, nodes, statuses), groups, instances) = tokio::try_join!(
            Box::pin(snapshots),
            Box::pin(members),
            Box::pin(self.auto_scaling.groups(cluster)),
            Box::pin(ec2.cluster_instances(cluster)),
        )?;
        let (status_checks, inactive_nodes) = statuses;
        let (groups, launch_sources): (Vec<ScalingGroup>, Vec<_>) = groups.into_iter().unzip();
        self.observed = ObservedCluster {
            volumes,
            snapshots: snapshots.into(),
            encryption_warnings: encryption.warnings(),
            encryption: Some(encryption.defaults),
            groups,
            nodes,
            instances,
            status_checks,
            inactive_nodes,
            ..self.observed.without_listings()
        };
        Ok(launch_sources)
    }

    /// Makes the second round of calls, for resources that the first round references: untagged
    /// volumes, launch sources and backup stores. `launch_sources` must be in the order of the
    /// observed groups.
    async fn observe_referenced_resources(
        &mut self,
        launch_sources: &[Option<LaunchSource>],
    ) -> Result<(), AwsError> {
        let observed = &self.observed;
        let unlisted = observed.unlisted_volumes();
        let launches = observed
            .groups
            .iter()
            .zip(launch_sources)
            .filter(|(group, _)| group.is_control_plane(&observed.cluster))
            .map(async |(group, source)| {
                Ok((
                    group.name.clone(),
                    self.check_launch_source(source.as_ref()).await?,
                ))
            });
        let groups = observed
            .groups
            .iter()
            .map(|group| self.with_failed_launch(group.clone()));
        let (untagged, launches, stores, groups) = tokio::try_join!(
            Box::pin(self.ec2.volumes_by_id(&unlisted)),
            try_join_all(launches),
            Box::pin(self.read_stores()),
            async { Ok(join_all(groups).await) },
        )?;
        self.observed.volumes.extend(untagged);
        self.observed.groups = groups;
        self.observed.launches = launches.into_iter().collect();
        self.observed.stores = stores;
        Ok(())
    }

    /// Refreshes the state that may have changed, in one round of calls.
    pub(super) async fn refresh(&mut self, phase: RecoveryPhase) -> Result<(), AwsError> {
        // A replacement's checks depend on which nodes are running. Read that first, because it can be
        // slow, and the other listings should be as recent as possible.
        if phase.precedes_member_change() {
            let (checks, inactive) = Box::pin(self.status_checks()).await;
            // After a failed read, known impairments and stopped nodes still count.
            if checks.read_error.is_none() {
                self.observed.status_checks = checks;
                self.observed.inactive_nodes = inactive;
            }
        }
        let ec2 = &self.ec2;
        let cluster = &self.observed.cluster;
        let (snapshots, mut volumes, groups, nodes, stores, status_checks) = tokio::try_join!(
            Box::pin(ec2.recovery_snapshots(cluster)),
            Box::pin(ec2.volumes_for_recovery(cluster)),
            Box::pin(self.auto_scaling.groups(cluster)),
            Box::pin(ec2.group_instances(cluster)),
            Box::pin(self.read_stores_if_needed(phase)),
            Box::pin(async { Ok(self.status_checks_if_needed(phase).await) }),
        )?;
        if phase == RecoveryPhase::CreateBlank {
            // A client token is not spent if its volume has only lost its tags.
            let returned = self.observed.sent_tokens.volumes();
            let unlisted = returned.filter(|id| volumes.iter().all(|volume| volume.id != **id));
            let untagged = ec2.volumes_by_id(unlisted).await?;
            volumes.extend(untagged);
        }
        let groups = groups
            .into_iter()
            .map(|(group, _launch_source)| self.with_failed_launch(group));
        self.observed.groups = join_all(groups).await;
        self.observed.volumes = volumes;
        self.observed.nodes = nodes;
        // Assessing a store without control files requires its list of backups. That list is
        // normally fetched for the proposal, so an execution step that builds no proposal may not
        // have it yet.
        let lacks_backups = has_empty_store(&stores) && self.observed.backups.is_empty();
        self.observed.stores.extend(stores);
        match status_checks {
            // The status checks could not be read. Keep the previous results, so that known
            // impairments still count.
            Some(StatusChecks {
                read_error: Some(reason),
                ..
            }) => self.observed.status_checks.read_error = Some(reason),
            Some(status_checks) => self.observed.status_checks = status_checks,
            None => {}
        }
        self.merge_snapshots(snapshots);
        if lacks_backups {
            self.list_backups().await;
        }
        Ok(())
    }

    /// Reads the backup stores if the phase needs them, which is from confirmation until the nodes
    /// start.
    async fn read_stores_if_needed(
        &self,
        phase: RecoveryPhase,
    ) -> Result<ControlFilesByCluster, AwsError> {
        let is_needed = (RecoveryPhase::Prepare..=RecoveryPhase::Cutover).contains(&phase)
            || phase.precedes_member_change();
        if !is_needed {
            return Ok(ControlFilesByCluster::new());
        }
        self.read_stores().await
    }

    async fn read_stores(&self) -> Result<ControlFilesByCluster, AwsError> {
        let Some(stores) = &self.stores else {
            return Ok(ControlFilesByCluster::new());
        };
        stores
            .read_all(&self.observed.cluster, self.observed.etcd_clusters())
            .await
    }

    /// Fetches the status checks if the phase needs them, which is until the nodes have stopped.
    async fn status_checks_if_needed(&self, phase: RecoveryPhase) -> Option<StatusChecks> {
        // Hanging calls would slow down every iteration, so status checks that could not be fetched
        // are not retried once the Kubernetes API is down.
        let were_read = self.observed.status_checks.read_error.is_none();
        if phase == RecoveryPhase::Prepare || (phase == RecoveryPhase::Stop && were_read) {
            let (checks, _inactive) = self.status_checks().await;
            return Some(checks);
        }
        None
    }

    /// Reads the status checks of the volumes and nodes that were last listed.
    async fn status_checks(&self) -> (StatusChecks, InactiveNodes) {
        let nodes = self.observed.nodes.iter().map(|node| &node.id);
        self.ec2.status_checks(&self.observed.volumes, nodes).await
    }

    /// Adds the latest failed launch to a control-plane group that is missing an instance.
    async fn with_failed_launch(&self, mut group: ScalingGroup) -> ScalingGroup {
        if group.is_below_capacity() && group.is_control_plane(&self.observed.cluster) {
            match self.auto_scaling.launch_failure(&group.name).await {
                Ok(failure) => group.failed_launch = failure,
                Err(error) => group.activities_error = Some(error.to_string()),
            }
        }
        group
    }

    /// Merges a partial listing of temporary snapshots and snapshots with recovery records. Other
    /// known snapshots are kept.
    fn merge_snapshots(&mut self, listed: Vec<Snapshot>) {
        let known = &mut self.observed.snapshots;
        // A temporary snapshot that is no longer listed has been deleted.
        let is_temporary = |snapshot: &Snapshot| {
            snapshot.tags.contains_key(tags::TEMP_SNAPSHOT) && snapshot.to_managed().is_none()
        };
        known.retain(|snapshot| !is_temporary(snapshot));
        for mut snapshot in listed {
            if let Some(index) = known.iter().position(|before| before.id == snapshot.id) {
                // A listing may be staler than the previous one. Recovery record tags are never
                // removed, so keep those already seen.
                for (key, value) in known.swap_remove(index).tags {
                    if key.starts_with(tags::RECOVERY_PREFIX) {
                        snapshot.tags.entry(key).or_insert(value);
                    }
                }
            }
            known.push(snapshot);
        }
    }

    /// Checks whether a group can launch instances from this template or configuration.
    async fn check_launch_source(
        &self,
        source: Option<&LaunchSource>,
    ) -> Result<LaunchCapability, AwsError> {
        match source {
            Some(LaunchSource::Template { id, version }) => {
                self.ec2.check_launch_template(id, version).await
            }
            Some(LaunchSource::Configuration(name)) => {
                match self.auto_scaling.launch_configuration_image(name).await? {
                    Some(image) => self.ec2.check_image(&image, None).await,
                    None => Ok(LaunchCapability::TemplateMissing),
                }
            }
            None => Ok(LaunchCapability::TemplateMissing),
        }
    }
}

/// Returns whether any backup store has no control files. Only the presence of backups can show
/// whether such a store lost its control files or was never used.
fn has_empty_store(stores: &ControlFilesByCluster) -> bool {
    stores.values().flatten().any(StoreControlFiles::is_empty)
}
