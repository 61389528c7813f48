//! Handles a batch of EC2's notifications. One listing is enough to ignore all that are about other
//! people's snapshots.

use etcd_backup_core::contract::notification::DetailType;
use etcd_backup_core::contract::warning::Warning;
use etcd_backup_core::model::point::failed_backup::FailedBackup;
use etcd_backup_core::verify::{Announcement, Batch, BatchPlan, Observed};
use futures::future::join_all;
use tracing::{info, warn};

use super::run::Running;
use super::{Verify, failed, metrics};
use crate::aws::events::MOST_DETAIL;
use crate::aws::failure::Failure;
use crate::aws::fit::{fit, with_failure};
use crate::aws::time;
use crate::operations::{Run, Stopped};

impl Verify {
    /// Returns the ids of the messages that have to be delivered again. If EC2 does not answer for
    /// now, these are all. That is no failure, because most messages are about other people's
    /// snapshots.
    pub(crate) async fn notified(
        &self,
        batch: &Batch,
        run: Run<'_>,
    ) -> Result<Vec<String>, Stopped> {
        answer(&Running { verify: self, run }, batch).await
    }
}

async fn answer(running: &Running<'_>, batch: &Batch) -> Result<Vec<String>, Stopped> {
    let observed = match observe(running, batch).await {
        Ok(observed) => observed,
        Err(failure) if failure.is_passing() => {
            warn!(
                "{} notifications were not handled and must be delivered again: {failure}",
                batch.0.len()
            );
            return Ok(batch.0.iter().map(|message| message.id.clone()).collect());
        }
        Err(failure) => return Err(failed(format!("nothing was examined: {failure}"))),
    };
    let plan = batch.plan(&observed, &running.verify.config.settings, time::now());
    for why in &plan.passed_over {
        info!("Nothing to do: {why}");
    }
    let unreadable = batch
        .unreadable()
        .inspect(|why| warn!("A notification cannot be read: {why}"))
        .count();
    let untold = announce(running, &plan).await;
    let mut examinations = plan.examinations();
    let (_, outcomes) = running.examine(&mut examinations, &observed).await;
    let unread = plan.unread(&examinations.list, &outcomes);
    let failed = unreadable + untold.len() + unread.failed;
    if let Err(why) = metrics::notifications_failed(failed, running.run.sink) {
        warn!("{why}");
    }
    let again: Vec<String> = untold
        .into_iter()
        .chain(unread.again)
        .map(str::to_owned)
        .collect();
    info!(
        messages = batch.0.len(),
        points = plan.points.len(),
        failed,
        again = again.len(),
        "Notifications handled"
    );
    Ok(again)
}

/// Makes at most two listings for the whole batch.
async fn observe(running: &Running<'_>, batch: &Batch) -> Result<Observed, Failure> {
    let settings = &running.verify.config.settings;
    let notified = running.observe(&batch.to_observe(settings)).await?;
    let around = running
        .observe(&batch.to_observe_around(&notified, settings))
        .await?;
    Ok(notified.and(around))
}

/// Announces our snapshots that failed. Returns the messages of those that it could not announce.
async fn announce<'a>(running: &Running<'_>, plan: &'a BatchPlan) -> Vec<&'a str> {
    let told = plan
        .failed
        .iter()
        .map(|Announcement { report, messages }| async move {
            let unsent = publish(running, report).await.err()?;
            warn!(
                "A failed backup could not be announced and must be delivered again: {}",
                unsent.message.as_str()
            );
            Some(messages.iter().map(String::as_str))
        });
    join_all(told)
        .await
        .into_iter()
        .flatten()
        .flatten()
        .collect()
}

async fn publish(running: &Running<'_>, report: &FailedBackup) -> Result<(), Warning> {
    let failure = Some(report.failure.as_str());
    let detail = with_failure(|most| fit(&report.result, most), failure, MOST_DETAIL);
    running
        .verify
        .events
        .publish(
            DetailType::BackupFailed,
            &detail,
            running.run.deadline.left(),
        )
        .await?;
    warn!("Announced a failed backup: {}", failure.unwrap_or_default());
    Ok(())
}
