//! Says why a run is incomplete.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::backup::{Action, MemberReport, PointReport};
use etcd_backup_contract::diagnosis::Diagnosis;
use etcd_backup_contract::notification::Notice;
use etcd_backup_contract::status::Need;
use etcd_backup_contract::{text, words};

use super::plan::{BackupPlan, MemberPlan};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::outcomes::with_outcomes;
use crate::model::inventory::problem::MemberProblem;

/// The most causes that the sentence lists.
const MOST_LISTED: usize = 3;

pub(super) const SEE_THE_STEPS: &str = "Before you run kops or restore anything, read the steps \
                                        on the dashboard or from the `status` command";

/// One sentence: how many members failed, and the first causes. Causes that anybody can produce
/// with a tag come last. `None` if nothing has failed.
pub(super) fn failure(plan: &BackupPlan, points: &[PointReport]) -> Option<(Text, Notice)> {
    let members = reported_members(plan, points);
    let mut failed: Vec<&ReportedMember<'_>> = members
        .iter()
        .filter(|member| member.report.action == Action::Failed)
        .collect();
    // Members that a recovery point has come first.
    failed.sort_by_key(|member| (!member.plan.known, Rank::of(member.plan.problem.as_ref())));

    let mut causes: Vec<Text> = failed
        .iter()
        .map(|member| cause(member.point, member.report))
        .collect();
    // Volumes that claim the same member have the same cause.
    causes.dedup();
    causes.extend(plan.not_found.iter().map(|warning| warning.message.clone()));
    // Anybody who may take snapshots can cause these, so they come after all others.
    for planned in &plan.etcd_clusters {
        causes.extend(planned.only_uncounted.clone());
    }
    let first_cause = causes.first()?;

    let mut sentence = Text::from(format!("slot {}: ", plan.slot));
    let failed = count_members(failed);
    if failed > 0 {
        let expected = count_members(&members);
        sentence.push(format!(
            "{failed} of {expected} members have no usable snapshot: "
        ));
    }
    sentence.push(Text::first_of(&causes, MOST_LISTED, "; "));

    let Some(notice) = most_urgent(plan) else {
        return Some((sentence, Notice::backup_failed(first_cause)));
    };
    sentence.push(format!(". {} {SEE_THE_STEPS}", notice.headline));
    Some((sentence, notice))
}

/// Why a member failed, for people.
#[must_use]
pub fn cause(point: &PointReport, member: &MemberReport) -> Text {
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

/// A member's plan, with what the response says about it.
struct ReportedMember<'a> {
    etcd_cluster: &'a EtcdClusterId,
    plan: &'a MemberPlan,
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
        for (plan, report) in with_outcomes(&planned.members, &point.members) {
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

/// Counts each member once, even if several volumes claim it. A volume whose tag cannot be read is
/// a cause, but it is not counted as a member.
fn count_members<'a>(members: impl IntoIterator<Item = &'a ReportedMember<'a>>) -> usize {
    let named: BTreeSet<_> = members
        .into_iter()
        .filter_map(|member| Some((member.etcd_cluster, member.report.member.as_ref()?)))
        .collect();
    named.len()
}

/// The order in which causes are reported: a lost member comes before problems that anybody can
/// cause with one more tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    MemberLost,
    SnapshotNotTaken,
    ClaimInDoubt,
    TagsUnclear,
}

impl Rank {
    /// A member without a problem in the plan has failed in its execution.
    fn of(problem: Option<&MemberProblem>) -> Self {
        let Some(problem) = problem else {
            return Self::SnapshotNotTaken;
        };
        match problem {
            MemberProblem::NoVolume | MemberProblem::MembersShrunk | MemberProblem::VolumesGone => {
                Self::MemberLost
            }
            MemberProblem::BeingRestored { .. }
            | MemberProblem::NotReady { .. }
            | MemberProblem::OtherTime
            | MemberProblem::TooManyTags { .. } => Self::SnapshotNotTaken,
            MemberProblem::SharedMember { .. } | MemberProblem::LacksCluster { .. } => {
                Self::ClaimInDoubt
            }
            MemberProblem::ListedByLeftOver { .. }
            | MemberProblem::Unreadable { .. }
            | MemberProblem::SeveralEtcdTags { .. } => Self::TagsUnclear,
        }
    }
}

/// The most urgent loss or unfinished recovery. It has no steps: whether those are safe depends on
/// what `status` sees.
fn most_urgent(plan: &BackupPlan) -> Option<Notice> {
    let mut found = Vec::new();
    for planned in &plan.etcd_clusters {
        if planned.recovery.is_some() {
            let cause = text!["a recovery is still running, or has stopped"];
            found.push((planned, Diagnosis::from(Need::FinishRestore), cause));
        } else if let Some(lost) = &planned.lost {
            let members = words::members(&lost.members);
            let cause = text!["the volume of {members} is missing, failed or blank"];
            found.push((planned, lost.diagnosis, cause));
        }
    }
    // Anybody can produce an etcd cluster without a recovery point with a tag, so those come last.
    let (planned, diagnosis, cause) = found.into_iter().min_by_key(|(planned, diagnosis, _)| {
        (
            planned.newest_complete.is_none(),
            diagnosis.need,
            !planned.etcd_cluster.is_main(),
        )
    })?;
    let EtcdClusterId { cluster, name } = &planned.etcd_cluster;
    Some(Notice::new(
        &diagnosis.headline(cluster.as_str(), name.as_str()),
        &cause,
    ))
}
