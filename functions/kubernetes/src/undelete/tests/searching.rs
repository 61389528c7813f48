//! Tests of the search for what to revert when no point in time is given.

use super::cluster::empty_object;
use super::select_test_namespace;
use super::simulation::{UndeleteSimulation, object_with_value, revisions_between};
use crate::timeline::IncidentScope;
use crate::undelete::later_deletion::LaterDeletion;
use crate::undelete::{
    ClusterComparison, HistoryBoundary, IncidentSearch, SearchStep, UndeleteTarget,
};
use crate::{ObjectFilter, ObjectIdentity, ObjectKind};

fn setup_secrets(names: &[&str]) -> UndeleteSimulation {
    let secret = |name| object_with_value(&format!("Secret {name}"), "good");
    UndeleteSimulation::with_objects(&names.iter().map(secret).collect::<Vec<_>>())
}

fn comparison_with_deletion() -> ClusterComparison {
    let object = ObjectIdentity {
        kind: ObjectKind::default(),
        namespace: None,
        name: "later".to_owned(),
    };
    ClusterComparison {
        later_deletions: [(object, LaterDeletion::default())].into(),
        has_missing_objects: true,
        ..ClusterComparison::default()
    }
}

/// Based on ovh/cds#6625.
#[test]
fn churn_neither_extends_nor_hides_incident() {
    let mut sim = setup_secrets(&["on-purpose", "login"]);
    sim.delete("on-purpose");
    sim.run_jobs(10);
    let deleted = sim.delete("login");
    sim.run_jobs(10);
    let job = sim.start_job();
    sim.back_up();
    sim.delete(&job);
    assert_eq!(
        sim.latest_incident(&select_test_namespace()),
        revisions_between(deleted, deleted)
    );
}

#[test]
fn search_reads_enough_history_to_detect_slow_churn() {
    for last_job_ends_in_history in [true, false] {
        let mut sim = setup_secrets(&["login"]);
        for _ in 0..3 {
            sim.run_jobs(1);
            sim.wait(3000);
            sim.back_up();
        }
        sim.wait(600);
        let deleted = sim.delete("login");
        sim.wait(600);
        if last_job_ends_in_history {
            sim.run_jobs(1);
        }
        let job = sim.start_job();
        sim.back_up();
        if !last_job_ends_in_history {
            sim.delete(&job);
        }
        assert_eq!(
            sim.latest_incident(&select_test_namespace()),
            revisions_between(deleted, deleted)
        );
    }
}

#[test]
fn churn_after_latest_point_is_ignored() {
    let mut sim = setup_secrets(&[]);
    sim.run_jobs(4);
    let job = sim.start_job();
    sim.back_up();
    sim.delete(&job);
    assert_eq!(
        sim.search(&select_test_namespace()),
        UndeleteTarget::OnlyChurn
    );
}

#[test]
fn deletion_after_latest_point_is_selected_on_rerun() {
    let mut sim = setup_secrets(&["earlier", "later"]);
    sim.delete("earlier");
    sim.back_up();
    sim.delete("later");
    assert_eq!(
        sim.search(&select_test_namespace()),
        UndeleteTarget::LatestPoint
    );
    sim.create(object_with_value("Secret later", "good"));
    assert_eq!(
        sim.search(&select_test_namespace()),
        UndeleteTarget::LatestPoint
    );
}

#[test]
fn deletion_after_fresh_point_is_selected_only_without_an_incident() {
    for has_incident in [true, false] {
        let mut sim = setup_secrets(&["earlier"]);
        if has_incident {
            sim.delete("earlier");
        }
        sim.back_up();
        let fresh = ClusterComparison {
            is_fresh: true,
            ..comparison_with_deletion()
        };
        let mut search = IncidentSearch::new(fresh, IncidentScope::Deletions);
        let timeline = sim.timeline(&select_test_namespace());
        search.add_history(&timeline, HistoryBoundary::Gap);
        // The point before the gap lacks only the same object.
        search.add_point(comparison_with_deletion());
        search.mark_exhausted();

        let SearchStep::Finish(target) = search.next_step(true) else {
            panic!("the search should be finished");
        };
        if has_incident {
            assert!(matches!(target, UndeleteTarget::Incident(_)), "{target:?}");
        } else {
            assert_eq!(target, UndeleteTarget::LatestPoint);
        }
        assert_eq!(search.deleted_after_history().len(), 1);
    }
}

#[test]
fn incident_includes_changes_only_with_overwrite() {
    let mut sim = setup_secrets(&["changed", "deleted"]);
    let changed = sim.set_value("changed", "bad");
    let deleted = sim.delete("deleted");
    sim.back_up();
    assert_eq!(
        sim.latest_incident(&select_test_namespace()),
        revisions_between(deleted, deleted)
    );
    sim.cluster.overwrite = true;
    assert_eq!(
        sim.latest_incident(&select_test_namespace()),
        revisions_between(changed, deleted)
    );
}

/// Based on kube-downscaler#40.
#[test]
fn overwrite_reports_later_changes_to_other_objects() {
    let mut sim = setup_secrets(&["deleted", "own", "other", "unseen", "scaled"]);
    sim.cluster.overwrite = true;
    sim.delete("deleted");
    sim.set_value("own", "bad");
    sim.wait(600);
    sim.set_value("own", "worse");
    sim.set_value("other", "good release");
    sim.back_up();
    sim.set_value("unseen", "good release");
    sim.edit("scaled", "replicas", "7", "kube-controller-manager");

    let UndeleteTarget::Incident(found) = sim.search(&select_test_namespace()) else {
        panic!("expected the search to find an incident");
    };
    let names: Vec<&str> = found
        .changed_later
        .iter()
        .map(|object| object.name.as_str())
        .collect();
    assert_eq!(names, ["other", "unseen"]);
}

#[test]
fn overwrite_search_without_deletion_finds_nothing() {
    let mut sim = setup_secrets(&["changed"]);
    sim.cluster.overwrite = true;
    sim.set_value("changed", "bad");
    sim.back_up();
    assert_eq!(
        sim.search(&select_test_namespace()),
        UndeleteTarget::Nothing
    );
}

#[test]
fn range_covers_all_requested_namespace_deletions() {
    let mut sim = UndeleteSimulation::with_objects(&[
        empty_object("Namespace b"),
        empty_object("Namespace c"),
        empty_object("Secret x"),
    ]);
    let [c, b, x] = ["c", "b", "x"].map(|name| {
        sim.wait(600);
        let revision = sim.delete(name);
        sim.back_up();
        revision
    });
    for (namespaces, first, last) in [("a", x, x), ("a,b", b, x), ("b,c", c, b), ("b,typo", b, b)] {
        let wanted = ObjectFilter {
            namespaces: namespaces.split(',').map(str::to_owned).collect(),
            ..ObjectFilter::default()
        };
        assert_eq!(
            sim.latest_incident(&wanted),
            revisions_between(first, last),
            "{namespaces}"
        );
    }
}

#[test]
fn search_compares_point_before_gap_then_continues() {
    let mut quiet = setup_secrets(&[]);
    quiet.back_up();
    let after_gap = |point| {
        let mut search =
            IncidentSearch::new(ClusterComparison::default(), IncidentScope::Deletions);
        assert_eq!(search.next_step(true), SearchStep::ReadHistory);
        search.add_history(
            &quiet.timeline(&select_test_namespace()),
            HistoryBoundary::Gap,
        );
        assert_eq!(search.next_step(true), SearchStep::ComparePoint);
        search.add_point(point);
        search.next_step(true)
    };
    assert_eq!(
        after_gap(comparison_with_deletion()),
        SearchStep::Finish(UndeleteTarget::PointBeforeGap)
    );
    assert_eq!(
        after_gap(ClusterComparison::default()),
        SearchStep::ReadHistory
    );
}

#[test]
fn old_point_is_selected_only_for_missing_objects() {
    let differs = ClusterComparison {
        has_replacements: true,
        has_missing_objects: true,
        ..ClusterComparison::default()
    };
    for (newest, old, next) in [
        (
            ClusterComparison::default(),
            comparison_with_deletion(),
            SearchStep::Finish(UndeleteTarget::OldPoint),
        ),
        (
            ClusterComparison::default(),
            differs.clone(),
            SearchStep::ComparePoint,
        ),
        (
            differs,
            comparison_with_deletion(),
            SearchStep::Finish(UndeleteTarget::Nothing),
        ),
    ] {
        let mut search = IncidentSearch::new(newest, IncidentScope::DeletionsAndChanges);
        assert_eq!(search.next_step(false), SearchStep::ComparePoint);
        search.add_point(old);
        assert_eq!(search.next_step(false), next);
    }
}

#[test]
fn history_after_latest_deletion_is_not_needed() {
    let mut sim = setup_secrets(&["login"]);
    let deleted = sim.delete("login");
    sim.back_up();
    let mut search = IncidentSearch::new(ClusterComparison::default(), IncidentScope::Deletions);
    search.add_history(
        &sim.timeline(&select_test_namespace()),
        HistoryBoundary::End,
    );
    assert!(
        search.may_need_history(&(1..=deleted - 1))
            && search.may_need_history(&(deleted..=deleted + 9))
    );
    assert!(!search.may_need_history(&(deleted + 1..=deleted + 9)));
}
