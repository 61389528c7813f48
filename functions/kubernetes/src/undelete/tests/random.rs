//! Property tests of random churn, deployments, deletions and changes in a namespace. A log of user
//! actions determines what must be restored.

use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index as SampleIndex, select};
use proptest::test_runner::RngSeed;

use super::select_test_namespace;
use super::simulation::{UndeleteSimulation, object_with_value, revisions_between};
use crate::timeline::RevisionBounds;
use crate::undelete::{UndeleteReport, UndeleteTarget};

const OBJECTS: [(&str, &str); 4] = [
    ("Secret", "login"),
    ("Secret", "key"),
    ("ConfigMap", "settings"),
    ("Deployment", "web"),
];
/// The number of jobs needed for all of them to be classified as churn.
const MIN_JOBS_FOR_CHURN: usize = 4;

#[derive(Debug, Clone)]
enum ActivityStep {
    Wait(i64),
    /// Creates or updates these objects.
    Deploy(Vec<SampleIndex>),
    Delete(SampleIndex),
    Autoscale(SampleIndex),
    Job,
    BackUp,
}

fn arb_steps() -> impl Strategy<Value = Vec<ActivityStep>> {
    let step = prop_oneof![
        4 => select(vec![2, 20, 50, 70, 600]).prop_map(ActivityStep::Wait),
        4 => vec(any::<SampleIndex>(), 1..3).prop_map(ActivityStep::Deploy),
        4 => any::<SampleIndex>().prop_map(ActivityStep::Delete),
        1 => any::<SampleIndex>().prop_map(ActivityStep::Autoscale),
        2 => Just(ActivityStep::Job),
        1 => Just(ActivityStep::BackUp),
    ];
    vec(step, 1..30)
}

/// A user's creation, update or deletion of an object. Each write has a unique value.
#[derive(Debug, Clone)]
struct UserWrite {
    name: &'static str,
    revision: i64,
    time_secs: i64,
    before: Option<String>,
    after: Option<String>,
}

impl UserWrite {
    fn is_deletion(&self) -> bool {
        self.after.is_none()
    }

    fn is_change(&self) -> bool {
        self.before.is_some() && self.after.is_some()
    }

    fn is_revertible(&self, overwrite: bool) -> bool {
        self.is_deletion() || (overwrite && self.is_change())
    }
}

struct ActivityScenario {
    sim: UndeleteSimulation,
    write_log: Vec<UserWrite>,
    job_count: usize,
    /// Whether the user specifies the time range to revert.
    is_explicit_range: bool,
}

impl ActivityScenario {
    fn from_steps(steps: &[ActivityStep], overwrite: bool) -> Self {
        let objects =
            OBJECTS.map(|(kind, name)| object_with_value(&format!("{kind} {name}"), "first"));
        let mut scenario = Self {
            sim: UndeleteSimulation::with_objects(&objects),
            write_log: Vec::new(),
            job_count: 0,
            is_explicit_range: false,
        };
        scenario.sim.cluster.overwrite = overwrite;
        scenario.run_jobs(MIN_JOBS_FOR_CHURN);
        for step in steps {
            scenario.apply_step(step);
        }
        scenario.sim.back_up();
        scenario
    }

    fn apply_step(&mut self, step: &ActivityStep) {
        let value = self.sim.revision().to_string();
        match step {
            ActivityStep::Wait(seconds) => self.sim.wait(*seconds),
            ActivityStep::Deploy(picks) => {
                for (i, pick) in picks.iter().enumerate() {
                    self.write(*pick.get(&OBJECTS), Some(format!("{value}.{i}")));
                }
            }
            ActivityStep::Delete(pick) => self.write(*pick.get(&OBJECTS), None),
            ActivityStep::Autoscale(pick) => {
                let (_, name) = pick.get(&OBJECTS);
                if self.sim.value(name).is_some() {
                    self.sim
                        .edit(name, "replicas", &value, "kube-controller-manager");
                }
            }
            ActivityStep::Job => self.run_jobs(1),
            ActivityStep::BackUp => self.sim.back_up(),
        }
    }

    fn run_jobs(&mut self, jobs: usize) {
        self.sim.run_jobs(jobs);
        self.job_count += jobs;
    }

    fn write(&mut self, (kind, name): (&str, &'static str), after: Option<String>) {
        let before = self.sim.value(name).map(str::to_owned);
        let revision = match (&before, &after) {
            (None, None) => return,
            (None, Some(value)) => self
                .sim
                .create(object_with_value(&format!("{kind} {name}"), value)),
            (Some(_), Some(value)) => self.sim.set_value(name, value),
            (Some(_), None) => self.sim.delete(name),
        };
        let time_secs = self.sim.elapsed_secs();
        self.write_log.push(UserWrite {
            name,
            revision,
            time_secs,
            before,
            after,
        });
    }

    fn values(&self) -> BTreeMap<&'static str, Option<String>> {
        let value = |(_, name)| (name, self.sim.value(name).map(str::to_owned));
        OBJECTS.map(value).into()
    }

    /// Returns the revisions of the latest burst that includes a deletion.
    fn latest_incident(&self, overwrite: bool) -> Option<RevisionBounds> {
        let mut writes = self.write_log.clone();
        writes.retain(|write| write.is_revertible(overwrite));
        let mut bursts = writes.chunk_by(|write, next| next.time_secs - write.time_secs <= 60);
        let newest = bursts.rfind(|burst| burst.iter().any(UserWrite::is_deletion))?;
        Some(revisions_between(
            newest[0].revision,
            newest[newest.len() - 1].revision,
        ))
    }

    /// Returns the object's expected value after the range is reverted, given its current value.
    fn expected_value(
        &self,
        name: &str,
        current: Option<String>,
        range: RevisionBounds,
    ) -> Option<String> {
        let overwrite = self.sim.cluster.overwrite;
        let object_writes = self
            .write_log
            .iter()
            .filter(|write| write.name == name && write.revision >= range.first);
        let (inside, later): (Vec<_>, Vec<_>) =
            object_writes.partition(|write| Some(write.revision) <= range.last);
        // An object created in the range has no earlier version.
        let is_new = inside.first().is_some_and(|write| write.before.is_none());
        if is_new && !inside.iter().any(|write| write.is_deletion()) {
            return current;
        }
        let deletion = inside.iter().find(|write| write.is_deletion());
        let earliest = inside.iter().find(|write| write.is_revertible(overwrite));
        let first = if is_new && self.is_explicit_range && overwrite {
            inside
                .iter()
                .rfind(|write| write.is_deletion())
                .filter(|write| self.was_lost_with_older_object(write, range))
        } else if self.is_explicit_range && !is_new {
            earliest
        } else {
            deletion.or(earliest)
        };
        let Some(first) = first else {
            return current;
        };
        // A deleted object may be recreated once. Any further write counts as a later change.
        let exists_at_end = inside.last().is_some_and(|write| !write.is_deletion());
        let later_writes = later.iter().filter(|write| !write.is_deletion()).count();
        let is_written = match current {
            None => deletion.is_some(),
            Some(_) => overwrite && later_writes <= usize::from(!exists_at_end),
        };
        if is_written {
            first.before.clone()
        } else {
            current
        }
    }

    /// Returns whether the deletion is in a burst from which a preexisting object is restored.
    fn was_lost_with_older_object(&self, write: &UserWrite, range: RevisionBounds) -> bool {
        let mut inside = self.write_log.clone();
        inside.retain(|write| write.revision >= range.first && Some(write.revision) <= range.last);
        let deletions: Vec<&UserWrite> =
            inside.iter().filter(|write| write.is_deletion()).collect();
        let is_restored = |other: &&UserWrite| {
            let mut object_writes = inside.iter().filter(|write| write.name == other.name);
            let current = self.sim.value(other.name).map(str::to_owned);
            object_writes
                .clone()
                .next()
                .is_some_and(|first| first.before.is_some())
                && object_writes
                    .find(|write| write.is_deletion())
                    .is_some_and(|first| first.revision == other.revision)
                && self.expected_value(other.name, current.clone(), range) != current
        };
        let mut bursts = deletions.chunk_by(|write, next| next.time_secs - write.time_secs <= 60);
        bursts.any(|burst| {
            burst.iter().any(|other| other.revision == write.revision)
                && burst.iter().any(is_restored)
        })
    }

    fn revert(&mut self, range: RevisionBounds) -> UndeleteReport {
        if self.is_explicit_range {
            self.sim.revert_range(range, &select_test_namespace())
        } else {
            self.sim.revert_incident(range, &select_test_namespace())
        }
    }

    fn assert_reverted(&mut self, range: RevisionBounds) {
        let mut expected = self.values();
        for (name, value) in &mut expected {
            *value = self.expected_value(name, value.take(), range);
        }
        let report = self.revert(range);
        assert_eq!(
            self.values(),
            expected,
            "reverting {range:?} should restore the values; writes: {:#?}, report: {report:#?}",
            self.write_log
        );
        let writes = &mut self.sim.cluster.writes;
        assert!(
            !writes.iter().any(|write| write.contains("job-")),
            "{writes:?}"
        );

        writes.clear();
        self.revert(range);
        assert_eq!(
            self.sim.cluster.writes, [""; 0],
            "a second run should write nothing"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        cases: 200,
        ..ProptestConfig::default()
    })]

    #[test]
    fn only_latest_incident_is_reverted(steps in arb_steps(), overwrite: bool) {
        let mut scenario = ActivityScenario::from_steps(&steps, overwrite);
        let Some(incident) = scenario.latest_incident(overwrite) else {
            prop_assert_eq!(scenario.sim.search(&select_test_namespace()), UndeleteTarget::Nothing);
            return Ok(());
        };
        prop_assert_eq!(scenario.sim.latest_incident(&select_test_namespace()), incident);
        scenario.assert_reverted(incident);
        // A second search may select the latest point instead of the same incident. The restored
        // objects are not in the history yet, so their new UIDs can look like deletions after that
        // point.
        let second = scenario.sim.search(&select_test_namespace());
        prop_assert!(second == UndeleteTarget::LatestPoint || scenario.sim.latest_incident(&select_test_namespace()) == incident);
    }

    #[test]
    fn only_requested_range_is_reverted(
        steps in arb_steps(),
        overwrite: bool,
        ends in any::<[SampleIndex; 2]>(),
    ) {
        let mut scenario = ActivityScenario::from_steps(&steps, overwrite);
        scenario.is_explicit_range = true;
        if !scenario.write_log.is_empty() {
            let [one, other] = ends.map(|end| end.get(&scenario.write_log).revision);
            scenario.assert_reverted(revisions_between(one.min(other), one.max(other)));
        }
    }

    #[test]
    fn log_lists_user_writes_and_counts_churn(steps in arb_steps()) {
        let scenario = ActivityScenario::from_steps(&steps, false);
        let log = scenario.sim.log(&select_test_namespace());
        for write in &scenario.write_log {
            let is_listed = if write.is_deletion() {
                log.deletions.iter().any(|deletion| {
                    deletion.revision < write.revision
                        && write.revision <= deletion.last_revision
                        && deletion.objects.iter().any(|object| object.name == write.name)
                })
            } else {
                log.changes.iter().any(|change| change.revision == write.revision)
            };
            prop_assert!(is_listed, "{write:?}");
        }
        let written = scenario.write_log.iter().filter(|write| !write.is_deletion());
        prop_assert_eq!(log.changes.len(), written.count());
        let churn = log.routine.iter().filter(|routine| routine.churn);
        prop_assert_eq!(churn.map(|routine| routine.count).sum::<usize>(), scenario.job_count);
    }
}
