//! Property test of random incidents amid writes from unknown field managers. These write before
//! and after the incident, after the snapshot, and between planning and execution. One command
//! suggested by the log is then run.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::objects::Change;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index as SampleIndex, select};
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

use super::cluster::object;
use super::select_test_namespace;
use super::simulation::{UndeleteSimulation, revisions_between};
use crate::ObjectFilter;
use crate::timeline::IncidentScope;

const OBJECTS: [&str; 3] = ["login", "web", "shop"];
const FIELDS: [&str; 5] = [
    "data.a",
    "data.b",
    "metadata.labels.c",
    "spec.deep.d",
    "spec.deep.e",
];
const MANAGERS: [&str; 4] = ["kubectl-edit", "quill", "lantern", "ferry"];
/// The field that a periodic writer keeps updating.
const HEARTBEAT_FIELD: ObjectField = ("shop", "data.beat");

/// An object name and a field path.
type ObjectField = (&'static str, &'static str);
type ValuesByField = BTreeMap<ObjectField, Value>;

#[derive(Debug, Clone)]
struct RandomWrite {
    field: ObjectField,
    manager: &'static str,
    is_removal: bool,
    /// The delay before the write, in seconds.
    delay_secs: i64,
}

fn arb_writes(max_len: usize) -> impl Strategy<Value = Vec<RandomWrite>> {
    let field = (select(&OBJECTS[..]), select(&FIELDS[..]));
    let parts = (
        field,
        select(&MANAGERS[..]),
        prop::bool::weighted(0.2),
        select(&[0, 5, 20, 90][..]),
    );
    let write = parts.prop_map(|(field, manager, is_removal, delay_secs)| RandomWrite {
        field,
        manager,
        is_removal,
        delay_secs,
    });
    vec(write, 0..max_len)
}

/// A record of a write that was applied.
struct AppliedWrite {
    revision: i64,
    field: ObjectField,
    before: Value,
}

struct ConcurrentWriteScenario {
    sim: UndeleteSimulation,
    write_log: Vec<AppliedWrite>,
}

impl ConcurrentWriteScenario {
    fn new() -> Self {
        let contents = json!({"data": {"a": "first"}, "spec": {"deep": {"d": "first"}}});
        let objects =
            ["Secret login", "Deployment web", "Shop shop"].map(|id| object(id, contents.clone()));
        let mut sim = UndeleteSimulation::with_overwrite(&objects);
        sim.write_heartbeats(HEARTBEAT_FIELD.0, "metronome");
        Self {
            sim,
            write_log: Vec::new(),
        }
    }

    /// Applies the writes, giving each one a unique value.
    fn apply_writes(&mut self, writes: &[RandomWrite]) {
        for write in writes {
            self.sim.wait(write.delay_secs);
            let unique = json!(self.sim.revision().to_string());
            self.sim.set(
                HEARTBEAT_FIELD.0,
                &[(HEARTBEAT_FIELD.1, unique.clone())],
                "metronome",
            );
            let (name, field) = write.field;
            let before = self.sim.field(name, field);
            let value = if write.is_removal && !before.is_null() {
                Value::Null
            } else {
                unique
            };
            let revision = self.sim.set(name, &[(field, value)], write.manager);
            self.write_log.push(AppliedWrite {
                revision,
                field: write.field,
                before,
            });
        }
    }

    fn state(&self) -> ValuesByField {
        let fields = OBJECTS
            .into_iter()
            .flat_map(|name| FIELDS.map(|field| (name, field)));
        fields
            .chain([HEARTBEAT_FIELD])
            .map(|field| (field, self.sim.field(field.0, field.1)))
            .collect()
    }
}

/// A command suggested by the log, which reverts a whole burst or one manager's part of it.
struct RevertCommand {
    first: i64,
    last: i64,
    changed_by: Option<String>,
    /// The revisions of the changes listed in the command's log entry.
    listed_revisions: BTreeSet<i64>,
}

fn suggested_commands(changes: &[Change]) -> Vec<RevertCommand> {
    let mut bursts = BTreeMap::<i64, Vec<&Change>>::new();
    for change in changes.iter().filter(|change| !change.spared) {
        bursts
            .entry(change.burst.unwrap())
            .or_default()
            .push(change);
    }
    let mut commands = Vec::new();
    for (first, burst) in bursts {
        let managers: BTreeSet<_> = burst
            .iter()
            .map(|change| change.manager.clone())
            .chain([None])
            .collect();
        for changed_by in managers {
            let matching = burst
                .iter()
                .filter(|change| changed_by.is_none() || change.manager == changed_by);
            let listed_revisions = matching.map(|change| change.revision).collect();
            commands.push(RevertCommand {
                first,
                last: burst[0].revision,
                changed_by,
                listed_revisions,
            });
        }
    }
    commands
}

fn assert_command_reverts_entry(
    scenario: &mut ConcurrentWriteScenario,
    command: &RevertCommand,
    during_prompt: &[RandomWrite],
) {
    let range = revisions_between(command.first, command.last);
    let wanted = ObjectFilter {
        changed_by: command.changed_by.clone(),
        ..select_test_namespace()
    };
    let plan = scenario
        .sim
        .plan(range, IncidentScope::DeletionsAndChanges, &wanted);
    let shown: BTreeMap<String, Vec<String>> = plan
        .replacements()
        .map(|shown| (shown.written.object.name, shown.written.fields))
        .collect();
    let planned = scenario.state();
    scenario.apply_writes(during_prompt);
    let before = scenario.state();
    let report = scenario.sim.cluster.execute(plan);

    let is_listed = |write: &&AppliedWrite| command.listed_revisions.contains(&write.revision);
    let mut contested = BTreeSet::new();
    for (field @ (name, path), value) in scenario.state() {
        let field_writes = scenario
            .write_log
            .iter()
            .filter(|write| write.field == field);
        let since_incident: Vec<&AppliedWrite> =
            field_writes.skip_while(|write| !is_listed(write)).collect();
        let has_failed = report
            .failed
            .iter()
            .any(|failed| failed.object.name == name);
        if value != before[&field] {
            assert!(
                !has_failed,
                "{field:?} should be unchanged because its object failed"
            );
            assert!(
                !since_incident.is_empty(),
                "{field:?} was written, so the log should list a change to it"
            );
            assert!(
                shown[name].iter().any(|shown| shown == path),
                "{field:?} was written, so the plan should show it"
            );
            let is_from_incident = since_incident.last().is_some_and(is_listed);
            assert!(
                is_from_incident || before[&field].is_null(),
                "a value of {field:?} set after the incident should be kept"
            );
        }
        if !since_incident.iter().all(is_listed) {
            contested.insert(name);
        } else if let Some(first) = since_incident.first() {
            assert!(
                has_failed || value == first.before,
                "{field:?} should be reverted"
            );
        }
    }
    for failed in &report.failed {
        assert!(
            contested.contains(failed.object.name.as_str()),
            "only objects with conflicting changes should fail: {failed:?}"
        );
    }

    // Check that a second run writes nothing, unless a value was removed between planning and
    // execution. Such a removal can resolve a conflict, which would allow the second run to write.
    if planned
        .iter()
        .all(|(field, value)| value.is_null() || !before[field].is_null())
    {
        scenario.sim.cluster.writes.clear();
        scenario.sim.revert_range(range, &wanted);
        assert_eq!(
            scenario.sim.cluster.writes, [""; 0],
            "a second run should write nothing"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        cases: 400,
        ..ProptestConfig::default()
    })]

    #[test]
    fn log_command_reverts_only_its_entry(
        hours in vec(arb_writes(8), 1..3),
        after_snapshot in arb_writes(4),
        during_prompt in arb_writes(4),
        pick: SampleIndex,
    ) {
        let mut scenario = ConcurrentWriteScenario::new();
        for hour in &hours {
            scenario.apply_writes(hour);
            scenario.sim.back_up();
        }
        scenario.apply_writes(&after_snapshot);
        let commands = suggested_commands(&scenario.sim.log(&select_test_namespace()).changes);
        if !commands.is_empty() {
            assert_command_reverts_entry(&mut scenario, pick.get(&commands), &during_prompt);
        }
    }
}
