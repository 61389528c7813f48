//! Experiment with one corrupt snapshot: the other members are restored, and the corrupt one
//! rejoins on a blank volume.

use etcd_backup_contract::point::Verdict;
use scenarios::disk::SparseBlocks;
use scenarios::{KopsCluster, LocalAws};
use serde_json::json;

use crate::ProveResult;
use crate::lab::{ClonedSet, EtcdLab};
use crate::point::{CLUSTER, ClonedPoint, ETCD, cluster_event};
use crate::restored_cluster::RestoreDriver;
use crate::trial::HEALTH_TIMEOUT_SECS;

/// The byte range of the ext4 superblock.
const SUPERBLOCK: std::ops::Range<usize> = 1024..2048;

/// Runs the experiment with each member as the corrupt one in turn.
pub(crate) async fn prove(lab: &mut EtcdLab, set: &ClonedSet) -> ProveResult {
    for broken in set.clone_order() {
        restore_without(lab, set, broken).await?;
    }
    Ok(())
}

async fn restore_without(lab: &mut EtcdLab, set: &ClonedSet, broken: &str) -> ProveResult {
    let account = LocalAws::real_time_account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd([ETCD])
        .create(&account)
        .await;
    let damage = |member: &str, volume: &mut SparseBlocks| {
        if member == broken
            && let Some(first) = volume.get_mut(&0)
        {
            first[SUPERBLOCK].fill(0);
        }
    };
    let point = ClonedPoint::create(&account, &cluster, set, damage).await?;
    let report = point
        .verification
        .members
        .iter()
        .find(|member| member.member == broken)
        .ok_or("verify did not report the corrupt member")?;
    if report.found.verdict != Verdict::Corrupt {
        return Err(format!(
            "{broken} should be corrupt, but is {}: {:?}",
            report.found.verdict, report.found.reason
        )
        .into());
    }
    let restore = RestoreDriver::new(&account, &point).await;
    let others: Vec<&String> = set
        .images
        .keys()
        .filter(|member| *member != broken)
        .collect();
    let event = json!({"recovery_point": point.slot, "members": others, "others": "empty", "replace": true});
    let plan = restore.plan(cluster_event(event)).await?;
    let (_, images) = restore
        .apply(
            plan.apply
                .as_ref()
                .ok_or("the plan has no event to apply it")?,
            1,
        )
        .await?;
    lab.start(&images).await?;
    check_healthy(lab, "the two restored members").await?;
    lab.join(broken).await?;
    check_healthy(lab, "all members, after an empty one joined").await?;
    let comparison = lab.compare(HEALTH_TIMEOUT_SECS).await?;
    lab.stop().await?;
    account.clear_disks().await;
    if let Some(problem) = comparison.problem {
        return Err(format!("{broken} joined empty, and {problem}").into());
    }
    if comparison.revision < set.acknowledged {
        return Err(format!(
            "at revision {}, though {} was acknowledged",
            comparison.revision, set.acknowledged
        )
        .into());
    }
    println!(
        "   {broken} joined empty: whole, revision {}",
        comparison.revision
    );
    Ok(())
}

async fn check_healthy(lab: &mut EtcdLab, label: &str) -> ProveResult {
    let unhealthy = lab.unhealthy_members(HEALTH_TIMEOUT_SECS).await?;
    if unhealthy.is_empty() {
        Ok(())
    } else {
        Err(format!("{label}: {} not healthy", unhealthy.join(", ")).into())
    }
}
