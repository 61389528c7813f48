//! Shared parts of the `restore` and `recover` readiness checks: selecting etcd clusters, and
//! turning a plan's refusals and warnings into a report.

mod point;

use std::collections::BTreeMap;

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::readiness::{
    Checked, Problem, ProblemKind, Report, SkipReason, Skipped, Unchecked,
};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use self::point::{is_too_new, latest_restorable};
use crate::model::catalog::failover::standby_etcd_clusters;
use crate::model::ec2::ids::{Cluster, EtcdClusterId};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::{Slot, SlotInterval};
use crate::model::ec2::volume::Volume;
use crate::model::inventory::account::AccountInventory;
use crate::model::inventory::copies::CopyInventory;
use crate::model::inventory::left_out::left_out_clusters;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::inventory::snapshot_listing::SnapshotListing;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::members::HealthSignals;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::trial;

/// The warning types that a readiness check reports. The others describe the cost of a rollback,
/// which the check only simulates.
const REPORTED_WARNINGS: [WarningType; 10] = [
    WarningType::AnswerIncomplete,
    WarningType::EtcdWillUpgrade,
    WarningType::LabelsLeftOut,
    WarningType::LabelsRefused,
    WarningType::NewVolumeDiffers,
    WarningType::NodesAffected,
    WarningType::StatusChecksUnknown,
    WarningType::StoreMayBeWrong,
    WarningType::VolumeTagsUnclear,
    WarningType::VolumesNotAccepted,
];

/// The etcd clusters selected for a readiness check, and the initial report.
#[derive(Debug)]
pub struct ReadinessSelection {
    /// The etcd clusters to check, by cluster.
    pub to_check: BTreeMap<Cluster, Vec<EtcdClusterId>>,
    /// The etcd clusters whose data this region has only as scheduled copies.
    pub standby: Vec<EtcdClusterId>,
    /// The findings that are known before any rollback is planned.
    pub report: Report,
}

/// The reason why a readiness check plans no rollback for an etcd cluster.
#[derive(Debug)]
pub enum NoPlanReason {
    /// The etcd cluster needs no check at present.
    Skipped(SkipReason),
    /// A real restore would be refused.
    Refused(Vec<Refusal>),
}

impl From<Refusal> for NoPlanReason {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(vec![refusal])
    }
}

impl NoPlanReason {
    /// Converts the reason into a report for the etcd cluster `id`.
    #[must_use]
    pub fn into_report(self, id: &EtcdClusterId) -> Report {
        let mut report = Report::default();
        match self {
            Self::Skipped(reason) => report.skipped.push(Skipped {
                cluster: id.cluster.to_string(),
                etcd_cluster: id.name.to_string(),
                reason,
            }),
            Self::Refused(refusals) => {
                report.problems = refusals_to_problems(id, refusals);
                let message = format!("everything else for {id}, until its problem is fixed");
                report.unchecked.push(Unchecked::new(message, &[]));
            }
        }
        report
    }
}

/// Selects the etcd clusters in scope to check. `configured` is the `CLUSTERS` setting.
#[must_use]
pub fn select(
    listing: &Ec2Listing,
    configured: &ClusterSet,
    scope: &Scope,
    interval: SlotInterval,
    now: Timestamp,
) -> ReadinessSelection {
    // A cluster that the inventory's scope lists by name never counts as deleted. Naming a cluster
    // in the event must not have that effect, so build the inventory from `CLUSTERS`, and use the
    // event's scope only to filter the result.
    let configured_scope = Scope {
        clusters: configured.nameable(),
        etcd_cluster: None,
    };
    let mut states = AccountInventory::new(
        listing.signals(),
        listing.snapshots.clone(),
        &configured_scope,
        now,
    )
    .into_states(Slot::at(now));
    states.retain(|state| {
        scope.contains(&state.etcd_cluster)
            && !trial::is_trial_cluster(state.etcd_cluster.cluster.as_str())
    });

    let mut to_check: BTreeMap<Cluster, Vec<EtcdClusterId>> = BTreeMap::new();
    let mut report = Report {
        unchecked: dry_run_limitations(),
        left_out: left_out_clusters(&listing.volumes, scope),
        warnings: listing.parse_warnings.clone(),
        ..Report::default()
    };
    let standby = standby_etcd_clusters(&listing.snapshots, &listing.volumes, now).into_iter();
    let standby: Vec<EtcdClusterId> = standby
        .filter(|standby| scope.contains(&standby.id))
        .map(|standby| standby.id)
        .collect();
    for state in &states {
        let id = &state.etcd_cluster;
        if standby.contains(id) {
            continue;
        }
        match triage(state, &states, interval, now) {
            Ok(_) => to_check
                .entry(id.cluster.clone())
                .or_default()
                .push(id.clone()),
            Err(not_planned) => report.merge(not_planned.into_report(id)),
        }
    }
    let copies = CopyInventory::new(&listing.snapshots.copies, scope, now);
    let local = states.iter().map(|state| &state.etcd_cluster);
    for missing in scope.missing_scopes(&local.chain(copies.etcd_clusters()).collect()) {
        report.problems.push(Problem {
            kind: ProblemKind::Warning(WarningType::NotFound),
            cluster: Some(missing.to_string()),
            message: text![
                "{missing} has no etcd volumes or recovery points. Check the cluster name and \
                 region"
            ],
        });
    }
    ReadinessSelection {
        to_check,
        standby,
        report,
    }
}

/// Returns the recovery point to check, based on the listing that is used to plan the rollback. The
/// situation may have changed after [`select`] ran: a restore may have started, or `recover` may
/// have read unverified snapshots.
pub(crate) fn point_to_check(
    id: &EtcdClusterId,
    volumes: &[Volume],
    snapshots: &SnapshotListing,
    interval: SlotInterval,
    now: Timestamp,
) -> Result<RecoveryPoint, NoPlanReason> {
    let cluster = Scope {
        etcd_cluster: None,
        ..Scope::from(id)
    };
    let states = AccountInventory::new(
        HealthSignals::from_volumes(volumes),
        snapshots.classified().clone(),
        &cluster,
        now,
    )
    .into_states(Slot::at(now));
    let Some(state) = states.iter().find(|state| state.etcd_cluster == *id) else {
        return Err(NoPlanReason::Skipped(SkipReason::Deleted));
    };
    triage(state, &states, interval, now).cloned()
}

fn triage<'s>(
    state: &'s EtcdClusterState<'_>,
    all_states: &[EtcdClusterState<'_>],
    interval: SlotInterval,
    now: Timestamp,
) -> Result<&'s RecoveryPoint, NoPlanReason> {
    let overdue = state.overdue_restores(now);
    if !overdue.is_empty() {
        let refusals = overdue
            .into_iter()
            .map(|message| Refusal::new(RefusalKind::RestoreInProgress, message));
        return Err(NoPlanReason::Refused(refusals.collect()));
    }
    // A restore stops the nodes that all of the cluster's etcd clusters share, so skip this etcd
    // cluster while any of them is being restored.
    let mut on_same_nodes = all_states
        .iter()
        .filter(|other| other.etcd_cluster.cluster == state.etcd_cluster.cluster);
    if on_same_nodes.any(|other| other.is_exempt_from_monitoring(now)) {
        return Err(NoPlanReason::Skipped(SkipReason::BeingRestored));
    }
    if state.is_deleted() {
        return Err(NoPlanReason::Skipped(SkipReason::Deleted));
    }
    if is_too_new(state, interval, now) {
        return Err(NoPlanReason::Skipped(SkipReason::TooNew));
    }
    Ok(latest_restorable(state)?)
}

fn dry_run_limitations() -> Vec<Unchecked> {
    vec![
        Unchecked::new("EC2 capacity and service quotas", &[]),
        Unchecked::new(
            "whether a KMS key can be used to create and attach the new volumes",
            &[
                "kms:CreateGrant",
                "kms:Decrypt",
                "kms:DescribeKey",
                "kms:GenerateDataKeyWithoutPlaintext",
                "kms:ReEncryptFrom",
                "kms:ReEncryptTo",
            ],
        ),
        Unchecked::new("whether a new control-plane node boots", &[]),
        Unchecked::new("whether anyone receives the alarms", &[]),
    ]
}

fn refusals_to_problems(id: &EtcdClusterId, refusals: Vec<Refusal>) -> Vec<Problem> {
    let problem = |Refusal { kind, message }| Problem {
        kind: ProblemKind::Refusal(kind),
        cluster: Some(id.cluster.to_string()),
        message,
    };
    refusals.into_iter().map(problem).collect()
}

/// Builds the report for an etcd cluster whose rollback was planned.
pub(crate) fn plan_report(
    id: &EtcdClusterId,
    recovery_point: Timestamp,
    refusals: Vec<Refusal>,
    warnings: Vec<Warning>,
) -> Report {
    let mut report = Report {
        problems: refusals_to_problems(id, refusals),
        ..Report::default()
    };
    report.checked.push(Checked {
        cluster: id.cluster.to_string(),
        etcd_cluster: id.name.to_string(),
        recovery_point,
        source_region: None,
    });
    report.warnings = warnings;
    report
        .warnings
        .retain(|warning| REPORTED_WARNINGS.contains(&warning.kind));
    report
}
