//! Property test of random incidents in which an operator repairs, deletes and pauses objects
//! before reverting the time range. The assertions only compare cluster states, and do not depend
//! on any heuristic.

use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

use super::cluster::object;
use super::select_test_namespace;
use super::simulation::{
    UndeleteSimulation, object_with_value, revisions_between, revisions_since,
};
use crate::ObjectFilter;

const OBJECTS: [(&str, &str); 3] = [
    ("Secret", "login"),
    ("Deployment", "web"),
    ("Application", "app"),
];
const FIELDS: [&str; 4] = ["data.a", "data.b", "spec.deep.c", "spec.replicas"];
const SELF_HEAL_FIELD: TrackedField = ("app", "spec.syncPolicy.automated.selfHeal");
const PERIODIC_WRITER: &str = "metronome";
const MANAGERS: [&str; 3] = [PERIODIC_WRITER, "argocd-controller", "helm"];
const OPERATOR_MANAGER: &str = "kubectl-edit";

/// An object name and a field path.
type TrackedField = (&'static str, &'static str);
type TrackedValues = BTreeMap<TrackedField, Value>;

#[derive(Debug, Clone)]
enum IncidentStep {
    Write(TrackedField, &'static str),
    Remove(TrackedField),
    /// The operator resets the field to its value at the start of the range.
    Repair(TrackedField),
    Pause,
    Delete(&'static str),
    Recreate((&'static str, &'static str)),
    /// The incident creates an object, which the operator deletes.
    CreateAndDelete,
    BackUp,
}

fn arb_steps(max_len: usize) -> impl Strategy<Value = Vec<IncidentStep>> {
    let name = || select(&OBJECTS[..]).prop_map(|(_, name)| name);
    let field = || (name(), select(&FIELDS[..]));
    let step = prop_oneof![
        8 => (field(), select(&MANAGERS[..])).prop_map(|(field, manager)| IncidentStep::Write(field, manager)),
        1 => field().prop_map(IncidentStep::Remove),
        6 => field().prop_map(IncidentStep::Repair),
        1 => Just(IncidentStep::Pause),
        1 => name().prop_map(IncidentStep::Delete),
        1 => select(&OBJECTS[..]).prop_map(IncidentStep::Recreate),
        1 => Just(IncidentStep::CreateAndDelete),
        1 => Just(IncidentStep::BackUp),
    ];
    vec(step, 0..max_len)
}

struct IncidentScenario {
    sim: UndeleteSimulation,
    initial_state: TrackedValues,
    /// For each manager, the value of each field before that manager first wrote it.
    baseline_by_manager: BTreeMap<&'static str, TrackedValues>,
}

impl IncidentScenario {
    fn new() -> Self {
        let spec = json!({"replicas": 2, "deep": {"c": 1}, "syncPolicy": {"automated": {"selfHeal": true}}});
        let contents = json!({"data": {"a": 1}, "spec": spec});
        let mut sim = UndeleteSimulation::with_overwrite(
            &OBJECTS.map(|(kind, name)| object(&format!("{kind} {name}"), contents.clone())),
        );
        sim.write_heartbeats("web", PERIODIC_WRITER);
        Self {
            initial_state: tracked_values(&sim),
            sim,
            baseline_by_manager: BTreeMap::new(),
        }
    }

    fn apply_step(&mut self, step: &IncidentStep) {
        self.sim.wait(5);
        let unique = self.sim.revision();
        match *step {
            IncidentStep::Write(field, manager) => self.set(field, unique.into(), manager),
            IncidentStep::Remove(field) => self.set(field, Value::Null, OPERATOR_MANAGER),
            IncidentStep::Repair(field) => {
                self.set(field, self.initial_state[&field].clone(), OPERATOR_MANAGER);
            }
            IncidentStep::Pause => self.set(SELF_HEAL_FIELD, false.into(), OPERATOR_MANAGER),
            IncidentStep::Delete(name) => self.delete(name),
            IncidentStep::Recreate((kind, name)) => {
                self.delete(name);
                self.sim.create(object(
                    &format!("{kind} {name}"),
                    json!({"data": {"a": unique}}),
                ));
            }
            IncidentStep::CreateAndDelete => {
                // The delays keep this deletion from joining another incident.
                self.sim.create(object_with_value("ConfigMap stray", "bad"));
                self.sim.wait(70);
                self.delete("stray");
                self.sim.wait(70);
            }
            IncidentStep::BackUp => self.sim.back_up(),
        }
    }

    fn set(&mut self, field @ (name, path): TrackedField, value: Value, manager: &'static str) {
        if self.sim.cluster.find_by_name(name).is_some() {
            let before = self.baseline_by_manager.entry(manager).or_default();
            before.entry(field).or_insert(self.sim.field(name, path));
            self.sim.set(name, &[(path, value)], manager);
        }
    }

    fn delete(&mut self, name: &str) {
        if self.sim.cluster.find_by_name(name).is_some() {
            self.sim.delete(name);
        }
    }
}

fn tracked_values(sim: &UndeleteSimulation) -> TrackedValues {
    let fields = OBJECTS
        .into_iter()
        .flat_map(|(_, name)| FIELDS.map(|path| (name, path)));
    fields
        .chain([SELF_HEAL_FIELD])
        .filter(|(name, _)| sim.cluster.find_by_name(name).is_some())
        .map(|field @ (name, path)| (field, sim.field(name, path)))
        .collect()
}

fn assert_baseline_invariant(
    in_history: &[IncidentStep],
    later: &[IncidentStep],
    has_end: bool,
    changed_by: Option<&str>,
) {
    let mut incident = IncidentScenario::new();
    let first = incident.sim.revision() + 1;
    for step in in_history {
        incident.apply_step(step);
    }
    incident.sim.back_up();
    let range = if has_end {
        revisions_between(first, incident.sim.revision())
    } else {
        revisions_since(first)
    };
    for step in later {
        incident.apply_step(step);
    }
    // Reverting one field manager's changes needs a recovery point, because only the history shows
    // which values that manager overwrote.
    if changed_by.is_some() {
        incident.sim.back_up();
    }
    let IncidentScenario {
        mut sim,
        initial_state,
        mut baseline_by_manager,
    } = incident;
    let baseline = match changed_by {
        Some(manager) => baseline_by_manager.remove(manager).unwrap_or_default(),
        None => initial_state,
    };

    let current = tracked_values(&sim);
    let wanted = ObjectFilter {
        changed_by: changed_by.map(str::to_owned),
        ..select_test_namespace()
    };
    let report = sim.revert_range(range, &wanted);
    for (field @ (name, path), value) in tracked_values(&sim) {
        let is_reverted = baseline.get(&field) == Some(&value);
        assert!(
            is_reverted || current.get(&field) == Some(&value),
            "{field:?} should have its baseline or current value, got {value}"
        );
        if !is_reverted && !has_end && changed_by.is_none() {
            let has_failed = report
                .failed
                .iter()
                .any(|failed| failed.object.name == name);
            let is_reported = report
                .warnings
                .iter()
                .any(|warning| warning.contains(name) && warning.contains(path));
            assert!(
                has_failed || is_reported,
                "the report should mention that {field:?} was not reverted: {report:?}"
            );
        }
    }
    assert_eq!(sim.value("stray"), None);
    if current.get(&SELF_HEAL_FIELD) == Some(&json!(false)) {
        assert_eq!(tracked_values(&sim)[&SELF_HEAL_FIELD], false);
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        cases: 1000,
        ..ProptestConfig::default()
    })]

    #[test]
    fn every_field_ends_at_current_or_baseline_value(
        in_history in arb_steps(20),
        later in arb_steps(4),
        has_end: bool,
        changed_by in prop::option::weighted(0.25, select(&MANAGERS[..])),
    ) {
        assert_baseline_invariant(&in_history, &later, has_end, changed_by);
    }
}
