//! Tests of `recover` without `--replace` when etcd has its volumes but is unhealthy.

use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::findings::Findings;

use super::super::RecoveryRequest;
use super::simulation::{FIRST_POINT, RecoverySimulation};
use super::timeouts::response_text;
use crate::model::raft::verdict::Verdict;

/// Returns the refusal's text, and asserts that it does not suggest a rollback.
fn remedy(sim: &mut RecoverySimulation) -> String {
    let response = sim.recover(&RecoveryRequest::default());
    let output = response_text(&response);
    assert_eq!(
        response.refusals[0].kind,
        RefusalKind::NothingLost,
        "{output}"
    );
    let other_advice = output.replace("--replace-member", "");
    assert!(!other_advice.contains("--replace"), "{output}");
    output
}

/// Creates a cluster in which member b's newest snapshot has this damage and is not yet verified.
fn with_damage(damage: fn(&mut Findings)) -> RecoverySimulation {
    let mut sim = RecoverySimulation::with_three_members();
    sim.back_up();
    let content = sim.content("snap-main-b-02:30");
    content.verdict = Verdict::Degraded;
    damage(content);
    sim.advance_minutes(5);
    sim
}

#[test]
fn damage_in_newest_point_gets_status_remedy() {
    for (mut sim, expected) in [
        (with_damage(|findings| findings.full = true), "volumeSize"),
        (
            with_damage(|findings| findings.database_full = true),
            "alarm disarm",
        ),
        (
            with_damage(|findings| findings.unstartable = true),
            "Do not repair",
        ),
    ] {
        let output = remedy(&mut sim);
        assert!(output.contains(expected), "{output}");
    }
}

#[test]
fn stopped_nodes_start_before_member_replacement() {
    for lost in [&[][..], &["a"]] {
        let mut sim = RecoverySimulation::with_three_members();
        sim.stop_all_nodes();
        sim.lose_volumes("main", lost);
        let output = remedy(&mut sim);
        assert!(output.contains("--desired-capacity 1"), "{output}");
    }
}

#[test]
fn explicit_time_still_gets_rollback_advice() {
    let mut sim = RecoverySimulation::with_three_members();
    sim.stop_all_nodes();
    let request = RecoveryRequest {
        at: Some(FIRST_POINT.parse().unwrap()),
        ..RecoveryRequest::default()
    };
    let output = response_text(&sim.recover(&request));
    assert!(
        output.contains(&format!("--at {FIRST_POINT} --replace")),
        "{output}"
    );
}
