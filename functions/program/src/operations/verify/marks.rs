//! Writes the tag `etcd-backup/verified` of a snapshot: before it is read, and after its verdict
//! was announced.

use etcd_backup_core::model::ec2::tags::{self, Tags};
use etcd_backup_core::verify::{Examination, ExaminationOutcome, Findings, Observed};
use futures::future::join_all;
use jiff::Timestamp;
use tokio::time::{Instant, timeout_at};
use tracing::warn;

use crate::aws::time;
use crate::operations::Deadline;
use crate::operations::verify::Verify;

/// Tags an unread snapshot before reading it. If reading crashes the function, the tag is the only
/// trace. If the tag cannot be written within a tenth of the remaining time, the snapshot is read
/// without it.
pub(crate) async fn mark_as_begun(verify: &Verify, examination: &mut Examination, until: Instant) {
    if examination.was.is_none() {
        let now = Instant::now();
        note(
            verify,
            examination,
            now + until.duration_since(now) / 10,
            Examination::beforehand,
        )
        .await;
    }
}

/// Replaces that tag if it would count as a verdict. The function did not crash, so it reports
/// itself why it could not read.
pub(crate) async fn replace_mark(
    verify: &Verify,
    examination: &mut Examination,
    deadline: Deadline,
) {
    if examination.again && examination.was.is_none() {
        note(
            verify,
            examination,
            deadline.stop_waiting,
            Examination::afterwards,
        )
        .await;
    }
}

async fn note(
    verify: &Verify,
    examination: &mut Examination,
    until: Instant,
    what: impl Fn(&Examination, Timestamp) -> Option<String>,
) {
    let noted = async {
        see_again(verify, examination).await?;
        match what(examination, time::now()) {
            Some(value) => tag(verify, examination, value).await,
            None => Ok(()),
        }
    };
    let noted = timeout_at(until, noted)
        .await
        .unwrap_or_else(|_| Err(LATE.to_owned()));
    if let Err(why) = noted {
        warn!(snapshot = %examination.snapshot, "The tag of {} could not be written: {why}", examination.snapshot);
    }
}

/// Writes the verdicts to the snapshots' tags. This comes after the notification, because a
/// snapshot with a verdict is not read again.
pub(crate) async fn verdicts(
    verify: &Verify,
    examinations: &mut [Examination],
    outcomes: &mut [ExaminationOutcome],
    deadline: Deadline,
) {
    assert_eq!(
        examinations.len(),
        outcomes.len(),
        "every examination has an outcome"
    );
    let marks = examinations
        .iter_mut()
        .zip(outcomes)
        .map(|(examination, outcome)| async move {
            let ExaminationOutcome::Found {
                findings,
                unwritten,
                ..
            } = outcome
            else {
                return;
            };
            let written =
                timeout_at(deadline.stop_waiting, write(verify, examination, findings)).await;
            *unwritten = written.unwrap_or_else(|_| Err(LATE.to_owned())).err();
        });
    join_all(marks).await;
}

const LATE: &str = "EC2 did not respond before the deadline";

async fn write(
    verify: &Verify,
    examination: &mut Examination,
    findings: &Findings,
) -> Result<(), String> {
    if examination.gives_way(findings) {
        see_again(verify, examination).await?;
    }
    match examination.tag(findings, time::now()) {
        Some(verified) => tag(verify, examination, verified.to_string()).await,
        None => Ok(()),
    }
}

/// Reads the snapshot's tag again before it is written, because EC2's tags have no
/// compare-and-swap. So this run can overwrite another run's verdict only within a moment, and not
/// during the whole examination.
async fn see_again(verify: &Verify, examination: &mut Examination) -> Result<(), String> {
    let permit = verify.ec2.permit().await;
    let seen = verify
        .ec2
        .account_snapshot(&examination.snapshot, &permit)
        .await;
    let (snapshots, unreadable) = seen.map_err(|failure| failure.to_string())?;
    examination.see_again(&Observed {
        snapshots,
        unreadable,
    })
}

async fn tag(verify: &Verify, examination: &Examination, value: String) -> Result<(), String> {
    let permit = verify.ec2.permit().await;
    let tags: Tags = [(tags::VERIFIED.to_owned(), value)].into();
    let written = verify
        .ec2
        .tag_snapshot(&examination.snapshot, &tags, &permit)
        .await;
    written.map_err(|failure| failure.to_string())
}
