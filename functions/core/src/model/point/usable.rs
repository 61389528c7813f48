//! Which recovery points a restore can use, and which of them have nothing from after some time.
//!
//! The rules take plain values, because the terminal also applies them to the list that a deployed
//! function has returned.

use etcd_backup_contract::point::{PointState, Verdict};
use jiff::Timestamp;

/// Why a recovery point does not count.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Unusable<Flaw> {
    #[error("it is {0}")]
    Incomplete(PointState),
    #[error("{0}")]
    Flawed(Flaw),
    #[error("it was found corrupt")]
    Corrupt,
}

/// A point counts if it is complete, has no flaw, and is not known to be corrupt.
pub(super) fn why_unusable<Flaw>(
    state: PointState,
    flaw: Option<Flaw>,
    verdict: Option<Verdict>,
) -> Option<Unusable<Flaw>> {
    if state != PointState::Complete {
        return Some(Unusable::Incomplete(state));
    }
    if let Some(flaw) = flaw {
        return Some(Unusable::Flawed(flaw));
    }
    if verdict == Some(Verdict::Corrupt) {
        return Some(Unusable::Corrupt);
    }
    None
}

/// Whether a point has nothing from after this time. Somebody who types a slot's own time means
/// that slot, although its snapshots began some seconds later.
pub(crate) fn has_nothing_after(
    time: Timestamp,
    slot: Timestamp,
    last_start: Option<Timestamp>,
) -> bool {
    if slot == time {
        return true;
    }
    slot < time && last_start.is_none_or(|start| start <= time)
}
