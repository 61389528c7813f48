//! What the rules about times need to know of a recovery point.

use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::restore::ListedPoint;
use jiff::Timestamp;

use crate::model::point::recovery_point::RecoveryPoint;

/// When a recovery point was taken, whether it comes from EC2's listing or a function's response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PointTiming {
    /// The time that names the point.
    pub(crate) slot: Timestamp,
    /// The start of its last completed snapshot, if it has one.
    pub(crate) last_start: Option<Timestamp>,
    /// Whether the point is usable, or may become so, as a pending one does.
    pub(crate) may_be_usable: bool,
}

impl From<&ListedPoint> for PointTiming {
    fn from(point: &ListedPoint) -> Self {
        Self {
            slot: point.recovery_point,
            last_start: point.taken,
            may_be_usable: point.flaw.is_none() && point.verified != Some(Verdict::Corrupt),
        }
    }
}

impl From<&RecoveryPoint> for PointTiming {
    fn from(point: &RecoveryPoint) -> Self {
        Self {
            slot: point.slot.time(),
            last_start: point.last_start(),
            may_be_usable: point.defect().is_none() && point.verdict() != Some(Verdict::Corrupt),
        }
    }
}
