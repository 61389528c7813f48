//! The reasons why an apply or an undo can stop early, and their remedies.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::text;
use etcd_backup_core::model::ec2::ids::EtcdClusterId;
use etcd_backup_core::restore::ApplyProgress;

use crate::aws::error::AwsError;

/// The progress that an apply or an undo made.
pub(crate) struct ExecutionOutcome {
    pub(crate) progress: ApplyProgress,
    /// The reason and remedy, if the run stopped early.
    pub(crate) stop_reason: Option<Text>,
}

/// Returns why any of these etcd clusters stopped. A reason that they share is given once.
pub(crate) fn describe_stops<'a>(
    etcd_clusters: impl Iterator<Item = &'a EtcdClusterId>,
    outcomes: &[ExecutionOutcome],
) -> Option<Text> {
    let first = &outcomes.first()?.stop_reason;
    if outcomes.iter().all(|outcome| outcome.stop_reason == *first) {
        return first.clone();
    }
    let reasons = etcd_clusters.zip(outcomes).filter_map(|(id, outcome)| {
        let name = &id.name;
        Some(text!["For {name}: ", outcome.stop_reason.as_ref()?])
    });
    Some(Text::join(reasons, ". "))
}

/// A call that failed.
pub(super) struct FailedCall {
    /// Context to put before the error message, such as the member's name.
    pub(super) prefix: String,
    pub(super) error: AwsError,
}

impl From<AwsError> for FailedCall {
    fn from(error: AwsError) -> Self {
        Self {
            prefix: String::new(),
            error,
        }
    }
}

/// The reason why an apply or an undo was interrupted. Each variant has a different remedy.
#[derive(Debug)]
pub(super) enum RestoreInterruption {
    /// Resending the same event resumes the run.
    Retry(Text),
    /// An operator must fix the reported problem. Resending the same event then resumes the run.
    Refused(Text),
    /// A policy must be changed to allow the call. Resending the same event then resumes the run,
    /// unless `VOLUME_TAGS` was changed, which also changes the plan.
    Denied(Text),
    /// The run cannot be resumed, so a new plan is needed.
    PlanAgain(Text),
    /// Like `PlanAgain`, but this run's volumes are also retired, so that no member discovers them.
    Withdraw(Text),
    /// An undo has overtaken the removal of the old volumes' tags. The text includes the remedy.
    Overtaken(Text),
}

impl RestoreInterruption {
    /// Returns `Retry` if all of these errors are transient, and `Refused` otherwise.
    pub(super) fn from_failures(failed: &[FailedCall]) -> Self {
        let messages = failed
            .iter()
            .map(|call| text![call.prefix.as_str(), &call.error.message]);
        let reason = Text::join(messages, "; ");
        if failed.iter().all(|call| call.error.is_transient()) {
            Self::Retry(reason)
        } else {
            Self::Refused(reason)
        }
    }

    /// Returns an error if any call failed.
    pub(super) fn check(failed: &[FailedCall]) -> Result<(), Self> {
        if failed.is_empty() {
            Ok(())
        } else {
            Err(Self::from_failures(failed))
        }
    }

    /// Returns the reason without the remedy.
    pub(super) fn into_reason(self) -> Text {
        let (Self::Retry(reason)
        | Self::Refused(reason)
        | Self::Denied(reason)
        | Self::PlanAgain(reason)
        | Self::Withdraw(reason)
        | Self::Overtaken(reason)) = self;
        reason
    }

    /// Returns the reason and remedy for an interrupted apply. The given advice is used if the run
    /// cannot be resumed.
    pub(super) fn into_apply_message(self, replan_advice: Text) -> Text {
        match self {
            Self::Retry(reason) => retry_message(reason),
            Self::Refused(reason) => fix_and_retry_message(reason),
            Self::Denied(reason) => text![
                reason,
                ". If you change `VolumeTags`, create a new plan. After any other fix, ",
                resume_advice()
            ],
            Self::PlanAgain(reason) | Self::Withdraw(reason) => text![reason, "; ", replan_advice],
            Self::Overtaken(message) => message,
        }
    }

    /// Returns the reason and remedy for an interrupted undo, which can always be resumed with the
    /// same event.
    pub(super) fn into_undo_message(self) -> Text {
        match self {
            Self::Refused(reason) => fix_and_retry_message(reason),
            other => retry_message(other.into_reason()),
        }
    }
}

fn retry_message(reason: Text) -> Text {
    text![reason, "; ", resume_advice()]
}

fn fix_and_retry_message(reason: Text) -> Text {
    text![reason, "; fix that first, then ", resume_advice()]
}

fn resume_advice() -> Text {
    text![Remedy::again(), ": it continues where it stopped"]
}
