//! The rules that the exhaustive test in `restore::tests::choices` does not reach.

mod standby;

use std::sync::Arc;

use super::*;
use crate::model::ec2::ids::Member;
use crate::model::ec2::tags;
use crate::model::fixtures::{MEMBERS, etcd_cluster, main_etcd_cluster, ok_verdict_tag, point};
use crate::model::lineage::Continuity;
use crate::model::point::retention::RetentionPolicy;
use crate::model::pruning::{PruneProtections, plan_prune};
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::SnapshotState::{Completed, Pending};

fn time(text: &str) -> Timestamp {
    format!("2026-{text}:00Z").parse().expect("a time")
}

fn unverified(slot: &str) -> RecoveryPoint {
    point(&time(slot).to_string(), &[Completed; 3])
}

fn verified(slot: &str, cluster_id: &str, revision: u64) -> RecoveryPoint {
    unverified(slot).with_etcd_state(cluster_id, revision)
}

/// Moves these members' snapshots to the volumes `vol-<generation>-<member>`.
fn on_volumes(mut point: RecoveryPoint, generation: &str, members: &[&str]) -> RecoveryPoint {
    for member in members {
        point = point.with_volume(member, &format!("vol-{generation}-{member}"));
    }
    for snapshot in &mut point.snapshots {
        let volume = Arc::make_mut(&mut snapshot.volume);
        volume.created_blank = volume.id.as_str().starts_with("vol-blank");
    }
    point
}

fn volumes(generation: &str, created: &str, source: Option<&RecoveryPoint>) -> Vec<Volume> {
    let volume = |(index, member): (usize, &str)| Volume {
        created: time(created),
        snapshot: source.map(|point| point.snapshots[index].id.clone()),
        ..Volume::for_member(member)
            .with_id(&format!("vol-{generation}-{member}"))
            .with_tag(tags::ROLE_MASTER, "1")
    };
    MEMBERS.into_iter().enumerate().map(volume).collect()
}

fn catalog(oldest_first: &[RecoveryPoint], volumes: &[Volume], now: &str) -> DataCatalog {
    let points: Vec<_> = oldest_first.iter().rev().cloned().collect();
    DataCatalog::new(
        &main_etcd_cluster(),
        &points,
        &ClassifiedSnapshots::default(),
        volumes,
        time(now),
    )
}

/// Returns the recommendation, such as `11-23T10:00 ac`, followed by any point to verify.
fn best(catalog: &DataCatalog, limit: Option<&str>) -> String {
    let request = DataRequest {
        limit: limit.map(time),
        ..DataRequest::default()
    };
    let Some(best) = catalog.recommend(&request) else {
        return "none".to_owned();
    };
    let members: String = best.members.iter().map(Member::as_str).collect();
    let verify = best
        .verify
        .map(|slot| slot.time().strftime(" verify %R").to_string());
    format!(
        "{} {members}{}",
        best.entry.time.strftime("%m-%dT%R"),
        verify.unwrap_or_default()
    )
}

#[test]
fn quorum_counts_once_the_last_snapshot_has_been_pending_for_30_minutes() {
    let mut pending = verified("11-23T11:00", "c1", 200);
    (pending.snapshots[1].state, pending.snapshots[1].verified) = (Pending, None);
    let points = [verified("11-23T10:00", "c1", 100), pending];
    assert_eq!(
        best(&catalog(&points, &[], "11-23T11:29"), None),
        "11-23T10:00 abc"
    );
    assert_eq!(
        best(&catalog(&points, &[], "11-23T11:30"), None),
        "11-23T11:00 ac"
    );
}

#[test]
fn archived_point_is_named_but_not_recommended() {
    let mut archived = verified("11-23T11:00", "c1", 200);
    for snapshot in &mut archived.snapshots {
        snapshot.archived = true;
    }
    let catalog = catalog(
        &[verified("11-23T10:00", "c1", 100), archived],
        &[],
        "11-23T12:00",
    );
    assert_eq!(best(&catalog, None), "11-23T10:00 abc");
    assert!(catalog.newest_skipped(time("11-23T10:00"), None).is_some());
}

#[test]
fn data_that_a_restore_discarded_is_recommended_only_for_a_time_before_it() {
    let points = [
        verified("11-23T10:00", "c1", 100),
        verified("11-23T11:00", "c1", 200),
    ];
    let restored = volumes("new", "11-23T11:30", Some(&points[0]));
    let catalog = catalog(&points, &restored, "11-23T11:50");
    assert_eq!(best(&catalog, None), "11-23T10:00 abc");
    assert_eq!(best(&catalog, Some("11-23T11:40")), "11-23T10:00 abc");
    assert_eq!(best(&catalog, Some("11-23T11:20")), "11-23T11:00 abc");
    assert!(catalog.newest_skipped(time("11-23T10:00"), None).is_some());
}

#[test]
fn data_that_an_undo_discarded_is_recommended_only_for_a_requested_time() {
    let points = [
        on_volumes(verified("11-23T10:00", "c1", 200), "blank", &MEMBERS),
        on_volumes(verified("11-23T11:00", "c1", 100), "new", &MEMBERS),
    ];
    let catalog = catalog(
        &points,
        &volumes("blank", "01-01T00:00", None),
        "11-23T11:50",
    );
    assert_eq!(best(&catalog, None), "11-23T10:00 abc");
    assert_eq!(best(&catalog, Some("11-23T11:00")), "11-23T11:00 abc");
}

#[test]
fn recreated_cluster_starts_its_own_history() {
    let old = verified("11-01T10:00", "c1", 9000);
    let new = on_volumes(verified("11-23T11:00", "c2", 5), "blank", &MEMBERS);
    let catalog = catalog(
        &[old.clone(), new],
        &volumes("blank", "11-23T10:30", None),
        "11-23T11:50",
    );
    assert_eq!(best(&catalog, None), "11-23T11:00 abc");
    assert_eq!(best(&catalog, Some("11-10T00:00")), "11-01T10:00 abc");
    assert_eq!(catalog.earlier_cluster, Some(old.slot));
}

#[test]
fn replaced_data_continues_once_it_is_accepted_or_30_days_old() {
    let (old, new) = (
        verified("10-01T10:00", "c1", 9000),
        verified("10-01T11:00", "c2", 5),
    );
    let recommend = |points: &[RecoveryPoint]| best(&catalog(points, &[], "11-23T12:00"), None);
    for (last, expected) in [
        ("10-31T10:00", "10-01T10:00 abc"),
        ("10-31T11:00", "10-31T11:00 abc"),
    ] {
        assert_eq!(
            recommend(&[old.clone(), new.clone(), verified(last, "c2", 10_000)]),
            expected
        );
    }
    let mut accepted = new;
    accepted.snapshots[0].data_accepted = true;
    assert_eq!(recommend(&[old, accepted]), "10-01T11:00 abc");
}

#[test]
fn empty_etcd_with_the_old_ids_never_catches_up() {
    let points = [
        verified("11-23T10:00", "c1", 100),
        verified("11-23T11:00", "c1", 5),
        verified("11-23T12:00", "c1", 500),
    ];
    assert_eq!(
        best(&catalog(&points, &[], "11-23T12:30"), None),
        "11-23T10:00 abc"
    );
}

#[test]
fn blank_volumes_continue_once_verdicts_link_them() {
    let recommend = |earlier: RecoveryPoint, later: RecoveryPoint| {
        let points = [earlier, on_volumes(later, "blank", &MEMBERS)];
        best(&catalog(&points, &[], "11-23T12:00"), None)
    };
    let (earlier, later) = (
        verified("11-23T10:00", "c1", 100),
        verified("11-23T11:00", "c1", 200),
    );
    assert_eq!(
        recommend(unverified("11-23T10:00"), unverified("11-23T11:00")),
        "11-23T11:00 abc verify 11:00"
    );
    assert_eq!(
        recommend(unverified("11-23T10:00"), later.clone()),
        "11-23T11:00 abc verify 10:00"
    );
    assert_eq!(recommend(earlier, later), "11-23T11:00 abc");
}

#[test]
fn peer_on_its_old_volume_links_the_blank_ones() {
    let later = on_volumes(verified("11-23T11:00", "c1", 200), "blank", &["b", "c"]);
    let slot = later.slot;
    let catalog = catalog(&[unverified("11-23T10:00"), later], &[], "11-23T12:00");
    assert!(catalog.lineage.branch(None).continuity(slot).is_wanted());
}

#[test]
fn member_with_its_own_etcd_is_left_out_however_much_it_has_written() {
    let stray = ok_verdict_tag("b", 900, 900).replace("cluster=c1", "cluster=c2");
    let points = [
        verified("11-23T10:00", "c1", 100),
        verified("11-23T11:00", "c1", 200).with_verdict("b", &stray),
    ];
    assert_eq!(
        best(&catalog(&points, &[], "11-23T12:00"), None),
        "11-23T11:00 ac"
    );
}

#[test]
fn blank_volumes_that_have_not_joined_replace_nothing() {
    let verdict = "corrupt at=2026-11-23T02:01:07Z reason=no file system";
    let blank = verified("11-23T11:00", "c1", 200)
        .with_verdict("b", verdict)
        .with_verdict("c", verdict);
    let points = [
        verified("11-23T10:00", "c1", 100),
        on_volumes(blank, "blank", &["b", "c"]),
    ];
    let catalog = catalog(&points, &[Volume::for_member("a")], "11-23T12:00");
    assert_eq!(catalog.live_data, LiveData::Continues);
}

#[test]
fn delayed_backup_does_not_make_a_later_slot_look_replaced() {
    let mut delayed = verified("11-23T10:00", "c1", 510);
    for snapshot in &mut delayed.snapshots {
        snapshot.started = time("11-23T10:02");
    }
    let points = [
        delayed,
        verified("11-23T10:01", "c1", 505),
        verified("11-23T11:00", "c1", 900),
    ];
    assert_eq!(
        best(&catalog(&points, &[], "11-23T12:00"), None),
        "11-23T11:00 abc"
    );
}

#[test]
fn members_that_were_replaced_one_at_a_time_need_no_link() {
    let points = [
        unverified("11-23T09:00"),
        on_volumes(unverified("11-23T10:00"), "blank", &["a"]),
        on_volumes(unverified("11-23T11:00"), "blank", &["a", "b"]),
    ];
    let catalog = catalog(&points, &[], "11-23T12:00");
    assert_eq!(
        catalog.lineage.branch(None).continuity(points[2].slot),
        Continuity::Continues
    );
}

#[test]
fn restored_volume_stays_diverged_after_it_is_lost() {
    let diverged = ok_verdict_tag("b", 100, 100).replace("revision=100", "revision=98");
    let hidden = verified("11-23T11:00", "c1", 200).with_position("b", 208, 208);
    let points = [
        verified("11-23T10:00", "c1", 100).with_verdict("b", &diverged),
        on_volumes(hidden, "new", &MEMBERS),
    ];
    assert_eq!(
        best(&catalog(&points, &[], "11-23T12:00"), None),
        "11-23T11:00 ac"
    );
}

#[test]
fn other_tools_backup_of_blank_volumes_is_skipped() {
    let blank = volumes("blank", "11-23T10:30", None);
    let mut snapshots = Vec::new();
    for (volume, member) in blank.iter().zip(MEMBERS) {
        snapshots.push(other_tools_snapshot(
            &Volume::for_member(member),
            "10:00:00",
        ));
        snapshots.push(other_tools_snapshot(volume, "11:00:00"));
    }
    let catalog = DataCatalog::new(
        &main_etcd_cluster(),
        &[],
        &snapshots.iter().collect(),
        &blank,
        time("11-23T12:00"),
    );
    assert_eq!(best(&catalog, None), "11-23T10:00 abc");
}

fn other_tools_snapshot(volume: &Volume, started: &str) -> Snapshot {
    let template = unverified("11-23T10:00").to_ec2_snapshots().remove(0);
    Snapshot {
        id: SnapshotId::parse(&format!("snap-{}-{started}", volume.id)).expect("an id"),
        volume: volume.id.clone(),
        description: String::new(),
        tags: volume.tags.clone(),
        ..template.started_at(&format!("2026-11-23T{started}Z"))
    }
}

/// Another tool's snapshots of one backup start within seconds of each other.
#[test]
fn other_tools_snapshots_are_not_mixed_across_backups() {
    let snapshot = |member, started| other_tools_snapshot(&Volume::for_member(member), started);
    let snapshots = [
        snapshot("a", "10:00:01"),
        snapshot("b", "10:00:02"),
        snapshot("c", "10:00:03"),
        snapshot("a", "11:00:01"),
    ];
    let catalog = DataCatalog::new(
        &main_etcd_cluster(),
        &[],
        &snapshots.iter().collect(),
        &[],
        time("11-23T12:00"),
    );
    assert_eq!(best(&catalog, None), "11-23T10:00 abc");
}

#[test]
fn member_that_missed_the_backup_after_a_restore_hides_no_later_wipe() {
    let restored = |slot, cluster_id, revision| {
        on_volumes(verified(slot, cluster_id, revision), "new", &MEMBERS)
    };
    let mut without_b = restored("11-23T11:00", "a1", 100);
    without_b.snapshots.remove(1);
    let points = [
        verified("11-23T10:00", "b2", 5),
        without_b,
        restored("11-23T12:00", "b2", 5),
    ];
    let catalog = catalog(&points, &[], "11-23T12:45");
    assert_eq!(best(&catalog, None), "11-23T11:00 ac");
}

fn cannot_start(member: &str) -> String {
    format!("{} starts=no", ok_verdict_tag(member, 200, 200))
}

#[test]
fn unverified_point_after_damage_to_a_quorum_is_a_last_resort() {
    let corrupt = |_: &str| "corrupt at=2026-11-23T11:10:00Z".to_owned();
    for verdict in [corrupt, cannot_start] {
        for (damaged, expected) in [(&["b"][..], "11-23T12:00"), (&["b", "c"], "11-23T10:00")] {
            let mut last_verified = verified("11-23T11:00", "c1", 200);
            for member in damaged {
                last_verified = last_verified.with_verdict(member, &verdict(member));
            }
            let points = [
                verified("11-23T10:00", "c1", 100),
                last_verified,
                unverified("11-23T12:00"),
            ];
            let catalog = catalog(&points, &[], "11-23T12:30");
            let best = catalog
                .recommend(&DataRequest::without_verification())
                .unwrap();
            assert_eq!(best.entry.time, time(expected), "{}", verdict("b"));
        }
    }
}

/// The operator has restored 11:00, and no backup of the new volumes exists yet.
#[test]
fn pruning_keeps_the_recommended_point_whatever_its_drawback() {
    let unsupported = |_: &str| "unsupported at=2026-11-23T12:10:00Z".to_owned();
    for verdict in [unsupported, cannot_start] {
        let mut points =
            ["11-23T10:00", "11-23T11:00", "11-23T12:00", "11-23T13:00"].map(unverified);
        for member in MEMBERS {
            points = points.map(|point| point.with_verdict(member, &verdict(member)));
        }
        let restored = volumes("new", "11-23T13:30", Some(&points[1]));
        let catalog = catalog(&points, &restored, "11-23T14:00");
        assert_eq!(best(&catalog, None), "11-23T11:00 abc");

        points.reverse();
        let names = MEMBERS.map(|member| Member::parse(member).unwrap());
        let members: Vec<_> = names.into_iter().zip(&restored).collect();
        let protections = PruneProtections {
            lineage: LineageSources {
                members: &members,
                ..LineageSources::new(&restored, &[], &[])
            },
            ..PruneProtections::default()
        };
        let (slot, policy) = (
            Slot::at(time("11-23T14:00")),
            RetentionPolicy::parse("keep-last=1").unwrap(),
        );
        let plan = plan_prune(&points, slot, &policy, usize::MAX, &protections);
        let is_deleted = |slot| plan.deletions.iter().any(|it| it.slot.time() == time(slot));
        assert!(
            is_deleted("11-23T12:00") && !is_deleted("11-23T11:00"),
            "{}",
            verdict("a")
        );
    }
}
