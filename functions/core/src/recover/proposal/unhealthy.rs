//! Refuses a recovery and suggests a remedy if etcd is unhealthy but has enough volumes for a
//! quorum. A rollback would then lose data and rarely help.

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::status::Need;
use etcd_backup_contract::text;

use super::outcome::ProposalError;
use super::proposer::Proposer;
use super::target::RecoveryTarget;
use crate::model::members::MembershipHealth;
use crate::model::members::diagnosis::{Lifecycle, diagnose};
use crate::recover::observed::ObservedCluster;
use crate::recover::stores::control_file_refusals;

/// Refuses if any of these etcd clusters is unhealthy, with the `status` advice for the most urgent
/// one.
pub(super) fn refuse_if_unhealthy(
    proposer: &Proposer<'_>,
    intact: &[RecoveryTarget<'_>],
) -> Result<(), ProposalError> {
    let mut unhealthy = Vec::new();
    for RecoveryTarget { points, members } in intact {
        // An operator who specifies a time wants a rollback, and may have stopped the nodes for it.
        // In that case, report the etcd cluster as unhealthy only if a member needs to rejoin.
        if proposer.request.at.is_some() && members.need() != Some(Need::Rejoin) {
            continue;
        }
        points.read_newest()?;
        if members.need().is_some() {
            unhealthy.push(members);
        }
    }
    // An etcd cluster with nodes left in an abandoned zone is reported first, because the repair
    // steps for another etcd cluster could start a node in that zone.
    let most_urgent = unhealthy.into_iter().min_by_key(|members| {
        (
            !members.has_stranded_nodes(),
            members.need(),
            !members.etcd_cluster.is_main(),
        )
    });
    match most_urgent.and_then(|members| remedy(proposer.observed, members)) {
        Some(message) => Err(Refusal::new(RefusalKind::NothingLost, message).into()),
        None => Ok(()),
    }
}

/// Returns the repair steps for an etcd cluster, or `None` if all members are working.
pub(super) fn remedy(observed: &ObservedCluster, members: &MembershipHealth<'_>) -> Option<Text> {
    let etcd_cluster = &members.etcd_cluster;
    let live = observed.assess_live_clusters();
    let others = live
        .iter()
        .filter(|other| other.etcd_cluster != *etcd_cluster);
    let all = std::iter::once(members).chain(others);
    let diagnosis = diagnose(all.map(|health| (health, Lifecycle::Running))).swap_remove(0);
    let need = diagnosis.need?;
    let mut steps = diagnosis.standalone_steps();
    if control_file_refusals(observed, &observed.live_etcd_clusters()).is_empty() {
        steps = diagnosis.nodes.with_replacement_offer(steps);
    }
    let steps = Text::from_steps(steps);
    if need == Need::Rejoin
        && let Some(lost) = members.member_loss()
    {
        let names = join(&lost.members);
        return Some(text!["{etcd_cluster} has lost only {names}. ", steps]);
    }
    Some(text![
        "{etcd_cluster} has enough volumes for quorum. ",
        steps
    ])
}
