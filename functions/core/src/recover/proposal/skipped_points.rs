//! Asks before a recovery skips a newer point whose data the operator can still have.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::outcome::ProposalError;
use super::proposer::Proposer;
use super::target::RecoveryTarget;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::ec2::slot::Slot;
use crate::model::recovery::record::RestoredEtcdCluster;
use crate::model::volume_plan::newer_data::awaited_point;

/// Refuses a new plan that would skip a point that EBS is about to complete. A rebuild from survivors
/// skips nothing.
pub(super) fn ensure_no_awaited_point(
    proposer: &Proposer<'_>,
    targets: &[RecoveryTarget<'_>],
    planned: &BTreeMap<EtcdCluster, RestoredEtcdCluster>,
) -> Result<(), Refusal> {
    let Proposer { request, now, .. } = proposer;
    if request.is_check || request.id.is_some() {
        return Ok(());
    }
    let mut names = Vec::new();
    let (mut newest_selected, mut newest_pending) = (None, None);
    for RecoveryTarget { points, .. } in targets {
        let restored = &planned[points.name()];
        let pending = awaited_point(
            &points.all,
            points.lineage(),
            restored.point,
            request.at,
            *now,
        );
        if pending.is_some() && restored.rebuild.is_none() {
            names.push(points.name().as_str());
            newest_selected = newest_selected.max(Some(restored.point));
            newest_pending = newest_pending.max(pending);
        }
    }
    let Some(pending) = newest_pending else {
        return Ok(());
    };

    let again = request.to_command(&proposer.observed.cluster);
    let without = recover_up_to(proposer, targets, &names, newest_selected);
    let (names, pending) = (etcd_clusters(names), pending.readable());
    let message = Text::question(
        text!["Decide whether to keep the newer data of {names} in the pending point {pending}"],
        text![
            "To keep it, wait a few minutes, and then ",
            again,
            ". To recover {names} without it, ",
            without
        ],
    );
    Err(Refusal::new(RefusalKind::ChoiceRequired, message))
}

/// Refuses a new plan for the newest data that would skip a point with a usable quorum. Only a manual
/// restore can leave out the other members.
pub(super) fn ensure_no_newer_quorum(
    proposer: &Proposer<'_>,
    targets: &[RecoveryTarget<'_>],
    planned: &BTreeMap<EtcdCluster, RestoredEtcdCluster>,
) -> Result<(), ProposalError> {
    let Proposer { request, now, .. } = proposer;
    if request.is_check || request.id.is_some() || !request.wants_newest_data() {
        return Ok(());
    }
    let (mut names, mut manual_restores) = (Vec::new(), Vec::new());
    let mut newest_selected = None;
    for RecoveryTarget { points, .. } in targets {
        let restored = &planned[points.name()];
        let selected = Some(Slot::at(restored.point));
        if restored.rebuild.is_none()
            && let Some(advice) = points.intact_quorum_advice(selected, None, *now)?
        {
            names.push(points.name().as_str());
            manual_restores.push(advice);
            newest_selected = newest_selected.max(Some(restored.point));
        }
    }
    let Some(selected) = newest_selected else {
        return Ok(());
    };

    let without = recover_up_to(proposer, targets, &names, newest_selected);
    let (names, selected) = (etcd_clusters(names), Slot::at(selected).readable());
    let message = Text::question(
        text![
            "Decide whether to keep the newer data of {names}, which takes a manual restore. A \
             recovery needs every member's snapshot, and would go back to {selected}"
        ],
        text![
            Text::join(manual_restores, ". "),
            ". To recover {names} without that data, ",
            without
        ],
    );
    Err(Refusal::new(RefusalKind::ChoiceRequired, message).into())
}

/// Returns the request with a time that answers the question for the etcd clusters with these names.
fn recover_up_to(
    proposer: &Proposer<'_>,
    targets: &[RecoveryTarget<'_>],
    names: &[&str],
    at: Option<Timestamp>,
) -> Recover {
    let mut recover = Recover {
        at: at.map(|at| at.to_string()),
        ..proposer.request.to_command(&proposer.observed.cluster)
    };
    // The time would roll back the other etcd clusters too, even those that have a survivor.
    if names.len() < targets.len() {
        recover.etcd_cluster = Some(names.join(","));
    }
    recover
}
