//! Cases in which too many members are damaged to form a quorum.

use etcd_backup_contract::findings::Findings;

use super::*;
use crate::model::survivor_rebuild::damaged::UnknownLogEnd;
use crate::recover::tests::operator::rollback_request;
use crate::recover::tests::simulation::ZoneFault;

/// Creates a cluster in which `verify` has found every member except c damaged.
fn with_two_damaged(fault: MemberFault) -> ClusterLifecycle {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(fault, &["a", "b"]);
    lifecycle.advance_hours(3);
    lifecycle
}

impl ClusterLifecycle {
    fn disk(&mut self, member: &str) -> &mut Findings {
        let volume = self.member_volume("main", member).unwrap();
        self.sim.disks.get_mut(&volume).unwrap()
    }

    /// Appends an entry to the member's log without marking it committed.
    fn append_uncommitted_entry(&mut self, member: &str) {
        *self.disk(member).wal_last_index.as_mut().unwrap() += 1;
    }
}

#[test]
fn slow_rebuild_uses_intact_member_after_days_of_damage() {
    let mut lifecycle = with_two_damaged(MemberFault::DatabaseDamaged);
    lifecycle.wait_days(2).unwrap();
    let (damaged, intact) = (
        lifecycle.member_volume("main", "a").unwrap(),
        lifecycle.member_volume("main", "c"),
    );
    lifecycle.assert_recovers();
    assert!(lifecycle.sim.volume(damaged.as_str()).is_retired());
    assert_eq!(lifecycle.member_volume("main", "c"), intact);
}

#[test]
fn slow_damage_on_unverified_restored_volumes_is_outage() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.sim.recover(&rollback_request());
    lifecycle.fail_members(MemberFault::DatabaseDamaged, &["a", "b"]);
    lifecycle.advance_hours(3);
    assert_eq!(lifecycle.most_urgent().need, Need::Outage);
}

#[test]
fn slow_damaged_members_accepting_writes_are_replaced_individually() {
    let mut lifecycle = with_two_damaged(MemberFault::LatentDatabaseDamage);
    assert_eq!(
        lifecycle.expect_refusal(&RecoveryRequest::default()),
        RefusalKind::NothingLost
    );
    lifecycle.assert_recovers();
    assert_eq!(lifecycle.sim.aws.records(), []);
}

#[test]
fn slow_rebuild_refused_unless_survivor_has_every_write() {
    let mut ahead = with_two_damaged(MemberFault::DatabaseDamaged);
    ahead.append_uncommitted_entry("b");
    let mut unusable_survivor = with_two_damaged(MemberFault::DatabaseDamaged);
    unusable_survivor.disk("c").has_alarm = true;
    let mut truncated = with_two_damaged(MemberFault::DatabaseDamaged);
    *truncated.disk("b").consistent_index.as_mut().unwrap() += 1;
    for mut lifecycle in [
        ahead,
        truncated,
        with_two_damaged(MemberFault::WalDamaged),
        unusable_survivor,
    ] {
        assert_eq!(
            lifecycle.expect_refusal(&RecoveryRequest::default()).name(),
            "WritesAtRisk"
        );
    }

    let mut without_snapshot = with_two_damaged(MemberFault::DatabaseDamaged);
    without_snapshot
        .sim
        .inject_fault(ZoneFault::SnapshotHangs, "a");
    assert_eq!(
        without_snapshot.expect_refusal(&RecoveryRequest::default()),
        RefusalKind::SnapshotNotCompleted
    );
}

#[test]
fn slow_rollback_requires_replace_and_warns_about_survivor() {
    let mut lifecycle = with_two_damaged(MemberFault::DatabaseDamaged);
    let at = Some(lifecycle.sim.now);
    assert_eq!(
        lifecycle.expect_refusal(&RecoveryRequest {
            at,
            ..RecoveryRequest::default()
        }),
        RefusalKind::NothingLost
    );
    let warnings = lifecycle
        .sim
        .expect_proposal(&rollback_request())
        .response
        .warnings;
    assert!(
        warnings
            .iter()
            .any(|warning| warning.kind == WarningType::WritesLost)
    );
}

#[test]
fn slow_logs_are_rechecked_after_nodes_stop() {
    let mut lifecycle = with_two_damaged(MemberFault::DatabaseDamaged);
    let volume_b = lifecycle.member_volume("main", "b");
    let mut run = lifecycle
        .sim
        .run_until(&RecoveryRequest::default(), "record recover-down");
    lifecycle.append_uncommitted_entry("b");
    let response = run.finish(&mut lifecycle.sim);
    assert_eq!(
        (response.outcome, lifecycle.member_volume("main", "b")),
        (Outcome::Stopped, volume_b)
    );

    for command in response.stopped.unwrap().parts() {
        lifecycle.follow(command).unwrap();
    }
    lifecycle.follow_status().unwrap();
    assert!(lifecycle.is_fully_healthy());
}

#[test]
fn slow_crashed_member_is_replaced_before_running_one() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::LatentDatabaseDamage, &["a"]);
    lifecycle.fail_members(MemberFault::DatabaseDamaged, &["b"]);
    lifecycle.advance_hours(3);
    lifecycle.assert_recovers();
    assert_eq!(lifecycle.sim.aws.records(), []);
}

#[test]
fn slow_recovering_events_does_not_stop_damaged_main() {
    let mut lifecycle = ClusterLifecycle::with_members(1, MAIN_AND_EVENTS);
    lifecycle.fail_members(MemberFault::LatentDatabaseDamage, &["a"]);
    lifecycle.advance_hours(3);
    lifecycle.inject_fault(MemberFault::VolumeLost, "events", "a");
    assert_eq!(
        lifecycle.expect_refusal(&RecoveryRequest::default()).name(),
        "WritesAtRisk"
    );
}

#[test]
fn slow_untagged_sole_member_is_not_discarded() {
    let mut lifecycle = ClusterLifecycle::with_members(1, ONLY_MAIN);
    lifecycle.sim.impair_host("a");
    let volume = lifecycle.member_volume("main", "a").unwrap();
    lifecycle.sim.volume(volume.as_str()).tags.clear();
    assert_eq!(
        lifecycle.expect_refusal(&RecoveryRequest::default()),
        RefusalKind::NothingLost
    );
}

#[test]
fn slow_unknown_wal_end_is_reported_with_its_cause() {
    let mut unreadable = with_two_damaged(MemberFault::WalDamaged);
    unreadable.disk("a").reason = Some("bad checksum".to_owned());
    let refusals = unreadable.sim.recover(&RecoveryRequest::default()).refusals;
    assert!(refusals[0].message.contains("bad checksum"), "{refusals:?}");

    let mut intact = with_two_damaged(MemberFault::DatabaseDamaged);
    let mut run = intact
        .sim
        .run_until(&RecoveryRequest::default(), "record recover-down");
    let volume = intact.member_volume("main", "a").unwrap();
    intact.sim.aws.not_snapshotted.insert(volume);
    let reason = run.finish(&mut intact.sim).stopped.unwrap();
    assert!(
        reason.contains(&UnknownLogEnd::NoSnapshot.to_string()),
        "{reason:?}"
    );
}
