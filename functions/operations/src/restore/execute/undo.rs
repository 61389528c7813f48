//! Executes an undo: it announces the old volumes to kops, retires all restored ones, gives the old
//! ones their tags back, and checks what the programs find.

use etcd_backup_core::model::ec2::volume::Volume;
use etcd_backup_core::model::kops::acceptance::acceptance;
use etcd_backup_core::restore::{Done, StepName, UndoPlan};

use super::calls::{Calls, without_members};
use super::interruption::{Executed, Interruption};
use crate::Run;
use crate::aws::ec2::Ec2;
use crate::aws::time;

/// Executes a plan. `volumes`: those that it was made from.
pub(crate) async fn undo(
    plan: &UndoPlan,
    volumes: Vec<Volume>,
    ec2: &Ec2,
    run: Run<'_>,
) -> Executed {
    let mut undoing = Undoing {
        plan,
        calls: Calls::new(ec2, run, &plan.etcd_cluster),
        done: Done::default(),
    };
    let interruption = undoing.steps(volumes).await.err();
    Executed {
        done: undoing.done,
        why_stopped: interruption.map(Interruption::message_of_undo),
    }
}

/// An undo while it runs. Each step takes the latest listing, and returns the one after it.
struct Undoing<'a> {
    plan: &'a UndoPlan,
    calls: Calls<'a>,
    done: Done,
}

impl Undoing<'_> {
    async fn steps(&mut self, volumes: Vec<Volume>) -> Result<(), Interruption> {
        // This comes first, so that kops makes no blank volume while a member has none.
        self.calls.write(&self.plan.announcements(&volumes)).await?;
        // All restored volumes are retired before any old one gets its tags back, so that restored
        // and old members never meet.
        let volumes = self.retire(volumes).await?;
        let volumes = self.give_back(volumes).await?;

        self.done.steps.insert((StepName::Accept, None));
        self.done.passed = Some(StepName::Accept);
        self.done.acceptance = Some(acceptance(&volumes, &self.plan.expected()));
        Ok(())
    }

    /// Retires the restored volumes, unless a master attaches one of them during the undo.
    async fn retire(&mut self, mut volumes: Vec<Volume>) -> Result<Vec<Volume>, Interruption> {
        let retirements = self
            .plan
            .retirements(&volumes, time::now())
            .map_err(Interruption::Retry)?;
        if !retirements.is_empty() {
            // No restored volume is retired if a policy keeps the old ones from coming back.
            let give_back = self.plan.would_give_back(&volumes);
            self.calls.ask(give_back.as_slice()).await?;

            let changes = without_members(&retirements);
            volumes = self.calls.write_and_see(&changes).await?;
            // If one is attached now, they keep their tags, also those that this undo has written,
            // because another undo may need them.
            self.check_detached(&volumes)?;
            volumes = self.calls.take_and_see(&changes).await?;
            // If a master was faster than the removal of the tags, the old volumes do not get
            // theirs back yet.
            self.check_detached(&volumes)?;
        }
        for (member, change) in &retirements {
            self.calls
                .did(&format!("Retired {} of member {member}", change.volume));
            self.done.step(StepName::Retire, member);
        }
        self.done.passed = Some(StepName::Retire);
        Ok(volumes)
    }

    /// An error if a master has attached a restored volume.
    fn check_detached(&self, volumes: &[Volume]) -> Result<(), Interruption> {
        match self.plan.attached_meanwhile(volumes) {
            Some(why) => Err(Interruption::Retry(why)),
            None => Ok(()),
        }
    }

    /// Gives the old volumes their tags back.
    async fn give_back(&mut self, volumes: Vec<Volume>) -> Result<Vec<Volume>, Interruption> {
        let give_backs = self
            .plan
            .give_backs(&volumes)
            .map_err(Interruption::Retry)?;
        if give_backs.is_empty() {
            return Ok(volumes);
        }
        let volumes = self.calls.change(&without_members(&give_backs)).await?;
        for (member, change) in &give_backs {
            self.calls.did(&format!(
                "Restored the tags on {} of member {member}",
                change.volume
            ));
            self.done.step(StepName::Tag, member);
        }
        Ok(volumes)
    }
}
