//! What has to be done about an etcd cluster, the most urgent first.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::point::PointState;
use etcd_backup_contract::status::Need;
use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::slot::Period;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::point::recovery_point::RecoveryPoint;

/// The newest point may be this many periods old.
const RECENT_PERIODS: i32 = 3;

/// The newest verified point may be this much older than the newest point, in addition to those
/// periods. `verify` may be set up to read one point a day.
const READ_WITHIN: SignedDuration = SignedDuration::from_hours(24);

/// What says what has to be done, besides the etcd cluster's state.
pub(super) struct Symptoms<'a> {
    /// Whether a backup would fail for a member.
    pub has_member_problem: bool,
    /// Whether a recovery, a restore or an undo is not finished.
    pub is_being_restored: bool,
    /// What to do, if there are recovery points of version 0.1.
    pub migration: Option<&'a Text>,
    /// What happened, if its data were replaced without a restore of volumes.
    pub replaced_data: Option<&'a Text>,
    /// What `verify` has last found on its members' volumes, if that is `degraded`.
    pub damage: Option<&'a Text>,
}

/// The most urgent thing to do.
pub(super) fn need(
    state: &EtcdClusterState<'_>,
    symptoms: &Symptoms<'_>,
    period: Period,
    now: Timestamp,
) -> Need {
    if symptoms.is_being_restored {
        Need::FinishRestore
    } else if state.only_uncounted().is_some() {
        Need::Recount
    } else if state.is_deleted() {
        Need::Deleted
    } else if let Some(need) = state.judged.need() {
        need
    } else if symptoms.has_member_problem {
        Need::Mend
    } else if let Some(overdue) = overdue(state, period, now) {
        overdue
    } else if symptoms.migration.is_some() {
        Need::Migrate
    } else if symptoms.replaced_data.is_some() {
        Need::Compare
    } else if symptoms.damage.is_some() {
        Need::Correct
    } else {
        Need::Nothing
    }
}

/// A backup if there is no recent point, or else its verification if none was verified lately.
fn overdue(state: &EtcdClusterState<'_>, period: Period, now: Timestamp) -> Option<Need> {
    let recent = period.length() * RECENT_PERIODS;
    let Some(newest) = state.newest_complete() else {
        return Some(Need::Backup);
    };
    if now.duration_since(newest.time()) > recent {
        return Some(Need::Backup);
    }
    // `verify` would read such a point again, and find the same fault.
    let is_known_to_be_unfit = |point: &RecoveryPoint| {
        if point.slot == newest {
            point.set().no_majority().is_some()
        } else {
            point.slot > newest && point.state() == PointState::Complete
        }
    };
    match state.newest_verified() {
        Some(verified) if newest.since(verified) <= recent + READ_WITHIN => None,
        _ if state.points.iter().any(is_known_to_be_unfit) => Some(Need::Backup),
        _ => Some(Need::Verify),
    }
}
