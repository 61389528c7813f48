//! Plans and runs a member replacement, in the same order as `recover --replace-member`. Members
//! only write and join if the simulation has an [`EtcdSimulator`].

use etcd_backup_contract::error::{Refusal, RefusalKind};

use super::*;
use crate::model::restore_tags::id::RestoreId;
use crate::recover::replacement::{
    self, Ending, ReplacementPlan, ReplacementRequest, SnapshotCleanup,
};
use crate::recover::tests::operator::{MAX_ACTIONS, SimulatedRun, settings};
use crate::recover::{RecoveryAction, RecoveryJob, Response, Way};

/// A replacement that the operator has confirmed.
#[derive(Debug, Clone)]
pub(in crate::recover::tests) struct SimulatedReplacement {
    pub request: ReplacementRequest,
    pub plan: ReplacementPlan,
    pub run: SimulatedRun,
}

impl RecoverySimulation {
    /// Runs the whole command, and returns its result.
    pub(crate) fn replace_member(&mut self, request: &ReplacementRequest) -> Response {
        match self.plan_replacement(request) {
            Ok(mut planned) => planned.finish(self),
            Err(refusal) => replacement::response(&self.aws, request, Ending::Refused(refusal)),
        }
    }

    pub(crate) fn plan_replacement(
        &mut self,
        request: &ReplacementRequest,
    ) -> Result<SimulatedReplacement, Refusal> {
        self.aws.findings.clear();
        replacement::check_cluster(&self.aws, request)?;
        let proposed = self
            .inspect_members(request)
            .and_then(|()| replacement::propose(&self.aws, request, &settings(), self.now));
        self.clean_up_replacement(SnapshotCleanup::Plan(&request.member));
        let (plan, _dry_runs) = proposed?;
        Ok(SimulatedReplacement {
            request: request.clone(),
            plan,
            run: self.new_run(),
        })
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
        for snapshot in replacement::temp_snapshots(&self.aws, cleanup, self.now) {
            self.execute(&AwsCall::DeleteSnapshot(snapshot));
        }
    }
}

impl SimulatedReplacement {
    /// Returns the next action without executing it.
    pub(crate) fn next_action(&mut self, sim: &RecoverySimulation) -> RecoveryAction {
        self.run.decide(sim, &|observed, job, settings, now| {
            replacement::next_action(&self.plan, observed, job, settings, now)
        })
    }

    /// Executes one action, and returns the response if that ends the run.
    pub(crate) fn step(&mut self, sim: &mut RecoverySimulation) -> Option<Response> {
        let action = self.next_action(sim);
        self.run.execute(sim, &action);
        let member = &self.request.member;
        let (ending, cleanup) = match action {
            RecoveryAction::Done => (Ending::Joined(&self.plan), SnapshotCleanup::Member(member)),
            RecoveryAction::Stop { reason, .. } => (
                Ending::Stopped(&self.plan, reason),
                SnapshotCleanup::Run(member, &self.run.job.id),
            ),
            _ => return None,
        };
        sim.clean_up_replacement(cleanup);
        Some(replacement::response(&sim.aws, &self.request, ending))
    }

    pub(crate) fn finish(&mut self, sim: &mut RecoverySimulation) -> Response {
        let response = (0..MAX_ACTIONS).find_map(|_| self.step(sim));
        response.unwrap_or_else(|| panic!("the run never ends: {:?}", self.run.log.last()))
    }
}
