//! Which members count as lost, and the volumes that they get.

use jiff::SignedDuration;

use super::*;
use crate::model::ec2::ids::EtcdCluster;
use crate::model::ec2::status_checks::VolumeFault;
use crate::model::snapshot::SnapshotState;

#[test]
fn broken_volume_is_retired_before_it_is_replaced() {
    let faults: [fn(&mut RecoverySimulation); 7] = [
        |sim| damage_leaf_page(disk(sim, OLD_VOLUME)),
        |sim| remove_voter(sim, OLD_VOLUME),
        |sim| sim.volume(OLD_VOLUME).state = VolumeState::Error,
        |sim| disk(sim, OLD_VOLUME).verdict = Verdict::Corrupt,
        |sim| disk(sim, OLD_VOLUME).unstartable = true,
        // The file system is destroyed, so that only the backups show that etcd was on it.
        |sim| *disk(sim, OLD_VOLUME) = blank_disk(),
        |sim| {
            *disk(sim, OLD_VOLUME) = blank_disk();
            sim.back_up();
        },
    ];
    for inject in faults {
        let mut sim = healthy_cluster(THREE);
        hang(&mut sim, OLD_VOLUME);
        inject(&mut sim);
        sim.advance_seconds(60);
        let mut replacement = plan(&mut sim);
        while sim.blank_volume_requests.is_empty() {
            assert_eq!(replacement.step(&mut sim), None);
        }
        let old = sim.volume(OLD_VOLUME);
        assert!(old.is_retired() && tags::etcd_tags(&old.tags).next().is_none());
        assert_recovers(&mut sim, replacement);
        assert_eq!(terminated_nodes(&sim), [OLD_NODE]);
    }
}

#[test]
fn blank_volume_has_the_old_zone_settings_key_and_tags() {
    for is_deleted in [false, true] {
        let mut sim = healthy_cluster(THREE);
        let old = sim.volume(OLD_VOLUME);
        (old.size_gib, old.iops, old.throughput) = (50, Some(6000), Some(250));
        old.kms_key = Some("arn:aws:kms:eu-central-1:111122223333:key/etcd".to_owned());
        // The simulated backups do not record custom tags.
        if !is_deleted {
            old.tags.insert("team".to_owned(), "platform".to_owned());
        }
        let expected = old.clone().with_id(NEW_VOLUME);
        sim.back_up();
        disk(&mut sim, OLD_VOLUME).verdict = Verdict::Corrupt;
        if is_deleted {
            sim.lose_volumes("main", &["b"]);
        }
        assert_replaced(&mut sim);
        let new = sim.volume(NEW_VOLUME);
        assert_eq!(new.to_recorded(), expected.to_recorded());
        assert_eq!(new.tags, expected.tags);
    }
}

#[test]
fn etcd_cluster_field_narrows_the_replacement() {
    let mut sim = lost_member(THREE);
    sim.lose_volumes("events", &["b"]);
    let mut only_main = request();
    only_main
        .etcd_clusters
        .insert(EtcdCluster::parse("main").unwrap());
    let replacement = sim.plan_replacement(&only_main).unwrap();
    assert_recovers(&mut sim, replacement);
    assert_eq!(sim.blank_volume_requests.len(), 1);
}

#[test]
fn impaired_volume_with_intact_data_is_not_lost() {
    let mut sim = healthy_cluster(THREE);
    hang(&mut sim, OLD_VOLUME);
    sim.advance_seconds(60);
    sim.aws
        .status_checks
        .volumes
        .insert(volume_id(OLD_VOLUME), VolumeFault::Stalled);
    assert_refused(sim, RefusalKind::NothingLost);
}

#[test]
fn corrupt_volume_with_advancing_wal_is_not_lost() {
    let mut sim = damaged_member();
    etcds(&mut sim).latent_damage.insert(volume_id(OLD_VOLUME));
    assert_refused(sim, RefusalKind::NothingLost);
}

#[test]
fn untagged_volume_is_not_lost() {
    let mut sim = healthy_cluster(THREE);
    sim.volume(OLD_VOLUME).tags.clear();
    assert_refused(sim, RefusalKind::NothingLost);
}

#[test]
fn new_member_is_not_lost_even_without_its_etcd_tag() {
    let mut sim = lost_member(THREE);
    assert_replaced(&mut sim);
    sim.volume(NEW_VOLUME).tags.remove("k8s.io/etcd/main");
    assert_refused(sim, RefusalKind::NothingLost);
}

#[test]
fn corrupt_volume_is_lost_only_after_30_minutes_attached() {
    let mut sim = damaged_member();
    sim.volume(OLD_VOLUME).attached_since = Some(sim.now - SignedDuration::from_mins(29));
    assert_refused(sim.clone(), RefusalKind::NothingLost);
    sim.advance_minutes(1);
    assert_replaced(&mut sim);
}

#[test]
fn member_whose_snapshots_fail_is_refused() {
    let mut sim = damaged_member();
    let backups = sim.aws.snapshots.len();
    sim.inspect_members(&request()).unwrap();
    for snapshot in &mut sim.aws.snapshots[backups..] {
        if snapshot.volume.as_str() == OLD_VOLUME {
            snapshot.state = SnapshotState::Error;
        }
    }
    assert_refused(sim, RefusalKind::SnapshotNotCompleted);
}

#[test]
fn member_with_two_volumes_is_refused() {
    let mut sim = damaged_member();
    add_kops_volume(&mut sim);
    assert_refused(sim, RefusalKind::MemberNotReplaceable);
}

#[test]
fn missing_volume_without_backup_is_refused() {
    let mut sim = lost_member(THREE);
    sim.aws.snapshots.clear();
    assert_refused(sim, RefusalKind::MemberNotReplaceable);
}

#[test]
fn blank_volume_from_kops_is_used() {
    let mut sim = lost_member(THREE);
    let earlier_plan = plan(&mut sim);
    add_kops_volume(&mut sim);
    for replacement in [earlier_plan, plan(&mut sim)] {
        let mut sim = sim.clone();
        assert_recovers(&mut sim, replacement);
        assert!(sim.blank_volume_requests.is_empty());
        assert_eq!(terminated_nodes(&sim), [OLD_NODE]);
    }
}

#[test]
fn blank_or_joining_volume_is_never_retired() {
    for (minutes_attached, layout) in [(60, None), (5, Some(Layout::EtcdManager))] {
        let mut sim = lost_member(THREE);
        etcds(&mut sim).keeps_old_ids = true;
        sim.fail_to_attach.clear();
        add_kops_volume(&mut sim);
        disk(&mut sim, KOPS_VOLUME).layout = layout;
        sim.advance_minutes(minutes_attached);
        let replacement = plan(&mut sim);
        assert_stops_without_changes(&mut sim, replacement);
    }
}

#[test]
fn member_in_another_etcd_is_lost_only_if_its_peers_have_its_earlier_one() {
    let mut sim = healthy_cluster(THREE);
    hang(&mut sim, OLD_VOLUME);
    let mut emptied_peers = sim.clone();
    disk(&mut sim, OLD_VOLUME).cluster_id = Some(EtcdId(99));
    assert_replaced(&mut sim);

    for peer in ["vol-old-main-a", "vol-old-main-c"] {
        disk(&mut emptied_peers, peer).cluster_id = Some(EtcdId(99));
    }
    remove_voter(&mut emptied_peers, OLD_VOLUME);
    assert_refused(emptied_peers, RefusalKind::MemberNotReplaceable);
}

#[test]
fn unstartable_member_of_idle_etcd_cluster_is_lost() {
    let mut sim = healthy_cluster(THREE);
    for member in THREE {
        hang(&mut sim, &format!("vol-old-events-{member}"));
    }
    disk(&mut sim, "vol-old-events-b").unstartable = true;
    let volumes = plan(&mut sim).shown.replacement.unwrap().volumes;
    assert_eq!(volumes[0].old_volume.as_deref(), Some("vol-old-events-b"));
}

#[test]
fn new_volume_that_is_wiped_before_any_backup_is_retired() {
    let mut sim = lost_member(THREE);
    assert_replaced(&mut sim);
    hang(&mut sim, NEW_VOLUME);
    *disk(&mut sim, NEW_VOLUME) = blank_disk();
    sim.advance_minutes(30);
    assert_replaced(&mut sim);
    assert!(sim.volume(NEW_VOLUME).is_retired());
}
