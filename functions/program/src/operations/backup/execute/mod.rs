//! Executes a plan: makes its calls, several at once, and collects all failures.

mod delete;
mod labels;
mod pace;
mod pending;
mod snapshot;
mod wait;

use delete::delete;
use etcd_backup_core::backup::{
    BackupPlan, CallRate, EtcdClusterOutcome, EtcdClusterPlan, MemberOutcome,
};
use etcd_backup_core::contract::warning::WarningType;
use futures::future::join_all;
use labels::RefusedLabels;
use pace::Pace;
use pending::Pending;
use tokio::time::timeout_at;

use crate::aws::ec2::{Ec2, Permit};
use crate::operations::Deadline;
pub(crate) use wait::Backoff;

/// EC2, and the pace at which a run may call it. Each kind of call has its own limit.
struct Paced<'a> {
    ec2: &'a Ec2,
    snapshots: Pace,
    pending: Pending,
    deletions: Pace,
    refused_labels: RefusedLabels,
}

/// Executes the plans of all etcd clusters, in the order of their turns. The outcomes are in the
/// plan's order.
pub(crate) async fn execute(
    plan: &BackupPlan,
    ec2: &Ec2,
    rate: CallRate,
    deadline: Deadline,
) -> Vec<EtcdClusterOutcome> {
    if plan.dry_run {
        return plan
            .etcd_clusters
            .iter()
            .map(EtcdClusterOutcome::untried)
            .collect();
    }
    let paced = &Paced {
        ec2,
        snapshots: Pace::new(rate),
        pending: Pending::new(plan.pending.clone()),
        deletions: Pace::new(rate),
        refused_labels: RefusedLabels::default(),
    };
    let turns = plan.turns().into_iter();
    let turns = turns.map(|n| async move {
        (
            n,
            etcd_cluster(&plan.etcd_clusters[n], paced, deadline).await,
        )
    });
    let mut outcomes = join_all(turns).await;
    outcomes.sort_unstable_by_key(|(n, _)| *n);
    outcomes.into_iter().map(|(_, outcome)| outcome).collect()
}

/// Takes the members' snapshots at the same moment. Deletes old snapshots afterwards, if every
/// member has its new one.
async fn etcd_cluster(
    plan: &EtcdClusterPlan,
    paced: &Paced<'_>,
    deadline: Deadline,
) -> EtcdClusterOutcome {
    let Paced {
        ec2,
        pending,
        deletions,
        ..
    } = paced;
    let mut outcome = EtcdClusterOutcome::untried(plan);
    let new: Vec<_> = plan.new_snapshots().collect();
    let permits = match new.len() {
        0 => Vec::new(),
        calls => timeout_at(deadline.stop_starting, start(calls, paced))
            .await
            .unwrap_or_default(),
    };
    let permits = permits
        .into_iter()
        .map(Some)
        .chain(std::iter::repeat_with(|| None));
    let taking =
        new.into_iter()
            .zip(permits)
            .map(|((n, new), permit): (_, Option<Permit>)| async move {
                let (taken, denied) = snapshot::take(new, permit, paced, deadline).await;
                pending.ended(&taken);
                (n, &new.lineage, taken, denied)
            });
    for (n, lineage, taken, denied) in join_all(taking).await {
        outcome.warnings.extend(denied.map(|denied| {
            let message = format!(
                "{}: member {}: a policy refused the volume's custom tags, so its snapshot lacks \
                 them. They are saved in its marks, and a restore gives them back: {denied}",
                plan.etcd_cluster, lineage.member
            );
            lineage.warning(WarningType::LabelsRefused, message)
        }));
        outcome.members[n] = taken;
    }
    if !outcome
        .members
        .iter()
        .any(|member| matches!(member, MemberOutcome::Failed(_)))
    {
        let deleting = plan
            .prune
            .deletions
            .iter()
            .map(|deletion| delete(deletion, ec2, deletions, deadline));
        outcome.deletions = join_all(deleting).await;
    }
    outcome
}

/// Waits until EC2 should accept this many snapshots at the same moment. Returns the permits of
/// their calls.
async fn start(
    snapshots: usize,
    Paced {
        ec2,
        snapshots: pace,
        pending,
        ..
    }: &Paced<'_>,
) -> Vec<Permit> {
    let _turn = pace.turn().await;
    loop {
        pending.room(snapshots, ec2).await;
        let permits = pace.start(snapshots, ec2).await;
        if pending.still_has_room(snapshots) {
            return permits;
        }
        pending.give_back(snapshots);
    }
}
