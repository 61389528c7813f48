//! A member's position and its verdict, from what was read in its snapshot.

use jiff::Timestamp;

use crate::contract::findings::Findings;
use crate::model::raft::position::{LogEnd, Position, Voters};
use crate::model::raft::set::PositionUnknown;
use crate::model::raft::verdict::{Verdict, Verified};

/// The member's position, if its etcd is restorable; otherwise what was found.
pub(crate) fn position(found: &Findings) -> Result<Position, PositionUnknown> {
    if found.verdict.is_restorable()
        && let Some(position) = complete_position(found)
    {
        return Ok(position);
    }
    Err(PositionUnknown::Found(found.verdict))
}

/// `None` if one of raft's own values was not read.
fn complete_position(found: &Findings) -> Option<Position> {
    Some(Position {
        last: LogEnd {
            term: found.wal_last_term?,
            index: found.wal_last_index?,
        },
        term: found.term?,
        commit: found.commit?,
        commit_term: found.commit_term?,
        revision: found.revision,
        index: found.consistent_index,
        cluster: found.cluster_id.map(|id| id.0),
        member: found.member_id.map(|id| id.0),
        voters: found
            .voters
            .as_ref()
            .map(|ids| Voters::of(ids.iter().map(|id| id.0))),
        can_start: !found.unstartable,
    })
}

impl Findings {
    /// As a snapshot's tag says it.
    pub(crate) fn verified(&self, now: Timestamp) -> Verified {
        let verified = Verified {
            full: self.full,
            database_full: self.database_full,
            position: position(self).ok(),
            ..Verified::new(self.verdict, now)
        };
        match &self.reason {
            Some(reason) if self.verdict != Verdict::Ok => verified.because(reason),
            _ => verified,
        }
    }
}
