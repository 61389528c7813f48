//! Simulates the stack's Lambda functions by executing the plans that the core produces.

use std::time::Duration;

use etcd_backup_contract::restore::RestoreResult;
use etcd_backup_contract::status::Status;
use jiff::SignedDuration;

use super::invariants::LifecycleResult;
use super::{ClusterLifecycle, read_disk};
use crate::backup::acceptance::AcceptancePlan;
use crate::backup::{self, BackupPlan, BackupTrigger};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::slot::SlotInterval;
use crate::model::ec2::tags;
use crate::model::ec2::volume::Volume;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::recovery::storage::RecordTags;
use crate::model::restore_tags::id::RestoreId;
use crate::model::restore_tags::retirement::{retire, retire_unrestored};
use crate::model::settings::BackupSettings;
use crate::recover::tests::operator;
use crate::recover::tests::simulation::RecoverySimulation;
use crate::recover::{AwsCall, CreateSnapshotParams};
use crate::restore::{
    self, ApplyProgress, EventPart, Refusal, RestorePlan, RestoreRequest, UndoOutcome, UndoRequest,
};
use crate::status::{Assessment, EtcdClusterStatus, assess, list_statuses};
use crate::verify::{
    self, InspectionOutcome, KnownPoints, SnapshotInspection, VerifyPlan, VerifyPolicy,
    VerifySchedule,
};

pub(super) const ALL_CLUSTERS: Scope = Scope {
    clusters: ClusterSet::ALL,
    etcd_cluster: None,
};

/// Returns settings with a short retention, to keep simulations fast.
pub(super) fn settings() -> BackupSettings {
    BackupSettings::from_retention("keep-hourly=5,keep-daily=2")
}

impl ClusterLifecycle {
    pub(super) fn wait_hours(&mut self, hours: usize) -> LifecycleResult {
        for _ in 0..hours {
            // Catch up first, since a slow operation may have crossed an hour boundary.
            self.run_schedule()?;
            let next = self.last_scheduled.time() + SignedDuration::from_hours(1);
            self.sim
                .advance_seconds(self.sim.now.duration_until(next).as_secs().max(0));
            self.run_schedule()?;
        }
        Ok(())
    }

    /// Skips ahead by `days`, running the schedule only for a few hours before and after.
    pub(super) fn wait_days(&mut self, days: i64) -> LifecycleResult {
        self.wait_hours(4)?;
        self.sim.advance_seconds(days * 24 * 3600);
        self.wait_hours(5)
    }

    pub(super) fn run_schedule(&mut self) -> LifecycleResult {
        let period = settings().interval;
        let slot = period.slot(self.sim.now);
        if slot == self.last_scheduled {
            return Ok(());
        }
        self.last_scheduled = slot;
        let trigger = BackupTrigger::Schedule(slot.time());
        self.back_up(&backup::BackupRunRequest {
            prune: true,
            ..backup::BackupRunRequest::new("schedule", trigger, ALL_CLUSTERS)
        });
        let every = SlotInterval::new(SignedDuration::from_hours(3)).unwrap();
        self.verify(
            &verify::VerifyRequest::Sweep,
            VerifyPolicy::Periodic(VerifySchedule {
                every,
                slot: period,
            }),
        )?;
        self.check_last_good_point_retained()
    }

    pub(super) fn listing(&self) -> Ec2Listing {
        Ec2Listing {
            volumes: self.tagged_volumes(),
            snapshots: self.sim.aws.snapshots.iter().collect(),
            ..Ec2Listing::default()
        }
    }

    /// Returns the statuses of a list request that cannot read the groups.
    pub(super) fn list_statuses(&self, scope: &Scope) -> Vec<EtcdClusterStatus> {
        let listing = Ec2Listing {
            groups_error: Some("denied".to_owned()),
            ..self.listing()
        };
        list_statuses(&listing, scope, self.period, self.sim.now)
    }

    pub(super) fn status(&self) -> Status {
        self.assessment().into_status(self.sim.now)
    }

    pub(super) fn assessment(&self) -> Assessment {
        self.scoped_assessment(&ALL_CLUSTERS)
    }

    pub(super) fn scoped_assessment(&self, scope: &Scope) -> Assessment {
        let listing = Ec2Listing {
            groups: self.sim.aws.groups.clone(),
            inactive_nodes: self.sim.aws.inactive_nodes.clone(),
            status_checks: self.sim.aws.status_checks.clone(),
            ..self.listing()
        };
        assess(&listing, scope, &settings(), self.sim.now)
    }

    pub(super) fn invoke_backup(
        &mut self,
        event: &etcd_backup_contract::backup::Event,
    ) -> LifecycleResult {
        if event.accept_deletion == Some(true) {
            let deleted =
                backup::BackupRunRequest::parse_accept_deletion(event, &ClusterSet::ALL).unwrap();
            let planned = backup::deletion::plan(self.listing(), &deleted, self.sim.now);
            let (acceptance, _) = planned.map_err(|refusal| refusal.message.to_string())?;
            self.record_acceptance(&acceptance);
            return Ok(());
        }
        if event.accept_data == Some(true) {
            let replaced =
                backup::BackupRunRequest::parse_accept_data(event, &ClusterSet::ALL).unwrap();
            let planned = backup::new_data::plan(self.listing(), &replaced, self.sim.now);
            let (acceptance, _) = planned.map_err(|refusal| refusal.message.to_string())?;
            self.record_acceptance(&acceptance);
            return Ok(());
        }
        let id = format!("by-hand-{}", self.sim.now.as_second());
        let request = backup::BackupRunRequest::from_event(event, &id, &ClusterSet::ALL)
            .map_err(|reason| reason.to_string())?;
        self.back_up(&request);
        Ok(())
    }

    fn record_acceptance(&mut self, acceptance: &AcceptancePlan) {
        for snapshot in acceptance.points.concat() {
            let tags = acceptance.tags.clone();
            self.sim
                .execute(&AwsCall::WriteRecord(RecordTags { snapshot, tags }));
        }
    }

    /// The metrics that a backup would write now.
    pub(super) fn metrics(&self) -> Vec<backup::EtcdClusterMetrics> {
        self.next_report().metrics
    }

    pub(super) fn next_report(&self) -> backup::BackupReport {
        let plan = self.next_backup();
        let outcomes: Vec<_> = plan
            .etcd_clusters
            .iter()
            .map(backup::EtcdClusterOutcome::not_executed)
            .collect();
        backup::report(&plan, &outcomes, settings().max_skew, self.sim.now)
    }

    /// Creates a manual backup and verifies it immediately.
    pub(super) fn create_verified_point(&mut self) -> LifecycleResult {
        self.invoke_backup(&etcd_backup_contract::backup::Event::default())?;
        self.verify(&verify::VerifyRequest::Sweep, VerifyPolicy::All)
    }

    /// Returns the plan for a backup that starts now.
    pub(super) fn next_backup(&self) -> BackupPlan {
        let request = backup::BackupRunRequest::new("next", BackupTrigger::Manual, ALL_CLUSTERS);
        backup::plan(self.listing(), &request, &settings(), self.sim.now)
    }

    fn back_up(&mut self, request: &backup::BackupRunRequest) {
        let plan = backup::plan(self.listing(), request, &settings(), self.sim.now);
        self.execute_backup(&plan);
        self.sim.advance_seconds(90);
    }

    pub(super) fn execute_backup(&mut self, plan: &BackupPlan) {
        let first_new = self.sim.aws.snapshots.len();
        for planned in &plan.etcd_clusters {
            for (_, new) in planned.new_snapshots() {
                self.sim
                    .execute(&AwsCall::CreateSnapshot(CreateSnapshotParams {
                        custom_tags: new.custom_tags(),
                        volume: new.volume.clone(),
                        description: new.description.to_string(),
                        tags: new.tags.clone(),
                    }));
            }
        }
        self.record_good_points(first_new);
        for planned in &plan.etcd_clusters {
            for deletion in &planned.prune.deletions {
                self.sim
                    .execute(&AwsCall::DeleteSnapshot(deletion.snapshot.clone()));
            }
        }
    }

    pub(super) fn verify(
        &mut self,
        request: &verify::VerifyRequest,
        reads: VerifyPolicy,
    ) -> LifecycleResult {
        self.write_verdicts(request, reads).map(drop)
    }

    /// Runs `verify`: records its alarms, and tags the snapshots with their verdicts.
    pub(super) fn write_verdicts(
        &mut self,
        request: &verify::VerifyRequest,
        policy: VerifyPolicy,
    ) -> Result<verify::VerifyReport, String> {
        let sim = &mut self.sim;
        let observed = verify::ObservedSnapshots {
            snapshots: sim.aws.snapshots.to_vec(),
            unreadable: Vec::new(),
        };
        let settings = verify::VerifySettings {
            clusters: ClusterSet::ALL,
            policy,
        };
        let plan = verify::plan(&observed, request, &settings, sim.now);
        let Ok(VerifyPlan::Inspect(plan)) = plan else {
            return Err(format!("`verify` refuses: {plan:?}"));
        };
        let mut known = KnownPoints::new(&observed, &plan.list);
        let mut outcomes = Vec::new();
        let mut replacements = Vec::new();
        for point in plan.list.chunk_by(SnapshotInspection::is_same_point) {
            let first = outcomes.len();
            outcomes.extend(point.iter().map(|inspection| inspect(sim, inspection)));
            replacements.extend(known.add_findings(point, &outcomes[first..], sim.now));
        }
        let mut report = verify::report(&plan, &outcomes);
        for replacement in replacements {
            report.response.warn(replacement.warning);
            self.data_alarms.push(replacement.notification);
        }
        Ok(report)
    }

    pub(super) fn plan(&self, event: restore::Event) -> Result<RestorePlan, Refusal> {
        let now = self.sim.now;
        let accepted =
            restore::RestoreOperation::from_event(event, &ClusterSet::ALL, RestoreId::new(now, 0));
        let Ok(restore::RestoreOperation::Plan(request)) = accepted else {
            return Err(Refusal::invalid(format!(
                "expected a plan request: {accepted:?}"
            )));
        };
        let settings = operator::settings().restore;
        restore::plan(&self.observe(&request)?, &request, &settings, now)
    }

    pub(super) fn plan_parts(
        &self,
        parts: &[EventPart<RestoreRequest>],
    ) -> Result<Vec<RestorePlan>, Refusal> {
        let requests = parts.iter().map(|part| &part.request);
        let observed: Result<Vec<_>, _> = requests.clone().map(|it| self.observe(it)).collect();
        let observed = observed?;
        let inputs: Vec<_> = observed.iter().zip(requests).collect();
        let settings = operator::settings().restore;
        restore::accept_all(parts, restore::plan_parts(&inputs, &settings, self.sim.now))
    }

    fn observe(&self, request: &RestoreRequest) -> Result<restore::RestoreObservation, Refusal> {
        let settings = operator::settings().restore;
        let mut observed = self.observed_by_restore();
        let etcd_cluster = restore::target_etcd_cluster(request, &observed, &settings)?;
        for id in restore::lost_volumes(&observed, &etcd_cluster) {
            observed
                .untagged_volumes
                .extend(self.sim.aws.volume(&id).cloned());
        }
        Ok(observed)
    }

    /// Returns the volumes that a listing by tags finds.
    fn tagged_volumes(&self) -> Vec<Volume> {
        let mut volumes = self.sim.aws.volumes.clone();
        volumes.retain(|volume| !volume.tags.is_empty());
        volumes
    }

    pub(super) fn observed_by_restore(&self) -> restore::RestoreObservation {
        restore::RestoreObservation {
            volumes: self.tagged_volumes(),
            snapshots: self.sim.aws.snapshots.clone(),
            region: self.region.map(str::to_owned),
            ..restore::RestoreObservation::default()
        }
    }

    /// Retires the volumes that a restore created. This is the first step of an undo, and the only
    /// step if the restore has not retired any old volume.
    pub(super) fn withdraw_restored_volumes(&mut self, undo: &restore::Event) {
        let now = self.sim.now;
        for id in undo.volumes.as_ref().unwrap().values() {
            let change = retire(self.sim.volume(id), None, None, now).unwrap();
            self.sim.execute(&AwsCall::Retag(change));
        }
        self.abandoned_at = None;
    }

    /// Applies a restore plan in a single step. `restore_model` tests the intermediate states.
    pub(super) fn apply(&mut self, plan: &RestorePlan) -> ApplyProgress {
        let sim = &mut self.sim;
        let mut progress = ApplyProgress::default();
        for member in &plan.members {
            sim.execute(&AwsCall::CreateVolume(Box::new(member.new.clone())));
            let created = sim.aws.created[&member.new.snapshot].clone();
            sim.volume(created.as_str()).tags = member.final_tags.clone();
            progress
                .created
                .insert(member.member_ref.member.clone(), created);
        }
        let first_created = sim.aws.created[&plan.members[0].new.snapshot].clone();
        for old in &plan.retire {
            let owner = plan.members.iter().find(|member| member.old.contains(old));
            let old = sim.aws.volume(old).unwrap();
            let change = match owner {
                Some(member) => {
                    let new = &sim.aws.created[&member.new.snapshot];
                    retire(old, Some(&plan.id), Some(new), sim.now)
                }
                None => retire_unrestored(old, &plan.id, Some(&first_created), sim.now),
            };
            sim.execute(&AwsCall::Retag(change.unwrap()));
        }
        progress
    }

    /// Undoes a restore in a single step.
    pub(super) fn undo(&mut self, request: &UndoRequest) -> Result<RestoreResult, Refusal> {
        let plan = restore::plan_undo(&self.observed_by_restore(), request)
            .map_err(|refusals| Refusal::combine(&refusals).unwrap())?;
        let sim = &mut self.sim;
        for (_, change) in plan.retirement_changes(&sim.aws.volumes, sim.now).unwrap() {
            sim.execute(&AwsCall::Retag(change));
        }
        for (_, change) in plan.reinstatement_changes(&sim.aws.volumes).unwrap() {
            sim.execute(&AwsCall::Retag(change));
        }
        let progress = ApplyProgress::default();
        Ok(restore::report_undo(
            &plan,
            &progress,
            UndoOutcome::Finished,
        ))
    }
}

/// Reads a snapshot, and tags it with the verdict.
fn inspect(sim: &mut RecoverySimulation, inspection: &SnapshotInspection) -> InspectionOutcome {
    let findings = read_disk(
        &sim.snapshot_contents[&inspection.snapshot],
        inspection.deep,
    );
    if let Some(verdict) = inspection.tag_after_reading(&findings, sim.now) {
        sim.execute(&AwsCall::WriteRecord(RecordTags {
            snapshot: inspection.snapshot.clone(),
            tags: [(tags::VERIFIED.to_owned(), verdict.to_string())].into(),
        }));
    }
    InspectionOutcome::Inspected {
        findings: Box::new(findings),
        blocks_read: 0,
        duration: Duration::ZERO,
        tag_error: None,
    }
}
