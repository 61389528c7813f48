//! The states of etcd and its stores in which a replacement is refused. Each case has one reason.

use super::*;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::ec2::status_checks::VolumeFault;
use crate::model::store::contents::UnreadableStore;
use crate::recover::tests::operator::rollback_request;

/// Confirms a recovery, which writes its record and nothing else.
pub(super) fn begin_recovery(sim: &mut RecoverySimulation) {
    sim.start_run(&rollback_request());
}

/// Stages volumes without a record, as the `restore` function does.
pub(super) fn begin_restore(sim: &mut RecoverySimulation) {
    let mut other = sim.clone();
    other.run_until(&rollback_request(), "make");
    let volumes = other.aws.volumes.into_iter();
    sim.aws
        .volumes
        .extend(volumes.filter(|volume| volume.target_member().is_some()));
}

pub(super) fn impair_zone(sim: &mut RecoverySimulation) {
    sim.impair_host("b");
    let impaired = &mut sim.aws.status_checks.volumes;
    impaired.insert(volume_id("vol-old-events-b"), VolumeFault::Stalled);
}

#[test]
fn unknown_member_or_etcd_cluster_is_refused() {
    let sim = lost_member(THREE);
    let mut unknown = request();
    unknown.member = Member::parse("z").unwrap();
    assert_request_refused(sim.clone(), &unknown, RefusalKind::InvalidRequest);

    let mut unknown = request();
    unknown.etcd_clusters = ["main", "cilium"]
        .map(|name| EtcdCluster::parse(name).unwrap())
        .into();
    assert_request_refused(sim, &unknown, RefusalKind::InvalidRequest);
}

#[test]
fn protokube_is_refused() {
    let mut sim = lost_member(THREE);
    change_main(&mut sim, |data| data.layout = Some(Layout::Protokube));
    assert_refused(sim, RefusalKind::MemberNotReplaceable);
}

#[test]
fn verified_protokube_is_not_blamed_on_its_store() {
    let mut sim = lost_member(THREE);
    sim.aws.findings = sim.snapshot_contents.clone();
    for findings in sim.aws.findings.values_mut() {
        findings.layout = Some(Layout::Protokube);
    }
    sim.aws.snapshots = sim.aws.snapshots_with_verdicts().into_owned();
    sim.clear_stores();
    assert_refused(sim, RefusalKind::MemberNotReplaceable);
}

#[test]
fn second_missing_member_of_five_is_refused_even_in_dry_run() {
    let mut sim = lost_member(FIVE);
    sim.lose_volumes("main", &["e"]);
    let dry_run = ReplacementRequest {
        dry_run: true,
        ..request()
    };
    assert_request_refused(sim, &dry_run, RefusalKind::MemberNotReplaceable);
}

#[test]
fn second_damaged_member_of_five_is_refused() {
    let mut sim = lost_member(FIVE);
    disk(&mut sim, "vol-old-main-e").verdict = Verdict::Corrupt;
    assert_refused(sim, RefusalKind::MemberNotReplaceable);
}

#[test]
fn second_unstartable_member_of_five_is_refused() {
    let mut sim = lost_member(FIVE);
    disk(&mut sim, "vol-old-main-e").unstartable = true;
    assert_refused(sim, RefusalKind::MemberNotReplaceable);
}

#[test]
fn unfinished_restore_or_recovery_is_refused() {
    for begin in [begin_restore, begin_recovery] {
        let mut sim = lost_member(THREE);
        begin(&mut sim);
        assert_refused(sim, RefusalKind::RestoreInProgress);
    }
}

#[test]
fn zone_outage_is_refused() {
    let mut sim = lost_member(THREE);
    impair_zone(&mut sim);
    assert_refused(sim, RefusalKind::ZoneImpaired);
}

#[test]
fn quarantine_is_refused() {
    let mut sim = lost_member(THREE);
    change_main(&mut sim, |data| data.quarantined = true);
    assert_refused(sim, RefusalKind::MemberNotReplaceable);
}

#[test]
fn minor_version_mismatch_is_refused() {
    let mut sim = lost_member(THREE);
    let mut upgrading = sim.clone();
    sim.write_spec("main", "3.6.4");
    assert_refused(sim, RefusalKind::MemberNotReplaceable);

    change_main(&mut upgrading, |data| {
        data.version_to_start = Some("3.6".to_owned());
    });
    assert_refused(upgrading, RefusalKind::MemberNotReplaceable);
}

#[test]
fn idle_main_is_refused() {
    let mut sim = lost_member(THREE);
    hang(&mut sim, "vol-old-main-c");
    assert_refused(sim, RefusalKind::QuorumAtRisk);
}

#[test]
fn member_of_events_is_refused_without_main() {
    let mut sim = healthy_cluster(THREE);
    sim.lose_volumes("events", &["b"]);
    sim.lose_volumes("main", THREE);
    assert_refused(sim, RefusalKind::QuorumAtRisk);
}

#[test]
fn node_that_another_etcd_cluster_needs_is_refused() {
    let mut sim = lost_member(THREE);
    hang(&mut sim, "vol-old-events-c");
    assert_refused(sim, RefusalKind::QuorumAtRisk);
}

#[test]
fn idle_members_of_events_count_only_if_they_can_vote() {
    const PEER: &str = "vol-old-events-c";
    let mut idle = lost_member(THREE);
    for member in THREE {
        hang(&mut idle, &format!("vol-old-events-{member}"));
    }
    let faults: [fn(&mut RecoverySimulation); 5] = [
        |sim| sim.impair_host("c"),
        |sim| disk(sim, PEER).unstartable = true,
        |sim| disk(sim, PEER).full = true,
        |sim| disk(sim, PEER).member_id = Some(EtcdId(99)),
        |sim| sim.volume(PEER).attached_to = vec![node_id("i-rescue")],
    ];
    for inject in faults {
        let mut sim = idle.clone();
        inject(&mut sim);
        assert_refused(sim, RefusalKind::QuorumAtRisk);
    }
    assert_replaced(&mut idle);
}

#[test]
fn peer_that_is_leaving_its_group_does_not_count() {
    let mut sim = lost_member(THREE);
    sim.group("c").size.desired = 0;
    assert_refused(sim, RefusalKind::QuorumAtRisk);
}

#[test]
fn pending_command_in_any_store_is_refused() {
    let mut sim = lost_member(THREE);
    queue_command(&mut sim);
    assert_refused(sim, RefusalKind::CommandPending);
}

#[test]
fn store_that_is_unmarked_unknown_or_unreadable_is_refused() {
    let faults: [fn(&mut RecoverySimulation); 3] = [
        |sim| sim.store("events").control.has_created_marker = false,
        |sim| sim.aws.stores.clear(),
        |sim| sim.store("main").spec = Err(UnreadableStore::new("access denied")),
    ];
    let dry_run = ReplacementRequest {
        dry_run: true,
        ..request()
    };
    for inject in faults {
        let mut sim = lost_member(THREE);
        inject(&mut sim);
        assert_request_refused(sim, &dry_run, RefusalKind::StoreNotEtcdManagers);
    }
}

#[test]
fn learner_is_refused() {
    let mut sim = lost_member(THREE);
    change_main(&mut sim, |data| data.has_learner = true);
    assert_refused(sim, RefusalKind::MemberNotReplaceable);
}

#[test]
fn spec_with_more_members_is_refused() {
    let mut sim = lost_member(THREE);
    sim.store("main").spec.as_mut().unwrap().members = 5;
    assert_refused(sim, RefusalKind::MemberNotReplaceable);
}

#[test]
fn extra_voter_is_refused() {
    let mut sim = lost_member(FIVE);
    let extra = disk(&mut sim, "vol-old-events-a").member_id.unwrap();
    change_main(&mut sim, |data| data.voters.as_mut().unwrap().push(extra));
    assert_refused(sim, RefusalKind::MemberNotReplaceable);
}

#[test]
fn only_the_lost_member_may_be_missing_from_the_voters() {
    let mut sim = lost_member(FIVE);
    let mut without_peer = sim.clone();
    remove_voter(&mut without_peer, "vol-old-main-e");
    assert_refused(without_peer, RefusalKind::MemberNotReplaceable);

    remove_voter(&mut sim, OLD_VOLUME);
    assert_replaced(&mut sim);
}

#[test]
fn snapshot_that_never_completes_is_refused() {
    let mut sim = lost_member(THREE);
    sim.inject_fault(ZoneFault::SnapshotHangs, "c");
    assert_refused(sim, RefusalKind::SnapshotNotCompleted);
}
