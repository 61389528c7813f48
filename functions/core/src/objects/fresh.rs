//! How long the CLI waits for the snapshots of a new recovery point.

use std::time::Duration;

use crate::model::raft::quorum;

/// Maximum wait for a fresh point. EBS usually copies an hour of changes within a few minutes.
const MAX_WAIT_MINUTES: u64 = 30;
/// How long to wait for the remaining snapshots once a quorum of the members' snapshots is
/// readable. The remaining snapshots are needed only if the WALs in the readable ones have gaps.
const STRAGGLER_TIMEOUT: Duration = Duration::from_mins(2);

/// The progress of a fresh recovery point's snapshots.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FreshPointStatus {
    /// The point is not readable yet, for the given reason.
    NotReady(String),
    /// The point is readable, but some snapshots are still pending.
    PartiallyReady {
        /// How many snapshots can be read.
        readable: usize,
        /// The total number of snapshots.
        total: usize,
    },
    /// The point is readable and no snapshot is pending.
    Ready,
}

/// The action to take after polling a fresh recovery point.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PollDecision {
    /// Read the snapshots that are available.
    Read,
    /// Poll again later, for the given reason.
    Wait(String),
    /// Fail the command, for the given reason.
    GiveUp(String),
}

/// The state of a wait for one fresh recovery point.
#[derive(Debug, Default)]
pub struct FreshWait {
    /// The elapsed time when a quorum first became readable.
    time_to_quorum: Option<Duration>,
}

impl FreshWait {
    /// Decides whether to read the point, keep waiting or give up. `waited` is the time since the
    /// wait started.
    pub fn decide(&mut self, readiness: FreshPointStatus, waited: Duration) -> PollDecision {
        let is_timed_out = waited >= Duration::from_mins(MAX_WAIT_MINUTES);
        match readiness {
            FreshPointStatus::Ready => PollDecision::Read,
            FreshPointStatus::PartiallyReady { readable, total } => {
                // Start the straggler timeout only once a quorum of snapshots is readable. Fewer
                // snapshots could all be from stopped members, whose volumes have few changes, so
                // their snapshots tend to complete first.
                if readable >= quorum(total) {
                    self.time_to_quorum.get_or_insert(waited);
                }
                let has_waited_for_others = self
                    .time_to_quorum
                    .is_some_and(|time_to_quorum| waited >= time_to_quorum + STRAGGLER_TIMEOUT);
                if is_timed_out || has_waited_for_others {
                    return PollDecision::Read;
                }
                PollDecision::Wait("EBS is copying the other members' snapshots".to_owned())
            }
            FreshPointStatus::NotReady(reason) if is_timed_out => PollDecision::GiveUp(format!(
                "after {MAX_WAIT_MINUTES} minutes, {reason}. The recovery point is kept, and can \
                 be read once it is complete"
            )),
            FreshPointStatus::NotReady(reason) => PollDecision::Wait(reason),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the minute at which the wait ends, and the final decision. `completed` lists the
    /// minute at which each member's snapshot completes.
    fn simulate_wait(completed: &[u64]) -> (u64, PollDecision) {
        let mut wait = FreshWait::default();
        for minute in 0..NEVER {
            let total = completed.len();
            let readiness = match completed.iter().filter(|at| **at <= minute).count() {
                0 => FreshPointStatus::NotReady("all are pending".to_owned()),
                readable if readable < total => {
                    FreshPointStatus::PartiallyReady { readable, total }
                }
                _ => FreshPointStatus::Ready,
            };
            match wait.decide(readiness, Duration::from_mins(minute)) {
                PollDecision::Wait(_) => {}
                decision => return (minute, decision),
            }
        }
        panic!("the wait should end");
    }

    const NEVER: u64 = 1000;

    #[test]
    fn waits_two_more_minutes_after_quorum() {
        assert_eq!(simulate_wait(&[1, 10, 11]), (11, PollDecision::Read));
        assert_eq!(simulate_wait(&[1, 10, NEVER]), (12, PollDecision::Read));
        assert_eq!(
            simulate_wait(&[1, 2, 10, NEVER, NEVER]),
            (12, PollDecision::Read)
        );
    }

    #[test]
    fn timeout_reads_available_snapshots_or_fails() {
        assert_eq!(simulate_wait(&[1, NEVER, NEVER]), (30, PollDecision::Read));
        assert_eq!(simulate_wait(&[1, 29, NEVER]), (30, PollDecision::Read));
        let (30, PollDecision::GiveUp(reason)) = simulate_wait(&[NEVER; 3]) else {
            panic!("the wait should time out after 30 minutes");
        };
        assert!(reason.starts_with("after 30 minutes, all are pending"));
    }
}
