//! Runs a recovery in the simulation, with the same loop as the `recover` command.

use jiff::{SignedDuration, Timestamp};

use super::simulation::{RecoverySimulation, zone_member};
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::tags;
use crate::model::recovery::storage::RecordTags;
use crate::model::restore_tags::id::RestoreId;
use crate::model::settings::{BackupSettings, ForeignSnapshots, RestoreSettings};
use crate::recover::{
    self, AwsCall, ObservedCluster, PhaseAction, ProposalOutcome, RecoveryAction, RecoveryJob,
    RecoveryProposal, RecoveryRequest, RecoverySettings, Response, StopReason,
};

/// Upper bound on a run's actions, to detect infinite loops.
pub(super) const MAX_ACTIONS: usize = 2000;

type ActionSelector<'a> =
    &'a dyn Fn(&ObservedCluster, &RecoveryJob, &RecoverySettings, Timestamp) -> PhaseAction;

pub(super) fn settings() -> RecoverySettings {
    let restore = RestoreSettings {
        clusters: ClusterSet::ALL,
        max_skew: SignedDuration::from_secs(5),
        foreign: ForeignSnapshots::Off,
        required_tags: tags::Tags::new(),
        copy_custom_tags: true,
    };
    RecoverySettings {
        restore,
        backup: BackupSettings::from_retention("keep-last=1"),
    }
}

/// Returns the request for `recover --replace`.
pub(super) fn rollback_request() -> RecoveryRequest {
    RecoveryRequest {
        replace: true,
        ..RecoveryRequest::default()
    }
}

/// Returns the request for `recover --undo`.
pub(super) fn undo_request() -> RecoveryRequest {
    RecoveryRequest {
        undo: true,
        ..RecoveryRequest::default()
    }
}

/// A run that the operator has confirmed.
#[derive(Debug, Clone)]
pub(super) struct SimulatedRun {
    pub job: RecoveryJob,
    /// Descriptions of the actions so far, with consecutive duplicates removed.
    pub log: Vec<String>,
}

impl RecoverySimulation {
    /// Returns a new run's final proposal, after all reads and survivor snapshots.
    pub(super) fn propose(&mut self, request: &RecoveryRequest) -> ProposalOutcome {
        let proposed = self.first_proposal(request);
        let ProposalOutcome::Ready(proposal) = &proposed else {
            return proposed;
        };
        let Some(unverified) = &proposal.unverified else {
            return proposed;
        };
        let wait =
            |observed: &ObservedCluster, job: &RecoveryJob, settings: &RecoverySettings, now| {
                recover::await_survivor_snapshots(unverified, observed, job, settings, now)
            };
        SimulatedRun::from_proposal(proposal, self.now).drive(self, &wait);
        self.aws.has_waited_for_survivors = true;
        self.read_and_propose(request)
    }

    /// Returns the proposal of a dry run, which does not snapshot survivors.
    pub(super) fn dry_run(&mut self, request: &RecoveryRequest) -> ProposalOutcome {
        self.first_proposal(&RecoveryRequest {
            dry_run: true,
            ..request.clone()
        })
    }

    /// Returns a new run's proposal before any temporary snapshots are created.
    pub(super) fn first_proposal(&mut self, request: &RecoveryRequest) -> ProposalOutcome {
        self.aws.findings.clear();
        self.aws.created.clear();
        self.aws.sent_tokens = recover::SentTokens::default();
        self.aws.last_writes.clear();
        self.aws.ancestries.clear();
        self.aws.has_waited_for_survivors = false;
        self.read_and_propose(request)
    }

    pub(super) fn read_and_propose(&mut self, request: &RecoveryRequest) -> ProposalOutcome {
        loop {
            match recover::propose(
                &self.aws,
                request,
                &settings(),
                &RestoreId::new(self.now, 0),
            ) {
                ProposalOutcome::NeedsReads(reads) => self.read_for_proposal(reads),
                proposed => return proposed,
            }
        }
    }

    /// Returns the proposal for a request, and panics if there is none.
    pub(super) fn expect_proposal(&mut self, request: &RecoveryRequest) -> RecoveryProposal {
        match self.propose(request) {
            ProposalOutcome::Ready(proposal) => *proposal,
            other => panic!("{request:?}: {other:#?}"),
        }
    }

    pub(super) fn start_run(&mut self, request: &RecoveryRequest) -> SimulatedRun {
        let proposal = self.expect_proposal(request);
        self.confirm(&proposal)
    }

    pub(super) fn confirm(&mut self, proposal: &RecoveryProposal) -> SimulatedRun {
        for call in &proposal.start_calls {
            self.execute(call);
        }
        SimulatedRun::from_proposal(proposal, self.now)
    }

    /// Runs the whole command, and returns its result.
    pub(super) fn recover(&mut self, request: &RecoveryRequest) -> Response {
        match self.propose(request) {
            ProposalOutcome::Ready(_) => self.start_run(request).finish(self),
            ProposalOutcome::Refused(refusals) => {
                recover::refused_response(&self.aws.cluster, recover::Way::Forward, refusals)
            }
            ProposalOutcome::AlreadyFinished(record) => {
                recover::already_finished_response(&self.aws, &record)
            }
            ProposalOutcome::NeedsReads(_) => unreachable!("all snapshots were read"),
        }
    }

    /// Runs the command until it has performed an action whose description has the given prefix,
    /// such as `record recover-down`.
    pub(super) fn run_until(&mut self, request: &RecoveryRequest, prefix: &str) -> SimulatedRun {
        let mut run = self.start_run(request);
        while !run.log.last().is_some_and(|last| last.starts_with(prefix)) {
            let action = run.next_action(self);
            assert!(
                !matches!(
                    action,
                    RecoveryAction::Stop { .. }
                        | RecoveryAction::Refuse { .. }
                        | RecoveryAction::Done
                ),
                "the run ended before `{prefix}`: {action:?} after {:#?}",
                run.log
            );
            run.execute(self, &action);
        }
        run
    }
}

impl SimulatedRun {
    fn from_proposal(proposal: &RecoveryProposal, now: Timestamp) -> Self {
        Self {
            job: RecoveryJob {
                id: proposal.record.id.clone(),
                direction: proposal.response.way,
                confirmed_at: now,
                current: None,
            },
            log: Vec::new(),
        }
    }

    /// Returns the next action without executing it.
    pub(super) fn next_action(&mut self, sim: &RecoverySimulation) -> RecoveryAction {
        self.decide(sim, &recover::next_action)
    }

    pub(super) fn decide(
        &mut self,
        sim: &RecoverySimulation,
        decide: ActionSelector<'_>,
    ) -> RecoveryAction {
        let next = decide(&sim.aws, &self.job, &settings(), sim.now);
        if self.job.phase() != Some(next.phase) {
            self.job.current = Some(recover::CurrentPhase {
                phase: next.phase,
                since: sim.now,
            });
        }
        next.action
    }

    /// Describes the next action, after performing any snapshot reads that precede it.
    pub(super) fn describe_next_action(&mut self, sim: &mut RecoverySimulation) -> String {
        loop {
            match self.next_action(sim) {
                RecoveryAction::Read(snapshots) => sim.read(&snapshots),
                action => return describe_action(&action, sim),
            }
        }
    }

    pub(super) fn execute(&mut self, sim: &mut RecoverySimulation, action: &RecoveryAction) {
        let entry = describe_action(action, sim);
        if self.log.last() != Some(&entry) {
            self.log.push(entry);
        }
        match action {
            RecoveryAction::Read(snapshots) => sim.read(snapshots),
            RecoveryAction::ReadDeeply(snapshot) => sim.read_deeply(snapshot),
            RecoveryAction::Call {
                optional, required, ..
            } => {
                for call in optional.iter().chain(required) {
                    sim.execute(call);
                }
                sim.advance_seconds(1);
            }
            RecoveryAction::Wait { .. } => sim.advance_seconds(15),
            RecoveryAction::Adopt(other) => {
                self.job.id = other.clone();
                sim.aws.created.clear();
            }
            RecoveryAction::Stop { temp_snapshots, .. }
            | RecoveryAction::Refuse { temp_snapshots, .. } => {
                for snapshot in temp_snapshots {
                    sim.execute(&AwsCall::DeleteSnapshot(snapshot.clone()));
                }
            }
            RecoveryAction::Done => {}
        }
    }

    /// Executes up to `steps` actions, returning early if the run finishes or stops.
    pub(super) fn run_steps(&mut self, sim: &mut RecoverySimulation, steps: usize) {
        for _ in 0..steps {
            match self.next_action(sim) {
                RecoveryAction::Stop { .. }
                | RecoveryAction::Refuse { .. }
                | RecoveryAction::Done => return,
                action => self.execute(sim, &action),
            }
        }
    }

    /// Runs until the recovery finishes or stops, and returns the response.
    pub(super) fn finish(&mut self, sim: &mut RecoverySimulation) -> Response {
        match self.drive(sim, &recover::next_action) {
            RecoveryAction::Refuse { refusals, .. } => {
                recover::refused_response(&sim.aws.cluster, self.job.direction, refusals)
            }
            RecoveryAction::Stop { reason, .. } => {
                let restart_error = match self.drive(sim, &recover::next_abort_action) {
                    RecoveryAction::Stop { reason, .. } => Some(reason),
                    RecoveryAction::Refuse { refusals, .. } => Some(refusals[0].message.clone()),
                    _ => None,
                };
                recover::stopped_response(
                    &sim.aws,
                    &self.job,
                    StopReason {
                        reason,
                        restart_error,
                    },
                    &settings(),
                    sim.now,
                )
            }
            _ => {
                let record = sim
                    .aws
                    .records()
                    .into_iter()
                    .find(|record| record.id == self.job.id)
                    .unwrap();
                recover::finished_response(&sim.aws, &record)
            }
        }
    }

    /// Executes actions until the run finishes, stops or is refused, and returns that last action.
    pub(super) fn drive(
        &mut self,
        sim: &mut RecoverySimulation,
        decide: ActionSelector<'_>,
    ) -> RecoveryAction {
        for _ in 0..MAX_ACTIONS {
            let action = self.decide(sim, decide);
            self.execute(sim, &action);
            if matches!(
                action,
                RecoveryAction::Stop { .. } | RecoveryAction::Refuse { .. } | RecoveryAction::Done
            ) {
                return action;
            }
        }
        panic!(
            "the run never ends: {:#?}",
            &self.log[self.log.len().saturating_sub(10)..]
        );
    }
}

fn describe_action(action: &RecoveryAction, sim: &RecoverySimulation) -> String {
    match action {
        RecoveryAction::Read(_) | RecoveryAction::ReadDeeply(_) => "read".to_owned(),
        RecoveryAction::Call {
            optional, required, ..
        } => {
            let calls: Vec<String> = optional
                .iter()
                .chain(required)
                .map(|call| describe_call(call, sim))
                .collect();
            calls.join(", ")
        }
        RecoveryAction::Wait { reason, .. } => format!("wait: {}", reason.as_str()),
        RecoveryAction::Adopt(_) => "adopt".to_owned(),
        RecoveryAction::Stop { reason, .. } => format!("stop: {}", reason.as_str()),
        RecoveryAction::Refuse { refusals, .. } => {
            format!("refuse: {}", refusals[0].message.as_str())
        }
        RecoveryAction::Done => "done".to_owned(),
    }
}

fn describe_call(call: &AwsCall, sim: &RecoverySimulation) -> String {
    match call {
        AwsCall::WriteRecord(RecordTags { tags, .. }) => format!(
            "record {}",
            tags.keys().next().unwrap().split('/').nth(3).unwrap()
        ),
        AwsCall::CreateVolume(new) => format!("make {}", new.tags[tags::LINEAGE]),
        AwsCall::CreateBlankVolume(new) => format!("make a blank volume in {}", new.zone),
        AwsCall::Retag(change) if change.write.contains_key(tags::RETIRED_AT) => {
            format!("save tags of {}", change.volume)
        }
        AwsCall::Retag(change) if change.write.is_empty() => format!("untag {}", change.volume),
        AwsCall::Retag(change) => format!("tag {}", change.volume),
        AwsCall::CreateSnapshot(new) if new.tags.contains_key(tags::TEMP_SNAPSHOT) => {
            format!("probe {}", new.volume)
        }
        AwsCall::CreateSnapshot(new) => format!("snapshot {}", new.volume),
        AwsCall::DeleteSnapshot(_) => "delete a probe".to_owned(),
        AwsCall::Resize { group, size, .. } => {
            let group = sim
                .aws
                .groups
                .iter()
                .find(|candidate| candidate.name == *group)
                .unwrap();
            format!(
                "set {} to {}",
                zone_member(group.zones.first().unwrap()),
                size.desired
            )
        }
        AwsCall::Terminate(node) => format!("terminate {node}"),
    }
}
