//! Makes the report of a run from the plan and the findings.

use std::collections::BTreeMap;

use super::findings::ExaminationOutcome;
use super::known::{Comparison, compare};
use super::plan::{Examination, Examinations};
use super::request::snapshot;
use crate::contract::advice::Text;
use crate::contract::findings::Findings;
use crate::contract::metric::Metric;
use crate::contract::notification::DetailType;
use crate::contract::point::SetReport;
use crate::contract::verify::{
    Answer, MemberReport, Notification, Outcome, SweepResult, VerifyResult,
};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId};
use crate::model::ec2::outcomes::with_outcomes;
use crate::model::ec2::printable;
use crate::model::raft::findings::position;
use crate::model::raft::set::Set;
use crate::model::raft::verdict::Verdict;
use crate::{field, text};

/// A run's report.
#[derive(Debug, Clone, PartialEq)]
pub struct VerifyReport {
    /// The answer. A corrupt member is a result, and not a failure.
    pub answer: Answer,
    /// One sentence with the count and the first causes, if something could not be examined.
    /// Snapshots that a sweep left to the next one are no failure.
    pub failure: Option<String>,
    /// The figures of each etcd cluster that has a new verdict.
    pub metrics: Vec<VerifyMetrics>,
}

/// The notification that announces a point. `None` if nothing was examined, or there is no verdict.
#[must_use]
pub fn detail_type(point: &VerifyResult) -> Option<DetailType> {
    let any = |is_one: fn(Verdict) -> bool| {
        point
            .members
            .iter()
            .any(|member| is_one(member.found.verdict))
    };
    if any(|verdict| verdict == Verdict::Corrupt) {
        Some(DetailType::SnapshotCorrupt)
    } else {
        any(Verdict::is_restorable).then_some(DetailType::SnapshotVerified)
    }
}

/// One examination and its result.
type Pair<'a> = (&'a Examination, &'a ExaminationOutcome);

/// Reports a run. `outcomes` are the results of the plan's examinations, in the same order.
#[must_use]
pub fn report(plan: &Examinations, outcomes: &[ExaminationOutcome]) -> VerifyReport {
    let pairs: Vec<Pair<'_>> = with_outcomes(&plan.list, outcomes).collect();
    let unread = |old| {
        pairs
            .iter()
            .filter(move |pair| pair.0.old == old)
            .filter_map(|pair| missing(pair, plan.is_sweep))
    };
    let missing: Vec<Warning> = unread(false).collect();
    let of_one_point = |(a, _): &Pair<'_>, (b, _): &Pair<'_>| a.is_of_the_point_of(b);
    let mut points: Vec<VerifyResult> = pairs
        .chunk_by(of_one_point)
        .filter_map(|pairs| point(pairs, plan.is_sweep))
        .collect();
    let left = pairs
        .iter()
        .filter(|(_, outcome)| **outcome == ExaminationOutcome::Left)
        .count();
    let metrics = VerifyMetrics::of(pairs.iter().copied());
    let is_refused = pairs
        .iter()
        .any(|(one, outcome)| !one.old && matches!(outcome, ExaminationOutcome::Refused(_)));
    let failure = failure(&missing, pairs.len(), is_refused);
    let outcome = if missing.is_empty() {
        Outcome::Verified
    } else {
        Outcome::Incomplete
    };
    let answer = match points.pop() {
        Some(mut point) if !plan.is_sweep => {
            point.warnings.extend(plan.warnings.iter().cloned());
            Answer::Point(point)
        }
        last => {
            points.extend(last);
            let warnings = plan
                .warnings
                .iter()
                .cloned()
                .chain(missing)
                .chain(unread(true))
                .collect();
            Answer::Sweep(SweepResult {
                outcome,
                recovery_points: points,
                left,
                warnings,
            })
        }
    };
    VerifyReport {
        answer,
        failure,
        metrics,
    }
}

/// Why a snapshot was not examined although it should have been.
fn missing((examination, outcome): &Pair<'_>, is_sweep: bool) -> Option<Warning> {
    let why = match outcome {
        ExaminationOutcome::Found { .. } => return None,
        ExaminationOutcome::Left if is_sweep => return None,
        ExaminationOutcome::Left => "not started before the deadline",
        ExaminationOutcome::Failed(why) | ExaminationOutcome::Refused(why) => why,
    };
    let Examination {
        snapshot,
        lineage,
        slot,
        ..
    } = examination;
    let message = format!("{snapshot} ({lineage}, {slot}) was not examined: {why}");
    Some(lineage.warning(WarningType::NotExamined, message))
}

/// One line, even if the causes contain line breaks.
fn failure(missing: &[Warning], of: usize, is_refused: bool) -> Option<String> {
    let causes = missing
        .iter()
        .map(|one| one.message.split_whitespace().collect::<Vec<_>>().join(" "));
    let causes = printable::first_of(&causes.collect::<Vec<_>>(), 3, "; ");
    let then = if is_refused {
        "Correct that first: until then neither a sweep nor another try can read them"
    } else {
        "Try again, or leave it to the next sweep"
    };
    let missing = missing.len();
    (missing > 0)
        .then(|| format!("{missing} of {of} snapshots were not examined: {causes}. {then}"))
}

/// The result of one point. `None` if a sweep did not get to it, or could read none of its
/// snapshots.
fn point(pairs: &[Pair<'_>], is_sweep: bool) -> Option<VerifyResult> {
    let (first, _) = pairs.first()?;
    let found: Vec<(&Examination, &Findings)> = pairs.iter().filter_map(findings).collect();
    if found.is_empty() && is_sweep {
        return None;
    }
    let set = set(first, &found);
    let Comparison {
        spread,
        best_member,
        mut warnings,
    } = compare(first, &found, &set);
    let missing: Vec<Warning> = pairs
        .iter()
        .filter_map(|pair| missing(pair, false))
        .collect();
    let outcome = if missing.is_empty() {
        Outcome::Verified
    } else {
        Outcome::Incomplete
    };
    warnings.extend(pairs.iter().filter_map(tag_warning));
    warnings.extend(missing);
    // A single one of several members cannot be compared.
    let compared =
        first.members.len() == 1 || found.iter().filter(|(one, _)| !one.surplus).count() > 1;
    Some(VerifyResult {
        outcome,
        cluster: first.lineage.etcd_cluster.cluster.to_string(),
        etcd_cluster: first.lineage.etcd_cluster.name.to_string(),
        recovery_point: first.slot.time(),
        members: pairs.iter().filter_map(member).collect(),
        set: SetReport::from(&set),
        spread,
        best_member: best_member
            .filter(|_| compared)
            .map(|member| member.to_string()),
        warnings,
    })
}

/// The point's set, from what was known of its members before and from this run's findings.
fn set(examination: &Examination, found: &[(&Examination, &Findings)]) -> Set {
    let mut members = examination.members.clone();
    for (one, findings) in found.iter().filter(|(one, _)| !one.surplus) {
        members.insert(one.lineage.member.clone(), position(findings));
    }
    let members: Vec<_> = members
        .iter()
        .map(|(member, position)| (member, position.clone()))
        .collect();
    Set::of(examination.members.len(), members)
}

fn findings<'a>((examination, outcome): &Pair<'a>) -> Option<(&'a Examination, &'a Findings)> {
    match outcome {
        ExaminationOutcome::Found { findings, .. } => Some((examination, findings)),
        ExaminationOutcome::Failed(_)
        | ExaminationOutcome::Refused(_)
        | ExaminationOutcome::Left => None,
    }
}

/// A warning if the snapshot's tag does not show the findings.
fn tag_warning((examination, outcome): &Pair<'_>) -> Option<Warning> {
    let ExaminationOutcome::Found {
        findings,
        unwritten,
        ..
    } = outcome
    else {
        return None;
    };
    let snapshot = &examination.snapshot;
    let message = if examination.keeps_corrupt(findings) {
        text![
            "{snapshot} was found corrupt before and stays marked so. Only an examination with ",
            field!(verify.deep),
            " can change that",
        ]
    } else {
        Text::from(format!(
            "{snapshot} could not be marked `{}`: {}",
            findings.verdict,
            unwritten.as_ref()?
        ))
    };
    Some(
        examination
            .lineage
            .warning(WarningType::VerdictNotWritten, message),
    )
}

fn member((examination, outcome): &Pair<'_>) -> Option<MemberReport> {
    let ExaminationOutcome::Found {
        findings,
        blocks_read,
        took,
        ..
    } = outcome
    else {
        return None;
    };
    Some(MemberReport {
        member: examination.lineage.member.to_string(),
        snapshot: examination.snapshot.to_string(),
        found: Findings::clone(findings),
        blocks_read: *blocks_read,
        seconds: (took.as_secs_f64() * 10.0).round() / 10.0,
    })
}

/// A message of the queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    /// The id by which the queue is asked to deliver it again.
    pub id: String,
    /// Its notice, or why it cannot be read. Another delivery of an unreadable message cannot help.
    pub notice: Result<Notice, String>,
}

/// A notice of EC2.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// A snapshot is complete.
    Completed(SnapshotId),
    /// A snapshot failed.
    Failed {
        /// Which one.
        id: SnapshotId,
        /// EC2's reason.
        cause: Option<String>,
    },
}

impl Notice {
    /// Reads a notification. The error names the field.
    pub fn read(notification: &Notification) -> Result<Self, String> {
        let detail = &notification.detail;
        let id = || {
            let arn = detail
                .snapshot_id
                .as_deref()
                .ok_or("detail.snapshot_id: is missing")?;
            snapshot(
                "detail.snapshot_id",
                arn.rsplit_once('/').map_or(arn, |(_, id)| id),
            )
            .map_err(|why| why.to_string())
        };
        match (detail.event.as_str(), detail.result.as_str()) {
            ("createSnapshot", "succeeded") => Ok(Self::Completed(id()?)),
            ("createSnapshot", "failed") => {
                let cause = detail
                    .cause
                    .as_deref()
                    .map(str::trim)
                    .filter(|cause| !cause.is_empty());
                Ok(Self::Failed {
                    id: id()?,
                    cause: cause.map(str::to_owned),
                })
            }
            (event, result) => Err(format!(
                "detail: `{event}` with `{result}` is not the notification of a snapshot"
            )),
        }
    }

    /// The snapshot that it is about.
    #[must_use]
    pub fn snapshot(&self) -> &SnapshotId {
        match self {
            Self::Completed(id) | Self::Failed { id, .. } => id,
        }
    }
}

/// The metrics of one etcd cluster after a run that examined some of its snapshots. All of them are
/// counts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifyMetrics {
    /// The etcd cluster.
    pub etcd_cluster: EtcdClusterId,
    /// `SnapshotsVerified`: snapshots that this run read and judged, with any verdict.
    pub verified: usize,
    /// `SnapshotsCorrupt`: of these, the corrupt ones.
    pub corrupt: usize,
    /// `SnapshotsUnsupported`: of these, those that could not be read.
    pub unsupported: usize,
}

impl VerifyMetrics {
    /// Each metric with its value.
    #[must_use]
    pub fn counts(&self) -> [(Metric, usize); 3] {
        [
            (Metric::SnapshotsVerified, self.verified),
            (Metric::SnapshotsCorrupt, self.corrupt),
            (Metric::SnapshotsUnsupported, self.unsupported),
        ]
    }

    /// The metrics of each etcd cluster that has a new verdict.
    pub(super) fn of<'a>(
        examined: impl Iterator<Item = (&'a Examination, &'a ExaminationOutcome)>,
    ) -> Vec<Self> {
        let mut all: BTreeMap<&EtcdClusterId, Self> = BTreeMap::new();
        for (examination, outcome) in examined {
            let ExaminationOutcome::Found { findings, .. } = outcome else {
                continue;
            };
            let etcd_cluster = &examination.lineage.etcd_cluster;
            let none = || Self {
                etcd_cluster: etcd_cluster.clone(),
                verified: 0,
                corrupt: 0,
                unsupported: 0,
            };
            let metrics = all.entry(etcd_cluster).or_insert_with(none);
            metrics.verified += 1;
            metrics.corrupt += usize::from(findings.verdict == Verdict::Corrupt);
            metrics.unsupported += usize::from(findings.verdict == Verdict::Unsupported);
        }
        all.into_values().collect()
    }
}
