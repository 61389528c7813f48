//! What a recovery's plan says about the requested time: which recovery point it means if it has no
//! seconds, and whether that point has later writes.

use std::collections::BTreeMap;

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use super::planning::EtcdRecoveryPlan;
use super::proposer::Proposer;
use crate::model::catalog::{DataCatalog, late_start, minute_question};
use crate::model::ec2::ids::EtcdCluster;

/// The question comes before the other refusals, whose commands may have exact times that answer it.
pub(super) fn ensure_time_is_unambiguous(proposer: &Proposer<'_>) -> Result<(), Refusal> {
    let Proposer {
        observed, request, ..
    } = proposer;
    let Some(minute) = request.typed_minute else {
        return Ok(());
    };
    let catalogs: Vec<DataCatalog> = observed
        .etcd_clusters()
        .into_iter()
        .filter(|name| request.applies_to(name))
        .map(|name| proposer.points(&name).data(proposer.now))
        .collect();
    let answer = |at: Timestamp| Recover {
        at: Some(at.to_string()),
        ..request.to_command(&observed.cluster)
    };
    match minute_question(minute, &catalogs, answer) {
        Some(question) => Err(Refusal::new(RefusalKind::ChoiceRequired, question)),
        None => Ok(()),
    }
}

/// Returns one warning for all etcd clusters that get the point which `at` names.
pub(super) fn late_start_warning(
    proposer: &Proposer<'_>,
    plans: &BTreeMap<EtcdCluster, EtcdRecoveryPlan>,
) -> Option<Warning> {
    let at = proposer.request.at?;
    let catalogs: Vec<DataCatalog> = plans
        .iter()
        .filter(|(_, plan)| plan.restored.point == at)
        .map(|(name, _)| proposer.points(name).data(proposer.now))
        .collect();
    Some(late_start(&proposer.request.wanted(), &catalogs)?.warning())
}
