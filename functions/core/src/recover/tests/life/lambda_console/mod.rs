//! An operator with the default stack and only the Lambda console, who sends whatever event each
//! summary names.

mod expectations;
mod invocations;

use etcd_backup_contract::restore::{Event, Outcome};
use jiff::SignedDuration;

use self::expectations::Expectations;
pub(super) use self::invocations::Reply;
use super::ClusterLifecycle;
use super::events::MemberFault;
use super::invariants::LifecycleResult;
use crate::recover::tests::simulation::CLUSTER;

/// More events than two etcd clusters need, even if most of their points prove unusable.
const MAX_EVENTS: usize = 40;

/// A size that no volume has.
pub(super) const LARGER_SIZE: u32 = 77;

pub(super) fn cluster_event() -> Event {
    Event {
        cluster: Some(CLUSTER.to_owned()),
        ..Event::default()
    }
}

impl Reply {
    pub(super) fn names(&self, key: &str) -> bool {
        self.summary
            .sentences
            .contains(&format!("the event under `{key}` to"))
    }

    /// Returns the event that the summary names for the `plan` function.
    pub(super) fn named_plan(&self) -> Option<&Event> {
        self.summary.plan.as_ref().filter(|_| self.names("plan"))
    }
}

impl ClusterLifecycle {
    pub(super) fn simulate_console_operator(&mut self) -> LifecycleResult {
        self.create_cluster();
        let hours = self.pick(&[3, 4, 5]);
        self.wait_hours(hours)?;
        for _ in 0..self.pick(&[0, 1, 1, 2, 2, 3]) {
            self.inject_random_fault()?;
            let hours = self.pick(&[0, 1, 2, 7]);
            self.wait_hours(hours)?;
        }
        self.check_diagnoses_agree()?;
        let typed = self.type_event();
        self.follow_summaries(&typed, Self::interrupt_randomly)
            .map(drop)
    }

    fn type_event(&mut self) -> Event {
        let mut event = cluster_event();
        match self.random_below(5) {
            0 => return Event::default(),
            1 => {
                let age = SignedDuration::from_mins(self.pick(&[20, 90, 200]));
                event.at = Some((self.sim.now - age).to_string());
            }
            2 => {
                let index = self.random_below(self.sim.aws.snapshots.len());
                event.cluster = None;
                event.snapshot = Some(self.sim.aws.snapshots[index].id.to_string());
            }
            _ => {}
        }
        event.replace = self.one_in(4).then_some(true);
        event.size = self.one_in(2).then_some(LARGER_SIZE);
        event
    }

    fn interrupt_randomly(&mut self) -> LifecycleResult {
        match self.random_below(10) {
            0 => self.wait_hours(1),
            1 | 2 => self.create_verified_point(),
            3 => {
                let etcd = self.pick(self.etcd_clusters);
                let member = self.pick(&self.sim.members.clone());
                let fault = self.pick(&[MemberFault::VolumeLost, MemberFault::DatabaseDamaged]);
                self.log(format!("{fault:?}: {member} of {etcd}"));
                self.inject_fault(fault, etcd, member);
                self.settle();
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Sends the typed event and follows the summaries, until one names no event or a function
    /// fails. Calls `interrupt` between events.
    pub(super) fn follow_summaries(
        &mut self,
        typed: &Event,
        interrupt: impl Fn(&mut Self) -> LifecycleResult,
    ) -> Result<Vec<Reply>, String> {
        let mut expected = Expectations::new(self, typed);
        let mut replies = Vec::new();
        self.log(format!("typed {typed}"));
        let mut outcome = self.invoke_restore(typed);
        while replies.len() < MAX_EVENTS {
            let reply = match outcome {
                Ok(reply) => reply,
                Err(error) => {
                    self.log(format!("  error: {}", error.message.as_str()));
                    return Ok(replies);
                }
            };
            self.log(format!("  {}", reply.summary.sentences));
            expected.check(self, &reply)?;
            let result = reply.result.as_ref();
            if result.is_some_and(|result| result.outcome == Outcome::Applied) {
                expected = expected.for_next_etcd_cluster(self, &reply);
            }

            interrupt(self)?;
            if reply
                .summary
                .sentences
                .contains("to stop the control-plane nodes")
            {
                self.sim.hang_on_shutdown.clear();
                self.sim.stop_all_nodes();
            }
            let apply = result
                .and_then(|result| result.apply.as_ref())
                .filter(|_| reply.names("apply"));
            outcome = if let Some(event) = reply.named_plan().or(apply) {
                self.log(event);
                self.invoke_restore(event)
            } else if let Some(event) = &reply.summary.verify {
                self.log(format!("verify {event}"));
                self.invoke_verify(event)
            } else {
                replies.push(reply);
                return Ok(replies);
            };
            replies.push(reply);
        }
        Err("the summaries form a loop".to_owned())
    }
}
