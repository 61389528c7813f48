//! Adds risks from etcd-manager's backup stores to a status.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Step, Text};
use etcd_backup_contract::status::{EtcdClusterStatus, FindingKind, Need, Status};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{printable, text};

use crate::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId};
use crate::model::store::contents::{StoreAddress, StoreControlState, UnreadableStore};
use crate::model::store::risk;
use crate::model::trial;

/// Maximum number of etcd clusters to list in a warning.
const MAX_NAMES: usize = 3;

/// The control files of each etcd cluster's store, or why they cannot be listed.
pub type ListedStores =
    BTreeMap<EtcdClusterId, Result<(StoreAddress, StoreControlState), UnreadableStore>>;

/// Returns the etcd clusters whose stores need checking, because etcd-manager may run for them.
#[must_use]
pub fn stores_to_list(status: &Status) -> Vec<EtcdClusterId> {
    let all = status.etcd_clusters.iter();
    all.filter(|state| state.need != Need::Deleted && !trial::is_trial_cluster(&state.cluster))
        .filter_map(parse_etcd_cluster_id)
        .collect()
}

fn parse_etcd_cluster_id(state: &EtcdClusterStatus) -> Option<EtcdClusterId> {
    Some(EtcdClusterId {
        cluster: Cluster::parse(&state.cluster).ok()?,
        name: EtcdCluster::parse(&state.etcd_cluster).ok()?,
    })
}

/// Adds the stores' risks to the status as needs, steps and warnings. A store that cannot be listed
/// only produces a warning.
pub fn add_store_risks(status: &mut Status, stores: &ListedStores) {
    let mut risks = Vec::new();
    let mut unlisted = Vec::new();
    for (etcd_cluster, store) in stores {
        match store {
            Ok((location, control)) => {
                risks.extend(risk::warnings(etcd_cluster, location, control));
            }
            Err(reason) => unlisted.push((etcd_cluster, reason)),
        }
    }
    for state in &mut status.etcd_clusters {
        add_risks(state, &risks);
    }
    sort_by_urgency(&mut status.etcd_clusters);
    status.warnings.extend(risks);
    // The stores share a bucket, so report only the first error.
    if let Some((_, reason)) = unlisted.first() {
        let names: Vec<String> = unlisted.iter().map(|(name, _)| name.to_string()).collect();
        let names = printable::join_truncated(&names, MAX_NAMES, ", ");
        status.warnings.push(unchecked_stores_warning(text![
            "The listing failed for {names}: {reason}"
        ]));
    }
}

/// Returns whether the remedy replaces a member. etcd still has quorum then, so an unsafe store is
/// the greater danger, and the new member would trigger it.
fn replaces_member(need: Need) -> bool {
    matches!(need, Need::Rejoin | Need::Repair)
}

fn sort_by_urgency(states: &mut [EtcdClusterStatus]) {
    // Only the etcd clusters with an unsafe store are out of order. They follow the urgent ones.
    let urgent = states.iter().take_while(|it| it.need.is_urgent()).count();
    states[urgent..].sort_by_key(|state| state.need != Need::CorrectStore);
    let Some(first) = states.first().filter(|first| replaces_member(first.need)) else {
        return;
    };
    let unsafe_sibling = states
        .iter()
        .position(|state| state.cluster == first.cluster && state.need == Need::CorrectStore);
    if let Some(index) = unsafe_sibling {
        states[..=index].rotate_right(1);
    }
}

/// The warning that stores were not checked.
#[must_use]
pub fn unchecked_stores_warning(reason: Text) -> Warning {
    let message = text![
        "etcd-manager's store was not checked, so a pending restore command would go unnoticed. \
         Check --store, and allow s3:ListBucket. ",
        reason
    ];
    Warning::new(WarningType::StoreUnknown, message)
}

fn add_risks(state: &mut EtcdClusterStatus, risks: &[Warning]) {
    // The remedy for an urgent need may start a node, and each node runs etcd-manager for every
    // etcd cluster. The risks in all of the cluster's stores must then be corrected first, not just
    // those in this etcd cluster's store.
    let may_start_node = state.need.is_urgent();
    let mut steps = Vec::new();
    for risk in risks {
        if risk.cluster.as_ref() != Some(&state.cluster) {
            continue;
        }
        let is_own = risk.etcd_cluster.as_ref() == Some(&state.etcd_cluster);
        if is_own || may_start_node {
            steps.push(Step::new(&risk.message));
            state.need = state.need.min(Need::CorrectStore);
        }
        if is_own && replaces_member(state.need) {
            state.need = Need::CorrectStore;
        }
    }
    if state.need.requires_action() && state.finding == Some(FindingKind::Parked) {
        state.finding = None;
    }
    let risk_count = steps.len();
    steps.extend(state.next_steps.iter().cloned());
    // The store may be corrected only once the volumes have data, which is the first step then.
    if state.finding == Some(FindingKind::CopiesNotRestored) {
        steps.rotate_left(risk_count);
    }
    state.next_steps = steps.into_iter().collect();
}
