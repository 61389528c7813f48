//! The sentence that says why a run is incomplete, and what to do.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::backup::{Action, MemberReport, PointReport};
use etcd_backup_contract::{printable, text};

use super::plan::{BackupPlan, MemberPlan};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::outcomes::with_outcomes;
use crate::model::inventory::problem::MemberProblem;
use crate::model::members::lost::Lost;

/// The most causes, names or recoveries that the sentence lists.
const MOST_LISTED: usize = 3;

pub(super) const SEE_THE_STEPS: &str = "Before you run kops or restore anything, read the steps on \
                                        the dashboard, or in `etcd-backup status --verbose`";

/// One sentence: how many members failed, and the first causes. Causes that anybody can produce
/// with a tag come last. `None` if nothing has failed.
pub(super) fn failure(plan: &BackupPlan, points: &[PointReport]) -> Option<Text> {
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
    if causes.is_empty() {
        return None;
    }

    let mut sentence = Text::from(format!("slot {}: ", plan.slot));
    let failed = count_members(failed);
    if failed > 0 {
        let expected = count_members(&members);
        sentence.push(format!(
            "{failed} of {expected} members got no sound snapshot: "
        ));
    }
    sentence.push(Text::first_of(&causes, MOST_LISTED, "; "));

    sentence.push(advice_on_recoveries(plan));
    sentence.push(advice_on_deletions(plan));
    // The message must not end with the event that silences the alarm.
    sentence.push(losses(plan));
    Some(sentence)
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

/// Names the losses, and gives no steps: whether those are safe depends on what `status` sees.
/// Etcd clusters without a recovery point come last, because anybody can produce them with a tag.
fn losses(plan: &BackupPlan) -> Text {
    let mut planned: Vec<_> = plan.etcd_clusters.iter().collect();
    planned.sort_by_key(|one| one.newest_complete.is_none());
    let mut losses = Text::default();
    for (leaves_quorum, what) in [(false, "Quorum lost"), (true, "Member lost")] {
        let names: Vec<String> = planned
            .iter()
            .filter(|one| one.lost.as_ref().map(Lost::leaves_quorum) == Some(leaves_quorum))
            .map(|one| one.etcd_cluster.to_string())
            .collect();
        if !names.is_empty() {
            losses.push(format!(
                ". {what}: {}",
                printable::first_of(&names, MOST_LISTED, ", ")
            ));
        }
    }
    if !losses.is_empty() {
        losses.push(text![". ", SEE_THE_STEPS]);
    }
    losses
}

/// How to finish the recoveries that are under way. One recovery may restore several etcd clusters.
fn advice_on_recoveries(plan: &BackupPlan) -> Text {
    let recoveries: BTreeSet<Text> = plan
        .etcd_clusters
        .iter()
        .filter_map(|planned| Some(planned.recovery.as_ref()?.advice()))
        .collect();
    let mut advice = Text::default();
    for recovery in recoveries.into_iter().take(MOST_LISTED) {
        advice.push(text![". ", recovery]);
    }
    advice
}

/// How to end the failures for clusters that may have been deleted on purpose.
fn advice_on_deletions(plan: &BackupPlan) -> Text {
    let vanished = plan.etcd_clusters.iter().filter(|planned| {
        planned
            .members
            .iter()
            .any(|member| member.problem.is_some())
    });
    let mut events: Vec<_> = vanished
        .filter_map(|planned| planned.accept_deletion.clone())
        .collect();
    events.dedup();
    let mut advice = Text::default();
    for event in events.into_iter().take(MOST_LISTED) {
        advice.push(text![". If you deleted it on purpose, ", event]);
    }
    advice
}
