//! Builds a recovery plan. The only resources that it creates are temporary snapshots.

use std::cell::Cell;
use std::time::Duration;

use etcd_backup_contract::advice::{Remedy, Step, Text, field_error};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::status::Need;
use etcd_backup_contract::{field, printable, restore, text};
use etcd_backup_core::model::ec2::ids::Cluster;
use etcd_backup_core::recover::function::{
    CachedReads, PlanConfirmation, RecoverEventOptions, timeout_refusal,
};
use etcd_backup_core::recover::{
    self, ObservedCluster, Outcome, RecoveryAction, RecoveryJob, RecoverySettings, Response,
    UnverifiedSurvivors, Way,
};
use tokio::time::{Instant, timeout_at};

use super::clients::RecoverService;
use super::request::build_event;
use crate::recover::error::RecoveryStartError;
use crate::recover::propose::SurvivorReadLimit;
use crate::recover::recovery::RecoveryRunner;
use crate::restore::RestoreService;
use crate::{Operation, OperationError, RunContext};

/// How long one invocation waits for temporary snapshots. Short, because an operator is waiting for
/// the response.
const TEMP_SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(20);

impl RecoverService {
    pub(super) async fn plan(
        &self,
        args: &RecoverEventOptions,
        run: RunContext<'_>,
    ) -> Result<Response, OperationError> {
        let cluster = match &args.cluster {
            Some(cluster) => cluster.clone(),
            None => self.infer_cluster(args, run).await?,
        };
        let direction = args.request.direction();
        // Look for a running replacement first, because a plan's snapshots would delay its checks.
        if args.replacement.is_some()
            && !args.request.dry_run
            && let Some(running) = self
                .find_running_execution(&args.flags(&cluster), None, run)
                .await
        {
            return running;
        }
        let mut recovery = self.new_recovery(&cluster, args, run).await;
        let planned = timeout_at(
            run.deadline.stop_starting,
            Box::pin(recovery.plan(args, run)),
        )
        .await;
        let mut response = match planned {
            Ok(Ok(response)) => response,
            Ok(Err(start_error)) if recovery.is_cluster_missing(&start_error) => {
                let list = self.list_latest_points(Some(&cluster), run).await?;
                recovery.no_such_cluster(direction, list).into_result()?
            }
            Ok(Err(start_error)) => start_error.into_result()?,
            Err(_) => {
                let refusal = timeout_refusal(&args.command(&cluster));
                match &args.replacement {
                    Some(request) => recovery
                        .refuse_replacement(request, refusal)
                        .into_result()?,
                    None => recover::refused_response(&cluster, direction, vec![refusal]),
                }
            }
        };
        if args.replacement.is_some() {
            return Ok(response);
        }
        if !args.request.dry_run {
            let flags = args.flags(&cluster);
            if let Some(running) = self
                .find_running_execution(&flags, response.id.as_deref(), run)
                .await
            {
                return running;
            }
            recovery.clean_up_temp_snapshots(&mut response).await;
        }
        response.probes = recovery
            .survivor_temp_snapshots()
            .iter()
            .chain(&recover::replacement::all_temp_snapshots(
                &recovery.observed,
            ))
            .map(ToString::to_string)
            .collect();
        Ok(response)
    }

    async fn infer_cluster(
        &self,
        args: &RecoverEventOptions,
        run: RunContext<'_>,
    ) -> Result<Cluster, OperationError> {
        let in_scope = &self.config.restore.shared.clusters;
        let list = self.list_latest_points(None, run).await?;
        let mut reason = match &list.clusters()[..] {
            [only] => return in_scope.resolve(only).map_err(OperationError::invalid),
            [] => text![
                "is missing, and this account and region have no etcd volumes or recovery points"
            ],
            several => format!("is missing; specify one of {}", printable::list(several)).into(),
        };
        if let Some(lost) = list.etcd_clusters.first()
            && matches!(
                lost.need,
                Need::FinishRestore | Need::Restore | Need::Outage
            )
            && let Ok(cluster) = in_scope.resolve(&lost.cluster)
        {
            let request = Text::from(args.command(&cluster));
            reason.push(text![". ", lost.headline(), " For that cluster, ", request]);
        }
        Err(OperationError::invalid(field_error(
            field!(recover.cluster),
            reason,
        )))
    }

    /// Lists the latest recovery points, in the same way as the `plan` function.
    async fn list_latest_points(
        &self,
        cluster: Option<&Cluster>,
        run: RunContext<'_>,
    ) -> Result<restore::ListResult, OperationError> {
        let event = restore::Event {
            mode: Some(restore::Mode::List),
            cluster: cluster.map(ToString::to_string),
            limit: Some(1),
            ..restore::Event::default()
        };
        let lister = RestoreService::new(self.config.restore.clone(), &self.sdk);
        match lister.respond(event, run).await? {
            restore::Response::List(list) => Ok(list),
            restore::Response::Restore(_) => unreachable!("`list` mode should return a list"),
        }
    }
}

impl RecoveryRunner<'_> {
    async fn plan(
        &mut self,
        args: &RecoverEventOptions,
        run: RunContext<'_>,
    ) -> Result<Response, RecoveryStartError> {
        let flags = args.flags(&self.observed.cluster);
        if let Some(request) = &args.replacement {
            return Box::pin(self.offer_replacement(request, flags, run)).await;
        }
        let limit = SurvivorReadLimit::Lambda(&flags);
        let mut proposal = self.propose(&args.request, limit).await?;
        if args.request.dry_run {
            return Ok(proposal.response);
        }
        if let Some(unassessed) = &proposal.unverified {
            let until = Instant::now() + TEMP_SNAPSHOT_TIMEOUT.min(run.deadline.remaining() / 3);
            self.snapshot_survivors_until(until, unassessed).await?;
            proposal = self.propose(&args.request, limit).await?;
        }
        let confirmation =
            PlanConfirmation::for_proposal(&proposal, &self.observed, flags, self.generate_id());
        Ok(Response {
            apply: Some(build_event(
                &confirmation,
                &CachedReads::for_plan(&self.observed),
                None,
            )),
            ..proposal.response
        })
    }

    /// Takes temporary snapshots of the survivors. Responds with `waiting` if any is still pending
    /// at the deadline.
    async fn snapshot_survivors_until(
        &mut self,
        until: Instant,
        unassessed: &UnverifiedSurvivors,
    ) -> Result<(), RecoveryStartError> {
        let is_pending = Cell::new(false);
        let decide =
            |observed: &ObservedCluster, job: &RecoveryJob, settings: &RecoverySettings, now| {
                let mut next =
                    recover::await_survivor_snapshots(unassessed, observed, job, settings, now);
                if Instant::now() >= until
                    && let RecoveryAction::Wait { reason, help } = next.action
                {
                    is_pending.set(true);
                    next.action = RecoveryAction::Stop {
                        reason: reason.and(help),
                        temp_snapshots: Vec::new(),
                    };
                }
                next
            };
        let mut job = self.survivor_snapshot_job();
        unassessed.resume_wait(&mut job, &self.observed);
        let Err(reason) = self.snapshot_survivors_with(&decide, job, &drop).await else {
            return Ok(());
        };
        if !is_pending.get() {
            let reason = text![
                reason,
                ". To keep waiting for the temporary snapshots, ",
                Remedy::again()
            ];
            return Err(self.refuse(
                Way::Forward,
                Refusal::new(RefusalKind::SnapshotNotCompleted, reason),
            ));
        }
        Err(Response {
            next_steps: [Step::new(reason)].into_iter().collect(),
            ..recover::empty_response(Outcome::Waiting, &self.observed.cluster, Way::Forward)
        }
        .into())
    }

    /// Deletes expired temporary snapshots, and those whose contents or failure caused a refusal.
    /// Otherwise new plans would reuse them and be refused, even after the operator fixes the
    /// problem.
    async fn clean_up_temp_snapshots(&mut self, response: &mut Response) {
        let were_inspected = !self.observed.last_writes.is_empty();
        let caused_refusal = response.is_refused_for(RefusalKind::NothingLost)
            || response.is_refused_for(RefusalKind::WritesAtRisk);
        let mut stale = if were_inspected && caused_refusal {
            self.survivor_temp_snapshots()
        } else {
            recover::expired_temp_snapshots(&self.observed, self.ec2.now())
        };
        if response.is_refused_for(RefusalKind::SnapshotNotCompleted) {
            stale.extend(recover::failed_temp_snapshots(&self.observed));
            stale.sort();
            stale.dedup();
        }
        response
            .warnings
            .extend(self.delete_unused_temp_snapshots(&stale).await);
    }
}
