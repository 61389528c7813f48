//! A recovery point that is taken in the second in which kops created its volumes. EC2's times have
//! milliseconds, but the point's slot is rounded down, so the volumes are newer than the slot.

use etcd_backup_contract::backup;
use jiff::SignedDuration;

use super::*;
use crate::model::restore_marks::id::RestoreId;
use crate::recover::propose;
use crate::recover::tests::operator::settings;

fn backed_up_at_once(etcd_clusters: &'static [&'static str]) -> Life {
    let mut life = Life::new(etcd_clusters);
    life.create_cluster_of(3);
    let second = life.world.now;
    life.send_to_backup(&backup::Event::default()).unwrap();
    for volume in &mut life.world.aws.volumes {
        volume.created = second + SignedDuration::from_millis(200);
    }
    for snapshot in &mut life.world.aws.snapshots {
        snapshot.started = second + SignedDuration::from_millis(700);
    }
    life
}

#[test]
fn the_snapshot_of_a_survivor_does_not_wait_until_the_point_is_read() {
    let mut life = backed_up_at_once(ONLY_MAIN);
    life.suffer(Accident::VolumeLost, &["a", "b"]);
    let id = RestoreId::new(life.world.now, 0);
    let first = propose(&life.world.aws, &Request::default(), &settings(), &id);
    assert!(matches!(first, Proposed::Ready(_)), "{first:?}");
}

#[test]
fn a_deletion_is_not_accepted_while_events_has_its_volumes() {
    let mut life = backed_up_at_once(BOTH);
    life.delete_volumes_of("main");
    assert!(life.accept_deletion(None).is_err());
}

#[test]
fn blank_volumes_of_main_are_no_new_cluster_while_events_has_its_volumes() {
    let mut life = backed_up_at_once(BOTH);
    life.delete_volumes_of("main");
    life.wait_days(8).unwrap();
    life.update_cluster();
    assert_eq!(life.need_of("main"), Need::Restore);
}
