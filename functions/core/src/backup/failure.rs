//! Builds the error message for an incomplete backup run.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::backup::{Action, Event, MemberReport, PointReport};
use etcd_backup_contract::diagnosis::Diagnosis;
use etcd_backup_contract::notification::Notice;
use etcd_backup_contract::status::Need;
use etcd_backup_contract::{humanize, text};

use super::plan::{BackupPlan, MemberBackupPlan};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::outcomes::zip_outcomes;
use crate::model::inventory::problem::MemberProblem;

/// The maximum number of causes listed in the message.
const MAX_LISTED_CAUSES: usize = 3;

pub(super) const CHECK_STATUS_HINT: &str = "Before you run kops or restore anything, read the steps \
                                        on the dashboard or from the `status` command";

/// Summarizes how many members failed and the first few causes, or returns `None` if nothing
/// failed. Causes that anyone can trigger with a tag come last.
pub(super) fn summarize_failure(
    plan: &BackupPlan,
    points: &[PointReport],
) -> Option<(Text, Notice)> {
    let members = reported_members(plan, points);
    let mut failed: Vec<&ReportedMember<'_>> = members
        .iter()
        .filter(|member| member.report.action == Action::Failed)
        .collect();
    // Report members that appear in a recovery point before those known only from a volume tag.
    failed.sort_by_key(|member| {
        (
            !member.plan.is_known,
            CausePriority::from_problem(member.plan.problem.as_ref()),
        )
    });

    let mut causes: Vec<Text> = failed
        .iter()
        .map(|member| failure_cause(member.point, member.report))
        .collect();
    // Volumes that claim the same member have the same cause.
    causes.dedup();
    causes.extend(plan.not_found.iter().map(|warning| warning.message.clone()));
    // Anyone who can create snapshots can trigger these causes, so they come last.
    for planned in &plan.etcd_clusters {
        causes.extend(planned.ignored_snapshots_error.clone());
    }
    let first_cause = causes.first()?;

    let mut message = Text::from(format!("slot {}: ", plan.slot));
    let failed = count_members(failed);
    if failed > 0 {
        let expected = count_members(&members);
        message.push(format!(
            "{failed} of {expected} members have no usable snapshot: "
        ));
    }
    message.push(Text::join_limited(&causes, MAX_LISTED_CAUSES, "; "));

    let is_late =
        |member: &ReportedMember<'_>| member.plan.problem == Some(MemberProblem::OutsideSlotWindow);
    if members.iter().any(is_late) {
        message.push(text![
            ". To take a backup now, ",
            Remedy::send(Event::default())
        ]);
    }

    let Some(notice) = most_urgent_notice(plan) else {
        return Some((message, Notice::backup_failed(first_cause)));
    };
    message.push(format!(". {} {CHECK_STATUS_HINT}", notice.headline));
    Some((message, notice))
}

/// Returns a user-facing description of why a member's backup failed.
#[must_use]
pub fn failure_cause(point: &PointReport, member: &MemberReport) -> Text {
    let name = member.member.as_deref().unwrap_or("(unreadable)");
    let PointReport {
        cluster,
        etcd_cluster,
        ..
    } = point;
    text![
        "member {name} of {etcd_cluster} of {cluster}: ",
        member.error.clone().unwrap_or_default()
    ]
}

/// A member's plan, paired with its entry in the response.
struct ReportedMember<'a> {
    etcd_cluster: &'a EtcdClusterId,
    plan: &'a MemberBackupPlan,
    point: &'a PointReport,
    report: &'a MemberReport,
}

fn reported_members<'a>(
    plan: &'a BackupPlan,
    points: &'a [PointReport],
) -> Vec<ReportedMember<'a>> {
    let by_name: BTreeMap<_, _> = points
        .iter()
        .map(|point| ((point.cluster.as_str(), point.etcd_cluster.as_str()), point))
        .collect();
    let mut members = Vec::new();
    for planned in &plan.etcd_clusters {
        let etcd_cluster = &planned.etcd_cluster;
        let name = (etcd_cluster.cluster.as_str(), etcd_cluster.name.as_str());
        let Some(&point) = by_name.get(&name) else {
            continue;
        };
        for (plan, report) in zip_outcomes(&planned.members, &point.members) {
            members.push(ReportedMember {
                etcd_cluster,
                plan,
                point,
                report,
            });
        }
    }
    members
}

/// Counts distinct members, even if several volumes claim one. A volume with an invalid etcd tag is
/// reported as a cause, but not counted.
fn count_members<'a>(members: impl IntoIterator<Item = &'a ReportedMember<'a>>) -> usize {
    let named: BTreeSet<_> = members
        .into_iter()
        .filter_map(|member| Some((member.etcd_cluster, member.report.member.as_ref()?)))
        .collect();
    named.len()
}

/// The reporting order of failure causes. A lost member comes before problems that anyone can
/// trigger by adding a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum CausePriority {
    MemberLost,
    SnapshotNotTaken,
    AmbiguousClaim,
    InvalidTags,
}

impl CausePriority {
    /// Ranks a member's problem. `None` means that the member failed during execution rather than
    /// planning.
    fn from_problem(problem: Option<&MemberProblem>) -> Self {
        let Some(problem) = problem else {
            return Self::SnapshotNotTaken;
        };
        match problem {
            MemberProblem::NoVolume | MemberProblem::MembersShrunk | MemberProblem::VolumesGone => {
                Self::MemberLost
            }
            MemberProblem::BeingRestored { .. }
            | MemberProblem::NotReady { .. }
            | MemberProblem::OutsideSlotWindow
            | MemberProblem::TooManyTags { .. } => Self::SnapshotNotTaken,
            MemberProblem::DuplicateClaim { .. } | MemberProblem::MissingClusterTag { .. } => {
                Self::AmbiguousClaim
            }
            MemberProblem::ListedByLeftover { .. }
            | MemberProblem::InvalidEtcdTag { .. }
            | MemberProblem::MultipleEtcdTags { .. } => Self::InvalidTags,
        }
    }
}

/// Returns a notice about the most urgent volume loss or unfinished recovery. It includes no repair
/// steps, because only `status` has the information to tell whether they are safe.
fn most_urgent_notice(plan: &BackupPlan) -> Option<Notice> {
    let mut candidates = Vec::new();
    for planned in &plan.etcd_clusters {
        if planned.recovery.is_some() {
            let cause = text!["a recovery is still running, or has stopped"];
            candidates.push((planned, Diagnosis::from(Need::FinishRestore), cause));
        } else if let Some(lost) = &planned.lost {
            let members = humanize::members(&lost.members);
            let cause = text!["the volume of {members} is missing, failed or blank"];
            candidates.push((planned, lost.diagnosis, cause));
        }
    }
    // Anyone can fake an etcd cluster by tagging a volume, so etcd clusters without a valid
    // recovery point get the lowest priority.
    let (planned, diagnosis, cause) =
        candidates
            .into_iter()
            .min_by_key(|(planned, diagnosis, _)| {
                (
                    planned.newest_complete.is_none(),
                    diagnosis.need,
                    !planned.etcd_cluster.is_main(),
                )
            })?;
    let EtcdClusterId { cluster, name } = &planned.etcd_cluster;
    Some(Notice::new(
        &diagnosis.headline(cluster.as_str(), &[name.as_str()]),
        &cause,
    ))
}
