//! Notices that the same thing happens again and again.

use std::hash::{DefaultHasher, Hasher};

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::text;
use etcd_backup_core::recover::{Action, HELP_AFTER};
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

/// The same thing several times in a row, such as an action or a failure.
#[derive(Default, Serialize, Deserialize)]
pub(super) enum Streak<T> {
    #[default]
    Empty,
    Running {
        of: T,
        since: Timestamp,
    },
}

impl<T: PartialEq> Streak<T> {
    /// Notes that this happens now, and returns for how long it has been happening. `None` if it is
    /// something else than the last time.
    pub(super) fn again(&mut self, what: T, now: Timestamp) -> Option<SignedDuration> {
        if let Self::Running { of, since } = self
            && *of == what
        {
            return Some(now.duration_since(*since));
        }
        *self = Self::Running {
            of: what,
            since: now,
        };
        None
    }

    pub(super) fn is_empty(&self) -> bool {
        matches!(self, Self::Empty)
    }
}

/// Tells actions apart, and is short enough for an event. If another version makes another one,
/// only a streak begins anew.
pub(super) fn fingerprint(action: &Action) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(format!("{action:?}").as_bytes());
    hasher.finish()
}

/// A wait that may last so long that the operator should see what helps. Calls in between, such as
/// probes, do not end it.
pub(super) struct LongWait {
    same_help: Streak<Text>,
    last_shown: Option<Text>,
}

impl LongWait {
    pub(super) fn new() -> Self {
        Self {
            same_help: Streak::Empty,
            last_shown: None,
        }
    }

    /// The advice to show now, if there is some. The same is not shown twice in a row.
    pub(super) fn advice(&mut self, action: &Action, now: Timestamp) -> Option<Text> {
        let Action::Wait {
            why,
            help: Some(help),
        } = action
        else {
            return None;
        };
        let has_lasted = self.same_help.again(help.clone(), now)?;
        if has_lasted < HELP_AFTER || self.last_shown.as_ref() == Some(help) {
            return None;
        }
        self.last_shown = Some(help.clone());
        let minutes = has_lasted.as_mins();
        Some(text![
            "Still waiting after {minutes} minutes: ",
            why,
            ". ",
            help
        ])
    }
}
