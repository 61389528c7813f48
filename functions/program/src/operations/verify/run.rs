//! Observe, plan, execute, report.

use etcd_backup_core::contract::error::FailureKind;
use etcd_backup_core::contract::notification::DetailType;
use etcd_backup_core::contract::warning::Warning;
use etcd_backup_core::model::ec2::ids::EtcdClusterId;
use etcd_backup_core::model::point::replaced_data::Replacement;
use etcd_backup_core::model::snapshot::Snapshot;
use etcd_backup_core::verify::{
    self, Answer, Examination, ExaminationOutcome, Examinations, KnownPoints, Observed, Request,
    ToObserve, VerifyPlan, VerifyReport,
};
use serde_json::{Value, json};
use tokio::time::timeout_at;
use tracing::info;

use super::{Verify, examine, failed, log, marks, metrics};
use crate::aws::events::MOST_DETAIL;
use crate::aws::failure::Failure;
use crate::aws::fit::fit;
use crate::aws::links::Docs;
use crate::aws::time;
use crate::operations::sink::Progress;
use crate::operations::{Done, Run, Stopped};

/// One run.
pub(super) struct Running<'a> {
    pub(super) verify: &'a Verify,
    pub(super) run: Run<'a>,
}

impl Running<'_> {
    /// A run fails if it could not examine a snapshot that it should have, so that Lambda's retry,
    /// the alarm and the failure destination work. Everything else has been examined by then. A
    /// corrupt snapshot is a result, and no failure.
    pub(super) async fn answer(&self, request: &Request) -> Result<Answer, Stopped> {
        self.run.sink.progress(Progress::LISTING);
        let settings = &self.verify.config.settings;
        let observed = self.observe_for(request).await.map_err(|why| {
            let then = if why.is_passing() {
                "; try again, or leave it to the next sweep"
            } else {
                ""
            };
            failed(format!("nothing was examined: {why}{then}"))
        })?;
        match verify::plan(&observed, request, settings, time::now()) {
            Ok(VerifyPlan::Examine(mut plan)) => {
                match self.examine(&mut plan, &observed).await.0 {
                    VerifyReport {
                        failure: None,
                        answer,
                        ..
                    } => Ok(answer),
                    VerifyReport {
                        failure: Some(why),
                        answer,
                        ..
                    } => Err(Stopped::failed(FailureKind::VerifyIncomplete, why)
                        .after(Done::Verify(answer))),
                }
            }
            Ok(VerifyPlan::Nothing(why)) => {
                info!("Nothing to do: {why}");
                Ok(Answer::nothing(why))
            }
            Err(refusal) => Err(Stopped::from(match request {
                Request::Point { etcd_cluster, .. } => {
                    let until = self.run.deadline.stop_waiting;
                    Box::pin(self.verify.ec2.or_instead(refusal, etcd_cluster, until)).await
                }
                Request::Snapshot { .. } | Request::Sweep => refusal,
            })),
        }
    }

    async fn observe_for(&self, request: &Request) -> Result<Observed, Failure> {
        let observed = self
            .observe(&request.to_observe(&self.verify.config.settings))
            .await?;
        match request.to_observe_around(&observed) {
            ToObserve::Nothing => Ok(observed),
            around => Ok(observed.and(self.observe(&around).await?)),
        }
    }

    /// Lists the snapshots that the request needs. It stops waiting for EC2 shortly before the
    /// deadline.
    pub(super) async fn observe(&self, look: &ToObserve) -> Result<Observed, Failure> {
        let observed = timeout_at(self.run.deadline.stop_waiting, self.list(look)).await;
        let (snapshots, unreadable) =
            observed.unwrap_or_else(|_| Err(Failure::no_answer("DescribeSnapshots")))?;
        Ok(Observed {
            snapshots,
            unreadable,
        })
    }

    async fn list(&self, look: &ToObserve) -> Result<(Vec<Snapshot>, Vec<Warning>), Failure> {
        let ec2 = &self.verify.ec2;
        let permit = ec2.permit().await;
        match look {
            ToObserve::Nothing => Ok((Vec::new(), Vec::new())),
            ToObserve::Snapshots(ids) => ec2.account_snapshots(ids, &permit).await,
            ToObserve::Marked(scope) => ec2.marked_snapshots(scope, &permit).await,
        }
    }

    /// Examines one recovery point after the other. It sends a point's notification before it
    /// writes the verdicts into the tags, so that a run that is killed announces the point twice
    /// rather than never. A snapshot that may have ended an earlier run is examined by itself, so
    /// that it cannot delay the notification of another one.
    pub(super) async fn examine(
        &self,
        plan: &mut Examinations,
        observed: &Observed,
    ) -> (VerifyReport, Vec<ExaminationOutcome>) {
        let mut known = KnownPoints::of(observed, &plan.list);
        let (mut outcomes, mut warnings) = (Vec::new(), Vec::new());
        let together =
            |a: &Examination, b: &Examination| !(a.again || b.again) && a.is_of_the_point_of(b);
        for list in plan.list.chunk_by_mut(together) {
            let begun = outcomes.len();
            examine::each(self.verify, list, plan.is_sweep, self.run, &mut outcomes).await;
            let found = &mut outcomes[begun..];
            let point = Examinations {
                list: list.to_vec(),
                is_sweep: plan.is_sweep,
                warnings: Vec::new(),
            };
            let replaced = known.learn(list, found, time::now());
            warnings.extend(
                self.announce(&verify::report(&point, found), &replaced)
                    .await,
            );
            marks::verdicts(self.verify, list, found, self.run.deadline).await;
        }
        let mut report = verify::report(plan, &outcomes);
        for warning in warnings {
            report.answer.warn(warning);
        }
        log::warnings(&report.answer);
        (report, outcomes)
    }

    /// Sends the metrics and the notifications of a point. A failure does not end the run, but
    /// becomes a warning.
    async fn announce(
        &self,
        report: &VerifyReport,
        replaced: &[(EtcdClusterId, Replacement)],
    ) -> Vec<Warning> {
        let mut warnings: Vec<Warning> =
            metrics::judged(&report.metrics, replaced.len(), self.run.sink)
                .err()
                .into_iter()
                .collect();
        let of_point = |point| Some((verify::detail_type(point)?, json!(point)));
        let mut events: Vec<(DetailType, Value)> =
            report.answer.points().iter().filter_map(of_point).collect();
        for (etcd_cluster, replacement) in replaced {
            warnings.push(replacement.warning(etcd_cluster));
            events.push((
                DetailType::DataReplaced,
                json!(replacement.notification(etcd_cluster)),
            ));
        }
        for (detail_type, detail) in events {
            let detail = fit(&Docs::from_env().linked(detail), MOST_DETAIL);
            warnings.extend(
                self.verify
                    .events
                    .publish(detail_type, &detail, self.run.deadline.left())
                    .await
                    .err(),
            );
        }
        warnings
    }
}
