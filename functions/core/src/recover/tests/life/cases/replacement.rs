//! The offer to replace a member, and the manual steps at each stage of a replacement.

use etcd_backup_contract::advice::{Shell, Text, Tool};
use etcd_backup_contract::findings::{EtcdId, Findings, Layout};
use etcd_backup_contract::links;
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::summary::single_suggested_recovery;

use super::shared_nodes::stops_and_saves;
use super::*;
use crate::model::fixtures::etcd_cluster;
use crate::model::raft::etcdctl;
use crate::model::restore_tags::retirement::retire_for_blank;
use crate::model::store::contents::{StoreAddress, StoreControlState};
use crate::recover::AwsCall;
use crate::recover::tests::life::remediation::replacement_request;
use crate::recover::tests::operator::rollback_request;
use crate::recover::tests::simulation::CLUSTER;
use crate::status::add_store_risks;

pub(super) fn offered_member(advice: &Text) -> Option<&str> {
    single_suggested_recovery([advice])?
        .replace_member
        .as_deref()
}

fn shell_commands(advice: &Text) -> impl Iterator<Item = &Shell> {
    advice.parts().filter_map(|part| match part {
        Part::Run(command) => Some(command),
        _ => None,
    })
}

fn removes(advice: &Text, id: EtcdId) -> bool {
    shell_commands(advice).any(|command| *command == etcdctl::remove_member_id(id))
}

fn runs_kops(advice: &Text) -> bool {
    shell_commands(advice).any(|command| command.tool == Tool::Kops)
}

impl ClusterLifecycle {
    pub(super) fn main_disk(&mut self, member: &str) -> &mut Findings {
        let volume = self.member_volume("main", member).unwrap();
        self.sim.disks.get_mut(&volume).unwrap()
    }
}

#[test]
fn slow_offered_replacement_repairs_lost_or_damaged_member() {
    for fault in [MemberFault::VolumeLost, MemberFault::DatabaseDamaged] {
        let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
        lifecycle.uses_replace_member = true;
        lifecycle.fail_members(fault, &["b"]);
        lifecycle.create_verified_point().unwrap();
        let status = lifecycle.most_urgent();
        assert_eq!(offered_member(&status.next_steps[0].what), Some("b"));
        assert_eq!(offered_member(&lifecycle.recover_advice()), Some("b"));
        let plan = lifecycle
            .plan(main_etcd_cluster().event(Mode::Plan))
            .unwrap();
        assert_eq!(offered_member(&plan.advice.suggestion.unwrap()), Some("b"));

        lifecycle.follow_steps(&status).unwrap();
        let volume = lifecycle.member_volume("main", "b").unwrap();
        assert!(
            volume.as_str().starts_with("vol-empty"),
            "{volume} should not be a kops volume"
        );
        assert_eq!(lifecycle.most_urgent().need, Need::Nothing);
    }
}

#[test]
fn slow_replacement_is_not_offered_if_it_would_refuse() {
    let mut two_lost = ClusterLifecycle::with_members(5, ONLY_MAIN);
    two_lost.inject_fault(MemberFault::VolumeLost, "main", "a");
    let mut events_needs_node = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    events_needs_node.inject_fault(MemberFault::VolumeLost, "events", "a");
    let mut protokube = ClusterLifecycle::with_members(3, ONLY_MAIN);
    for disk in protokube.sim.disks.values_mut() {
        disk.layout = Some(Layout::Protokube);
    }
    protokube.create_verified_point().unwrap();

    for (mut lifecycle, has_store) in [
        (two_lost, true),
        (events_needs_node, true),
        (protokube, false),
    ] {
        lifecycle.fail_members(MemberFault::VolumeLost, &["b"]);
        let advice = lifecycle.status_advice();
        assert_eq!(offered_member(&advice), None);
        assert!(runs_kops(&advice));
        let second_step = &lifecycle.most_urgent().next_steps[1].what;
        assert_eq!(
            second_step.contains(links::DESTRUCTIVE_ACTIONS.path()),
            has_store
        );
    }
}

#[test]
fn slow_manual_steps_follow_progress() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.etcds_mut().keeps_old_ids = true;
    lifecycle.fail_members(MemberFault::VolumeLost, &["b"]);
    let old_id = lifecycle.old_id("main", "b").unwrap();
    assert!(removes(&lifecycle.status_advice(), old_id));

    lifecycle.update_cluster();
    assert!(!runs_kops(&lifecycle.status_advice()));

    lifecycle.settle();
    lifecycle.create_verified_point().unwrap();
    let advice = lifecycle.status_advice();
    assert!(removes(&advice, old_id) && advice.contains("had not joined"));
    assert_eq!(offered_member(&advice), None);

    // However long the old ID has blocked the member, it needs no second blank volume.
    let blank = lifecycle.member_volume("main", "b");
    lifecycle.advance_hours(3);
    lifecycle.follow_steps(&lifecycle.most_urgent()).unwrap();
    assert!(lifecycle.is_member_working("main", "b"));
    assert_eq!(lifecycle.member_volume("main", "b"), blank);
}

#[test]
fn slow_new_member_is_replaced_only_if_files_stay_empty() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::VolumeLost, &["b"]);
    lifecycle.update_cluster();
    lifecycle.settle();
    let disk = lifecycle.main_disk("b");
    (disk.verdict, disk.unstartable) = (Verdict::Degraded, true);
    for is_replaced in [false, true] {
        lifecycle.create_verified_point().unwrap();
        let advice = lifecycle.status_advice();
        assert_eq!(runs_kops(&advice), is_replaced);
        assert_eq!(offered_member(&advice).is_some(), is_replaced);
        lifecycle.sim.advance_minutes(30);
    }
}

/// kops#8817.
#[test]
fn slow_renamed_members_remove_ids_of_predecessors() {
    let mut lifecycle = ClusterLifecycle::with_members(5, ONLY_MAIN);
    lifecycle.etcds_mut().steps_left = Some(0);
    lifecycle.fail_members(MemberFault::VolumeLost, &["d", "e"]);
    lifecycle.sim.members = vec!["a", "b", "c", "f", "g"];
    lifecycle.update_cluster();
    lifecycle.settle();
    lifecycle.advance_hours(3);
    let advice = lifecycle.status_advice();
    for member in ["d", "e"] {
        assert!(
            removes(&advice, lifecycle.old_id("main", member).unwrap()),
            "{advice:?}"
        );
    }
    assert!(!advice.contains("OLD_ID_OF"));
}

#[test]
fn slow_id_of_another_member_is_never_removed() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    let id_of_a = lifecycle.main_disk("a").member_id;
    lifecycle.main_disk("b").member_id = id_of_a;
    lifecycle.create_verified_point().unwrap();
    lifecycle.fail_members(MemberFault::VolumeLost, &["b"]);
    assert!(lifecycle.status_advice().contains("OLD_ID_OF_b"));
}

/// A retired volume can also mean an interrupted undo, or a node that a restore has left behind.
#[test]
fn slow_interrupted_replacement_is_not_mistaken_for_restore() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    assert!(lifecycle.sim.recover(&rollback_request()).is_success());
    lifecycle.create_verified_point().unwrap();
    let id = lifecycle.member_volume("main", "b").unwrap();
    let volume = lifecycle.sim.volume(id.as_str()).clone();
    let change = retire_for_blank(&volume, lifecycle.sim.now).unwrap();
    lifecycle.sim.execute(&AwsCall::Retag(change));

    let advice = lifecycle.status_advice();
    assert_eq!(offered_member(&advice), Some("b"), "{advice:?}");
    assert!(runs_kops(&advice));
    assert_eq!(stops_and_saves(&advice), [volume.attached_to[0].as_str()]);
}

#[test]
fn slow_lost_member_does_not_hide_unsafe_store() {
    let mut lifecycle = ClusterLifecycle::with_members(3, MAIN_AND_EVENTS);
    lifecycle.fail_members(MemberFault::VolumeLost, &["b"]);
    for name in MAIN_AND_EVENTS {
        let without_marker = StoreControlState {
            has_spec: true,
            ..StoreControlState::default()
        };
        let store = Ok((StoreAddress::default(), without_marker));
        let mut status = lifecycle.status();
        add_store_risks(&mut status, &[(etcd_cluster(CLUSTER, name), store)].into());
        let first = &status.etcd_clusters[0];
        assert_eq!(
            (first.etcd_cluster.as_str(), first.need),
            (*name, Need::CorrectStore)
        );
        assert_eq!(offered_member(&first.next_steps[0].what), None);
    }
}

#[test]
fn slow_manual_restore_is_allowed_after_any_replacement_step() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::DatabaseDamaged, &["b"]);
    let request = replacement_request("b");
    let mut replacement = lifecycle.sim.plan_replacement(&request).unwrap();
    loop {
        let rollback = crate::restore::Event {
            replace: Some(true),
            allow_attached: Some(true),
            ..main_etcd_cluster().event(Mode::Plan)
        };
        assert_eq!(lifecycle.plan(rollback).unwrap().refusals, []);
        if let Some(response) = replacement.step(&mut lifecycle.sim) {
            assert_eq!(response.outcome, Outcome::Recovered);
            break;
        }
    }
}
