//! Executes a plan: create, wait, retire, tag, accept. Between the steps it lists the volumes
//! again, and the plan decides whether the next step may start.

use std::mem;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::warning::WarningType;
use etcd_backup_contract::{links, text};
use etcd_backup_core::model::ec2::ids::{Member, MemberRef};
use etcd_backup_core::model::ec2::volume::Volume;
use etcd_backup_core::model::kops::acceptance::check_acceptance;
use etcd_backup_core::model::restore_tags::retirement::TagChange;
use etcd_backup_core::restore::{
    ApplyPhase, ApplyProgress, MemberRestorePlan, RestorePlan, StepDecision, StepName,
    UnlistedVolumePolicy,
};
use futures::future::join_all;

use super::calls::{RestoreClient, without_members};
use super::interruption::{ExecutionOutcome, FailedCall, RestoreInterruption};
use super::poll::PollBackoff;
use crate::RunContext;
use crate::aws::ec2::Ec2Client;
use crate::aws::error::AwsErrorKind;
use crate::aws::time;

/// The words that follow the reason for a withdrawal.
const WITHDRAWN: &str = ", so this restore was aborted and its new volumes were retired";

/// The phases of an apply, in order.
#[derive(Clone, Copy)]
enum Phase {
    /// Creates the volumes, which the members cannot discover yet.
    Create,
    /// Checks for concurrent restores, and for policies that would deny a later phase.
    Check,
    /// Retires all old volumes before any new one is tagged, so that old and new members never run
    /// together.
    Retire,
    Tag,
}

/// Applies the plans of one event, each with the listing that it was built from. No etcd cluster
/// begins a phase until all have finished the one before.
pub(crate) async fn apply(
    parts: Vec<(&RestorePlan, Vec<Volume>)>,
    ec2: &Ec2Client,
    run: RunContext<'_>,
) -> Vec<ExecutionOutcome> {
    let is_joint = parts.len() > 1;
    let mut has_begun_cutover = parts
        .iter()
        .any(|(plan, volumes)| plan.has_begun_cutover(volumes));
    let mut executors = Vec::new();
    for (plan, volumes) in parts {
        executors.push(ApplyExecutor {
            plan,
            client: RestoreClient::new(ec2, run, &plan.etcd_cluster),
            volumes,
            progress: ApplyProgress {
                created: plan.created_volumes(),
                ..ApplyProgress::default()
            },
            has_removed_old_tags: plan.has_retired(),
            retirements: Vec::new(),
            is_joint,
            interruption: None,
        });
    }
    for phase in [Phase::Create, Phase::Check, Phase::Retire, Phase::Tag] {
        has_begun_cutover |= matches!(phase, Phase::Retire);
        join_all(executors.iter_mut().map(|executor| executor.run(phase))).await;
        if executors.iter().any(|it| it.interruption.is_some()) {
            break;
        }
    }

    let mut interruptions = executors.iter().flat_map(|it| &it.interruption);
    let must_withdraw = interruptions.any(|it| matches!(it, RestoreInterruption::Withdraw(_)));
    if must_withdraw && !has_begun_cutover {
        return withdraw_all(executors).await;
    }
    let has_volumes = executors.iter().any(|it| !it.progress.created.is_empty());
    join_all(executors.into_iter().map(|it| it.finish(has_volumes))).await
}

/// Withdraws all parts of a restore that no member has noticed, so that nothing is left to undo.
async fn withdraw_all(executors: Vec<ApplyExecutor<'_>>) -> Vec<ExecutionOutcome> {
    let withdrawals = join_all(executors.iter().map(ApplyExecutor::retire_new_volumes)).await;
    let failure = withdrawals.into_iter().find_map(Result::err);
    let has_old_volumes = executors.iter().any(|it| !it.plan.retire.is_empty());
    let is_withdrawn = failure.is_none();
    let advice = match failure {
        Some(failure) => not_withdrawn_advice(failure),
        None if has_old_volumes => {
            text![
                "{WITHDRAWN}. It left the old volumes intact; ",
                Remedy::plan_again()
            ]
        }
        None => text!["{WITHDRAWN}; ", Remedy::plan_again()],
    };
    let outcome = |executor: ApplyExecutor<'_>| ExecutionOutcome {
        stop_reason: executor
            .interruption
            .map(|it| text![it.into_reason(), &advice]),
        progress: ApplyProgress {
            is_withdrawn,
            ..executor.progress
        },
    };
    executors.into_iter().map(outcome).collect()
}

fn not_withdrawn_advice(failure: RestoreInterruption) -> Text {
    text![
        ", but this restore's volumes could not be retired (",
        failure.into_reason(),
        "); ",
        Remedy::Undo
    ]
}

/// The state of one etcd cluster's apply. Each step takes the latest volume listing and returns an
/// updated one.
struct ApplyExecutor<'a> {
    plan: &'a RestorePlan,
    client: RestoreClient<'a>,
    /// The listing at the end of the last phase.
    volumes: Vec<Volume>,
    progress: ApplyProgress,
    /// Whether this run, or an earlier one of the same event, has removed tags from old volumes.
    has_removed_old_tags: bool,
    /// The changes with which this run has removed tags from old volumes.
    retirements: Vec<TagChange>,
    /// Whether the event also restores other etcd clusters.
    is_joint: bool,
    interruption: Option<RestoreInterruption>,
}

impl ApplyExecutor<'_> {
    async fn run(&mut self, phase: Phase) {
        let volumes = mem::take(&mut self.volumes);
        match self.run_steps(phase, volumes).await {
            Ok(volumes) => self.volumes = volumes,
            Err(interruption) => self.interruption = Some(interruption),
        }
    }

    /// `has_volumes` is whether any part of the restore has created a volume.
    async fn finish(mut self, has_volumes: bool) -> ExecutionOutcome {
        let replan_advice = self.replan_advice(has_volumes);
        let stop_reason = match self.interruption.take() {
            None => None,
            Some(RestoreInterruption::Withdraw(reason)) => {
                Some(match self.retire_new_volumes().await {
                    Ok(()) => text![reason, "{WITHDRAWN}; ", replan_advice],
                    Err(failure) => text![reason, not_withdrawn_advice(failure)],
                })
            }
            Some(interruption) => Some(interruption.into_apply_message(replan_advice)),
        };
        ExecutionOutcome {
            progress: self.progress,
            stop_reason,
        }
    }

    async fn run_steps(
        &mut self,
        phase: Phase,
        mut volumes: Vec<Volume>,
    ) -> Result<Vec<Volume>, RestoreInterruption> {
        match phase {
            Phase::Tag if self.plan.is_done() => self.check_acceptance(&volumes),
            _ if self.plan.is_done() => {}
            Phase::Create => {
                self.create_volumes().await?;
                volumes = self.wait_until_usable().await?;
            }
            _ if !self.plan.cut_over => {}
            Phase::Check => {
                if self.is_joint {
                    // Another etcd cluster's volumes may have taken minutes longer.
                    volumes = self.client.list_volumes().await?;
                }
                // Each restore tags its new volumes before this check, so if two restores run at
                // once, at least one of them sees the other's volumes.
                volumes = self.wait_until_safe(volumes, ApplyPhase::Created).await?;
                self.check_policies(&volumes).await?;
            }
            Phase::Retire => volumes = self.retire(volumes).await?,
            Phase::Tag => {
                volumes = self.tag_volumes(volumes).await?;
                self.progress.steps.insert((StepName::Accept, None));
                self.check_acceptance(&volumes);
            }
        }
        Ok(volumes)
    }

    /// Creates the volumes that no earlier attempt has created.
    async fn create_volumes(&mut self) -> Result<(), RestoreInterruption> {
        self.client.check_deadline()?;
        let missing: Vec<&MemberRestorePlan> = self
            .plan
            .members
            .iter()
            .filter(|member| member.created.is_none())
            .collect();
        let results = join_all(
            missing
                .iter()
                .map(|member| self.client.create_volume(member)),
        )
        .await;

        let mut failed = Vec::new();
        for (planned, response) in missing.into_iter().zip(results) {
            let member = &planned.member_ref.member;
            match response {
                Ok(volume) => {
                    self.client
                        .report_done(&format!("Created {volume} for member {member}"));
                    self.progress.created.insert(member.clone(), volume);
                    self.progress.record_step(StepName::Create, member);
                }
                Err(error) => failed.push(FailedCall {
                    prefix: format!("member {member}: "),
                    error,
                }),
            }
        }
        if !failed.is_empty() {
            return Err(self.classify_create_errors(&failed));
        }
        self.progress.last_completed = Some(StepName::Create);
        Ok(())
    }

    /// Classifies failed `CreateVolume` calls. If other volumes were created, an undo is required
    /// before a new plan.
    fn classify_create_errors(&self, failed: &[FailedCall]) -> RestoreInterruption {
        let reason = match RestoreInterruption::from_failures(failed) {
            RestoreInterruption::Refused(reason) => reason,
            transient => return transient,
        };
        let has_kind = |kind: AwsErrorKind| failed.iter().any(|call| call.error.kind == kind);
        let needs_undo = !self.progress.created.is_empty() || self.is_joint;

        // The snapshot is gone, EC2 does not offer such a volume, or it needs a new client token.
        if has_kind(AwsErrorKind::NotFound)
            || has_kind(AwsErrorKind::InvalidRequest)
            || has_kind(AwsErrorKind::TokenRejected)
        {
            if needs_undo && !self.is_joint {
                return RestoreInterruption::PlanAgain(text![reason, "; first ", Remedy::Undo]);
            }
            return RestoreInterruption::PlanAgain(reason);
        }
        if has_kind(AwsErrorKind::Denied) {
            return RestoreInterruption::Denied(reason);
        }
        let otherwise = if needs_undo {
            "undo this restore and create a new plan"
        } else {
            "create a new plan"
        };
        RestoreInterruption::Refused(text![
            reason,
            " (to restore with different values, {otherwise})"
        ])
    }

    /// Waits until the new volumes can be used. The SDK's own waiter does not stop at the state
    /// `error`, and fails if a volume is not listed yet.
    async fn wait_until_usable(&mut self) -> Result<Vec<Volume>, RestoreInterruption> {
        let mut backoff = PollBackoff::for_volumes();
        let volumes = loop {
            let volumes = self.client.list_volumes().await?;
            let unlisted = if backoff.is_expired() {
                UnlistedVolumePolicy::AssumeDeleted
            } else {
                UnlistedVolumePolicy::Wait
            };
            match self
                .plan
                .check_available(&self.progress.created, &volumes, unlisted)
            {
                StepDecision::Proceed => break volumes,
                StepDecision::Wait(reason) | StepDecision::WaitForOtherRestore(reason) => {
                    self.client.wait(&mut backoff, &reason).await?;
                }
                StepDecision::Withdraw(reason) => {
                    return Err(RestoreInterruption::Withdraw(reason.into()));
                }
                StepDecision::Aborted(reason) => {
                    return Err(RestoreInterruption::PlanAgain(reason.into()));
                }
            }
        };
        for member in self.plan.pending_members() {
            self.progress.record_step(StepName::Wait, member);
        }
        self.progress.last_completed = Some(StepName::Wait);
        self.client.report_done("The new volumes are ready");
        Ok(volumes)
    }

    /// Waits until no other restore works on these members, and EC2 shows the last change.
    async fn wait_until_safe(
        &self,
        mut volumes: Vec<Volume>,
        phase: ApplyPhase,
    ) -> Result<Vec<Volume>, RestoreInterruption> {
        let mut backoff = PollBackoff::for_tags();
        loop {
            match self
                .plan
                .check_step(&self.progress.created, &volumes, phase)
            {
                StepDecision::Proceed => return Ok(volumes),
                // The concurrent restore should have withdrawn but has not, so withdraw this one.
                StepDecision::WaitForOtherRestore(reason) if backoff.is_expired() => {
                    return Err(RestoreInterruption::Withdraw(reason.into()));
                }
                StepDecision::Wait(reason) if backoff.is_expired() => {
                    return Err(RestoreInterruption::Retry(reason.into()));
                }
                StepDecision::Wait(reason) | StepDecision::WaitForOtherRestore(reason) => {
                    self.client.wait(&mut backoff, &reason).await?;
                }
                StepDecision::Withdraw(reason) => {
                    return Err(RestoreInterruption::Withdraw(reason.into()));
                }
                // Another run has ended this restore, but this run has already added the kops tags
                // to the new volumes. Withdraw, so that those tags are removed again.
                StepDecision::Aborted(reason) if phase == ApplyPhase::Tagged => {
                    return Err(RestoreInterruption::Withdraw(reason.into()));
                }
                StepDecision::Aborted(_) if phase == ApplyPhase::Retired => {
                    let advice = self.plan.overtaken_advice(&self.retirements, &volumes);
                    return Err(RestoreInterruption::Overtaken(advice));
                }
                StepDecision::Aborted(reason) => {
                    return Err(RestoreInterruption::PlanAgain(reason.into()));
                }
            }
            volumes = self.client.list_volumes().await?;
        }
    }

    /// Dry-runs the later changes before any old volume loses its tags. IAM policies treat all
    /// members alike, so it is enough to test one old and one new volume.
    async fn check_policies(&self, volumes: &[Volume]) -> Result<(), RestoreInterruption> {
        // In a joint restore, another etcd cluster may have volumes to retire.
        if self.remaining_retirements(volumes)?.is_empty() && !self.is_joint {
            return Ok(());
        }
        let preflight = self.plan.preflight_tag_changes(volumes, time::now());
        let mut samples = Vec::new();
        for changes in [preflight, self.tag_changes(volumes)?] {
            if let Some((_, first)) = changes.into_iter().next() {
                samples.push(first);
            }
        }
        self.client.dry_run_changes(&samples).await
    }

    fn remaining_retirements(
        &self,
        volumes: &[Volume],
    ) -> Result<Vec<(Member, TagChange)>, RestoreInterruption> {
        self.plan
            .retirement_changes(&self.progress.created, volumes, time::now())
            .map_err(RestoreInterruption::Retry)
    }

    /// Saves the tags of the old volumes, and then removes them.
    async fn retire(&mut self, volumes: Vec<Volume>) -> Result<Vec<Volume>, RestoreInterruption> {
        let retirements = self.remaining_retirements(&volumes)?;
        if retirements.is_empty() {
            self.progress.last_completed = Some(StepName::Retire);
            return Ok(volumes);
        }

        // Remove a tag only after EC2 lists its saved copy, so that an undo can restore it.
        let changes = without_members(&retirements);
        let volumes = self.client.create_tags_and_wait(&changes).await?;
        // Check again before removing tags: if this restore was undone in the meantime, the old
        // volumes must keep their tags.
        self.wait_until_safe(volumes, ApplyPhase::Created).await?;

        // Set this before the calls, because some may succeed while others fail.
        self.has_removed_old_tags = true;
        self.retirements = changes;
        self.client.delete_tags(&self.retirements).await?;
        let volumes = self.client.list_volumes().await?;
        let volumes = self.wait_until_safe(volumes, ApplyPhase::Retired).await?;
        self.finish_step(StepName::Retire, &retirements, "Retired");
        Ok(volumes)
    }

    /// Adds the kops tags to this stage's new volumes, then removes the restore tags.
    async fn tag_volumes(
        &mut self,
        volumes: Vec<Volume>,
    ) -> Result<Vec<Volume>, RestoreInterruption> {
        let tag_changes = self.tag_changes(&volumes)?;
        let changes = without_members(&tag_changes);
        if changes
            .iter()
            .all(|change| change.write.is_empty() && change.remove.is_empty())
        {
            self.progress.last_completed = Some(StepName::Tag);
            return Ok(volumes);
        }

        let mut writes = changes.clone();
        writes.extend(self.plan.later_stage_tag_changes(&self.progress.created));
        self.client.create_tags(&writes).await?;
        // Check for concurrent restores again before removing the restore tags. Two restores that
        // missed each other earlier need those tags to decide which one withdraws.
        let volumes = self.client.list_volumes().await?;
        let volumes = self.wait_until_safe(volumes, ApplyPhase::Tagged).await?;

        // Remove the restore tags last. If this run is interrupted before then, the remaining
        // restore tags tell the next run that custom tags may be missing.
        self.remove_policy_tags(&volumes).await;
        self.write_custom_tags(&volumes).await;
        let volumes = self.client.delete_tags_and_wait(&changes).await?;
        let volumes = self.wait_until_safe(volumes, ApplyPhase::Tagged).await?;
        self.finish_step(StepName::Tag, &tag_changes, "Tagged");
        Ok(volumes)
    }

    fn tag_changes(
        &self,
        volumes: &[Volume],
    ) -> Result<Vec<(Member, TagChange)>, RestoreInterruption> {
        self.plan
            .kops_tag_changes(&self.progress.created, volumes)
            .map_err(RestoreInterruption::Retry)
    }

    /// Removes the tags that were set only because policies require them at volume creation. A
    /// failure is only a warning, because the volumes still work with these tags.
    async fn remove_policy_tags(&mut self, volumes: &[Volume]) {
        for (member, change) in self
            .plan
            .required_tag_removals(&self.progress.created, volumes)
        {
            if let Err(error) = self.client.untag_volume(&change).await {
                let message = format!(
                    "member {member}: {} still has the `VOLUME_TAGS` tags, which `kops update \
                     cluster` will remove: {error}",
                    change.volume
                );
                self.add_tag_warning(member, message);
            }
        }
    }

    /// Writes the missing custom tags. A failure is only a warning: the volumes also work without
    /// custom tags.
    async fn write_custom_tags(&mut self, volumes: &[Volume]) {
        for (member, change) in self
            .plan
            .custom_tag_changes(&self.progress.created, volumes)
        {
            if let Err(error) = self.client.tag_volume(&change).await {
                let message = format!(
                    "member {member}: {} lacks custom tags that the old volume had; add them \
                     manually if you need them: {error}",
                    change.volume
                );
                self.add_tag_warning(member, message);
            }
        }
    }

    fn add_tag_warning(&mut self, member: Member, message: String) {
        let member_ref = MemberRef {
            etcd_cluster: self.plan.etcd_cluster.clone(),
            member,
        };
        self.progress
            .warnings
            .push(member_ref.warning(WarningType::LabelsRefused, message));
    }

    /// Records a step as completed, and reports each of its changes with the given verb.
    fn finish_step(&mut self, step: StepName, changes: &[(Member, TagChange)], verb: &str) {
        for (member, change) in changes {
            self.client
                .report_done(&format!("{verb} {} of member {member}", change.volume));
            self.progress.record_step(step, member);
        }
        self.progress.last_completed = Some(step);
    }

    /// Runs the final step, which records the volumes that kops, protokube and etcd-manager would
    /// discover.
    fn check_acceptance(&mut self, volumes: &[Volume]) {
        self.progress.last_completed = Some(StepName::Accept);
        if !self.plan.cut_over {
            return;
        }
        let unforeseen_keys = self.plan.kms_key_warnings(&self.progress.created, volumes);
        self.progress.warnings.extend(unforeseen_keys);
        self.progress.acceptance = Some(check_acceptance(
            volumes,
            &self.plan.expected_discovery(&self.progress.created),
        ));
    }

    /// Retires this restore's volumes, so that they belong to no member.
    async fn retire_new_volumes(&self) -> Result<(), RestoreInterruption> {
        let volumes = self.client.list_volumes().await?;
        let withdrawals =
            self.plan
                .withdrawal_changes(&self.progress.created, &volumes, time::now());
        self.client.change_tags(&withdrawals).await?;
        Ok(())
    }

    /// Returns the advice for when resending the same event cannot resume the restore.
    fn replan_advice(&self, has_volumes: bool) -> Text {
        if self.plan.stage > 1 {
            text![
                "the first-stage members keep running: replace the others (",
                links::ONE_MEMBER_LOST,
                "), or ",
                Remedy::Undo,
                " and ",
                Remedy::plan_again(),
            ]
        } else if self.has_removed_old_tags {
            text![
                "the old volumes are already retired. To get them back, ",
                Remedy::Undo,
                ". Then ",
                Remedy::plan_again(),
            ]
        } else if self.is_joint && has_volumes {
            text![
                "to release any volumes that this restore has created or retired, ",
                Remedy::Undo,
                ". Then ",
                Remedy::plan_again(),
            ]
        } else {
            text![Remedy::plan_again()]
        }
    }
}
