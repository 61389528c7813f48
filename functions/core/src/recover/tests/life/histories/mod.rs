//! Checks the guarantees about data after every step of a history of incidents and repairs.
//!
//! The checks know which writes each volume and snapshot holds, and which ones the operator has
//! discarded. They have no rule for choosing data.
//!
//! `HISTORY_DEPTH` sets the length of the histories that are all tried. `HISTORY_SEED` and
//! `HISTORIES` select the longer, random ones. A failure is shrunk, and fails the test unless it
//! is among the [`known_failures`]. Unless `HISTORY_SEED` is set, the number of excused states must
//! match its snapshot, so that no excuse grows unnoticed.

mod backups;
mod cases;
mod copies;
mod guarantees;
mod incidents;
mod known_failures;
mod late_undos;
mod ledger;
mod operator;
mod question_cases;
mod questions;
mod recorded_cases;
mod regions;
mod repairs;
mod replay;
mod standby;
mod standby_cases;
mod steps;
mod storage;
mod tally;
mod undecidable;
mod violation;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::thread;

use jiff::Timestamp;
use proptest::prelude::RngExt;

use self::ledger::{Ledger, Writes};
use self::regions::{Failover, OtherRegion};
use self::replay::Script;
use self::steps::{Backup, Step};
use self::storage::Leftovers;
use self::tally::Tally;
use self::undecidable::Undecidable;
use self::violation::Violation;
use super::{ClusterLifecycle, ONLY_MAIN, seeded_rng};
use crate::model::fixtures::env_number;

const DEFAULT_DEPTH: usize = 2;
const DEFAULT_SEED_COUNT: u64 = 20;
const RANDOM_HISTORY_LENGTH: usize = 12;

/// The writes that the cluster's first etcd has made before the history begins.
const FIRST_REVISION: u64 = 10_000;

/// A cluster, with what has really happened to it.
#[derive(Clone)]
struct History {
    life: ClusterLifecycle,
    ledger: Ledger,
    leftovers: Leftovers,
    other: Option<Box<OtherRegion>>,
    /// The failover that brought the cluster to this region, if it can be called off.
    failover: Option<Failover>,
    is_deleted: bool,
    first_backups: Backup,
    steps: Vec<Step>,
    /// The time before each step, with the writes that nobody had discarded by then.
    moments: Vec<(Timestamp, Writes)>,
    /// The reasons why another past would have left the same evidence, and when each held.
    undecidable: BTreeMap<Undecidable, RangeInclusive<Timestamp>>,
    /// What was wrong after the earlier backups of the last step.
    earlier_violations: Vec<Violation>,
}

impl History {
    /// Creates a cluster with two recovery points.
    fn new(size: usize, backups: Backup) -> Self {
        let mut life = ClusterLifecycle::new(ONLY_MAIN);
        life.create_cluster_with_size(size);
        for disk in life.sim.disks.values_mut() {
            disk.wal_last_index = Some(FIRST_REVISION);
        }
        let mut history = Self {
            ledger: Ledger::new(life.etcds()),
            life,
            leftovers: Leftovers::default(),
            other: None,
            failover: None,
            is_deleted: false,
            first_backups: backups,
            steps: Vec::new(),
            moments: Vec::new(),
            undecidable: BTreeMap::new(),
            earlier_violations: Vec::new(),
        };
        for _ in 0..2 {
            history.take(Step::BackUp(backups));
        }
        history.steps.clear();
        history
    }

    /// Returns the history after this step, unless the step is impossible.
    fn after(&self, step: Step, tally: &mut Tally) -> Option<Self> {
        let mut next = self.clone();
        let outcome = catch_unwind(AssertUnwindSafe(|| next.take(step)));
        if outcome.is_err() {
            tally.add(&next, vec![Violation::default()]);
        }
        outcome.unwrap_or(false).then_some(next)
    }

    /// Returns the history, unless its last step has violated a guarantee.
    fn checked(mut self, tally: &mut Tally) -> Option<Self> {
        let violations = catch_unwind(AssertUnwindSafe(|| self.check_guarantees()));
        let violations = violations.unwrap_or_else(|_| vec![Violation::default()]);
        tally.add(&self, violations).then_some(self)
    }

    /// Returns the history after each possible incident or repair. Of those that end in the same
    /// state, as several ways to ask for one restore do, it returns the first.
    fn continuations(&self, tally: &mut Tally) -> Vec<Self> {
        let mut distinct: Vec<Self> = Vec::new();
        for step in Step::INCIDENTS_AND_REPAIRS
            .into_iter()
            .chain(Step::BETWEEN_REGIONS)
        {
            let Some(next) = self.after(step, tally) else {
                continue;
            };
            if !distinct.iter().any(|other| next.has_same_state(other)) {
                distinct.push(next);
            }
        }
        distinct
    }

    fn has_same_state(&self, other: &Self) -> bool {
        let has_same_resources = |own: &ClusterLifecycle, other: &ClusterLifecycle| {
            own.sim.aws.volumes == other.sim.aws.volumes
                && own.sim.aws.snapshots == other.sim.aws.snapshots
        };
        let standbys = self.other.as_ref().zip(other.other.as_ref());
        has_same_resources(&self.life, &other.life)
            && self.life.sim.disks == other.life.sim.disks
            && standbys.is_none_or(|(own, other)| {
                has_same_resources(&own.life, &other.life)
                    && own.leftovers.is_dark == other.leftovers.is_dark
            })
    }

    /// Checks this history and its next backup, and then each that is up to `depth` steps longer.
    fn explore(self, depth: usize, tally: &mut Tally) {
        tally.histories += 1;
        let backed_up = self
            .checked(tally)
            .and_then(|history| history.after(Step::BackUp(Backup::Verified), tally))
            .and_then(|history| history.checked(tally));
        if let Some(history) = backed_up.filter(|_| depth > 0) {
            for next in history.continuations(tally) {
                next.explore(depth - 1, tally);
            }
        }
    }
}

/// Runs the jobs on all cores, and fails if any has violated a guarantee. Returns the excuses.
fn run_all<Job>(
    jobs: impl Iterator<Item = Job> + Send,
    run: impl Fn(Job, &mut Tally) + Sync,
) -> String {
    let jobs = Mutex::new(jobs);
    let next_job = || jobs.lock().unwrap().next();
    let total = Mutex::new(Tally::default());
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                let mut tally = Tally::default();
                while let Some(job) = next_job() {
                    run(job, &mut tally);
                }
                tally.shrink_failures();
                total.lock().unwrap().merge(tally);
            });
        }
    });
    let total = total.into_inner().unwrap();
    let excuses = total.describe_excuses();
    total.assert_no_violations();
    excuses
}

fn assert_excuses(histories: &str, has_standby: bool, excuses: &str) {
    let standby = if has_standby { "_with_standby" } else { "" };
    insta::assert_snapshot!(format!("{histories}{standby}"), excuses);
}

fn check_every_short_history(start: &History) {
    let depth = env_number("HISTORY_DEPTH").unwrap_or(DEFAULT_DEPTH);
    let mut tally = Tally::default();
    let first_steps = start.continuations(&mut tally);
    assert!(tally.failures.is_empty());
    let excuses = run_all(first_steps.into_iter(), |history, tally| {
        history.explore(depth - 1, tally);
    });
    assert_excuses(&format!("depth_{depth}"), start.other.is_some(), &excuses);
}

fn check_random_histories(has_standby: bool) {
    let chosen_seed = env_number("HISTORY_SEED");
    let first = chosen_seed.unwrap_or(0);
    let count = env_number("HISTORIES").unwrap_or(DEFAULT_SEED_COUNT);
    let excuses = run_all(first..first + count, |seed, tally| {
        let mut rng = seeded_rng(seed);
        let first_backups = if seed.is_multiple_of(5) {
            Backup::Unverified
        } else {
            Backup::Verified
        };
        let script = Script {
            members: if seed.is_multiple_of(2) { 1 } else { 3 },
            first_backups,
            has_standby,
            steps: Vec::new(),
        };
        let mut history = script.start();
        tally.histories += 1;
        let earlier_failures = tally.failures.len();
        while history.steps.len() < RANDOM_HISTORY_LENGTH
            && tally.failures.len() == earlier_failures
            && !history.is_deleted
        {
            let choices: &[Step] = if rng.random_range(0..3) == 0 {
                &Step::ROUTINE
            } else if has_standby && rng.random_range(0..4) == 0 {
                &Step::BETWEEN_REGIONS
            } else {
                &Step::INCIDENTS_AND_REPAIRS
            };
            let step = choices[rng.random_range(0..choices.len())];
            let next = history.after(step, tally);
            history = next.and_then(|next| next.checked(tally)).unwrap_or(history);
        }
    });
    if chosen_seed.is_none() {
        assert_excuses(&format!("seeds_{count}"), has_standby, &excuses);
    }
}

#[test]
fn slow_guarantees_hold_in_every_short_history() {
    check_every_short_history(&History::new(1, Backup::Verified));
}

#[test]
fn slow_guarantees_hold_in_random_histories() {
    check_random_histories(false);
}

#[test]
fn slow_guarantees_hold_with_a_standby_in_every_short_history() {
    check_every_short_history(&History::new(1, Backup::Verified).with_standby());
}

#[test]
fn slow_guarantees_hold_with_a_standby_in_random_histories() {
    check_random_histories(true);
}
