//! Inspects snapshots sequentially, fetching each one's blocks concurrently.

use etcd_backup_core::verify::{InspectionOutcome, SnapshotInspection};
use etcd_backup_etcd::{BlockSourceError, InspectionDepth, SourceFault};
use tokio::time::Instant;
use tracing::info;

use super::clients::VerifyService;
use super::verdict_tag;
use crate::RunContext;
use crate::blocks::inspect_snapshot;
use crate::sink::ProgressUpdate;

/// Inspects these snapshots in order, appending to `outcomes`.
///
/// If a periodic run reaches its deadline, it leaves the remaining snapshots to the next run. Until
/// its first successful inspection, a periodic run also fails any inspection that takes more than
/// half of the remaining time, so that one bad snapshot cannot block all the others.
pub(crate) async fn inspect_all(
    verify: &VerifyService,
    inspections: &mut [SnapshotInspection],
    is_sweep: bool,
    run: RunContext<'_>,
    outcomes: &mut Vec<InspectionOutcome>,
) {
    let stop_starting = run.deadline.stop_starting;
    for inspection in inspections {
        if Instant::now() >= stop_starting {
            outcomes.push(InspectionOutcome::NotStarted);
            continue;
        }
        let has_read_any = outcomes.iter().any(|outcome| outcome.findings().is_some());
        let until = if is_sweep && !has_read_any {
            halfway_to(stop_starting)
        } else {
            stop_starting
        };
        let outcome = match tag_and_inspect(verify, inspection, until, run).await {
            Ok(found) => found,
            Err(unreadable) if unreadable.fault == Some(SourceFault::UnusableKey) => {
                InspectionOutcome::KeyUnusable(unreadable.reason)
            }
            Err(unreadable) if !unreadable.is_transient => {
                InspectionOutcome::Refused(unreadable.reason)
            }
            // This inspection ran out of time because of the earlier snapshots, so count it as not
            // started rather than failed.
            Err(_) if is_sweep && has_read_any && Instant::now() >= stop_starting => {
                InspectionOutcome::NotStarted
            }
            Err(unreadable) if unreadable.fault == Some(SourceFault::Internal) => {
                InspectionOutcome::Unavailable(unreadable.reason)
            }
            Err(unreadable) => InspectionOutcome::Failed(unreadable.reason),
        };
        outcomes.push(outcome);
    }
}

fn halfway_to(end: Instant) -> Instant {
    let now = Instant::now();
    now + end.duration_since(now) / 2
}

/// Tags a snapshot and inspects it. The tag remains as evidence if the inspection crashes the
/// function.
async fn tag_and_inspect(
    verify: &VerifyService,
    inspection: &mut SnapshotInspection,
    until: Instant,
    run: RunContext<'_>,
) -> Result<InspectionOutcome, BlockSourceError> {
    let SnapshotInspection {
        snapshot,
        member_ref,
        ..
    } = &*inspection;
    run.sink.progress(ProgressUpdate::Started(&format!(
        "Verifying {snapshot} of {member_ref}"
    )));
    verdict_tag::tag_as_started(verify, inspection, until).await;
    let outcome = inspect_and_log(verify, inspection, until).await;
    if outcome.is_err() {
        verdict_tag::replace_started_tag(verify, inspection, run.deadline).await;
    }
    outcome
}

/// Reads a snapshot, and logs its verdict.
async fn inspect_and_log(
    verify: &VerifyService,
    examination: &SnapshotInspection,
    until: Instant,
) -> Result<InspectionOutcome, BlockSourceError> {
    let started = Instant::now();
    let depth = if examination.deep {
        InspectionDepth::Deep
    } else {
        InspectionDepth::Shallow
    };
    let (findings, blocks_read) = inspect_snapshot(
        &verify.ebs,
        &examination.snapshot,
        depth,
        (verify.ec2.concurrency(), until),
    )
    .await?;
    let duration = started.elapsed();
    info!(
        snapshot = %examination.snapshot,
        lineage = %examination.member_ref,
        recovery_point = %examination.slot,
        verdict = %findings.verdict,
        reason = findings.reason,
        revision = findings.revision,
        blocks_read,
        took_ms = i64::try_from(duration.as_millis()).unwrap_or(i64::MAX),
        "{}: {}",
        examination.snapshot,
        findings.verdict
    );
    Ok(InspectionOutcome::Inspected {
        findings: Box::new(findings),
        blocks_read,
        duration,
        tag_error: None,
    })
}
