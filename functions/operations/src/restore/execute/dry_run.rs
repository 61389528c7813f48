//! Uses dry runs (`DryRun`) to warn about each of a plan's calls that EC2 would reject. Changes
//! nothing.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_core::model::ec2::ids::MemberRef;
use etcd_backup_core::model::ec2::volume::Volume;
use etcd_backup_core::model::restore_tags::retirement::TagChange;
use etcd_backup_core::restore::{MemberRestorePlan, RestorePlan};
use futures::future::{join, join_all};

use super::calls::with_deadline;
use crate::Deadline;
use crate::aws::ec2::Ec2Client;
use crate::aws::error::{AwsError, AwsErrorKind};
use crate::aws::time;

/// Checks whether EC2 would create the plan's volumes and allow retiring the old ones, and returns
/// warnings if not.
pub(crate) async fn dry_run_plan(
    plan: &RestorePlan,
    volumes: &[Volume],
    ec2: &Ec2Client,
    deadline: Deadline,
) -> Vec<Warning> {
    let dry_runs = DryRunner { ec2, deadline };
    let mut creations = Vec::new();
    for member in &plan.members {
        if member.created.is_none() {
            creations.push(dry_runs.check_create(member));
        }
    }
    let mut retirements = Vec::new();
    for (member, change) in plan.preflight_tag_changes(volumes, time::now()) {
        let member_ref = MemberRef {
            etcd_cluster: plan.etcd_cluster.clone(),
            member,
        };
        retirements.push(dry_runs.check_retire(member_ref, change));
    }
    let (creations, retirements) = join(join_all(creations), join_all(retirements)).await;

    let mut warnings = Vec::new();
    let mut last_transient_error = None;
    for response in creations.into_iter().chain(retirements) {
        match response {
            Ok(warning) => warnings.extend(warning),
            Err(error) => last_transient_error = Some(error),
        }
    }
    if let Some(error) = last_transient_error {
        let message = format!(
            "EC2 did not confirm that your policies allow every change, so plan again before you \
             stop the control-plane nodes: {error}"
        );
        warnings.push(
            plan.etcd_cluster
                .warning(WarningType::AnswerIncomplete, message),
        );
    }
    warnings
}

struct DryRunner<'a> {
    ec2: &'a Ec2Client,
    deadline: Deadline,
}

/// The result of a dry run: a warning if EC2 would reject the call, or an error if it was
/// inconclusive.
type DryRunResult = Result<Option<Warning>, AwsError>;

impl DryRunner<'_> {
    /// Checks whether EC2 would create the member's volume.
    async fn check_create(&self, plan: &MemberRestorePlan) -> DryRunResult {
        let member_ref = &plan.member_ref;
        let member = &member_ref.member;
        let permit = self.ec2.permit().await;
        let dry_run = Box::pin(self.ec2.dry_run_create_volume(&plan.new, &permit));
        let refusal = self.permanent_error(dry_run).await?;
        let Some(refusal) = refusal else {
            return Ok(None);
        };

        // If a policy only denies a custom tag, the apply creates the volume without custom tags.
        if refusal.kind == AwsErrorKind::Denied && !plan.new.custom_tags.is_empty() {
            let bare = plan.new.without_custom_tags();
            let dry_run = Box::pin(self.ec2.dry_run_create_volume(&bare, &permit));
            let bare_refusal = self.permanent_error(dry_run).await?;
            if bare_refusal.is_none() {
                let message = format!(
                    "member {member}: its volume will be created without custom tags, because a \
                     policy denies one of them: {refusal}"
                );
                return Ok(Some(
                    member_ref.warning(WarningType::LabelsRefused, message),
                ));
            }
        }
        let name = &member_ref.etcd_cluster.name;
        let message = text![
            "EC2 would refuse to create a volume for ",
            Text::subject(format!("member {member} of {name}")),
            ": {refusal}"
        ];
        Ok(Some(
            member_ref.warning(WarningType::ApplyWouldFail, message),
        ))
    }

    /// Checks whether EC2 would allow the tag change that retires a member's old volume.
    async fn check_retire(&self, member_ref: MemberRef, change: TagChange) -> DryRunResult {
        let TagChange {
            volume,
            write,
            remove,
        } = &change;
        let permit = self.ec2.permit().await;
        let refusal = self
            .permanent_error(self.ec2.dry_run_change_tags(volume, write, remove, &permit))
            .await?;
        let Some(refusal) = refusal else {
            return Ok(None);
        };
        let (member, name) = (&member_ref.member, &member_ref.etcd_cluster.name);
        let message = text![
            "EC2 would not allow ",
            Text::subject(format!("{volume} (member {member} of {name})")),
            " to be retired, so the apply would stop there: {refusal}"
        ];
        Ok(Some(
            member_ref.warning(WarningType::ApplyWouldFail, message),
        ))
    }

    /// Awaits a dry run, and returns its permanent error, or `None` if the call would be allowed.
    /// Fails on a transient error.
    async fn permanent_error(
        &self,
        dry_run: impl Future<Output = Result<(), AwsError>>,
    ) -> Result<Option<AwsError>, AwsError> {
        match with_deadline(self.deadline, dry_run).await {
            Ok(()) => Ok(None),
            Err(error) if error.is_transient() => Err(error),
            Err(refusal) => Ok(Some(refusal)),
        }
    }
}
