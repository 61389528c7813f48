//! Observe, plan, execute, report.

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::contract::export::{Answer, Event};
use etcd_backup_core::contract::nothing::NothingResult;
use etcd_backup_core::contract::warning::{Warning, WarningType};
use etcd_backup_core::export::{self, Request};
use etcd_backup_core::model::inventory::uncounted::Existing;
use etcd_backup_core::model::reading::Observed;
use etcd_backup_core::model::reading::WhichSnapshot;
use tokio::join;
use tokio::time::timeout_at;

use super::error::ExportError;
use super::{Export, watch};
use crate::aws::clients::SdkConfig;
use crate::aws::config::ExportConfig;
use crate::aws::ebs::Ebs;
use crate::aws::ec2::Ec2;
use crate::aws::s3::S3;
use crate::aws::time;
use crate::operations::sink::Progress;
use crate::operations::{Operation, Run, Stopped};

impl Operation for Export {
    type Config = ExportConfig;
    type Event = Event;
    type Request = Request;
    type Answer = Answer;

    fn new(config: ExportConfig, sdk: &SdkConfig) -> Self {
        let ec2 = Ec2::new(sdk, config.shared.concurrency);
        let s3 = S3::new(sdk, config.region.clone(), config.kms_key.clone());
        Self {
            config,
            ec2,
            ebs: Ebs::new(sdk),
            s3,
        }
    }

    fn accept(&self, event: Event, _: Run<'_>) -> Result<Request, Text> {
        Request::accept(&event, &self.config.settings.clusters)
    }

    /// Most calls have their own time-out, but no deadline. A call that hangs near the end must not
    /// keep the run from reporting it.
    async fn run(&self, request: Request, run: Run<'_>) -> Result<Answer, Stopped> {
        let answer = timeout_at(
            run.deadline.end,
            Box::pin(self.without_limit(&request, run)),
        )
        .await;
        answer.unwrap_or_else(|_| {
            Err(ExportError::Unknown("AWS did not respond before the deadline".to_owned()).into())
        })
    }
}

impl Export {
    async fn without_limit(&self, request: &Request, run: Run<'_>) -> Result<Answer, Stopped> {
        let deadline = run.deadline;
        run.sink.progress(match request {
            Request::Restore(_) | Request::Apply(..) => {
                Progress::Doing("Reading the whole backup, to check it")
            }
            _ => Progress::LISTING,
        });
        let observed = timeout_at(deadline.stop_waiting, self.observe(request)).await;
        let observed = observed.unwrap_or_else(|_| {
            Err(ExportError::Failed(
                "EC2 did not respond before the deadline".to_owned(),
            ))
        })?;
        match request {
            Request::Export(request) => Ok(Answer::Export(Box::new(
                self.export(&observed, request, run).await?,
            ))),
            Request::Verified(etcd_cluster, slot) => Ok(self
                .export_verified(&observed, (etcd_cluster, *slot), run)
                .await?),
            Request::List(scope, limit) => {
                let (stores, snapshots) = join!(
                    self.stores(&observed, scope),
                    Box::pin(self.ec2.etcd_snapshots())
                );
                let mut listed = export::list(&observed, &stores, scope, *limit, time::now());
                listed.warnings.extend(match snapshots {
                    Ok((snapshots, _)) => Existing::of(&snapshots)
                        .warnings(scope, &observed.points().keys().collect()),
                    Err(failure) => vec![Warning::new(
                        WarningType::AnswerIncomplete,
                        format!("snapshots that do not count are not named: {failure}"),
                    )],
                });
                Ok(Answer::List(listed))
            }
            Request::Restore(request) => Ok(Answer::Restore(Box::new(
                self.plan_restore(request, None, deadline)
                    .await?
                    .0
                    .answer(None),
            ))),
            Request::Apply(request, plan) => Ok(Answer::Restore(Box::new(
                self.command(request, plan, deadline).await?,
            ))),
            Request::Watch(time) => watch::watch(self, &observed, *time, run)
                .await
                .map(Answer::Watch),
            Request::Other(why) => Ok(Answer::Nothing(NothingResult::new(why.clone()))),
        }
    }

    async fn observe(&self, request: &Request) -> Result<Observed, ExportError> {
        let ec2 = &self.ec2;
        let named = match request {
            Request::Export(export::ExportRequest {
                which: WhichSnapshot::Snapshot(id),
                ..
            }) => Some(id),
            _ => None,
        };
        let permit = ec2.permit().await;
        let (snapshots, unreadable) = match (named, request.scope(&self.config.settings)) {
            (Some(id), _) => ec2.account_snapshot(id, &permit).await?,
            (None, Some(scope)) => ec2.marked_snapshots(&scope, &permit).await?,
            (None, None) => return Ok(Observed::default()),
        };
        Ok(Observed {
            snapshots,
            unreadable,
        })
    }
}
