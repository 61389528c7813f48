//! Invokes `plan`, `restore` and `verify`, and returns what the Lambda console would show.

use std::time::Duration;

use etcd_backup_contract::restore::{Event, ListResult, Response, RestoreResult};
use etcd_backup_contract::summary::Summary;

use crate::model::ec2::scope::ClusterSet;
use crate::model::inventory::list::{ListOptions, list_points};
use crate::model::restore_tags::id::RestoreId;
use crate::recover::tests::life::functions::settings;
use crate::recover::tests::life::{ClusterLifecycle, visible_findings};
use crate::recover::tests::operator;
use crate::restore::{self, ApplyProgress, Refusal, RestoreOperation};
use crate::verify::{self, InspectionOutcome, VerifyPolicy, VerifyRequest};
use crate::{status, summary};

pub(in crate::recover::tests::life) struct Reply {
    pub summary: Summary,
    /// The result of a plan or an apply.
    pub result: Option<RestoreResult>,
}

impl ClusterLifecycle {
    pub(super) fn invoke_restore(&mut self, event: &Event) -> Result<Reply, Refusal> {
        let now = self.sim.now;
        let operation =
            RestoreOperation::from_event(event.clone(), &ClusterSet::All, RestoreId::new(now, 0));
        let observed = self.observed_by_restore();
        let plan = |request| restore::plan(&observed, &request, &operator::settings().restore, now);
        let result = match operation.expect("a suggested event should be valid") {
            RestoreOperation::List(request) => {
                let response = Response::List(self.list(&request));
                return Ok(Reply {
                    summary: summary::restore::summarize(&response, event, now),
                    result: None,
                });
            }
            RestoreOperation::Plan(request) => {
                restore::report_plan(&plan(request)?, &observed.volumes)
            }
            RestoreOperation::Apply(request) => {
                let plan = plan(request)?;
                if let Some(refusal) = Refusal::combine(&plan.refusals) {
                    return Err(refusal);
                }
                self.apply(&plan);
                restore::report_applied(&plan, &ApplyProgress::default())
            }
            RestoreOperation::Undo(_) => unreachable!("no summary suggests an undo"),
        };
        let response = Response::Restore(Box::new(result.clone()));
        Ok(Reply {
            summary: summary::restore::summarize(&response, event, now),
            result: Some(result),
        })
    }

    fn list(&self, request: &restore::ListRequest) -> ListResult {
        let scope = &request.scope;
        let (listing, now) = (self.listing(), self.sim.now);
        let options = ListOptions {
            scope,
            limit: request.limit,
            max_skew: settings().max_skew,
        };
        let etcd_clusters = status::list_statuses(&listing, scope, self.period, now);
        ListResult {
            suggestion: restore::suggest_restore(
                &listing,
                &etcd_clusters,
                request,
                restore::RegionZones {
                    region: None,
                    zones: &[],
                },
                &operator::settings().restore,
                now,
            ),
            etcd_clusters,
            ..list_points(listing, options, now)
        }
    }

    pub(super) fn invoke_verify(&mut self, event: &verify::Event) -> Result<Reply, Refusal> {
        let request = VerifyRequest::from_event(event, &ClusterSet::All, self.sim.now)
            .expect("a suggested event should be valid");
        let plan = self
            .write_verdicts(&request, VerifyPolicy::Off)
            .map_err(Refusal::invalid)?;
        let mut outcomes = Vec::new();
        for inspection in &plan.list {
            outcomes.push(InspectionOutcome::Inspected {
                findings: Box::new(visible_findings(
                    &self.sim.snapshot_contents[&inspection.snapshot],
                )),
                blocks_read: 0,
                duration: Duration::ZERO,
                tag_error: None,
            });
        }
        let response = verify::report(&plan, &outcomes).response;
        Ok(Reply {
            summary: summary::verify::summarize(&response, event.plan.as_deref()),
            result: None,
        })
    }
}
