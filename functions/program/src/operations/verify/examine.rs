//! Examines snapshots one after the other. Each is read with many calls at once.

use etcd_backup_core::verify::{Examination, ExaminationOutcome};
use etcd_backup_etcd::{Depth, Unreadable};
use tokio::time::Instant;
use tracing::info;

use crate::blocks::examined;
use crate::operations::Run;
use crate::operations::sink::Progress;
use crate::operations::verify::{Verify, marks};

/// Reads these snapshots in order, and adds their outcomes to those of the run. A sweep leaves what
/// it cannot read before its deadline to the next one. As long as none has succeeded, each may use
/// only half of a sweep's remaining time. Exceeding that is a failure, so that one bad snapshot
/// cannot block the sweep.
pub(crate) async fn each(
    verify: &Verify,
    examinations: &mut [Examination],
    is_sweep: bool,
    Run { deadline, sink, .. }: Run<'_>,
    outcomes: &mut Vec<ExaminationOutcome>,
) {
    for examination in examinations {
        let none_found_yet = !outcomes
            .iter()
            .any(|one| matches!(one, ExaminationOutcome::Found { .. }));
        let is_over = || Instant::now() >= deadline.stop_starting;
        let until = if is_sweep && none_found_yet {
            half(deadline.stop_starting)
        } else {
            deadline.stop_starting
        };
        let outcome = if is_over() {
            ExaminationOutcome::Left
        } else {
            let Examination {
                snapshot, lineage, ..
            } = &*examination;
            sink.progress(Progress::Doing(&format!("Reading {snapshot} of {lineage}")));
            marks::mark_as_begun(verify, examination, until).await;
            match one(verify, examination, until).await {
                Ok(found) => found,
                Err(unreadable) => {
                    marks::replace_mark(verify, examination, deadline).await;
                    match unreadable {
                        Unreadable {
                            is_passing: false,
                            why,
                        } => ExaminationOutcome::Refused(why),
                        _ if is_sweep && !none_found_yet && is_over() => ExaminationOutcome::Left,
                        Unreadable { why, .. } => ExaminationOutcome::Failed(why),
                    }
                }
            }
        };
        outcomes.push(outcome);
    }
}

fn half(end: Instant) -> Instant {
    let now = Instant::now();
    now + end.duration_since(now) / 2
}

async fn one(
    verify: &Verify,
    examination: &Examination,
    until: Instant,
) -> Result<ExaminationOutcome, Unreadable> {
    let started = Instant::now();
    let depth = if examination.deep {
        Depth::Deep
    } else {
        Depth::Shallow
    };
    let (findings, blocks_read) = examined(
        &verify.ebs,
        &examination.snapshot,
        depth,
        (verify.ec2.concurrency(), until),
    )
    .await?;
    let took = started.elapsed();
    info!(
        snapshot = %examination.snapshot,
        lineage = %examination.lineage,
        recovery_point = %examination.slot,
        verdict = %findings.verdict,
        reason = findings.reason,
        revision = findings.revision,
        blocks_read,
        took_ms = i64::try_from(took.as_millis()).unwrap_or(i64::MAX),
        "{}: {}",
        examination.snapshot,
        findings.verdict
    );
    Ok(ExaminationOutcome::Found {
        findings: Box::new(findings),
        blocks_read,
        took,
        unwritten: None,
    })
}
