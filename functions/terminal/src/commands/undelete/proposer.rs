//! Chooses what `undelete` reads. Unless the user names the data, that is the history up to a point
//! that is taken now, because an older state may have a password that has since been rotated.

use etcd_backup_contract::advice::{Remedy, enabled_flag};
use etcd_backup_contract::error::{FailureKind, RefusalKind};
use etcd_backup_contract::fields::flag;
use etcd_backup_contract::objects::{Event, Mode};
use etcd_backup_contract::text;
use etcd_backup_core::objects::ObjectsRequest;
use etcd_backup_kubernetes::ObjectFilter;
use etcd_backup_kubernetes::undelete::PlannerOptions;
use etcd_backup_operations::aws::time;
use etcd_backup_operations::blocks::run_blocking;
use etcd_backup_operations::objects::{
    DatabaseInput, HistoryRange, ObjectReader, ObjectsError, ObjectsService, OpenedDatabase,
};
use etcd_backup_operations::{OperationError, OperationErrorKind, Sink};
use jiff::Timestamp;

use super::UndeleteCommand;
use crate::kubernetes::ClusterClient;
use crate::session::CliSession;
use crate::workflows::undelete::{UndeleteProposal, UndeleteRunner, plan_range_revert, search};

/// A proposal, and the runner that has planned it.
pub(super) type Planned<'a> = (UndeleteRunner<'a>, UndeleteProposal);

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
    /// Plans the command. The inner error says why a fresh point could not be created or read.
    pub(super) async fn propose(
        &self,
    ) -> Result<Result<Planned<'a>, OperationError>, OperationError> {
        if !self.flags.creates_point() {
            return self.plan(None).await.map(Ok);
        }
        Box::pin(self.check_before_snapshot()).await?;
        let point = match self.session.create_fresh_point_for_event(self.event).await {
            Ok(point) => point,
            Err(cause) => return Ok(Err(cause)),
        };
        match self.plan(Some(point)).await {
            Err(error)
                if error.cause != OperationErrorKind::Failed(FailureKind::ObjectsNotRead) =>
            {
                Err(error)
            }
            planned => Ok(planned),
        }
    }

    /// Refuses a run for the wrong cluster, or without permissions. This reads only the latest
    /// point, because etcd may purge the WAL with the deletion while a day of history is read.
    async fn check_before_snapshot(&self) -> Result<(), ObjectsError> {
        let mut runner = self.connect(None).await?;
        if self.flags.fresh {
            return Ok(());
        }
        let reader = self.reader(None);
        match reader
            .read(None, self.request.from.clone(), Mode::Get)
            .await
        {
            Ok(latest) => runner.check_against(latest).await.map_err(offer_fresh),
            Err(ObjectsError::Refused(refusal))
                if refusal.kind == RefusalKind::NoSuchRecoveryPoint =>
            {
                Ok(())
            }
            Err(error) => Err(error),
        }
    }

    /// Plans with a new runner, because the cluster may have changed during a wait.
    pub(super) async fn plan(
        &self,
        fresh_point: Option<Timestamp>,
    ) -> Result<Planned<'a>, OperationError> {
        let mut runner = self.connect(fresh_point).await?;
        let reader = self.reader(fresh_point);
        let proposal = Box::pin(self.read_and_plan(&mut runner, &reader)).await?;
        Ok((runner, proposal))
    }

    /// Whether the history shows no change to the selection after `revision` and up to `time`. A
    /// history that cannot be read shows nothing.
    pub(super) async fn is_unchanged_between(&self, revision: i64, time: Timestamp) -> bool {
        let reader = self.reader(None);
        let points = self.request.from.clone();
        let Ok(histories) = reader.open_history(None, None, points).await else {
            return false;
        };
        let is_unchanged = histories.is_unchanged_between(revision, time).await;
        is_unchanged.unwrap_or(false)
    }

    async fn connect(
        &self,
        fresh_point: Option<Timestamp>,
    ) -> Result<UndeleteRunner<'a>, ObjectsError> {
        let options = PlannerOptions {
            overwrite: self.flags.overwrite,
            is_fresh_snapshot: fresh_point.is_some(),
            allow_other_cluster: self.flags.other_cluster,
            is_search: self.flags.is_search(),
            now: time::now(),
        };
        let lists_churn = self.session.options.verbose;
        UndeleteRunner::connect(self.cluster, options, lists_churn, self.progress).await
    }

    fn reader(&self, fresh_point: Option<Timestamp>) -> ObjectReader<'_> {
        let run = self.session.run_context();
        ObjectReader {
            wanted: self.filter,
            can_suggest_fresh: fresh_point.is_none(),
            fresh_point,
            before: None,
            aws: self.aws.map(|aws| aws.snapshot_access(run)),
        }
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
            let read = reader.read(file, request.from, Mode::Get).await?;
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

/// Adds the way past a check of the latest point, which may be from before a restore.
fn offer_fresh(error: ObjectsError) -> ObjectsError {
    let ObjectsError::Refused(refusal) = error else {
        return error;
    };
    let again = Remedy::Again(enabled_flag(flag::FRESH));
    let offer = text![
        "To create a recovery point, and check that instead, ",
        again
    ];
    refusal.and(Some(offer)).into()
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
