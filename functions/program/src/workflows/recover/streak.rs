//! Notices that the same thing happens again and again.

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::recover::{Action, HELP_AFTER};
use etcd_backup_core::text;
use jiff::{SignedDuration, Timestamp};

/// What has happened in a row since some time: the same action, or a failure.
pub(super) struct Streak<T>(Option<(T, Timestamp)>);

impl<T> Default for Streak<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T: PartialEq> Streak<T> {
    /// For how long it has happened already. `None` the first time.
    pub(super) fn again(&mut self, what: T, now: Timestamp) -> Option<SignedDuration> {
        match &self.0 {
            Some((before, since)) if *before == what => Some(now.duration_since(*since)),
            _ => {
                self.0 = Some((what, now));
                None
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }
}

/// A wait that may last so long that the operator should see what helps. Calls in between, such as
/// probes, do not end it.
#[derive(Default)]
pub(super) struct LongWait {
    same_help: Streak<Text>,
    shown: Option<Text>,
}

impl LongWait {
    /// The advice to show now. Each is shown once.
    pub(super) fn advice(&mut self, action: &Action, now: Timestamp) -> Option<Text> {
        let Action::Wait {
            why,
            help: Some(help),
        } = action
        else {
            return None;
        };
        let lasts = self.same_help.again(help.clone(), now)?;
        if lasts < HELP_AFTER || self.shown.as_ref() == Some(help) {
            return None;
        }
        self.shown = Some(help.clone());
        Some(text![
            format!("Still waiting after {} minutes: ", lasts.as_mins()),
            why,
            ". ",
            help
        ])
    }
}
