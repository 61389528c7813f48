//! Checks that the recovery record and the plan digests match those of version 0.8.

use etcd_backup_contract::recover::Recover;
use recorded_formats::assert_round_trip;

use super::operator::{rollback_request, undo_request};
use super::simulation::RecoverySimulation;
use crate::model::recovery::record::{RecoveryIntent, RecoveryUndo};
use crate::recover::RecoveryRequest;
use crate::recover::function::PlanConfirmation;

#[test]
fn record_round_trips() {
    assert_round_trip::<RecoveryIntent>("recovery-intent");
    assert_round_trip::<RecoveryUndo>("recovery-undo");
}

fn plan_digest(simulation: &mut RecoverySimulation, request: &RecoveryRequest) -> String {
    // The digest includes the flags as a command line, so set all of them.
    let flags = Recover {
        replace_member: None,
        cluster: Some("k8s.example.com".to_owned()),
        etcd_cluster: Some("main".to_owned()),
        at: Some("2026-11-23T02:00:00Z".parse().unwrap()),
        initialization_rate: Some(300),
        kms_key: None,
        replace: true,
        again: true,
        undo: true,
        skip_store_check: true,
        allow_launch_failures: true,
    };
    let proposal = simulation.expect_proposal(request);
    PlanConfirmation::for_proposal(
        &proposal,
        &simulation.aws,
        flags,
        proposal.record.id.clone(),
    )
    .digest
}

#[test]
fn plan_digests_are_unchanged() {
    let mut simulation = RecoverySimulation::with_three_members();
    let rollback_digest = plan_digest(&mut simulation, &rollback_request());
    simulation.recover(&rollback_request());
    let undo_digest = plan_digest(&mut simulation, &undo_request());

    let mut simulation = RecoverySimulation::with_three_members();
    simulation.lose_volumes("main", &["a", "b"]);
    let rebuild_digest = plan_digest(&mut simulation, &RecoveryRequest::default());

    assert_eq!(
        [rollback_digest, undo_digest, rebuild_digest],
        [
            "7e1186046a2c4b2d2e8d49682787c28d",
            "163d591518769c7ead0d8a3b6a711aaf",
            "590d5fdfeab275861a20dc576d06cdf7"
        ]
    );
}
