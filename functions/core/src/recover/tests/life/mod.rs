//! A cluster's whole life, with an operator who does only what this tool says.
//!
//! Each life has a seed. `LIFE_SEED` is the first one, and `LIVES` is how many follow each other. A
//! life that breaks a promise prints its story.

mod cases;
mod etcds;
mod events;
mod following;
mod functions;
mod kops;
mod promises;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};

use proptest::prelude::RngExt;
use proptest::test_runner::{RngAlgorithm, TestRng};

pub(super) use self::etcds::Etcds;
use self::etcds::Write;
use self::promises::{GoodPoint, Kept};
use super::world::World;
use crate::model::ec2::slot::{Period, Slot};

const LIVES: u64 = 12;
const ONLY_MAIN: &[&str] = &["main"];
const BOTH: &[&str] = &["events", "main"];
const VISITS: usize = 3;

struct Life {
    world: World,
    etcd_clusters: &'static [&'static str],
    dice: TestRng,
    story: Vec<String>,
    /// The last hour for which the schedule has run.
    scheduled: Slot,
    /// All points from which etcd could start, also the pruned ones. The oldest is first.
    good_points: Vec<GoodPoint>,
    /// The last write of each etcd cluster that was emptied by accident, until it is restored.
    emptied: BTreeMap<&'static str, Write>,
    /// Whether a plan has said, during this visit, that a member's newer data would be lost.
    was_warned: bool,
}

impl Life {
    fn new(seed: u64, etcd_clusters: &'static [&'static str]) -> Self {
        let mut world = World::new(&[], etcd_clusters);
        world.etcds = Some(Etcds::default());
        Self {
            world,
            etcd_clusters,
            dice: TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4)),
            story: Vec::new(),
            scheduled: Period::DAY.slot(jiff::Timestamp::UNIX_EPOCH),
            good_points: Vec::new(),
            emptied: BTreeMap::new(),
            was_warned: false,
        }
    }

    fn live(&mut self) -> Kept {
        self.create_cluster();
        self.wait_hours(3)?;
        for _ in 0..VISITS {
            self.change_on_purpose()?;
            for _ in 0..self.pick(&[0, 1, 1, 1, 2, 2, 3]) {
                self.have_an_accident()?;
                self.let_time_pass()?;
            }
            self.visit()?;
        }
        Ok(())
    }

    fn etcds(&self) -> &Etcds {
        self.world.etcds.as_ref().unwrap()
    }

    fn tell(&mut self, what: impl Display) {
        self.story.push(format!("{} {what}", self.world.now));
    }

    fn below(&mut self, limit: usize) -> usize {
        self.dice.random_range(0..limit)
    }

    fn one_in(&mut self, cases: usize) -> bool {
        self.below(cases) == 0
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "only the choice of seeds comes from outside"
)]
fn number_from(variable: &str) -> Option<u64> {
    Some(std::env::var(variable).ok()?.parse().expect(variable))
}

#[test]
fn following_our_advice_ends_with_the_newest_data() {
    let first = number_from("LIFE_SEED").unwrap_or(0);
    let lives = number_from("LIVES").unwrap_or(LIVES);
    live_through(first..first + lives);
}

#[test]
fn the_promises_hold_in_rare_lives() {
    let new_members_lose_their_groups_and_data = 7700;
    let a_member_joins_an_emptied_etcd = 9005;
    let all_is_lost_just_after_members_were_given_up = 9022;
    let the_newest_point_is_corrupt_after_a_restore = 9359;
    let the_quorum_ends_beside_a_member_without_a_group = 9438;
    live_through([
        new_members_lose_their_groups_and_data,
        a_member_joins_an_emptied_etcd,
        all_is_lost_just_after_members_were_given_up,
        the_newest_point_is_corrupt_after_a_restore,
        the_quorum_ends_beside_a_member_without_a_group,
    ]);
}

fn live_through(seeds: impl IntoIterator<Item = u64>) {
    let mut stories = Vec::new();
    for seed in seeds {
        let mut life = Life::new(seed, if seed % 4 == 0 { BOTH } else { ONLY_MAIN });
        let outcome = catch_unwind(AssertUnwindSafe(|| life.live()));
        if let Err(broken) = outcome.unwrap_or_else(|_| Err("it panics".to_owned())) {
            stories.push(format!(
                "LIFE_SEED={seed}: {broken}\n{}",
                life.story.join("\n")
            ));
        }
    }
    assert!(stories.is_empty(), "{}", stories.join("\n\n"));
}
