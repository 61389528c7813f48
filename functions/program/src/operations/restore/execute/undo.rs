//! Executes an undo: it announces the old volumes to kops, retires all restored ones, gives the old
//! ones their tags back, and checks what the programs find.

use etcd_backup_core::contract::advice::Text;
use etcd_backup_core::model::ec2::volume::Volume;
use etcd_backup_core::model::kops::acceptance::acceptance;
use etcd_backup_core::model::restore_marks::parking::TagChange;
use etcd_backup_core::restore::{Done, StepName, UndoPlan};

use super::calls::{Calls, changes};
use super::interruption::Interruption;
use crate::aws::ec2::Ec2;
use crate::aws::time;
use crate::operations::Run;

/// Executes a plan. Returns what was done, and why the run stopped early, if it did.
pub(crate) async fn undo(
    plan: &UndoPlan,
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
    let mut done = Done::default();
    let stopped = match steps(plan, volumes, &calls, &mut done).await {
        Ok(()) => None,
        Err(refused @ Interruption::Refused(_)) => Some(refused.stopped(Text::default())),
        Err(interruption) => Some(Interruption::Retry(interruption.why()).stopped(Text::default())),
    };
    (done, stopped)
}

async fn steps(
    plan: &UndoPlan,
    volumes: Vec<Volume>,
    calls: &Calls<'_>,
    done: &mut Done,
) -> Result<(), Interruption> {
    calls.write(plan.announcements(&volumes).iter()).await?;
    let retirements = plan
        .retirements(&volumes, time::now())
        .map_err(Interruption::Retry)?;
    let volumes = if retirements.is_empty() {
        volumes
    } else {
        calls
            .ask(
                &plan
                    .would_give_back(&volumes)
                    .into_iter()
                    .collect::<Vec<_>>(),
            )
            .await?;
        retire(plan, &changes(&retirements), calls).await?
    };
    for (member, change) in &retirements {
        calls.did(&format!("Retired {} of member {member}", change.volume));
        done.step(StepName::Retire, member);
    }
    done.passed = Some(StepName::Retire);
    let give_backs = plan.give_backs(&volumes).map_err(Interruption::Retry)?;
    let volumes = if give_backs.is_empty() {
        volumes
    } else {
        calls.change(&changes(&give_backs)).await?
    };
    for (member, change) in &give_backs {
        calls.did(&format!(
            "Gave {} of member {member} its tags back",
            change.volume
        ));
        done.step(StepName::Tag, member);
    }
    done.steps.insert((StepName::Accept, None));
    done.passed = Some(StepName::Accept);
    done.acceptance = Some(acceptance(&volumes, &plan.expected()));
    Ok(())
}

/// Retires the restored volumes, unless a master has attached one of them during the undo. Then
/// they keep their tags, also those that this undo has written, because another undo may need them.
/// If a master was faster than the removal of the tags, the old volumes do not get theirs back yet.
async fn retire(
    plan: &UndoPlan,
    changes: &[TagChange],
    calls: &Calls<'_>,
) -> Result<Vec<Volume>, Interruption> {
    let is_free = |volumes: Vec<Volume>| match plan.attached_meanwhile(&volumes) {
        Some(why) => Err(Interruption::Retry(why)),
        None => Ok(volumes),
    };
    is_free(calls.write_and_see(changes).await?)?;
    is_free(calls.take_and_see(changes).await?)
}
