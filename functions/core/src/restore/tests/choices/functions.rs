//! Runs the planners as the functions do, and checks every event that they return.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use etcd_backup_contract::advice::{Request, Steps, Text};
use etcd_backup_contract::restore::{Event, ListResult, Response, RestoreResult};
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::warning::Warning;

use super::account::{Account, REGION, hourly, now};
use crate::backup::BackupRunRequest;
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::tags;
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::inventory::list::{ListOptions, list_points};
use crate::model::inventory::listing::Ec2Listing;
use crate::model::restore_tags::id::RestoreId;
use crate::model::settings::{ForeignSnapshots, RestoreSettings};
use crate::restore::tests::fixtures::{self, volume_id};
use crate::restore::{
    self, ApplyProgress, EventPart, JointOperation, ListRequest, Refusal, RegionZones,
    RestoreObservation, RestorePlan, RestoreRequest,
};
use crate::verify::{self, InspectionOutcome, VerifyPlan, VerifyPolicy, VerifyRequest};
use crate::{status, summary};

/// What the Lambda console shows.
#[derive(Clone)]
pub(super) struct Reply {
    pub summary: Summary,
    /// The result of a plan or an apply.
    pub result: Option<RestoreResult>,
    pub suggestion: Option<Text>,
}

/// The invocations so far. The questions about an incident soon lead to the same ones, and the
/// planners are pure, so each runs only once.
#[derive(Default)]
pub(super) struct Invocations(Vec<Invocation>);

struct Invocation {
    request: Request,
    before: Account,
    outcome: Result<Reply, Refusal>,
    after: Account,
}

impl Invocations {
    pub(super) fn invoke(
        &mut self,
        account: &mut Account,
        request: &Request,
    ) -> Result<Reply, Refusal> {
        let is_same = |known: &&Invocation| known.request == *request && known.before == *account;
        if let Some(known) = self.0.iter().find(is_same) {
            account.clone_from(&known.after);
            return known.outcome.clone();
        }
        let before = account.clone();
        let outcome = account.invoke(request);
        self.0.push(Invocation {
            request: request.clone(),
            before,
            outcome: outcome.clone(),
            after: account.clone(),
        });
        outcome
    }
}

fn settings() -> RestoreSettings {
    RestoreSettings {
        foreign: ForeignSnapshots::Account,
        ..fixtures::settings()
    }
}

fn parse(event: &Event) -> JointOperation {
    JointOperation::from_event(event, &ClusterSet::ALL, &RestoreId::new(now(), 0))
        .unwrap_or_else(|reason| panic!("{event} is invalid: {reason:?}"))
}

/// Panics unless the request's function would accept it.
fn validate(request: &Request) {
    let all = &ClusterSet::ALL;
    let result = match request {
        Request::Restore(event) => {
            parse(event);
            Ok(())
        }
        Request::Verify(event) => {
            if let Some(plan) = &event.plan {
                parse(plan);
            }
            VerifyRequest::from_event(event, all, now()).map(drop)
        }
        Request::Backup(event) if event.accept_data.is_some() => {
            BackupRunRequest::parse_accept_data(event, all).map(drop)
        }
        Request::Backup(event) if event.accept_deletion.is_some() => {
            BackupRunRequest::parse_accept_deletion(event, all).map(drop)
        }
        Request::Backup(event) => BackupRunRequest::from_event(event, "id", all).map(drop),
        Request::Export(_) | Request::Objects(_) => panic!("a restore should not need {request:?}"),
    };
    result.unwrap_or_else(|reason| panic!("{request:?} is invalid: {reason:?}"));
}

fn validate_messages<'a>(messages: impl IntoIterator<Item = &'a Text>) {
    for request in messages.into_iter().flat_map(Text::requests) {
        validate(request);
    }
}

fn validate_advice(warnings: &[Warning], steps: &Steps) {
    validate_messages(warnings.iter().map(|warning| &warning.message));
    validate_messages(steps.iter().flat_map(|step| [&step.what, &step.details]));
}

fn validate_result(result: &RestoreResult) {
    validate_advice(&result.warnings, &result.next_steps);
    validate_messages(result.refusals.iter().map(|refusal| &refusal.message));
    validate_messages(&result.suggestion);
    for event in [&result.apply, &result.then, &result.undo]
        .into_iter()
        .flatten()
    {
        parse(event);
    }
}

impl Account {
    fn invoke(&mut self, request: &Request) -> Result<Reply, Refusal> {
        validate(request);
        let reply = match request {
            Request::Restore(event) => self.invoke_restore(event),
            Request::Verify(event) => Ok(self.invoke_verify(event)),
            other => panic!("no summary should name {other:?}"),
        };
        reply.inspect_err(|refusal| validate_messages([&refusal.message]))
    }

    fn invoke_restore(&mut self, event: &Event) -> Result<Reply, Refusal> {
        let result = match parse(event) {
            JointOperation::List(request) => {
                let list = self.list(&request);
                let suggestion = list.suggestion.clone();
                let response = Response::List(list);
                return Ok(Reply {
                    summary: summary::rules::summarize_and_check(&response, event, now()),
                    result: None,
                    suggestion,
                });
            }
            JointOperation::Plan(parts) => {
                let plans = self.plan(&parts)?;
                let results = plans
                    .iter()
                    .map(|plan| restore::report_plan(plan, &self.volumes));
                restore::join_plans(&Vec::from_iter(&plans), results.collect())
            }
            JointOperation::Apply(parts) => {
                let plans = self
                    .plan(&parts)
                    .expect("an unchanged `apply` should be accepted");
                for plan in &plans {
                    assert_eq!(plan.refusals, [], "an unchanged `apply` should be applied");
                }
                let progress: Vec<_> = plans.iter().map(|plan| self.apply(plan)).collect();
                let applied: Vec<_> = plans.iter().zip(&progress).collect();
                restore::join_applies(&parts, restore::report_applied_parts(&applied))
            }
            JointOperation::Undo(_) => panic!("no summary should name an undo"),
        };
        validate_result(&result);
        let response = Response::Restore(Box::new(result.clone()));
        Ok(Reply {
            summary: summary::rules::summarize_and_check(&response, event, now()),
            suggestion: result.suggestion.clone(),
            result: Some(result),
        })
    }

    fn tagged_volumes(&self) -> Vec<Volume> {
        let tagged = self.volumes.iter().filter(|volume| !volume.tags.is_empty());
        tagged.cloned().collect()
    }

    pub(super) fn list(&self, request: &ListRequest) -> ListResult {
        let scope = &request.scope;
        let listing = Ec2Listing {
            volumes: self.tagged_volumes(),
            snapshots: self.snapshots.iter().collect(),
            ..Ec2Listing::default()
        };
        let etcd_clusters = status::list_statuses(&listing, scope, hourly(), now());
        let zones = RegionZones {
            region: Some(REGION),
            zones: &self.zones,
        };
        let suggestion =
            restore::suggest_restore(&listing, &etcd_clusters, request, zones, &settings(), now());
        let options = ListOptions {
            scope,
            limit: request.limit,
            max_skew: settings().max_skew,
        };
        let mut list = ListResult {
            etcd_clusters,
            ..list_points(listing, options, now())
        };
        if let Some(suggestion) = suggestion {
            suggestion.add_to(&mut list);
        }
        validate_messages(&list.suggestion);
        for status in &list.etcd_clusters {
            validate_advice(&list.warnings, &status.next_steps);
        }
        list
    }

    fn plan(&self, parts: &[EventPart<RestoreRequest>]) -> Result<Vec<RestorePlan>, Refusal> {
        let requests = parts.iter().map(|part| &part.request);
        let observed: Result<Vec<_>, _> = requests.clone().map(|it| self.observe(it)).collect();
        let observed = observed?;
        let inputs: Vec<_> = observed.iter().zip(requests).collect();
        restore::accept_all(parts, restore::plan_parts(&inputs, &settings(), now()))
    }

    fn observe(&self, request: &RestoreRequest) -> Result<RestoreObservation, Refusal> {
        let mut observed = RestoreObservation {
            volumes: self.tagged_volumes(),
            snapshots: self.snapshots.to_vec().into(),
            region: Some(REGION.to_owned()),
            zones: self.zones.clone(),
            ..RestoreObservation::default()
        };
        let by_id = |ids: BTreeSet<_>| {
            let found = self
                .volumes
                .iter()
                .filter(|volume| ids.contains(&volume.id));
            found.cloned().collect()
        };
        observed.source_volumes = by_id(restore::unidentified_volumes(request, &observed));
        let etcd_cluster = restore::target_etcd_cluster(request, &observed, &settings())?;
        observed.untagged_volumes = by_id(restore::lost_volumes(&observed, &etcd_cluster));
        Ok(observed)
    }

    /// Applies all stages at once.
    fn apply(&mut self, plan: &RestorePlan) -> ApplyProgress {
        let mut progress = ApplyProgress::default();
        self.volumes
            .retain(|volume| !plan.retire.contains(&volume.id));
        for member in &plan.members {
            let name = &member.member_ref.member;
            let id = volume_id(&format!("vol-restored-{}-{name}", plan.etcd_cluster.name));
            progress.created.insert(name.clone(), id.clone());
            self.volumes.push(Volume {
                id,
                created: now(),
                snapshot: Some(member.new.snapshot.clone()),
                tags: member.final_tags.clone(),
                ..Volume::for_member(name.as_str()).with_state(VolumeState::Available)
            });
        }
        progress
    }

    pub(super) fn stop_nodes(&mut self) {
        for volume in &mut self.volumes {
            volume.state = VolumeState::Available;
            volume.attached_to.clear();
            volume.attached_since = None;
        }
    }

    fn invoke_verify(&mut self, event: &etcd_backup_contract::verify::Event) -> Reply {
        let observed = verify::ObservedSnapshots {
            snapshots: self.snapshots.to_vec(),
            unreadable: Vec::new(),
        };
        let settings = verify::VerifySettings {
            clusters: ClusterSet::ALL,
            policy: VerifyPolicy::Off,
        };
        let request = VerifyRequest::from_event(event, &ClusterSet::ALL, now()).expect("a request");
        let Ok(VerifyPlan::Inspect(plan)) = verify::plan(&observed, &request, &settings, now())
        else {
            panic!("`verify` should accept {event}");
        };
        let mut outcomes = Vec::new();
        for inspection in &plan.list {
            let findings = &self.disks[&inspection.snapshot];
            let verdict = inspection
                .tag_after_reading(findings, now())
                .expect("a verdict");
            for snapshot in Rc::make_mut(&mut self.snapshots) {
                if snapshot.id == inspection.snapshot {
                    snapshot
                        .tags
                        .insert(tags::VERIFIED.to_owned(), verdict.to_string());
                }
            }
            outcomes.push(InspectionOutcome::Inspected {
                findings: Box::new(findings.clone()),
                blocks_read: 0,
                duration: Duration::ZERO,
                tag_error: None,
            });
        }
        let response = verify::report(&plan, &outcomes).response;
        Reply {
            summary: summary::verify::summarize(&response, event.plan.as_deref()),
            result: None,
            suggestion: None,
        }
    }
}
