//! Tests the emails of a stack that covers several clusters.

use std::collections::BTreeSet;

use etcd_backup_contract::alarm::Alarm;
use etcd_backup_contract::point::Verdict;
use etcd_backup_contract::status::Need;

use super::cloudwatch::{DAY, HOUR};
use super::stack::{SimulatedCluster, SimulatedStack, StackFault};
use super::standby::Standby;
use super::{HOURS_PER_MONTH, assert_fires, emails_within};
use crate::model::ec2::patterns::ClusterPatterns;
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::tags;
use crate::model::recovery::record::GroupSize;
use crate::recover::tests::life::events::MemberFault;
use crate::recover::tests::simulation::CLUSTER;

const SECOND: &str = "second.example.com";
const THIRD: &str = "third.example.com";
const MINUTE: i64 = 60;

/// The alarms that can still hide a second cluster, as listed in docs/reference/monitoring.md.
const HIDING_ALARMS: [Alarm; 2] = [Alarm::NotReady, Alarm::SnapshotUnsupported];

type Fault = fn(&mut SimulatedCluster);

fn fail_members(cluster: &mut SimulatedCluster, fault: MemberFault, members: &[&str]) {
    for member in members {
        cluster.lifecycle.inject_fault(fault, "main", member);
    }
}

fn stop_nodes(cluster: &mut SimulatedCluster) {
    fail_members(cluster, MemberFault::GroupScaledToZero, &["a", "b", "c"]);
}

/// Returns a lasting fault of one cluster that raises this alarm of the default stack.
fn lasting_fault(alarm: Alarm) -> Option<Fault> {
    Some(match alarm {
        Alarm::QuorumLost => |it| fail_members(it, MemberFault::VolumeLost, &["a", "b"]),
        Alarm::BackupFailed | Alarm::RecoveryPointTooOld => {
            |it| it.faults.extend([StackFault::SnapshotsDenied])
        }
        Alarm::VerifiedPointTooOld => |it| it.faults.extend([StackFault::VerifyNeverRuns]),
        Alarm::MembersMissing => |it| fail_members(it, MemberFault::VolumeLost, &["a"]),
        Alarm::MembersStalled => |it| fail_members(it, MemberFault::EtcdStops, &["a"]),
        Alarm::MembersNotWorking => stop_nodes,
        Alarm::PruneBacklog => |it| it.faults.extend([StackFault::DeletionsDenied]),
        Alarm::SnapshotsDoubtful => |it| {
            let mut snapshots = it.lifecycle.sim.aws.snapshots.iter_mut();
            let tags = &mut snapshots.next().unwrap().tags;
            tags.insert(tags::SNAPSHOT_MEMBER.to_owned(), "z".to_owned());
        },
        Alarm::NotReady => |it| it.lifecycle.abandon_restore("main"),
        Alarm::SnapshotCorrupt => |it| fail_members(it, MemberFault::WalDamaged, &["a"]),
        Alarm::DataReplaced => |it| it.lifecycle.wipe_data("main"),
        Alarm::SnapshotUnsupported => |it| {
            for disk in it.lifecycle.sim.disks.values_mut() {
                disk.verdict = Verdict::Unsupported;
            }
        },
        // These count clusters.
        Alarm::TwoClustersUnhealthy
        | Alarm::ThreeClustersUnhealthy
        // These are about a function or a queue. The manual says that the queue hides further failures.
        | Alarm::QuorumCheckSilent
        | Alarm::FailureQueueNotEmpty
        | Alarm::RestoreFailed
        | Alarm::RestoreInterrupted
        | Alarm::VerifyFailed
        | Alarm::NotificationFailed
        | Alarm::NotificationLost
        // The default stack lacks these. The manual says that they can hide a second cluster.
        | Alarm::CopyFailed
        | Alarm::CopyTooOld
        | Alarm::CopyMissing
        | Alarm::RecoverCheckFailed
        | Alarm::ExportFailed
        | Alarm::StoreBackupTooOld
        | Alarm::StoreBackupUnsound => return None,
    })
}

fn default_stack(clusters: &[&str]) -> SimulatedStack {
    let mut stack = SimulatedStack::with_clusters("1h", "all", clusters).with_default_alarms();
    stack.run_hours(8);
    stack
}

/// Runs the stack until the alarm sends an email, and returns the time of that.
fn run_until_email(stack: &mut SimulatedStack, alarm: Alarm) -> i64 {
    let start = stack.now();
    while !stack.has_fired_since(alarm.name(), start) {
        assert!(stack.now() - start < 2 * DAY, "{alarm} does not fire");
        stack.run_hours(1);
    }
    let mut emails = stack.timed_emails(start).into_iter();
    emails.find(|(_, name)| *name == alarm.name()).unwrap().0
}

fn run_until(stack: &mut SimulatedStack, time: i64) {
    while stack.now() < time {
        stack.run_hours(1);
    }
}

/// Returns the clusters that the overview says need attention, or the table of warnings names.
fn named_on_dashboard(stack: &SimulatedStack) -> BTreeSet<&str> {
    let is_named = |cluster: &&SimulatedCluster| {
        let status = cluster.lifecycle.status();
        let mut needs = status.etcd_clusters.iter().map(|it| it.need);
        needs.any(Need::requires_action) || stack.unhealthy.contains(cluster.name().as_str())
    };
    let named = stack.clusters.iter().filter(is_named);
    named.map(|cluster| cluster.name().as_str()).collect()
}

#[test]
fn slow_firing_alarm_does_not_hide_second_cluster() {
    let healthy = default_stack(&[CLUSTER, SECOND]);
    let created = healthy.now();
    let mut hiding = Vec::new();
    for &alarm in Alarm::ALL {
        let Some(fault) = lasting_fault(alarm) else {
            continue;
        };
        let mut only_first = healthy.clone();
        fault(only_first.first());
        run_until_email(&mut only_first, alarm);

        let mut only_second = healthy.clone();
        run_until(&mut only_second, only_first.now());
        fault(&mut only_second.clusters[1]);
        let own_email = run_until_email(&mut only_second, alarm);
        let deadline = own_email + 2 * HOUR;

        let mut both = only_first.clone();
        fault(&mut both.clusters[1]);
        run_until(&mut both, deadline);
        run_until(&mut only_first, deadline);
        let further = &both.timed_emails(created) - &only_first.timed_emails(created);
        // This alarm clears between two runs, so it sends an email for each run that fails.
        let is_repeated = alarm == Alarm::BackupFailed
            && both.has_fired_since(alarm.name(), own_email - 5 * MINUTE);
        if is_repeated || further.iter().any(|(time, _)| *time <= deadline) {
            assert_eq!(
                named_on_dashboard(&both),
                [CLUSTER, SECOND].into(),
                "{alarm}"
            );
        } else {
            hiding.push(alarm);
        }
    }
    assert_eq!(hiding, HIDING_ALARMS);
}

#[test]
fn slow_each_further_cluster_sends_one_email_in_a_week() {
    let mut stack = default_stack(&[CLUSTER, SECOND, THIRD]);
    stop_nodes(stack.first());
    run_until_email(&mut stack, Alarm::MembersNotWorking);
    let created = stack.now();

    let alarms = [Alarm::TwoClustersUnhealthy, Alarm::ThreeClustersUnhealthy];
    for (index, (alarm, hours)) in alarms.into_iter().zip([7 * 24, 24]).enumerate() {
        let start = stack.now() + MINUTE;
        stop_nodes(&mut stack.clusters[index + 1]);
        stack.run_hours(hours);
        assert_eq!(
            stack.emails(created, start),
            [(alarm.to_string(), 1)].into()
        );
    }
}

#[test]
fn slow_new_stack_does_not_count_its_old_clusters() {
    for (slot, verify) in [("1h", "all"), ("1h", "3h"), ("1h", "daily"), ("24h", "3h")] {
        let mut stack = SimulatedStack::with_clusters(slot, verify, &[CLUSTER, SECOND]);
        let created = stack.now();
        stack.run_hours(2 * 24 + 1);
        let alarm = Alarm::TwoClustersUnhealthy.name();
        assert!(!stack.has_fired_since(alarm, created), "{slot}, {verify}");
    }
}

const PARKED: &str = "dev.example.com";
const NIGHTLY: &str = "ci-1.example.com";

fn shared_account() -> ClusterSet {
    ClusterSet::ALL
        .with_parked(ClusterPatterns::parse("dev.*").unwrap())
        .with_excluded(ClusterPatterns::parse_exclusions("ci-*").unwrap())
}

/// Starts the members' nodes one after another, and the last a minute before `backup_time`.
fn start_nodes(cluster: &mut SimulatedCluster, backup_time: i64, minutes_apart: i64) {
    for (member, before) in [("a", 2), ("b", 2), ("c", 0)] {
        let time = backup_time - (1 + before * minutes_apart) * MINUTE;
        while cluster.lifecycle.sim.now.as_second() < time {
            let now = cluster.lifecycle.sim.now.as_second();
            cluster.advance_to(time.min(now + MINUTE));
        }
        cluster.lifecycle.sim.group(member).size = GroupSize { min: 1, desired: 1 };
        cluster.lifecycle.sim.advance_seconds(0);
    }
}

/// Stops one node at once, and the others ten minutes later, after they have written more.
fn park(cluster: &mut SimulatedCluster) {
    let sim = &mut cluster.lifecycle.sim;
    sim.group("c").size = GroupSize::ZERO;
    sim.advance_minutes(10);
    sim.stop_all_nodes();
}

/// kops creates the volumes minutes before etcd starts on them.
fn create_before_backup(stack: &mut SimulatedStack, name: &str) {
    let backup_time = (stack.now() / HOUR + 1) * HOUR;
    let cluster = stack.add_cluster(name);
    cluster.advance_to(backup_time - 2 * MINUTE);
    cluster.lifecycle.sim.members = vec!["a", "b", "c"];
    cluster.lifecycle.update_cluster();
    stack.run_hours(1);
    let lifecycle = &mut stack.clusters.last_mut().unwrap().lifecycle;
    lifecycle.start_empty_etcd("main");
    lifecycle.settle();
}

#[test]
fn slow_parked_nightly_and_new_clusters_send_no_email_in_a_month() {
    let mut stack = SimulatedStack::with_clusters("1h", "all", &[CLUSTER, PARKED, NIGHTLY]);
    stack.scope.clusters = shared_account();
    stack.run_hours(2);
    let start = stack.now();
    let mut standby = Standby::new("6h");
    standby.regions.clusters = shared_account();

    for hour in 0..HOURS_PER_MONTH {
        let next_backup = (stack.now() / HOUR + 1) * HOUR;
        let day = next_backup / DAY;
        let is_weekend = day % 7 < 2;
        match next_backup % DAY / HOUR {
            2 => stack.clusters[2].lifecycle.create_cluster_with_size(3),
            5 => stack.clusters[2].lifecycle.delete_cluster(),
            7 if !is_weekend => start_nodes(&mut stack.clusters[1], next_backup, day % 4),
            19 => park(&mut stack.clusters[1]),
            _ => {}
        }
        if hour == 10 * 24 {
            create_before_backup(&mut stack, SECOND);
        } else {
            stack.run_hours(1);
        }
        standby.regions.mirror(stack.volumes(), stack.snapshots());
        standby.run_hour_from(stack.first().lifecycle.sim.now);
    }

    assert_eq!(stack.emails(start, start), [].into());
    assert_eq!(
        standby.alarms_since(start + 2 * HOUR),
        [""; 0],
        "{:#?}",
        standby.log.first()
    );
    let copies = standby.regions.statuses();
    for cluster in &stack.clusters {
        let (name, sim) = (cluster.name().as_str(), &cluster.lifecycle.sim);
        let newest = sim.aws.snapshots.iter().map(|it| it.started).max();
        let is_backed_up = newest.is_some_and(|it| stack.now() - it.as_second() < HOUR);
        let is_copied = copies.iter().any(|it| it.cluster == name && !it.stale);
        assert_eq!([is_backed_up, is_copied], [name != NIGHTLY; 2], "{name}");
    }
}

#[test]
fn slow_parking_excuses_only_stopped_nodes_of_listed_clusters() {
    let mut running = SimulatedStack::new("1h", "all");
    running.scope.clusters = shared_account();
    running.run_hours(24);
    let mut stopped = running.clone();
    stop_nodes(stopped.first());
    assert_fires("members-not-working", 4, stopped.clone());
    assert_fires("store-backup-too-old", 6, stopped);

    let listed = ClusterPatterns::parse(CLUSTER).unwrap();
    running.scope.clusters = ClusterSet::ALL.with_parked(listed);
    // Stopped instances keep their volumes.
    for fault in [MemberFault::NodeStopped, MemberFault::GroupScaledToZero] {
        let mut parked = running.clone();
        fail_members(parked.first(), fault, &["a", "b", "c"]);
        assert_eq!(emails_within(30, &mut parked), [].into(), "{fault:?}");
    }

    stop_nodes(running.first());
    running.run_hours(3);
    let faults: [(Fault, &str); 5] = [
        (
            lasting_fault(Alarm::MembersMissing).unwrap(),
            "members-missing",
        ),
        (lasting_fault(Alarm::QuorumLost).unwrap(), "quorum-lost"),
        (
            lasting_fault(Alarm::SnapshotCorrupt).unwrap(),
            "members-not-working",
        ),
        (
            lasting_fault(Alarm::NotReady).unwrap(),
            "members-not-working",
        ),
        (
            |it| {
                it.lifecycle.replace_all_volumes("main");
                stop_nodes(it);
            },
            "members-not-working",
        ),
    ];
    for (fault, alarm) in faults {
        let mut parked = running.clone();
        fault(parked.first());
        assert_fires(alarm, 10, parked);
    }
}
