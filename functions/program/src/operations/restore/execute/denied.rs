//! Adds a warning to a plan for each call that EC2 would refuse. Dry runs (`DryRun`) show this, and
//! change nothing.

use etcd_backup_core::contract::warning::{Warning, WarningType};
use etcd_backup_core::model::ec2::ids::Lineage;
use etcd_backup_core::model::ec2::volume::Volume;
use etcd_backup_core::model::restore_marks::parking::TagChange;
use etcd_backup_core::restore::{MemberPlan, RestorePlan};
use futures::future::{join, join_all};
use tokio::time::timeout_at;

use crate::aws::ec2::Ec2;
use crate::aws::failure::{Failure, Meaning};
use crate::aws::time;
use crate::operations::Deadline;

/// Asks EC2 whether it would make the plan's volumes, and would allow retiring the old ones.
pub(crate) async fn denied(
    plan: &RestorePlan,
    volumes: &[Volume],
    ec2: &Ec2,
    deadline: Deadline,
) -> Vec<Warning> {
    let asking = &Asking { ec2, deadline };
    let missing = plan.members.iter().filter(|member| member.made.is_none());
    let new = join_all(missing.map(|member| asking.new_volume(member)));
    let retired = plan.would_retire(volumes, time::now());
    let old = join_all(retired.into_iter().map(|(member, change)| async move {
        asking
            .old_volume(
                &Lineage {
                    etcd_cluster: plan.etcd_cluster.clone(),
                    member,
                },
                &change,
            )
            .await
    }));
    let (new, old) = join(new, old).await;
    let (mut warnings, mut unanswered) = (Vec::new(), None);
    for answer in new.into_iter().chain(old) {
        match answer {
            Ok(warning) => warnings.extend(warning),
            Err(failure) => unanswered = Some(failure),
        }
    }
    warnings.extend(unanswered.map(|failure| {
        let message = format!(
            "EC2 did not say of every change whether a policy would deny it, so plan again before \
             you stop the control-plane nodes: {failure}"
        );
        plan.etcd_cluster
            .warning(WarningType::AnswerIncomplete, message)
    }));
    warnings
}

struct Asking<'a> {
    ec2: &'a Ec2,
    deadline: Deadline,
}

/// The warning, if EC2 would refuse. An error if EC2 did not say.
type Answer = Result<Option<Warning>, Failure>;

impl Asking<'_> {
    async fn new_volume(&self, plan: &MemberPlan) -> Answer {
        let Lineage { member, .. } = &plan.lineage;
        let permit = self.ec2.permit().await;
        let Some(refusal) = self
            .refusal(self.ec2.would_create_volume(&plan.new, &permit))
            .await?
        else {
            return Ok(None);
        };
        let bare = plan.new.without_labels();
        let is_of_labels = refusal.meaning == Meaning::Denied && !plan.new.labels.is_empty();
        if is_of_labels
            && self
                .refusal(self.ec2.would_create_volume(&bare, &permit))
                .await?
                .is_none()
        {
            let message = format!(
                "member {member}: its volume will be made without custom tags, because a policy \
                 refuses one: {refusal}"
            );
            return Ok(Some(
                plan.lineage.warning(WarningType::LabelsRefused, message),
            ));
        }
        let message = format!("member {member}: EC2 would refuse to make its volume: {refusal}");
        Ok(Some(
            plan.lineage.warning(WarningType::ApplyWouldFail, message),
        ))
    }

    async fn old_volume(
        &self,
        lineage: &Lineage,
        TagChange {
            volume,
            write,
            take,
        }: &TagChange,
    ) -> Answer {
        let permit = self.ec2.permit().await;
        let refusal = self
            .refusal(self.ec2.would_change_tags(volume, write, take, &permit))
            .await?;
        Ok(refusal.map(|refusal| {
            let message = format!(
                "member {}: EC2 would not allow {volume} to be retired, so the apply would stop \
                 there: {refusal}",
                lineage.member
            );
            lineage.warning(WarningType::ApplyWouldFail, message)
        }))
    }

    /// Why EC2 would refuse a call for good. `None` if it would accept the call.
    async fn refusal(
        &self,
        asked: impl Future<Output = Result<(), Failure>>,
    ) -> Result<Option<Failure>, Failure> {
        let answer = timeout_at(self.deadline.stop_waiting, asked).await;
        match answer.unwrap_or_else(|_| Err(Failure::no_answer("EC2"))) {
            Err(failure) if failure.is_passing() => Err(failure),
            answer => Ok(answer.err()),
        }
    }
}
