//! Lists the snapshots, volumes and control-plane nodes that a restore needs.

use std::collections::BTreeSet;

use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::model::ec2::ids::Cluster;
use etcd_backup_core::model::ec2::ids::{EtcdClusterId, SnapshotId, Zone};
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::groups::ScalingGroup;
use etcd_backup_core::model::inventory::listing::Ec2Listing;
use etcd_backup_core::model::settings::RestoreSettings;
use etcd_backup_core::model::snapshot::Snapshot;
use etcd_backup_core::model::volume_plan::encryption::NeededDefaults;
use etcd_backup_core::restore::{
    RestoreObservation, RestoreRequest, UndoRequest, lost_volumes, needed_defaults,
    target_etcd_cluster, unidentified_volumes,
};
use futures::future::try_join_all;

use super::error::listing_error;
use crate::OperationError;
use crate::aws::autoscaling::AutoScalingClient;
use crate::aws::ec2::{Ec2Client, optional_lookup};
use crate::aws::error::AwsError;
use crate::aws::time;
use crate::status::list_groups;

/// Observes what a plan or an apply needs.
pub(crate) async fn for_restore(
    ec2: &Ec2Client,
    request: &RestoreRequest,
    settings: &RestoreSettings,
) -> Result<RestoreObservation, OperationError> {
    // Look up named snapshots first, because they may be needed to identify the etcd cluster.
    let named = Box::pin(named_snapshots(ec2, request)).await?;
    let etcd_cluster = target_etcd_cluster(request, &named, settings)?;
    let other_tools = async {
        ec2.snapshots_with_kops_tags(&etcd_cluster.cluster)
            .await
            .map_err(listing_error)
    };
    let (mut observed, (others, _unreadable)) =
        tokio::try_join!(Box::pin(for_point(ec2, &etcd_cluster)), other_tools)?;
    observed.snapshots.extend(others);
    observed.warnings.extend(named.warnings);
    observed.snapshots = merge(named.snapshots.to_vec(), observed.snapshots.to_vec()).into();
    observed.source_volumes = named.source_volumes;
    if request.apply.is_none() {
        (observed.zones, observed.existing_zones) = tokio::join!(
            zones_for_copies(ec2, &observed.snapshots),
            zones_for_request(ec2, request)
        );
    }
    if request.apply.is_none() && request.cut_over {
        add_untagged_volumes(&mut observed, ec2, &etcd_cluster).await;
    }

    let needed = needed_defaults(request, &observed, settings, time::now());
    add_encryption_defaults(&mut observed, ec2, &etcd_cluster, needed).await;
    Ok(observed)
}

/// Adds what shows a stopped node or a zone outage to each part of a new cutover. The parts are of
/// one cluster, so this is read once. A restore must not depend on it, so failures only warn.
pub(crate) async fn add_node_health(
    parts: &mut [RestoreObservation],
    ec2: &Ec2Client,
    auto_scaling: &AutoScalingClient,
    cluster: &Cluster,
) {
    let Some(first) = parts.first_mut() else {
        return;
    };
    let running = first.nodes.iter().filter(|node| !node.is_terminated);
    let (groups, (checks, inactive)) = tokio::join!(
        Box::pin(list_groups(auto_scaling)),
        Box::pin(ec2.status_checks(&first.volumes, running.map(|node| &node.instance)))
    );
    first.warnings.extend(checks.warning());
    first
        .warnings
        .extend(groups.as_ref().err().map(groups_warning));
    for observed in parts.iter_mut() {
        observed.groups = groups.as_ref().ok().cloned();
        observed.status_checks = Some(checks.clone());
        observed.inactive_nodes.clone_from(&inactive);
    }
    // A single member is offered another zone.
    if parts.iter().any(|part| part.has_zone_outage(cluster)) {
        let zones = available_zones(ec2).await;
        for observed in parts {
            observed.zones.clone_from(&zones);
        }
    }
}

/// Lists the groups for the step that starts the nodes. Without them, that step names the groups of
/// the last nodes.
pub(crate) async fn groups_to_start(
    auto_scaling: &AutoScalingClient,
) -> (Option<Vec<ScalingGroup>>, Option<Warning>) {
    match Box::pin(list_groups(auto_scaling)).await {
        Ok(groups) => (Some(groups), None),
        Err(error) => {
            let message = format!(
                "the Auto Scaling groups could not be read, so the steps may lack the commands \
                 that start the nodes: {error}"
            );
            (
                None,
                Some(Warning::new(WarningType::AnswerIncomplete, message)),
            )
        }
    }
}

fn groups_warning(error: &AwsError) -> Warning {
    let message = format!(
        "the Auto Scaling groups could not be read, so a stopped node would go unnoticed: {error}"
    );
    Warning::new(WarningType::AnswerIncomplete, message)
}

/// Looks up the snapshots that the request names. Only if their tags and the request leave gaps,
/// also lists the backups of their volumes, and then those volumes.
async fn named_snapshots(
    ec2: &Ec2Client,
    request: &RestoreRequest,
) -> Result<RestoreObservation, OperationError> {
    let mut observed = RestoreObservation::default();
    let ids = request.selector.snapshot_ids();
    let lookups = try_join_all(ids.into_iter().map(|id| ec2.find_snapshot(id)));
    for (snapshots, unreadable) in lookups.await.map_err(listing_error)? {
        observed.snapshots.extend(snapshots);
        observed.warnings.extend(unreadable);
    }
    let backups = ec2
        .snapshots_of_volumes(&unidentified_volumes(request, &observed))
        .await;
    observed.snapshots.extend(backups.map_err(listing_error)?);
    let volumes = ec2
        .volumes_by_id(&unidentified_volumes(request, &observed))
        .await;
    observed.source_volumes = volumes.map_err(listing_error)?;
    Ok(observed)
}

/// Looks up the region's zones if any snapshot is a scheduled copy. They only improve a guess, so a
/// failure is ignored.
pub(crate) async fn zones_for_copies(ec2: &Ec2Client, snapshots: &[Snapshot]) -> Vec<Zone> {
    let mut snapshots = snapshots.iter();
    if !snapshots.any(|snapshot| snapshot.copy_description().is_some()) {
        return Vec::new();
    }
    available_zones(ec2).await
}

async fn available_zones(ec2: &Ec2Client) -> Vec<Zone> {
    let lookup = optional_lookup("DescribeAvailabilityZones", Box::pin(ec2.available_zones()));
    lookup.await.unwrap_or_default()
}

/// Looks up the existing zones if the request names any. A restore must not depend on this call, so
/// a failure is ignored.
async fn zones_for_request(ec2: &Ec2Client, request: &RestoreRequest) -> Option<Vec<Zone>> {
    if request.zone.is_none() && request.zones.is_empty() {
        return None;
    }
    let lookup = optional_lookup("DescribeAvailabilityZones", Box::pin(ec2.existing_zones()));
    lookup.await.ok()
}

/// Merges two listings, which may overlap.
fn merge(mut snapshots: Vec<Snapshot>, more: Vec<Snapshot>) -> Vec<Snapshot> {
    snapshots.extend(more);
    snapshots.sort_by(|a, b| a.id.cmp(&b.id));
    snapshots.dedup_by(|a, b| a.id == b.id);
    snapshots
}

/// Observes what a readiness check needs.
pub(crate) async fn for_check(
    ec2: &Ec2Client,
    etcd_cluster: &EtcdClusterId,
) -> Result<RestoreObservation, OperationError> {
    let mut observed = Box::pin(for_point(ec2, etcd_cluster)).await?;
    observed.zones = zones_for_copies(ec2, &observed.snapshots).await;
    let needed = NeededDefaults::for_snapshots(&observed.snapshots);
    add_encryption_defaults(&mut observed, ec2, etcd_cluster, needed).await;
    Ok(observed)
}

/// Observes an etcd cluster and all snapshots of its kops cluster. The other etcd clusters'
/// snapshots show whether it is safe to stop a node.
async fn for_point(
    ec2: &Ec2Client,
    etcd_cluster: &EtcdClusterId,
) -> Result<RestoreObservation, OperationError> {
    let scope = Scope {
        etcd_cluster: None,
        ..Scope::from(etcd_cluster)
    };
    let tagged = async {
        let permit = ec2.permit().await;
        ec2.backup_snapshots(&scope, &permit)
            .await
            .map_err(listing_error)
    };
    let legacy = async { ec2.legacy_snapshots().await.map_err(listing_error) };
    let ((tagged, unreadable), (legacy, _), mut observed) =
        tokio::try_join!(tagged, legacy, observe_resources(ec2, etcd_cluster))?;

    observed.warnings.extend(unreadable);
    observed.snapshots = merge(tagged, legacy).into();
    Ok(observed)
}

/// Observes what an undo needs. The new volumes' source snapshots are required only if the event
/// does not list the old volumes (version 0.1 events do not), because they then identify them. The
/// backups only show whether the old volumes were wiped.
pub(crate) async fn for_undo(
    ec2: &Ec2Client,
    request: &UndoRequest,
) -> Result<RestoreObservation, OperationError> {
    let etcd_cluster = &request.etcd_cluster;
    let mut observed = observe_resources(ec2, etcd_cluster).await?;
    let source_snapshots: BTreeSet<SnapshotId> = observed
        .volumes
        .iter()
        .filter(|volume| request.volumes.values().any(|id| *id == volume.id))
        .filter_map(|volume| volume.snapshot.clone())
        .collect();
    if source_snapshots.is_empty() {
        return Ok(observed);
    }
    // The other etcd clusters' backups confirm the old volumes of a joint restore's other parts.
    let cluster = Scope {
        etcd_cluster: None,
        ..Scope::from(etcd_cluster)
    };
    let permit = ec2.permit().await;
    let lookup = async {
        let (sources, _) = ec2.account_snapshots(&source_snapshots, &permit).await?;
        let (backups, _) = ec2.backup_snapshots(&cluster, &permit).await?;
        Ok(merge(sources, backups).into())
    };
    if request.old_volumes.is_none() {
        observed.snapshots = Box::pin(lookup).await.map_err(listing_error)?;
        return Ok(observed);
    }
    match optional_lookup("DescribeSnapshots", Box::pin(lookup)).await {
        Ok(snapshots) => observed.snapshots = snapshots,
        Err(error) => {
            let message = format!("the restored snapshots could not be listed: {error}");
            let warning = etcd_cluster.warning(WarningType::AnswerIncomplete, message);
            observed.warnings.push(warning);
        }
    }
    Ok(observed)
}

/// The EC2 state from which the recovery point list is built.
pub(crate) struct ListObservation {
    pub(crate) observed: Ec2Listing,
    /// Whether the volumes could be listed. If not, the result omits unfinished restores and lost
    /// volumes.
    pub(crate) has_volumes: bool,
}

/// Lists the snapshots and volumes needed for the `list` mode.
pub(crate) async fn for_list(
    ec2: &Ec2Client,
    auto_scaling: &AutoScalingClient,
) -> Result<ListObservation, OperationError> {
    let volumes = async { ec2.etcd_and_retired_volumes(&ec2.permit().await).await };
    let (snapshots, volumes) = tokio::join!(Box::pin(ec2.etcd_snapshots()), volumes);
    let (snapshots, parse_warnings) = snapshots.map_err(listing_error)?;
    let mut observed = Ec2Listing {
        snapshots,
        parse_warnings,
        ..Ec2Listing::default()
    };

    let has_volumes = volumes.is_ok();
    match volumes {
        Ok((volumes, unreadable)) => {
            observed.volumes = volumes;
            observed.parse_warnings.extend(unreadable);
        }
        Err(error) => {
            let message = format!(
                "the volumes could not be listed, so lost volumes and unfinished restores are not \
                 shown: {error}"
            );
            observed
                .parse_warnings
                .push(Warning::new(WarningType::AnswerIncomplete, message));
        }
    }
    let groups = async {
        if observed.has_detached_member() || observed.has_cluster_without_volumes() {
            Box::pin(list_groups(auto_scaling)).await
        } else {
            Ok(Vec::new())
        }
    };
    let (groups, checks) = tokio::join!(groups, Box::pin(ec2.status_checks(&observed.volumes, [])));
    (observed.status_checks, observed.inactive_nodes) = checks;
    observed
        .parse_warnings
        .extend(observed.status_checks.warning());
    match groups {
        Ok(groups) => observed.groups = groups,
        Err(error) => {
            observed.parse_warnings.push(groups_warning(&error));
            observed.groups_error = Some(error.to_string());
        }
    }
    Ok(ListObservation {
        observed,
        has_volumes,
    })
}

/// Observes the volumes and control-plane nodes. The nodes are optional: without them, the steps
/// name none.
async fn observe_resources(
    ec2: &Ec2Client,
    etcd_cluster: &EtcdClusterId,
) -> Result<RestoreObservation, OperationError> {
    let nodes = async {
        let permit = ec2.permit().await;
        let nodes = ec2.control_plane_nodes(&etcd_cluster.cluster, &permit);
        optional_lookup("DescribeInstances", nodes).await
    };
    let (volumes, nodes) = tokio::join!(ec2.volumes_for_restore(etcd_cluster), nodes);
    let incomplete = |message: String| etcd_cluster.warning(WarningType::AnswerIncomplete, message);

    let (volumes, warnings) = volumes.map_err(listing_error)?;
    let mut observed = RestoreObservation {
        volumes,
        region: ec2.region(),
        warnings,
        ..RestoreObservation::default()
    };
    match nodes {
        Ok((nodes, unreadable)) => {
            observed.nodes = nodes;
            observed.warnings.extend(unreadable);
        }
        Err(error) => observed.warnings.push(incomplete(format!(
            "the control-plane nodes could not be listed, so the steps do not name them: {error}"
        ))),
    }
    Ok(observed)
}

/// Looks up the lost members' volumes by ID, in case they have only lost their tags.
async fn add_untagged_volumes(
    observed: &mut RestoreObservation,
    ec2: &Ec2Client,
    etcd_cluster: &EtcdClusterId,
) {
    let ids = lost_volumes(observed, etcd_cluster);
    match optional_lookup("DescribeVolumes", Box::pin(ec2.volumes_by_id(&ids))).await {
        Ok(volumes) => observed.untagged_volumes = volumes,
        Err(error) => {
            let message = format!("the lost volumes may only have lost their tags: {error}");
            observed
                .warnings
                .push(etcd_cluster.warning(WarningType::AnswerIncomplete, message));
        }
    }
}

/// Reads the default EBS encryption settings. They only predict what EC2 will do, so a failure is a
/// warning.
async fn add_encryption_defaults(
    observed: &mut RestoreObservation,
    ec2: &Ec2Client,
    etcd_cluster: &EtcdClusterId,
    needed: NeededDefaults,
) {
    let lookup = Box::pin(ec2.default_encryption(needed)).await;
    for warning in lookup.warnings() {
        observed
            .warnings
            .push(etcd_cluster.warning(warning.kind, warning.message));
    }
    let error = lookup.key_error.or(lookup.is_enabled_error);
    observed.encryption_error = error.map(|error| error.message);
    observed.encryption = Some(lookup.defaults);
}
