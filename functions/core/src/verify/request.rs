//! The accepted requests.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Text, about};
use etcd_backup_contract::verify::Event;
use etcd_backup_contract::{field, text};

use super::periodic::Periodic;
use super::plan::Observed;
use crate::model::ec2::fields::{WhichPoint, etcd_cluster_id, parsed, recovery_point};
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::snapshot::Snapshot;

/// One invocation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// By hand: one snapshot.
    Snapshot {
        /// Which one.
        id: SnapshotId,
        /// Whether every page and every record is read, and not only what etcd needs to start.
        deep: bool,
    },
    /// By hand: the members of a recovery point.
    Point {
        /// Of this etcd cluster.
        etcd_cluster: EtcdClusterId,
        /// Which one.
        point: WhichPoint,
        /// Whether every page and every record is read, and not only what etcd needs to start.
        deep: bool,
    },
    /// By schedule: all snapshots without a verdict.
    Sweep,
}

/// What to observe.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ToObserve {
    /// Nothing.
    Nothing,
    /// Which of these snapshots belong to this account.
    Snapshots(BTreeSet<SnapshotId>),
    /// All marked snapshots of a scope.
    Marked(Scope),
}

impl Request {
    /// Checks an event that was sent by hand. The error names the wrong field and what is accepted.
    pub fn accept(event: &Event, clusters: &ClusterSet) -> Result<Self, Text> {
        let deep = event.deep.unwrap_or_default();
        if let Some(id) = &event.snapshot {
            let accepted = [field!(verify.snapshot), field!(verify.deep)];
            if let Some(wrong) = event.present().find(|field| !accepted.contains(field)) {
                let why = text![
                    "cannot be combined with ",
                    field!(verify.snapshot),
                    ", because the snapshot's tags already determine it"
                ];
                return Err(about(wrong, why));
            }
            let id = parsed(field!(verify.snapshot), SnapshotId::parse(id))?;
            return Ok(Self::Snapshot { id, deep });
        }
        let etcd_cluster = etcd_cluster_id(
            event.cluster.as_deref(),
            event.etcd_cluster.as_deref(),
            clusters,
            "name a snapshot, or a cluster and an etcd cluster",
        )?;
        let point = recovery_point(event.recovery_point.as_deref())?;
        Ok(Self::Point {
            etcd_cluster,
            point,
            deep,
        })
    }

    /// What to observe.
    #[must_use]
    pub fn to_observe(&self, settings: &Settings) -> ToObserve {
        match self {
            Self::Snapshot { id, .. } => ToObserve::Snapshots([id.clone()].into()),
            Self::Sweep if settings.reads == Reads::Off => ToObserve::Nothing,
            Self::Point { etcd_cluster, .. } => ToObserve::Marked(Scope::from(etcd_cluster)),
            Self::Sweep => ToObserve::Marked(Scope {
                clusters: settings.clusters.clone(),
                etcd_cluster: None,
            }),
        }
    }

    /// What to observe next. A single snapshot shows only then to which etcd cluster it belongs.
    /// Its point is compared with the others of that etcd cluster.
    #[must_use]
    pub fn to_observe_around(&self, observed: &Observed) -> ToObserve {
        let Self::Snapshot { id, .. } = self else {
            return ToObserve::Nothing;
        };
        match observed.find(id).and_then(Snapshot::ours) {
            Some(ours) => ToObserve::Marked(Scope::from(&ours.member_ref.etcd_cluster)),
            None => ToObserve::Nothing,
        }
    }
}

/// The function's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// `CLUSTERS`.
    pub clusters: ClusterSet,
    /// `VERIFY`.
    pub reads: Reads,
}

/// Which points are read automatically.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reads {
    /// Every point.
    All,
    /// One point of each period.
    Periodic(Periodic),
    /// Nothing.
    Off,
}
