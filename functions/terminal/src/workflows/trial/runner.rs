//! Runs a trial's steps in order and records their results.

use etcd_backup_core::model::trial::TrialResources;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::sink::ProgressUpdate;
use serde::{Serialize, Serializer};

use super::account::TrialAccount;
use super::clean_up::{ListingState, clean_up};
use super::step_result::{TrialStepError, TrialStepOutput, TrialStepResult};
use super::steps::TrialEtcd;
use crate::workflows::ctrl_c::run_until_ctrl_c;

pub(super) const CLEAN_UP: &str = "clean-up";

/// The number of digits in an AWS account ID.
const ACCOUNT_DIGITS: usize = 12;

/// The reported result of one trial step.
#[derive(Debug, Serialize)]
pub(crate) struct TrialStep {
    #[serde(rename = "step")]
    pub(crate) name: &'static str,
    pub(crate) state: TrialStepState,
    pub(crate) seconds: i64,
    pub(crate) message: String,
}

/// The outcome of a trial step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TrialStepState {
    Ok,
    NotTried,
    Failed,
    /// Interrupted by Ctrl-C.
    Stopped,
}

impl TrialStepState {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::NotTried => "not-tried",
            Self::Failed => "failed",
            Self::Stopped => "stopped",
        }
    }
}

impl Serialize for TrialStepState {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

/// Signals that a step failed or was interrupted, so the remaining steps cannot run.
#[derive(Debug)]
pub(super) struct TrialAborted;

/// Runs the trial's steps and records each result.
pub(super) struct TrialRunner<'a> {
    aws: &'a TrialAccount<'a>,
    cluster: &'a str,
    pub(super) steps: Vec<TrialStep>,
}

impl<'a> TrialRunner<'a> {
    pub(super) fn new(aws: &'a TrialAccount<'a>, cluster: &'a str) -> Self {
        Self {
            aws,
            cluster,
            steps: Vec::new(),
        }
    }

    /// Checks the permissions needed for cleanup, without changing anything.
    pub(super) async fn prepare(&mut self) -> Result<(), TrialAborted> {
        self.run_step(
            "rights to clean up",
            self.aws.check_permissions(self.cluster),
        )
        .await
    }

    /// Creates the test cluster and runs all steps, stopping at the first failure.
    pub(super) async fn run(&mut self, with_export: bool) -> Result<(), TrialAborted> {
        let Self { aws, cluster, .. } = *self;
        let etcd = TrialEtcd { aws, cluster };
        let first = self
            .run_step("write a snapshot", aws.write_first_snapshot(cluster))
            .await?;
        self.run_step(
            "make the cluster's volume",
            Box::pin(aws.create_volume(etcd.plan_event(), &first)),
        )
        .await?;
        let point = self
            .run_step("backup", aws.backup(etcd.backup_event()))
            .await?;
        if aws.stack.is_some() {
            self.run_step(
                "notification of the snapshot",
                aws.wait_for_verdict(cluster),
            )
            .await?;
        }
        self.run_step("verify", etcd.verify(point)).await?;
        self.run_step("list", etcd.list(point)).await?;
        let plan = self.run_step("plan", etcd.plan_rollback(point)).await?;
        let before_restore = time::now();
        let undo = self.run_step("apply", etcd.apply(plan)).await?;
        self.run_step("undo", etcd.undo(undo)).await?;
        self.run_step("prune", etcd.prune()).await?;
        self.run_step("objects", etcd.get_objects()).await?;
        if aws.stack.is_some() {
            self.run_step("dashboard", etcd.check_dashboard()).await?;
            self.run_step("metrics", aws.wait_for_metric(before_restore))
                .await?;
        }
        if with_export {
            self.run_step("export", etcd.export()).await?;
        }
        Ok(())
    }

    /// Deletes the trial's resources even after a failure, then runs the optional failure email
    /// test.
    pub(super) async fn finish(
        &mut self,
        succeeded: bool,
        with_email: bool,
    ) -> Result<(), TrialAborted> {
        let Self { aws, cluster, .. } = *self;
        let cleaned = async {
            let listing = if succeeded {
                ListingState::Complete
            } else {
                ListingState::MayLag
            };
            let deleted = clean_up(
                &aws.ec2,
                TrialResources::for_cluster(cluster),
                listing,
                aws.run.sink,
            )
            .await?;
            let message = format!("{deleted} volumes and snapshots were deleted");
            Ok(TrialStepOutput::success((), message))
        };
        self.run_step(CLEAN_UP, cleaned).await?;
        if with_email && succeeded {
            self.run_step(
                "failing backup",
                TrialEtcd { aws, cluster }.trigger_backup_failure(),
            )
            .await?;
        }
        Ok(())
    }

    /// Runs one step and records its result. Returns the step's value for use by later steps.
    async fn run_step<T>(
        &mut self,
        name: &'static str,
        work: impl Future<Output = TrialStepResult<T>>,
    ) -> Result<T, TrialAborted> {
        let started = time::now();
        let activity = format!("Trying: {name}");
        self.aws
            .run
            .sink
            .progress(ProgressUpdate::Started(&activity));
        let result = run_until_ctrl_c(work).await;
        let mut record = |state, message: &str| {
            self.steps.push(TrialStep {
                name,
                state,
                seconds: time::now().duration_since(started).as_secs(),
                message: redact_account_ids(message),
            });
        };
        match result {
            Some(Ok(passed)) => {
                let state = if passed.was_tried {
                    TrialStepState::Ok
                } else {
                    TrialStepState::NotTried
                };
                record(state, &passed.message);
                return Ok(passed.value);
            }
            Some(Err(TrialStepError(reason))) => record(TrialStepState::Failed, &reason),
            None if name == CLEAN_UP => {
                record(TrialStepState::Stopped, "Some resources may remain");
            }
            None => record(TrialStepState::Stopped, ""),
        }
        Err(TrialAborted)
    }
}

/// Redacts AWS account IDs, because users paste the report into issues.
fn redact_account_ids(message: &str) -> String {
    let is_digit = |c: char| c.is_ascii_digit();
    let mut redacted = String::new();
    let mut rest = message;
    while let Some(start) = rest.find(is_digit) {
        let (before, from_number) = rest.split_at(start);
        let digits = from_number
            .find(|c| !is_digit(c))
            .unwrap_or(from_number.len());
        let (number, after) = from_number.split_at(digits);
        redacted.push_str(before);
        redacted.push_str(if digits == ACCOUNT_DIGITS {
            "<account>"
        } else {
            number
        });
        rest = after;
    }
    redacted + rest
}
