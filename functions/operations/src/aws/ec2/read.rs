//! Lists volumes and snapshots. Paginators must not stop at a duplicate token, because a partial
//! listing must never be mistaken for a complete one.

use std::collections::BTreeSet;

use aws_sdk_ec2::types::{Filter, Snapshot as SdkSnapshot, Tag};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::model::ec2::ids::{Cluster, EtcdClusterId, SnapshotId, VolumeId, Zone};
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::ec2::tags;
use etcd_backup_core::model::ec2::volume::Volume;
use etcd_backup_core::model::inventory::classified::ClassifiedSnapshots;
use etcd_backup_core::model::inventory::new_snapshot::PlannedSnapshot;
use etcd_backup_core::model::snapshot::Snapshot;
use etcd_backup_core::model::snapshot::backup_tags::SnapshotDescription;
use etcd_backup_core::model::trial::TrialResources;

use super::client::{Ec2Client, Permit};
use super::convert;
use crate::aws::error::{AwsError, AwsErrorKind};

/// Maximum number of filter values in one EC2 call. With more clusters than this, all clusters are
/// listed, and the plan drops those out of scope.
pub const MAX_FILTER_VALUES: usize = 200;

/// Matches kops' etcd tags and all of this tool's tags. A restore moves a volume from one to the
/// other, so two calls could both miss it. Several `tag-key` values would do on EC2, but moto
/// requires all of them to match.
const ETCD_OR_TOOL_KEY: &str = "*etcd*/*";

/// A listing's contents, with warnings about entries that could not be parsed.
pub type WithWarnings<T> = (T, Vec<Warning>);

impl Ec2Client {
    /// Lists volumes that have an etcd tag or restore tags. Covers all clusters, because a volume's
    /// cluster tag may be missing or spelled differently. Unparsable entries become warnings.
    ///
    /// During an unfinished restore, retired volumes are included too. Their tags identify the
    /// restore and the volume that replaced them.
    pub async fn etcd_volumes(
        &self,
        permit: &Permit,
    ) -> Result<WithWarnings<Vec<Volume>>, AwsError> {
        let (mut volumes, unreadable) = self.etcd_and_retired_volumes(permit).await?;
        take_retired(&mut volumes);
        Ok((volumes, unreadable))
    }

    /// Like [`Self::etcd_volumes`], but always includes the volumes that a restore or an undo has
    /// retired.
    pub async fn etcd_and_retired_volumes(
        &self,
        _permit: &Permit,
    ) -> Result<WithWarnings<Vec<Volume>>, AwsError> {
        let (volumes, unreadable) = self
            .volumes_with_key(|key| is_member_key(key) || key == tags::RETIRED_AT)
            .await?;
        Ok((dedup_volumes(volumes), unreadable))
    }

    /// Lists all volumes relevant to restoring this etcd cluster. Unparsable entries become
    /// warnings. The listing includes:
    ///
    /// - volumes with its etcd tag in any cluster, because etcd-manager does not filter by
    ///   `KubernetesCluster`
    /// - volumes with any of this tool's tags
    /// - volumes that kops finds by `Name`, including those of other etcd clusters on the same
    ///   nodes
    pub async fn volumes_for_restore(
        &self,
        etcd_cluster: &EtcdClusterId,
    ) -> Result<WithWarnings<Vec<Volume>>, AwsError> {
        let by_key = async {
            let _permit = self.permit().await;
            self.volumes_with_key(|key| {
                key.starts_with(tags::ETCD_PREFIX) || key.starts_with(tags::TOOL_PREFIX)
            })
            .await
        };
        let name_filters = vec![
            filter(
                &format!("tag:{}", tags::CLUSTER),
                [etcd_cluster.cluster.to_string()],
            ),
            filter(
                &format!("tag:{}", tags::NAME),
                [format!("*.etcd-*.{}", etcd_cluster.cluster)],
            ),
        ];
        let by_name = async {
            let _permit = self.permit().await;
            self.describe_volumes(name_filters).await
        };
        let ((mut volumes, unreadable), (named, unreadable_named)) =
            tokio::try_join!(Box::pin(by_key), Box::pin(by_name))?;
        volumes.extend(named);
        Ok((
            dedup_volumes(volumes),
            merge_warnings([unreadable, unreadable_named]),
        ))
    }

    /// Lists the volumes that have a wanted tag key, among those that [`ETCD_OR_TOOL_KEY`] matches.
    async fn volumes_with_key(
        &self,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<WithWarnings<Vec<Volume>>, AwsError> {
        let filters = vec![tag_key_filter([ETCD_OR_TOOL_KEY.to_owned()])];
        self.describe_volumes_matching(filters, |tags| has_key(tags, &is_wanted))
            .await
    }

    async fn describe_volumes(
        &self,
        filters: Vec<Filter>,
    ) -> Result<WithWarnings<Vec<Volume>>, AwsError> {
        self.describe_volumes_matching(filters, |_| true).await
    }

    /// Lists volumes, and parses only those whose tags match the predicate.
    async fn describe_volumes_matching(
        &self,
        filters: Vec<Filter>,
        predicate: impl Fn(&[Tag]) -> bool,
    ) -> Result<WithWarnings<Vec<Volume>>, AwsError> {
        let mut volumes = Vec::new();
        let mut unreadable = Vec::new();
        let call = self.client.describe_volumes().set_filters(Some(filters));
        let mut pages = call
            .into_paginator()
            .page_size(500)
            .stop_on_duplicate_token(false)
            .send();
        while let Some(page) = pages.next().await {
            let page = page.map_err(|error| AwsError::from_sdk("DescribeVolumes", &error))?;
            for volume in page.volumes() {
                if !predicate(volume.tags()) {
                    continue;
                }
                match convert::volume(volume) {
                    Ok(volume) => volumes.push(volume),
                    Err(error) => unreadable.push(unreadable_warning(&error)),
                }
            }
        }
        Ok((volumes, unreadable))
    }

    /// Lists all volumes relevant to a recovery. Like [`Self::volumes_for_restore`], but for every
    /// etcd cluster. An unparsable volume is an error, because a member might use it.
    pub async fn volumes_for_recovery(&self, cluster: &Cluster) -> Result<Vec<Volume>, AwsError> {
        let by_key = self.volumes_with_key(|key| {
            key.starts_with(tags::ETCD_PREFIX) || key.starts_with(tags::TOOL_PREFIX)
        });
        let by_name = self.describe_volumes(vec![filter(
            &format!("tag:{}", tags::NAME),
            [format!("*.etcd-*.{cluster}")],
        )]);
        let (by_key, by_name) = tokio::try_join!(Box::pin(by_key), Box::pin(by_name))?;
        let volumes = [require_readable(by_key)?, require_readable(by_name)?];
        Ok(dedup_volumes(volumes.concat()))
    }

    /// Lists the volumes with the given IDs, omitting any that do not exist.
    pub async fn volumes_by_id(
        &self,
        ids: impl IntoIterator<Item = &VolumeId>,
    ) -> Result<Vec<Volume>, AwsError> {
        let ids: Vec<String> = ids.into_iter().map(ToString::to_string).collect();
        let mut volumes = Vec::new();
        for ids in ids.chunks(MAX_FILTER_VALUES) {
            let by_id = filter("volume-id", ids.to_vec());
            volumes.extend(require_readable(self.describe_volumes(vec![by_id]).await?)?);
        }
        Ok(volumes)
    }

    /// Lists this account's snapshots of the given volumes.
    pub async fn snapshots_of_volumes(
        &self,
        ids: impl IntoIterator<Item = &VolumeId>,
    ) -> Result<Vec<Snapshot>, AwsError> {
        let ids: Vec<String> = ids.into_iter().map(ToString::to_string).collect();
        let mut snapshots = Vec::new();
        for ids in ids.chunks(MAX_FILTER_VALUES) {
            let by_volume = filter("volume-id", ids.to_vec());
            snapshots.extend(self.describe_snapshots_lossy(vec![by_volume]).await?);
        }
        Ok(snapshots)
    }

    /// Lists a cluster's recovery point snapshots and temporary snapshots in this account.
    pub async fn cluster_snapshots(&self, cluster: &Cluster) -> Result<Vec<Snapshot>, AwsError> {
        self.describe_snapshots_lossy(vec![cluster_tag_filter(cluster)])
            .await
    }

    /// Lists only the snapshots tagged by a recovery, which are the ones that change while it runs.
    pub async fn recovery_snapshots(&self, cluster: &Cluster) -> Result<Vec<Snapshot>, AwsError> {
        let recovery_filter = tag_key_filter([
            tags::TEMP_SNAPSHOT.to_owned(),
            format!("{}*", tags::RECOVERY_PREFIX),
        ]);
        self.describe_snapshots_lossy(vec![cluster_tag_filter(cluster), recovery_filter])
            .await
    }

    /// Looks up one snapshot owned by this account.
    pub async fn account_snapshot(
        &self,
        id: &SnapshotId,
        permit: &Permit,
    ) -> Result<WithWarnings<Vec<Snapshot>>, AwsError> {
        self.account_snapshots(&[id.clone()].into(), permit).await
    }

    /// Lists this account's snapshots by ID, for up to [`MAX_FILTER_VALUES`] IDs. Uses a filter,
    /// because with `SnapshotIds` EC2 fails the whole call if any snapshot is missing.
    pub async fn account_snapshots(
        &self,
        ids: &BTreeSet<SnapshotId>,
        _permit: &Permit,
    ) -> Result<WithWarnings<Vec<Snapshot>>, AwsError> {
        self.describe_snapshots(vec![filter(
            "snapshot-id",
            ids.iter().map(ToString::to_string),
        )])
        .await
    }

    /// Looks up one snapshot, regardless of its owner.
    pub async fn find_snapshot(
        &self,
        id: &SnapshotId,
    ) -> Result<WithWarnings<Vec<Snapshot>>, AwsError> {
        let own = self.account_snapshot(id, &self.permit().await).await?;
        if !own.0.is_empty() {
            return Ok(own);
        }
        // Pass the ID in `SnapshotIds`, because a filter would make EC2 search all public
        // snapshots, page by page.
        let _permit = self.permit().await;
        match self
            .client
            .describe_snapshots()
            .snapshot_ids(id.as_str())
            .send()
            .await
        {
            Ok(found) => Ok(convert_shared_snapshots(found.snapshots())),
            Err(error) => match AwsError::from_sdk("DescribeSnapshots", &error) {
                AwsError {
                    kind: AwsErrorKind::NotFound,
                    ..
                } => Ok((Vec::new(), Vec::new())),
                error => Err(error),
            },
        }
    }

    /// Lists this account's snapshots that have the recovery point tag and are in scope. Unparsable
    /// entries become warnings.
    ///
    /// The collection `S` decides how much of each snapshot to retain, because there may be
    /// 100,000, each with a kilobyte of tags.
    pub async fn backup_snapshots<S: Default + Extend<Snapshot>>(
        &self,
        scope: &Scope,
        _permit: &Permit,
    ) -> Result<WithWarnings<S>, AwsError> {
        let filters = snapshot_filters(scope, tag_key_filter([tags::RECOVERY_POINT.to_owned()]));
        self.describe_snapshots_matching(filters, |_| true).await
    }

    /// Lists this account's in-scope recovery point snapshots for the given slots.
    pub async fn backup_snapshots_in_slots(
        &self,
        scope: &Scope,
        slots: &BTreeSet<Slot>,
        _permit: &Permit,
    ) -> Result<WithWarnings<Vec<Snapshot>>, AwsError> {
        let slot_filter = filter(
            &format!("tag:{}", tags::RECOVERY_POINT),
            slots.iter().map(ToString::to_string),
        );
        self.describe_snapshots(snapshot_filters(scope, slot_filter))
            .await
    }

    /// Lists this account's snapshots that have the recovery point tag or an etcd volume tag, in
    /// all clusters.
    pub(super) async fn tagged_snapshots(
        &self,
        _permit: &Permit,
    ) -> Result<WithWarnings<ClassifiedSnapshots>, AwsError> {
        let filters = vec![tag_key_filter([ETCD_OR_TOOL_KEY.to_owned()])];
        let is_wanted =
            |key: &str| key == tags::RECOVERY_POINT || key.starts_with(tags::ETCD_PREFIX);
        self.describe_snapshots_matching(filters, |tags| has_key(tags, is_wanted))
            .await
    }

    /// Lists this account's snapshots that have this tool's description but no recovery point tag.
    /// [`Self::tagged_snapshots`] can miss these.
    pub(super) async fn snapshots_by_description(
        &self,
        _permit: &Permit,
    ) -> Result<WithWarnings<ClassifiedSnapshots>, AwsError> {
        let filters = vec![filter(
            "description",
            [SnapshotDescription::FILTER.to_owned()],
        )];
        let is_untagged = |tags: &[Tag]| !has_key(tags, |key| key == tags::RECOVERY_POINT);
        self.describe_snapshots_matching(filters, is_untagged).await
    }

    /// Lists this account's snapshots in the format of version 0.1, which have this tool's
    /// description and the kops cluster tag.
    pub async fn legacy_snapshots(&self) -> Result<WithWarnings<Vec<Snapshot>>, AwsError> {
        let _permit = self.permit().await;
        let filters = vec![
            filter("description", [SnapshotDescription::FILTER.to_owned()]),
            tag_key_filter([tags::CLUSTER.to_owned()]),
        ];
        self.describe_snapshots(filters).await
    }

    /// Lists the snapshots to which another tool has copied the tags of the cluster's etcd volumes.
    pub async fn snapshots_with_kops_tags(
        &self,
        cluster: &Cluster,
    ) -> Result<WithWarnings<Vec<Snapshot>>, AwsError> {
        let _permit = self.permit().await;
        let filters = vec![
            filter(&format!("tag:{}", tags::CLUSTER), [cluster.to_string()]),
            tag_key_filter([format!("{}*", tags::ETCD_PREFIX)]),
        ];
        self.describe_snapshots(filters).await
    }

    /// Lists the resources that may belong to trials: their initial snapshots, backups of their
    /// clusters, and the volumes and snapshots derived from those.
    pub async fn trial_resources(
        &self,
        known: &TrialResources,
    ) -> Result<(Vec<Volume>, Vec<Snapshot>), AwsError> {
        let by_description = filter("description", [known.description_pattern()]);
        let mut snapshots = self.describe_snapshots_lossy(vec![by_description]).await?;
        let by_cluster = filter(
            &format!("tag:{}", tags::SNAPSHOT_CLUSTER),
            [known.cluster_pattern()],
        );
        snapshots.extend(self.describe_snapshots_lossy(vec![by_cluster]).await?);

        let mut snapshot_ids: Vec<String> =
            known.snapshots.iter().map(ToString::to_string).collect();
        snapshot_ids.extend(snapshots.iter().map(|snapshot| snapshot.id.to_string()));
        let mut volumes = Vec::new();
        for ids in snapshot_ids.chunks(MAX_FILTER_VALUES) {
            let by_snapshot = filter("snapshot-id", ids.to_vec());
            let (derived, _unreadable) = self.describe_volumes(vec![by_snapshot]).await?;
            volumes.extend(derived);
        }

        let mut volume_ids: Vec<&VolumeId> = known.volumes.iter().collect();
        volume_ids.extend(volumes.iter().map(|volume| &volume.id));
        snapshots.extend(self.snapshots_of_volumes(volume_ids).await?);
        snapshots.sort_by(|a, b| a.id.cmp(&b.id));
        snapshots.dedup_by(|a, b| a.id == b.id);
        Ok((volumes, snapshots))
    }

    /// Returns the Availability Zones in which volumes can currently be created, at least one.
    pub async fn available_zones(&self) -> Result<Vec<Zone>, AwsError> {
        self.describe_zones(Some(vec![
            filter("zone-type", ["availability-zone".to_owned()]),
            filter("state", ["available".to_owned()]),
        ]))
        .await
    }

    /// Returns the account's zones in this region, of any type and in any state.
    pub async fn existing_zones(&self) -> Result<Vec<Zone>, AwsError> {
        self.describe_zones(None).await
    }

    async fn describe_zones(&self, filters: Option<Vec<Filter>>) -> Result<Vec<Zone>, AwsError> {
        const CALL: &str = "DescribeAvailabilityZones";
        let zones = self
            .client
            .describe_availability_zones()
            .set_filters(filters)
            .send()
            .await;
        let zones = zones.map_err(|error| AwsError::from_sdk(CALL, &error))?;
        let zones = zones.availability_zones().iter();
        let names = zones.filter_map(|zone| Zone::parse(zone.zone_name()?).ok());
        let names: Vec<Zone> = names.collect();
        if names.is_empty() {
            return Err(AwsError::invalid_response(CALL, "no zone"));
        }
        Ok(names)
    }

    /// Lists the snapshots that a volume has for a slot.
    pub async fn snapshots_in_slot(
        &self,
        new_snapshot: &PlannedSnapshot,
        _permit: &Permit,
    ) -> Result<Vec<Snapshot>, AwsError> {
        let filters = vec![
            filter("volume-id", [new_snapshot.volume.to_string()]),
            filter(
                &format!("tag:{}", tags::RECOVERY_POINT),
                [new_snapshot.slot.to_string()],
            ),
        ];
        self.describe_snapshots_lossy(filters).await
    }

    /// Lists this account's snapshots, silently skipping unparsable ones.
    async fn describe_snapshots_lossy(
        &self,
        filters: Vec<Filter>,
    ) -> Result<Vec<Snapshot>, AwsError> {
        let (snapshots, _unreadable) = self.describe_snapshots(filters).await?;
        Ok(snapshots)
    }

    pub(super) async fn describe_snapshots(
        &self,
        filters: Vec<Filter>,
    ) -> Result<WithWarnings<Vec<Snapshot>>, AwsError> {
        self.describe_snapshots_matching(filters, |_| true).await
    }

    /// Lists this account's snapshots, and parses only those whose tags match the predicate.
    async fn describe_snapshots_matching<S: Default + Extend<Snapshot>>(
        &self,
        filters: Vec<Filter>,
        predicate: impl Fn(&[Tag]) -> bool,
    ) -> Result<WithWarnings<S>, AwsError> {
        let mut snapshots = S::default();
        let mut unreadable = Vec::new();
        let call = self
            .client
            .describe_snapshots()
            .owner_ids("self")
            .set_filters(Some(filters));
        let mut pages = call
            .into_paginator()
            .page_size(1000)
            .stop_on_duplicate_token(false)
            .send();
        while let Some(page) = pages.next().await {
            let page = page.map_err(|error| AwsError::from_sdk("DescribeSnapshots", &error))?;
            for snapshot in page.snapshots() {
                if !predicate(snapshot.tags()) {
                    continue;
                }
                match convert::snapshot(snapshot, convert::SnapshotOwner::ThisAccount) {
                    Ok(snapshot) => snapshots.extend([snapshot]),
                    Err(error) => unreadable.push(unreadable_warning(&error)),
                }
            }
        }
        Ok((snapshots, unreadable))
    }
}

/// Fails if the listing has a volume that could not be parsed.
fn require_readable(
    (volumes, unreadable): WithWarnings<Vec<Volume>>,
) -> Result<Vec<Volume>, AwsError> {
    match unreadable.first() {
        Some(warning) => Err(AwsError::invalid_response(
            "DescribeVolumes",
            warning.message.as_str(),
        )),
        None => Ok(volumes),
    }
}

/// Converts snapshots owned by other accounts, with warnings for unparsable ones.
fn convert_shared_snapshots(sdk_snapshots: &[SdkSnapshot]) -> WithWarnings<Vec<Snapshot>> {
    let mut snapshots = Vec::new();
    let mut unreadable = Vec::new();
    for snapshot in sdk_snapshots {
        match convert::snapshot(snapshot, convert::SnapshotOwner::OtherAccount) {
            Ok(snapshot) => snapshots.push(snapshot),
            Err(error) => unreadable.push(unreadable_warning(&error)),
        }
    }
    (snapshots, unreadable)
}

/// The warning about an entry that could not be read.
pub(super) fn unreadable_warning(error: &convert::UnreadableEntry) -> Warning {
    Warning::new(WarningType::AnswerIncomplete, format!("{error} is ignored"))
}

/// Merges lists of warnings, removing duplicates.
pub(super) fn merge_warnings<const N: usize>(warnings: [Vec<Warning>; N]) -> Vec<Warning> {
    let warnings: BTreeSet<Warning> = warnings.into_iter().flatten().collect();
    warnings.into_iter().collect()
}

/// Sorts volumes by ID and removes duplicates.
fn dedup_volumes(mut volumes: Vec<Volume>) -> Vec<Volume> {
    volumes.sort_by(|a, b| a.id.cmp(&b.id));
    volumes.dedup_by(|a, b| a.id == b.id);
    volumes
}

/// Returns a filter on this tool's cluster name tag.
fn cluster_tag_filter(cluster: &Cluster) -> Filter {
    filter(
        &format!("tag:{}", tags::SNAPSHOT_CLUSTER),
        [cluster.to_string()],
    )
}

/// Returns a filter for the scope's clusters, or no filter if the scope covers all clusters or too
/// many to list.
fn scope_cluster_filters(scope: &Scope) -> Vec<Filter> {
    match scope.clusters.names() {
        Some(names) if (1..=MAX_FILTER_VALUES).contains(&names.len()) => {
            vec![filter(
                &format!("tag:{}", tags::SNAPSHOT_CLUSTER),
                names.iter().map(ToString::to_string),
            )]
        }
        _ => Vec::new(),
    }
}

/// Combines the scope's snapshot filters with the given filter on the recovery point tag.
fn snapshot_filters(scope: &Scope, point_filter: Filter) -> Vec<Filter> {
    let mut filters = scope_cluster_filters(scope);
    filters.push(point_filter);
    if let Some(name) = &scope.etcd_cluster {
        filters.push(filter(
            &format!("tag:{}", tags::SNAPSHOT_ETCD_CLUSTER),
            [name.to_string()],
        ));
    }
    filters
}

/// Removes and returns the retired volumes, unless a restore is unfinished.
pub(super) fn take_retired(volumes: &mut Vec<Volume>) -> Vec<Volume> {
    let is_current = |volume: &Volume| volume.tags.keys().any(|key| is_member_key(key));
    let is_restoring = volumes
        .iter()
        .any(|volume| is_current(volume) && volume.tags.contains_key(tags::RESTORE));
    if is_restoring {
        return Vec::new();
    }
    volumes.extract_if(.., |it| !is_current(it)).collect()
}

/// Returns whether the tag assigns a volume to a member, or will once its restore finishes.
fn is_member_key(key: &str) -> bool {
    key.starts_with(tags::ETCD_PREFIX) || key == tags::LINEAGE
}

fn has_key(tags: &[Tag], is_wanted: impl Fn(&str) -> bool) -> bool {
    tags.iter().filter_map(Tag::key).any(is_wanted)
}

pub(super) fn tag_key_filter(keys: impl IntoIterator<Item = String>) -> Filter {
    filter("tag-key", keys)
}

pub(super) fn filter(name: &str, values: impl IntoIterator<Item = String>) -> Filter {
    Filter::builder()
        .name(name)
        .set_values(Some(values.into_iter().collect()))
        .build()
}
