//! Builds a run's report from its plan and findings.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::findings::Findings;
use etcd_backup_contract::notification::DetailType;
use etcd_backup_contract::point::SetReport;
use etcd_backup_contract::verify::{MemberReport, Outcome, Response, SweepResult, VerifyResult};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, printable, text};

use super::comparison::{InspectedMember, compare};
use super::metrics::VerifyMetrics;
use super::outcome::InspectionOutcome;
use super::plan::{InspectionPlan, SnapshotInspection};
use crate::model::ec2::ids::Member;
use crate::model::ec2::outcomes::zip_outcomes;
use crate::model::point::advice::unreadable_point_advice;
use crate::model::raft::findings::position;
use crate::model::raft::startup::{PositionUnknown, StartupAssessment};
use crate::model::raft::verdict::Verdict;
use crate::model::raft::{RaftPosition, Voters};

/// Maximum number of causes listed in an error message.
const MAX_CAUSES: usize = 3;

/// The response, error and metrics of a `verify` run.
#[derive(Debug, Clone, PartialEq)]
pub struct VerifyReport {
    /// The function's response. A corrupt member is a normal result, not an error.
    pub response: Response,
    /// An error message with the count and first causes, if any snapshots could not be inspected.
    /// Snapshots deferred to the next sweep are not errors.
    pub error: Option<Text>,
    /// The metrics of each etcd cluster that has a new verdict.
    pub metrics: Vec<VerifyMetrics>,
}

/// Returns the event type to publish for a point, or `None` if no member was found restorable or
/// corrupt. A good copy is not announced, because the event starts an export of a local point.
#[must_use]
pub fn detail_type(point: &VerifyResult) -> Option<DetailType> {
    let verdicts = || point.members.iter().map(|member| member.found.verdict);
    if verdicts().any(|verdict| verdict == Verdict::Corrupt) {
        Some(DetailType::SnapshotCorrupt)
    } else if point.source_region.is_none() && verdicts().any(Verdict::is_restorable) {
        Some(DetailType::SnapshotVerified)
    } else {
        None
    }
}

/// Builds a run's report. `outcomes` are the results of the plan's inspections, in the same order.
#[must_use]
pub fn report(plan: &InspectionPlan, outcomes: &[InspectionOutcome]) -> VerifyReport {
    let attempts: Vec<InspectionAttempt<'_>> = zip_outcomes(&plan.list, outcomes)
        .map(|(inspection, outcome)| InspectionAttempt {
            examination: inspection,
            outcome,
        })
        .collect();
    let uninspected = UninspectedSnapshots::from_attempts(&attempts, plan);
    let error = uninspected
        .error_message(attempts.len())
        .map(|message| Text::from(message).and(last_resort(&attempts)));
    let mut points: Vec<VerifyResult> = attempts
        .chunk_by(|a, b| a.examination.is_same_point(b.examination))
        .filter_map(|point_attempts| point_result(point_attempts, plan))
        .collect();

    // A manual request covers a single point.
    let response = if !plan.is_sweep
        && let Some(mut point) = points.pop()
    {
        point.warnings.extend(plan.warnings.iter().cloned());
        Response::Point(point)
    } else {
        let outcome = outcome_from_warnings(&uninspected.recent);
        let mut warnings = plan.warnings.clone();
        warnings.extend(uninspected.recent);
        warnings.extend(uninspected.old);
        Response::Sweep(SweepResult {
            outcome,
            recovery_points: points,
            left: uninspected.not_started,
            warnings,
        })
    };
    VerifyReport {
        response,
        error,
        metrics: VerifyMetrics::from_outcomes(&plan.list, outcomes),
    }
}

/// The snapshots that a run did not inspect.
#[derive(Default)]
struct UninspectedSnapshots {
    /// Warnings for recent snapshots, which fail the run.
    recent: Vec<Warning>,
    /// Warnings for snapshots too old to fail the run.
    old: Vec<Warning>,
    /// The number of inspections that were not started.
    not_started: usize,
    /// Whether a recent snapshot stays unreadable until an operator intervenes.
    needs_intervention: bool,
}

impl UninspectedSnapshots {
    fn from_attempts(attempts: &[InspectionAttempt<'_>], plan: &InspectionPlan) -> Self {
        let mut uninspected = Self::default();
        for attempt in attempts {
            if *attempt.outcome == InspectionOutcome::NotStarted {
                uninspected.not_started += 1;
                if plan.is_sweep {
                    // This is not a failure, because the next sweep reads the snapshot.
                    continue;
                }
            }
            let Some(warning) = attempt.not_inspected_warning() else {
                continue;
            };
            if attempt.examination.is_old {
                uninspected.old.push(warning);
            } else {
                uninspected.recent.push(warning);
                uninspected.needs_intervention |= matches!(
                    attempt.outcome,
                    InspectionOutcome::Refused(_) | InspectionOutcome::KeyUnusable(_)
                );
            }
        }
        uninspected
    }

    /// Returns the run's error message, if any. It is a single line, even if the causes contain
    /// line breaks.
    fn error_message(&self, planned: usize) -> Option<String> {
        if self.recent.is_empty() {
            return None;
        }
        let causes: Vec<String> = self
            .recent
            .iter()
            .map(|warning| collapse_whitespace(&warning.message))
            .collect();
        let causes = printable::join_truncated(&causes, MAX_CAUSES, "; ");
        let advice = if self.needs_intervention {
            "Fix that first: until then, neither the hourly sweep nor a retry can verify them"
        } else {
            "Try again, or wait for the next sweep"
        };
        let count = self.recent.len();
        Some(format!(
            "{count} of {planned} snapshots were not verified: {causes}. {advice}"
        ))
    }
}

/// Explains how to restore the first point that may stay unreadable, unless it is known to be
/// corrupt.
fn last_resort(attempts: &[InspectionAttempt<'_>]) -> Option<Text> {
    let is_corrupt = |inspection: &SnapshotInspection| {
        attempts
            .iter()
            .any(|other| other.examination.is_same_point(inspection) && other.shows_corruption())
    };
    let unreadable = attempts
        .iter()
        .filter(|attempt| attempt.may_stay_unverified())
        .map(|attempt| attempt.examination)
        .find(|inspection| !is_corrupt(inspection))?;
    Some(unreadable_point_advice(
        &unreadable.member_ref.etcd_cluster,
        unreadable.slot,
        unreadable.source_region.as_ref(),
    ))
}

fn collapse_whitespace(message: &str) -> String {
    message.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the outcome of a run or point, given its warnings about uninspected snapshots.
fn outcome_from_warnings(not_inspected: &[Warning]) -> Outcome {
    if not_inspected.is_empty() {
        Outcome::Verified
    } else {
        Outcome::Incomplete
    }
}

/// The result of one point. `None` if a sweep did not get to it, or could read none of its
/// snapshots.
fn point_result(attempts: &[InspectionAttempt<'_>], plan: &InspectionPlan) -> Option<VerifyResult> {
    let first = attempts.first()?.examination;
    let members: Vec<MemberReport> = attempts
        .iter()
        .filter_map(InspectionAttempt::member_report)
        .collect();
    if members.is_empty() && plan.is_sweep {
        return None;
    }
    let mut inspected: Vec<InspectedMember<'_>> = attempts
        .iter()
        .filter_map(InspectionAttempt::comparable_member)
        .collect();
    let positions = member_positions(first, &inspected);
    inspected.retain(|inspected| positions.contains_key(inspected.member));
    let set = StartupAssessment::assess(
        positions.len(),
        positions
            .iter()
            .map(|(member, position)| (member, position.clone())),
    );
    let comparison = compare(first, &inspected, &set);

    let not_inspected: Vec<Warning> = attempts
        .iter()
        .filter_map(InspectionAttempt::not_inspected_warning)
        .collect();
    let outcome = outcome_from_warnings(&not_inspected);
    let mut warnings = comparison.warnings;
    warnings.extend(attempts.iter().filter_map(InspectionAttempt::tag_warning));
    warnings.extend(not_inspected);

    // Report no best member if only one of several members was inspected, because there was nothing
    // to compare it with.
    let is_compared = positions.len() == 1 || inspected.len() > 1;
    let best_member = if is_compared {
        comparison.best_member.map(|member| member.to_string())
    } else {
        None
    };
    Some(VerifyResult {
        outcome,
        cluster: first.member_ref.etcd_cluster.cluster.to_string(),
        etcd_cluster: first.member_ref.etcd_cluster.name.to_string(),
        recovery_point: first.slot.time(),
        source_region: first.source_region.as_ref().map(ToString::to_string),
        members,
        set: SetReport::from(&set),
        spread: comparison.spread,
        best_member,
        warnings,
    })
}

/// Merges this run's findings into the members' known positions. Drops members that the findings
/// show etcd has removed.
fn member_positions(
    inspection: &SnapshotInspection,
    inspected: &[InspectedMember<'_>],
) -> BTreeMap<Member, Result<RaftPosition, PositionUnknown>> {
    let mut positions = inspection.members.clone();
    for InspectedMember { member, findings } in inspected {
        positions.insert((*member).clone(), position(findings));
    }
    if let Some(remaining) = &inspection.remaining {
        let known: Vec<&RaftPosition> = remaining
            .iter()
            .filter_map(|member| positions.get(member)?.as_ref().ok())
            .collect();
        let voters = Voters::from_ids(known.iter().filter_map(|position| position.member));
        if known.iter().any(|position| position.voters == Some(voters)) {
            positions.retain(|member, _| remaining.contains(member));
        }
    }
    positions
}

/// One inspection and its result.
struct InspectionAttempt<'a> {
    examination: &'a SnapshotInspection,
    outcome: &'a InspectionOutcome,
}

impl<'a> InspectionAttempt<'a> {
    /// Returns whether the snapshot has no verdict, and retrying may never give it one.
    fn may_stay_unverified(&self) -> bool {
        // During a retry, the tag holds a provisional verdict in case the function crashes.
        let has_no_verdict =
            self.examination.is_retry || self.examination.earlier_verdict.is_none();
        has_no_verdict
            && matches!(
                self.outcome,
                InspectionOutcome::Unavailable(_) | InspectionOutcome::Refused(_)
            )
    }

    /// Returns whether this snapshot was found corrupt, or its point already had a corrupt one.
    fn shows_corruption(&self) -> bool {
        let corrupt = Err(PositionUnknown::NotRestorable(Verdict::Corrupt));
        let verdict = self.outcome.findings().map(|findings| findings.verdict);
        verdict == Some(Verdict::Corrupt)
            || self
                .examination
                .members
                .values()
                .any(|known| *known == corrupt)
    }

    /// The member and its findings, unless the snapshot was not read, or is surplus.
    fn comparable_member(&self) -> Option<InspectedMember<'a>> {
        if self.examination.surplus {
            return None;
        }
        Some(InspectedMember {
            member: &self.examination.member_ref.member,
            findings: self.outcome.findings()?,
        })
    }

    /// Returns a warning with the reason if the snapshot was not inspected.
    fn not_inspected_warning(&self) -> Option<Warning> {
        let reason = match self.outcome {
            InspectionOutcome::Inspected { .. } => return None,
            InspectionOutcome::NotStarted => "not started before the deadline",
            InspectionOutcome::Failed(reason)
            | InspectionOutcome::Unavailable(reason)
            | InspectionOutcome::Refused(reason)
            | InspectionOutcome::KeyUnusable(reason) => reason,
        };
        let SnapshotInspection {
            snapshot,
            member_ref,
            slot,
            ..
        } = self.examination;
        let message = format!("{snapshot} ({member_ref}, {slot}) was not verified: {reason}");
        Some(member_ref.warning(WarningType::NotExamined, message))
    }

    /// A warning if the snapshot's tag does not show the findings.
    fn tag_warning(&self) -> Option<Warning> {
        let InspectionOutcome::Inspected {
            findings,
            tag_error,
            ..
        } = self.outcome
        else {
            return None;
        };
        let SnapshotInspection {
            snapshot,
            member_ref,
            ..
        } = self.examination;
        let message = if self.examination.keeps_corrupt(findings) {
            text![
                "{snapshot} was found corrupt before and stays marked as corrupt. Only verifying \
                 it with ",
                field!(verify.deep),
                " can change that"
            ]
        } else {
            let reason = tag_error.as_ref()?;
            Text::from(format!(
                "{snapshot} could not be marked `{}`: {reason}",
                findings.verdict
            ))
        };
        Some(member_ref.warning(WarningType::VerdictNotWritten, message))
    }

    /// The member's entry in the response, if its snapshot was read.
    fn member_report(&self) -> Option<MemberReport> {
        let InspectionOutcome::Inspected {
            findings,
            blocks_read,
            duration,
            ..
        } = self.outcome
        else {
            return None;
        };
        let deciseconds = (duration.as_secs_f64() * 10.0).round();
        Some(MemberReport {
            member: self.examination.member_ref.member.to_string(),
            snapshot: self.examination.snapshot.to_string(),
            found: Findings::clone(findings),
            blocks_read: *blocks_read,
            seconds: deciseconds / 10.0,
        })
    }
}
