//! Single incidents in which the operator has tried a quick fix before reverting the time range.

use serde_json::json;

use super::cluster::{object, owned, plain};
use super::fields::{autoscaled, scale};
use super::world::{World, between, since, with_value};
use super::{in_a, named, names, only};
use crate::Wanted;

const HPA: &str = "HorizontalPodAutoscaler";

#[test]
fn a_stray_stays_deleted_with_what_it_owned_until_it_is_named() {
    for is_in_history in [true, false] {
        let mut world = World::overwriting(&[]);
        let first = world.put(plain("Deployment stray"));
        world.put(owned("ReplicaSet stray-1", "Deployment stray"));
        world.back_up();
        world.delete("stray");
        world.delete("stray-1");
        if is_in_history {
            world.back_up();
        }
        let report = world.take_back(since(first), &in_a());
        assert_eq!(world.cluster.writes, [""; 0]);
        let with_command: Vec<_> = report
            .left_out
            .iter()
            .filter(|one| one.moment.is_some())
            .map(|one| &one.object.name)
            .collect();
        assert_eq!(with_command, ["stray"]);
        let report = world.take_back(since(first), &named("stray"));
        assert_eq!(names(&report.created), ["stray-1", "stray"]);
    }
}

#[test]
fn a_new_object_returns_with_its_namespace_but_an_earlier_stray_does_not() {
    for is_in_history in [true, false] {
        let mut world = World::overwriting(&[]);
        let first = world.create(with_value("ConfigMap stray", "bad"));
        world.create(with_value("Secret new", "first"));
        world.delete("stray");
        world.delete("new");
        world.wait(90);
        world.create(with_value("Secret new", "last"));
        world.back_up();
        world.begin_deletion("a");
        world.delete("new");
        world.delete("a");
        if is_in_history {
            world.back_up();
        }
        world.take_back(since(first), &in_a());
        assert_eq!(
            (world.value("new"), world.value("stray")),
            (Some("last"), None)
        );
    }
}

#[test]
fn a_stray_returns_for_a_restored_object_that_needs_it() {
    let mut world = World::overwriting(&[object(
        "Deployment web",
        json!({"spec": {"secretName": "needed"}}),
    )]);
    let first = world.create(plain("Secret needed"));
    world.create(plain("Secret stray"));
    world.delete("needed");
    world.delete("stray");
    world.wait(90);
    world.delete("web");
    world.back_up();
    assert_eq!(
        names(&world.take_back(since(first), &in_a()).created),
        ["needed", "web"]
    );
}

#[test]
fn replicas_are_not_left_to_an_autoscaler_that_stays_deleted() {
    for (has_end, is_in_history) in [(true, true), (true, false), (false, true), (false, false)] {
        let mut world =
            World::overwriting(&[object("Deployment web", json!({"spec": {"replicas": 8}}))]);
        let first = world.set("web", &[("spec.replicas", json!(1))], "kubectl");
        let target = json!({"spec": {"scaleTargetRef": {"kind": "Deployment", "name": "web"}}});
        let last = world.create(object(&format!("{HPA} scaler"), target));
        world.set(
            "web",
            &[("spec.replicas", json!(2))],
            "kube-controller-manager",
        );
        world.back_up();
        world.delete("scaler");
        if is_in_history {
            world.back_up();
        }
        world.take_back(
            if has_end {
                between(first, last)
            } else {
                since(first)
            },
            &in_a(),
        );
        assert_eq!(world.field("web", "spec.replicas"), 8);
    }
}

#[test]
fn replicas_that_are_left_to_a_restored_autoscaler_are_named() {
    let mut world = autoscaled(HPA);
    let first = world.set("web", &[("spec.replicas", json!(1))], "kubectl");
    world.delete("scaler");
    world.back_up();
    let report = world.take_back(since(first), &in_a());
    assert_eq!(world.field("web", "spec.replicas"), 1);
    assert!(report.leaves_changes && report.warnings[0].contains("spec.replicas"));
}

#[test]
fn neither_syncs_nor_a_fight_over_replicas_make_a_writer_steady() {
    for (manager, field) in [
        ("argocd-controller", "data.beat"),
        ("deployer", "spec.replicas"),
    ] {
        let mut world = autoscaled(HPA);
        for nth in 1..8 {
            world.wait(30);
            scale(&mut world, 9);
            world.set("web", &[(field, json!(nth))], manager);
        }
        let first = world.edit("web", "v", "bad", manager);
        world.back_up();
        world.take_back(since(first), &in_a());
        assert_eq!(world.value("web"), Some("good"), "{manager}");
    }
}

#[test]
fn changed_by_reverts_a_steady_writer() {
    let mut world = World::overwriting(&[with_value("ConfigMap lock", "good")]);
    world.beat("lock", "database");
    let first = world.edit("lock", "v", "bad", "database");
    world.back_up();
    assert!(world.take_back(since(first), &in_a()).leaves_changes);
    world.take_back(
        since(first),
        &Wanted {
            changed_by: Some("database".to_owned()),
            ..in_a()
        },
    );
    assert_eq!(world.value("lock"), Some("good"));
}

#[test]
fn the_network_record_of_a_pod_hides_no_incident_and_stays_deleted() {
    let mut world = World::with(&[plain("Deployment web"), plain("IPAMHandle handle")]);
    let first = world.delete("web");
    world.wait(90);
    world.delete("handle");
    assert_eq!(names(&world.undelete(&in_a()).created), ["web"]);
    assert_eq!(world.take_back(since(first), &in_a()).created, []);
}

#[test]
fn helm_rollback_is_not_suggested_if_it_would_overwrite_a_restored_value() {
    for (set_by, is_suggested) in [("helm", true), ("kubectl-edit", false)] {
        let mut secret = with_value("Secret db", "placeholder");
        secret["metadata"]["annotations"] =
            json!({"meta.helm.sh/release-name": "shop", "meta.helm.sh/release-namespace": "a"});
        let mut world = World::overwriting(&[secret]);
        world.edit("db", "v", "real", set_by);
        let first = world.edit("db", "v", "placeholder", "helm");
        world.back_up();
        let report = world.take_back(since(first), &in_a());
        assert_eq!(world.value("db"), Some("real"));
        assert_eq!(
            report.warnings.concat().contains("helm rollback"),
            is_suggested
        );
    }
}

#[test]
fn a_new_object_returns_with_a_namespace_that_was_deleted_twice() {
    let mut world = World::overwriting(&[]);
    let first = world.begin_deletion("a");
    world.delete("a");
    world.create(plain("Namespace a"));
    world.create(with_value("Secret new", "last"));
    world.wait(90);
    world.begin_deletion("a");
    world.delete("new");
    world.delete("a");
    world.back_up();
    world.take_back(since(first), &in_a());
    assert_eq!(world.value("new"), Some("last"));
}

#[test]
fn deletions_after_the_history_are_not_one_incident() {
    let mut world = World::overwriting(&[plain("ConfigMap older")]);
    let first = world.create(plain("Secret stray"));
    world.back_up();
    world.delete("stray");
    world.wait(90);
    world.delete("older");
    assert_eq!(
        names(&world.take_back(since(first), &in_a()).created),
        ["older"]
    );
}

#[test]
fn a_new_secret_that_was_lost_with_older_objects_replaces_a_generated_one() {
    let mut world = World::overwriting(&[plain("Secret older")]);
    let first = world.create(with_value("Secret new", "real"));
    world.wait(90);
    world.delete("new");
    world.delete("older");
    world.create(with_value("Secret new", "generated"));
    world.back_up();
    world.take_back(since(first), &in_a());
    assert_eq!(world.value("new"), Some("real"));
}

#[test]
fn a_named_object_keeps_the_pause_that_protects_its_repair() {
    let pause = json!({"kustomize.toolkit.fluxcd.io/reconcile": "disabled"});
    for is_in_history in [true, false] {
        let mut world = World::overwriting(&[with_value("ConfigMap web", "good")]);
        let first = world.edit("web", "v", "bad", "kustomize-controller");
        world.back_up();
        world.set("web", &[("metadata.labels", pause.clone())], "kubectl");
        if is_in_history {
            world.back_up();
        }
        world.take_back(since(first), &named("web"));
        assert_eq!(world.value("web"), Some("good"));
        assert_eq!(world.field("web", "metadata.labels"), pause);
    }
}

#[test]
fn a_removed_protection_is_restored() {
    let protection = json!({"kustomize.toolkit.fluxcd.io/prune": "disabled"});
    let mut secret = plain("Secret db");
    secret["metadata"]["labels"] = protection.clone();
    let mut world = World::overwriting(&[secret]);
    let first = world.set("db", &[("metadata.labels", json!({}))], "kubectl");
    world.back_up();
    world.take_back(since(first), &in_a());
    assert_eq!(world.field("db", "metadata.labels"), protection);
}

#[test]
fn the_rules_cover_objects_that_only_come_along() {
    let mut world = World::overwriting(&[with_value("ConfigMap older", "good")]);
    let first = world.edit("older", "v", "bad", "kubectl");
    world.create(with_value("ConfigMap stray", "bad"));
    world.create(with_value("Secret new", "last"));
    world.delete("stray");
    world.wait(90);
    world.begin_deletion("a");
    for name in ["older", "new", "a"] {
        world.delete(name);
    }
    world.back_up();
    world.take_back(since(first), &only("Namespace"));
    assert_eq!(
        ["older", "new", "stray"].map(|name| world.value(name)),
        [Some("good"), Some("last"), None]
    );
}

#[test]
fn a_named_new_object_returns_as_it_last_was() {
    let mut world = World::overwriting(&[]);
    let first = world.create(with_value("Secret new", "empty"));
    world.edit("new", "v", "filled", "kubectl");
    world.back_up();
    world.delete("new");
    world.take_back(since(first), &named("new"));
    assert_eq!(world.value("new"), Some("filled"));
}
