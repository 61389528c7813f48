//! What the rules about times need to know of a recovery point.

use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::restore::{ListedPoint, ListedState};
use jiff::Timestamp;

use crate::model::raft::quorum;
use crate::model::raft::verdict::parse_verdict;

/// When a recovery point was taken, whether it comes from EC2's listing or a function's response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PointTiming {
    /// The time that names the point.
    pub(crate) slot: Timestamp,
    /// The start of its last completed snapshot, if it has one.
    pub(crate) last_start: Option<Timestamp>,
    /// See [`DataNeed::may_be_usable`](crate::model::lineage::usable::DataNeed::may_be_usable).
    pub(crate) may_be_usable: bool,
}

/// A response has no lineage, so every member counts that may have an intact snapshot.
impl From<&ListedPoint> for PointTiming {
    fn from(point: &ListedPoint) -> Self {
        let intact = point.members.iter().filter(|member| {
            let verdict = member.verified.as_deref().and_then(parse_verdict);
            matches!(member.state, ListedState::Completed | ListedState::Pending)
                && verdict != Some(Verdict::Corrupt)
        });
        Self {
            slot: point.recovery_point,
            last_start: point.taken,
            may_be_usable: point.flaw.is_none() && intact.count() >= quorum(point.members.len()),
        }
    }
}
