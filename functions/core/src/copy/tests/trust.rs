//! Tests a copy's description, and what makes the copy trusted.

use jiff::SignedDuration;

use super::Regions;
use crate::model::ec2::ids::{Region, SnapshotId};
use crate::model::ec2::slot::{Slot, SlotInterval};
use crate::model::ec2::tags;
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::scheduled_copy::{Acceptances, CopyDescription};

fn completed_copy() -> Snapshot {
    let mut regions = Regions::new("6h");
    regions.run_hours(1);
    regions.copies.remove(0)
}

/// EC2 allows 255 characters (API reference, `CopySnapshot` and `CreateSnapshot`).
#[test]
fn longest_description_fits_and_is_read_back() {
    let mut copy = completed_copy();
    let slot = Some(Slot::at(copy.started));
    let longest = CopyDescription {
        region: Region::parse("ap-southsouthsouthsoutheast-10").unwrap(),
        original: SnapshotId::parse("snap-0123456789abcdef0").unwrap(),
        taken: copy.started + SignedDuration::from_millis(123),
        interval: SlotInterval::DAY,
        acceptances: Acceptances {
            members: true,
            data: slot,
            deletion: slot,
        },
        ..copy.copy_description().unwrap()
    };
    copy.description = longest.to_string();
    assert!(copy.description.len() <= 255, "{}", copy.description);
    assert_eq!(copy.copy_description(), Some(longest));
}

/// Unknown fields are ignored, so a renamed one would silently drop out of the stored copies.
#[test]
fn acceptances_are_read_as_version_0_11_wrote_them() {
    let mut copy = completed_copy();
    copy.description += " members=ok data=1795345200 deleted=1795348800";
    let slot = |time: &str| Some(Slot::at(time.parse().unwrap()));
    let expected = Acceptances {
        members: true,
        data: slot("2026-11-22T11:00:00Z"),
        deletion: slot("2026-11-22T12:00:00Z"),
    };
    assert_eq!(copy.copy_description().unwrap().acceptances, expected);
}

#[test]
fn copy_is_no_local_backup_whatever_its_volume_id() {
    let mut copy = completed_copy();
    let trusted = copy.to_managed_or_copy().unwrap();
    copy.volume = trusted.volume.id.clone();
    assert_eq!(copy.to_managed(), None);
    assert_eq!(copy.to_managed_or_copy(), Some(trusted));
}

#[test]
fn changed_copy_is_not_trusted() {
    let changes: [fn(Snapshot) -> Snapshot; 8] = [
        |copy| copy.with_tag(tags::SNAPSHOT_MEMBER, "b/a,b,c"),
        |copy| copy.with_tag("kubernetes.io/cluster/k8s.example.com", "owned"),
        |copy| copy.with_tag(tags::COPIED_FROM, "us-east-1"),
        |copy| copy.without_tag(tags::COPIED_FROM),
        |copy| copy.started_at("2026-11-22T00:00:00Z"),
        |copy| Snapshot {
            size_gib: 1,
            ..copy
        },
        |copy| Snapshot {
            is_owned_by_account: false,
            ..copy
        },
        |copy| Snapshot {
            owner: "999999999999".to_owned(),
            ..copy
        },
    ];
    for (index, change) in changes.into_iter().enumerate() {
        assert_eq!(
            change(completed_copy()).to_managed_or_copy(),
            None,
            "change {index}"
        );
    }
}
