//! Members whose snapshots contradict the others'.

use etcd_backup_contract::advice::{Request, Text};
use etcd_backup_contract::findings::{EtcdId, Findings};
use etcd_backup_contract::restore::Event;

use super::super::functions::ALL_CLUSTERS;
use super::super::remediation::replacement_request;
use super::*;
use crate::backup::BackupRunRequest;
use crate::model::inventory::new_snapshot::BackupTrigger;
use crate::model::settings::BackupSettings;
use crate::restore::RestorePlan;
use crate::verify::{VerifyPolicy, VerifyRequest};

impl ClusterLifecycle {
    /// Takes and verifies a backup in which these members' snapshots are changed.
    fn back_up_changed(&mut self, members: &[&str], change: fn(&mut Findings)) {
        self.create_manual_backup();
        for member in members {
            let volume = self.member_volume("main", member).unwrap();
            let mut snapshots = self.sim.aws.snapshots.iter();
            let latest = snapshots
                .rfind(|snapshot| snapshot.volume == volume)
                .unwrap();
            change(self.sim.snapshot_contents.get_mut(&latest.id).unwrap());
        }
        self.verify(&VerifyRequest::Sweep, VerifyPolicy::All)
            .unwrap();
    }

    /// Lets these members form an etcd of their own on their current volumes.
    fn start_separate_etcd(&mut self, members: &[&str]) {
        for (member, disk) in members.iter().zip(self.etcds_mut().new_etcd(members)) {
            let volume = self.member_volume("main", member).unwrap();
            let first_entry = Some(1);
            let started = Findings {
                revision: Some(1),
                consistent_index: first_entry,
                wal_last_index: first_entry,
                commit: first_entry,
                wal_last_term: first_entry,
                term: first_entry,
                commit_term: first_entry,
                ..disk
            };
            self.sim.disks.insert(volume, started);
        }
    }

    fn with_diverged_member() -> Self {
        let mut life = Self::with_members(3, ONLY_MAIN);
        life.settle();
        life.back_up_changed(&["b"], |disk| {
            disk.revision = disk.revision.map(|revision| revision - 2);
        });
        life
    }

    fn need_and_alarms(&self) -> (Need, usize) {
        let metrics = self.metrics().remove(0);
        (
            self.most_urgent().need,
            metrics.not_working + metrics.stalled,
        )
    }
}

/// Changes a diverged member's snapshot, as if it had started eight writes after the others'.
fn hide_divergence(disk: &mut Findings) {
    disk.revision = disk.revision.map(|revision| revision - 2 + 8);
    for index in [
        &mut disk.consistent_index,
        &mut disk.commit,
        &mut disk.wal_last_index,
    ] {
        *index = index.map(|index| index + 8);
    }
}

fn suggested_plan(plan: &RestorePlan) -> &Event {
    match plan
        .advice
        .suggestion
        .iter()
        .flat_map(Text::requests)
        .next()
    {
        Some(Request::Restore(event)) => event,
        other => panic!("expected a plan event: {other:?}"),
    }
}

#[test]
fn slow_divergence_that_later_snapshots_hide_is_remembered_through_pruning() {
    let mut life = ClusterLifecycle::with_diverged_member();
    let finding = life.sim.aws.snapshots.last().unwrap().id.clone();
    for _ in 0..4 {
        life.sim.advance_seconds(24 * 3600);
        life.back_up_changed(&["b"], hide_divergence);
    }
    assert_eq!(life.need_and_alarms(), (Need::Repair, 1));

    let request = BackupRunRequest {
        prune: true,
        ..BackupRunRequest::new("next", BackupTrigger::Manual, ALL_CLUSTERS)
    };
    let settings = BackupSettings::from_retention("keep-last=1");
    let plan = crate::backup::plan(life.listing(), &request, &settings, life.sim.now);
    let deletions = &plan.etcd_clusters[0].prune.deletions;
    assert!(
        !deletions.is_empty()
            && deletions
                .iter()
                .all(|deletion| deletion.snapshot != finding)
    );
}

#[test]
fn slow_diverged_member_is_left_out_of_a_restore_or_inherits_the_finding() {
    let mut life = ClusterLifecycle::with_diverged_member();
    life.back_up_changed(&["b"], hide_divergence);
    life.fail_members(MemberFault::VolumeLost, &["a", "b", "c"]);
    let whole = life.plan(main_etcd_cluster().event(Mode::Plan)).unwrap();
    assert!(warning_kinds(&whole.warnings).contains(&WarningType::MembersContradict));
    assert_eq!(
        suggested_plan(&whole).members,
        Some(vec!["a".to_owned(), "c".to_owned()])
    );
    let recovery = life.expect_plan(&RecoveryRequest::default());
    assert!(warning_kinds(&recovery.warnings).contains(&WarningType::MembersContradict));

    life.apply(&whole);
    life.settle();
    assert_eq!(life.most_urgent().troubles[0].member, "b");
}

#[test]
fn slow_replacement_and_rebuild_warn_about_a_diverged_source() {
    let mut life = ClusterLifecycle::with_diverged_member();
    life.fail_members(MemberFault::VolumeLost, &["c"]);
    let replacement = life
        .sim
        .clone()
        .plan_replacement(&replacement_request("c"))
        .unwrap();
    assert!(warning_kinds(&replacement.shown.warnings).contains(&WarningType::MembersContradict));

    life.fail_members(MemberFault::VolumeLost, &["a"]);
    let rebuild = life
        .sim
        .expect_proposal(&RecoveryRequest::default())
        .response;
    assert!(warning_kinds(&rebuild.warnings).contains(&WarningType::MembersContradict));
}

/// See cluster-api-upgrade-tool#20.
#[test]
fn slow_member_that_starts_its_own_etcd_is_lost_and_can_be_replaced() {
    let mut life = ClusterLifecycle::with_members(3, ONLY_MAIN);
    life.fail_members(MemberFault::VolumeLost, &["b"]);
    life.update_cluster();
    life.start_separate_etcd(&["b"]);
    life.replace_node("b");
    life.advance_hours(4);
    let status = life.most_urgent();
    assert_eq!(status.need, Need::Rejoin);
    let plan = life.plan(main_etcd_cluster().event(Mode::Plan)).unwrap();
    assert!(!plan.lost.unwrap().may_have_joined());

    life.sim.replace_member(&replacement_request("b"));
    assert!(life.is_healthy("main") && life.has_expected_data("main"));
}

/// See kops#5580.
#[test]
fn slow_added_members_that_form_an_empty_etcd_do_not_outvote_the_old_one() {
    let mut life = ClusterLifecycle::with_members(1, ONLY_MAIN);
    life.sim.members = vec!["a", "b", "c"];
    life.update_cluster();
    life.start_separate_etcd(&["b", "c"]);
    life.settle();
    life.create_verified_point().unwrap();
    let latest = life
        .sim
        .aws
        .snapshots
        .last()
        .unwrap()
        .to_managed()
        .unwrap()
        .slot;

    let event = Event {
        recovery_point: Some(latest.to_string()),
        replace: Some(true),
        ..main_etcd_cluster().event(Mode::Plan)
    };
    let plan = life.plan(event).unwrap();
    let consistent = &plan
        .start_order
        .as_ref()
        .unwrap()
        .contradiction()
        .unwrap()
        .consistent;
    assert_eq!(
        (
            consistent.best.as_ref().unwrap().as_str(),
            consistent.quorum.len()
        ),
        ("a", 0)
    );
    let earlier = life.plan(suggested_plan(&plan).clone()).unwrap();
    assert_eq!(earlier.expected_members.len(), 1);
    assert!(warning_kinds(&life.status().warnings).contains(&WarningType::DataReplaced));
}

#[test]
fn slow_replacement_is_refused_if_an_empty_etcd_has_formed() {
    for is_backed_up in [false, true] {
        let mut life = ClusterLifecycle::with_members(3, ONLY_MAIN);
        for volume in &mut life.sim.aws.volumes {
            volume.tags.clear();
        }
        life.sim.stop_all_nodes();
        life.update_cluster();
        life.start_empty_etcd("main");
        life.settle();
        if is_backed_up {
            life.create_verified_point().unwrap();
        }
        let response = life.sim.replace_member(&replacement_request("b"));
        assert_eq!(response.refusals.len(), 1, "{response:?}");
    }
}

#[test]
fn slow_diverged_member_needs_repair_until_it_agrees_again() {
    let mut life = ClusterLifecycle::with_diverged_member();
    assert_eq!(life.need_and_alarms(), (Need::Repair, 1));
    assert_eq!(life.most_urgent().troubles[0].member, "b");

    let mut without_c = life.clone();
    without_c.fail_members(MemberFault::DatabaseDamaged, &["c"]);
    without_c.back_up_changed(&["b"], hide_divergence);
    assert_eq!(without_c.need_and_alarms(), (Need::Outage, 2));

    life.create_verified_point().unwrap();
    assert_eq!(life.need_and_alarms(), (Need::Nothing, 0));
}

#[test]
fn slow_other_contradictions_raise_no_alarm_but_are_reported_if_they_repeat() {
    let changes: [fn(&mut Findings); 2] = [
        |disk| disk.voters.as_mut().unwrap().push(EtcdId(99)),
        |disk| disk.term = Some(1),
    ];
    for change in changes {
        let mut life = ClusterLifecycle::with_members(3, ONLY_MAIN);
        life.back_up_changed(&["b"], change);
        assert_eq!(life.need_and_alarms(), (Need::Nothing, 0));
        life.back_up_changed(&["b"], change);
        assert_eq!(life.need_and_alarms(), (Need::Backup, 0));
        life.create_manual_backup();
        assert_eq!(life.need_and_alarms(), (Need::Verify, 0));
    }
}

#[test]
fn slow_empty_etcd_does_not_outvote_a_survivor() {
    let changes: [fn(&mut Findings); 2] = [
        |disk| disk.cluster_id = Some(EtcdId(99)),
        // protokube keeps the IDs.
        |disk| disk.revision = Some(1),
    ];
    for change in changes {
        let mut life = ClusterLifecycle::with_members(3, ONLY_MAIN);
        life.fail_members(MemberFault::EtcdStops, &["b"]);
        for _ in 0..3 {
            life.back_up_changed(&["a", "c"], change);
            assert_eq!(life.need_and_alarms(), (Need::Compare, 0));
        }
    }
}
