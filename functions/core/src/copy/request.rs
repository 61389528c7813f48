//! The request and settings of a run.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::copy::Event;

use crate::model::ec2::ids::Region;
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::SlotInterval;
use crate::model::ec2::tags::Tags;
use crate::model::point::retention::RetentionPolicy;

/// A validated request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyRequest {
    /// The etcd clusters to copy and prune.
    pub scope: Scope,
    /// Whether an operator sent the request. Such a run waits for no interval and no retry.
    pub is_manual: bool,
    /// Whether to report the changes without making them.
    pub dry_run: bool,
}

impl CopyRequest {
    /// Creates the request of a scheduled run.
    #[must_use]
    pub fn scheduled(clusters: &ClusterSet) -> Self {
        Self {
            scope: Scope {
                clusters: clusters.clone(),
                etcd_cluster: None,
            },
            is_manual: false,
            dry_run: false,
        }
    }

    /// Validates a manual event. An error names the invalid field.
    pub fn from_event(event: &Event, clusters: &ClusterSet) -> Result<Self, Text> {
        Ok(Self {
            scope: clusters.narrow(event.cluster.as_deref(), event.etcd_cluster.as_deref())?,
            is_manual: true,
            dry_run: event.dry_run == Some(true),
        })
    }
}

/// The `copy` function's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopySettings {
    /// `COPY_FROM_REGION`: the region of the originals.
    pub source: Region,
    /// `COPY_INTERVAL`: one point is copied per interval.
    pub interval: SlotInterval,
    /// `COPY_RETENTION`: which copies are kept.
    pub policy: RetentionPolicy,
    /// `COPY_KMS_KEY`: the key for encrypted copies. `None` uses this region's default key.
    pub kms_key: Option<String>,
    /// `PRUNE`: whether expired copies are deleted.
    pub prune: bool,
    /// `MAX_PRUNE`: the maximum number of deletions per etcd cluster in one run.
    pub max_prune: usize,
    /// `SNAPSHOT_TAGS`: the tags that policies require on every snapshot.
    pub required_tags: Tags,
    /// Whether `verify` reads the copies, which it does unless `VERIFY` is `off`.
    pub is_verified: bool,
}
