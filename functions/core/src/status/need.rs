//! Determines the most urgent action for an etcd cluster.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::point::PointState;
use etcd_backup_contract::status::Need;
use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::slot::SlotInterval;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::startable::known_flaw;
use crate::model::point::survivor::is_survivor_point;

/// How far the newest verified point may lag the newest point, on top of the maximum backup age.
/// `verify` may be configured to read only one point a day.
const MAX_VERIFICATION_LAG: SignedDuration = SignedDuration::from_hours(24);

/// Inputs to the diagnosis beyond the etcd cluster's inventory state.
pub(super) struct Symptoms<'a> {
    /// Whether a backup would fail for a member.
    pub has_member_problem: bool,
    /// What the diagnosis of the members asks for.
    pub diagnosed: Option<Need>,
    /// Migration advice, if there are recovery points from version 0.1.
    pub migration: Option<&'a Text>,
    /// A description of the change, if etcd's data was replaced without a volume restore.
    pub replaced_data: Option<&'a Text>,
    /// The latest findings for member volumes that `verify` found `degraded`.
    pub damage: Option<&'a Text>,
}

/// Returns the most urgent action for the etcd cluster.
pub(super) fn most_urgent_need(
    state: &EtcdClusterState<'_>,
    symptoms: &Symptoms<'_>,
    period: SlotInterval,
    now: Timestamp,
) -> Need {
    if symptoms.diagnosed == Some(Need::Deleted) && state.ignored_snapshots_advice().is_some() {
        Need::Recount
    } else if let Some(need) = symptoms.diagnosed {
        need
    } else if symptoms.has_member_problem {
        Need::Mend
    } else if let Some(overdue) = overdue_action(state, period, now) {
        overdue
    } else if symptoms.migration.is_some() {
        Need::Migrate
    } else if symptoms.replaced_data.is_some() {
        Need::Compare
    } else if symptoms.damage.is_some() {
        Need::Correct
    } else if repeated_failure(state).is_some() {
        Need::Backup
    } else if last_two_unusable(state, is_inspected).is_some() {
        // A newer point is complete, but may have the same fault.
        Need::Verify
    } else {
        Need::Nothing
    }
}

/// Returns why the latest point is unusable, if the last two points, or the last two that `verify`
/// has read, both are.
pub(super) fn repeated_failure(state: &EtcdClusterState<'_>) -> Option<Text> {
    let mut points = state.own_points().iter();
    known_flaw(points.find(|point| is_settled_backup(point))?)?;
    last_two_unusable(state, |_| true).or_else(|| last_two_unusable(state, is_inspected))
}

fn is_inspected(point: &RecoveryPoint) -> bool {
    point.state() == PointState::Complete && !point.lacks_verdict()
}

fn last_two_unusable(
    state: &EtcdClusterState<'_>,
    counts: impl Fn(&RecoveryPoint) -> bool,
) -> Option<Text> {
    let mut points = state
        .own_points()
        .iter()
        .filter(|point| is_settled_backup(point) && counts(point))
        .take_while(|point| !state.health.member_list.is_restored_since(point));
    let latest = known_flaw(points.next()?)?;
    known_flaw(points.next()?)?;
    Some(latest)
}

fn is_settled_backup(point: &RecoveryPoint) -> bool {
    point.state() != PointState::Pending && !is_survivor_point(point)
}

/// Returns the overdue action, if any: a backup if there is no recent point, or else a
/// verification.
fn overdue_action(
    state: &EtcdClusterState<'_>,
    period: SlotInterval,
    now: Timestamp,
) -> Option<Need> {
    let recent = period.max_point_age();
    let Some(newest) = state.newest_complete() else {
        return Some(Need::Backup);
    };
    if now.duration_since(newest.time()) > recent {
        return Some(Need::Backup);
    }
    // Verifying a known-bad point again would only find the same fault.
    let is_known_bad = |point: &RecoveryPoint| {
        if point.slot == newest {
            point.assess_startup().no_majority().is_some()
        } else {
            point.slot > newest && point.state() == PointState::Complete
        }
    };
    match state.newest_verified() {
        Some(verified) if newest.since(verified) <= recent + MAX_VERIFICATION_LAG => None,
        _ if state.points.iter().any(is_known_bad) => Some(Need::Backup),
        _ => Some(Need::Verify),
    }
}
