//! Observe, plan, execute, report.

use etcd_backup_core::backup::Observed;
use etcd_backup_core::contract::advice::{Text, about};
use etcd_backup_core::contract::error::FailureKind;
use etcd_backup_core::contract::metric::Metric;
use etcd_backup_core::contract::notification::DetailType;
use etcd_backup_core::contract::restore::Answer;
use etcd_backup_core::model::ec2::ids::VolumeId;
use etcd_backup_core::model::ec2::scope::Scope;
use etcd_backup_core::model::ec2::volume::Volume;
use etcd_backup_core::model::inventory::list::list;
use etcd_backup_core::model::restore_marks::id::RestoreId;
use etcd_backup_core::restore::{
    self, Event, ListResult, Mode, Outcome, Refusal, RefusalKind, Request, RestorePlan,
    RestoreRequest, RestoreResult, UndoPlan, UndoRequest, WhichSnapshots,
};
use etcd_backup_core::{field, status};
use serde_json::json;
use tokio::time::{sleep, timeout_at};

use super::error::unobserved;
use super::execute::{self, Pause};
use super::{log, observe};
use crate::aws::clients::SdkConfig;
use crate::aws::config::{Modes, RestoreConfig};
use crate::aws::ec2::Ec2;
use crate::aws::events::{Events, MOST_DETAIL};
use crate::aws::failure::Failure;
use crate::aws::fit::fit;
use crate::aws::links::Docs;
use crate::aws::time;
use crate::operations::sink::Progress;
use crate::operations::{Done, Operation, Run, Stopped};

/// The operation, ready for its requests.
pub(crate) struct Restore {
    pub(crate) config: RestoreConfig,
    ec2: Ec2,
    events: Events,
}

impl Operation for Restore {
    type Config = RestoreConfig;
    type Event = Event;
    type Request = Request;
    type Answer = Answer;

    fn new(config: RestoreConfig, sdk: &SdkConfig) -> Self {
        let ec2 = Ec2::new(sdk, config.shared.concurrency);
        let events = Events::new(sdk, config.shared.event_bus.clone());
        Self {
            config,
            ec2,
            events,
        }
    }

    fn accept(&self, event: Event, _: Run<'_>) -> Result<Request, Text> {
        if self.config.modes == Modes::ReadOnly
            && matches!(event.mode, Some(Mode::Apply | Mode::Undo))
        {
            return Err(about(
                field!(restore.mode),
                "the plan function changes nothing; send this to restore",
            ));
        }
        Request::accept(
            event,
            &self.config.shared.clusters,
            RestoreId::new(time::now(), fastrand::u32(..)),
        )
    }

    async fn run(&self, request: Request, run: Run<'_>) -> Result<Answer, Stopped> {
        let running = Running { restore: self, run };
        run.sink.progress(Progress::LISTING);
        let result = match &request {
            Request::List(scope, limit) => {
                return running.list(scope, *limit).await.map(Answer::List);
            }
            Request::Plan(request) => running.show(request).await,
            Request::Apply(request) => running.apply(request).await,
            Request::Undo(request) => running.undo(request).await,
        };
        result.map(|result| Answer::Restore(Box::new(result)))
    }
}

struct Running<'a> {
    restore: &'a Restore,
    run: Run<'a>,
}

impl Running<'_> {
    async fn list(&self, scope: &Scope, limit: usize) -> Result<ListResult, Stopped> {
        let (observed, has_volumes) = self
            .in_time(Box::pin(observe::for_list(&self.restore.ec2)))
            .await?;
        let (config, now) = (&self.restore.config, time::now());
        let etcd_clusters = if has_volumes {
            status::of_list(&observed, scope, config.period, now)
        } else {
            Vec::new()
        };
        let Observed {
            snapshots,
            volumes,
            unreadable,
            ..
        } = observed;
        let listed = list(
            (snapshots, &volumes, unreadable),
            scope,
            limit,
            config.settings.max_skew,
            now,
        );
        Ok(ListResult {
            etcd_clusters,
            ..listed
        })
    }

    async fn show(&self, request: &RestoreRequest) -> Result<RestoreResult, Stopped> {
        let (mut plan, observed) = self.plan(request).await?;
        match self.restore.config.modes {
            _ if !plan.only_waits_for_masters() => {}
            Modes::ReadOnly => plan.ask_restore(),
            Modes::All => {
                let denied = execute::denied(
                    &plan,
                    &observed.volumes,
                    &self.restore.ec2,
                    self.run.deadline,
                )
                .await;
                plan.warnings.extend(denied);
            }
        }
        Ok(restore::report_plan(&plan, &observed.volumes))
    }

    async fn plan(
        &self,
        request: &RestoreRequest,
    ) -> Result<(RestorePlan, restore::Observed), Stopped> {
        let settings = &self.restore.config.settings;
        let observed = self
            .in_time(Box::pin(observe::for_restore(
                &self.restore.ec2,
                request,
                settings,
            )))
            .await?;
        match restore::plan(&observed, request, settings, time::now()) {
            Ok(plan) => Ok((plan, observed)),
            Err(refusal) => Err(match &request.which {
                WhichSnapshots::Point { etcd_cluster, .. } => {
                    let until = self.run.deadline.stop_waiting;
                    Box::pin(self.restore.ec2.or_instead(refusal, etcd_cluster, until)).await
                }
                WhichSnapshots::Snapshot(..) | WhichSnapshots::Set(_) => refusal,
            }
            .into()),
        }
    }

    async fn apply(&self, request: &RestoreRequest) -> Result<RestoreResult, Stopped> {
        let (plan, observed) = self.plan(request).await?;
        if let Some(refusal) = Refusal::all(&plan.refusals) {
            return Err(refusal.into());
        }
        let (done, stopped) =
            execute::apply(&plan, observed.volumes, &self.restore.ec2, self.run).await;
        let result = match stopped {
            None => Ok(restore::report_applied(&plan, &done)),
            Some(why) => Err((why, restore::report_interrupted(&plan, &done))),
        };
        self.end(result).await
    }

    /// Plans an undo. If a restored volume is not listed, it counts as deleted only after EC2 had
    /// time to list it. Otherwise it could appear after the undo, and start its member with old
    /// data beside the others.
    async fn plan_undo(&self, request: &UndoRequest) -> Result<(UndoPlan, Vec<Volume>), Stopped> {
        let mut pause = Pause::for_volumes();
        loop {
            let observed = observe::for_undo(&self.restore.ec2, request).await?;
            let plan = restore::plan_undo(&observed, request).map_err(|refusals| {
                let nothing =
                    || Refusal::new(RefusalKind::NothingToUndo, "there is nothing to undo");
                Refusal::all(&refusals).unwrap_or_else(nothing)
            })?;
            let is_listed = |id: &VolumeId| observed.volumes.iter().any(|volume| volume.id == *id);
            if request.volumes.values().all(is_listed) || pause.is_over() {
                return Ok((plan, observed.volumes));
            }
            self.run
                .sink
                .progress(Progress::Waiting("EC2 does not list all restored volumes"));
            sleep(pause.next()).await;
        }
    }

    async fn undo(&self, request: &UndoRequest) -> Result<RestoreResult, Stopped> {
        let (plan, volumes) = self.in_time(Box::pin(self.plan_undo(request))).await?;
        let (done, stopped) = execute::undo(&plan, volumes, &self.restore.ec2, self.run).await;
        let result = match stopped {
            None => Ok(restore::report_undo(&plan, &done, false)),
            Some(why) => Err((why, restore::report_undo(&plan, &done, true))),
        };
        self.end(result).await
    }

    /// Writes the metrics and sends the notification. If one of them fails, the restore still
    /// succeeds.
    async fn end(
        &self,
        result: Result<RestoreResult, (Text, RestoreResult)>,
    ) -> Result<RestoreResult, Stopped> {
        let (metric, detail_type) = match &result {
            Err(_) => (Metric::RestoresInterrupted, None),
            Ok(result) if result.outcome == Outcome::Undone => {
                (Metric::RestoresUndone, Some(DetailType::RestoreUndone))
            }
            Ok(_) => (Metric::RestoresApplied, Some(DetailType::RestoreApplied)),
        };
        let written = self.run.sink.totals(&[(metric, 1.0)]);
        let mut warnings: Vec<_> = written.err().into_iter().collect();
        match result {
            Ok(mut result) => {
                if let Some(detail_type) = detail_type {
                    let detail = fit(&Docs::from_env().linked(json!(result)), MOST_DETAIL);
                    let published = self
                        .restore
                        .events
                        .publish(detail_type, &detail, self.run.deadline.left())
                        .await;
                    warnings.extend(published.err());
                }
                result.warnings.extend(warnings);
                log::result(&result);
                Ok(result)
            }
            Err((why, mut result)) => {
                result.warnings.extend(warnings);
                log::result(&result);
                Err(Stopped::failed(FailureKind::RestoreInterrupted, why)
                    .after(Done::Restore(result)))
            }
        }
    }

    /// Stops waiting at the deadline. It is only used for calls that change nothing.
    async fn in_time<T>(
        &self,
        look: impl Future<Output = Result<T, Stopped>>,
    ) -> Result<T, Stopped> {
        let looked = timeout_at(self.run.deadline.stop_waiting, look).await;
        looked.unwrap_or_else(|_| Err(unobserved(Failure::no_answer("EC2"))))
    }
}
