//! Plans `accept_data` by finding the first recovery points after an intentional data replacement.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::backup::{AcceptedReplacement, DataResponse, Outcome};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use super::acceptance::{AcceptancePlan, AcceptanceTarget};
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::inventory::account::AccountInventory;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::lineage::Continuity;
use crate::model::lineage::replacement::DataReplacement;
use crate::model::members::HealthSignals;
use crate::model::point::advice::{back_up_and_verify, verify_event, verify_to_compare};

/// Finds each etcd cluster's latest data replacement, and returns the tags to write with a dry-run
/// response.
pub fn plan(
    listing: Ec2Listing,
    target: &AcceptanceTarget,
    now: Timestamp,
) -> Result<(AcceptancePlan, DataResponse), Refusal> {
    let scope = target.scope();
    let inventory = AccountInventory::new(
        HealthSignals::from_volumes(&listing.volumes),
        listing.snapshots,
        &scope,
        now,
    );
    let suggestion = inventory.hints.suggest_names(&scope);
    let states = inventory.into_states(Slot::at(now));
    let Some(most_important) = states
        .iter()
        .max_by_key(|state| state.etcd_cluster.is_main())
    else {
        let message = text!["{scope} has no recovery points in this account and region"];
        return Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message).and(suggestion));
    };

    let mut points = Vec::new();
    let mut replacements = BTreeMap::new();
    let mut warnings = Vec::new();
    for state in &states {
        let Some(replacement) = state.lineage().replacement(None) else {
            continue;
        };
        warnings.extend(later_data_warning(state, &replacement));
        // Also tag the unverified points between the old and the new data. The periodic `verify`
        // run may still find the new data in one of them. That point then becomes the first with
        // the new data, which retention keeps. Tag the oldest point first, so that `status` keeps
        // reporting the replacement until all points are tagged.
        for point in state.points.iter().rev() {
            if point.slot == replacement.after || replacement.unverified.contains(&point.slot) {
                points.push(
                    point
                        .selected_snapshots()
                        .values()
                        .map(|snapshot| snapshot.id.clone())
                        .collect(),
                );
            }
        }
        replacements.insert(
            state.etcd_cluster.name.to_string(),
            AcceptedReplacement {
                last_before: replacement.before.time(),
                recovery_point: replacement.after.time(),
            },
        );
    }
    if replacements.is_empty() {
        return Err(no_replacement_refusal(most_important));
    }
    let response = DataResponse {
        outcome: Outcome::Planned,
        cluster: target.cluster.to_string(),
        replacements,
        warnings,
    };
    Ok((
        AcceptancePlan::new(tags::DATA_ACCEPTED, points, now),
        response,
    ))
}

/// Returns a warning if the data may have been replaced again in a point that `verify` has not read
/// yet. The operator may have meant to accept that later replacement.
fn later_data_warning(
    state: &EtcdClusterState<'_>,
    replacement: &DataReplacement,
) -> Option<Warning> {
    let is_latest_verified = state.lineage().is_verified(state.points.first()?.slot);
    if is_latest_verified && !replacement.is_accepted {
        return None;
    }
    let (etcd_cluster, found_at) = (&state.etcd_cluster, replacement.after);
    let message = text![
        "this covers only the replacement in {etcd_cluster} that was found at {found_at}. If the data \
         was replaced again since, accept it after a new verified backup. To take one, ",
        back_up_and_verify(etcd_cluster)
    ];
    Some(etcd_cluster.warning(WarningType::DataReplaced, message))
}

fn no_replacement_refusal(state: &EtcdClusterState<'_>) -> Refusal {
    let etcd_cluster = &state.etcd_cluster;
    let mut message = text![
        "no verified recovery point shows that the current data of {etcd_cluster} has replaced \
         other data, so there is nothing to accept. "
    ];
    // First suggest verifying the latest existing point, because a new backup would not be complete
    // if etcd has lost quorum.
    if let Some(newest) = state.points.iter().find(|point| point.is_valid())
        && newest.lacks_verdict()
    {
        let slot = newest.slot;
        message.push(text![
            "If it was replaced before {slot}, ",
            Remedy::send(verify_event(etcd_cluster, slot)),
            ". "
        ]);
    } else if let Some(slot) = point_to_compare(state) {
        message.push(text![
            "Only an earlier point can show a replacement. To verify {slot} before you accept the \
             data again, ",
            Remedy::send(verify_to_compare(etcd_cluster, slot)),
        ]);
        return Refusal::new(RefusalKind::NoSuchRecoveryPoint, message);
    }
    message.push(text![
        "To back up the current data, ",
        back_up_and_verify(etcd_cluster)
    ]);
    Refusal::new(RefusalKind::NoSuchRecoveryPoint, message)
}

/// Returns the unverified point that could show that the newest verified one has a new etcd.
fn point_to_compare(state: &EtcdClusterState<'_>) -> Option<Slot> {
    match state
        .lineage()
        .branch(None)
        .continuity(state.newest_verified()?)
    {
        Continuity::Assumed(slot) | Continuity::Unproven(slot) => Some(slot),
        Continuity::Continues | Continuity::Replaced | Continuity::Discarded => None,
    }
}
