//! How long `--fresh` waits for the snapshots of its recovery point.

use std::time::Duration;

use crate::model::raft::quorum;

/// EBS usually copies the changes of an hour within a few minutes.
const LONGEST_WAIT_MINUTES: u64 = 30;
/// How long the other members are waited for when a quorum can be read. They are needed only if the
/// logs of that quorum have holes.
const WAIT_FOR_OTHERS: Duration = Duration::from_mins(2);

/// How far a fresh point is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Readiness {
    /// It cannot be read yet, for this reason.
    NotYet(String),
    /// It can be read, but some snapshots are still pending.
    Partly {
        /// How many snapshots can be read.
        readable: usize,
        /// How many were taken.
        taken: usize,
    },
    /// It can be read, and no snapshot is pending.
    Wholly,
}

/// What to do after a look at a fresh point.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AfterLook {
    /// Read what there is.
    Read,
    /// Look again later, for this reason.
    Wait(String),
    /// End the command, for this reason.
    GiveUp(String),
}

/// The wait for one fresh point.
#[derive(Debug, Default)]
pub struct FreshWait {
    /// How long it had waited when a quorum could first be read.
    until_quorum: Option<Duration>,
}

impl FreshWait {
    /// `waited` is the time since the wait began.
    pub fn decide(&mut self, readiness: Readiness, waited: Duration) -> AfterLook {
        let is_over = waited >= Duration::from_mins(LONGEST_WAIT_MINUTES);
        match readiness {
            Readiness::Wholly => AfterLook::Read,
            Readiness::Partly { readable, taken } => {
                // Fewer snapshots may all be of stopped members. Those have few changes, and so
                // tend to complete first.
                if readable >= quorum(taken) {
                    self.until_quorum.get_or_insert(waited);
                }
                let has_waited_for_others = self
                    .until_quorum
                    .is_some_and(|until_quorum| waited >= until_quorum + WAIT_FOR_OTHERS);
                if is_over || has_waited_for_others {
                    return AfterLook::Read;
                }
                AfterLook::Wait("EBS is copying the other members' snapshots".to_owned())
            }
            Readiness::NotYet(why) if is_over => AfterLook::GiveUp(format!(
                "after {LONGEST_WAIT_MINUTES} minutes, {why}. The recovery point is kept, so try \
                 again later without --fresh"
            )),
            Readiness::NotYet(why) => AfterLook::Wait(why),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The minute at which the wait ends, and how. `completed` has the minute at which each
    /// member's snapshot completes.
    fn end(completed: &[u64]) -> (u64, AfterLook) {
        let mut wait = FreshWait::default();
        for minute in 0..NEVER {
            let taken = completed.len();
            let readiness = match completed.iter().filter(|at| **at <= minute).count() {
                0 => Readiness::NotYet("all are pending".to_owned()),
                readable if readable < taken => Readiness::Partly { readable, taken },
                _ => Readiness::Wholly,
            };
            match wait.decide(readiness, Duration::from_mins(minute)) {
                AfterLook::Wait(_) => {}
                end => return (minute, end),
            }
        }
        panic!("it waits for ever");
    }

    const NEVER: u64 = 1000;

    #[test]
    fn it_waits_for_a_quorum_and_then_two_minutes_for_the_others() {
        assert_eq!(end(&[1, 10, 11]), (11, AfterLook::Read));
        assert_eq!(end(&[1, 10, NEVER]), (12, AfterLook::Read));
        assert_eq!(end(&[1, 2, 10, NEVER, NEVER]), (12, AfterLook::Read));
    }

    #[test]
    fn after_half_an_hour_it_reads_what_there_is_or_gives_up() {
        assert_eq!(end(&[1, NEVER, NEVER]), (30, AfterLook::Read));
        assert_eq!(end(&[1, 29, NEVER]), (30, AfterLook::Read));
        let (30, AfterLook::GiveUp(why)) = end(&[NEVER; 3]) else {
            panic!("it does not give up after half an hour");
        };
        assert!(why.starts_with("after 30 minutes, all are pending"));
    }
}
