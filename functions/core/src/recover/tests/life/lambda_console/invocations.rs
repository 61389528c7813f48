//! Invokes `plan`, `restore` and `verify`, and returns what the Lambda console would show.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::restore::{Event, ListResult, Response, RestoreResult};
use etcd_backup_contract::status::EtcdClusterStatus;
use etcd_backup_contract::summary::Summary;

use crate::model::ec2::scope::ClusterSet;
use crate::model::inventory::list::{ListOptions, list_points};
use crate::model::inventory::listing::Ec2Listing;
use crate::model::restore_tags::id::RestoreId;
use crate::recover::tests::life::ClusterLifecycle;
use crate::recover::tests::life::functions::settings;
use crate::recover::tests::operator;
use crate::restore::{self, JointOperation, Refusal};
use crate::summary;
use crate::verify::{self, VerifyPolicy, VerifyRequest};

pub(in crate::recover::tests::life) struct Reply {
    pub summary: Summary,
    /// The result of a plan or an apply.
    pub result: Option<RestoreResult>,
    pub suggestion: Option<Text>,
}

impl ClusterLifecycle {
    pub(in crate::recover::tests::life) fn invoke_restore(
        &mut self,
        event: &Event,
    ) -> Result<Reply, Refusal> {
        let now = self.sim.now;
        let operation =
            JointOperation::from_event(event, &ClusterSet::ALL, &RestoreId::new(now, 0));
        let result = match operation.expect("a suggested event should be valid") {
            JointOperation::List(request) => {
                let statuses = self.list_statuses(&request.scope);
                return Ok(self.list(self.listing(), statuses, &request, event));
            }
            JointOperation::Plan(parts) => {
                let plans = self.plan_parts(&parts)?;
                let volumes = &self.sim.aws.volumes;
                let results = plans.iter().map(|plan| restore::report_plan(plan, volumes));
                restore::join_plans(&Vec::from_iter(&plans), results.collect())
            }
            JointOperation::Apply(parts) => {
                let plans = self.plan_parts(&parts)?.into_iter();
                let checked =
                    plans.map(|plan| Refusal::combine(&plan.refusals).map_or(Ok(plan), Err));
                let plans = restore::accept_all(&parts, checked.collect())?;
                let progress: Vec<_> = plans.iter().map(|plan| self.apply(plan)).collect();
                let applied: Vec<_> = plans.iter().zip(&progress).collect();
                restore::join_applies(&parts, restore::report_applied_parts(&applied))
            }
            JointOperation::Undo(parts) => match &parts[..] {
                [part] => self.undo(&part.request)?,
                _ => panic!("only the end-to-end tests should undo a joint restore"),
            },
        };
        let response = Response::Restore(Box::new(result.clone()));
        Ok(Reply {
            summary: summary::rules::summarize_and_check(&response, event, now),
            suggestion: result.suggestion.clone(),
            result: Some(result),
        })
    }

    pub(in crate::recover::tests::life) fn list(
        &self,
        listing: Ec2Listing,
        etcd_clusters: Vec<EtcdClusterStatus>,
        request: &restore::ListRequest,
        event: &Event,
    ) -> Reply {
        let now = self.sim.now;
        let options = ListOptions {
            scope: &request.scope,
            limit: request.limit,
            max_skew: settings().max_skew,
        };
        let suggestion = restore::suggest_restore(
            &listing,
            &etcd_clusters,
            request,
            restore::RegionZones {
                region: self.region,
                zones: &[],
            },
            &operator::settings().restore,
            now,
        );
        let mut list = ListResult {
            etcd_clusters,
            ..list_points(listing, options, now)
        };
        if let Some(suggestion) = suggestion {
            suggestion.add_to(&mut list);
        }
        Reply {
            suggestion: list.suggestion.clone(),
            summary: summary::rules::summarize_and_check(&Response::List(list), event, now),
            result: None,
        }
    }

    pub(in crate::recover::tests::life) fn invoke_verify(
        &mut self,
        event: &verify::Event,
    ) -> Result<Reply, Refusal> {
        let mut own = event.clone();
        own.source_region
            .take_if(|region| Some(region.as_str()) == self.region);
        let request = VerifyRequest::from_event(&own, &ClusterSet::ALL, self.sim.now)
            .expect("a suggested event should be valid");
        let response = self
            .write_verdicts(&request, VerifyPolicy::Off)
            .map_err(Refusal::invalid)?
            .response;
        Ok(Reply {
            summary: summary::verify::summarize(&response, event.plan.as_deref()),
            suggestion: None,
            result: None,
        })
    }
}
