//! Member c fails while b is being replaced.

use etcd_backup_contract::summary::single_suggested_recovery;
use etcd_backup_contract::warning::WarningType;

use super::*;
use crate::model::snapshot::SnapshotState;
use crate::recover::replacement::{SnapshotCleanup, snapshots_to_delete};
use crate::recover::{AwsCall, RecoveryRequest};

const PEER: &str = "vol-old-main-c";

/// Runs a replacement up to `phase`, in which it then keeps waiting.
fn waiting_in(sim: &mut RecoverySimulation, phase: RecoveryPhase) -> SimulatedReplacement {
    etcds(sim).keeps_old_ids = true;
    if phase == RecoveryPhase::Attach {
        sim.fail_to_attach.insert(node_id("i-b2"));
    }
    run_until(sim, phase)
}

#[test]
fn lost_quorum_stops_the_run_and_leads_to_a_recovery() {
    let faults: [fn(&mut RecoverySimulation); 3] = [
        |sim| delete_volume(sim, PEER),
        |sim| disk(sim, PEER).verdict = Verdict::Corrupt,
        |sim| damage_leaf_page(disk(sim, PEER)),
    ];
    for phase in [RecoveryPhase::Attach, RecoveryPhase::Rejoin] {
        for inject in faults {
            let mut sim = lost_member(THREE);
            let mut replacement = waiting_in(&mut sim, phase);
            inject(&mut sim);
            let failed_at = sim.now;

            let response = replacement.finish(&mut sim);

            assert!(sim.now.duration_since(failed_at).as_mins() < 3);
            let outage = response.outage().unwrap();
            assert_eq!(outage.members, ["b", "c"]);
            assert!(outage.needs_recovery);
            let advised = single_suggested_recovery([&response.next_steps[0].what]).unwrap();
            assert_eq!(advised.replace_member, None);
            assert_eq!(import_step(&response), Some(1));

            // The evidence has to outlast a slow operator, a new backup and an abandoned plan.
            sim.advance_seconds(7200);
            sim.back_up();
            sim.aws.findings.clear();
            assert_eq!(
                snapshots_to_delete(&sim.aws, SnapshotCleanup::OnlyExpired, sim.now),
                []
            );
            let proposal = sim.expect_proposal(&RecoveryRequest::default());
            assert_eq!(
                proposal
                    .response
                    .warnings
                    .iter()
                    .find(|warning| warning.kind == WarningType::VolumesUnread),
                None
            );
            for snapshot in snapshots_to_delete(&sim.aws, SnapshotCleanup::OnlyExpired, sim.now) {
                sim.execute(&AwsCall::DeleteSnapshot(snapshot));
            }
            let recovered = sim.recover(&RecoveryRequest::default());
            assert_eq!(recovered.outcome, Outcome::Recovered, "{recovered:?}");
            assert!(
                recovered
                    .etcd_clusters
                    .iter()
                    .any(|report| report.continued_from == ["a"])
            );
            assert!(!has_temp_snapshots(&sim));
        }
    }
}

#[test]
fn recovery_still_refuses_to_discard_an_unreadable_wal() {
    let mut sim = lost_member(THREE);
    let mut replacement = waiting_in(&mut sim, RecoveryPhase::Rejoin);
    *disk(&mut sim, PEER) = blank_disk();
    replacement.finish(&mut sim);
    assert!(
        sim.recover(&RecoveryRequest::default())
            .is_refused_for(RefusalKind::WritesAtRisk)
    );

    sim.volume(PEER).tags.clear();
    assert_eq!(
        sim.recover(&RecoveryRequest::default()).outcome,
        Outcome::Recovered
    );
}

#[test]
fn stopped_peer_is_an_outage_that_needs_no_recovery() {
    let mut sim = lost_member(THREE);
    let mut replacement = waiting_in(&mut sim, RecoveryPhase::Rejoin);
    hang(&mut sim, PEER);
    assert!(
        !replacement
            .finish(&mut sim)
            .outage()
            .unwrap()
            .needs_recovery
    );
    assert!(!has_temp_snapshots(&sim));
}

#[test]
fn member_that_has_joined_keeps_the_quorum() {
    let mut sim = lost_member(THREE);
    let mut replacement = run_until(&mut sim, RecoveryPhase::Rejoin);
    sim.advance_minutes(1);
    delete_volume(&mut sim, PEER);

    let response = replacement.finish(&mut sim);

    assert_eq!(response.outcome, Outcome::Recovered);
    let offer = single_suggested_recovery([&response.next_steps[0].what]).unwrap();
    assert_eq!(offer.replace_member.as_deref(), Some("c"));
}

#[test]
fn untagged_peer_is_no_outage() {
    let mut sim = lost_member(THREE);
    let mut replacement = waiting_in(&mut sim, RecoveryPhase::Attach);
    sim.volume(PEER).tags.clear();
    assert_eq!(replacement.finish(&mut sim).outage(), None);
}

#[test]
fn idle_events_and_failed_snapshots_prove_no_outage() {
    let mut sim = healthy_cluster(THREE);
    sim.lose_volumes("events", &["b"]);
    let mut replacement = waiting_in(&mut sim, RecoveryPhase::Rejoin);
    hang(&mut sim, "vol-old-events-c");
    let started = sim.now;
    let response = loop {
        if let Some(response) = replacement.step(&mut sim) {
            break response;
        }
        for snapshot in &mut sim.aws.snapshots {
            if snapshot.state == SnapshotState::Pending && snapshot.volume.as_str().contains("main")
            {
                snapshot.state = SnapshotState::Error;
            }
        }
    };
    assert_eq!(response.outage(), None);
    assert_eq!(sim.now.duration_since(started).as_mins(), 10);
}

#[test]
fn deep_damage_in_events_is_found_at_the_deadline() {
    let mut sim = healthy_cluster(THREE);
    sim.lose_volumes("events", &["b"]);
    let mut replacement = waiting_in(&mut sim, RecoveryPhase::Rejoin);
    damage_leaf_page(disk(&mut sim, "vol-old-events-c"));
    assert!(
        replacement
            .finish(&mut sim)
            .outage()
            .unwrap()
            .needs_recovery
    );
}
