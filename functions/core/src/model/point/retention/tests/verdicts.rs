//! Tests for the effect of `verify` verdicts on retention.

use std::sync::Arc;

use super::super::KeepReason::{
    KeepHourly, KeepLast, KeepWithin, NewestComplete, NewestVerified, Pinned, ReplacementVolume,
    VolumeReplaced, WouldStayIfSound,
};
use super::{TestPolicy, complete_point};
use crate::model::ec2::ids::{SnapshotId, VolumeId};
use crate::model::fixtures::MEMBERS;

#[test]
fn corrupt_point_does_not_displace_valid_points() {
    TestPolicy("keep-hourly=1,keep-within=2h").assert_keeps(&[
        (
            complete_point("2026-11-23 08:00").corrupt(),
            &[WouldStayIfSound],
        ),
        (
            complete_point("2026-11-23 04:00"),
            &[KeepHourly, KeepWithin, NewestComplete],
        ),
        (complete_point("2026-11-23 03:30").corrupt(), &[]),
        (complete_point("2026-11-23 03:00"), &[KeepWithin]),
        (complete_point("2026-11-23 02:00"), &[]),
    ]);
}

/// Version 0.7 kept the 03:00 point as the latest verified point. It must still be kept, although
/// it no longer counts as verified because a voter is missing.
#[test]
fn missing_voters_never_cause_earlier_deletion() {
    let single_member_point = |hour: u8, voters: Option<u8>| {
        let mut point = complete_point(&format!("2026-11-23 0{hour}:00"));
        point.snapshots.truncate(1);
        let snapshot = &mut point.snapshots[0];
        snapshot.members = Arc::new([snapshot.member_ref.member.clone()].into());
        snapshot.verified = voters
            .map(|voters| format!("ok term=2 last=2.9 commit=9 voters={voters}:1a2b3c4d").into());
        point
    };
    TestPolicy("keep-last=1").assert_keeps(&[
        (single_member_point(4, None), &[KeepLast, NewestComplete]),
        (single_member_point(3, Some(2)), &[WouldStayIfSound]),
        (single_member_point(2, Some(2)), &[]),
        (single_member_point(1, Some(1)), &[NewestVerified]),
    ]);
}

/// The 03:00 point has a defect, because a volume was replaced during that backup. The corrupt
/// 02:00 point must be kept, because without its verdict it would be the second newest valid point.
#[test]
fn verdict_plus_defect_never_causes_earlier_deletion() {
    let mut ambiguous = complete_point("2026-11-23 03:00");
    let mut extra_snapshot = ambiguous.snapshots[0].clone();
    extra_snapshot.id = SnapshotId::parse("snap-ffffffff").expect("an id");
    Arc::make_mut(&mut extra_snapshot.volume).id = VolumeId::parse("vol-ffffffff").expect("an id");
    ambiguous.snapshots.push(extra_snapshot);
    TestPolicy("keep-last=2").assert_keeps(&[
        (
            complete_point("2026-11-23 04:00"),
            &[KeepLast, NewestComplete],
        ),
        (ambiguous, &[WouldStayIfSound]),
        (
            complete_point("2026-11-23 02:00").corrupt(),
            &[WouldStayIfSound],
        ),
        (complete_point("2026-11-23 01:00"), &[KeepLast]),
        (complete_point("2026-11-23 00:00"), &[]),
    ]);
}

#[test]
fn corrupt_point_does_not_date_volume_replacement() {
    TestPolicy("keep-last=1").assert_keeps(&[
        (
            complete_point("2026-11-23 02:00").with_volume("a", "vol-new"),
            &[KeepLast, NewestComplete],
        ),
        (
            complete_point("2026-10-25 02:00").with_volume("a", "vol-new"),
            &[ReplacementVolume],
        ),
        (
            complete_point("2026-10-01 02:00")
                .with_volume("a", "vol-new")
                .corrupt(),
            &[],
        ),
        (complete_point("2026-10-01 01:00").corrupt(), &[]),
        (complete_point("2026-10-01 00:00"), &[VolumeReplaced]),
    ]);
}

#[test]
fn all_corrupt_points_expire_as_if_unverified() {
    TestPolicy("keep-last=2").assert_keeps(&[
        (
            complete_point("2026-11-23 04:00").corrupt(),
            &[WouldStayIfSound],
        ),
        (
            complete_point("2026-11-23 03:00").corrupt().pinned(),
            &[Pinned, WouldStayIfSound],
        ),
        (complete_point("2026-11-23 02:00").corrupt(), &[]),
        (
            complete_point("2026-11-23 01:00").corrupt().pinned(),
            &[Pinned],
        ),
    ]);
}

#[test]
fn verified_point_requires_ok_and_consistent_members() {
    let without_position = "ok at=2026-11-23T02:01:07Z revision=7 index=9 term=2";
    for verdict in [
        "degraded reason=meta",
        "unsupported reason=xfs",
        "okay",
        "",
        without_position,
    ] {
        TestPolicy("keep-last=1").assert_keeps(&[
            (
                complete_point("2026-11-23 04:00")
                    .verified()
                    .with_verdict("a", verdict),
                &[KeepLast, NewestComplete],
            ),
            (
                complete_point("2026-11-23 03:00")
                    .verified()
                    .with_other_cluster_id("c"),
                &[],
            ),
            (
                complete_point("2026-11-23 02:00").verified(),
                &[NewestVerified],
            ),
            (complete_point("2026-11-23 01:00").verified(), &[]),
        ]);
    }
}

#[test]
fn kept_verified_point_preserves_replacement_date() {
    TestPolicy("keep-last=1").assert_keeps(&[
        (
            complete_point("2026-11-23 02:00").with_volume("a", "vol-new"),
            &[KeepLast, NewestComplete],
        ),
        (
            complete_point("2026-09-01 02:00").with_volume("a", "vol-new"),
            &[ReplacementVolume],
        ),
        (
            complete_point("2026-09-01 01:00").verified(),
            &[NewestVerified],
        ),
    ]);
}

/// A restore creates new volumes, so it counts as a volume replacement but not also as a data
/// replacement.
#[test]
fn restore_counts_as_volume_replacement_only() {
    let restored = |minute| {
        MEMBERS
            .iter()
            .fold(complete_point(minute), |point, member| {
                point.with_volume(member, &format!("vol-{member}2"))
            })
    };
    TestPolicy("keep-last=1").assert_keeps(&[
        (
            restored("2026-11-23 02:00").with_etcd_state("c1", 110),
            &[KeepLast, NewestComplete, NewestVerified],
        ),
        (
            restored("2026-11-23 01:00").with_etcd_state("c1", 100),
            &[ReplacementVolume],
        ),
        (
            complete_point("2026-11-23 00:00").with_etcd_state("c1", 900),
            &[VolumeReplaced],
        ),
        (
            complete_point("2026-11-22 23:00").with_etcd_state("c1", 100),
            &[],
        ),
    ]);
}
