//! Chooses what `undelete` reads. Unless the user names the data, that is a history which reaches
//! the deletion, because an older state may have a password that has since been rotated.

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::humanize::time_with_age;
use etcd_backup_contract::objects::Event;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::objects::ObjectsRequest;
use etcd_backup_kubernetes::ObjectFilter;
use etcd_backup_kubernetes::undelete::PlannerOptions;
use etcd_backup_operations::OperationError;
use etcd_backup_operations::Sink;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::blocks::run_blocking;
use etcd_backup_operations::objects::{
    DatabaseInput, HistoryRange, ObjectReader, ObjectsError, ObjectsService, OpenedDatabase,
};

use super::UndeleteCommand;
use super::pinning::flags_for_state;
use crate::kubernetes::ClusterClient;
use crate::session::CliSession;
use crate::workflows::undelete::{
    PointInTimeReason, UndeleteProposal, UndeleteRunner, plan_range_revert, search,
};

pub(super) struct Proposer<'a, 'q> {
    pub flags: &'q UndeleteCommand,
    pub session: &'q CliSession,
    pub progress: &'a dyn Sink,
    pub cluster: &'a ClusterClient,
    pub event: &'q Event,
    pub filter: &'q ObjectFilter,
    pub aws: Option<&'q ObjectsService>,
    pub request: ObjectsRequest,
    pub period: Option<HistoryRange>,
}

impl<'a> Proposer<'a, '_> {
    /// Returns the proposal, and the runner that has planned it.
    pub(super) async fn propose(
        &self,
    ) -> Result<(UndeleteRunner<'a>, UndeleteProposal), OperationError> {
        let (mut runner, mut proposal) = self.plan(self.flags.fresh).await?;
        if !self.needs_newer_point(&proposal) {
            return Ok((runner, proposal));
        }
        if self.flags.dry_run {
            let message = "the real run first creates a recovery point, so its result may differ";
            proposal.add_warnings([Warning::new(WarningType::ObjectsIncomplete, message)]);
            return Ok((runner, proposal));
        }
        // A run for the wrong cluster, or without permissions, takes no snapshot.
        runner.check(&proposal.plan).await?;

        if let (Some(cluster), Some(etcd_cluster)) = (&self.event.cluster, &self.event.etcd_cluster)
        {
            let awaited = self
                .session
                .await_pending_point(cluster, etcd_cluster)
                .await;
            if awaited.map_err(|error| refuse_older_state(&proposal, &error))? {
                (runner, proposal) = self.plan(false).await?;
            }
        }
        if !self.needs_newer_point(&proposal) {
            return Ok((runner, proposal));
        }
        let planned = self.plan(true).await;
        planned.map_err(|error| refuse_older_state(&proposal, &error).into())
    }

    /// Returns whether the history may end before the incident.
    pub(super) fn needs_newer_point(&self, proposal: &UndeleteProposal) -> bool {
        let flags = self.flags;
        if !flags.is_search() || flags.fresh || flags.other_cluster || flags.from.db.is_some() {
            return false;
        }
        match proposal.reason {
            PointInTimeReason::EndOfHistory
            | PointInTimeReason::NoDeletion
            | PointInTimeReason::OldPoint => true,
            // The deletion that was found may be an earlier one, of other objects.
            PointInTimeReason::Incident { .. } | PointInTimeReason::BeforeGap => {
                let plan = &proposal.plan;
                let has_work = plan.write_count() > 0 || plan.has_missing_objects();
                !has_work || !plan.missing_namespaces(&self.filter.namespaces).is_empty()
            }
            PointInTimeReason::BeforeChange { .. }
            | PointInTimeReason::NoChange { .. }
            | PointInTimeReason::Explicit
            | PointInTimeReason::ExplicitRange => false,
        }
    }

    /// Plans with a new runner, because the cluster may have changed during a wait.
    async fn plan(
        &self,
        is_fresh: bool,
    ) -> Result<(UndeleteRunner<'a>, UndeleteProposal), OperationError> {
        let (flags, session) = (self.flags, self.session);
        let options = PlannerOptions {
            overwrite: flags.overwrite,
            is_fresh_snapshot: is_fresh,
            allow_other_cluster: flags.other_cluster,
            is_search: flags.is_search(),
            now: time::now(),
        };
        let mut runner = UndeleteRunner::connect(
            self.cluster,
            options,
            session.options.verbose,
            self.progress,
        )
        .await?;
        if is_fresh {
            session.create_fresh_point_for_event(self.event).await?;
        }
        let reader = ObjectReader {
            wanted: self.filter,
            can_suggest_fresh: !is_fresh,
            before: None,
            aws: self
                .aws
                .map(|aws| aws.snapshot_access(session.run_context())),
        };
        let proposal = Box::pin(self.read_and_plan(&mut runner, &reader)).await?;
        Ok((runner, proposal))
    }

    /// Builds the plan for the requested point in time or time range, or else searches the history
    /// for one.
    async fn read_and_plan(
        &self,
        runner: &mut UndeleteRunner<'_>,
        reader: &ObjectReader<'_>,
    ) -> Result<UndeleteProposal, OperationError> {
        let (from, session) = (&self.flags.from, self.session);
        let (request, period) = (self.request.clone(), self.period);
        let file = session
            .open_database(from.db.clone().map(DatabaseInput::from))
            .await?;
        let earlier = session
            .open_earlier_database(from.earlier.path.as_deref(), file.as_ref())
            .await?;
        let file = verify_checksum(file).await?;
        let earlier = verify_checksum(earlier).await?;
        if !self.flags.is_search() && request.as_of.is_none() && period.is_none() {
            let read = reader.read(file, request.from, |_| true).await?;
            return Ok(runner.plan(read).await?);
        }
        let histories = reader.open_history(file, earlier, request.from).await?;
        let proposal = match (request.as_of, period) {
            (Some(moment), _) => runner.plan(histories.read_at(moment).await?).await?,
            (None, Some(period)) => plan_range_revert(histories, runner, period).await?,
            (None, None) => search(histories, runner, time::now()).await?,
        };
        Ok(proposal)
    }
}

/// Says why there is no newer state than the proposal's, and how to restore that one.
fn refuse_older_state(proposal: &UndeleteProposal, error: &OperationError) -> Refusal {
    let mut reason: Text = text![
        "the latest changes cannot be read, because ",
        &error.message
    ];
    if proposal.plan.write_count() > 0
        && let Some((time, flags)) = flags_for_state(proposal)
    {
        reason.push(text![
            ". To restore the objects as they were at ",
            time_with_age(time, time::now()),
            ", without later changes, ",
            Remedy::Again(flags)
        ]);
    }
    Refusal::new(RefusalKind::NotConfirmed, reason)
}

/// Returns the database after verifying its checksum.
async fn verify_checksum(
    file: Option<OpenedDatabase>,
) -> Result<Option<OpenedDatabase>, OperationError> {
    let Some(file) = file else {
        return Ok(None);
    };
    let checked = run_blocking(|| file.verify_checksum())
        .await
        .map_err(ObjectsError::from)?;
    checked.map(Some).map_err(OperationError::invalid)
}
