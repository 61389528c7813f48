//! The data shown in the dashboard: each etcd cluster's health, recovery points and untrusted
//! snapshots.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::copy::CopyStatus;
use etcd_backup_contract::left_out::LeftOutCluster;
use etcd_backup_contract::restore::ListedPoint;
use etcd_backup_contract::status::Status;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use super::health::HealthAssessor;
use super::health_report::HealthReport;
use super::report::statuses;
use super::urgency::sort_by_urgency;
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::inventory::copies::CopyInventory;
use crate::model::inventory::ignored::NotFoundHints;
use crate::model::inventory::left_out::left_out_clusters;
use crate::model::inventory::list::listed_point;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::inventory::state::{EtcdClusterState, PruneConditions, PruneRun};
use crate::model::lineage::late_undo::late_undo_warnings;
use crate::model::point::retention::KeepReason;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::backup_tags::etcd_cluster_digest;
use crate::model::snapshot::provenance::UntrustedSnapshot;

/// The detailed state of all etcd clusters in a scope.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Assessment {
    /// The etcd clusters, most urgent first.
    pub etcd_clusters: Vec<EtcdClusterDetails>,
    /// The scheduled copies from other regions.
    pub copies: Vec<CopyStatus>,
    /// The clusters that have etcd volumes, but get no scheduled backups.
    pub left_out: Vec<LeftOutCluster>,
    /// Other warnings for the operator, as `plan` reports them.
    pub warnings: Vec<Warning>,
}

/// One etcd cluster's health, recovery points and untrusted snapshots.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EtcdClusterDetails {
    /// The etcd cluster's identity and diagnosis.
    pub health: HealthReport,
    /// The recovery points, newest first.
    pub points: Vec<PointDetails>,
    /// Snapshots that have this tool's tags but cannot be trusted.
    pub untrusted: Vec<UntrustedSnapshotDetails>,
}

/// A recovery point and the reasons that it is retained.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PointDetails {
    /// The recovery point as listed by `plan`.
    pub listed: ListedPoint,
    /// The reasons that the next backup keeps this point. Empty if it will be pruned.
    pub keep_reasons: BTreeSet<KeepReason>,
    /// Whether the point is from after a replacement of etcd's data that nobody has accepted.
    pub has_new_etcd: bool,
}

/// A snapshot that has this tool's tags but fails the trust checks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UntrustedSnapshotDetails {
    /// The snapshot ID.
    pub snapshot: SnapshotId,
    /// The snapshot's start time, according to EC2.
    pub started: Timestamp,
    /// The reason the snapshot is untrusted.
    pub reason: Text,
}

/// Assesses all etcd clusters in a scope. The listing must include retired volumes, which are the
/// only trace of finished restores.
#[must_use]
pub fn assess(
    listing: &Ec2Listing,
    scope: &Scope,
    settings: &BackupSettings,
    now: Timestamp,
) -> Assessment {
    let assessor = HealthAssessor::new(listing, scope, settings.interval, now)
        .with_required_tags(&settings.required_tags);
    let states = assessor.states();
    let next_backup = PruneRun {
        is_scheduled: true,
        locked: &listing.locked,
        retired: &listing.retired,
    };
    let mut etcd_clusters = Vec::new();
    for (state, health) in states.iter().zip(assessor.assess_all(&states)) {
        let paused = state.prune_pause_reason(PruneConditions {
            is_enabled: settings.prune,
            has_member_problem: health.has_member_problem,
            locks_unknown: listing.locks_error.is_some(),
        });
        let mut reasons: BTreeMap<Slot, BTreeSet<KeepReason>> = state
            .plan_prune(paused, next_backup, settings)
            .points
            .into_iter()
            .map(|point| (point.slot, point.reasons))
            .collect();
        let mut points = Vec::new();
        for point in &state.points {
            points.push(PointDetails {
                listed: listed_point(&state.etcd_cluster, point, settings.max_skew, now),
                keep_reasons: reasons.remove(&point.slot).unwrap_or_default(),
                has_new_etcd: state.lineage().has_new_etcd_in(point.slot),
            });
        }
        let untrusted = untrusted_snapshots(&listing.snapshots.untrusted, &state.etcd_cluster);
        etcd_clusters.push(EtcdClusterDetails {
            health,
            points,
            untrusted,
        });
    }
    sort_by_urgency(&mut etcd_clusters, |details| &details.health);
    let copies = CopyInventory::new(&listing.snapshots.copies, scope, now);
    let warnings = warnings(listing, scope, &states, &copies);
    let histories = copies.histories.iter();
    Assessment {
        etcd_clusters,
        copies: histories
            .map(|history| copies.status(history, now))
            .collect(),
        left_out: left_out_clusters(&listing.volumes, scope),
        warnings,
    }
}

impl Assessment {
    /// Returns the etcd clusters that trigger the `quorum-lost` alarm.
    pub fn lost_quorums(&self) -> impl Iterator<Item = &EtcdClusterId> {
        let healths = self.etcd_clusters.iter().map(|details| &details.health);
        healths
            .filter(|health| health.raises_quorum_alarm)
            .map(|health| &health.etcd_cluster)
    }

    /// Summarizes the assessment, including the operator's next steps.
    #[must_use]
    pub fn into_status(self, now: Timestamp) -> Status {
        let healths = self.etcd_clusters.into_iter().map(|details| details.health);
        Status {
            at: now,
            etcd_clusters: statuses(healths),
            copies: self.copies,
            left_out: self.left_out,
            warnings: self.warnings,
        }
    }
}

/// Returns the same warnings as a list request, followed by warnings about unavailable AWS data.
/// Restores are omitted, because each is shown with its etcd cluster.
fn warnings(
    listing: &Ec2Listing,
    scope: &Scope,
    states: &[EtcdClusterState<'_>],
    copies: &CopyInventory<'_>,
) -> Vec<Warning> {
    let with_points: BTreeSet<&EtcdClusterId> = states
        .iter()
        .filter(|state| !state.points.is_empty())
        .map(|state| &state.etcd_cluster)
        .chain(copies.etcd_clusters())
        .collect();
    let snapshots = &listing.snapshots;
    let mut warnings = listing.parse_warnings.clone();
    warnings.extend(NotFoundHints::from_snapshots(snapshots).warnings(scope, &with_points));
    let mut late_undos = Vec::new();
    for state in states {
        warnings.extend(state.replaced_data_warning());
        let undos = state.lineage().late_undos().into_iter();
        late_undos.extend(undos.map(|undo| (&state.etcd_cluster, undo)));
        warnings.extend(state.leftover_warning());
    }
    warnings.extend(late_undo_warnings(&late_undos));
    warnings.extend(snapshots.untrusted_warnings(|etcd_cluster| scope.contains(etcd_cluster)));
    warnings.extend(listing.locks_warning());
    warnings.extend(listing.status_checks.warning());
    warnings.extend(groups_warning(listing, states));
    warnings
}

/// The warning that the Auto Scaling groups could not be read. They only matter if a member's
/// volume is detached.
fn groups_warning(listing: &Ec2Listing, states: &[EtcdClusterState<'_>]) -> Option<Warning> {
    let reason = listing.groups_error.as_ref()?;
    let state = states
        .iter()
        .find(|state| !state.health.detached().is_empty())?;
    let message = format!(
        "no node has attached the volume of {} of {}. The Auto Scaling groups could not be read, \
         so check that the control-plane nodes are running. {reason}",
        join(state.health.detached()),
        state.etcd_cluster
    );
    Some(Warning::new(WarningType::GroupsUnknown, message))
}

/// Returns the untrusted snapshots whose tags or description refer to this etcd cluster.
fn untrusted_snapshots(
    all: &[UntrustedSnapshot],
    etcd_cluster: &EtcdClusterId,
) -> Vec<UntrustedSnapshotDetails> {
    let digest = etcd_cluster_digest(etcd_cluster);
    all.iter()
        .filter(|untrusted| {
            untrusted.etcd_cluster.as_ref() == Some(etcd_cluster)
                || untrusted.etcd_cluster_digest.as_ref() == Some(&digest)
        })
        .map(|untrusted| UntrustedSnapshotDetails {
            snapshot: untrusted.snapshot.clone(),
            started: untrusted.started,
            reason: untrusted.issue.message(),
        })
        .collect()
}
