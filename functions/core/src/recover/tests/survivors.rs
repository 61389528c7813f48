//! Survivor rebuilds. In the recovery point, member c has the longest log.

use etcd_backup_contract::advice::{Part, Remedy, Text};
use etcd_backup_contract::error::RefusalKind;
use etcd_backup_contract::findings::{EtcdId, Findings};
use etcd_backup_contract::position::Ancestry;
use etcd_backup_contract::warning::WarningType;
use jiff::Timestamp;

use super::super::{Outcome, ProposalOutcome, RecoveryRequest, Response};
use super::operator::{rollback_request, undo_request};
use super::simulation::{FIRST_POINT, RecoverySimulation, ZoneFault};
use super::timeouts::response_text;
use crate::model::ec2::ids::{EtcdCluster, VolumeId};
use crate::model::ec2::tags;
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::raft::verdict::Verdict;
use crate::recover::rollback::rollback_command;

pub(super) const SURVIVOR: &str = "vol-old-main-c";

pub(super) fn at(clock: &str) -> Timestamp {
    format!("2026-11-23T{clock}:00Z").parse().unwrap()
}

pub(super) fn with_survivor_c() -> RecoverySimulation {
    let mut sim = RecoverySimulation::with_three_members();
    sim.lose_volumes("main", &["a", "b"]);
    sim.last_write = Some(at("02:29"));
    sim
}

fn survivor_names(response: &Response) -> String {
    response.etcd_clusters[0].continued_from.concat()
}

fn count_temp_snapshots(sim: &RecoverySimulation) -> usize {
    let snapshots = sim.aws.snapshots.iter();
    snapshots
        .filter(|snapshot| snapshot.tags.contains_key(tags::TEMP_SNAPSHOT))
        .count()
}

/// Returns the request for the first rollback that the response suggests.
fn suggested_rollback(response: &Response) -> RecoveryRequest {
    let refusals = response.refusals.iter().map(|refusal| &refusal.message);
    let texts = refusals.chain(response.next_steps.iter().map(|step| &step.what));
    let suggested = texts.flat_map(Text::parts).find_map(|part| match part {
        Part::Do(Remedy::Recover(command)) if command.at.is_some() => Some(command),
        _ => None,
    });
    let command = suggested.unwrap_or_else(|| panic!("{}", response_text(response)));
    let names = command
        .etcd_cluster
        .iter()
        .flat_map(|names| names.split(','));
    RecoveryRequest {
        etcd_clusters: names
            .map(|name| EtcdCluster::parse(name).unwrap())
            .collect(),
        at: command.time(),
        replace: command.replace,
        again: command.again,
        ..RecoveryRequest::default()
    }
}

impl RecoverySimulation {
    /// Simulates kops creating a blank volume for a member that has none.
    pub(super) fn create_blank_volume(&mut self, member: &str) -> VolumeId {
        let template = Self::with_three_members()
            .volume(&format!("vol-old-main-{member}"))
            .clone();
        let volume = Volume {
            created: self.now,
            state: VolumeState::Available,
            attached_to: Vec::new(),
            attached_since: None,
            ..template.with_id(&format!("vol-blank-main-{member}"))
        };
        let id = volume.id.clone();
        let empty = Findings {
            verdict: Verdict::Corrupt,
            ..Findings::default()
        };
        self.disks.insert(id.clone(), empty);
        self.aws.volumes.push(volume);
        id
    }
}

#[test]
fn survivor_keeps_volume_and_joins_first_stage() {
    let mut sim = with_survivor_c();
    let mut run = sim.run_until(&RecoveryRequest::default(), "record recover-started");
    assert_eq!(
        sim.aws
            .live_volumes(&EtcdCluster::parse("main").unwrap())
            .len(),
        2
    );
    let response = run.finish(&mut sim);

    assert!(response.is_success(), "{}", response_text(&response));
    assert_eq!(survivor_names(&response), "c");
    assert_eq!(response.etcd_clusters[0].as_of, Some(at("02:29")));
    let served = [SURVIVOR, "vol-new-main-a", "vol-new-main-b"];
    assert_eq!(
        (sim.active_volumes("main"), count_temp_snapshots(&sim)),
        (served.into(), 0)
    );
    let survivor_actions = run.log.iter().filter(|entry| entry.contains(SURVIVOR));
    assert!(
        survivor_actions.clone().all(|entry| !entry.contains("tag")),
        "{:#?}",
        run.log
    );
    let index_of = |entry: &str| run.log.iter().position(|logged| logged == entry).unwrap();
    assert!(index_of("snapshot vol-old-main-c") < index_of("tag vol-new-main-b"));
    let workers = "can stay, unless the Kubernetes API accepted writes after 2026-11-23T02:29:00Z";
    assert!(
        response_text(&response).contains(workers),
        "{}",
        response_text(&response)
    );
}

#[test]
fn dry_run_skips_snapshot_and_describes_fallback() {
    let mut sim = with_survivor_c();
    sim.create_blank_volume("a");
    let ProposalOutcome::Ready(proposal) = sim.dry_run(&RecoveryRequest::default()) else {
        panic!("expected a refusal")
    };
    let response = proposal.response;
    assert_eq!(
        (
            survivor_names(&response).as_str(),
            count_temp_snapshots(&sim)
        ),
        ("c", 0)
    );
    assert_eq!(
        response.unchecked[0],
        format!("whether etcd can be rebuilt from vol-blank-main-a, {SURVIVOR}")
    );
    let fallback = format!("If it cannot, it is rolled back to recovery point {FIRST_POINT}");
    assert!(
        response_text(&response).contains(&fallback),
        "{}",
        response_text(&response)
    );
}

#[test]
fn new_blank_volumes_do_not_delay_survivor_snapshot() {
    let mut sim = with_survivor_c();
    sim.create_blank_volume("a");
    sim.create_blank_volume("b");
    let proposed = sim.first_proposal(&RecoveryRequest::default());
    assert!(matches!(proposed, ProposalOutcome::Ready(proposal) if proposal.unverified.is_some()));
    assert!(sim.aws.findings.is_empty());
}

#[test]
fn late_survivor_candidate_is_not_skipped() {
    let mut sim = with_survivor_c();
    sim.expect_proposal(&RecoveryRequest::default());
    sim.create_blank_volume("a");
    let ProposalOutcome::Refused(refusals) = sim.read_and_propose(&RecoveryRequest::default())
    else {
        panic!("member a should need a temporary snapshot")
    };
    assert_eq!(refusals[0].kind, RefusalKind::SnapshotNotCompleted);
    assert!(sim.recover(&RecoveryRequest::default()).is_success());
}

/// Without its marker, etcd-manager moves the survivor's data to `data-trashcan/`.
#[test]
fn unsafe_store_is_refused_before_any_snapshot() {
    let mut sim = with_survivor_c();
    sim.store("main").control.has_created_marker = false;
    let response = sim.recover(&RecoveryRequest::default());
    assert_eq!(
        (response.outcome, sim.temp_snapshots_created),
        (Outcome::Refused, 0)
    );
}

#[test]
fn explicit_time_or_replace_ignores_survivor() {
    let with_time = RecoveryRequest {
        at: Some(at("02:10")),
        ..RecoveryRequest::default()
    };
    for request in [with_time, rollback_request()] {
        let mut sim = with_survivor_c();
        let response = sim.expect_proposal(&request).response;
        assert_eq!(
            (
                survivor_names(&response).as_str(),
                sim.temp_snapshots_created
            ),
            ("", 0)
        );
    }
}

#[test]
fn unusable_survivor_causes_rollback_with_reason() {
    let mut sim = RecoverySimulation::with_three_members();
    sim.lose_volumes("main", &["b", "c"]);
    let output = response_text(&sim.expect_proposal(&RecoveryRequest::default()).response);
    let reason = "main cannot be rebuilt from a survivor: member a has less data than member b";
    assert!(output.contains(reason), "{output}");
    let mut run = sim.start_run(&RecoveryRequest::default());
    assert_eq!(
        sim.temp_snapshots_created, 1,
        "the second run should reuse the first run's temporary snapshot"
    );
    assert!(run.finish(&mut sim).is_success());
    assert!(sim.volume("vol-old-main-a").is_retired());
    assert_eq!(count_temp_snapshots(&sim), 0);
}

#[test]
fn older_point_is_preferred_if_all_members_match() {
    for diverged in [
        &["snap-main-a-02:30", "snap-main-b-02:30"][..],
        &["snap-main-a-02:30"],
    ] {
        let mut sim = RecoverySimulation::with_three_members();
        sim.back_up();
        sim.advance_minutes(5);
        sim.lose_volumes("main", &["a", "b"]);
        for snapshot in diverged {
            sim.ancestries
                .insert(snapshot, Ancestry::Differs { index: 9 });
        }
        let response = sim.expect_proposal(&RecoveryRequest::default()).response;
        assert_eq!(survivor_names(&response), "c");
        assert_eq!(response.etcd_clusters[0].recovery_point, Some(at("02:00")));
    }
}

#[test]
fn member_without_usable_snapshot_is_replaced_afterward() {
    let mut sim = with_survivor_c();
    let blank = sim.create_blank_volume("b");
    sim.content("snap-main-b-02:00").member_id = Some(EtcdId(0x99));
    let output = response_text(&sim.expect_proposal(&RecoveryRequest::default()).response);
    assert!(
        output.contains("member b has been removed from etcd"),
        "{output}"
    );

    let response = sim.recover(&RecoveryRequest::default());
    assert_eq!(
        response.etcd_clusters[0].unproven,
        Some(vec!["b".to_owned()])
    );
    assert_eq!(sim.active_volumes("main"), [SURVIVOR, "vol-new-main-a"]);
    assert!(sim.volume(blank.as_str()).is_retired());
    assert!(response_text(&response).contains("Replace b of main, which did not get a volume"));
}

#[test]
fn member_joined_on_blank_volume_is_survivor() {
    for (lost, outcome) in [
        (&["b", "c"][..], Outcome::Recovered),
        (&["b"], Outcome::Refused),
    ] {
        let mut sim = RecoverySimulation::with_three_members();
        sim.lose_volumes("main", &["a"]);
        let blank = sim.create_blank_volume("a");
        let mut joined = sim.disks[&VolumeId::parse(SURVIVOR).unwrap()].clone();
        (joined.member_id, joined.wal_last_index) = (Some(EtcdId(0)), Some(500));
        sim.disks.insert(blank, joined);
        sim.advance_minutes(5);
        sim.lose_volumes("main", lost);
        let response = sim.recover(&RecoveryRequest::default());
        assert_eq!(response.outcome, outcome, "{}", response_text(&response));
        match outcome {
            Outcome::Recovered => assert_eq!(survivor_names(&response), "a"),
            _ => assert!(response_text(&response).contains("has not lost quorum")),
        }
    }
}

#[test]
fn blank_volumes_created_together_are_not_snapshotted() {
    let mut sim = with_survivor_c();
    sim.create_blank_volume("a");
    sim.create_blank_volume("b");
    let response = sim.expect_proposal(&RecoveryRequest::default()).response;
    assert_eq!(
        (
            survivor_names(&response).as_str(),
            sim.temp_snapshots_created
        ),
        ("c", 1)
    );
}

#[test]
fn stuck_survivor_snapshot_refuses_and_suggests_rollback() {
    let mut sim = with_survivor_c();
    // This blank volume's snapshot completes, but contains no etcd data.
    sim.create_blank_volume("a");
    sim.inject_fault(ZoneFault::SnapshotHangs, "c");
    let response = sim.recover(&RecoveryRequest::default());
    assert_eq!(response.refusals[0].kind, RefusalKind::SnapshotNotCompleted);
    assert_eq!(sim.sizes(), [1, 1, 1]);
    let back = sim.expect_proposal(&suggested_rollback(&response)).response;
    assert_eq!(survivor_names(&back), "");
}

/// Either survivor may have writes that the other lacks.
#[test]
fn second_survivor_without_snapshot_is_not_given_up_unasked() {
    let mut sim = RecoverySimulation::new(&["a", "b", "c", "d", "e"], &["main"]);
    sim.lose_volumes("main", &["a", "b", "c"]);
    sim.inject_fault(ZoneFault::SnapshotHangs, "d");
    let response = sim.recover(&RecoveryRequest::default());
    assert_eq!(response.outcome, Outcome::Refused);
    assert!(!sim.volume("vol-old-main-d").is_retired());
    sim.expect_proposal(&suggested_rollback(&response));
}

#[test]
fn blank_volume_without_snapshot_can_be_untagged_to_rebuild_from_the_survivor() {
    let mut sim = with_survivor_c();
    let blank = sim.create_blank_volume("a");
    sim.inject_fault(ZoneFault::SnapshotHangs, "a");
    let asked = response_text(&sim.recover(&RecoveryRequest::default()));
    assert!(
        asked.contains(&format!("delete-tags --resources {blank}")),
        "{asked}"
    );

    sim.volume(blank.as_str()).tags.clear();
    let response = sim.expect_proposal(&RecoveryRequest::default()).response;
    assert_eq!(survivor_names(&response), "c");
}

#[test]
fn suggested_rollback_succeeds_after_leaderless_rebuild() {
    let mut sim = with_survivor_c();
    sim.inject_fault(ZoneFault::EtcdFailsToStart, "c");
    let stopped = sim.recover(&RecoveryRequest::default());
    assert_eq!(stopped.outcome, Outcome::Stopped);
    sim.faults.clear();
    let response = sim.recover(&suggested_rollback(&stopped));
    assert!(response.is_success(), "{}", response_text(&response));
    assert_eq!(
        (
            survivor_names(&response).as_str(),
            count_temp_snapshots(&sim)
        ),
        ("", 0)
    );
    assert!(sim.volume(SURVIVOR).is_retired());
}

#[test]
fn suggested_rollback_skips_etcd_cluster_with_leader() {
    let mut sim = RecoverySimulation::new(&["a", "b", "c"], &["events", "main"]);
    sim.lose_volumes("main", &["a", "b"]);
    sim.lose_volumes("events", &["a", "b"]);
    let mut run = sim.run_until(&RecoveryRequest::default(), "record recover-started");
    let events_volume = VolumeId::parse("vol-old-events-c").unwrap();
    sim.disks.get_mut(&events_volume).unwrap().unstartable = true;
    let stopped = run.finish(&mut sim);
    sim.recover(&suggested_rollback(&stopped));
    assert!(sim.has_quorum("events") && sim.volume(events_volume.as_str()).is_retired());
    assert_eq!(sim.active_volumes("main"), [SURVIVOR, "vol-new-main-b"]);
}

#[test]
fn suggested_rollback_never_selects_discarded_data() {
    let mut sim = RecoverySimulation::new(&["a", "b", "c"], &["events", "main"]);
    sim.back_up();
    sim.advance_minutes(5);
    let to_first_point = RecoveryRequest {
        at: Some(at("02:00")),
        ..rollback_request()
    };
    assert!(sim.recover(&to_first_point).is_success());
    let names = ["events", "main"].map(|name| EtcdCluster::parse(name).unwrap());
    let command = rollback_command(&sim.aws, &names).unwrap();
    assert_eq!(
        (command.etcd_cluster.as_deref(), command.time()),
        (Some("main"), Some(at("02:00")))
    );
}

#[test]
fn snapshot_older_than_last_point_is_not_reused() {
    let mut sim = RecoverySimulation::with_three_members();
    let volumes = sim.aws.volumes.clone();
    sim.lose_volumes("main", &["a", "b"]);
    sim.expect_proposal(&RecoveryRequest::default());
    sim.aws.volumes = volumes;
    sim.advance_minutes(10);
    sim.back_up();
    sim.lose_volumes("main", &["a", "b"]);
    sim.expect_proposal(&RecoveryRequest::default());
    assert_eq!(sim.temp_snapshots_created, 2);
}

/// An older etcd version votes, accepts the first entry, and then exits with "invalid downgrade".
#[test]
fn member_crashing_after_election_fails_health_check() {
    let mut sim = with_survivor_c();
    let mut run = sim.run_until(&RecoveryRequest::default(), "record recover-quorum");
    sim.inject_fault(ZoneFault::EtcdFailsToStart, "b");
    let response = run.finish(&mut sim);
    assert_eq!(response.outcome, Outcome::Stopped);
    assert!(
        response_text(&response)
            .contains("member b of main had a leader, but its log has not grown"),
        "{}",
        response_text(&response)
    );
}

#[test]
fn undo_works_until_quorum_and_keeps_survivor() {
    for steps in 0.. {
        let mut sim = with_survivor_c();
        sim.start_run(&RecoveryRequest::default())
            .run_steps(&mut sim, steps);
        let response = sim.recover(&undo_request());
        assert!(!sim.volume(SURVIVOR).is_retired(), "{steps}");
        if response.outcome == Outcome::Refused {
            assert!(response_text(&response).contains("An undo could only lose that quorum"));
            assert!(steps > 15, "{steps}");
            return;
        }
        assert_eq!(
            response.outcome,
            Outcome::Withdrawn,
            "{steps}: {}",
            response_text(&response)
        );
        sim.advance_minutes(10);
        assert_eq!(sim.active_volumes("main"), [SURVIVOR], "{steps}");
    }
}

#[test]
fn losing_survivor_blocks_second_stage() {
    let mut sim = with_survivor_c();
    let mut run = sim.run_until(&RecoveryRequest::default(), "record recover-started");
    sim.lose_volumes("main", &["c"]);
    let response = run.finish(&mut sim);
    assert!(
        response_text(&response)
            .contains("the surviving volume vol-old-main-c has failed, is gone")
    );
    assert!(sim.volume("vol-new-main-a").target_member().is_some());
}

#[test]
fn rebuild_tolerates_deleted_survivor_snapshot() {
    let mut sim = with_survivor_c();
    let mut run = sim.start_run(&RecoveryRequest::default());
    sim.aws
        .snapshots
        .retain(|snapshot| !snapshot.tags.contains_key(tags::TEMP_SNAPSHOT));
    assert!(run.finish(&mut sim).is_success());
}

/// Creates a cluster that was rolled back and has not been backed up since.
fn with_abandoned_point() -> RecoverySimulation {
    let mut sim = RecoverySimulation::with_three_members();
    for disk in sim.disks.values_mut() {
        disk.wal_last_term = Some(7);
        disk.term = Some(7);
    }
    sim.back_up();
    sim.advance_minutes(5);
    let to_first_point = RecoveryRequest {
        at: Some(at("02:00")),
        ..rollback_request()
    };
    assert!(sim.recover(&to_first_point).is_success());
    sim.advance_minutes(5);
    sim
}

pub(super) fn delete_volumes(sim: &mut RecoverySimulation, volumes: &[&str]) {
    let listed = &mut sim.aws.volumes;
    listed.retain(|volume| !volumes.contains(&volume.id.as_str()));
}

#[test]
fn abandoned_point_does_not_disqualify_survivor() {
    let mut sim = with_abandoned_point();
    delete_volumes(&mut sim, &["vol-new-main-a", "vol-new-main-b"]);
    let response = sim.expect_proposal(&RecoveryRequest::default()).response;
    assert_eq!(survivor_names(&response), "c");
    assert_eq!(response.etcd_clusters[0].recovery_point, Some(at("02:00")));
}

#[test]
fn volume_discarded_by_rollback_is_not_survivor() {
    let mut sim = with_abandoned_point();
    delete_volumes(
        &mut sim,
        &["vol-new-main-a", "vol-new-main-b", "vol-new-main-c"],
    );
    // Simulate Terraform restoring the volume's tags.
    sim.volume(SURVIVOR).tags = RecoverySimulation::with_three_members()
        .volume(SURVIVOR)
        .tags
        .clone();
    let response = sim.expect_proposal(&RecoveryRequest::default()).response;
    let output = response_text(&response);
    assert!(
        output.contains("has data that a restore has discarded"),
        "{output}"
    );
    assert_eq!(response.etcd_clusters[0].recovery_point, Some(at("02:00")));
}

#[test]
fn manual_undo_reinstates_discarded_volume_as_survivor() {
    let mut sim = with_abandoned_point();
    delete_volumes(
        &mut sim,
        &["vol-new-main-a", "vol-new-main-b", "vol-new-main-c"],
    );
    for volume in RecoverySimulation::with_three_members().aws.volumes {
        sim.volume(volume.id.as_str()).tags = volume.tags;
    }
    sim.back_up();
    sim.lose_volumes("main", &["a", "b"]);
    assert_eq!(
        survivor_names(&sim.expect_proposal(&RecoveryRequest::default()).response),
        "c"
    );
}

#[test]
fn next_plan_does_not_report_survivor_snapshot_as_skipped_point() {
    let mut sim = with_survivor_c();
    assert!(sim.recover(&RecoveryRequest::default()).is_success());
    let proposal = sim.expect_proposal(&RecoveryRequest {
        again: true,
        ..rollback_request()
    });
    for warning in &proposal.response.warnings {
        assert_ne!(warning.kind, WarningType::NewerPointPassedOver, "{warning}");
    }
}

#[test]
fn rebuild_tries_only_eight_latest_points() {
    for (unusable_points, survivors) in [(7, "c"), (8, "")] {
        let mut sim = RecoverySimulation::with_three_members();
        for _ in 0..unusable_points {
            sim.back_up();
            for member in ["a", "b"] {
                let snapshot = format!("snap-main-{member}-{}", sim.now.strftime("%H:%M"));
                sim.content(&snapshot).quarantined = true;
            }
            sim.advance_minutes(5);
        }
        sim.lose_volumes("main", &["a", "b"]);
        let response = sim.expect_proposal(&RecoveryRequest::default()).response;
        assert_eq!(survivor_names(&response), survivors);
    }
}
