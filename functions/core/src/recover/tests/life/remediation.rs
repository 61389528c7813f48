//! A simulated operator who ignores prose and runs only the commands and events in this tool's
//! advice.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Part, Remedy, Request, Step, Text};
use etcd_backup_contract::links;
use etcd_backup_contract::status::{EtcdClusterStatus, FindingKind, Need, Status};
use etcd_backup_contract::summary::single_suggested_recovery;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;

use super::ClusterLifecycle;
use super::interpreter::is_command;
use super::invariants::LifecycleResult;
use crate::model::ec2::ids::{EtcdCluster, Member};
use crate::model::ec2::scope::ClusterSet;
use crate::model::recovery::record::GroupSize;
use crate::recover::replacement::ReplacementRequest;
use crate::recover::tests::operator::undo_request;
use crate::recover::{
    self, AwsCall, Outcome, ProposalOutcome, Recover, RecoveryProposal, Response,
};
use crate::{restore, verify};

/// Maximum rounds of `status`. Exceeding this or the refusal limit means that the advice loops.
const MAX_ROUNDS: usize = 16;
/// Maximum number of consecutive refusals.
const MAX_REFUSALS: usize = 5;
/// Hours until `verify` has read two more recovery points.
const HOURS_UNTIL_VERIFIED: usize = 7;

fn to_request(command: &Recover) -> recover::RecoveryRequest {
    let names = command
        .etcd_cluster
        .iter()
        .flat_map(|names| names.split(','));
    recover::RecoveryRequest {
        etcd_clusters: names
            .map(|name| EtcdCluster::parse(name).unwrap())
            .collect(),
        at: command.time(),
        replace: command.replace,
        again: command.again,
        undo: command.undo,
        ..recover::RecoveryRequest::default()
    }
}

pub(super) fn replacement_request(member: &str) -> ReplacementRequest {
    ReplacementRequest {
        member: Member::parse(member).unwrap(),
        etcd_clusters: BTreeSet::new(),
        dry_run: false,
    }
}

impl ClusterLifecycle {
    /// Follows `status` until it reports no problem, retries later if the cluster is still
    /// unhealthy, and checks the invariants.
    pub(super) fn repair_and_check(&mut self) -> LifecycleResult {
        self.check_diagnoses_agree()?;
        self.check_monitoring()?;
        let recoverable = self.recoverable_data();
        self.was_warned = false;
        self.follow_status()?;
        if !self.is_fully_healthy() {
            self.check_no_visible_faults()?;
            self.wait_hours(HOURS_UNTIL_VERIFIED)?;
            self.follow_status()?;
        }
        if !self.is_fully_healthy() {
            return Err("`status` reports no problem for an unhealthy cluster".to_owned());
        }
        self.check_readiness()?;
        self.check_no_data_lost(&recoverable)
    }

    pub(super) fn follow_status(&mut self) -> LifecycleResult {
        for _ in 0..MAX_ROUNDS {
            self.check_front_ends_agree()?;
            let Status { etcd_clusters, .. } = self.status();
            let first = &etcd_clusters[0];
            if first.finding == Some(FindingKind::NoControlPlane) {
                // With an intact state store, the manual's section comes down to this.
                self.update_cluster();
            } else if first.need.requires_action()
                || (first.need == Need::Deleted && !first.deletion_accepted)
            {
                self.follow_steps(first)?;
            } else {
                self.log("status reports nothing to do");
                return Ok(());
            }
            self.settle();
        }
        Err("the suggested steps form a loop".to_owned())
    }

    pub(super) fn follow_steps(&mut self, status: &EtcdClusterStatus) -> LifecycleResult {
        let EtcdClusterStatus {
            etcd_cluster,
            need,
            next_steps,
            ..
        } = status;
        self.log(format!(
            "status of {etcd_cluster}: {need}: {}",
            next_steps[0].what.as_str()
        ));
        let mut advice = Text::from_steps(next_steps.iter().map(|step| step.what.clone()));
        self.check_offer_is_planned(&next_steps[0].what)?;
        if !advice.parts().any(is_command) {
            advice = Text::from_steps(next_steps.iter().map(Step::full_text));
        }
        // The details say what to do instead of the restore, if the data was replaced on purpose.
        let is_choice = |step: &&Step| {
            step.details.contains("accept_data") && step.what.requests().next().is_some()
        };
        if let Some(step) = next_steps.iter().find(is_choice) {
            advice = text![&step.details, ". ", &step.what.steps().pop().unwrap()];
        }
        let Some(remedy) = self.execute_steps(etcd_cluster, &advice)? else {
            return Ok(());
        };
        if self.is_healthy(etcd_cluster) || status.finding == Some(FindingKind::NoProgress) {
            Self::check_no_rollback_advised(std::slice::from_ref(&remedy))?;
        }
        self.follow(&remedy)
    }

    /// Checks that an offered replacement is not refused on the evidence that `status` had too,
    /// which is all that a dry run uses.
    fn check_offer_is_planned(&self, step: &Text) -> LifecycleResult {
        let offer = single_suggested_recovery([step]);
        let Some(member) = offer.and_then(|command| command.replace_member.as_ref()) else {
            return Ok(());
        };
        let dry_run = ReplacementRequest {
            dry_run: true,
            ..replacement_request(member)
        };
        match self.sim.clone().plan_replacement(&dry_run) {
            Ok(_) => Ok(()),
            Err(response) => Err(format!(
                "an offered replacement must be planned: {}",
                response.refusals[0].message.as_str()
            )),
        }
    }

    pub(super) fn follow(&mut self, command: &Part) -> LifecycleResult {
        self.log(format!("  {command}"));
        match command {
            Part::Run(shell) => self.run_in_shell(shell),
            Part::Do(Remedy::Recover(command)) => self.recover(&to_request(command)),
            Part::Do(Remedy::Send(request)) => match &**request {
                Request::Backup(event) => {
                    self.settle();
                    self.invoke_backup(event)
                }
                Request::Verify(event) => {
                    let request =
                        verify::VerifyRequest::from_event(event, &ClusterSet::ALL, self.sim.now)
                            .unwrap();
                    self.verify(&request, verify::VerifyPolicy::Off)
                }
                Request::Restore(event) if event.mode == Some(restore::Mode::Undo) => {
                    self.withdraw_restored_volumes(event);
                    Ok(())
                }
                Request::Restore(event) => self.restore_manually(event),
                Request::Export(_) | Request::Objects(_) => Ok(()),
            },
            _ => Err("the simulation does not support this remedy".to_owned()),
        }
    }

    /// Runs `recover` and follows the advice in its refusals.
    pub(super) fn recover(&mut self, request: &recover::RecoveryRequest) -> LifecycleResult {
        let mut request = request.clone();
        for _ in 0..MAX_REFUSALS {
            let refusals = match self.sim.propose(&request) {
                ProposalOutcome::Ready(proposal) => return self.execute_proposal(&proposal),
                ProposalOutcome::Refused(refusals) => refusals,
                ProposalOutcome::AlreadyFinished(_) if request.undo => return Ok(()),
                ProposalOutcome::AlreadyFinished(_) | ProposalOutcome::NeedsReads(_) => {
                    return self.check_no_visible_faults();
                }
            };
            for snapshot in recover::survivor_temp_snapshots(&self.sim.aws) {
                self.sim.execute(&AwsCall::DeleteSnapshot(snapshot));
            }
            self.log(format!("  refused: {}", refusals[0].message.as_str()));
            if request.undo {
                return Ok(());
            }
            match self.follow_refusals(&refusals)? {
                None => return Ok(()),
                Some(Part::Do(Remedy::Recover(command))) => request = to_request(&command),
                Some(Part::Do(Remedy::Again(flags))) => {
                    request.again |= flags.0.contains_key("again");
                }
                Some(remedy) => return self.follow(&remedy),
            }
            self.settle();
        }
        Err("the refusals of `recover` form a loop".to_owned())
    }

    /// Runs `recover --replace-member`. If it refuses or stops, follows its manual steps, and
    /// returns the recovery or restore that they recommend.
    pub(super) fn replace_member(
        &mut self,
        etcd: &str,
        member: &str,
    ) -> Result<Option<Part>, String> {
        let mut with_quorum = self.etcd_clusters.to_vec();
        with_quorum.retain(|etcd| self.has_quorum(etcd));
        let response = self.sim.replace_member(&replacement_request(member));
        if response.outcome != Outcome::Refused
            && !with_quorum.iter().all(|etcd| self.has_quorum(etcd))
        {
            return Err("a replacement must keep every quorum".to_owned());
        }
        self.follow_replacement_result(etcd, member, response)
    }

    pub(super) fn follow_replacement_result(
        &mut self,
        etcd: &str,
        member: &str,
        response: Response,
    ) -> Result<Option<Part>, String> {
        if response
            .outage()
            .is_some_and(|outage| self.has_quorum(&outage.etcd_cluster))
        {
            return Err("a replacement must not report a working etcd as down".to_owned());
        }
        let refusals = response.refusals.into_iter().map(|refusal| refusal.message);
        let reason = Text::from_steps(refusals.chain(response.stopped));
        self.log(format!(
            "  replacement of {member}: {}: {}",
            response.outcome,
            reason.as_str()
        ));
        if response.outcome == Outcome::Recovered {
            let volumes = response.replacement.unwrap().volumes;
            if !volumes
                .iter()
                .all(|volume| self.is_member_working(&volume.etcd_cluster, member))
            {
                return Err("a replaced member does not work".to_owned());
            }
            self.create_verified_point()?;
            return Ok(None);
        }
        let manual_steps = Text::from_steps(response.next_steps.iter().map(Step::full_text));
        self.uses_replace_member = false;
        let remedy = self.execute_steps(etcd, &manual_steps);
        self.uses_replace_member = true;
        remedy
    }

    fn follow_refusals(&mut self, refusals: &[restore::Refusal]) -> Result<Option<Part>, String> {
        let advice = Text::from_steps(refusals.iter().map(|refusal| refusal.message.clone()));
        if !advice.parts().any(is_command) && !advice.contains(links::DETACHED_VOLUMES.path()) {
            return Err("a refusal has no next step".to_owned());
        }
        self.execute_steps("main", &advice)
    }

    /// Executes a proposal. In a randomized simulation, the run is sometimes killed and then
    /// sometimes undone.
    fn execute_proposal(&mut self, proposal: &RecoveryProposal) -> LifecycleResult {
        let planned = &proposal.response;
        self.record_warnings(&planned.warnings);
        for report in &planned.etcd_clusters {
            let (name, point, from) = (
                &report.etcd_cluster,
                report.recovery_point,
                &report.continued_from,
            );
            self.log(format!(
                "  {} of {name}: {}, {point:?}, {from:?}",
                planned.way, report.change
            ));
        }
        // The operator forces hanging nodes to terminate, as the recovery's progress advises.
        self.sim.hang_on_shutdown.clear();
        let mut run = self.sim.confirm(proposal);
        if self.rng.is_some() && self.one_in(5) {
            let steps = self.random_below(45);
            run.run_steps(&mut self.sim, steps);
            self.log(format!("  killed after {:?}", run.log.last()));
            if self.one_in(3) {
                return self.recover(&undo_request());
            }
            self.check_abandoned_recovery()?;
            let hours = self.random_below(2);
            return self.wait_hours(hours);
        }
        let response = run.finish(&mut self.sim);
        self.log(format!(
            "  {}: {}",
            response.outcome,
            response.stopped.unwrap_or_default().as_str()
        ));
        // An undo stops before it begins if the old volumes are damaged.
        if response.outcome == Outcome::Stopped && planned.way == recover::Way::Forward {
            return Err("a confirmed recovery must not stop".to_owned());
        }
        Ok(())
    }

    fn restore_manually(&mut self, event: &restore::Event) -> LifecycleResult {
        self.sim.hang_on_shutdown.clear();
        self.sim.stop_all_nodes();
        let event = self.choose_earlier_data(event);
        let plan = self.plan(event);
        let plan = plan.map_err(|refusal| format!("`plan` fails: {}", refusal.message.as_str()))?;
        if !plan.refusals.is_empty() {
            self.log(format!("  refused: {}", plan.refusals[0].message.as_str()));
            let remedy = self.follow_refusals(&plan.refusals)?;
            return remedy.map_or(Ok(()), |remedy| self.follow(&remedy));
        }
        self.record_warnings(&plan.warnings);
        self.apply(&plan);
        // The steps after a restore include `kops update`, which recreates deleted groups.
        for member in self.sim.members.clone() {
            if !self.has_group(member) {
                self.sim.add_group(member);
            }
        }
        for group in &mut self.sim.aws.groups {
            group.size = GroupSize { min: 1, desired: 1 };
        }
        Ok(())
    }

    fn record_warnings(&mut self, warnings: &[Warning]) {
        for warning in warnings {
            // A warning with `accept_data` is about a new etcd, and not about a survivor.
            let is_of_new_etcd = warning
                .message
                .requests()
                .any(|it| it.function() == "backup");
            if warning.kind.is_about_lost_writes() && !is_of_new_etcd {
                self.log(format!("  warned: {}", warning.message.as_str()));
                self.was_warned = true;
            }
        }
    }
}
