//! Recoveries while EC2 status checks report an impaired volume or host.

use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::warning::WarningType;

use super::super::{Outcome, RecoveryRequest};
use super::operator::{rollback_request, undo_request};
use super::simulation::{RecoverySimulation, ZoneFault};
use super::timeouts::response_text;
use crate::model::ec2::status_checks::VolumeFault;

#[test]
fn zone_outage_refuses_new_recovery() {
    for (request, lost, has_plan) in [
        (rollback_request(), &[][..], true),
        (RecoveryRequest::default(), &["b"], false),
    ] {
        let mut sim = RecoverySimulation::with_three_members();
        sim.fail_zone("a");
        sim.lose_volumes("main", lost);
        let response = sim.recover(&request);
        let output = response_text(&response);
        assert_eq!(
            response.refusals[0].kind,
            RefusalKind::ZoneImpaired,
            "{output}"
        );
        for expected in [
            "eu-central-1a may be down",
            "terminate-instances --instance-ids i-a1`",
            "#an-availability-zone-is-down",
        ] {
            assert!(output.contains(expected), "{output}");
        }
        assert_eq!(
            output.contains(r#""members": ["b", "c"]"#),
            has_plan,
            "{output}"
        );
    }
}

#[test]
fn no_plan_is_offered_if_a_quorum_has_moved_to_the_failed_zone() {
    let mut sim = RecoverySimulation::with_three_members();
    sim.volume("vol-old-main-b").zone = sim.volume("vol-old-main-a").zone.clone();
    sim.fail_zone("a");
    let refusal = sim.recover(&rollback_request()).refusals.remove(0);
    assert_eq!(refusal.kind, RefusalKind::ZoneImpaired);
    assert_eq!(refusal.message.requests().next(), None);
}

#[test]
fn impaired_volume_is_neither_lost_nor_blocking() {
    let mut sim = RecoverySimulation::with_three_members();
    for member in ["a", "b"] {
        let id = sim.volume(&format!("vol-old-main-{member}")).id.clone();
        sim.aws
            .status_checks
            .volumes
            .insert(id, VolumeFault::IoDisabled);
    }
    assert_eq!(
        sim.recover(&RecoveryRequest::default()).refusals[0].kind,
        RefusalKind::NothingLost
    );
    assert_eq!(sim.recover(&rollback_request()).outcome, Outcome::Recovered);
}

#[test]
fn impaired_node_terminates_first_if_quorum_remains() {
    let stop_actions = |sim: &mut RecoverySimulation, request: &RecoveryRequest| {
        sim.impair_host("a");
        let mut run = sim.start_run(request);
        run.finish(sim);
        run.log
            .retain(|entry| entry.starts_with("terminate") || entry.ends_with(" to 0"));
        run.log
    };
    let all_groups = "set a to 0, set b to 0, set c to 0";
    assert_eq!(
        stop_actions(
            &mut RecoverySimulation::with_three_members(),
            &rollback_request()
        ),
        [
            "terminate i-a1",
            all_groups,
            "terminate i-b1, terminate i-c1, terminate i-a2"
        ]
    );

    let mut stuck = RecoverySimulation::with_three_members();
    stuck.inject_fault(ZoneFault::TerminationHangs, "a");
    assert_eq!(
        stop_actions(&mut stuck, &rollback_request()),
        ["terminate i-a1"]
    );

    let mut without_quorum = RecoverySimulation::with_three_members();
    without_quorum.lose_volumes("main", &["b", "c"]);
    assert_eq!(
        stop_actions(&mut without_quorum, &RecoveryRequest::default())[0],
        all_groups
    );
}

#[test]
fn undo_during_zone_outage_keeps_quorum() {
    let mut stopped = RecoverySimulation::with_three_members();
    stopped.run_until(&rollback_request(), "set a to 0");
    stopped.fail_zone("a");
    assert_eq!(
        (stopped.recover(&undo_request()).outcome, stopped.sizes()),
        (Outcome::Withdrawn, vec![1, 1, 1])
    );

    let mut recovered = RecoverySimulation::with_three_members();
    recovered.recover(&rollback_request());
    recovered.fail_zone("a");
    let mut run = recovered.start_run(&undo_request());
    assert_eq!(run.finish(&mut recovered).outcome, Outcome::Stopped);
    assert!(
        run.log.contains(&"terminate i-a2".to_owned()) && !run.log.concat().contains(" to 0"),
        "{:?}",
        run.log
    );
    assert_eq!(
        recovered.active_volumes("main"),
        ["vol-new-main-b", "vol-new-main-c"]
    );
}

#[test]
fn unavailable_status_checks_produce_warning() {
    let mut sim = RecoverySimulation::with_three_members();
    sim.aws.status_checks.read_error = Some("Allow it".to_owned());
    assert_eq!(
        sim.expect_proposal(&rollback_request()).response.warnings[0].kind,
        WarningType::StatusChecksUnknown
    );
}
