//! Why a run ended before its last step, and what the operator does next.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::text;
use etcd_backup_core::restore::Done;

use crate::aws::error::AwsError;

/// How far an apply or an undo came.
pub(crate) struct Executed {
    pub(crate) done: Done,
    /// Why it stopped before its last step, if it did, and what the operator does next.
    pub(crate) why_stopped: Option<Text>,
}

/// A call that failed.
pub(super) struct FailedCall {
    /// The words before the failure's message, which say what the call was about.
    pub(super) prefix: String,
    pub(super) failure: AwsError,
}

impl From<AwsError> for FailedCall {
    fn from(failure: AwsError) -> Self {
        Self {
            prefix: String::new(),
            failure,
        }
    }
}

/// Why a run was interrupted. Each kind needs another remedy.
#[derive(Debug)]
pub(super) enum Interruption {
    /// The same event continues where the run stopped.
    Retry(Text),
    /// Somebody must first correct what the refusal names. Then the same event continues where the
    /// run stopped.
    Refused(Text),
    /// A policy must first allow the call. Then the same event continues, unless somebody changed
    /// `VOLUME_TAGS`, because that changes the plan too.
    Denied(Text),
    /// The same event cannot continue, so a new plan is needed.
    PlanAgain(Text),
    /// Like `PlanAgain`. This run's volumes are also retired, so that no member finds them.
    Withdraw(Text),
}

impl Interruption {
    /// The interruption by these calls: `Retry` if every failure may pass by itself, and else
    /// `Refused`.
    pub(super) fn of(failed: &[FailedCall]) -> Self {
        let messages = failed
            .iter()
            .map(|call| text![call.prefix.as_str(), &call.failure.message]);
        let why = Text::join(messages, "; ");
        if failed.iter().all(|call| call.failure.is_passing()) {
            Self::Retry(why)
        } else {
            Self::Refused(why)
        }
    }

    /// An error if any call has failed.
    pub(super) fn if_any(failed: &[FailedCall]) -> Result<(), Self> {
        if failed.is_empty() {
            Ok(())
        } else {
            Err(Self::of(failed))
        }
    }

    /// The reason alone.
    pub(super) fn why(self) -> Text {
        let (Self::Retry(why)
        | Self::Refused(why)
        | Self::Denied(why)
        | Self::PlanAgain(why)
        | Self::Withdraw(why)) = self;
        why
    }

    /// The reason, and what the operator does next. `way_to_new_plan`: how to go on if the same
    /// event cannot continue.
    pub(super) fn message_of_apply(self, way_to_new_plan: Text) -> Text {
        match self {
            Self::Retry(why) => retry(why),
            Self::Refused(why) => correct_and_retry(why),
            Self::Denied(why) => text![
                why,
                ". If you change `VolumeTags`, create a new plan. After any other fix, ",
                send_again()
            ],
            Self::PlanAgain(why) | Self::Withdraw(why) => text![why, "; ", way_to_new_plan],
        }
    }

    /// The reason, and what the operator does next. The same event always continues an undo.
    pub(super) fn message_of_undo(self) -> Text {
        match self {
            Self::Refused(why) => correct_and_retry(why),
            other => retry(other.why()),
        }
    }
}

fn retry(why: Text) -> Text {
    text![why, "; ", send_again()]
}

fn correct_and_retry(why: Text) -> Text {
    text![why, "; fix that first, then ", send_again()]
}

fn send_again() -> Text {
    text![Remedy::again(), ": it continues where it stopped"]
}
