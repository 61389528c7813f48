//! Observes a cluster: everything once, and from then on what a recovery changes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use etcd_backup_core::model::ec2::ids::{EtcdCluster, SnapshotId};
use etcd_backup_core::model::ec2::status_checks::StatusChecks;
use etcd_backup_core::model::ec2::tags;
use etcd_backup_core::model::snapshot::Snapshot;
use etcd_backup_core::model::store::contents::Control;
use etcd_backup_core::recover::{Group, Launch, Lifecycle, Observed, Phase, Store};
use etcd_backup_etcd::etcd_manager::{ClusterSpec, Listing, MOST_BYTES, Template};
use etcd_backup_etcd::{Depth, Unreadable};
use futures::future::{join_all, try_join_all};
use futures::{StreamExt, stream};
use tokio::time::Instant;

use super::Recovery;
use crate::aws::autoscaling::LaunchSource;
use crate::aws::failure::{Failure, Meaning};
use crate::aws::s3::{Place, S3};
use crate::blocks::examined;

/// The snapshots that are read at once. Each keeps up to 96 MiB of blocks.
const READ_AT_ONCE: usize = 3;
/// How long the reading of one may take. A log of 500 MB takes ten minutes at 7 Mbit/s.
const READ_WITHIN: Duration = Duration::from_mins(15);

impl Recovery<'_> {
    /// Lists everything, in two rounds of calls. What was read in snapshots stays known.
    pub(crate) async fn survey(&mut self) -> Result<(), Failure> {
        let (ec2, cluster) = (&self.ec2, &self.observed.cluster);
        let encryption = async { Ok(ec2.default_encryption().await.ok()) };
        let (snapshots, volumes, groups, nodes, instances, encryption, status_checks) = tokio::try_join!(
            Box::pin(ec2.snapshots_of_cluster(cluster)),
            Box::pin(ec2.volumes_of_cluster(cluster)),
            Box::pin(self.auto_scaling.groups(cluster)),
            Box::pin(ec2.nodes(cluster)),
            Box::pin(ec2.instances_of(cluster)),
            Box::pin(encryption),
            Box::pin(async { Ok(ec2.status_checks().await) }),
        )?;
        let (groups, sources): (Vec<Group>, Vec<_>) = groups.into_iter().unzip();
        let found = std::mem::take(&mut self.observed.found);
        self.observed = Observed {
            volumes,
            snapshots,
            encryption,
            groups,
            nodes,
            instances,
            status_checks,
            found,
            ..Observed::of(cluster.clone())
        };
        let observed = &self.observed;
        let mut unlisted = observed.named_volumes();
        unlisted.retain(|id| observed.volumes.iter().all(|volume| volume.id != *id));
        let launch = async |(group, source): (&Group, &Option<LaunchSource>)| {
            Ok((group.name.clone(), self.launch(source.as_ref()).await?))
        };
        let of_control_plane = observed
            .groups
            .iter()
            .zip(&sources)
            .filter(|(group, _)| group.short_name(&observed.cluster).is_some());
        let (untagged, launches, stores) = tokio::try_join!(
            Box::pin(ec2.volumes_by_id(&unlisted)),
            try_join_all(of_control_plane.map(launch)),
            Box::pin(self.stores()),
        )?;
        self.observed.volumes.extend(untagged);
        (self.observed.launches, self.observed.stores) = (launches.into_iter().collect(), stores);
        Ok(())
    }

    /// Lists what may have changed, in one round of calls.
    pub(super) async fn look(&mut self, phase: Phase) -> Result<(), Failure> {
        let (ec2, cluster) = (&self.ec2, &self.observed.cluster);
        // The stores matter until the nodes start, and the status checks until they are stopped.
        let stores = async {
            if phase <= Phase::CutOver {
                self.stores().await.map(Some)
            } else {
                Ok(None)
            }
        };
        // Checks that hang would slow down every look, which matters once the API is down.
        let were_read = self.observed.status_checks.unknown.is_none();
        let wants_checks = phase == Phase::Prepare || (phase == Phase::Stop && were_read);
        let status_checks = async {
            Ok(if wants_checks {
                Some(ec2.status_checks().await)
            } else {
                None
            })
        };
        let (snapshots, volumes, groups, nodes, stores, status_checks) = tokio::try_join!(
            Box::pin(ec2.snapshots_of_recoveries(cluster)),
            Box::pin(ec2.volumes_of_cluster(cluster)),
            Box::pin(self.auto_scaling.groups(cluster)),
            Box::pin(ec2.nodes(cluster)),
            Box::pin(stores),
            Box::pin(status_checks),
        )?;
        let with_failure = async |(mut group, _): (Group, _)| {
            let staying = group
                .members
                .iter()
                .filter(|member| member.lifecycle == Lifecycle::Staying)
                .count();
            if staying < group.size.desired as usize && group.short_name(cluster).is_some() {
                // It only explains a wait.
                group.failure = self
                    .auto_scaling
                    .failure(&group.name)
                    .await
                    .unwrap_or_default();
            }
            group
        };
        self.observed.groups = join_all(groups.into_iter().map(with_failure)).await;
        (self.observed.volumes, self.observed.nodes) = (volumes, nodes);
        self.observed.stores.extend(stores.into_iter().flatten());
        match status_checks {
            // What was impaired a moment ago still counts.
            Some(StatusChecks {
                unknown: Some(why), ..
            }) => self.observed.status_checks.unknown = Some(why),
            Some(status_checks) => self.observed.status_checks = status_checks,
            None => {}
        }
        self.learn(snapshots);
        Ok(())
    }

    /// A listing may be older than the one before. Nobody removes a tag of a record, so those that
    /// were seen stay.
    fn learn(&mut self, listed: Vec<Snapshot>) {
        let known = &mut self.observed.snapshots;
        known.retain(|snapshot| {
            !snapshot.tags.contains_key(tags::PROBE) || snapshot.ours().is_some()
        });
        for mut snapshot in listed {
            if let Some(at) = known.iter().position(|one| one.id == snapshot.id) {
                let of_records = known
                    .swap_remove(at)
                    .tags
                    .into_iter()
                    .filter(|(key, _)| key.starts_with(tags::RECOVERY_PREFIX));
                snapshot.tags = of_records.chain(snapshot.tags).collect();
            }
            known.push(snapshot);
        }
    }

    async fn launch(&self, source: Option<&LaunchSource>) -> Result<Launch, Failure> {
        match source {
            Some(LaunchSource::Template { id, version }) => {
                self.ec2.launch_of_template(id, version).await
            }
            Some(LaunchSource::Configuration(name)) => {
                match self.auto_scaling.image_of(name).await? {
                    Some(image) => self.ec2.launch_of_image(&image, None).await,
                    None => Ok(Launch::TemplateGone),
                }
            }
            None => Ok(Launch::TemplateGone),
        }
    }

    /// The store of each etcd cluster. An error if S3 may answer a moment later.
    async fn stores(&self) -> Result<BTreeMap<EtcdCluster, Result<Store, String>>, Failure> {
        let Some((s3, template)) = &self.stores else {
            return Ok(BTreeMap::new());
        };
        let names: BTreeSet<EtcdCluster> = self.observed.etcd_clusters();
        let one = async |name: EtcdCluster| match store(
            s3,
            template,
            self.observed.cluster.as_str(),
            name.as_str(),
        )
        .await
        {
            Err(failure) if failure.is_passing() => Err(failure),
            store => Ok((name, store.map_err(|failure| failure.to_string()))),
        };
        Ok(try_join_all(names.into_iter().map(one))
            .await?
            .into_iter()
            .collect())
    }

    /// Reads the etcd in each of these snapshots.
    pub(super) async fn read(&mut self, snapshots: &[SnapshotId]) -> Result<(), Failure> {
        let one = |id: &SnapshotId| {
            let (ebs, id, concurrency) = (&self.ebs, id.clone(), self.ec2.concurrency());
            async move {
                (
                    examined(
                        ebs,
                        &id,
                        Depth::Shallow,
                        (concurrency, Instant::now() + READ_WITHIN),
                    )
                    .await,
                    id,
                )
            }
        };
        let all: Vec<_> = stream::iter(snapshots)
            .map(one)
            .buffer_unordered(READ_AT_ONCE)
            .collect()
            .await;
        let mut failed = Ok(());
        for (read, id) in all {
            match read {
                Ok((findings, _)) => drop(self.observed.found.insert(id, findings)),
                Err(Unreadable { is_passing, why }) => {
                    let meaning = if is_passing {
                        Meaning::Unknown
                    } else {
                        Meaning::Refused
                    };
                    failed = Err(Failure {
                        meaning,
                        message: format!("{id} cannot be read: {why}").into(),
                    });
                }
            }
        }
        failed
    }
}

async fn store(s3: &S3, template: &Template, cluster: &str, name: &str) -> Result<Store, Failure> {
    let place = template.of(cluster, name);
    let objects = s3.list(&place.bucket, &place.control()).await?;
    let Listing {
        has_created,
        commands,
        ..
    } = Listing::of(
        &place,
        objects.iter().map(|one| (one.key.as_str(), one.bytes)),
    );
    let spec = Place {
        bucket: place.bucket.clone(),
        key: place.spec(),
    };
    let listed_spec = objects.iter().find(|one| one.key == spec.key);
    let spec = if listed_spec.is_some() {
        s3.get(&spec, MOST_BYTES as u64).await?
    } else {
        None
    };
    let spec = spec.ok_or_else(|| "`control/etcd-cluster-spec` is missing".to_owned());
    let spec = spec.and_then(|bytes| ClusterSpec::read(&bytes).map_err(|why| why.to_string()));
    Ok(Store {
        place: place.to_string(),
        control: Control {
            has_created,
            commands,
        },
        spec: spec.map(|spec| {
            (
                usize::try_from(spec.members).unwrap_or_default(),
                spec.etcd_version,
            )
        }),
        spec_written: listed_spec.and_then(|one| one.written),
        bucket: place.bucket,
    })
}
