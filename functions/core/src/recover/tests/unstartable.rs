//! Points with a member that etcd-manager cannot start, because its `state` or its keys were not
//! yet on the disk.

use super::super::{Outcome, RecoveryRequest};
use super::operator::rollback_request;
use super::simulation::RecoverySimulation;
use super::timeouts::response_text;
use crate::model::raft::verdict::Verdict;
use crate::model::snapshot::SnapshotState;

const NEWEST: &str = "2026-11-23T02:30:00Z";

/// A cluster with a second point, in which these members cannot start. Member c has the longest
/// log.
fn with_unstartable(members: &[&str]) -> RecoverySimulation {
    let mut sim = RecoverySimulation::with_three_members();
    sim.back_up();
    for member in members {
        let content = sim.content(&format!("snap-main-{member}-02:30"));
        (content.verdict, content.unstartable) = (Verdict::Degraded, true);
    }
    sim.advance_minutes(5);
    sim
}

fn rollback_to_newest() -> RecoveryRequest {
    RecoveryRequest {
        at: Some(NEWEST.parse().unwrap()),
        ..rollback_request()
    }
}

#[test]
fn newer_point_with_intact_quorum_suggests_plan() {
    let mut missing_member = with_unstartable(&[]);
    missing_member
        .aws
        .snapshots
        .retain(|snapshot| snapshot.id.as_str() != "snap-main-c-02:30");
    for mut sim in [with_unstartable(&["c"]), missing_member] {
        let response = sim.expect_proposal(&rollback_request()).response;
        assert_eq!(
            response.etcd_clusters[0].recovery_point,
            Some(super::simulation::FIRST_POINT.parse().unwrap())
        );
        let output = response_text(&response);
        assert!(
            output.contains(&format!(
                "In recovery point {NEWEST}, members a, b form a usable quorum"
            )),
            "{output}"
        );
        assert!(
            output.contains(r#""members": ["a", "b"]"#) && output.contains(r#""others": "empty""#),
            "{output}"
        );
    }
    let output = response_text(
        &with_unstartable(&["b", "c"])
            .expect_proposal(&rollback_request())
            .response,
    );
    assert!(
        output.contains("1 newer recovery point") && !output.contains("usable quorum"),
        "{output}"
    );
}

#[test]
fn unstartable_member_starts_last_and_is_not_awaited() {
    let mut sim = with_unstartable(&["c"]);
    let output = response_text(&sim.expect_proposal(&rollback_to_newest()).response);
    assert!(
        output.starts_with("etcd-manager cannot start member c of main from snap-main-c-02:30"),
        "{output}"
    );

    let started = sim.now;
    let mut run = sim.start_run(&rollback_to_newest());
    let response = run.finish(&mut sim);
    assert!(
        run.log
            .contains(&"tag vol-new-main-a, tag vol-new-main-b".to_owned()),
        "{:?}",
        run.log
    );
    assert_eq!(
        (response.outcome, &response.etcd_clusters[0].unproven),
        (Outcome::Recovered, &Some(vec!["c".to_owned()]))
    );
    assert!(sim.now.duration_since(started).as_mins() < 5);
    assert!(
        response_text(&response).contains("delete-tags --resources vol-new-main-c"),
        "{}",
        response_text(&response)
    );
}

#[test]
fn unstartable_point_can_be_restored_and_repaired() {
    let mut sim = with_unstartable(&["a", "b", "c"]);
    sim.aws
        .snapshots
        .retain(|snapshot| snapshot.id.as_str().ends_with("02:30"));
    let output = response_text(&sim.recover(&rollback_request()));
    assert!(
        output.ends_with(&format!("--at {NEWEST} --replace`")),
        "{output}"
    );

    let output = response_text(&sim.recover(&rollback_to_newest()));
    assert!(
        output.contains("etcd-manager cannot start member b of main, because"),
        "{output}"
    );
    for disk in sim.disks.values_mut() {
        disk.unstartable = false;
    }
    assert_eq!(
        sim.recover(&rollback_to_newest()).outcome,
        Outcome::Recovered
    );
}

#[test]
fn newer_pending_point_is_not_called_damaged() {
    let mut sim = with_unstartable(&[]);
    sim.aws.snapshots.last_mut().unwrap().state = SnapshotState::Pending;
    // Until then, the operator is asked whether to wait for it.
    sim.now += jiff::SignedDuration::from_mins(30);
    let output = response_text(&sim.expect_proposal(&rollback_request()).response);
    assert!(
        output.contains("still pending") && !output.contains("damaged or blank"),
        "{output}"
    );
}
