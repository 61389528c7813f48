//! Finds the snapshot to export: it tries the candidates, best first, until one is sound.

use std::collections::BTreeSet;

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::contract::error::{Refusal, RefusalKind};
use etcd_backup_core::contract::export::Answer;
use etcd_backup_core::contract::nothing::NothingResult;
use etcd_backup_core::contract::warning::WarningType;
use etcd_backup_core::export::{
    ExportRequest, ExportResult, WhichPoint, has_due, speaks_of_one_member,
};
use etcd_backup_core::model::ec2::ids::EtcdClusterId;
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::reading::{Choice, Observed, WhichSnapshot, choose};
use etcd_backup_core::text;

use crate::operations::export::Export;
use crate::operations::export::error::ExportError;
use crate::operations::export::snapshot::backup_name;
use crate::operations::{Deadline, Run};

impl Export {
    /// Handles an event that was sent by hand.
    pub(crate) async fn export(
        &self,
        observed: &Observed,
        request: &ExportRequest,
        run: Run<'_>,
    ) -> Result<ExportResult, ExportError> {
        let Choice {
            candidates,
            mut warnings,
        } = self
            .candidates(observed, &request.which, run.deadline)
            .await?;
        let mut first_refusal = None;
        for candidate in &candidates {
            let exported = self
                .export_snapshot(candidate, request, &mut warnings, run)
                .await;
            let refusal = match exported {
                Err(ExportError::Refused(refusal)) if speaks_of_one_member(&refusal) => refusal,
                other => return other,
            };
            let message = text!["passed over: ", &refusal.message];
            warnings.push(
                candidate
                    .lineage
                    .warning(WarningType::SnapshotNotOk, message),
            );
            first_refusal.get_or_insert(refusal);
        }
        let refusal = first_refusal.unwrap_or_else(|| {
            Refusal::new(
                RefusalKind::NoSuchRecoveryPoint,
                "there is no snapshot to export",
            )
        });
        Err(refusal.into())
    }

    /// The snapshots that could be exported. If a point is refused, EC2 is asked what there is
    /// instead.
    async fn candidates(
        &self,
        observed: &Observed,
        which: &WhichSnapshot,
        deadline: Deadline,
    ) -> Result<Choice, Refusal> {
        let refusal = match choose(observed, which, &self.config.settings.clusters) {
            Ok(choice) => return Ok(choice),
            Err(refusal) => refusal,
        };
        let WhichSnapshot::Point { etcd_cluster, .. } = which else {
            return Err(refusal);
        };
        let until = deadline.stop_waiting;
        Err(Box::pin(self.ec2.or_instead(refusal, etcd_cluster, until)).await)
    }

    /// Handles an event of `verify` that says that a recovery point is sound.
    pub(crate) async fn export_verified(
        &self,
        observed: &Observed,
        etcd_cluster: &EtcdClusterId,
        slot: Slot,
        run: Run<'_>,
    ) -> Result<Answer, ExportError> {
        let nothing = |why: Text| Ok(Answer::Nothing(NothingResult::new(why)));
        let which = WhichSnapshot::Point {
            etcd_cluster: etcd_cluster.clone(),
            point: WhichPoint::Slot(slot),
            member: None,
        };
        // The recovery point may have been pruned since.
        let choice = match choose(observed, &which, &self.config.settings.clusters) {
            Ok(choice) => choice,
            Err(refusal) => return nothing(text![format!("{}: ", refusal.kind), refusal.message]),
        };
        let names: BTreeSet<String> = choice
            .candidates
            .iter()
            .map(|candidate| backup_name(candidate).to_string())
            .collect();
        let store = self.list_store(etcd_cluster).await?;
        if has_due(&store, &names, slot, self.config.settings.exports) {
            return nothing(text![
                "the store already has the backup that is due for {slot}"
            ]);
        }
        let request = ExportRequest {
            which,
            allow_degraded: false,
        };
        match self.export(observed, &request, run).await {
            Ok(result) => Ok(Answer::Export(Box::new(result))),
            Err(ExportError::Refused(refusal)) if refusal.kind == RefusalKind::AlreadyExported => {
                nothing(refusal.message)
            }
            Err(error) => Err(error),
        }
    }
}
