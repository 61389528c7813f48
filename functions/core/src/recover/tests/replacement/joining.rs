//! When the new member counts as joined, and when a replacement gives up.

use super::*;
use crate::model::raft::etcdctl;

/// Runs a replacement that stops in `phase` after that many minutes.
#[track_caller]
fn assert_times_out(sim: &mut RecoverySimulation, phase: RecoveryPhase, minutes: i64) -> Response {
    let mut replacement = run_until(sim, phase);
    let started = sim.now;
    let response = replacement.finish(sim);
    assert_eq!(response.outcome, Outcome::Stopped);
    assert_eq!(sim.now.duration_since(started).as_mins(), minutes);
    assert!(!response.next_steps.is_empty() && !has_temp_snapshots(sim));
    response
}

/// Returns the outcome if every snapshot of the new volume reads with this change.
fn outcome_with(change: impl Fn(&mut Findings)) -> Outcome {
    let mut sim = lost_member(THREE);
    let mut replacement = run_until(&mut sim, RecoveryPhase::Rejoin);
    loop {
        if let Some(response) = replacement.step(&mut sim) {
            return response.outcome;
        }
        for snapshot in &sim.aws.snapshots {
            if snapshot.volume.as_str() == NEW_VOLUME {
                change(sim.snapshot_contents.get_mut(&snapshot.id).unwrap());
            }
        }
    }
}

#[test]
fn member_that_is_foreign_unlisted_behind_or_corrupt_has_not_joined() {
    let changes: [fn(&mut Findings); 4] = [
        |data| data.cluster_id = Some(EtcdId(99)),
        |data| data.member_id = Some(EtcdId(99)),
        |data| data.wal_last_index = Some(1),
        |data| data.verdict = Verdict::Corrupt,
    ];
    for change in changes {
        assert_eq!(outcome_with(change), Outcome::Stopped);
    }
}

#[test]
fn member_with_its_old_id_has_not_joined() {
    let mut sim = lost_member(THREE);
    let replacement = run_until(&mut sim, RecoveryPhase::Attach);
    *disk(&mut sim, NEW_VOLUME) = disk(&mut sim, OLD_VOLUME).clone();
    assert_stops_without_changes(&mut sim, replacement);
}

#[test]
fn member_with_unsynced_files_has_joined() {
    let outcome = outcome_with(|data| (data.verdict, data.unstartable) = (Verdict::Degraded, true));
    assert_eq!(outcome, Outcome::Recovered);
}

#[test]
fn volume_that_is_never_created_stops_before_termination() {
    let mut sim = lost_member(THREE);
    sim.inject_fault(ZoneFault::VolumeCreationHangs, "b");
    assert_times_out(&mut sim, RecoveryPhase::CreateBlank, 3);
    assert!(terminated_nodes(&sim).is_empty());
}

#[test]
fn unattached_volume_stops_after_20_minutes() {
    let mut sim = lost_member(THREE);
    sim.fail_to_attach.insert(node_id("i-b2"));
    assert_times_out(&mut sim, RecoveryPhase::Attach, 20);
    assert_eq!(terminated_nodes(&sim), [OLD_NODE]);
}

#[test]
fn member_that_does_not_join_in_ten_minutes_gets_member_remove() {
    let mut sim = lost_member(THREE);
    etcds(&mut sim).keeps_old_ids = true;
    let response = assert_times_out(&mut sim, RecoveryPhase::Rejoin, 10);
    let command = etcdctl::remove_member_id(disk(&mut sim, OLD_VOLUME).member_id.unwrap());
    assert!(
        response
            .stopped
            .unwrap()
            .as_str()
            .contains(&command.to_string())
    );

    let retry = plan(&mut sim);
    remove_voter(&mut sim, OLD_VOLUME);
    assert_recovers(&mut sim, retry);
    assert_eq!(terminated_nodes(&sim), [OLD_NODE]);
}

#[test]
fn member_remove_names_the_id_that_etcd_lists_now() {
    for is_listed in [true, false] {
        let mut sim = lost_member(THREE);
        sim.inject_fault(ZoneFault::EtcdFailsToStart, "b");
        sim.content("snap-main-b-02:31").member_id = disk(&mut sim, "vol-old-main-a").member_id;
        if !is_listed {
            remove_voter(&mut sim, OLD_VOLUME);
        }
        let response = assert_times_out(&mut sim, RecoveryPhase::Rejoin, 10);
        let command = etcdctl::remove_member_id(disk(&mut sim, OLD_VOLUME).member_id.unwrap());
        let commands: Vec<Part> = response
            .stopped
            .unwrap()
            .parts()
            .filter(|part| matches!(part, Part::Run(_)))
            .cloned()
            .collect();
        assert_eq!(
            commands,
            Vec::from_iter(is_listed.then_some(Part::Run(command)))
        );
    }
}

#[test]
fn every_result_has_the_import_but_only_a_joined_one_deletes_the_old_volume() {
    let mut sim = damaged_member();
    etcds(&mut sim).keeps_old_ids = true;
    let stopped = sim.replace_member(&request());
    let mut blocked = sim.clone();
    queue_command(&mut blocked);
    let refused = blocked.replace_member(&request());
    remove_voter(&mut sim, OLD_VOLUME);
    sim.advance_minutes(2);
    let joined = sim.replace_member(&request());

    for (response, outcome) in [
        (stopped, Outcome::Stopped),
        (refused, Outcome::Refused),
        (joined, Outcome::Recovered),
    ] {
        assert_eq!(response.outcome, outcome);
        assert!(import_step(&response).is_some(), "{response:?}");
        let last = &response.next_steps.last().unwrap().what;
        assert!(last.contains(OLD_VOLUME), "{last:?}");
        assert_eq!(last.contains("Delete"), outcome == Outcome::Recovered);
    }
    assert_eq!(terminated_nodes(&sim), [OLD_NODE]);
    sim.advance_seconds(24 * 3600);
    assert_refused(sim, RefusalKind::NothingLost);
}

#[test]
fn continued_run_names_an_id_that_no_backup_has() {
    let mut sim = lost_member(THREE);
    assert_replaced(&mut sim);
    delete_volume(&mut sim, NEW_VOLUME);
    etcds(&mut sim).keeps_old_ids = true;
    run_until(&mut sim, RecoveryPhase::Rejoin);
    let reason = sim.replace_member(&request()).stopped.unwrap();
    let command = etcdctl::remove_member_id(disk(&mut sim, NEW_VOLUME).member_id.unwrap());
    assert!(reason.contains(&command.to_string()), "{reason:?}");
}
