//! Tests of the versions between which `undelete` does not choose.

use serde_json::json;

use super::cluster::{empty_object, object, owned_object};
use super::simulation::{
    UndeleteSimulation, object_with_value, revisions_between, revisions_since,
};
use super::{select_kind, select_test_namespace};
use crate::ObjectFilter;
use crate::timeline::{IncidentScope, RevisionBounds};
use crate::undelete::{OtherVersion, VersionChoice, VersionSource};

fn choice(
    sim: &UndeleteSimulation,
    range: RevisionBounds,
    wanted: &ObjectFilter,
) -> Option<VersionChoice> {
    let plan = sim.plan(range, IncidentScope::Deletions, wanted);
    let choice = plan.version_choice(&[&sim.timeline(wanted)], &(0..=i64::MAX), &[]);
    choice.unwrap()
}

/// Creates a recovery point, and returns the alternatives to reverting the latest incident.
fn alternatives(sim: &mut UndeleteSimulation, wanted: &ObjectFilter) -> Vec<OtherVersion> {
    sim.back_up();
    let choice = choice(sim, sim.latest_incident(wanted), wanted);
    choice.map(|choice| choice.others).unwrap_or_default()
}

fn follow(sim: &mut UndeleteSimulation, answer: &OtherVersion) {
    let range = match &answer.source {
        VersionSource::EarlierIncident(range) => revisions_between(*range.start(), *range.end()),
        VersionSource::LaterStart(first) => revisions_since(*first),
        other => panic!("{other:?}"),
    };
    sim.revert_range(range, &select_test_namespace());
}

#[test]
fn objects_regenerated_together_have_one_alternative() {
    let names = ["login", "key"];
    let secret = |name, value| object_with_value(&format!("Secret {name}"), value);
    let mut sim = UndeleteSimulation::with_objects(&names.map(|name| secret(name, "original")));
    for name in names {
        sim.delete(name);
        sim.create(secret(name, "regenerated"));
    }
    sim.wait(600);
    for name in names {
        sim.delete(name);
    }

    let others = alternatives(&mut sim, &select_test_namespace());
    assert_eq!(others.len(), 1);
    follow(&mut sim, &others[0]);
    assert_eq!(names.map(|name| sim.value(name)), [Some("original"); 2]);
}

#[test]
fn each_later_version_has_an_answer_that_restores_it() {
    for (index, expected) in ["second", "third"].into_iter().enumerate() {
        let mut sim = UndeleteSimulation::with_objects(&[
            object_with_value("Secret login", "first"),
            object_with_value("ConfigMap page", "only"),
        ]);
        let range = revisions_since(sim.delete("page"));
        for value in ["second", "third"] {
            sim.delete("login");
            sim.create(object_with_value("Secret login", value));
            sim.wait(600);
        }
        // The last version is deleted after the history ends.
        sim.back_up();
        sim.delete("login");

        let others = choice(&sim, range, &select_test_namespace())
            .unwrap()
            .others;
        assert!(others[index].skips_objects);
        follow(&mut sim, &others[index]);
        assert_eq!(sim.value("login"), Some(expected));

        assert!(choice(&sim, range, &select_test_namespace()).is_none());
        sim.revert_range(range, &select_test_namespace());
        let values = ["login", "page"].map(|name| sim.value(name));
        assert_eq!(values, [Some(expected), Some("only")]);
    }
}

/// Based on velero#6033.
#[test]
fn recreated_claim_offers_original_volume() {
    let claim = |volume| {
        object(
            "PersistentVolumeClaim data",
            json!({"spec": {"volumeName": volume}}),
        )
    };
    for (second_volume, expected) in [("empty", vec!["full"]), ("full", vec![])] {
        let mut sim = UndeleteSimulation::with_objects(&[claim("full")]);
        sim.delete("data");
        sim.create(claim(second_volume));
        sim.wait(600);
        sim.delete("data");

        let others = alternatives(&mut sim, &select_test_namespace());
        let volumes: Vec<_> = others.into_iter().flat_map(|other| other.volumes).collect();
        assert_eq!(volumes, expected);
    }
}

#[test]
fn unselected_secret_of_restored_owner_counts() {
    let mut sim = UndeleteSimulation::with_objects(&[]);
    for value in ["original", "regenerated"] {
        let mut secret = owned_object("Secret login", "Shop shop");
        secret["data"] = json!({"v": value});
        sim.put(empty_object("Shop shop"));
        sim.create(secret);
        sim.wait(600);
        sim.delete("shop");
        sim.delete("login");
    }
    assert_eq!(alternatives(&mut sim, &select_kind("shop")).len(), 1);
}

#[test]
fn version_that_was_restored_and_then_changed_does_not_count() {
    let mut sim = UndeleteSimulation::with_objects(&[object_with_value("Secret login", "old")]);
    sim.delete("login");
    sim.create(object_with_value("Secret login", "old"));
    sim.set_value("login", "rotated");
    sim.wait(600);
    sim.delete("login");
    assert!(alternatives(&mut sim, &select_test_namespace()).is_empty());
}

#[test]
fn pods_jobs_and_helm_records_do_not_count() {
    for id in ["Pod run", "Job run", "Secret sh.helm.release.v1.shop.v1"] {
        let (_, name) = id.split_once(' ').unwrap();
        let mut sim = UndeleteSimulation::with_objects(&[object_with_value(id, "first")]);
        let first = sim.delete(name);
        sim.create(object_with_value(id, "second"));
        let range = revisions_between(first, sim.delete(name));
        sim.back_up();
        assert!(
            choice(&sim, range, &select_test_namespace()).is_none(),
            "{id}"
        );
    }
}
