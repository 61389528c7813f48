//! A second fault during or just after the replacement of member b.

use etcd_backup_contract::verify::Event as VerifyEvent;

use super::replacement::offered_member;
use super::*;
use crate::recover::tests::life::damage_leaf_page;
use crate::recover::tests::life::invariants::LifecycleResult;
use crate::recover::tests::life::remediation::replacement_request;
use crate::recover::tests::simulation::CLUSTER;
use crate::recover::tests::simulation::replacement::SimulatedReplacement;

/// Returns the state at the start of each phase, and once the member has joined unnoticed.
fn phases(mut lifecycle: ClusterLifecycle) -> Vec<(ClusterLifecycle, SimulatedReplacement)> {
    lifecycle.uses_replace_member = true;
    let mut replacement = lifecycle
        .sim
        .plan_replacement(&replacement_request("b"))
        .unwrap();
    let mut states = Vec::new();
    let mut previous = None;
    loop {
        replacement.next_action(&mut lifecycle.sim);
        let progress = (
            replacement.run.job.phase(),
            lifecycle.is_member_working("main", "b"),
        );
        if previous.replace(progress) != Some(progress) {
            states.push((lifecycle.clone(), replacement.clone()));
        }
        if replacement.step(&mut lifecycle.sim).is_some() {
            return states;
        }
    }
}

impl ClusterLifecycle {
    /// Lets the run end, and follows its advice and then that of `status`.
    fn finish_and_repair(&mut self, mut replacement: SimulatedReplacement) -> LifecycleResult {
        let response = replacement.finish(&mut self.sim);
        let acknowledged = self.etcds().last_writes["main"];
        let is_down = !self.has_quorum("main");
        if is_down && response.outage().is_none() {
            return Err(format!(
                "the result must report the outage: {:?}",
                response.stopped
            ));
        }
        if let Some(remedy) = self.follow_replacement_result("main", "b", response)? {
            self.follow(&remedy)?;
        }
        if is_down && !self.has_quorum("main") {
            return Err("the result's steps must end the outage".to_owned());
        }
        self.settle();
        self.repair_and_check()?;
        if !self
            .etcds()
            .log_contains(self.etcds().last_writes["main"], acknowledged)
        {
            return Err("every acknowledged write must survive".to_owned());
        }
        Ok(())
    }

    fn with_replaced_member() -> Self {
        let mut lifecycle = Self::with_members(3, ONLY_MAIN);
        lifecycle.fail_members(MemberFault::VolumeLost, &["b"]);
        assert!(
            lifecycle
                .sim
                .replace_member(&replacement_request("b"))
                .is_success()
        );
        lifecycle
    }
}

fn assert_survives_any_second_fault(lifecycle: ClusterLifecycle) {
    use MemberFault::{DatabaseDamaged, RemovedFromEtcd, VolumeLost};

    let mut failures = Vec::new();
    for (before, replacement) in phases(lifecycle) {
        for fault in [VolumeLost, DatabaseDamaged, RemovedFromEtcd] {
            for member in ["a", "b", "c"] {
                for has_backup in [false, true] {
                    let mut lifecycle = before.clone();
                    if has_backup {
                        lifecycle.create_verified_point().unwrap();
                    }
                    lifecycle.inject_fault(fault, "main", member);
                    lifecycle.sim.advance_seconds(0);
                    if let Err(violation) = lifecycle.finish_and_repair(replacement.clone()) {
                        let phase = replacement.run.job.phase();
                        let log = lifecycle.event_log.join("\n");
                        let case = format!("{fault:?} of {member} in {phase:?}");
                        failures.push(format!("{case}, backup {has_backup}: {violation}\n{log}"));
                    }
                }
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

#[test]
fn slow_advice_repairs_any_second_fault_while_damaged_member_is_replaced() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::DatabaseDamaged, &["b"]);
    assert_survives_any_second_fault(lifecycle);
}

#[test]
fn slow_advice_repairs_any_second_fault_while_old_id_blocks_lost_member() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.etcds_mut().keeps_old_ids = true;
    lifecycle.sim.rejects_spent_tokens = true;
    lifecycle.fail_members(MemberFault::VolumeLost, &["b"]);
    assert_survives_any_second_fault(lifecycle);
}

#[test]
fn slow_only_remaining_voter_has_quorum() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.fail_members(MemberFault::DatabaseDamaged, &["b"]);
    lifecycle.fail_members(MemberFault::RemovedFromEtcd, &["a"]);
    for _ in 0..2 {
        lifecycle.sim.advance_minutes(60);
        lifecycle.create_verified_point().unwrap();
    }
    assert!(lifecycle.has_quorum("main"));
    assert_eq!(lifecycle.required_action("main"), Need::Repair);
    assert_eq!(offered_member(&lifecycle.status_advice()), None);
}

#[test]
fn slow_deep_verdict_outlasts_the_next_verification() {
    let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
    lifecycle.settle();
    damage_leaf_page(lifecycle.main_disk("b"));
    lifecycle.create_manual_backup();
    let deep = VerifyEvent {
        cluster: Some(CLUSTER.to_owned()),
        etcd_cluster: Some("main".to_owned()),
        deep: Some(true),
        ..VerifyEvent::default()
    };
    lifecycle.follow(&Part::Do(Remedy::send(deep))).unwrap();
    lifecycle.create_verified_point().unwrap();
    assert_eq!(offered_member(&lifecycle.status_advice()), Some("b"));
    assert!(
        lifecycle
            .sim
            .replace_member(&replacement_request("b"))
            .is_success()
    );
}

#[test]
fn slow_blank_verdict_raises_quorum_alarm_only_if_member_had_time_to_join() {
    for (minutes_blank, is_alarm) in [(5, false), (35, true)] {
        let mut lifecycle = ClusterLifecycle::with_members(3, ONLY_MAIN);
        lifecycle.etcds_mut().keeps_old_ids = true;
        lifecycle.fail_members(MemberFault::VolumeLost, &["b"]);
        lifecycle.update_cluster();
        lifecycle.sim.advance_minutes(minutes_blank);
        lifecycle.create_verified_point().unwrap();
        lifecycle.fail_members(MemberFault::VolumeLost, &["c"]);
        assert_eq!(
            lifecycle.assessment().etcd_clusters[0]
                .health
                .raises_quorum_alarm,
            is_alarm
        );

        // This point has no quorum that the member could still join.
        lifecycle.create_verified_point().unwrap();
        assert!(
            lifecycle.assessment().etcd_clusters[0]
                .health
                .raises_quorum_alarm
        );
    }
}

#[test]
fn slow_new_member_that_is_the_only_survivor_is_recovered_without_doubt() {
    let mut lifecycle = ClusterLifecycle::with_replaced_member();
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "c"]);
    assert!(
        lifecycle.most_urgent().next_steps[0]
            .what
            .contains("member b")
    );
    let plan = lifecycle
        .sim
        .expect_proposal(&RecoveryRequest::default())
        .response;
    assert_eq!(plan.etcd_clusters[0].continued_from, ["b"]);
    assert_eq!(warning_kinds(&plan.warnings), []);
}

#[test]
fn slow_recovery_that_leaves_a_member_without_volume_offers_its_replacement() {
    let mut lifecycle = ClusterLifecycle::with_replaced_member();
    lifecycle.fail_members(MemberFault::VolumeLost, &["b", "c"]);
    let response = lifecycle.sim.recover(&RecoveryRequest::default());
    assert_eq!(
        response
            .next_steps
            .iter()
            .find_map(|step| offered_member(&step.what)),
        Some("b")
    );
    assert_eq!(offered_member(&lifecycle.status_advice()), Some("b"));
    assert!(
        lifecycle
            .sim
            .replace_member(&replacement_request("b"))
            .is_success()
    );
    assert!(lifecycle.is_fully_healthy());
}
