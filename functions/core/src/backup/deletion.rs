//! Plans `accept_deletion` by finding the last recovery points of a deleted cluster.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, join};
use etcd_backup_contract::backup::{DeletionResponse, Outcome};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::restore::Mode;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::acceptance::{AcceptancePlan, AcceptanceTarget};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::ec2::volume::is_blank;
use crate::model::inventory::account::AccountInventory;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::members::HealthSignals;
use crate::model::point::deletion::has_only_new_blank_volumes;
use crate::model::point::recovery_point::RecoveryPoint;

/// Finds a deleted cluster's last recovery points, and returns the tags to write with a dry-run
/// response. Refuses if any part of the cluster is still in use.
pub fn plan(
    listing: Ec2Listing,
    deleted: &AcceptanceTarget,
    now: Timestamp,
) -> Result<(AcceptancePlan, DeletionResponse), Refusal> {
    let scope = deleted.scope();
    let whole_cluster = Scope {
        etcd_cluster: None,
        ..scope.clone()
    };
    let inventory = AccountInventory::new(
        HealthSignals::from_volumes(&listing.volumes),
        listing.snapshots,
        &whole_cluster,
        now,
    );
    let suggestion = inventory.hints.suggest_names(&scope);
    let states = inventory.into_states(Slot::at(now));
    states.iter().try_for_each(check_not_restoring)?;

    let main = states
        .iter()
        .find(|state| state.etcd_cluster.is_main() && scope.contains(&state.etcd_cluster));
    let mut points = Vec::new();
    let mut response = DeletionResponse {
        outcome: Outcome::Planned,
        cluster: deleted.cluster.to_string(),
        last_points: BTreeMap::new(),
        has_new_cluster: false,
    };
    for state in &states {
        let is_in_scope = scope.contains(&state.etcd_cluster);
        let last = last_point_before_deletion(state);
        // A cluster cannot run without its `main` etcd cluster. Accepting the deletion of `main`
        // therefore requires the old volumes of all other etcd clusters to be gone too.
        if let Some(main) = main {
            check_no_old_volumes(state, last_point_before_deletion(main))?;
        } else if is_in_scope {
            check_no_old_volumes(state, last)?;
        }
        if is_in_scope && let Some(last) = last {
            points.push(
                last.snapshots
                    .iter()
                    .map(|snapshot| snapshot.id.clone())
                    .collect(),
            );
            response
                .last_points
                .insert(state.etcd_cluster.name.to_string(), last.slot.time());
            response.has_new_cluster |= !state.health.member_list.volumes.is_empty();
        }
    }
    if points.is_empty() {
        let message = text!["{scope} has no recovery points in this account and region"];
        return Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message).and(suggestion));
    }
    Ok((
        AcceptancePlan::new(tags::DELETION_ACCEPTED, points, now),
        response,
    ))
}

/// Returns the last recovery point before all volumes disappeared together, or `None` if they never
/// did.
fn last_point_before_deletion<'s>(state: &'s EtcdClusterState<'_>) -> Option<&'s RecoveryPoint> {
    let member_list = &state.health.member_list;
    let newest = state.points.first()?;
    if member_list.volumes.is_empty() || member_list.is_all_blank_since(newest) {
        return Some(newest);
    }
    // A newer cluster with the same name may already have recovery points, so search the history
    // for the point after which all volumes were new and blank.
    let pair = state
        .points
        .windows(2)
        .find(|pair| has_only_new_blank_volumes(&pair[0], &pair[1]))?;
    Some(&pair[1])
}

fn check_not_restoring(state: &EtcdClusterState<'_>) -> Result<(), Refusal> {
    if !state.is_being_restored() {
        return Ok(());
    }
    let etcd_cluster = &state.etcd_cluster;
    let message = text![
        "{etcd_cluster} is being restored, so it cannot be marked as deleted. To see how to \
         finish or undo the restore, ",
        Remedy::send(etcd_cluster.event(Mode::List))
    ];
    Err(Refusal::new(RefusalKind::RestoreInProgress, message))
}

/// Refuses unless every member volume is a blank one created after the given point.
fn check_no_old_volumes(
    state: &EtcdClusterState<'_>,
    last: Option<&RecoveryPoint>,
) -> Result<(), Refusal> {
    let mut old = Vec::new();
    for (_, volume) in &state.health.member_list.volumes {
        if !last.is_some_and(|last| is_blank(volume, last.started())) {
            old.push(&volume.id);
        }
    }
    if old.is_empty() {
        return Ok(());
    }
    let message = format!(
        "{} is not deleted: its members still have {}. Accept the deletion when those volumes are \
         gone",
        state.etcd_cluster,
        join(old)
    );
    Err(Refusal::new(RefusalKind::MemberClaimed, message))
}
