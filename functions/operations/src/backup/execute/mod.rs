//! Executes a backup plan with concurrent EC2 calls, and collects all failures.

mod attempts;
mod custom_tags;
mod pending;
mod snapshot;

use custom_tags::DeniedCustomTags;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::backup::{
    BackupPlan, CallRate, EtcdClusterBackupPlan, EtcdClusterOutcome, MemberBackupOutcome,
};
use etcd_backup_core::model::ec2::ids::MemberRef;
use futures::future::{join, join_all};
use pending::PendingLimiter;
use tokio::time::timeout_at;

use crate::Deadline;
use crate::aws::ec2::{Ec2Client, Permit};
use crate::aws::error::AwsError;
use crate::pacing::{RateLimiter, delete};

/// The EC2 client and the limiters shared by one backup run. Each kind of call has its own rate
/// limit.
struct BackupContext<'a> {
    ec2: &'a Ec2Client,
    snapshot_limiter: RateLimiter,
    pending: PendingLimiter,
    deletion_limiter: RateLimiter,
    denied_custom_tags: DeniedCustomTags,
}

/// Executes the plans of all etcd clusters, starting them in the plan's [snapshot
/// order](BackupPlan::snapshot_order). Returns the outcomes in the order of `plan.etcd_clusters`.
pub(crate) async fn execute(
    plan: &BackupPlan,
    ec2: &Ec2Client,
    rate: CallRate,
    deadline: Deadline,
) -> Vec<EtcdClusterOutcome> {
    if plan.dry_run {
        return plan
            .etcd_clusters
            .iter()
            .map(EtcdClusterOutcome::not_executed)
            .collect();
    }
    let context = &BackupContext {
        ec2,
        snapshot_limiter: RateLimiter::new(rate),
        pending: PendingLimiter::new(plan.pending.clone()),
        deletion_limiter: RateLimiter::new(rate),
        denied_custom_tags: DeniedCustomTags::default(),
    };
    let running = plan.snapshot_order().into_iter().map(|index| async move {
        let outcome = back_up_etcd_cluster(&plan.etcd_clusters[index], context, deadline).await;
        (index, outcome)
    });
    let mut outcomes = join_all(running).await;
    outcomes.sort_unstable_by_key(|(index, _)| *index);
    outcomes.into_iter().map(|(_, outcome)| outcome).collect()
}

/// Snapshots all members, and meanwhile deletes the failed snapshots that could make EC2 reject the
/// new ones. Then deletes old snapshots, but only if no member failed.
async fn back_up_etcd_cluster(
    plan: &EtcdClusterBackupPlan,
    context: &BackupContext<'_>,
    deadline: Deadline,
) -> EtcdClusterOutcome {
    let deletions = &plan.prune.deletions;
    let (unconditional, after_backup): (Vec<usize>, Vec<usize>) =
        (0..deletions.len()).partition(|&index| deletions[index].is_unconditional);
    let delete_at = |index: usize| async move {
        let limiter = &context.deletion_limiter;
        (
            index,
            delete(&deletions[index], context.ec2, limiter, deadline).await,
        )
    };
    let (mut outcome, mut deleted) = join(
        snapshot_members(plan, context, deadline),
        join_all(unconditional.into_iter().map(delete_at)),
    )
    .await;
    let has_failed = outcome
        .members
        .iter()
        .any(|member| matches!(member, MemberBackupOutcome::Failed(_)));
    if !has_failed {
        deleted.extend(join_all(after_backup.into_iter().map(delete_at)).await);
    }
    for (index, deletion) in deleted {
        outcome.deletions[index] = deletion;
    }
    outcome
}

/// Snapshots all members simultaneously.
async fn snapshot_members(
    plan: &EtcdClusterBackupPlan,
    context: &BackupContext<'_>,
    deadline: Deadline,
) -> EtcdClusterOutcome {
    let mut outcome = EtcdClusterOutcome::not_executed(plan);
    let new_snapshots: Vec<_> = plan.new_snapshots().collect();
    let permits = match new_snapshots.len() {
        0 => Vec::new(),
        calls => timeout_at(deadline.stop_starting, reserve_capacity(calls, context))
            .await
            .unwrap_or_default(),
    };
    // There may be fewer reserved permits than snapshots. A snapshot that gets no permit here waits
    // for a permit later.
    let mut permits = permits.into_iter();
    let mut tasks = Vec::new();
    for &(_, snapshot) in &new_snapshots {
        let permit = permits.next();
        tasks.push(async move {
            let result = snapshot::create(snapshot, permit, context, deadline).await;
            context.pending.record_outcome(&result.outcome);
            result
        });
    }
    for ((index, snapshot), result) in new_snapshots.into_iter().zip(join_all(tasks).await) {
        if let Some(denied) = &result.custom_tags_denied {
            outcome
                .warnings
                .push(custom_tags_warning(&snapshot.member_ref, denied));
        }
        outcome.members[index] = result.outcome;
    }
    outcome
}

fn custom_tags_warning(member_ref: &MemberRef, denied: &AwsError) -> Warning {
    let MemberRef {
        etcd_cluster,
        member,
    } = member_ref;
    let message = format!(
        "{etcd_cluster}: member {member}: a policy rejected the volume's custom tags, so its \
         snapshot was taken without them. They are saved in this tool's own tags on the snapshot, \
         and a restore reapplies them: {denied}"
    );
    member_ref.warning(WarningType::LabelsRefused, message)
}

/// Waits until EC2 should accept this many simultaneous snapshots, and returns permits for the
/// calls.
async fn reserve_capacity(
    snapshots: usize,
    BackupContext {
        ec2,
        snapshot_limiter: limiter,
        pending,
        ..
    }: &BackupContext<'_>,
) -> Vec<Permit> {
    let _turn = limiter.wait_for_turn().await;
    loop {
        pending.reserve(snapshots, ec2).await;
        let permits = limiter.acquire(snapshots, ec2).await;
        if pending.is_reservation_valid(snapshots) {
            return permits;
        }
        pending.release(snapshots);
    }
}
