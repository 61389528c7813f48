//! Executes a plan: create, wait, retire, tag, accept. Between the steps it lists the volumes
//! again, and the plan decides whether the next step may start.

use etcd_backup_core::contract::advice::{Remedy, Text};
use etcd_backup_core::contract::warning::WarningType;
use etcd_backup_core::model::ec2::ids::{Lineage, Member};
use etcd_backup_core::model::ec2::volume::Volume;
use etcd_backup_core::model::kops::acceptance::acceptance;
use etcd_backup_core::model::restore_marks::parking::TagChange;
use etcd_backup_core::restore::{ApplyPhase, Clearance, Done, RestorePlan, StepName};
use etcd_backup_core::text;
use futures::future::join_all;

use super::calls::{Calls, Pause, changes};
use super::interruption::Interruption;
use crate::aws::ec2::Ec2;
use crate::aws::failure::Meaning;
use crate::aws::time;
use crate::operations::Run;

/// Executes a plan. Returns what was done, and why the run stopped early, if it did.
pub(crate) async fn apply(
    plan: &RestorePlan,
    volumes: Vec<Volume>,
    ec2: &Ec2,
    Run { deadline, sink, .. }: Run<'_>,
) -> (Done, Option<Text>) {
    let calls = Calls {
        ec2,
        deadline,
        sink,
        etcd_cluster: &plan.etcd_cluster,
    };
    let done = Done {
        made: plan.made(),
        ..Done::default()
    };
    let mut run = Applying {
        plan,
        calls,
        done,
        has_taken: plan.has_retired(),
    };
    let stopped = match run.steps(volumes).await {
        Ok(()) => None,
        Err(Interruption::Withdraw(why)) => Some(match run.withdraw().await {
            Ok(()) => {
                let why = text![
                    why,
                    ", so this restore has withdrawn and retired its volumes"
                ];
                Interruption::PlanAgain(why).stopped(run.what_then())
            }
            Err(failed) => {
                let why = text![
                    why,
                    ", but this restore's volumes could not be withdrawn (",
                    failed,
                    ")"
                ];
                Interruption::PlanAgain(why).stopped(text![Remedy::Undo])
            }
        }),
        Err(interruption) => Some(interruption.stopped(run.what_then())),
    };
    (run.done, stopped)
}

struct Applying<'a> {
    plan: &'a RestorePlan,
    calls: Calls<'a>,
    done: Done,
    /// Whether this run, or an earlier one of the same event, has removed tags from old volumes.
    has_taken: bool,
}

impl Applying<'_> {
    async fn steps(&mut self, volumes: Vec<Volume>) -> Result<(), Interruption> {
        if self.plan.is_done() {
            self.accept(&volumes);
            return Ok(());
        }
        let volumes = self.make_volumes().await?;
        if self.plan.cut_over {
            self.cut_over(volumes).await
        } else {
            Ok(())
        }
    }

    /// No member finds them yet.
    async fn make_volumes(&mut self) -> Result<Vec<Volume>, Interruption> {
        self.create().await?;
        self.wait().await
    }

    async fn cut_over(&mut self, volumes: Vec<Volume>) -> Result<(), Interruption> {
        let volumes = self.settled(volumes, ApplyPhase::Created).await?;
        let volumes = self.retire(volumes).await?;
        let volumes = self.tag(volumes).await?;
        self.done.steps.insert((StepName::Accept, None));
        self.accept(&volumes);
        Ok(())
    }

    /// What the operator does next if the same event cannot continue.
    fn what_then(&self) -> Text {
        if self.plan.stage > 1 {
            text![
                "the members of the first stage keep running: replace the others \
                 (docs/restore.md#one-of-three-members-is-lost), or ",
                Remedy::Undo,
                " and ",
                Remedy::plan_again(),
            ]
        } else if self.has_taken {
            text![
                "the old volumes are already retired. To get them back, ",
                Remedy::Undo,
                ". Then ",
                Remedy::plan_again(),
            ]
        } else {
            text![Remedy::plan_again()]
        }
    }

    async fn create(&mut self) -> Result<(), Interruption> {
        self.calls.check_time()?;
        let missing = self
            .plan
            .members
            .iter()
            .filter(|member| member.made.is_none());
        let creating = missing.map(|member| async {
            let create = async {
                self.calls
                    .ec2
                    .create_volume_anyhow(&member.new, &self.calls.permit().await)
                    .await
            };
            (&member.lineage.member, self.calls.call(create).await)
        });
        let mut failures = Vec::new();
        for (member, created) in join_all(creating).await {
            match created {
                Ok(volume) => {
                    self.calls
                        .did(&format!("Created {volume} for member {member}"));
                    self.done.made.insert(member.clone(), volume);
                    self.done
                        .steps
                        .insert((StepName::Create, Some(member.clone())));
                }
                Err(failure) => failures.push((format!("member {member}: "), failure)),
            }
        }
        if !failures.is_empty() {
            // The snapshot is gone, or EC2 does not offer such a volume.
            let is_over = failures
                .iter()
                .any(|(_, one)| matches!(one.meaning, Meaning::NotFound | Meaning::Wrong));
            let is_denied = failures
                .iter()
                .any(|(_, one)| one.meaning == Meaning::Denied);
            return Err(match Interruption::of(&failures) {
                Interruption::Refused(why) if is_over && self.done.made.is_empty() => {
                    Interruption::PlanAgain(why)
                }
                Interruption::Refused(why) if is_over => {
                    Interruption::PlanAgain(text![why, "; first ", Remedy::Undo])
                }
                Interruption::Refused(why) if is_denied => Interruption::Denied(why),
                Interruption::Refused(why) if self.done.made.is_empty() => {
                    Interruption::Refused(text![
                        why,
                        " (to restore with other values, make a new plan)"
                    ])
                }
                Interruption::Refused(why) => Interruption::Refused(text![
                    why,
                    " (to restore with other values, undo this restore, and make a new plan)",
                ]),
                interruption => interruption,
            });
        }
        self.done.passed = Some(StepName::Create);
        Ok(())
    }

    /// Waits until the new volumes can be used. The SDK's own waiter does not stop at the state
    /// `error`, and fails if a volume is not listed yet.
    async fn wait(&mut self) -> Result<Vec<Volume>, Interruption> {
        let mut pause = Pause::for_volumes();
        loop {
            let volumes = self.calls.list_volumes().await?;
            match self
                .plan
                .available(&self.done.made, &volumes, !pause.is_over())
            {
                Clearance::Clear => {
                    self.plan
                        .waited_for()
                        .for_each(|member| self.done.step(StepName::Wait, member));
                    self.done.passed = Some(StepName::Wait);
                    self.calls.did("The new volumes can be used");
                    return Ok(volumes);
                }
                Clearance::Wait(why) | Clearance::WaitForRival(why) => {
                    self.calls.pause(&mut pause, &why).await?
                }
                Clearance::Withdraw(why) => return Err(Interruption::Withdraw(why.into())),
                Clearance::Over(why) => return Err(Interruption::PlanAgain(why.into())),
            }
        }
    }

    /// Waits until no other restore works on these members, and EC2 shows the written tags.
    async fn settled(
        &self,
        mut volumes: Vec<Volume>,
        phase: ApplyPhase,
    ) -> Result<Vec<Volume>, Interruption> {
        let mut pause = Pause::for_tags();
        loop {
            match self.plan.clearance(&self.done.made, &volumes, phase) {
                Clearance::Clear => return Ok(volumes),
                Clearance::WaitForRival(why) if pause.is_over() => {
                    return Err(Interruption::Withdraw(why.into()));
                }
                Clearance::Wait(why) if pause.is_over() => {
                    return Err(Interruption::Retry(why.into()));
                }
                Clearance::Wait(why) | Clearance::WaitForRival(why) => {
                    self.calls.pause(&mut pause, &why).await?
                }
                Clearance::Withdraw(why) => return Err(Interruption::Withdraw(why.into())),
                // Somebody has ended this restore. The tags that this run has written must not stay
                // on its volumes.
                Clearance::Over(why) if phase == ApplyPhase::Tagged => {
                    return Err(Interruption::Withdraw(why.into()));
                }
                Clearance::Over(why) => return Err(Interruption::PlanAgain(why.into())),
            }
            volumes = self.calls.list_volumes().await?;
        }
    }

    /// Retires all old volumes before the first new one is tagged, so that old and new members
    /// never meet.
    async fn retire(&mut self, volumes: Vec<Volume>) -> Result<Vec<Volume>, Interruption> {
        let now = time::now();
        let retirements = self
            .plan
            .retirements(&self.done.made, &volumes, now)
            .map_err(|why| Interruption::Retry(why.into()))?;
        if retirements.is_empty() {
            self.done.passed = Some(StepName::Retire);
            return Ok(volumes);
        }
        let taggings = self
            .plan
            .taggings(&self.done.made, &volumes)
            .map_err(|why| Interruption::Retry(why.into()))?;
        // Policies treat the members alike, so one old and one new volume are enough.
        let asked = self
            .plan
            .would_retire(&volumes, now)
            .into_iter()
            .take(1)
            .chain(taggings.into_iter().take(1));
        self.calls.ask(&changes(&asked.collect::<Vec<_>>())).await?;
        let changes = changes(&retirements);
        let volumes = self.calls.write_and_see(&changes).await?;
        // If somebody has undone this restore, the old volumes keep their tags.
        self.settled(volumes, ApplyPhase::Created).await?;
        self.has_taken = true;
        self.calls.take(changes.iter()).await?;
        let volumes = self
            .settled(self.calls.list_volumes().await?, ApplyPhase::Retired)
            .await?;
        self.did(StepName::Retire, &retirements, "Retired");
        Ok(volumes)
    }

    async fn tag(&mut self, volumes: Vec<Volume>) -> Result<Vec<Volume>, Interruption> {
        let taggings = self
            .plan
            .taggings(&self.done.made, &volumes)
            .map_err(|why| Interruption::Retry(why.into()))?;
        if taggings
            .iter()
            .all(|(_, change)| change.write.is_empty() && change.take.is_empty())
        {
            self.done.passed = Some(StepName::Tag);
            return Ok(volumes);
        }
        let changes = changes(&taggings);
        self.calls
            .write(
                changes
                    .iter()
                    .chain(&self.plan.waiting_marks(&self.done.made)),
            )
            .await?;
        // While the new volumes have the restores' own tags, two restores that missed each other
        // can still decide who withdraws.
        let volumes = self
            .settled(self.calls.list_volumes().await?, ApplyPhase::Tagged)
            .await?;
        // If this run stops here, the same tags show the next run that labels may be missing.
        self.take_required(&volumes).await;
        self.label(&volumes).await;
        let volumes = self.calls.take_and_see(&changes).await?;
        let volumes = self.settled(volumes, ApplyPhase::Tagged).await?;
        self.did(StepName::Tag, &taggings, "Tagged");
        Ok(volumes)
    }

    /// Removes the tags that only policies required. A failure is only a warning: the volumes also
    /// work with these tags.
    async fn take_required(&mut self, volumes: &[Volume]) {
        for (member, change) in self.plan.unrequired(&self.done.made, volumes) {
            let take = async {
                self.calls
                    .ec2
                    .untag_volume(&change.volume, &change.take, &self.calls.permit().await)
                    .await
            };
            if let Err(failure) = self.calls.call(take).await {
                let message = format!(
                    "member {member}: {} keeps the tags of `VOLUME_TAGS`, which `kops update \
                     cluster` will remove: {failure}",
                    change.volume
                );
                self.warn(member, message);
            }
        }
    }

    /// Writes the missing labels. A failure is only a warning: the volumes also work without
    /// labels.
    async fn label(&mut self, volumes: &[Volume]) {
        for (member, change) in self.plan.labelings(&self.done.made, volumes) {
            let label = async {
                self.calls
                    .ec2
                    .tag_volume(&change.volume, &change.write, &self.calls.permit().await)
                    .await
            };
            if let Err(failure) = self.calls.call(label).await {
                let message = format!(
                    "member {member}: {} lacks custom tags that the old volume had; write them by \
                     hand where they are needed: {failure}",
                    change.volume
                );
                self.warn(member, message);
            }
        }
    }

    fn warn(&mut self, member: Member, message: String) {
        let lineage = Lineage {
            etcd_cluster: self.plan.etcd_cluster.clone(),
            member,
        };
        self.done
            .warnings
            .push(lineage.warning(WarningType::LabelsRefused, message));
    }

    fn did(&mut self, step: StepName, listed: &[(Member, TagChange)], what: &str) {
        for (member, change) in listed {
            self.calls
                .did(&format!("{what} {} of member {member}", change.volume));
            self.done.step(step, member);
        }
        self.done.passed = Some(step);
    }

    fn accept(&mut self, volumes: &[Volume]) {
        self.done.passed = Some(StepName::Accept);
        if self.plan.cut_over {
            self.done
                .warnings
                .extend(self.plan.unforeseen_keys(&self.done.made, volumes));
            self.done.acceptance = Some(acceptance(volumes, &self.plan.expected(&self.done.made)));
        }
    }

    /// Retires this restore's volumes, so that they belong to no member.
    async fn withdraw(&self) -> Result<(), Text> {
        let withdraw = async {
            let volumes = self.calls.list_volumes().await?;
            self.calls
                .change(
                    &self
                        .plan
                        .withdrawals(&self.done.made, &volumes, time::now()),
                )
                .await
        };
        withdraw.await.map(|_| ()).map_err(Interruption::why)
    }
}
