//! Compatibility between the etcd version in the store's spec and that of the members' data.
//!
//! etcd-manager v3.0.20260707 reads the spec when it becomes leader. If the spec has an older minor
//! version, it moves the data to `data-trashcan/` and builds a new etcd from a dump. This was
//! observed with etcd 3.4 and 3.5.

use etcd_backup_contract::advice::{Part, Remedy, Text};

use super::super::{Outcome, RecoveryRequest};
use super::operator::{rollback_request, undo_request};
use super::simulation::RecoverySimulation;
use super::timeouts::response_text;
use crate::model::ec2::ids::{EtcdCluster, VolumeId};

/// A cluster whose etcd was upgraded from 3.5 to 3.6 after its recovery point.
fn upgraded_cluster() -> RecoverySimulation {
    let mut sim = RecoverySimulation::new(&["a", "b", "c"], &["events", "main"]);
    for etcd in ["events", "main"] {
        sim.write_spec(etcd, "3.6.12");
    }
    for disk in sim.disks.values_mut() {
        disk.etcd_version = Some("3.6".to_owned());
    }
    sim.advance_minutes(5);
    sim
}

/// Returns the request for `recover --replace --etcd-cluster main,events --at 02:00`.
fn full_rollback_request() -> RecoveryRequest {
    let etcd_clusters = ["events", "main"]
        .map(|name| EtcdCluster::parse(name).unwrap())
        .into();
    RecoveryRequest {
        etcd_clusters,
        at: Some(super::simulation::FIRST_POINT.parse().unwrap()),
        ..rollback_request()
    }
}

fn downgrade_specs(sim: &mut RecoverySimulation) {
    sim.advance_minutes(1);
    for etcd in ["events", "main"] {
        sim.write_spec(etcd, "3.5.16");
    }
}

#[test]
fn upgrade_warning_shows_both_versions() {
    let output = response_text(
        &upgraded_cluster()
            .expect_proposal(&rollback_request())
            .response,
    );
    assert!(
        output.contains(
            "main has etcd 3.5, but its store's spec specifies 3.6.12. etcd-manager will upgrade"
        ),
        "{output}"
    );
}

#[test]
fn undo_refused_if_spec_older_than_old_volumes() {
    for has_later_point in [false, true] {
        let mut sim = upgraded_cluster();
        if has_later_point {
            sim.back_up();
        }
        sim.stop_all_nodes();
        downgrade_specs(&mut sim);
        assert_eq!(
            sim.recover(&full_rollback_request()).outcome,
            Outcome::Recovered
        );
        let (restored, temp_snapshots) = (
            sim.active_volumes("main").join(" "),
            sim.temp_snapshots_created,
        );

        let response = sim.recover(&undo_request());
        assert_eq!(
            response.outcome,
            Outcome::Refused,
            "{}",
            response_text(&response)
        );
        assert!(
            response_text(&response)
                .contains("specifies etcd 3.5.16, but the old volumes have 3.6"),
            "{}",
            response_text(&response)
        );
        assert_eq!(sim.active_volumes("main").join(" "), restored);
        assert_eq!(
            sim.temp_snapshots_created == temp_snapshots,
            has_later_point,
            "temporary snapshots should be needed only without a later point"
        );

        for etcd in ["events", "main"] {
            sim.write_spec(etcd, "3.6.12");
        }
        assert_eq!(sim.recover(&undo_request()).outcome, Outcome::Undone);
    }
}

#[test]
fn undo_before_cutover_refused_on_version_mismatch() {
    let mut sim = upgraded_cluster();
    sim.stop_all_nodes();
    downgrade_specs(&mut sim);
    sim.run_until(&full_rollback_request(), "record recover-down");
    let response = sim.recover(&undo_request());
    assert_eq!(
        (response.outcome, sim.sizes()),
        (Outcome::Refused, vec![0, 0, 0]),
        "{}",
        response_text(&response)
    );
}

#[test]
fn restarted_etcd_cluster_must_match_its_spec() {
    for (has_later_point, outcome) in [(false, Outcome::Stopped), (true, Outcome::Refused)] {
        let mut sim = upgraded_cluster();
        if has_later_point {
            sim.back_up();
        }
        downgrade_specs(&mut sim);
        let response = sim.recover(&RecoveryRequest {
            etcd_clusters: [].into(),
            ..full_rollback_request()
        });
        assert_eq!(
            (response.outcome, sim.sizes()),
            (outcome, vec![1, 1, 1]),
            "{}",
            response_text(&response)
        );
        assert!(
            response_text(&response)
                .contains("specifies etcd 3.5.16, but the volumes of events have 3.6"),
            "{}",
            response_text(&response)
        );
    }
}

/// etcd-manager's controller (`pkg/controller/controller.go`) compares the spec with the version in
/// each member's `state`, so a single member needing a downgrade causes a mismatch.
#[test]
fn point_taken_during_upgrade_needs_newer_spec() {
    let mut sim = RecoverySimulation::with_three_members();
    sim.content("snap-main-b-02:00").version_to_start = Some("3.6".to_owned());
    assert_eq!(sim.recover(&rollback_request()).outcome, Outcome::Refused);

    sim.write_spec("main", "3.6.12");
    assert_eq!(sim.recover(&rollback_request()).outcome, Outcome::Recovered);
}

#[test]
fn undo_needs_newer_spec_if_any_volume_upgraded() {
    for member in ["a", "b", "c"] {
        for has_later_point in [false, true] {
            let mut sim = RecoverySimulation::new(&["a", "b", "c"], &["events", "main"]);
            let volume = VolumeId::parse(&format!("vol-old-main-{member}")).unwrap();
            sim.disks.get_mut(&volume).unwrap().version_to_start = Some("3.6".to_owned());
            sim.stop_all_nodes();
            downgrade_specs(&mut sim);
            if has_later_point {
                sim.advance_minutes(1);
                sim.back_up();
            }
            assert_eq!(
                sim.recover(&full_rollback_request()).outcome,
                Outcome::Recovered
            );

            let outcome = sim.recover(&undo_request()).outcome;
            assert_eq!(outcome, Outcome::Refused, "{member} {has_later_point}");
            sim.write_spec("main", "3.6.12");
            assert_eq!(sim.recover(&undo_request()).outcome, Outcome::Undone);
        }
    }
}

/// Returns the request for the `recover` command at the end of a stop or refusal message.
fn advised_request(reason: &Text) -> Option<RecoveryRequest> {
    let Some(Part::Do(Remedy::Recover(command))) = reason.parts().last() else {
        return None;
    };
    let names = command.etcd_cluster.as_deref()?.split(',');
    Some(RecoveryRequest {
        etcd_clusters: names
            .map(|name| EtcdCluster::parse(name).unwrap())
            .collect(),
        at: command.time(),
        replace: command.replace,
        again: command.again,
        ..RecoveryRequest::default()
    })
}

#[test]
fn advised_recovery_of_both_etcd_clusters_succeeds() {
    for has_later_point in [false, true] {
        let mut sim = upgraded_cluster();
        if has_later_point {
            sim.back_up();
        }
        downgrade_specs(&mut sim);
        let response = sim.recover(&RecoveryRequest {
            etcd_clusters: [].into(),
            ..full_rollback_request()
        });
        let reason = match &response.stopped {
            Some(reason) => reason,
            None => &response.refusals[0].message,
        };
        sim.advance_minutes(1);
        let followed = sim.recover(&advised_request(reason).unwrap());
        assert_eq!(
            followed.outcome,
            Outcome::Recovered,
            "{}",
            response_text(&followed)
        );
    }
}

#[test]
fn recovery_to_incompatible_point_is_not_advised() {
    let mut sim = upgraded_cluster();
    sim.back_up();
    sim.advance_minutes(1);
    sim.write_spec("events", "3.5.16");
    let response = sim.recover(&rollback_request());
    assert_eq!(
        advised_request(&response.refusals[0].message),
        None,
        "{}",
        response_text(&response)
    );
}

#[test]
fn dry_run_reports_unchecked_spec_version() {
    let mut sim = upgraded_cluster();
    let mentions_events = |sim: &mut RecoverySimulation| {
        let unchecked = sim.expect_proposal(&rollback_request()).response.unchecked;
        unchecked
            .iter()
            .any(|item| item.ends_with("the data of events"))
    };
    assert!(mentions_events(&mut sim));
    sim.back_up();
    assert!(!mentions_events(&mut sim));
}
