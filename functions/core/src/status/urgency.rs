//! The order in which every front end lists etcd clusters. A cluster's name decides only a tie.

use std::collections::BTreeSet;

use etcd_backup_contract::status::Need;

use super::health_report::{HealthReport, Urgency};
use crate::model::ec2::ids::Cluster;

/// The kinds of problem, most urgent first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Tier {
    Restore,
    NoQuorum,
    OtherProblem,
    MayBeIntended,
    NoProblem,
}

impl Urgency {
    fn tier(&self) -> Tier {
        match self.need {
            Need::FinishRestore | Need::Restore => Tier::Restore,
            Need::Nothing | Need::Deleted => Tier::NoProblem,
            need if self.may_be_intended || need == Need::Recount => Tier::MayBeIntended,
            Need::Start | Need::Attach | Need::Outage if self.lacks_quorum => Tier::NoQuorum,
            _ => Tier::OtherProblem,
        }
    }
}

/// Sorts the items by their reports, most urgent first. Within a cluster, `main` wins ties.
pub(super) fn sort_by_urgency<T>(items: &mut [T], report: impl Fn(&T) -> &HealthReport) {
    let has_only_steps = |it: &HealthReport| it.need == Need::Nothing && it.has_steps();
    let with_steps = items.iter().map(&report).filter(|it| has_only_steps(it));
    let with_steps: BTreeSet<Cluster> = with_steps
        .map(|it| it.etcd_cluster.cluster.clone())
        .collect();
    items.sort_by_cached_key(|item| {
        let report = report(item);
        let (urgency, id) = (&report.urgency, &report.etcd_cluster);
        let is_quiet = urgency.need != Need::Nothing || !with_steps.contains(&id.cluster);
        let among_clusters = (
            urgency.tier(),
            urgency.need,
            urgency.are_groups_gone,
            is_quiet,
        );
        let within_cluster = (urgency.is_waiting, !has_only_steps(report), !id.is_main());
        (among_clusters, id.cluster.clone(), within_cluster)
    });
}
