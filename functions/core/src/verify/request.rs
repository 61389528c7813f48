//! Validates `verify` events and converts them into requests.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::verify::Event;
use etcd_backup_contract::{field, text};
use jiff::{SignedDuration, Timestamp};

use super::periodic::VerifySchedule;
use super::plan::ObservedSnapshots;
use crate::model::ec2::fields::{
    PointSelector, parse_etcd_cluster_or_default, parse_recovery_point, parse_source_region,
    with_field_name,
};
use crate::model::ec2::ids::{EtcdClusterId, Region, SnapshotId};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::point::time_limit::{parse_time_limit, typed_minute};
use crate::model::snapshot::Snapshot;
use crate::model::time_input::TypedMinute;

/// A validated request to the `verify` function.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VerifyRequest {
    /// A manual request for one snapshot.
    Snapshot {
        /// The snapshot to verify.
        id: SnapshotId,
        /// Whether every page and every record is read, and not only what etcd needs to start.
        deep: bool,
    },
    /// A manual request for all members of a recovery point.
    Point {
        /// The recovery point's etcd cluster.
        etcd_cluster: EtcdClusterId,
        /// The region of the originals, if the point consists of scheduled copies.
        source_region: Option<Region>,
        /// The recovery point to verify.
        point: PointSelector,
        /// Excludes later points.
        at: Option<Timestamp>,
        /// The minute of `at`, if it had no seconds.
        typed_minute: Option<TypedMinute>,
        /// Whether every page and every record is read, and not only what etcd needs to start.
        deep: bool,
    },
    /// A scheduled run over the snapshots that are due for verification.
    Sweep,
}

/// The snapshots to list from EC2.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SnapshotQuery {
    /// No listing is needed.
    Nothing,
    /// Look up these snapshot IDs in this account.
    Snapshots(BTreeSet<SnapshotId>),
    /// List all snapshots with this tool's tags in a scope.
    Tagged(Scope),
}

impl VerifyRequest {
    /// Validates a manually sent event. An error names the invalid field and the accepted values.
    pub fn from_event(event: &Event, clusters: &ClusterSet, now: Timestamp) -> Result<Self, Text> {
        if event.dry_run == Some(true) {
            let reason =
                "`verify` has no dry run, because it records its verdicts; omit this field";
            return Err(field_error(field!(verify.dry_run), reason));
        }
        if event.plan.as_ref().is_some_and(|plan| !plan.is_plan()) {
            return Err(field_error(
                field!(verify.plan),
                "must be an event that only plans a restore",
            ));
        }
        let deep = event.deep.unwrap_or_default();
        if let Some(id) = &event.snapshot {
            let accepted = [
                field!(verify.snapshot),
                field!(verify.deep),
                field!(verify.plan),
                field!(verify.dry_run),
            ];
            if let Some(invalid_field) = event.present().find(|field| !accepted.contains(field)) {
                let reason = text![
                    "cannot be combined with ",
                    field!(verify.snapshot),
                    ", because the snapshot's tags already determine it"
                ];
                return Err(field_error(invalid_field, reason));
            }
            let id = with_field_name(field!(verify.snapshot), SnapshotId::parse(id))?;
            return Ok(Self::Snapshot { id, deep });
        }
        let etcd_cluster = parse_etcd_cluster_or_default(
            event.cluster.as_deref(),
            event.etcd_cluster.as_deref(),
            clusters,
        )?;
        let point = parse_recovery_point(event.recovery_point.as_deref())?;
        Ok(Self::Point {
            etcd_cluster,
            source_region: parse_source_region(event.source_region.as_deref())?,
            point,
            at: parse_time_limit(event.at.as_deref(), point, now)?,
            typed_minute: typed_minute(event.at.as_deref(), now),
            deep,
        })
    }

    /// Returns the first snapshot query for this request.
    #[must_use]
    pub fn initial_query(&self, settings: &VerifySettings) -> SnapshotQuery {
        match self {
            Self::Snapshot { id, .. } => SnapshotQuery::Snapshots([id.clone()].into()),
            Self::Sweep if settings.policy == VerifyPolicy::Off => SnapshotQuery::Nothing,
            Self::Point { etcd_cluster, .. } => SnapshotQuery::Tagged(Scope::from(etcd_cluster)),
            Self::Sweep => SnapshotQuery::Tagged(Scope {
                clusters: settings.clusters.clone(),
                etcd_cluster: None,
            }),
        }
    }

    /// Returns the second snapshot query. A request for a single snapshot needs the other points of
    /// its etcd cluster for comparison, but that etcd cluster is known only after the first query.
    #[must_use]
    pub fn follow_up_query(&self, observed: &ObservedSnapshots) -> SnapshotQuery {
        let Self::Snapshot { id, .. } = self else {
            return SnapshotQuery::Nothing;
        };
        match observed.find(id).and_then(Snapshot::to_managed_or_copy) {
            Some(managed) => SnapshotQuery::Tagged(Scope::from(&managed.member_ref.etcd_cluster)),
            None => SnapshotQuery::Nothing,
        }
    }
}

/// The `verify` function's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifySettings {
    /// The clusters in scope, from the `CLUSTERS` variable.
    pub clusters: ClusterSet,
    /// The automatic verification policy, from the `VERIFY` variable.
    pub policy: VerifyPolicy,
}

impl VerifySettings {
    /// Returns the settings for scheduled copies. They are few, and only reading one proves that
    /// its key works, so all are read.
    pub(super) fn for_copies(&self) -> Self {
        let policy = match self.policy {
            VerifyPolicy::All | VerifyPolicy::Periodic(_) => VerifyPolicy::All,
            VerifyPolicy::Off => VerifyPolicy::Off,
        };
        Self {
            clusters: self.clusters.clone(),
            policy,
        }
    }
}

/// The policy for automatically verifying recovery points.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VerifyPolicy {
    /// Verify every point.
    All,
    /// Verify one point per interval.
    Periodic(VerifySchedule),
    /// Verify only on request.
    Off,
}

impl VerifyPolicy {
    /// Returns how far the newest verified point may trail the newest point, or `None` if no point
    /// is verified automatically.
    #[must_use]
    pub fn lag(self) -> Option<SignedDuration> {
        match self {
            Self::All => Some(SignedDuration::ZERO),
            Self::Periodic(schedule) => Some(schedule.every.length()),
            Self::Off => None,
        }
    }
}
