//! A member's position and its verdict, from what was read in its snapshot.

use jiff::Timestamp;

use crate::contract::findings::Findings;
use crate::model::raft::set::PositionUnknown;
use crate::model::raft::verdict::{Verdict, Verified};
use crate::model::raft::{LogEnd, Position, Voters};

/// The member's position, if its etcd is restorable; otherwise what was found.
pub(crate) fn position(found: &Findings) -> Result<Position, PositionUnknown> {
    let position = || {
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
    };
    let known = position().filter(|_| found.verdict.is_restorable());
    known.ok_or(PositionUnknown::Found(found.verdict))
}

impl Findings {
    /// As a snapshot's tag says it.
    pub(crate) fn verified(&self, now: Timestamp) -> Verified {
        let verified = Verified {
            full: self.full,
            position: position(self).ok(),
            ..Verified::new(self.verdict, now)
        };
        let reason = self.reason.as_ref().filter(|_| self.verdict != Verdict::Ok);
        reason.map_or(verified.clone(), |reason| verified.because(reason))
    }
}
