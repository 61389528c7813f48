//! What the readiness checks of `restore` and `recover` share: which etcd clusters they cover, and
//! how a plan's refusals and warnings become a report.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::readiness::{
    Checked, Problem, ProblemKind, Report, SkipReason, Skipped, Unchecked,
};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{backup, text};
use jiff::Timestamp;

use crate::model::ec2::ids::{Cluster, EtcdClusterId};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::{Period, Slot};
use crate::model::inventory::account::Inventory;
use crate::model::inventory::listing::Listing;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::point::recovery_point::PointState;
use crate::model::trial;

/// A new etcd cluster has this many backup intervals to get its first recovery point.
const INTERVALS_UNTIL_FIRST_POINT: i32 = 3;

/// The warnings that a check reports. The others describe the cost of a rollback, which nobody has
/// asked for.
const REPORTED_WARNINGS: [WarningType; 9] = [
    WarningType::AnswerIncomplete,
    WarningType::EtcdWillUpgrade,
    WarningType::LabelsLeftOut,
    WarningType::LabelsRefused,
    WarningType::NewVolumeDiffers,
    WarningType::NodesAffected,
    WarningType::StatusChecksUnknown,
    WarningType::StoreMayBeWrong,
    WarningType::VolumesNotAccepted,
];

/// The start of a check.
#[derive(Debug)]
pub struct Selection {
    /// The etcd clusters to check, by cluster.
    pub to_check: BTreeMap<Cluster, Vec<EtcdClusterId>>,
    /// What is known without a plan.
    pub report: Report,
}

/// Decides which etcd clusters of the scope are checked.
#[must_use]
pub fn select(listing: &Listing, scope: &Scope, period: Period, now: Timestamp) -> Selection {
    let mut states = Inventory::of(listing.signs(), listing.snapshots.clone(), scope, now)
        .into_states(Slot::at(now));
    states.retain(|state| !trial::is_cluster(state.etcd_cluster.cluster.as_str()));
    let being_restored: BTreeSet<&Cluster> = states
        .iter()
        .filter(|state| state.is_being_restored())
        .map(|state| &state.etcd_cluster.cluster)
        .collect();

    let mut to_check: BTreeMap<Cluster, Vec<EtcdClusterId>> = BTreeMap::new();
    let mut report = Report {
        unchecked: beyond_any_dry_run(),
        warnings: listing.unreadable.clone(),
        ..Report::default()
    };
    for state in &states {
        let id = &state.etcd_cluster;
        if being_restored.contains(&id.cluster) {
            report.skipped.push(skipped(id, SkipReason::BeingRestored));
        } else if state.is_deleted() {
            report.skipped.push(skipped(id, SkipReason::Deleted));
        } else if is_too_new(state, period, now) {
            report.skipped.push(skipped(id, SkipReason::TooNew));
        } else if state.points.is_empty() {
            report.merge(refused(id, vec![never_backed_up(id)]));
        } else {
            to_check
                .entry(id.cluster.clone())
                .or_default()
                .push(id.clone());
        }
    }
    for missing in scope.missing(&states.iter().map(|state| &state.etcd_cluster).collect()) {
        report.problems.push(Problem {
            kind: ProblemKind::Warning(WarningType::NotFound),
            cluster: Some(missing.to_string()),
            message: text![
                "{missing} has no etcd volumes or recovery points. Check the cluster name and \
                 region"
            ],
        });
    }
    Selection { to_check, report }
}

/// Whether the first recovery point is not due yet, or is still being copied.
fn is_too_new(state: &EtcdClusterState<'_>, period: Period, now: Timestamp) -> bool {
    if state
        .points
        .iter()
        .any(|point| point.state() != PointState::Pending)
    {
        return false;
    }
    let first_attempt = state.points.last().map(|point| point.slot.time());
    first_attempt.or(state.oldest_volume).is_some_and(|since| {
        now.duration_since(since) < period.length() * INTERVALS_UNTIL_FIRST_POINT
    })
}

fn never_backed_up(id: &EtcdClusterId) -> Refusal {
    let event = backup::Event {
        cluster: Some(id.cluster.to_string()),
        ..backup::Event::default()
    };
    let message = text![
        "{id} has no recovery point. To take one, ",
        Remedy::send(event)
    ];
    Refusal::new(RefusalKind::NoSuchRecoveryPoint, message)
}

fn beyond_any_dry_run() -> Vec<Unchecked> {
    vec![
        Unchecked::new("EC2 capacity and service quotas", &[]),
        Unchecked::new(
            "whether a KMS key can be used to create and attach the new volumes",
            &["kms:CreateGrant", "kms:GenerateDataKeyWithoutPlaintext"],
        ),
        Unchecked::new("whether a new control-plane node boots", &[]),
        Unchecked::new("whether anyone receives the alarms", &[]),
    ]
}

fn skipped(id: &EtcdClusterId, reason: SkipReason) -> Skipped {
    Skipped {
        cluster: id.cluster.to_string(),
        etcd_cluster: id.name.to_string(),
        reason,
    }
}

/// The report for an etcd cluster whose rollback could not even be planned.
#[must_use]
pub fn refused(id: &EtcdClusterId, refusals: Vec<Refusal>) -> Report {
    let mut report = of_refusals(id, refusals);
    if !report.problems.is_empty() {
        let message = format!("everything else for {id}, until its problem is fixed");
        report.unchecked.push(Unchecked::new(message, &[]));
    }
    report
}

fn of_refusals(id: &EtcdClusterId, refusals: Vec<Refusal>) -> Report {
    let mut report = Report::default();
    // A restore can begin after the etcd clusters were selected.
    if refusals
        .iter()
        .any(|refusal| refusal.kind == RefusalKind::RestoreInProgress)
    {
        report.skipped.push(skipped(id, SkipReason::BeingRestored));
        return report;
    }
    for Refusal { kind, message } in refusals {
        report.problems.push(Problem {
            kind: ProblemKind::Refusal(kind),
            cluster: Some(id.cluster.to_string()),
            message,
        });
    }
    report
}

/// The report for an etcd cluster whose rollback could be planned.
pub(crate) fn planned(
    id: &EtcdClusterId,
    recovery_point: Timestamp,
    refusals: Vec<Refusal>,
    warnings: Vec<Warning>,
) -> Report {
    let mut report = of_refusals(id, refusals);
    if !report.skipped.is_empty() {
        return report;
    }
    report.checked.push(Checked {
        cluster: id.cluster.to_string(),
        etcd_cluster: id.name.to_string(),
        recovery_point,
    });
    report.warnings = warnings;
    report
        .warnings
        .retain(|warning| REPORTED_WARNINGS.contains(&warning.kind));
    report
}
