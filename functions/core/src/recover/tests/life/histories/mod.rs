//! Checks the guarantees about data after every step of a history of incidents and repairs.
//!
//! The checks know which writes each volume and snapshot holds, and which ones the operator has
//! discarded. They have no rule for choosing data.
//!
//! `HISTORY_DEPTH` sets the length of the histories that are all tried. `HISTORY_SEED` and
//! `HISTORIES` select the longer, random ones. A failure prints its steps.

mod cases;
mod guarantees;
mod ledger;
mod operator;
mod steps;
mod storage;
mod tally;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::thread;

use jiff::Timestamp;
use proptest::prelude::RngExt;

use self::ledger::{Ledger, Writes};
use self::steps::{Backup, Step};
use self::storage::Leftovers;
use self::tally::{Tally, Undecidable};
use super::{ClusterLifecycle, ONLY_MAIN, seeded_rng};
use crate::model::fixtures::env_number;

const DEFAULT_DEPTH: usize = 2;
const DEFAULT_SEED_COUNT: u64 = 30;
const RANDOM_HISTORY_LENGTH: usize = 12;

/// The writes that the cluster's first etcd has made before the history begins.
const FIRST_REVISION: u64 = 10_000;

/// A cluster, with what has really happened to it.
#[derive(Clone)]
struct History {
    life: ClusterLifecycle,
    ledger: Ledger,
    leftovers: Leftovers,
    steps: Vec<Step>,
    /// The time before each step, with the writes that nobody had discarded by then.
    moments: Vec<(Timestamp, Writes)>,
    /// Why another past would have left the same evidence, if one would.
    undecidable: Option<Undecidable>,
}

impl History {
    /// Creates a cluster with two verified recovery points.
    fn new(size: usize) -> Self {
        let mut life = ClusterLifecycle::new(ONLY_MAIN);
        life.create_cluster_with_size(size);
        for disk in life.sim.disks.values_mut() {
            disk.wal_last_index = Some(FIRST_REVISION);
        }
        let mut history = Self {
            ledger: Ledger::new(life.etcds()),
            life,
            leftovers: Leftovers::default(),
            steps: Vec::new(),
            moments: Vec::new(),
            undecidable: None,
        };
        for _ in 0..2 {
            history.take(Step::BackUp(Backup::Verified));
        }
        history.steps.clear();
        history
    }

    /// Returns the history after this step, unless the step is impossible or violates a guarantee.
    fn then(&self, step: Step, tally: &mut Tally) -> Option<Self> {
        let mut next = self.clone();
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            next.take(step).then(|| next.check_guarantees())
        }));
        let violations = outcome.unwrap_or_else(|_| Some(vec![tally::panic()]))?;
        tally.add(&next, violations).then_some(next)
    }

    /// Tries each sequence of up to `depth` incidents or repairs that begins with `first`.
    fn explore(&self, first: Step, depth: usize, tally: &mut Tally) {
        let Some(next) = self.then(first, tally) else {
            return;
        };
        tally.histories += 1;
        if let Some(backed_up) = next.then(Step::BackUp(Backup::Verified), tally)
            && depth > 1
        {
            for step in Step::INCIDENTS_AND_REPAIRS {
                backed_up.explore(step, depth - 1, tally);
            }
        }
    }
}

/// Runs the jobs on all cores, and fails if any has violated a guarantee.
fn run_all<Job>(jobs: impl Iterator<Item = Job> + Send, run: impl Fn(Job, &mut Tally) + Sync) {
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
                total.lock().unwrap().merge(tally);
            });
        }
    });
    total.into_inner().unwrap().assert_no_violations();
}

#[test]
fn slow_guarantees_hold_in_every_short_history() {
    let depth = env_number("HISTORY_DEPTH").unwrap_or(DEFAULT_DEPTH);
    run_all(Step::INCIDENTS_AND_REPAIRS.into_iter(), |first, tally| {
        History::new(1).explore(first, depth, tally);
    });
}

#[test]
fn slow_guarantees_hold_in_random_histories() {
    let first = env_number("HISTORY_SEED").unwrap_or(0);
    let count = env_number("HISTORIES").unwrap_or(DEFAULT_SEED_COUNT);
    run_all(first..first + count, |seed, tally| {
        let mut rng = seeded_rng(seed);
        let mut history = History::new(if seed.is_multiple_of(2) { 1 } else { 3 });
        tally.histories += 1;
        let earlier_violations = tally.violation_count();
        while history.steps.len() < RANDOM_HISTORY_LENGTH
            && tally.violation_count() == earlier_violations
        {
            let choices: &[Step] = if rng.random_range(0..3) == 0 {
                &Step::ROUTINE
            } else {
                &Step::INCIDENTS_AND_REPAIRS
            };
            let step = choices[rng.random_range(0..choices.len())];
            history = history.then(step, tally).unwrap_or(history);
        }
    });
}
