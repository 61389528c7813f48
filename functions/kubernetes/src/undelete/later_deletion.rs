//! The deletion of an object after the snapshot. The planner detects it, and the search uses it to
//! select a point in time.

use jiff::Timestamp;

use crate::timeline::{ChurnDetector, ChurnProfile};

/// The deletion of an object after the snapshot.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct LaterDeletion {
    /// The profile used to match the object against expected churn, or `None` if it never counts as
    /// churn.
    pub(crate) profile: Option<ChurnProfile>,
    /// Whether the object is a generated Secret whose controller still exists in the same
    /// namespace.
    pub(crate) may_be_temporary: bool,
}

impl LaterDeletion {
    /// Returns whether the deletion is expected churn. The deletion time is unknown, so the time of
    /// the `snapshot` is used instead.
    pub(crate) fn is_churn(&self, churn: &ChurnDetector, snapshot: Option<Timestamp>) -> bool {
        let dated = self.profile.zip(snapshot);
        dated.is_some_and(|(profile, time)| {
            churn.is_churn(profile, time) || (self.may_be_temporary && profile.is_temporary(time))
        })
    }

    /// Returns whether reading older history could still show that this deletion is churn.
    pub(crate) fn needs_more_history(
        &self,
        snapshot: Option<Timestamp>,
        read_since: Option<Timestamp>,
    ) -> bool {
        match (self.profile, snapshot, read_since) {
            (Some(profile), Some(time), Some(since)) => profile.needs_more_history(time, since),
            _ => false,
        }
    }
}
