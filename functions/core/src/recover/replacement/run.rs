//! Decides a replacement's next action. As in a recovery, the steps are checked from the start each
//! time, so a run can be killed, repeated or joined by another at any point.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::{links, printable, text};
use jiff::{SignedDuration, Timestamp};

use super::checks::{check_no_restore, check_stores, check_zones};
use super::context::ReplacementRun;
use super::evidence::{Check, Evidence};
use super::loss::is_broken;
use super::plan::ReplacementPlan;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::restore_tags::retirement::TagChange;
use crate::recover::action::{
    AwsCall, PhaseAction, RecoveryAction, RecoveryPhase, StepStatus, require_calls,
};
use crate::recover::job::{PHASE_TIMEOUT, RecoveryJob};
use crate::recover::observed::client_tokens::{MAX_TOKENS, TokenChoice};
use crate::recover::observed::{ObservedCluster, RecoverySettings};

/// How long a change may be retried. It is short, because the check that allowed it gets older.
const CHANGE_TIMEOUT: SignedDuration = SignedDuration::from_mins(3);
/// How long after its plan a replacement ends, even if it keeps returning to an earlier phase.
const MAX_DURATION: SignedDuration = SignedDuration::from_hours(3);

/// The calls that create the missing blank volumes.
#[derive(Default)]
struct Creations {
    calls: Vec<AwsCall>,
    /// The most client tokens that any of the calls has skipped.
    spent_tokens: usize,
}

/// Decides the next action of a confirmed replacement.
#[must_use]
pub fn next_action(
    plan: &ReplacementPlan,
    observed: &ObservedCluster,
    job: &RecoveryJob,
    settings: &RecoverySettings,
    now: Timestamp,
) -> PhaseAction {
    let run = ReplacementRun {
        plan,
        observed,
        job,
        settings,
        now,
    };
    run.steps().err().unwrap_or(PhaseAction {
        phase: RecoveryPhase::Rejoin,
        action: RecoveryAction::Done,
    })
}

fn stop(refusal: Refusal) -> RecoveryAction {
    RecoveryAction::stop(refusal.message)
}

impl<'a> ReplacementRun<'a> {
    fn steps(self) -> Result<(), PhaseAction> {
        use RecoveryPhase::{
            Attach, CheckQuorum, CreateBlank, RecheckQuorum, Rejoin, TerminateNode,
        };

        let Self { plan, observed, .. } = self;
        self.in_phase(CheckQuorum, self.check_still_valid())?;
        if let Err(loss) = plan.check_peer_volumes(observed) {
            return self.in_phase(CheckQuorum, self.end_after_second_loss(loss));
        }
        let creations = self.in_phase(CreateBlank, self.creations())?;
        if !creations.calls.is_empty() || !plan.volumes_to_retire(observed).is_empty() {
            self.in_phase(
                CheckQuorum,
                self.check_before_volumes(creations.spent_tokens),
            )?;
            // Retire first, so that no node finds two volumes.
            self.in_phase(CreateBlank, self.retire_volumes())?;
            self.in_phase(CreateBlank, require_calls(creations.calls))?;
        }
        self.in_phase(CreateBlank, self.wait_until_created())?;
        if let Some(node) = plan.node_to_terminate(observed) {
            self.in_phase(RecheckQuorum, self.check_before_termination())?;
            self.in_phase(
                TerminateNode,
                require_calls([AwsCall::Terminate(node.id.clone())]),
            )?;
        }
        self.in_phase(Attach, self.wait_until_attached())?;
        self.in_phase(Rejoin, self.wait_until_joined())
    }

    /// Attributes an unfinished step to its phase, and stops the run if that phase has timed out.
    fn in_phase<T>(self, phase: RecoveryPhase, status: StepStatus<T>) -> Result<T, PhaseAction> {
        let action = match status {
            Ok(value) => return Ok(value),
            Err(action) => action,
        };
        let (timeout, reason): (_, Text) = match phase {
            RecoveryPhase::CreateBlank => (
                CHANGE_TIMEOUT,
                "the member still lacks a usable blank volume".into(),
            ),
            RecoveryPhase::TerminateNode => (
                CHANGE_TIMEOUT,
                "the node has not begun to terminate. Check its termination protection".into(),
            ),
            RecoveryPhase::Attach => (
                PHASE_TIMEOUT,
                text![
                    "no node has attached the blank volume (",
                    links::DETACHED_VOLUMES,
                    ")"
                ],
            ),
            _ => (
                PHASE_TIMEOUT,
                "the temporary snapshots have not given a result".into(),
            ),
        };
        let is_overdue = self
            .phase_start(phase)
            .is_some_and(|since| self.now.duration_since(since) > timeout);
        if is_overdue && !matches!(action, RecoveryAction::Stop { .. }) {
            let minutes = timeout.as_mins();
            let action = RecoveryAction::stop(text!["after {minutes} minutes, ", reason]);
            return Err(PhaseAction { phase, action });
        }
        Err(PhaseAction { phase, action })
    }

    fn check_still_valid(self) -> StepStatus {
        if self.now.duration_since(self.job.id.planned_at()) > MAX_DURATION {
            let hours = MAX_DURATION.as_hours();
            return Err(RecoveryAction::stop(text![
                "the plan is over {hours} hours old"
            ]));
        }
        check_no_restore(self.observed).map_err(stop)?;
        self.plan.check_own_volumes(self.observed).map_err(stop)
    }

    /// Repeats the plan's safety checks with new snapshots of the peers, and of `volumes`.
    fn check_safety(
        self,
        check: Check<'a>,
        mut volumes: Vec<&'a Volume>,
    ) -> StepStatus<Evidence<'a>> {
        let Self { plan, observed, .. } = self;
        check_zones(observed).map_err(stop)?;
        check_stores(observed).map_err(stop)?;
        plan.check_node(observed).map_err(stop)?;
        for name in plan.peers.keys() {
            volumes.extend(plan.peer_volumes(observed, name));
        }
        let evidence = self.sampler(check, volumes).deep_evidence()?;
        plan.check_etcd(observed, &evidence).map_err(stop)?;
        Ok(evidence)
    }

    /// A node that has not mounted a volume attaches a blank one by itself, so creating the volume
    /// needs the same checks as terminating the node.
    fn check_before_volumes(self, spent_tokens: usize) -> StepStatus {
        let Self { plan, observed, .. } = self;
        let check = Check::BeforeVolumes(&self.job.id, spent_tokens);
        let evidence = self.check_safety(check, plan.volumes_to_retire(observed))?;
        for name in plan.lost.keys() {
            if let Some(volume) = plan.volume_to_retire(observed, name)
                && !is_broken(
                    volume,
                    &plan.peer_volumes(observed, name),
                    &evidence,
                    self.now,
                )
            {
                let id = &volume.id;
                return Err(RecoveryAction::stop(text![
                    "{id} has been written or attached since the plan, so its member may be working"
                ]));
            }
        }
        self.plan
            .check_membership(self.observed, &evidence)
            .map_err(stop)
    }

    fn check_before_termination(self) -> StepStatus {
        let evidence = self.check_safety(
            Check::BeforeTermination(&self.job.id),
            self.new_volumes().collect(),
        )?;
        // kops or another run may have created the volumes, even after the plan.
        let earlier_check = self.sampler(Check::BeforeVolumes(&self.job.id, 0), Vec::new());
        let is_first_change = !earlier_check.has_started();
        if is_first_change {
            self.plan
                .check_membership(self.observed, &evidence)
                .map_err(stop)?;
        }
        Ok(())
    }

    fn retire_volumes(self) -> StepStatus {
        let retirements = self
            .plan
            .retirements(self.observed, self.now)
            .map_err(stop)?;
        // Remove the tags only once EC2 lists their saved copy.
        let unsaved = retirements.iter().filter(|change| !change.write.is_empty());
        require_calls(unsaved.map(|change| {
            AwsCall::Retag(TagChange {
                remove: Tags::new(),
                ..change.clone()
            })
        }))?;
        require_calls(retirements.into_iter().map(AwsCall::Retag))
    }

    fn creations(self) -> StepStatus<Creations> {
        let Self {
            plan,
            observed,
            job,
            ..
        } = self;
        let is_untagged = |volume: &&Volume| {
            volume.is_attached()
                && !volume.is_retired()
                && tags::etcd_tags(&volume.tags).next().is_none()
        };
        let mut returned = observed
            .sent_tokens
            .volumes()
            .filter_map(|id| observed.volume(id));
        if let Some(Volume { id, .. }) = returned.find(is_untagged) {
            return Err(RecoveryAction::stop(text![
                "the member's new volume {id} is attached, but has lost its tags. If its data is \
                 bad, detach it. Otherwise tag it again"
            ]));
        }
        let mut creations = Creations::default();
        for mut new in plan
            .missing_volumes(observed, self.settings)
            .map_err(stop)?
        {
            match observed
                .sent_tokens
                .choose(&new.client_token, job.id.planned_at(), self.now)
            {
                TokenChoice::Send { token, spent } => {
                    new.client_token = token;
                    creations
                        .calls
                        .push(AwsCall::CreateBlankVolume(Box::new(new)));
                    creations.spent_tokens = creations.spent_tokens.max(spent);
                }
                TokenChoice::Wait => {
                    return Err(RecoveryAction::wait("EC2 does not list a blank volume yet"));
                }
                TokenChoice::Failed(id) => {
                    let key = printable::sentence(
                        new.kms_key.as_deref().unwrap_or("the default for EBS"),
                    );
                    return Err(RecoveryAction::stop(text![
                        "the blank volume {id} is gone. If nobody deleted it, EC2 could \
                         not use its KMS key ({key}). Check that the key is enabled, and that this \
                         role may use it"
                    ]));
                }
                TokenChoice::Exhausted => {
                    return Err(RecoveryAction::stop(text![
                        "{MAX_TOKENS} earlier blank volumes of this member are gone, so kops has to \
                         create the next one, as in the manual steps"
                    ]));
                }
            }
        }
        Ok(creations)
    }

    fn wait_until_created(self) -> StepStatus {
        match self
            .new_volumes()
            .find(|volume| volume.state == VolumeState::Creating)
        {
            Some(Volume { id, .. }) => Err(RecoveryAction::wait(text!["EC2 is creating {id}"])),
            None => Ok(()),
        }
    }
}
