//! Cases covering membership and member health.

use etcd_backup_contract::restore;
use etcd_backup_contract::status::FindingKind;

use super::*;
use crate::model::ec2::ids::InstanceId;
use crate::model::ec2::scope::ClusterSet;
use crate::model::fixtures::main_etcd_cluster;
use crate::recover::tests::life::functions::settings;
use crate::recover::tests::operator::{rollback_request, undo_request};
use crate::restore::Mode;
use crate::status;

fn scaled_down_cluster(from: usize, to: usize) -> ClusterLifecycle {
    let mut lifecycle = ClusterLifecycle::with_members(from, ONLY_MAIN);
    lifecycle.resize_to(to);
    lifecycle.advance_hours(7);
    lifecycle
}

#[test]
fn slow_leftover_volumes_are_backed_up_but_not_restored() {
    for (from, to) in [(5, 3), (3, 1)] {
        let mut lifecycle = scaled_down_cluster(from, to);
        let status = lifecycle.most_urgent();
        assert_eq!((status.need, status.members), (Need::Nothing, to));
        assert_eq!(
            lifecycle.next_backup().etcd_clusters[0]
                .new_snapshots()
                .count(),
            from
        );

        lifecycle.fail_members(MemberFault::VolumeLost, &lifecycle.sim.members.clone());
        lifecycle.advance_hours(2);
        assert_eq!(lifecycle.most_urgent().need, Need::Restore);
        let verified = restore::Event {
            recovery_point: status.verified.map(|time| time.to_string()),
            ..main_etcd_cluster().event(Mode::Plan)
        };
        let plan = lifecycle.plan(verified).unwrap();
        assert_eq!(
            (plan.refusals.len(), plan.members.len(), plan.retire.len()),
            (0, to, from - to)
        );
        lifecycle.assert_recovers();
    }
}

#[test]
fn slow_attached_listed_or_voting_volume_is_not_leftover() {
    let mut attached = scaled_down_cluster(3, 1);
    let volume_b = attached.member_volume("main", "b").unwrap();
    attached.sim.volume(volume_b.as_str()).attached_to = vec![InstanceId::parse("i-b9").unwrap()];

    let set_member_list = |lifecycle: &mut ClusterLifecycle, members: &str| {
        let volume_a = lifecycle.member_volume("main", "a").unwrap();
        lifecycle
            .sim
            .volume(volume_a.as_str())
            .tags
            .insert(main_etcd_cluster().etcd_key(), members.to_owned());
    };
    let mut listed = scaled_down_cluster(3, 1);
    set_member_list(&mut listed, "a/a,b,c");

    let mut voting = ClusterLifecycle::with_members(3, ONLY_MAIN);
    voting.fail_members(MemberFault::GroupDeleted, &["b", "c"]);
    set_member_list(&mut voting, "a/a");
    voting.advance_hours(4);

    for lifecycle in [attached, listed, voting] {
        assert_eq!(lifecycle.most_urgent().members, 3);
    }
}

#[test]
fn slow_backups_prune_nothing_after_leftovers_are_retired() {
    let mut lifecycle = scaled_down_cluster(5, 3);
    assert!(lifecycle.sim.recover(&rollback_request()).is_success());
    let before = lifecycle.sim.aws.snapshots.len();
    lifecycle.advance_hours(8);
    assert_eq!(lifecycle.most_urgent().need, Need::Nothing);
    assert_eq!(lifecycle.sim.aws.snapshots.len(), before + 8 * 3);
}

#[test]
fn slow_undo_restores_tags_of_leftover_volumes() {
    let mut lifecycle = scaled_down_cluster(5, 3);
    let volume_d = lifecycle.member_volume("main", "d");
    lifecycle.sim.recover(&rollback_request());
    assert_eq!(lifecycle.member_volume("main", "d"), None);
    assert!(lifecycle.sim.recover(&undo_request()).is_success());
    assert_eq!(
        (
            lifecycle.member_volume("main", "d"),
            lifecycle.most_urgent().need
        ),
        (volume_d, Need::Nothing)
    );
}

#[test]
fn slow_deleted_groups_are_reported_before_and_after_logs_stall() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::GroupDeleted, &["a", "b", "c"]);
    let finding = lifecycle.most_urgent().finding;
    assert_eq!(finding, Some(FindingKind::NoControlPlane));
    lifecycle.clone().assert_recovers();
    lifecycle.advance_hours(6);
    assert_eq!(lifecycle.most_urgent().need, Need::Start);
    lifecycle.assert_recovers();
}

#[test]
fn slow_events_page_omits_kops_advice_while_main_lost() {
    let mut lifecycle = ClusterLifecycle::with_members(3, &["main", "events"]);
    lifecycle.fail_members(MemberFault::GroupDeleted, &["a", "b", "c"]);
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b"]);
    let events = ClusterSet::ALL.narrow(None, Some("events")).unwrap();
    assert_eq!(lifecycle.scoped_assessment(&events).warnings, []);
}

#[test]
fn slow_survivor_is_kept_despite_deleted_groups() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::GroupDeleted, &["a", "b", "c"]);
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b"]);
    lifecycle.assert_recovers();
}

#[test]
fn slow_repeated_recovery_reports_success_only_while_healthy() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b", "c"]);
    for _ in 0..2 {
        assert_eq!(
            lifecycle.sim.recover(&RecoveryRequest::default()).outcome,
            Outcome::Recovered
        );
    }
    lifecycle.fail_members(MemberFault::VolumeLost, &["a"]);
    assert_eq!(
        lifecycle.expect_refusal(&RecoveryRequest::default()),
        RefusalKind::NothingLost
    );
}

fn status_after_killed_recovery() -> EtcdClusterStatus {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b"]);
    lifecycle
        .sim
        .run_until(&RecoveryRequest::default(), "record continue-cut");
    lifecycle.most_urgent()
}

#[test]
fn slow_status_counts_survivor_of_killed_recovery() {
    let status = status_after_killed_recovery();
    assert_eq!(
        (status.need, status.volumes, status.members),
        (Need::FinishRestore, 1, 3)
    );
}

#[test]
fn slow_undo_is_not_offered_without_old_quorum() {
    let status = status_after_killed_recovery();
    let offered: Vec<&Part> = status.next_steps[0].what.parts().collect();
    assert!(
        matches!(offered[..], [Part::Do(Remedy::Recover(command))] if !command.undo),
        "{offered:?}"
    );
}

#[test]
fn slow_impaired_node_in_empty_group_needs_start() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.inject_fault(MemberFault::GroupScaledToZero, "main", "a");
    lifecycle.sim.advance_seconds(1);
    lifecycle.sim.impair_host("a");
    assert_eq!(lifecycle.most_urgent().need, Need::Start);
}

#[test]
fn slow_zone_outage_refusal_reports_quorum_first() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.sim.fail_zone("a");
    let refusal = lifecycle
        .sim
        .recover(&RecoveryRequest::default())
        .refusals
        .remove(0);
    assert!(
        refusal.message.starts_with("etcd still has quorum"),
        "{refusal:?}"
    );
}

#[test]
fn slow_survivor_rebuild_lists_retired_leftovers() {
    let mut lifecycle = scaled_down_cluster(5, 3);
    let leftovers =
        ["d", "e"].map(|member| lifecycle.member_volume("main", member).unwrap().to_string());
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b"]);
    let plan = lifecycle.expect_plan(&RecoveryRequest::default());
    assert!(!warning_kinds(&plan.warnings).contains(&WarningType::VolumesNotAccepted));
    assert_eq!(plan.etcd_clusters[0].old_volumes, leftovers);
    let result = lifecycle.sim.recover(&RecoveryRequest::default());
    assert_eq!(result.etcd_clusters[0].continued_from, ["c"]);
    assert_eq!(result.etcd_clusters[0].old_volumes, leftovers);
}

/// Running kops to repair `events` would also create blank volumes for `main`.
#[test]
fn slow_events_only_status_waits_for_lost_main() {
    let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    lifecycle.inject_fault(MemberFault::VolumeLost, "events", "a");
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b"]);
    let scope = ClusterSet::ALL.narrow(None, Some("events")).unwrap();
    let alone = status::assess(&lifecycle.listing(), &scope, &settings(), lifecycle.sim.now);
    let [events] = &alone.etcd_clusters[..] else {
        panic!("{alone:?}")
    };
    assert_eq!(events.health.need, Need::Rejoin);
    assert!(
        events
            .health
            .steps
            .iter()
            .all(|step| step.full_text().parts().next().is_none())
    );
}

#[test]
fn slow_removed_members_not_missing_after_second_recovery() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.resize_to(1);
    for _ in 0..2 {
        lifecycle.advance_hours(4);
        lifecycle.fail_members(MemberFault::VolumeLost, &["a"]);
        lifecycle.recover(&RecoveryRequest::default()).unwrap();
    }
    assert_eq!(lifecycle.metrics()[0].missing, 0);
}
