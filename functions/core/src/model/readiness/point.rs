//! Selects the recovery point to check, and recognizes etcd clusters that are too new to have one.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::text;
use jiff::{SignedDuration, Timestamp};

use crate::model::ec2::slot::SlotInterval;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::lineage::Continuity;
use crate::model::point::advice::{back_up_and_verify, unsupported_point_advice};
use crate::model::point::damage::LastVerdicts;
use crate::model::point::recovery_point::{PointState, RecoveryPoint};
use crate::model::point::startable::{needs_only_verification, startup_blocker};

/// The number of backup intervals allowed for a new etcd cluster's first recovery point.
const FIRST_POINT_GRACE_INTERVALS: i32 = 3;

/// How long the first point may stay pending before it counts as stuck. The first snapshot copies
/// the whole volume, which can take hours.
const MAX_FIRST_POINT_PENDING: SignedDuration = SignedDuration::from_hours(24);

/// Returns the latest point that is restorable or only needs verification.
pub(super) fn latest_restorable<'s>(
    state: &'s EtcdClusterState<'_>,
) -> Result<&'s RecoveryPoint, Refusal> {
    let (id, points) = (&state.etcd_cluster, state.own_points());
    if let Some(point) = points
        .iter()
        .find(|point| restore_blocker(point, state).is_none())
    {
        return Ok(point);
    }
    let mut message = text!["{id} has no restorable recovery point. "];
    if let Some(latest) = points.first()
        && let Some(reason) = restore_blocker(latest, state)
    {
        let slot = latest.slot;
        message.push(text!["The latest is {slot}, but ", reason, ". "]);
    }
    if let Some(unsupported) = points.iter().find(|point| point.is_unsupported()) {
        let replace = true;
        message.push(unsupported_point_advice(id, unsupported.slot, replace));
    } else {
        message.push(text!["To take one, ", back_up_and_verify(id)]);
    }
    Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message))
}

fn restore_blocker(point: &RecoveryPoint, state: &EtcdClusterState<'_>) -> Option<Text> {
    match state.lineage().branch(None).continuity(point.slot) {
        Continuity::Replaced => return Some("etcd's data was replaced before it".into()),
        Continuity::Discarded => return Some("its data was later discarded".into()),
        _ => {}
    }
    if needs_only_verification(point) {
        // If a restore has happened since this point, ignore damage that other points show on the
        // same volumes. This may be the very point that was restored to repair the damage: it would
        // still look unverified, because `recover` writes no verdicts.
        if state.health.member_list.is_restored_since(point) {
            return None;
        }
        let verified = LastVerdicts::among(state.own_points()).unusable_at(point)?;
        return Some(text![
            "it has not been verified, and the last verified backup of its volumes, from \
             {verified}, is unusable"
        ]);
    }
    match point.unusable_reason() {
        Some(reason) => Some(reason.to_string().into()),
        None => startup_blocker(point),
    }
}

/// Returns whether the current members' first restorable point is not yet expected, or is still
/// pending.
pub(super) fn is_too_new(
    state: &EtcdClusterState<'_>,
    interval: SlotInterval,
    now: Timestamp,
) -> bool {
    let is_recent =
        |created| now.duration_since(created) < interval.length() * FIRST_POINT_GRACE_INTERVALS;
    if state.own_points().is_empty() {
        // Without recovery points, a replacement volume cannot be told apart from a new member's
        // volume, so judge by the age of the oldest volume.
        return state.oldest_volume.is_some_and(is_recent);
    }
    let points = current_membership_points(state);
    if points
        .iter()
        .any(|point| restore_blocker(point, state).is_none())
    {
        return false;
    }
    let first = points.last();
    let is_first_pending = first.is_some_and(|first| {
        first.state() == PointState::Pending
            && now.duration_since(first.started()) < MAX_FIRST_POINT_PENDING
    });
    let has_new_member = state.health.member_list.volumes.iter().any(|(_, volume)| {
        let is_replacement = first.is_some_and(|first| first.started() < volume.created);
        !is_replacement && is_recent(volume.created)
    });
    is_first_pending || has_new_member
}

/// Returns the points since the etcd cluster was created or last gained a member, newest first.
fn current_membership_points<'s>(state: &'s EtcdClusterState<'_>) -> &'s [RecoveryPoint] {
    let (points, members) = (state.own_points(), state.health.names());
    let lists_all = |point: &&RecoveryPoint| {
        point
            .expected_members()
            .is_superset(&members.iter().collect())
    };
    &points[..points.iter().take_while(lists_all).count()]
}
