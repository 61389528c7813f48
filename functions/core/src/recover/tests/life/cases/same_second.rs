//! A recovery point that is taken in the second in which kops created its volumes. EC2's times have
//! milliseconds, but the point's slot is rounded down, so the volumes are newer than the slot.

use etcd_backup_contract::backup;
use jiff::SignedDuration;

use super::*;
use crate::model::restore_tags::id::RestoreId;
use crate::recover::propose;
use crate::recover::tests::operator::settings;

fn backed_up_immediately(etcd_clusters: &'static [&'static str]) -> ClusterLifecycle {
    let mut lifecycle = ClusterLifecycle::new(etcd_clusters);
    lifecycle.create_cluster_with_size(3);
    let second = lifecycle.sim.now;
    lifecycle.invoke_backup(&backup::Event::default()).unwrap();
    for volume in &mut lifecycle.sim.aws.volumes {
        volume.created = second + SignedDuration::from_millis(200);
    }
    for snapshot in &mut lifecycle.sim.aws.snapshots {
        snapshot.started = second + SignedDuration::from_millis(700);
    }
    lifecycle
}

#[test]
fn slow_survivor_snapshot_starts_before_point_is_read() {
    let mut lifecycle = backed_up_immediately(ONLY_MAIN);
    lifecycle.fail_members(MemberFault::VolumeLost, &["a", "b"]);
    let id = RestoreId::new(lifecycle.sim.now, 0);
    let first = propose(
        &lifecycle.sim.aws,
        &RecoveryRequest::default(),
        &settings(),
        &id,
    );
    assert!(matches!(first, ProposalOutcome::Ready(_)), "{first:?}");
}

#[test]
fn slow_accept_deletion_refused_while_events_has_volumes() {
    let mut lifecycle = backed_up_immediately(MAIN_AND_EVENTS);
    lifecycle.delete_volumes("main");
    assert!(lifecycle.accept_deletion(None).is_err());
}

#[test]
fn slow_blank_main_needs_restore_while_events_has_volumes() {
    let mut lifecycle = backed_up_immediately(MAIN_AND_EVENTS);
    lifecycle.delete_volumes("main");
    lifecycle.wait_days(8).unwrap();
    lifecycle.update_cluster();
    assert_eq!(lifecycle.required_action("main"), Need::Restore);
}
