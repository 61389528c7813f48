//! Further attempts after a new volume has been deleted.

use super::interruptions::checkpoints;
use super::*;
use crate::recover::RecoveryRequest;
use crate::recover::observed::client_tokens::MAX_TOKENS;

/// Returns the cluster once for each way in which EC2 treats a deleted volume's token.
fn in_both_modes(sim: RecoverySimulation) -> [RecoverySimulation; 2] {
    let mut rejecting = sim.clone();
    rejecting.rejects_spent_tokens = true;
    [sim, rejecting]
}

fn fail_once(sim: &mut RecoverySimulation) -> Response {
    sim.has_unusable_key = true;
    let response = sim.replace_member(&request());
    sim.has_unusable_key = false;
    assert_eq!(response.outcome, Outcome::Stopped);
    response
}

#[test]
fn member_that_is_lost_again_before_a_backup_is_replaced() {
    for mut sim in in_both_modes(lost_member(THREE)) {
        assert_replaced(&mut sim);
        delete_volume(&mut sim, NEW_VOLUME);
        assert_replaced(&mut sim);
        assert_eq!(sim.blank_volume_requests.len(), 2);
    }
}

#[test]
fn each_run_with_an_unusable_key_spends_one_token() {
    for mut sim in in_both_modes(damaged_member()) {
        for spent in 1..=MAX_TOKENS {
            assert_replaced(&mut sim.clone());
            assert!(fail_once(&mut sim).stopped.unwrap().contains("KMS"));
            assert_eq!(sim.blank_volume_requests.len(), spent);
        }
        let exhausted = sim.replace_member(&request());
        assert!(!exhausted.stopped.unwrap().contains("KMS"));
        assert!(terminated_nodes(&sim).is_empty());

        add_kops_volume(&mut sim);
        assert_replaced(&mut sim);
    }
}

/// The second run has no memory of the first, so it also stands for a retry after a crash or a lost
/// response. Its volume has another size, so EC2 rejects the first run's token as well.
#[test]
fn concurrent_runs_with_delayed_listings_create_one_successor() {
    for mut sim in in_both_modes(damaged_member()) {
        fail_once(&mut sim);
        let second = plan(&mut sim);
        for (mut sim, first) in checkpoints(sim) {
            if !terminated_nodes(&sim).is_empty() {
                break;
            }
            sim.volume(OLD_VOLUME).size_gib += 1;
            let mut runs = vec![first, second.clone()];
            while !runs.is_empty() {
                runs.retain_mut(|run| {
                    let mut delayed = sim.clone();
                    delayed
                        .aws
                        .volumes
                        .retain(|volume| sim.now.duration_since(volume.created).as_secs() > 30);
                    let action = run.next_action(&mut delayed);
                    let response = run.execute(&mut sim, action);
                    response
                        .inspect(|end| {
                            assert_eq!(end.outcome, Outcome::Recovered, "{:#?}", run.run.log);
                        })
                        .is_none()
                });
            }
            assert_eq!(sim.blank_volume_requests.len(), 2);
            assert_eq!(terminated_nodes(&sim), [OLD_NODE]);
        }
    }
}

#[test]
fn killed_recovery_whose_volumes_are_gone_can_be_repeated() {
    for mut sim in in_both_modes(healthy_cluster(THREE)) {
        sim.lose_volumes("main", THREE);
        sim.has_unusable_key = true;
        sim.run_until(&RecoveryRequest::default(), "make");
        sim.has_unusable_key = false;

        let mut outcomes = (0..2).map(|_| sim.recover(&RecoveryRequest::default()).outcome);
        assert!(outcomes.any(|outcome| outcome == Outcome::Recovered));
        assert_eq!(sim.active_volumes("main").len(), 3);
    }
}

#[test]
fn token_of_an_untagged_volume_is_not_spent() {
    let mut sim = lost_member(THREE);
    assert_replaced(&mut sim);
    sim.volume(NEW_VOLUME).tags.clear();
    let replacement = plan(&mut sim);
    assert_stops_without_changes(&mut sim, replacement);
}
