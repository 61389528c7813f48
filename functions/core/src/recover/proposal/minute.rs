//! Asks which recovery point a time without seconds means. That comes before the other refusals,
//! whose commands have exact times and would answer it.

use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::recover::Recover;

use super::proposer::Proposer;
use crate::model::catalog::{DataCatalog, minute_question};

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
    let answer = |at| Recover {
        at: Some(at),
        ..request.to_command(&observed.cluster)
    };
    match minute_question(minute, &catalogs, answer) {
        Some(question) => Err(Refusal::new(RefusalKind::ChoiceRequired, question)),
        None => Ok(()),
    }
}
