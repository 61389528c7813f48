//! Makes the report of a run from the plan and its outcomes.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use super::metrics::EtcdClusterMetrics;
use super::outcomes::{DeletionOutcome, EtcdClusterOutcome, MemberOutcome};
use super::plan::{BackupPlan, EtcdClusterPlan, MemberPlan, Taken};
use super::problem::MemberProblem;
use super::prune::{Deletion, PruneReason};
use crate::contract::advice::Text;
use crate::contract::backup::{
    Action, BackupResult, KeptPoint, MemberReport, Outcome, PointReport, PrunedReport,
};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, Lineage};
use crate::model::ec2::outcomes::with_outcomes;
use crate::model::ec2::printable;
use crate::model::ec2::slot::Slot;
use crate::model::point::failed_backup::FailedBackup;
use crate::model::point::lost::Lost;
use crate::model::point::recovery_point::{PointState, millis, skew};
use crate::model::snapshot::SnapshotState;
use crate::text;

/// A run's report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// The answer.
    pub result: BackupResult,
    /// One sentence, with the counts and the first causes, if the run is incomplete.
    pub failure: Option<Text>,
    /// The figures of each etcd cluster that is expected to have volumes.
    pub metrics: Vec<EtcdClusterMetrics>,
    /// The number of doubtful snapshots.
    pub doubtful: usize,
}

/// Reports a run. `outcomes` are in the order of the plan's etcd clusters.
#[must_use]
pub fn report(
    plan: &BackupPlan,
    outcomes: &[EtcdClusterOutcome],
    max_skew: SignedDuration,
    now: Timestamp,
) -> Report {
    let mut result = BackupResult {
        outcome: if plan.dry_run {
            Outcome::Planned
        } else {
            Outcome::Succeeded
        },
        slot: plan.slot.time(),
        recovery_points: Vec::new(),
        pruned: Vec::new(),
        kept: 0,
        kept_points: plan.dry_run.then(Vec::new),
        warnings: plan.warnings.clone(),
    };
    let mut metrics = Vec::new();
    for (planned, outcome) in with_outcomes(&plan.etcd_clusters, outcomes) {
        let point = point_report(planned, outcome);
        result.warnings.extend(outcome.warnings.iter().cloned());
        add_prune(&mut result, plan, planned, outcome);
        if planned.is_deleted() {
            continue;
        }
        let limit = millis(max_skew);
        if let Some(skew_ms) = point.skew_ms.filter(|skew_ms| *skew_ms > limit) {
            let message = format!(
                "{}: the recovery point is skewed: its members' snapshots were taken {skew_ms} ms \
                 apart, more than {limit} ms",
                planned.etcd_cluster
            );
            result.warnings.push(
                planned
                    .etcd_cluster
                    .warning(WarningType::PointSkewed, message),
            );
        }
        metrics.push(EtcdClusterMetrics::of(planned, outcome, &point, now));
        result
            .recovery_points
            .extend(Some(point).filter(|point| !point.members.is_empty()));
    }
    result.warnings.extend(plan.not_found.iter().cloned());
    let failure = failure(plan, &result);
    if failure.is_some() && !plan.dry_run {
        result.outcome = Outcome::Incomplete;
    }
    Report {
        failure: failure.filter(|_| !plan.dry_run),
        result,
        metrics,
        doubtful: plan.doubtful,
    }
}

/// Reports a run that did nothing, because it could not list what exists.
#[must_use]
pub fn report_unobserved(slot: Slot, why: Text) -> Report {
    Report::failed(
        slot,
        Vec::new(),
        Vec::new(),
        text!["slot {slot}: nothing was backed up: ", why],
    )
}

impl Report {
    /// The report of a run that failed before there were any figures.
    fn failed(slot: Slot, points: Vec<PointReport>, warnings: Vec<Warning>, failure: Text) -> Self {
        let FailedBackup { result, failure } = FailedBackup::new(slot, points, warnings, failure);
        Self {
            result,
            failure: Some(failure),
            metrics: Vec::new(),
            doubtful: 0,
        }
    }
}

fn point_report(planned: &EtcdClusterPlan, outcome: &EtcdClusterOutcome) -> PointReport {
    let taken: Vec<&Taken> = outcome
        .members
        .iter()
        .filter_map(MemberOutcome::taken)
        .collect();
    let state = if taken.is_empty() || taken.len() < planned.members.len() {
        PointState::Partial
    } else if taken
        .iter()
        .all(|taken| taken.state == SnapshotState::Completed)
    {
        PointState::Complete
    } else {
        PointState::Pending
    };
    PointReport {
        cluster: planned.etcd_cluster.cluster.to_string(),
        etcd_cluster: planned.etcd_cluster.name.to_string(),
        state,
        skew_ms: skew(taken.iter().map(|taken| taken.started)).map(millis),
        members: with_outcomes(&planned.members, &outcome.members)
            .map(|(plan, outcome)| member_report(plan, outcome))
            .collect(),
    }
}

fn member_report(plan: &MemberPlan, outcome: &MemberOutcome) -> MemberReport {
    let (action, error) = match outcome {
        MemberOutcome::Failed(error) => (Action::Failed, Some(error.clone())),
        _ if plan.problem.is_some() => (
            Action::Failed,
            plan.problem.as_ref().map(MemberProblem::message),
        ),
        MemberOutcome::Planned => (Action::Planned, None),
        MemberOutcome::Existing(_) => (Action::Existing, None),
        MemberOutcome::Created(_) => (Action::Created, None),
    };
    MemberReport {
        member: plan.member.as_ref().map(ToString::to_string),
        zone: plan.zone.as_ref().map(ToString::to_string),
        volume: plan.volume.as_ref().map(ToString::to_string),
        snapshot: outcome.taken().map(|taken| taken.snapshot.to_string()),
        action,
        error,
    }
}

fn add_prune(
    result: &mut BackupResult,
    plan: &BackupPlan,
    planned: &EtcdClusterPlan,
    outcome: &EtcdClusterOutcome,
) {
    let EtcdClusterId {
        cluster,
        name: etcd_cluster,
    } = &planned.etcd_cluster;
    let mut gone: Vec<&Deletion> = Vec::new();
    for (deletion, outcome) in with_outcomes(&planned.prune.deletions, &outcome.deletions) {
        match outcome {
            DeletionOutcome::Refused(why) => {
                let Deletion {
                    snapshot,
                    slot,
                    member,
                    ..
                } = deletion;
                let lineage = Lineage {
                    etcd_cluster: planned.etcd_cluster.clone(),
                    member: member.clone(),
                };
                let message = format!(
                    "snapshot {snapshot} ({member} of {}, {slot}) was not deleted: {why}",
                    planned.etcd_cluster
                );
                result
                    .warnings
                    .push(lineage.warning(WarningType::DeletionRefused, message));
            }
            DeletionOutcome::NotTried if !plan.dry_run => {}
            DeletionOutcome::Deleted | DeletionOutcome::NotTried => gone.push(deletion),
        }
    }
    for point in &planned.prune.points {
        // `point.snapshots` does not count failed snapshots.
        let of_point = |deletion: &&&Deletion| {
            deletion.slot == point.slot && deletion.reason != PruneReason::Failed
        };
        if point.snapshots <= gone.iter().filter(of_point).count() {
            continue;
        }
        result.kept += 1;
        if let Some(kept_points) = &mut result.kept_points {
            kept_points.push(KeptPoint {
                cluster: cluster.to_string(),
                etcd_cluster: etcd_cluster.to_string(),
                recovery_point: point.slot.time(),
                reasons: point.reasons.iter().copied().collect(),
            });
        }
    }
    let is_new = !planned
        .prune
        .points
        .iter()
        .any(|point| point.slot == plan.slot && point.snapshots > 0);
    if is_new
        && outcome
            .members
            .iter()
            .any(|member| matches!(member, MemberOutcome::Created(_)))
    {
        result.kept += 1;
    }
    result
        .pruned
        .extend(gone.into_iter().map(|deletion| PrunedReport {
            snapshot: deletion.snapshot.to_string(),
            recovery_point: deletion.slot.time(),
            cluster: cluster.to_string(),
            etcd_cluster: etcd_cluster.to_string(),
            member: deletion.member.to_string(),
            reason: deletion.reason.to_string(),
        }));
}

/// One sentence: how many members failed, and the first causes. Causes that anybody can produce
/// with a tag come last.
fn failure(plan: &BackupPlan, result: &BackupResult) -> Option<Text> {
    let reported: BTreeMap<_, _> = result
        .recovery_points
        .iter()
        .map(|point| ((point.cluster.as_str(), point.etcd_cluster.as_str()), point))
        .collect();
    let mut failures: Vec<Failure<'_>> = Vec::new();
    let mut expected = BTreeSet::new();
    for planned in &plan.etcd_clusters {
        let Some(point) = reported.get(&(
            planned.etcd_cluster.cluster.as_str(),
            planned.etcd_cluster.name.as_str(),
        )) else {
            continue;
        };
        for (plan, member) in with_outcomes(&planned.members, &point.members) {
            expected.extend(
                member
                    .member
                    .as_ref()
                    .map(|member| (&planned.etcd_cluster, member)),
            );
            if member.action == Action::Failed {
                failures.push(Failure {
                    etcd_cluster: &planned.etcd_cluster,
                    plan,
                    point,
                    member,
                });
            }
        }
    }
    failures.sort_by_key(Failure::rank);
    let mut causes: Vec<Text> = failures
        .iter()
        .map(|failure| cause(failure.point, failure.member))
        .collect();
    // Volumes that claim the same member have the same cause.
    causes.dedup();
    causes.extend(plan.not_found.iter().map(|warning| warning.message.clone()));
    // Anybody who may take snapshots can cause these, so they come after all others.
    causes.extend(
        plan.etcd_clusters
            .iter()
            .filter_map(|planned| planned.only_uncounted.clone()),
    );
    if causes.is_empty() {
        return None;
    }
    // A volume whose tag cannot be read is a cause, but it is not counted as a member.
    let failed: BTreeSet<_> = failures
        .iter()
        .filter_map(|failure| Some((failure.etcd_cluster, failure.member.member.as_ref()?)))
        .collect();
    let counts = if failed.is_empty() {
        String::new()
    } else {
        format!(
            "{} of {} members got no sound snapshot: ",
            failed.len(),
            expected.len()
        )
    };
    Some(text![
        format!("slot {}: {counts}", plan.slot),
        Text::first_of(&causes, 3, "; "),
        advice(plan)
    ])
}

/// What to do about lost members. One zone can take a member from many etcd clusters, so the same
/// advice is given once. Etcd clusters without a recovery point come last, because anybody can
/// produce them with a tag.
fn advice(plan: &BackupPlan) -> Text {
    let (known, unknown): (Vec<_>, Vec<_>) = plan
        .etcd_clusters
        .iter()
        .partition(|one| one.newest_complete.is_some());
    let mut advised: BTreeMap<(bool, Text), (&Lost, Vec<&EtcdClusterId>)> = BTreeMap::new();
    for (lost, one) in known
        .into_iter()
        .chain(unknown)
        .filter_map(|one| Some((one.lost.as_ref()?, one)))
    {
        let (_, of) = advised
            .entry((lost.leaves_quorum(), lost.advice(None)))
            .or_insert((lost, Vec::new()));
        of.push(&one.etcd_cluster);
    }
    let said = advised.into_values().map(|(lost, of)| {
        let only = of
            .first()
            .map(|one| &one.cluster)
            .filter(|only| of.iter().all(|one| one.cluster == **only));
        let names = printable::first_of(
            &of.iter().map(ToString::to_string).collect::<Vec<_>>(),
            3,
            ", ",
        );
        text![". If etcd's data is lost ({names}), ", lost.advice(only)]
    });
    let recoveries: BTreeSet<Text> = plan
        .etcd_clusters
        .iter()
        .filter_map(|one| Some(one.recovery.as_ref()?.advice()))
        .collect();
    Text::join(
        said.chain(
            recoveries
                .into_iter()
                .take(3)
                .map(|advice| text![". ", advice]),
        ),
        "",
    )
}

/// A member that failed.
struct Failure<'a> {
    etcd_cluster: &'a EtcdClusterId,
    plan: &'a MemberPlan,
    point: &'a PointReport,
    member: &'a MemberReport,
}

impl Failure<'_> {
    /// Members that a recovery point has come first.
    fn rank(&self) -> (bool, u8) {
        (
            !self.plan.known,
            self.plan.problem.as_ref().map_or(1, MemberProblem::rank),
        )
    }
}

/// Why a member failed, for people.
#[must_use]
pub fn cause(point: &PointReport, member: &MemberReport) -> Text {
    let (
        name,
        PointReport {
            cluster,
            etcd_cluster,
            ..
        },
    ) = (member.member.as_deref().unwrap_or("(unreadable)"), point);
    text![
        "member {name} of {etcd_cluster} of {cluster}: ",
        member.error.clone().unwrap_or_default()
    ]
}
