//! Starts the members of a set of clones, either in the stages that `restore` plans or all
//! together.

use std::time::{Duration, Instant};

use etcd_backup_contract::point::SetOrder;
use etcd_backup_contract::restore::RestoreResult;
use scenarios::{KopsCluster, LocalAccount};
use serde_json::json;

use crate::ProveResult;
use crate::lab::{ClonedSet, EtcdLab};
use crate::point::{CLUSTER, ClonedPoint, ETCD, cluster_event};
use crate::restored_cluster::RestoreDriver;

/// Seconds allowed for all members to become healthy, and again for their data to converge.
pub(crate) const HEALTH_TIMEOUT_SECS: u32 = 20;

/// The outcome of starting a set of clones: the initial revision if all members are healthy, accept
/// writes and have the same data, and otherwise the reason for the failure.
pub(crate) type StartupOutcome = Result<i64, String>;

/// The result of restoring a set of clones in the planned stages.
pub(crate) struct PlannedStart {
    pub(crate) startup: SetOrder,
    pub(crate) outcome: StartupOutcome,
    /// The time from sending the apply until all members were healthy. Excludes the minute for
    /// which the first stage's volumes must be attached before the second stage.
    pub(crate) elapsed: Duration,
}

/// Destroys all volumes, restores them, and starts the members stage by stage.
pub(crate) async fn start_as_planned(
    lab: &mut EtcdLab,
    account: &LocalAccount,
    set: &ClonedSet,
) -> ProveResult<PlannedStart> {
    let mut cluster = KopsCluster::builder(CLUSTER)
        .etcd([ETCD])
        .create(account)
        .await;
    let point = ClonedPoint::create(account, &cluster, set, |_, _| ()).await?;
    for member in set.images.keys() {
        cluster.destroy_volume(ETCD, member).await;
    }
    let restore = RestoreDriver::new(account, &point).await;
    let plan = restore
        .plan(cluster_event(json!({"recovery_point": point.slot})))
        .await?;
    let startable = plan
        .set
        .as_ref()
        .and_then(|set| set.set.clone())
        .ok_or("the plan has no set")?;
    if point.verification.set.set.as_ref() != Some(&startable)
        || plan.stages.as_ref() != Some(&startable.order)
    {
        let (verified, stages) = (&point.verification.set.set, &plan.stages);
        return Err(
            format!("verify says {verified:?}, and the plan {startable:?} and {stages:?}").into(),
        );
    }
    let skew = plan.skew_ms.ok_or("the plan has no skew")?;
    if Duration::from_secs_f64(set.actual_skew())
        .as_millis()
        .abs_diff(u128::try_from(skew)?)
        > 1
    {
        return Err(format!("the plan says that the snapshots are {skew} ms apart").into());
    }

    let started_at = Instant::now();
    let unhealthy = start_in_stages(lab, &restore, &plan).await?;
    let elapsed = started_at.elapsed();
    let db_revision = point
        .verification
        .members
        .iter()
        .filter_map(|member| member.found.revision)
        .max();
    let outcome = evaluate_startup(lab, set, unhealthy, db_revision).await?;
    lab.stop().await?;
    Ok(PlannedStart {
        startup: startable,
        outcome,
        elapsed,
    })
}

/// Starts the members stage by stage. Returns those that are not healthy.
async fn start_in_stages(
    lab: &mut EtcdLab,
    restore: &RestoreDriver<'_>,
    plan: &RestoreResult,
) -> ProveResult<Vec<String>> {
    let (applied, images) = restore
        .apply(
            plan.apply
                .as_ref()
                .ok_or("the plan has no event to apply it")?,
            1,
        )
        .await?;
    lab.start(&images).await?;
    let mut unhealthy = lab.unhealthy_members(HEALTH_TIMEOUT_SECS).await?;
    let mut started = images.len();
    if let Some(next_stage) = applied.then.as_ref().filter(|_| unhealthy.is_empty()) {
        restore.check_next_stage_refused(next_stage).await?;
        restore.attach(&applied, 1).await;
        let (_, images) = restore.apply(next_stage, 2).await?;
        lab.start(&images).await?;
        unhealthy = lab.unhealthy_members(HEALTH_TIMEOUT_SECS).await?;
        started += images.len();
    }
    if unhealthy.is_empty() && started < plan.members.len() {
        return Err(format!("only {started} members were to be started").into());
    }
    Ok(unhealthy)
}

/// Starts all members together, as after a restore with `allow_unordered`.
pub(crate) async fn start_simultaneously(
    lab: &mut EtcdLab,
    set: &ClonedSet,
) -> ProveResult<StartupOutcome> {
    lab.start(&set.images).await?;
    let unhealthy = lab.unhealthy_members(HEALTH_TIMEOUT_SECS).await?;
    let outcome = evaluate_startup(lab, set, unhealthy, None).await?;
    lab.stop().await?;
    Ok(outcome)
}

/// Checks the started members' health and data. `db_revision` is the highest revision in any
/// member's database, which was committed and so must not be lost.
async fn evaluate_startup(
    lab: &mut EtcdLab,
    set: &ClonedSet,
    unhealthy: Vec<String>,
    db_revision: Option<i64>,
) -> ProveResult<StartupOutcome> {
    if !unhealthy.is_empty() {
        return Ok(Err(format!("{} stuck", unhealthy.join(","))));
    }
    let comparison = lab.compare(HEALTH_TIMEOUT_SECS).await?;
    let (revision, min_revision) = (
        comparison.revision,
        db_revision.unwrap_or_default().max(set.acknowledged),
    );
    Ok(match comparison.problem {
        Some(problem) => Err(problem),
        None if revision < min_revision => Err(format!(
            "at revision {revision}, though {min_revision} was committed"
        )),
        None => Ok(revision),
    })
}
