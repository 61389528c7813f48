//! Writes a snapshot's `etcd-backup/verified` tag, both before the inspection and after its verdict
//! is published.

use etcd_backup_core::model::ec2::tags::{self, Tags};
use etcd_backup_core::verify::{
    Findings, InspectionOutcome, ObservedSnapshots, SnapshotInspection, UntaggableSnapshot,
};
use futures::future::join_all;
use jiff::Timestamp;
use tokio::time::{Instant, timeout_at};
use tracing::warn;

use super::clients::VerifyService;
use crate::Deadline;
use crate::aws::error::AwsError;
use crate::aws::time;

/// An error writing the verdict tag.
#[derive(Debug, thiserror::Error)]
enum WriteVerdictError {
    #[error(transparent)]
    Aws(#[from] AwsError),
    #[error(transparent)]
    Untaggable(#[from] UntaggableSnapshot),
    #[error("EC2 did not respond before the deadline")]
    Timeout,
}

/// Tags a snapshot that has no verdict yet, to record that its inspection has started. If the
/// inspection crashes the function, this tag is the only trace. If the tag cannot be written within
/// a tenth of the remaining time, the inspection proceeds without the tag.
pub(crate) async fn tag_as_started(
    verify: &VerifyService,
    inspection: &mut SnapshotInspection,
    until: Instant,
) {
    if inspection.earlier_verdict.is_some() {
        return;
    }
    let now = Instant::now();
    let budget = until.duration_since(now) / 10;
    try_update_tag(
        verify,
        inspection,
        now + budget,
        SnapshotInspection::tag_before_reading,
    )
    .await;
}

/// After a failed read, replaces the tag written before the inspection, if that tag would count as
/// a verdict. The tag is meant as evidence of a crash, but the function did not crash and reports
/// the read error itself.
pub(crate) async fn replace_started_tag(
    verify: &VerifyService,
    inspection: &mut SnapshotInspection,
    deadline: Deadline,
) {
    if inspection.is_retry && inspection.earlier_verdict.is_none() {
        try_update_tag(
            verify,
            inspection,
            deadline.stop_waiting,
            SnapshotInspection::tag_after_failure,
        )
        .await;
    }
}

/// Rereads the snapshot's tag, then writes the value that the callback returns, if any. Errors are
/// only logged.
async fn try_update_tag(
    verify: &VerifyService,
    inspection: &mut SnapshotInspection,
    until: Instant,
    tag_value: impl Fn(&SnapshotInspection, Timestamp) -> Option<String>,
) {
    let written = async {
        refresh_verdict(verify, inspection).await?;
        match tag_value(inspection, time::now()) {
            Some(value) => write_tag(verify, inspection, value).await,
            None => Ok(()),
        }
    };
    let written = timeout_at(until, written)
        .await
        .unwrap_or(Err(WriteVerdictError::Timeout));
    if let Err(error) = written {
        let snapshot = &inspection.snapshot;
        warn!(snapshot = %snapshot, "The tag of {snapshot} could not be written: {error}");
    }
}

/// Writes the verdicts to the snapshots' tags. Send the notification first: a snapshot with a
/// verdict is not read again, so a crash between the two steps would otherwise lose the
/// notification.
pub(crate) async fn write_verdicts(
    verify: &VerifyService,
    inspections: &mut [SnapshotInspection],
    outcomes: &mut [InspectionOutcome],
    deadline: Deadline,
) {
    assert_eq!(
        inspections.len(),
        outcomes.len(),
        "every inspection should have an outcome"
    );
    let writes = inspections
        .iter_mut()
        .zip(outcomes)
        .map(|(inspection, outcome)| record_outcome(verify, inspection, outcome, deadline));
    join_all(writes).await;
}

/// Writes an inspected snapshot's verdict, and records any error in the outcome.
async fn record_outcome(
    verify: &VerifyService,
    inspection: &mut SnapshotInspection,
    outcome: &mut InspectionOutcome,
    deadline: Deadline,
) {
    let InspectionOutcome::Inspected {
        findings,
        tag_error,
        ..
    } = outcome
    else {
        return;
    };
    let writing = write_verdict(verify, inspection, findings);
    *tag_error = match timeout_at(deadline.stop_waiting, writing).await {
        Ok(Ok(())) => None,
        Ok(Err(error)) => Some(error.to_string()),
        Err(_) => Some(WriteVerdictError::Timeout.to_string()),
    };
}

/// Writes the verdict, unless an existing `corrupt` verdict must be preserved.
async fn write_verdict(
    verify: &VerifyService,
    inspection: &mut SnapshotInspection,
    findings: &Findings,
) -> Result<(), WriteVerdictError> {
    if !inspection.may_replace_corrupt(findings) {
        refresh_verdict(verify, inspection).await?;
    }
    match inspection.tag_after_reading(findings, time::now()) {
        Some(verified) => write_tag(verify, inspection, verified.to_string()).await,
        None => Ok(()),
    }
}

/// Rereads the snapshot's tag just before it is written. EC2 tags have no compare-and-swap, so this
/// narrows the window for overwriting another run's verdict.
async fn refresh_verdict(
    verify: &VerifyService,
    inspection: &mut SnapshotInspection,
) -> Result<(), WriteVerdictError> {
    let permit = verify.ec2.permit().await;
    let listed = verify
        .ec2
        .account_snapshot(&inspection.snapshot, &permit)
        .await;
    let (snapshots, unreadable) = listed?;
    inspection.update_earlier_verdict(&ObservedSnapshots {
        snapshots,
        unreadable,
    })?;
    Ok(())
}

async fn write_tag(
    verify: &VerifyService,
    inspection: &SnapshotInspection,
    value: String,
) -> Result<(), WriteVerdictError> {
    let permit = verify.ec2.permit().await;
    let tags: Tags = [(tags::VERIFIED.to_owned(), value)].into();
    let written = verify
        .ec2
        .tag_snapshot(&inspection.snapshot, &tags, &permit)
        .await;
    Ok(written?)
}
