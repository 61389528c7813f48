//! Why a run ended before its last step, and what the operator does next.

use crate::aws::failure::Failure;
use etcd_backup_core::contract::advice::{Remedy, Text};
use etcd_backup_core::text;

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
    /// An interruption by failed calls. Each has a text that says what it was about.
    pub(super) fn of(failures: &[(String, Failure)]) -> Self {
        let is_passing = failures.iter().all(|(_, failure)| failure.is_passing());
        let why = Text::join(
            failures
                .iter()
                .map(|(of, failure)| text!["{of}", &failure.message]),
            "; ",
        );
        if is_passing {
            Self::Retry(why)
        } else {
            Self::Refused(why)
        }
    }

    pub(super) fn why(self) -> Text {
        let (Self::Retry(why)
        | Self::Refused(why)
        | Self::Denied(why)
        | Self::PlanAgain(why)
        | Self::Withdraw(why)) = self;
        why
    }

    /// The reason, and what the operator does next. `what_then`: how to go on if the same event
    /// cannot continue.
    pub(super) fn stopped(self, what_then: Text) -> Text {
        let again = text![Remedy::again(), ": it continues where it stopped"];
        match self {
            Self::Retry(why) => text![why, "; ", again],
            Self::Refused(why) => text![why, "; correct that first, then ", again],
            Self::Denied(why) => {
                text![
                    why,
                    ". If you change `VolumeTags`, make a new plan. After any other correction, ",
                    again
                ]
            }
            Self::PlanAgain(why) | Self::Withdraw(why) => text![why, "; ", what_then],
        }
    }
}
