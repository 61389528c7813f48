//! A randomized simulation of a cluster's lifecycle, with an operator who only follows this tool's
//! advice.
//!
//! Each simulation has a seed. The `LIFE_SEED` environment variable sets the first seed, and
//! `LIVES` sets how many consecutive seeds to run. A simulation that violates an invariant prints
//! its event log.

mod cases;
mod etcds;
mod events;
mod front_ends;
mod functions;
mod histories;
mod interpreter;
mod invariants;
mod kops;
mod lambda_console;
mod maintenance;
mod monitoring;
mod month;
mod remediation;
mod shell;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};

use etcd_backup_contract::notification::DataReplaced;
use jiff::Timestamp;
use proptest::prelude::RngExt;
use proptest::test_runner::{RngAlgorithm, TestRng};

use self::etcds::WriteId;
pub(super) use self::etcds::{EtcdSimulator, blank_disk, damage_leaf_page, last_write, read_disk};
use self::invariants::{LifecycleResult, StartablePoint};
use super::simulation::RecoverySimulation;
use crate::model::ec2::slot::{Slot, SlotInterval};
use crate::model::fixtures::env_number;

const DEFAULT_SEED_COUNT: u64 = 30;
const ONLY_MAIN: &[&str] = &["main"];
const MAIN_AND_EVENTS: &[&str] = &["events", "main"];
const INCIDENT_ROUNDS: usize = 3;

#[derive(Clone)]
struct ClusterLifecycle {
    sim: RecoverySimulation,
    etcd_clusters: &'static [&'static str],
    /// The random number generator. Scripted cases have none, so that adding a random draw cannot
    /// affect them.
    rng: Option<TestRng>,
    /// Whether protokube runs etcd 2, instead of etcd-manager running etcd 3.
    has_etcd_2: bool,
    /// Whether the operator accepts an offer of `replace_member`, or follows the manual steps.
    uses_replace_member: bool,
    event_log: Vec<String>,
    /// The last hour for which the schedule has run.
    last_scheduled: Slot,
    /// All recovery points that etcd could start from, including pruned ones, oldest first.
    good_points: Vec<StartablePoint>,
    /// The last write of each etcd cluster that was emptied by accident, until it is restored.
    emptied: BTreeMap<&'static str, WriteId>,
    /// When the operator last had etcd-manager restore a backup of each etcd cluster.
    restored: BTreeMap<String, Timestamp>,
    /// Whether a plan has warned, during the current repair, that a member's newer data would be
    /// lost.
    was_warned: bool,
    /// When a restore or recovery started that was then left unfinished.
    abandoned_at: Option<Timestamp>,
    /// The `Slot` parameter.
    period: SlotInterval,
    /// The `DataReplaced` alarms that `verify` has raised.
    data_alarms: Vec<DataReplaced>,
    /// The region's name, if the simulation has another.
    region: Option<&'static str>,
}

impl ClusterLifecycle {
    fn new(etcd_clusters: &'static [&'static str]) -> Self {
        let mut sim = RecoverySimulation::new(&[], etcd_clusters);
        sim.etcds = Some(EtcdSimulator::default());
        Self {
            sim,
            etcd_clusters,
            rng: None,
            has_etcd_2: false,
            uses_replace_member: false,
            event_log: Vec::new(),
            last_scheduled: SlotInterval::DAY.slot(Timestamp::UNIX_EPOCH),
            good_points: Vec::new(),
            emptied: BTreeMap::new(),
            restored: BTreeMap::new(),
            was_warned: false,
            abandoned_at: None,
            period: functions::settings().interval,
            data_alarms: Vec::new(),
            region: None,
        }
    }

    fn from_seed(seed: u64) -> Self {
        let etcd_clusters = if seed.is_multiple_of(4) {
            MAIN_AND_EVENTS
        } else {
            ONLY_MAIN
        };
        let mut lifecycle = Self {
            rng: Some(seeded_rng(seed)),
            has_etcd_2: seed % 7 == 2,
            uses_replace_member: seed % 5 < 3,
            ..Self::new(etcd_clusters)
        };
        lifecycle.etcds_mut().keeps_old_ids = seed % 3 == 1;
        lifecycle
    }

    fn simulate(&mut self) -> LifecycleResult {
        self.create_cluster();
        self.wait_hours(3)?;
        for _ in 0..INCIDENT_ROUNDS {
            self.apply_planned_change()?;
            for _ in 0..self.pick(&[0, 1, 1, 1, 2, 2, 3]) {
                self.inject_random_fault()?;
                self.advance_randomly()?;
            }
            self.repair_and_check()?;
        }
        Ok(())
    }

    fn etcds(&self) -> &EtcdSimulator {
        self.sim.etcds.as_ref().unwrap()
    }

    fn etcds_mut(&mut self) -> &mut EtcdSimulator {
        self.sim.etcds.as_mut().unwrap()
    }

    fn log(&mut self, message: impl Display) {
        self.event_log.push(format!("{} {message}", self.sim.now));
    }

    fn random_below(&mut self, limit: usize) -> usize {
        let rng = self.rng.as_mut().expect("random choices require a seed");
        rng.random_range(0..limit)
    }

    fn one_in(&mut self, cases: usize) -> bool {
        self.random_below(cases) == 0
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.random_below(choices.len())]
    }
}

fn seeded_rng(seed: u64) -> TestRng {
    TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4))
}

fn simulate_each_seed(simulate: impl Fn(&mut ClusterLifecycle) -> LifecycleResult) {
    let first = env_number("LIFE_SEED").unwrap_or(0);
    let seed_count = env_number("LIVES").unwrap_or(DEFAULT_SEED_COUNT);
    let mut failures = Vec::new();
    for seed in first..first + seed_count {
        let mut lifecycle = ClusterLifecycle::from_seed(seed);
        let outcome = catch_unwind(AssertUnwindSafe(|| simulate(&mut lifecycle)));
        if let Err(violation) = outcome.unwrap_or_else(|_| Err("panicked".to_owned())) {
            failures.push(format!(
                "LIFE_SEED={seed}: {violation}\n{}",
                lifecycle.event_log.join("\n")
            ));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[test]
fn slow_following_advice_recovers_newest_data() {
    simulate_each_seed(ClusterLifecycle::simulate);
}

#[test]
fn slow_following_summaries_loses_no_data_needlessly() {
    simulate_each_seed(ClusterLifecycle::simulate_console_operator);
}
