//! Selects the snapshot to export, trying a recovery point's members from best to worst until one
//! is valid.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::export::Response;
use etcd_backup_contract::nothing::NothingResult;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::WarningType;
use etcd_backup_core::export::{
    ExportRequest, ExportResult, PointSelector, check_not_replaced, is_already_exported,
    is_member_specific,
};
use etcd_backup_core::model::ec2::ids::EtcdClusterId;
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::snapshot_selection::{
    ListedSnapshots, ReadCache, ReadSelection, ReadablePoints, RequestedSnapshot, SelectionError,
    select_snapshots,
};

use crate::export::ExportService;
use crate::export::error::ExportError;
use crate::export::snapshot::backup_name;
use crate::selection::SelectionDriver;
use crate::{Deadline, RunContext};

impl ExportService {
    /// Handles a manual export request.
    pub(crate) async fn export(
        &self,
        observed: &ListedSnapshots,
        request: &ExportRequest,
        run: RunContext<'_>,
    ) -> Result<ExportResult, ExportError> {
        let clusters = &self.config.settings.clusters;
        let select =
            |cache: &ReadCache| select_snapshots(observed, &request.source, clusters, cache);
        self.export_best(observed, select, request, run).await
    }

    async fn export_best(
        &self,
        observed: &ListedSnapshots,
        select: impl Fn(&ReadCache) -> Result<ReadSelection, SelectionError<Refusal>>,
        request: &ExportRequest,
        run: RunContext<'_>,
    ) -> Result<ExportResult, ExportError> {
        let concurrency = self.ec2.concurrency();
        let mut selector = SelectionDriver::new(&self.ebs, concurrency, run.deadline.stop_starting);
        let mut selection = match Box::pin(selector.select(&select)).await {
            Ok(selection) => selection,
            Err(refusal) => {
                let refusal = self.with_alternatives(refusal, &request.source, run.deadline);
                return Err(refusal.await.into());
            }
        };
        let mut skipped = Vec::new();
        let mut first_refusal = None;
        loop {
            let best = selection.best().clone();
            check_not_replaced(observed, request, best.slot)?;
            if request.is_for_latest()
                && let Some(failure) = selector.failed_read()
            {
                return Err(ExportError::NotCompared {
                    reason: failure.reason.clone(),
                    selected: best.slot,
                });
            }
            let etcd_cluster = &best.member_ref.etcd_cluster;
            let mut warnings = [selection.warnings.clone(), skipped.clone()].concat();
            for issue in selection.caveats() {
                warnings.push(etcd_cluster.warning(WarningType::NewerPointPassedOver, issue));
            }
            let exported = self.export_snapshot(&best, request, &mut warnings, run);
            let refusal = match exported.await {
                Err(ExportError::Refused(refusal)) if is_member_specific(&refusal) => refusal,
                other => return other,
            };
            let message = text!["skipped: ", &refusal.message];
            skipped.push(best.member_ref.warning(WarningType::SnapshotNotOk, message));
            selector.reject(&best, refusal.clone());
            let first_refusal = first_refusal.get_or_insert(refusal);

            // Try another member, but never fall back to an older recovery point. The operator must
            // decide whether to select an older point or set `allow_degraded`.
            match Box::pin(selector.select(&select)).await {
                Ok(next) if next.best().slot >= best.slot => selection = next,
                _ => return Err(first_refusal.clone().into()),
            }
        }
    }

    /// Adds the available alternatives to a refusal for a missing recovery point.
    async fn with_alternatives(
        &self,
        refusal: Refusal,
        which: &RequestedSnapshot,
        deadline: Deadline,
    ) -> Refusal {
        let RequestedSnapshot::Point { etcd_cluster, .. } = which else {
            return refusal;
        };
        let until = deadline.stop_waiting;
        Box::pin(
            self.ec2
                .suggest_alternatives(refusal, etcd_cluster, None, until),
        )
        .await
    }

    /// Handles the event that `verify` sends for a verified recovery point.
    pub(crate) async fn export_verified(
        &self,
        observed: &ListedSnapshots,
        etcd_cluster: &EtcdClusterId,
        slot: Slot,
        run: RunContext<'_>,
    ) -> Result<Response, ExportError> {
        let nothing = |reason: Text| Ok(Response::Nothing(NothingResult::new(reason)));
        let source = RequestedSnapshot::Point {
            etcd_cluster: etcd_cluster.clone(),
            point: PointSelector::Slot(slot),
            member: None,
        };
        // The recovery point may have been pruned since.
        let points = ReadablePoints::from_listing(observed, etcd_cluster);
        let candidates = match points.listed_candidates(slot) {
            Ok(candidates) => candidates,
            Err(refusal) => return nothing(text![format!("{}: ", refusal.kind), refusal.message]),
        };
        let names: BTreeSet<String> = candidates
            .iter()
            .map(|candidate| backup_name(candidate).to_string())
            .collect();
        let store = self.destination().list_store(etcd_cluster).await?;
        if is_already_exported(&store, &names, slot, self.config.settings.exports) {
            return nothing(text![
                "the store already has the backup that is due for {slot}"
            ]);
        }
        let request = ExportRequest {
            source,
            allow_degraded: false,
        };
        let select = |cache: &ReadCache| points.select_up_to_date(slot, cache);
        match self.export_best(observed, select, &request, run).await {
            Ok(result) => Ok(Response::Export(Box::new(result))),
            Err(ExportError::Refused(refusal)) if refusal.kind == RefusalKind::AlreadyExported => {
                nothing(refusal.message)
            }
            Err(error) => Err(error),
        }
    }
}
