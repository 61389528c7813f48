//! Tests that each object is restored to its state just before its own deletion or change.

use serde_json::json;

use super::cluster::{empty_object, object, owned_object};
use super::simulation::{
    UndeleteSimulation, object_with_value, revisions_between, revisions_since,
};
use super::{names, reasons, select_kind, select_test_namespace};
use crate::ObjectFilter;

fn setup_overwrite(ids: &[&str]) -> UndeleteSimulation {
    let objects: Vec<_> = ids.iter().map(|id| object_with_value(id, "good")).collect();
    UndeleteSimulation::with_overwrite(&objects)
}

/// Based on flux2#1366.
#[test]
fn prune_after_deploy_restores_deployed_versions() {
    let old = ["Secret login", "ConfigMap migration"].map(|id| object_with_value(id, "first"));
    let mut sim = UndeleteSimulation::with_objects(&old);
    sim.delete("migration");
    sim.set_value("login", "rotated");
    sim.create(object_with_value("Secret key", "only copy"));
    // The incident starts and ends in different history periods.
    sim.back_up();
    sim.wait(20);
    sim.delete("login");
    sim.delete("key");

    sim.undelete(&select_test_namespace());
    let values = ["migration", "login", "key"].map(|name| sim.value(name));
    assert_eq!(values, ["first", "rotated", "only copy"].map(Some));
}

#[test]
fn deletions_outside_range_are_not_reverted() {
    let all_names = ["before", "inside", "after"];
    let mut sim = UndeleteSimulation::with_objects(
        &all_names.map(|name| object_with_value(&format!("Secret {name}"), "1")),
    );
    let [_, inside, _] = all_names.map(|name| sim.delete(name));
    sim.back_up();

    let report = sim.revert_range(revisions_between(inside, inside), &select_test_namespace());
    assert_eq!(names(&report.created), ["inside"]);
    assert_eq!(
        report.warnings,
        ["these objects were deleted after the time range, so they stay deleted: Secret a/after"]
    );
}

#[test]
fn open_range_covers_later_changes_except_churn() {
    let mut sim = setup_overwrite(&["Secret deleted", "Secret changed", "Secret scaled"]);
    let first = sim.revision() + 1;
    sim.run_jobs(4);
    let job = sim.start_job();
    sim.back_up();
    sim.delete(&job);
    sim.delete("deleted");
    sim.set_value("changed", "bad");
    sim.edit("scaled", "replicas", "7", "kube-controller-manager");

    let report = sim.revert_range(revisions_since(first), &select_test_namespace());
    assert_eq!(names(&report.created), ["deleted"]);
    assert_eq!(names(&report.replaced), ["changed"]);
}

#[test]
fn namespace_contents_deleted_after_history_are_restored() {
    let mut sim = UndeleteSimulation::with_objects(&[
        object_with_value("Secret early", "1"),
        object_with_value("Secret late", "1"),
    ]);
    sim.start_deletion("a");
    sim.delete("early");
    sim.back_up();
    sim.delete("late");
    sim.delete("a");
    // The namespace was recreated, so it is not restored and cannot pull in its contents.
    sim.create(empty_object("Namespace a"));

    let range = revisions_between(sim.revision() - 5, sim.revision() - 5);
    assert_eq!(
        names(&sim.revert_range(range, &select_test_namespace()).created),
        ["early", "late"]
    );
}

#[test]
fn dependents_are_restored_from_before_owner_deletion() {
    let mut secret = owned_object("Secret login", "Shop shop");
    secret["data"] = json!({"v": "right"});
    let mut sim = UndeleteSimulation::with_objects(&[
        empty_object("Shop shop"),
        secret,
        empty_object("Shop other"),
    ]);
    sim.delete("shop");
    sim.set_value("login", "wiped by a finalizer");
    sim.delete("login");
    sim.delete("other");

    sim.undelete(&select_kind("shop"));
    let login = sim.cluster.find_by_name("login").unwrap();
    assert_eq!(login["data"]["v"], "right");
    assert_eq!(login["metadata"]["ownerReferences"][0]["uid"], "new shop");
}

#[test]
fn long_terminating_claim_is_restored_for_workload() {
    let volumes = json!([{"persistentVolumeClaim": {"claimName": "data"}}]);
    let spec = json!({"spec": {"template": {"spec": {"volumes": volumes}}}});
    let mut sim = UndeleteSimulation::with_objects(&[
        object("Deployment web", spec),
        empty_object("PersistentVolumeClaim data"),
        empty_object("ConfigMap last"),
    ]);
    sim.start_deletion("data");
    sim.wait(600);
    for name in ["web", "data", "last"] {
        sim.delete(name);
    }
    assert_eq!(
        names(&sim.undelete(&select_test_namespace()).created),
        ["last", "data", "web"]
    );
}

/// The range ends where the namespace's deletion starts, so its contents are deleted after it.
#[test]
fn object_recreated_after_cascade_is_replaced() {
    let mut sim = setup_overwrite(&["Secret login"]);
    sim.set_value("login", "rotated");
    sim.wait(600);
    let started = sim.start_deletion("a");
    sim.delete("login");
    sim.delete("a");
    sim.create(empty_object("Namespace a"));
    sim.create(object_with_value("Secret login", "stock"));
    sim.back_up();

    let range = revisions_between(started, started);
    sim.revert_range(range, &select_test_namespace());
    assert_eq!(sim.value("login"), Some("rotated"));
}

#[test]
fn overwrite_reverts_range_and_keeps_later_changes() {
    let mut sim = setup_overwrite(&[
        "Secret twice",
        "Secret again",
        "Secret later",
        "Secret scaled",
    ]);
    let first = sim.set_value("twice", "bad");
    sim.set_value("twice", "worse");
    let before_again = sim.set_value("again", "bad") - 1;
    let last = sim.set_value("scaled", "bad");
    sim.wait(600);
    sim.set_value("again", "mended by hand");
    sim.set_value("later", "new release");
    sim.edit("scaled", "replicas", "7", "kube-controller-manager");
    sim.back_up();

    let report = sim.revert_range(revisions_between(first, last), &select_test_namespace());
    let values = ["twice", "again", "later", "scaled"].map(|name| sim.value(name).unwrap());
    assert_eq!(values, ["good", "mended by hand", "new release", "good"]);
    assert!(reasons(&report.failed)[0].starts_with("again: it was changed again"));
    assert_eq!(
        report.failed[0].point_in_time.unwrap().revision,
        before_again
    );
}

/// `kubectl replace --force` updates an object by deleting and recreating it.
#[test]
fn later_recreation_counts_as_later_change() {
    let mut sim = setup_overwrite(&["Secret login"]);
    let deleted = sim.delete("login");
    sim.create(object_with_value("Secret login", "stock"));
    sim.wait(600);
    sim.delete("login");
    sim.create(object_with_value("Secret login", "rotated"));
    sim.back_up();
    sim.revert_range(
        revisions_between(deleted, deleted),
        &select_test_namespace(),
    );
    assert_eq!(sim.value("login"), Some("rotated"));
}

#[test]
fn two_bursts_can_be_reverted_in_sequence() {
    let mut sim = setup_overwrite(&["Secret login"]);
    let first = sim.set_value("login", "bad");
    sim.wait(600);
    let second = sim.set_value("login", "worse");
    sim.back_up();

    for (revision, value) in [(second, "bad"), (first, "good"), (first, "good")] {
        let report = sim.revert_range(
            revisions_between(revision, revision),
            &select_test_namespace(),
        );
        assert_eq!(
            (sim.value("login"), report.failed),
            (Some(value), Vec::new())
        );
    }
}

#[test]
fn recreated_object_is_replaced_unless_edited() {
    let mut sim = setup_overwrite(&["Secret stock", "Secret edited"]);
    let range = revisions_between(sim.delete("stock"), sim.delete("edited"));
    sim.back_up();
    sim.create(object_with_value("Secret stock", "stock"));
    sim.create(object_with_value("Secret edited", "stock"));
    sim.set_value("edited", "new password");

    sim.revert_range(range, &select_test_namespace());
    let values = ["stock", "edited"].map(|name| sim.value(name).unwrap());
    assert_eq!(values, ["good", "new password"]);
}

#[test]
fn only_explicit_range_reverts_change_before_deletion() {
    for (is_explicit_range, value, warnings) in [(false, "rotated", 0), (true, "good", 1)] {
        let mut sim = setup_overwrite(&["Secret login"]);
        let range = revisions_between(sim.set_value("login", "rotated"), sim.delete("login"));
        sim.back_up();
        let report = if is_explicit_range {
            sim.revert_range(range, &select_test_namespace())
        } else {
            sim.undelete(&select_test_namespace())
        };
        assert_eq!(
            (sim.value("login"), report.warnings.len()),
            (Some(value), warnings)
        );
    }
}

#[test]
fn range_starting_during_namespace_deletion_restores_remainder() {
    let mut sim = UndeleteSimulation::with_objects(&[object_with_value("Secret login", "1")]);
    sim.start_deletion("a");
    let first = sim.delete("login");
    sim.delete("a");
    sim.back_up();
    let report = sim.revert_range(revisions_since(first), &select_test_namespace());
    assert_eq!(names(&report.created), ["a", "login"]);
    assert!(report.warnings[0].contains("already being deleted"));
}

#[test]
fn node_changed_in_range_is_reported_as_failed() {
    for is_in_history in [true, false] {
        let labeled = |rack| object("Node n", json!({"metadata": {"labels": {"rack": rack}}}));
        let mut sim = UndeleteSimulation::with_objects(&[labeled("7")]);
        sim.cluster.overwrite = true;
        if !is_in_history {
            sim.back_up();
        }
        let changed = sim.put(labeled("8"));
        if is_in_history {
            sim.back_up();
        }
        assert_eq!(
            sim.revert_range(revisions_since(changed), &select_kind("node"))
                .failed
                .len(),
            1
        );
    }
}

#[test]
fn churn_is_restored_only_by_name() {
    let mut sim = UndeleteSimulation::with_objects(&[]);
    let first = sim.revision() + 1;
    sim.run_jobs(4);
    sim.back_up();
    assert_eq!(
        sim.revert_range(revisions_since(first), &select_test_namespace())
            .created,
        []
    );
    let by_name = ObjectFilter {
        name: Some("job-2".to_owned()),
        ..select_test_namespace()
    };
    assert_eq!(names(&sim.undelete(&by_name).created), ["job-2"]);
}
