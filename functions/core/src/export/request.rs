//! The accepted requests.

use jiff::Timestamp;

use crate::contract::advice::{Text, about, valued};
use crate::contract::export::{Event, Mode};
use crate::model::ec2::fields::{self, parsed, recovery_point};
use crate::model::ec2::ids::{EtcdClusterId, Member, SnapshotId};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::Slot;
use crate::model::reading::WhichSnapshot;
use crate::{field, text};

/// The settings of the function.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// `CLUSTERS`.
    pub clusters: ClusterSet,
    /// `EXPORT`.
    pub exports: Exports,
}

/// Which recovery points are exported automatically, after `verify` has found them sound.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Exports {
    /// None.
    #[default]
    Off,
    /// The first of each day, in UTC.
    Daily,
    /// Every one.
    All,
}

/// One invocation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// Sent by hand: copy the database of a snapshot into the store.
    Export(ExportRequest),
    /// `verify` has found this recovery point sound.
    Verified(EtcdClusterId, Slot),
    /// List the backups and recovery points of a scope, at most this many of each per etcd cluster.
    List(Scope, usize),
    /// Show the command that would restore a backup.
    Restore(RestoreRequest),
    /// Write the command that a plan showed, which this digest names.
    Apply(RestoreRequest, String),
    /// By schedule, at that time: check etcd-manager's own backups.
    Watch(Timestamp),
    /// An event that is not for this function, and why.
    Other(String),
}

/// An export.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExportRequest {
    /// The snapshot to export.
    pub which: WhichSnapshot,
    /// Whether a `degraded` snapshot may be exported.
    pub allow_degraded: bool,
}

/// A restore by etcd-manager.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoreRequest {
    /// Of which etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// The backup's name.
    pub backup: String,
    /// Whether the operator says that etcd-manager can restore it, where the store does not show
    /// that.
    pub allow_unknown_etcd_manager: bool,
}

impl Request {
    /// The scope whose marked snapshots have to be listed. `None` if the request names a snapshot,
    /// or needs none.
    #[must_use]
    pub fn scope(&self, settings: &Settings) -> Option<Scope> {
        match self {
            Self::Export(ExportRequest {
                which: WhichSnapshot::Point { etcd_cluster, .. },
                ..
            })
            | Self::Verified(etcd_cluster, _) => Some(Scope::from(etcd_cluster)),
            Self::List(scope, _) => Some(scope.clone()),
            Self::Watch(_) => Some(Scope {
                clusters: settings.clusters.clone(),
                etcd_cluster: None,
            }),
            Self::Export(_) | Self::Restore(_) | Self::Apply(..) | Self::Other(_) => None,
        }
    }
}

impl Request {
    /// Checks an event. The empty event `{}` lists. The error names the wrong field and what is
    /// accepted.
    pub fn accept(event: &Event, clusters: &ClusterSet) -> Result<Self, Text> {
        let mode = event.mode.unwrap_or(if *event == Event::default() {
            Mode::List
        } else {
            Mode::Export
        });
        if let Some(wrong) = event.present().find(|field| !takes(mode).contains(field)) {
            let implied = if event.mode.is_none() {
                ", which is the default"
            } else {
                ""
            };
            return Err(about(
                wrong,
                text![
                    "cannot be combined with ",
                    valued(field!(export.mode), mode),
                    "{implied}"
                ],
            ));
        }
        match mode {
            Mode::Export => export(event, clusters).map(Self::Export),
            Mode::List => list(event, clusters),
            Mode::Restore => restore(event, clusters).map(Self::Restore),
            Mode::Apply => {
                let plan = event.plan.clone().ok_or(about(
                    field!(export.plan),
                    text![
                        "is missing. Plan first with ",
                        valued(field!(export.mode), Mode::Restore),
                        ", and apply what that returns",
                    ],
                ))?;
                Ok(Self::Apply(restore(event, clusters)?, plan))
            }
        }
    }
}

/// The fields that a mode accepts.
fn takes(mode: Mode) -> &'static [&'static str] {
    match mode {
        Mode::Export => &[
            "mode",
            "cluster",
            "etcd_cluster",
            "recovery_point",
            "member",
            "snapshot",
            "allow_degraded",
        ],
        Mode::List => &["mode", "cluster", "etcd_cluster", "limit"],
        Mode::Restore => &[
            "mode",
            "cluster",
            "etcd_cluster",
            "backup",
            "allow_unknown_etcd_manager",
        ],
        Mode::Apply => &[
            "mode",
            "cluster",
            "etcd_cluster",
            "backup",
            "allow_unknown_etcd_manager",
            "plan",
        ],
    }
}

fn export(event: &Event, clusters: &ClusterSet) -> Result<ExportRequest, Text> {
    let allow_degraded = event.allow_degraded.unwrap_or_default();
    if let Some(id) = &event.snapshot {
        let others = event
            .present()
            .find(|field| !["mode", "snapshot", "allow_degraded"].contains(field));
        if let Some(wrong) = others {
            return Err(about(
                wrong,
                text![
                    "cannot be combined with ",
                    field!(export.snapshot),
                    ", because the snapshot's tags already say it"
                ],
            ));
        }
        return Ok(ExportRequest {
            which: WhichSnapshot::Snapshot(parsed(field!(export.snapshot), SnapshotId::parse(id))?),
            allow_degraded,
        });
    }
    let point = recovery_point(event.recovery_point.as_deref())?;
    let member = event
        .member
        .as_deref()
        .map(|member| parsed(field!(export.member), Member::parse(member)))
        .transpose()?;
    Ok(ExportRequest {
        which: WhichSnapshot::Point {
            etcd_cluster: etcd_cluster(event, clusters)?,
            point,
            member,
        },
        allow_degraded,
    })
}

fn list(event: &Event, clusters: &ClusterSet) -> Result<Request, Text> {
    let scope = clusters.narrowed(event.cluster.as_deref(), event.etcd_cluster.as_deref())?;
    Ok(Request::List(scope, fields::limit(event.limit)?))
}

fn etcd_cluster(event: &Event, clusters: &ClusterSet) -> Result<EtcdClusterId, Text> {
    let named = (event.cluster.as_ref(), event.etcd_cluster.as_ref());
    fields::etcd_cluster(
        named,
        clusters,
        "name the kops cluster and the etcd cluster, e.g. `main`",
    )
}

fn restore(event: &Event, clusters: &ClusterSet) -> Result<RestoreRequest, Text> {
    Ok(RestoreRequest {
        etcd_cluster: etcd_cluster(event, clusters)?,
        backup: event.backup.clone().ok_or(about(
            field!(export.backup),
            text![
                "is missing; ",
                valued(field!(export.mode), Mode::List),
                " shows their names"
            ],
        ))?,
        allow_unknown_etcd_manager: event.allow_unknown_etcd_manager.unwrap_or_default(),
    })
}
