//! Plans and runs a member replacement, in the same order as `recover --replace-member`. Members
//! only write and join if the simulation has an [`EtcdSimulator`].

use etcd_backup_contract::error::{Refusal, RefusalKind};

use super::*;
use crate::model::restore_tags::id::RestoreId;
use crate::recover::replacement::{
    self, Ending, ReplacementPlan, ReplacementProposal, ReplacementRequest, SnapshotCleanup,
};
use crate::recover::tests::operator::{MAX_ACTIONS, SimulatedRun, settings};
use crate::recover::{RecoveryAction, RecoveryJob, Response, SentTokens, Way};

/// A replacement that the operator has confirmed.
#[derive(Debug, Clone)]
pub(in crate::recover::tests) struct SimulatedReplacement {
    pub request: ReplacementRequest,
    pub plan: ReplacementPlan,
    pub run: SimulatedRun,
    /// The response that showed the plan.
    pub shown: Response,
    /// Concurrent runs share the simulation, but do not see each other's responses.
    sent_tokens: SentTokens,
}

impl RecoverySimulation {
    /// Runs the whole command, and returns its result.
    pub(crate) fn replace_member(&mut self, request: &ReplacementRequest) -> Response {
        match self.plan_replacement(request) {
            Ok(mut planned) => planned.finish(self),
            Err(response) => *response,
        }
    }

    /// Returns the final response instead if there is nothing to confirm.
    pub(crate) fn plan_replacement(
        &mut self,
        request: &ReplacementRequest,
    ) -> Result<SimulatedReplacement, Box<Response>> {
        self.aws.findings.clear();
        self.aws.last_writes.clear();
        let proposed = replacement::check_cluster(&self.aws, request)
            .and_then(|()| self.inspect_members(request))
            .and_then(|()| replacement::propose(&self.aws, request, &settings(), self.now));
        let end = |ending| Box::new(replacement::response(&self.aws, request, ending, self.now));
        let result = match &proposed {
            Ok(ReplacementProposal::Ready(plan, _dry_runs)) => Ok(SimulatedReplacement {
                request: request.clone(),
                plan: plan.clone(),
                run: self.new_run(),
                shown: replacement::plan_response(&self.aws, request, plan, &settings()),
                sent_tokens: SentTokens::default(),
            }),
            Ok(ReplacementProposal::Joined(plan)) => Err(end(Ending::Joined(plan))),
            Err(refusal) => Err(end(Ending::Refused(refusal.clone()))),
        };
        self.clean_up_replacement(SnapshotCleanup::Plan(&request.member));
        result
    }

    /// Takes and reads a plan's temporary snapshots.
    pub(crate) fn inspect_members(&mut self, request: &ReplacementRequest) -> Result<(), Refusal> {
        if request.dry_run {
            return Ok(());
        }
        let last_action = self.new_run().drive(self, &|observed, _, settings, now| {
            replacement::next_planning_action(observed, request, settings, now)
        });
        match last_action {
            RecoveryAction::Stop { reason, .. } => {
                Err(Refusal::new(RefusalKind::SnapshotNotCompleted, reason))
            }
            _ => Ok(()),
        }
    }

    fn new_run(&self) -> SimulatedRun {
        SimulatedRun {
            job: RecoveryJob {
                id: RestoreId::new(self.now, 0),
                direction: Way::Forward,
                confirmed_at: self.now,
                current: None,
            },
            log: Vec::new(),
        }
    }

    fn clean_up_replacement(&mut self, cleanup: SnapshotCleanup<'_>) {
        for snapshot in replacement::snapshots_to_delete(&self.aws, cleanup, self.now) {
            self.execute(&AwsCall::DeleteSnapshot(snapshot));
        }
    }
}

impl SimulatedReplacement {
    /// Returns the next action without executing it.
    pub(crate) fn next_action(&mut self, sim: &mut RecoverySimulation) -> RecoveryAction {
        sim.aws.sent_tokens = self.sent_tokens.clone();
        self.run.decide(sim, &|observed, job, settings, now| {
            replacement::next_action(&self.plan, observed, job, settings, now)
        })
    }

    /// Executes one action, and returns the response if that ends the run.
    pub(crate) fn step(&mut self, sim: &mut RecoverySimulation) -> Option<Response> {
        let action = self.next_action(sim);
        self.execute(sim, action)
    }

    pub(crate) fn execute(
        &mut self,
        sim: &mut RecoverySimulation,
        action: RecoveryAction,
    ) -> Option<Response> {
        sim.aws.sent_tokens = self.sent_tokens.clone();
        self.run.execute(sim, &action);
        self.sent_tokens = std::mem::take(&mut sim.aws.sent_tokens);
        let member = &self.request.member;
        let (ending, cleanup) = match action {
            RecoveryAction::Done => (Ending::Joined(&self.plan), SnapshotCleanup::Member(member)),
            RecoveryAction::Stop { reason, .. } => (
                Ending::Stopped(&self.plan, reason),
                SnapshotCleanup::Run(member, &self.run.job.id),
            ),
            _ => return None,
        };
        let response = replacement::response(&sim.aws, &self.request, ending, sim.now);
        sim.clean_up_replacement(cleanup);
        Some(response)
    }

    pub(crate) fn finish(&mut self, sim: &mut RecoverySimulation) -> Response {
        let response = (0..MAX_ACTIONS).find_map(|_| self.step(sim));
        response.unwrap_or_else(|| panic!("the run never ends: {:?}", self.run.log.last()))
    }
}
