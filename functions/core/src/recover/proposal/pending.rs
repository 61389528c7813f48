//! Asks whether to wait for newer recovery points that EBS is about to complete.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::text;

use super::proposer::Proposer;
use super::target::RecoveryTarget;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::recovery::record::RestoredEtcdCluster;
use crate::model::volume_plan::newer_data::awaited_point;

/// Refuses a new plan that would skip such a point. A rebuild from survivors skips nothing.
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
    let mut without = Recover {
        at: newest_selected,
        ..again.clone()
    };
    // The time would roll back the other etcd clusters too, even those that have a survivor.
    if names.len() < targets.len() {
        without.etcd_cluster = Some(names.join(","));
    }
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
