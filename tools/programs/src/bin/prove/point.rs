//! A recovery point whose snapshots hold a set of clones, created by `backup` and checked by
//! `verify`.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::PathBuf;

use etcd_backup_contract::backup::BackupResult;
use etcd_backup_contract::verify::VerifyResult;
use jiff::{SignedDuration, Timestamp};
use scenarios::contract::parse_response;
use scenarios::disk::{SparseBlocks, read_sparse_blocks};
use scenarios::{KopsCluster, LocalAccount, TestFunction, events};
use serde_json::{Value, json};

use crate::ProveResult;
use crate::lab::ClonedSet;

pub(crate) const CLUSTER: &str = "k8s.example.com";
pub(crate) const ETCD: &str = "main";

pub(crate) struct ClonedPoint {
    pub(crate) slot: Timestamp,
    pub(crate) verification: VerifyResult,
    /// The image file behind each snapshot, by snapshot ID.
    images: BTreeMap<String, PathBuf>,
}

impl ClonedPoint {
    /// Backs up and verifies the cluster's volumes. `damage` can modify each member's image first.
    pub(crate) async fn create(
        account: &LocalAccount,
        cluster: &KopsCluster<'_>,
        set: &ClonedSet,
        damage: impl Fn(&str, &mut SparseBlocks),
    ) -> ProveResult<Self> {
        let backup = TestFunction::named("backup").account(account).start().await;
        let result: BackupResult = parse_response(backup.invoke(cluster_event(json!({}))).await?)?;
        let mut images = BTreeMap::new();
        for report in result
            .recovery_points
            .iter()
            .flat_map(|point| &point.members)
        {
            let (member, snapshot) = report
                .member
                .as_ref()
                .zip(report.snapshot.as_ref())
                .ok_or("a member has no snapshot")?;
            let image = &set.images[member];
            let mut bytes = read_sparse_blocks(File::open(image)?);
            damage(member, &mut bytes);
            account.put_disk(snapshot, &bytes).await;
            // Offset each snapshot's start time by as much as its clone was taken after the first
            // clone.
            let started =
                result.slot + SignedDuration::try_from_secs_f64(set.clone_offsets[member])?;
            account
                .change_snapshots(snapshot)
                .start_time(&started.to_string())
                .await;
            images.insert(snapshot.clone(), image.clone());
        }
        if images.len() != cluster.volumes().count() {
            return Err(format!("backup took {} snapshots", images.len()).into());
        }
        let verify = TestFunction::named("verify").account(account).start().await;
        let verification = parse_response(
            verify
                .invoke(cluster_event(json!({"recovery_point": result.slot})))
                .await?,
        )?;
        Ok(Self {
            slot: result.slot,
            verification,
            images,
        })
    }

    /// Returns the image behind the snapshot that `volume` was created from.
    pub(crate) async fn source_image(
        &self,
        account: &LocalAccount,
        volume: &str,
    ) -> ProveResult<PathBuf> {
        let created = account
            .volume(volume)
            .await
            .ok_or_else(|| format!("EC2 has no {volume}"))?;
        let image = created
            .snapshot
            .as_ref()
            .and_then(|snapshot| self.images.get(snapshot));
        Ok(image
            .ok_or_else(|| {
                format!(
                    "{volume} was created from {:?}, which is not in the recovery point",
                    created.snapshot
                )
            })?
            .clone())
    }
}

/// Builds an event for the test etcd cluster with the given fields.
pub(crate) fn cluster_event(fields: Value) -> Value {
    events::for_etcd_cluster(CLUSTER, ETCD, fields)
}
