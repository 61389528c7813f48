//! Validates `export` events and converts them into requests.

use etcd_backup_contract::advice::{Text, field_error, field_value};
use etcd_backup_contract::export::{Event, Mode};
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::{field, text};
use jiff::Timestamp;

use crate::model::ec2::fields::{self, PointSelector, parse_recovery_point, with_field_name};
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::snapshot_selection::RequestedSnapshot;

/// The `export` function's settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExportSettings {
    /// The clusters in scope, from the `CLUSTERS` variable.
    pub clusters: ClusterSet,
    /// The automatic export policy, from the `EXPORT` variable.
    pub exports: ExportPolicy,
}

/// The policy for automatically exporting recovery points that pass verification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ExportPolicy {
    /// No automatic exports.
    #[default]
    Off,
    /// Export the first verified point of each UTC day.
    Daily,
    /// Export every verified point.
    All,
}

/// A validated request to the `export` function.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExportInvocation {
    /// A manual request to copy a snapshot's database into the store.
    Export(ExportRequest),
    /// A notification that a recovery point has passed verification.
    Verified {
        /// The recovery point's etcd cluster.
        etcd_cluster: EtcdClusterId,
        /// The recovery point's slot.
        slot: Slot,
    },
    /// List backups and recovery points.
    List {
        /// The etcd clusters to list.
        scope: Scope,
        /// Maximum number of backups, and of recovery points, per etcd cluster.
        limit: usize,
    },
    /// Show the command that would restore a backup.
    Restore(StoreRestoreRequest),
    /// Write the command that a plan showed.
    Apply {
        /// The planned restore.
        request: StoreRestoreRequest,
        /// The plan ID.
        plan: String,
    },
    /// A check of etcd-manager's own backups, scheduled for the given time.
    Watch(Timestamp),
    /// An event that this function ignores, with the reason.
    Ignored(String),
}

/// A request to export one snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExportRequest {
    /// The snapshot to export.
    pub source: RequestedSnapshot,
    /// Whether a `degraded` snapshot may be exported.
    pub allow_degraded: bool,
}

impl ExportRequest {
    /// Returns whether the request leaves the choice of the recovery point to the function.
    #[must_use]
    pub fn is_for_latest(&self) -> bool {
        matches!(
            self.source,
            RequestedSnapshot::Point {
                point: PointSelector::Latest,
                ..
            }
        )
    }
}

/// A request for etcd-manager to restore a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreRestoreRequest {
    /// The etcd cluster to restore.
    pub etcd_cluster: EtcdClusterId,
    /// The backup's name.
    pub backup: String,
    /// Whether the operator vouches that etcd-manager can restore the backup, in case that cannot
    /// be determined from the store's contents.
    pub allow_unknown_etcd_manager: bool,
}

impl ExportInvocation {
    /// Returns the scope in which to list this tool's snapshots, or `None` if the request specifies
    /// a snapshot or needs none.
    #[must_use]
    pub fn scope(&self, settings: &ExportSettings) -> Option<Scope> {
        match self {
            Self::Export(ExportRequest {
                source: RequestedSnapshot::Point { etcd_cluster, .. },
                ..
            })
            | Self::Verified { etcd_cluster, .. } => Some(Scope::from(etcd_cluster)),
            Self::List { scope, .. } => Some(scope.clone()),
            Self::Watch(_) => Some(Scope {
                clusters: settings.clusters.clone(),
                etcd_cluster: None,
            }),
            Self::Export(_) | Self::Restore(_) | Self::Apply { .. } | Self::Ignored(_) => None,
        }
    }

    /// Validates an event. An empty event is a list request. An error names the invalid field and
    /// the accepted values.
    pub fn from_event(event: &Event, clusters: &ClusterSet) -> Result<Self, Text> {
        let mode = match event.mode {
            Some(mode) => mode,
            None if *event == Event::default() || event.limit.is_some() => Mode::List,
            None => Mode::Export,
        };
        if let Some(invalid_field) = first_unexpected_field(event, allowed_fields(mode)) {
            let mut reason = text![
                "cannot be combined with ",
                field_value(field!(export.mode), mode)
            ];
            if event.mode.is_none() {
                reason.push(", which is the default");
            }
            return Err(field_error(invalid_field, reason));
        }
        match mode {
            Mode::Export => parse_export(event, clusters).map(Self::Export),
            Mode::List => parse_list(event, clusters),
            Mode::Restore => parse_restore(event, clusters).map(Self::Restore),
            Mode::Apply => parse_apply(event, clusters),
        }
    }
}

/// The fields that a mode accepts.
fn allowed_fields(mode: Mode) -> &'static [FieldName] {
    match mode {
        Mode::Export => {
            const {
                &[
                    field!(export.mode),
                    field!(export.cluster),
                    field!(export.etcd_cluster),
                    field!(export.recovery_point),
                    field!(export.member),
                    field!(export.snapshot),
                    field!(export.allow_degraded),
                ]
            }
        }
        Mode::List => {
            const {
                &[
                    field!(export.mode),
                    field!(export.cluster),
                    field!(export.etcd_cluster),
                    field!(export.limit),
                ]
            }
        }
        Mode::Restore => {
            const {
                &[
                    field!(export.mode),
                    field!(export.cluster),
                    field!(export.etcd_cluster),
                    field!(export.backup),
                    field!(export.allow_unknown_etcd_manager),
                ]
            }
        }
        Mode::Apply => {
            const {
                &[
                    field!(export.mode),
                    field!(export.cluster),
                    field!(export.etcd_cluster),
                    field!(export.backup),
                    field!(export.allow_unknown_etcd_manager),
                    field!(export.plan),
                ]
            }
        }
    }
}

/// The first field of the event that is not among the accepted ones.
fn first_unexpected_field(event: &Event, accepted: &[FieldName]) -> Option<FieldName> {
    event.present().find(|field| !accepted.contains(field))
}

fn parse_export(event: &Event, clusters: &ClusterSet) -> Result<ExportRequest, Text> {
    let source = match &event.snapshot {
        Some(id) => parse_snapshot(event, id)?,
        None => parse_point(event, clusters)?,
    };
    Ok(ExportRequest {
        source,
        allow_degraded: event.allow_degraded.unwrap_or_default(),
    })
}

fn parse_snapshot(event: &Event, id: &str) -> Result<RequestedSnapshot, Text> {
    let accepted = [
        field!(export.mode),
        field!(export.snapshot),
        field!(export.allow_degraded),
    ];
    if let Some(invalid_field) = first_unexpected_field(event, &accepted) {
        let reason = text![
            "cannot be combined with ",
            field!(export.snapshot),
            ", because the snapshot's tags already determine it"
        ];
        return Err(field_error(invalid_field, reason));
    }
    let id = with_field_name(field!(export.snapshot), SnapshotId::parse(id))?;
    Ok(RequestedSnapshot::Snapshot(id))
}

fn parse_point(event: &Event, clusters: &ClusterSet) -> Result<RequestedSnapshot, Text> {
    let point = parse_recovery_point(event.recovery_point.as_deref())?;
    let member = match &event.member {
        Some(member) => Some(with_field_name(
            field!(export.member),
            Member::parse(member),
        )?),
        None => None,
    };
    Ok(RequestedSnapshot::Point {
        etcd_cluster: etcd_cluster(event, clusters)?,
        point,
        member,
    })
}

fn parse_list(event: &Event, clusters: &ClusterSet) -> Result<ExportInvocation, Text> {
    let scope = clusters.narrow(event.cluster.as_deref(), event.etcd_cluster.as_deref())?;
    let limit = fields::limit(event.limit)?;
    Ok(ExportInvocation::List { scope, limit })
}

fn parse_restore(event: &Event, clusters: &ClusterSet) -> Result<StoreRestoreRequest, Text> {
    let etcd_cluster = etcd_cluster(event, clusters)?;
    let Some(backup) = event.backup.clone() else {
        let reason = text![
            "is missing; ",
            field_value(field!(export.mode), Mode::List),
            " shows their names"
        ];
        return Err(field_error(field!(export.backup), reason));
    };
    Ok(StoreRestoreRequest {
        etcd_cluster,
        backup,
        allow_unknown_etcd_manager: event.allow_unknown_etcd_manager.unwrap_or_default(),
    })
}

fn parse_apply(event: &Event, clusters: &ClusterSet) -> Result<ExportInvocation, Text> {
    let Some(plan) = event.plan.clone() else {
        let reason = text![
            "is missing. Plan first with ",
            field_value(field!(export.mode), Mode::Restore),
            ", and apply what that returns"
        ];
        return Err(field_error(field!(export.plan), reason));
    };
    let request = parse_restore(event, clusters)?;
    Ok(ExportInvocation::Apply { request, plan })
}

fn etcd_cluster(event: &Event, clusters: &ClusterSet) -> Result<EtcdClusterId, Text> {
    fields::parse_etcd_cluster_id(
        event.cluster.as_deref(),
        event.etcd_cluster.as_deref(),
        clusters,
        "name the kops cluster and the etcd cluster, e.g. `main`",
    )
}
