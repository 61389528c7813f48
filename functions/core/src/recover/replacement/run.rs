//! Decides a replacement's next action. As in a recovery, the steps are checked from the start each
//! time, so a run can be killed, repeated or joined by another at any point.

use etcd_backup_contract::advice::{Text, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::{links, text};
use jiff::{SignedDuration, Timestamp};

use super::checks::{check_no_restore, check_stores, check_zones};
use super::evidence::{Check, Evidence, Sampler};
use super::loss::is_broken;
use super::plan::{MemberVolume, ReplacementPlan};
use crate::model::ec2::tags::Tags;
use crate::model::ec2::volume::{Volume, VolumeState, describe_failure};
use crate::model::restore_tags::retirement::TagChange;
use crate::recover::action::{
    AwsCall, NextAction, RecoveryAction, RecoveryPhase, StepStatus, require_calls,
};
use crate::recover::observed::{ObservedCluster, RecoverySettings};
use crate::recover::run::job::{PHASE_TIMEOUT, RecoveryJob};

/// How long a change may be retried. It is short, because the check that allowed it gets older.
const CHANGE_TIMEOUT: SignedDuration = SignedDuration::from_mins(3);
/// How long after its plan a replacement ends, even if it keeps returning to an earlier phase.
const MAX_DURATION: SignedDuration = SignedDuration::from_hours(3);

/// The inputs for deciding one action.
#[derive(Clone, Copy)]
pub(super) struct ReplacementRun<'a> {
    pub plan: &'a ReplacementPlan,
    pub observed: &'a ObservedCluster,
    pub job: &'a RecoveryJob,
    settings: &'a RecoverySettings,
    now: Timestamp,
}

/// Decides the next action of a confirmed replacement.
#[must_use]
pub fn next_action(
    plan: &ReplacementPlan,
    observed: &ObservedCluster,
    job: &RecoveryJob,
    settings: &RecoverySettings,
    now: Timestamp,
) -> NextAction {
    let run = ReplacementRun {
        plan,
        observed,
        job,
        settings,
        now,
    };
    run.steps().err().unwrap_or(NextAction {
        phase: RecoveryPhase::Rejoin,
        action: RecoveryAction::Done,
    })
}

fn stop(refusal: Refusal) -> RecoveryAction {
    RecoveryAction::stop(refusal.message)
}

impl<'a> ReplacementRun<'a> {
    fn steps(self) -> Result<(), NextAction> {
        use RecoveryPhase::{
            Attach, CheckQuorum, CreateBlank, RecheckQuorum, Rejoin, TerminateNode,
        };

        let Self { plan, observed, .. } = self;
        self.in_phase(CheckQuorum, self.check_still_valid())?;
        let lacks_volume = plan
            .lost
            .keys()
            .any(|name| plan.new_volume(observed, name).is_none());
        if lacks_volume || !plan.volumes_to_retire(observed).is_empty() {
            self.in_phase(CheckQuorum, self.check_before_volumes())?;
            self.in_phase(CreateBlank, self.replace_volumes())?;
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
    fn in_phase(self, phase: RecoveryPhase, status: StepStatus) -> Result<(), NextAction> {
        let Err(action) = status else { return Ok(()) };
        let (timeout, reason): (_, Text) = match phase {
            RecoveryPhase::CreateBlank => (
                CHANGE_TIMEOUT,
                "the member still lacks a usable blank volume. If EC2 deleted it, check its KMS key. \
                 Then let kops create the volume"
                    .into(),
            ),
            RecoveryPhase::TerminateNode => (
                CHANGE_TIMEOUT,
                "the node has not begun to terminate. Check its termination protection".into(),
            ),
            RecoveryPhase::Attach => (
                PHASE_TIMEOUT,
                text!["no node has attached the blank volume (", links::DETACHED_VOLUMES, ")"],
            ),
            _ => (PHASE_TIMEOUT, "the temporary snapshots have not given a result".into()),
        };
        let is_overdue = self
            .phase_start(phase)
            .is_some_and(|since| self.now.duration_since(since) > timeout);
        if is_overdue && !matches!(action, RecoveryAction::Stop { .. }) {
            let minutes = timeout.as_mins();
            let action = RecoveryAction::stop(text!["after {minutes} minutes, ", reason]);
            return Err(NextAction { phase, action });
        }
        Err(NextAction { phase, action })
    }

    pub(super) fn phase_start(self, phase: RecoveryPhase) -> Option<Timestamp> {
        self.job
            .current
            .filter(|current| current.phase == phase)
            .map(|current| current.since)
    }

    fn check_still_valid(self) -> StepStatus {
        if self.now.duration_since(self.job.id.planned_at()) > MAX_DURATION {
            let hours = MAX_DURATION.as_hours();
            return Err(RecoveryAction::stop(text![
                "the plan is over {hours} hours old"
            ]));
        }
        self.plan.check_unchanged(self.observed).map_err(stop)
    }

    pub(super) fn sampler(self, check: Check<'a>, volumes: Vec<&'a Volume>) -> Sampler<'a> {
        Sampler {
            observed: self.observed,
            settings: self.settings,
            member: &self.plan.member,
            run_started: Some(self.job.confirmed_at),
            check,
            volumes,
            now: self.now,
        }
    }

    /// Repeats the plan's safety checks with new snapshots.
    fn check_safety(self, check: Check<'a>) -> StepStatus<Evidence<'a>> {
        let Self { plan, observed, .. } = self;
        check_zones(observed).map_err(stop)?;
        check_stores(observed).map_err(stop)?;
        plan.check_node(observed).map_err(stop)?;
        let mut volumes = plan.volumes_to_retire(observed);
        for name in plan.peers.keys() {
            volumes.extend(plan.peer_volumes(observed, name));
        }
        let evidence = self.sampler(check, volumes).evidence()?;
        plan.check_etcd(observed, &evidence).map_err(stop)?;
        Ok(evidence)
    }

    /// A node that has not mounted a volume attaches a blank one by itself, so creating the volume
    /// needs the same checks as terminating the node.
    fn check_before_volumes(self) -> StepStatus {
        let evidence = self.check_safety(Check::BeforeVolumes(&self.job.id))?;
        for volume in self.plan.volumes_to_retire(self.observed) {
            if !is_broken(volume, &evidence, self.now) {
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
        let evidence = self.check_safety(Check::BeforeTermination(&self.job.id))?;
        // kops or another run may have created the volumes, even after the plan.
        let earlier_check = self.sampler(Check::BeforeVolumes(&self.job.id), Vec::new());
        let is_first_change = !earlier_check.has_started();
        if is_first_change {
            self.plan
                .check_membership(self.observed, &evidence)
                .map_err(stop)?;
        }
        Ok(())
    }

    /// Retires the broken volumes, and only then creates blank ones, so that no node finds two.
    fn replace_volumes(self) -> StepStatus {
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
        require_calls(retirements.into_iter().map(AwsCall::Retag))?;
        require_calls(
            self.plan
                .creations(self.observed, self.settings)
                .map_err(stop)?,
        )
    }

    fn new_volumes(self) -> impl Iterator<Item = &'a Volume> {
        self.plan
            .lost
            .keys()
            .filter_map(move |name| self.plan.new_volume(self.observed, name))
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

    fn wait_until_attached(self) -> StepStatus {
        match self.new_volumes().find(|volume| !volume.is_attached()) {
            Some(Volume { id, .. }) => {
                Err(RecoveryAction::wait(text!["no node has attached {id} yet"]))
            }
            None => Ok(()),
        }
    }
}

impl ReplacementPlan {
    /// Checks that nothing but a replacement of this member has changed the cluster since the plan.
    pub fn check_unchanged(&self, observed: &ObservedCluster) -> Result<(), Refusal> {
        let changed = |reason: Text| Err(Refusal::new(RefusalKind::PlanChanged, reason));
        check_no_restore(observed)?;
        for (name, peers) in &self.peers {
            let live = observed.live_volumes(name);
            for id in peers {
                if !live
                    .iter()
                    .any(|volume| volume.id == *id && volume.state.can_be_snapshotted())
                {
                    return changed(text![
                        "{id} of {name} has been lost or retired since the plan"
                    ]);
                }
            }
        }
        let member = &self.member;
        for (name, lost) in &self.lost {
            match (&self.new_volumes(observed, name)[..], &lost.volume) {
                ([], MemberVolume::Blank(id)) => {
                    return changed(text!["the blank volume {id} is gone"]);
                }
                ([], _) => {}
                ([volume], _) if volume.state == VolumeState::Error => {
                    return changed(describe_failure(volume).into());
                }
                ([volume], _)
                    if volume.snapshot.is_none() && lost.volume.old() != Some(&volume.id) => {}
                (volumes, _) => {
                    let ids = join(volumes.iter().map(|volume| &volume.id));
                    return changed(text![
                        "member {member} of {name} must have exactly one blank volume, but has {ids}"
                    ]);
                }
            }
        }
        Ok(())
    }
}
