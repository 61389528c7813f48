//! Tests for the rules that the simulated histories do not reach.

use std::sync::Arc;

use jiff::SignedDuration;

use super::regions::CopiedPoints;
use super::replacement::DataReplacement;
use super::*;
use crate::model::ec2::ids::{Region, SnapshotId};
use crate::model::ec2::volume::Volume;
use crate::model::fixtures::{MEMBERS, main_etcd_cluster, point};
use crate::model::restore_tags::retirement::retire;
use crate::model::snapshot::SnapshotState::Completed;

pub(super) fn point_at(hour: u8) -> RecoveryPoint {
    point(&format!("2026-11-23T{hour:02}:00:00Z"), &[Completed; 3])
}

pub(super) fn with_new_volumes(point: RecoveryPoint, members: &[&str]) -> RecoveryPoint {
    members.iter().fold(point, |point, member| {
        point.with_volume(member, &format!("vol-{member}-new"))
    })
}

fn replacement(newest_first: &[RecoveryPoint]) -> Option<DataReplacement> {
    Lineage::without_volumes(newest_first, LineageSources::default()).replacement(None)
}

/// Returns the hours of the points before and after the replacement.
fn replacement_hours(newest_first: &[RecoveryPoint]) -> Option<(i8, i8)> {
    let hour = |slot: Slot| slot.time().to_zoned(jiff::tz::TimeZone::UTC).hour();
    replacement(newest_first).map(|found| (hour(found.before), hour(found.after)))
}

#[test]
fn detects_new_cluster_id_or_lower_revision() {
    let old = || point_at(1).with_etcd_state("c1", 500);
    for (now, expected) in [
        (point_at(4).with_etcd_state("c1", 500), None),
        (point_at(4).with_etcd_state("c2", 900), Some((1, 4))),
        (point_at(4).with_etcd_state("c1", 499), Some((1, 4))),
    ] {
        assert_eq!(replacement_hours(&[now.clone(), old()]), expected);
        assert_eq!(
            replacement_hours(&[now.clone(), point_at(3), point_at(2), old()]),
            expected,
            "unverified points should be ignored"
        );
        assert_eq!(
            replacement_hours(&[now.clone(), point_at(3).corrupt(), old()]),
            expected,
            "corrupt points should be ignored"
        );
        let again = point_at(5).with_etcd_state("c3", 1);
        assert_eq!(
            replacement_hours(&[again, now, old()]),
            Some((if expected.is_some() { 1 } else { 4 }, 5))
        );
    }
}

#[test]
fn point_in_the_middle_of_an_undo_is_no_replacement_even_if_a_member_has_rejoined() {
    let restored = |hour, revision| {
        let mut point = with_new_volumes(point_at(hour).with_etcd_state("c1", revision), &MEMBERS);
        Arc::make_mut(&mut point.snapshots[2].volume).created_blank = true;
        point
    };
    let old = point_at(1).with_etcd_state("c1", 500);
    let points = [restored(4, 700), restored(2, 600), old];
    let mut withdrawn = Volume::for_member("a");
    withdrawn.id = points[0].snapshots[0].volume.id.clone();
    let retirement = retire(&withdrawn, None, None, point_at(3).slot.time());
    withdrawn.tags.extend(retirement.unwrap().write);

    let volumes = [withdrawn];
    let lineage = Lineage::trace(&points, LineageSources::new(&volumes, &[], &[]));

    assert_eq!(lineage.replacement(Some(points[0].slot)), None);
    let best = lineage.branch(None);
    assert_eq!(best.continuity(points[0].slot), Continuity::Discarded);
    assert_eq!(best.continuity(points[2].slot), Continuity::Continues);
}

#[test]
fn volume_restore_is_not_data_replacement() {
    let old = || point_at(1).with_etcd_state("c1", 500);
    let restored = |members| with_new_volumes(point_at(2).with_etcd_state("c1", 100), members);
    assert_eq!(replacement_hours(&[restored(&MEMBERS), old()]), None);
    assert_eq!(
        replacement_hours(&[restored(&["a"]), old()]),
        Some((1, 2)),
        "different data on the old volumes of b and c should count as replaced"
    );
    assert_eq!(
        replacement_hours(&[
            point_at(3).with_etcd_state("c1", 600),
            restored(&MEMBERS),
            old()
        ]),
        None,
        "an undo should not count as replaced data"
    );
}

/// kops creates blank volumes when it finds none (`EBSVolume.Find`), and etcd-manager starts a
/// new etcd on them if the store lacks `control/etcd-cluster-created`.
#[test]
fn detects_new_etcd_on_blank_volumes() {
    let on_blank = |members: &[&str], id| {
        let mut now = with_new_volumes(point_at(2).with_etcd_state(id, 12), members);
        for snapshot in now
            .snapshots
            .iter_mut()
            .filter(|snapshot| members.contains(&snapshot.member_ref.member.as_str()))
        {
            Arc::make_mut(&mut snapshot.volume).created_blank = true;
        }
        now
    };
    let old = || point_at(1).with_etcd_state("c1", 5);
    assert_eq!(
        replacement_hours(&[on_blank(&MEMBERS, "c2"), old()]),
        Some((1, 2))
    );
    assert_eq!(
        replacement_hours(&[on_blank(&["b"], "c1"), old()]),
        None,
        "a rejoined member should not count as replaced data"
    );
}

#[test]
fn single_member_change_is_not_replacement() {
    let old = || point_at(1).with_etcd_state("c1", 500);
    for now in [
        point_at(2)
            .with_etcd_state("c1", 600)
            .with_position("b", 7, 7),
        point_at(2)
            .with_etcd_state("c1", 600)
            .with_other_cluster_id("b"),
    ] {
        assert_eq!(replacement_hours(&[now, old()]), None);
    }
    assert_eq!(
        replacement_hours(&[point_at(2).with_position("b", 7, 7), old()]),
        None,
        "one verified member of three should not be enough"
    );
    assert_eq!(
        replacement_hours(&[
            point_at(2)
                .with_position("b", 7, 7)
                .with_position("c", 7, 7),
            old()
        ]),
        Some((1, 2)),
        "a verified quorum should be enough"
    );
}

/// A retry of the 02:00 backup created its snapshots after those of a manual backup at 02:01.
#[test]
fn members_are_compared_by_snapshot_start_time() {
    let mut late = point_at(2).with_etcd_state("c1", 510);
    late.snapshots
        .iter_mut()
        .for_each(|snapshot| snapshot.started += SignedDuration::from_mins(2));
    let manual = point("2026-11-23T02:01:00Z", &[Completed; 3]).with_etcd_state("c1", 505);
    assert_eq!(replacement_hours(&[manual, late]), None);
}

#[test]
fn unknown_values_are_not_compared() {
    let without_key = |key: &str, point: RecoveryPoint| {
        let mut point = point;
        for verified in point
            .snapshots
            .iter_mut()
            .filter_map(|snapshot| snapshot.verified.as_mut())
        {
            let words = verified.split(' ').filter(|pair| !pair.starts_with(key));
            *verified = words.collect::<Vec<_>>().join(" ").into();
        }
        point
    };
    let old = || point_at(1).with_etcd_state("c1", 500);
    assert_eq!(
        replacement_hours(&[
            without_key("cluster=", point_at(2).with_etcd_state("c2", 600)),
            old()
        ]),
        None
    );
    assert_eq!(
        replacement_hours(&[
            without_key("revision=", point_at(2).with_etcd_state("c1", 100)),
            old()
        ]),
        None
    );
}

#[test]
fn notification_describes_change_and_rollback() {
    let points = [
        point_at(4).with_etcd_state("c2", 12),
        point_at(1).with_etcd_state("c1", 500),
    ];
    let notification = replacement(&points)
        .unwrap()
        .notification(&main_etcd_cluster());
    assert_eq!(
        (notification.last_before, notification.recovery_point),
        (point_at(1).slot.time(), point_at(4).slot.time())
    );
    for expected in [
        "the data of main of k8s.example.com was replaced",
        "between 2026-11-23 01:00 UTC and 2026-11-23 04:00 UTC,",
        ": cluster id c2 instead of c1, revision 12 instead of 500.",
        r#"{"mode": "plan", "cluster": "k8s.example.com"}"#,
    ] {
        assert!(
            notification.message.contains(expected),
            "{:?}",
            notification.message
        );
    }
}

#[test]
fn warning_lasts_30_days_or_until_restore() {
    let warns = |newest: &str, members: &[&str]| {
        let newest = with_new_volumes(
            point(newest, &[Completed; 3]).with_etcd_state("c2", 90),
            members,
        );
        let points = [
            newest.clone(),
            point_at(4).with_etcd_state("c2", 12),
            point_at(1).with_etcd_state("c1", 500),
        ];
        let lineage = Lineage::without_volumes(&points, LineageSources::default());
        assert_eq!(
            lineage.replacement(Some(points[2].slot)),
            None,
            "the point with the old data should have no warning"
        );
        lineage.replacement(Some(newest.slot)).is_some()
    };
    assert!(warns("2026-12-23T03:00:00Z", &[]));
    assert!(!warns("2026-12-23T04:00:00Z", &[]));
    assert!(!warns("2026-11-24T04:00:00Z", &MEMBERS));
}

/// Returns a point of new volumes that were restored from this snapshot.
pub(super) fn restored_from(source: &str, point: RecoveryPoint) -> RecoveryPoint {
    let mut point = with_new_volumes(point, &MEMBERS);
    for snapshot in &mut point.snapshots {
        Arc::make_mut(&mut snapshot.volume).source = SnapshotId::parse(source).ok();
    }
    point
}

#[test]
fn restore_from_unknown_point_is_wiped_only_with_new_id_and_lower_revision() {
    let old = || point_at(1).with_etcd_state("c1", 500);
    for (id, revision, expected) in [("c1", 5, None), ("c2", 900, None), ("c2", 5, Some((1, 2)))] {
        let new = || point_at(2).with_etcd_state(id, revision);
        // Points from before 0.11 name no source.
        for restored in [
            restored_from("snap-pruned", new()),
            with_new_volumes(new(), &MEMBERS),
        ] {
            assert_eq!(replacement_hours(&[restored, old()]), expected);
        }
    }
}

#[test]
fn failover_to_another_cluster_id_is_not_replacement() {
    let points = [
        restored_from("snap-copy", point_at(2).with_etcd_state("c2", 5)),
        point_at(1).with_etcd_state("c1", 500),
    ];
    let mut copy = point_at(0).with_etcd_state("c2", 4);
    copy.snapshots[0].id = SnapshotId::parse("snap-copy").unwrap();
    let copies = [CopiedPoints {
        region: Region::parse("eu-west-1").unwrap(),
        points: vec![copy],
    }];
    let in_standby = LineageSources::new(&[], &[], &copies);
    assert_eq!(Lineage::trace(&points, in_standby).replacement(None), None);
}

#[test]
fn members_restored_beside_a_survivor_share_its_fate() {
    let old = || point_at(1).with_etcd_state("c1", 500);
    let behind = with_new_volumes(point_at(2).with_etcd_state("c1", 5), &["b", "c"]);
    let joining = behind.clone().with_position("a", 500, 500);
    assert_eq!(replacement_hours(&[joining, old()]), None);
    assert_eq!(replacement_hours(&[behind, old()]), Some((1, 2)));
}
