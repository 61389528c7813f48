//! Replacements that are killed, run twice, or overtaken by another failure.

use super::nodes::set_delete_on_termination;
use super::refusals::{begin_recovery, begin_restore, impair_zone};
use super::*;
use crate::recover::tests::life::last_write;
use crate::recover::{RecoveryAction, RecoveryRequest};

/// Returns the state before each action of a successful replacement.
pub(super) fn checkpoints(
    mut sim: RecoverySimulation,
) -> Vec<(RecoverySimulation, SimulatedReplacement)> {
    let mut replacement = plan(&mut sim);
    let mut states = Vec::new();
    loop {
        states.push((sim.clone(), replacement.clone()));
        if let Some(response) = replacement.step(&mut sim) {
            assert_eq!(response.outcome, Outcome::Recovered);
            return states;
        }
    }
}

/// Returns a cluster in which b is damaged in `main`, and has no volume in `events`.
fn lost_in_both() -> RecoverySimulation {
    let mut sim = damaged_member();
    sim.lose_volumes("events", &["b"]);
    sim
}

#[track_caller]
fn assert_replaced_once(sim: &mut RecoverySimulation) {
    assert_eq!(sim.blank_volume_requests.len(), 2);
    assert_eq!(terminated_nodes(sim), [OLD_NODE]);
    assert!(
        etcds(sim)
            .serving
            .values()
            .all(|members| members.len() == 3)
    );
}

#[test]
fn new_plan_continues_after_any_action() {
    for (mut sim, _killed) in checkpoints(lost_in_both()) {
        match sim.plan_replacement(&request()) {
            Ok(replacement) => assert_recovers(&mut sim, replacement),
            Err(response) => assert_eq!(response.outcome, Outcome::Recovered),
        }
        assert_replaced_once(&mut sim);
    }
}

#[test]
fn interleaved_runs_replace_the_member_once() {
    for (mut sim, mut first) in checkpoints(lost_in_both()) {
        // The first run's call is in flight until the blank volumes exist.
        let delayed = first.next_action(&mut sim);
        let Ok(mut second) = sim.plan_replacement(&request()) else {
            assert_replaced_once(&mut sim);
            continue;
        };
        while sim.blank_volume_requests.is_empty() {
            assert_eq!(second.step(&mut sim), None);
        }
        first.run.execute(&mut sim, &delayed);
        let mut runs = vec![first, second];
        while !runs.is_empty() {
            runs.retain_mut(|run| {
                let Some(response) = run.step(&mut sim) else {
                    return true;
                };
                assert_eq!(response.outcome, Outcome::Recovered, "{:#?}", run.run.log);
                false
            });
        }
        assert_replaced_once(&mut sim);
    }
}

#[test]
fn stale_listing_repeats_only_harmless_calls() {
    let states = checkpoints(lost_in_both());
    for ((earlier, _), (mut sim, mut replacement)) in states.iter().zip(states[2..].iter().cloned())
    {
        let mut stale = sim.clone();
        stale.aws.volumes.clone_from(&earlier.aws.volumes);
        stale.aws.nodes.clone_from(&earlier.aws.nodes);
        let action = replacement.next_action(&mut stale);
        assert!(!matches!(action, RecoveryAction::Stop { .. }), "{action:?}");
        replacement.run.execute(&mut sim, &action);
        assert_recovers(&mut sim, replacement);
        assert_replaced_once(&mut sim);
    }
}

#[test]
fn new_risk_in_aws_prevents_every_later_change() {
    let mut states = checkpoints(damaged_member());
    states.retain(|(sim, _)| terminated_nodes(sim).is_empty());
    for inject in [queue_command, impair_zone, set_delete_on_termination] {
        for (mut sim, replacement) in states.clone() {
            inject(&mut sim);
            assert_stops_without_changes(&mut sim, replacement);
        }
    }
}

#[test]
fn restore_or_recovery_can_begin_and_stops_the_run() {
    for phase in [
        RecoveryPhase::CreateBlank,
        RecoveryPhase::TerminateNode,
        RecoveryPhase::Rejoin,
    ] {
        for begin in [begin_restore, begin_recovery] {
            let mut sim = lost_member(THREE);
            let replacement = run_until(&mut sim, phase);
            begin(&mut sim);
            assert_stops_without_changes(&mut sim, replacement);
        }
    }
}

#[test]
fn change_since_the_plan_prevents_the_first_change() {
    let changes: [fn(&mut RecoverySimulation); 5] = [
        |sim| hang(sim, "vol-old-main-c"),
        |sim| change_main(sim, |data| data.has_learner = true),
        |sim| disk(sim, OLD_VOLUME).verdict = Verdict::Ok,
        |sim| sim.volume(OLD_VOLUME).attached_since = Some(sim.now),
        |sim| sim.advance_seconds(4 * 3600),
    ];
    let mut planned = damaged_member();
    let replacement = plan(&mut planned);
    for change in changes {
        let mut sim = planned.clone();
        change(&mut sim);
        assert_stops_without_changes(&mut sim, replacement.clone());
    }
}

#[test]
fn untagged_peer_stops_the_run_until_it_is_tagged_again() {
    let mut sim = damaged_member();
    let mut replacement = plan(&mut sim);
    let peer_tags = std::mem::take(&mut sim.volume("vol-old-main-c").tags);
    let response = replacement.finish(&mut sim);
    assert_eq!(
        (response.outcome, response.outage()),
        (Outcome::Stopped, None)
    );
    assert!(!sim.volume(OLD_VOLUME).is_retired());
    assert!(terminated_nodes(&sim).is_empty());

    sim.volume("vol-old-main-c").tags = peer_tags;
    assert_replaced(&mut sim);
    assert!(!has_temp_snapshots(&sim));
}

#[test]
fn failed_restored_or_second_new_volume_prevents_termination() {
    let changes: [fn(&mut RecoverySimulation); 3] = [
        |sim| sim.volume(NEW_VOLUME).state = VolumeState::Error,
        |sim| sim.volume(NEW_VOLUME).snapshot = Some(sim.aws.snapshots[0].id.clone()),
        add_kops_volume,
    ];
    for change in changes {
        let mut sim = lost_member(THREE);
        let replacement = run_until(&mut sim, RecoveryPhase::TerminateNode);
        change(&mut sim);
        assert_stops_without_changes(&mut sim, replacement);
    }
}

#[test]
fn deleted_kops_volume_prevents_termination() {
    let mut sim = lost_member(THREE);
    add_kops_volume(&mut sim);
    let replacement = plan(&mut sim);
    sim.volume(KOPS_VOLUME).state = VolumeState::Deleting;
    assert_stops_without_changes(&mut sim, replacement);
}

#[test]
fn learner_prevents_termination_only_as_the_first_change() {
    let mut sim = lost_member(THREE);
    let replacement = plan(&mut sim);
    add_kops_volume(&mut sim);
    change_main(&mut sim, |data| data.has_learner = true);
    assert_stops_without_changes(&mut sim, replacement);

    let mut sim = lost_member(THREE);
    let replacement = run_until(&mut sim, RecoveryPhase::RecheckQuorum);
    change_main(&mut sim, |data| data.has_learner = true);
    assert_recovers(&mut sim, replacement);
}

#[test]
fn second_damaged_member_of_five_prevents_termination() {
    let mut sim = lost_member(FIVE);
    let replacement = run_until(&mut sim, RecoveryPhase::RecheckQuorum);
    disk(&mut sim, "vol-old-main-e").verdict = Verdict::Corrupt;
    assert_stops_without_changes(&mut sim, replacement);
}

#[test]
fn silent_failure_before_the_last_check_prevents_termination() {
    for (mut sim, mut replacement) in checkpoints(damaged_member()) {
        if replacement.run.job.phase() >= Some(RecoveryPhase::RecheckQuorum) {
            break;
        }
        hang(&mut sim, "vol-old-main-c");
        assert_eq!(replacement.finish(&mut sim).outcome, Outcome::Stopped);
        assert!(terminated_nodes(&sim).is_empty());
    }
}

/// The replacement is killed, so the recovery finds its outdated temporary snapshots.
#[test]
fn second_loss_after_any_action_is_rebuilt_from_the_survivor() {
    let mut states = checkpoints(lost_member(THREE)).into_iter().peekable();
    while let Some((mut sim, replacement)) = states.next() {
        let is_like_next = states.peek().is_some_and(|(next, _)| {
            next.aws.volumes == sim.aws.volumes && terminated_nodes(next) == terminated_nodes(&sim)
        });
        sim.advance_seconds(1);
        if etcds(&mut sim).serving["main"].len() == 3 {
            break;
        }
        sim.lose_volumes("main", &["c"]);
        assert_stops_without_changes(&mut sim.clone(), replacement.clone());
        // A recovery is slow to simulate, so run one for each state of the volumes and the node.
        let has_attached = sim.active_volumes("main").contains(&NEW_VOLUME);
        if is_like_next && !has_attached {
            continue;
        }

        let acknowledged = etcds(&mut sim).last_writes["main"];
        let response = sim.recover(&RecoveryRequest::default());
        assert_eq!(
            response.outcome,
            Outcome::Recovered,
            "{:?} after {:#?}",
            response.refusals,
            replacement.run.log
        );
        assert!(!has_temp_snapshots(&sim));
        let etcds = sim.etcds.as_ref().unwrap();
        assert!(etcds.serving["main"].len() >= 2);
        for volume in &etcds.serving["main"] {
            assert!(etcds.log_contains(last_write(&sim.disks[volume]).unwrap(), acknowledged));
        }
    }
}

#[test]
fn expired_snapshots_are_neither_used_nor_kept() {
    let mut sim = lost_member(THREE);
    let mut paused = run_until(&mut sim, RecoveryPhase::TerminateNode);
    // Otherwise the phase's timeout would stop the run anyway.
    paused.run.job.current = None;
    hang(&mut sim, "vol-old-main-c");
    sim.advance_minutes(16);
    assert_refused(sim.clone(), RefusalKind::QuorumAtRisk);
    assert_stops_without_changes(&mut sim, paused);
}

#[test]
fn late_retry_takes_new_snapshots() {
    let mut sim = lost_member(THREE);
    let mut retried = run_until(&mut sim, RecoveryPhase::TerminateNode);
    hang(&mut sim, "vol-old-main-c");
    sim.advance_minutes(4);
    retried.run.job.current = None;
    retried.run.job.confirmed_at = sim.now;
    assert_stops_without_changes(&mut sim, retried);
}
