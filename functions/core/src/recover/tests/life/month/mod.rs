//! Tests the emails that the stack's alarms send over a simulated month.

mod cloudwatch;
mod several_clusters;
mod stack;
mod standby;

use std::collections::BTreeMap;

use etcd_backup_contract::point::Verdict;

use self::stack::{SimulatedStack, StackFault};
use super::events::MemberFault;
use crate::recover::LaunchCapability;

const HOURS_PER_MONTH: i64 = 30 * 24;

/// A stack in which each scheduled function has run.
fn running_stack(slot: &'static str, verify: &'static str) -> SimulatedStack {
    let mut stack = SimulatedStack::new(slot, verify);
    stack.run_hours(24);
    stack
}

fn emails_within(hours: i64, stack: &mut SimulatedStack) -> BTreeMap<String, usize> {
    let start = stack.now();
    stack.run_hours(hours);
    stack.emails(start, start)
}

#[track_caller]
fn assert_fires(alarm: &str, hours: i64, mut stack: SimulatedStack) {
    let start = stack.now();
    stack.run_hours(hours);
    assert!(
        stack.has_fired_since(alarm, start),
        "{alarm} is not in {:?}",
        stack.emails(start, start)
    );
}

#[test]
fn slow_healthy_stack_sends_no_email() {
    for (slot, verify) in [
        ("1h", "3h"),
        ("1h", "all"),
        ("1h", "daily"),
        ("1h", "off"),
        ("24h", "3h"),
        ("24h", "all"),
        ("24h", "off"),
    ] {
        let mut stack = SimulatedStack::new(slot, verify);
        let created = stack.now();
        stack.run_hours(stack.period.length().as_hours().max(2));
        let backed_up = stack.now();
        stack.run_hours(HOURS_PER_MONTH / 2);
        for member in ["a", "b", "c"] {
            stack.first().lifecycle.replace_node(member);
            stack.first().lifecycle.settle();
        }
        stack.run_hours(HOURS_PER_MONTH / 2);
        assert_eq!(
            stack.emails(created, backed_up),
            [].into(),
            "{slot}, {verify}"
        );
        // Also check that no alarm is still firing, because an alarm stuck in the ALARM state would
        // have sent no email either.
        assert_eq!(emails_within(1, &mut stack), [].into(), "{slot}, {verify}");
    }
}

#[test]
fn slow_each_stack_fault_sends_email() {
    let healthy = running_stack("1h", "all");
    for (fault, alarm, hours) in [
        (StackFault::BackupNeverRuns, "recovery-point-too-old", 4),
        (StackFault::VerifyNeverRuns, "verified-point-too-old", 10),
        (StackFault::ExportNeverRuns, "store-backup-too-old", 5),
        (StackFault::QuorumCheckDenied, "quorum-check-silent", 2),
        (StackFault::DeletionsDenied, "prune-backlog", 6),
        (StackFault::DailyChecksCrash, "restore-failed", 24),
        (StackFault::DailyChecksCrash, "recover-check-failed", 24),
    ] {
        let mut stack = healthy.clone();
        stack.first().faults.insert(fault);
        assert_fires(alarm, hours, stack);
    }
}

#[test]
fn slow_each_cluster_fault_sends_email_despite_abandoned_restore() {
    use MemberFault::*;

    for (slot, hours) in [("1h", 9), ("24h", 5 * 24)] {
        let mut healthy = running_stack(slot, "3h");
        healthy.run_hours(48);
        healthy.first().lifecycle.abandon_restore("main");
        for (fault, minority_alarm, majority_alarm) in [
            (VolumeLost, "members-missing", "quorum-lost"),
            (DatabaseDamaged, "members-not-working", "quorum-lost"),
            (WalDamaged, "snapshot-corrupt", "quorum-lost"),
            (EtcdStops, "members-stalled", "members-not-working"),
            (GroupScaledToZero, "members-stalled", "members-not-working"),
            (GroupDeleted, "members-stalled", "members-not-working"),
            (NodeFailsToAttach, "members-stalled", "members-not-working"),
            (NodeStopped, "members-stalled", "members-not-working"),
            (
                NodeHangsOnShutdown,
                "members-stalled",
                "members-not-working",
            ),
        ] {
            let mut stack = healthy.clone();
            stack.first().lifecycle.inject_fault(fault, "main", "a");
            assert_fires(minority_alarm, hours, stack.clone());
            stack.first().lifecycle.inject_fault(fault, "main", "b");
            assert_fires(majority_alarm, hours, stack);
        }
        assert_fires("not-ready", 31, healthy.clone());
        healthy.first().lifecycle.wipe_data("main");
        assert_fires("data-replaced", hours, healthy);
    }
}

#[test]
fn slow_fault_detected_daily_sends_one_email() {
    let mut stack = running_stack("1h", "daily");
    stack.first().faults.insert(StackFault::StoreBackupsUnsound);
    // Only the `recover` readiness check detects this.
    for launch in stack.first().lifecycle.sim.aws.launches.values_mut() {
        *launch = LaunchCapability::TemplateMissing;
    }
    let once = ["not-ready", "store-backup-unsound"].map(|alarm| (alarm.to_owned(), 1));
    assert_eq!(emails_within(HOURS_PER_MONTH, &mut stack), once.into());
}

#[test]
fn slow_unsupported_snapshots_send_only_one_email() {
    let mut stack = running_stack("1h", "daily");
    for disk in stack.first().lifecycle.sim.disks.values_mut() {
        disk.verdict = Verdict::Unsupported;
    }
    assert_eq!(emails_within(7 * 24, &mut stack)["snapshot-unsupported"], 1);
}
