//! The operator's recovery request.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::InvalidInput;
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::recover::Way;
use jiff::Timestamp;

use crate::model::catalog::DataRequest;
use crate::model::ec2::commands;
use crate::model::ec2::ids::Cluster;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::ec2::volume::INITIALIZATION_RATES;
use crate::model::restore_tags::id::RestoreId;
use crate::model::time_input::{TypedMinute, format_limit};
use crate::recover::points::MAIN;

/// The options for a recovery, an undo or a readiness check.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "each bool mirrors a command-line flag"
)]
pub struct RecoveryRequest {
    /// The etcd clusters to restore. If empty, defaults to the lost ones, or to `main` for a
    /// rollback.
    pub etcd_clusters: BTreeSet<EtcdCluster>,
    /// The point in time to restore.
    pub at: Option<Timestamp>,
    /// Why `at` was probably not meant, if so. That refuses a new recovery, but not a resumed one.
    pub unlikely_time: Option<Text>,
    /// The minute of `at`, if it had no seconds. That too concerns only a new recovery.
    pub typed_minute: Option<TypedMinute>,
    /// How fast EBS loads the blocks of the new volumes, in MiB/s.
    pub initialization_rate: Option<u32>,
    /// The key that encrypts the new volumes, or `snapshot`.
    pub kms_key: Option<String>,
    /// Whether to roll back etcd clusters that still have their volumes.
    pub replace: bool,
    /// Whether another recovery may follow one that has just ended.
    pub again: bool,
    /// Whether to undo the last recovery.
    pub undo: bool,
    /// Whether the backup stores must be checked but their location is not configured.
    pub lacks_store: bool,
    /// Whether the operator has declined that check.
    pub skip_store_check: bool,
    /// Whether to only plan, without creating temporary snapshots or starting the recovery.
    pub dry_run: bool,
    /// Whether working nodes are stopped although a group is failing to launch new ones.
    pub allow_launch_failures: bool,
    /// Whether this is a readiness check, whose proposal lists blockers instead of being refused.
    pub is_check: bool,
    /// The ID for a new recovery, if an earlier plan has assigned one.
    pub id: Option<RestoreId>,
}

impl RecoveryRequest {
    /// Creates a readiness check request for one etcd cluster, which is a dry run of a rollback.
    #[must_use]
    pub fn readiness_check(etcd_cluster: EtcdCluster, has_store: bool) -> Self {
        Self {
            etcd_clusters: [etcd_cluster].into(),
            replace: true,
            again: true,
            dry_run: true,
            lacks_store: !has_store,
            is_check: true,
            ..Self::default()
        }
    }

    /// Returns the command that makes this request again.
    pub(crate) fn to_command(&self, cluster: &Cluster) -> Recover {
        let names: Vec<&str> = self.etcd_clusters.iter().map(EtcdCluster::as_str).collect();
        Recover {
            etcd_cluster: (!names.is_empty()).then(|| names.join(",")),
            at: self.typed_time(),
            initialization_rate: self.initialization_rate,
            kms_key: self.kms_key.clone(),
            replace: self.replace,
            again: self.again,
            undo: self.undo,
            allow_launch_failures: self.allow_launch_failures,
            skip_store_check: self.skip_store_check,
            ..commands::recover(cluster)
        }
    }

    /// Returns `at` for another event. Seconds that were not typed would answer a question.
    pub(super) fn typed_time(&self) -> Option<String> {
        self.at.map(|at| format_limit(at, self.typed_minute))
    }

    /// Returns the data that the request's time asks for.
    pub(super) fn wanted(&self) -> DataRequest {
        DataRequest::up_to(self.at, self.typed_minute)
    }

    /// Returns the requested direction: recovery or undo.
    #[must_use]
    pub fn direction(&self) -> Way {
        if self.undo { Way::Back } else { Way::Forward }
    }

    /// Returns whether the request is for the newest available data, from either survivors or
    /// recovery points.
    #[must_use]
    pub fn wants_newest_data(&self) -> bool {
        self.at.is_none() && !self.replace && !self.undo
    }

    /// Returns whether the request may restore this etcd cluster. The default is `main` for a
    /// rollback, and otherwise any etcd cluster that turns out to be lost.
    pub(super) fn applies_to(&self, name: &EtcdCluster) -> bool {
        if !self.etcd_clusters.is_empty() {
            return self.etcd_clusters.contains(name);
        }
        !self.replace || name.as_str() == MAIN
    }
}

/// Parses a volume initialization rate in MiB/s from user input.
pub fn parse_initialization_rate(input: &str) -> Result<u32, InvalidInput> {
    let (min, max) = INITIALIZATION_RATES.into_inner();
    let rate = input
        .parse()
        .ok()
        .filter(|rate| INITIALIZATION_RATES.contains(rate));
    rate.ok_or_else(|| format!("it is not a whole number of MiB/s from {min} to {max}").into())
}
