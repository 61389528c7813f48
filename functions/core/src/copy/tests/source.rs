//! Tests that the standby follows what happens in the source.

use jiff::{SignedDuration, Timestamp};

use super::bounds::{MEMBERS, metrics};
use super::{Fate, Regions};
use crate::model::ec2::ids::Region;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::snapshot::SnapshotState;

const HOUR_5: &str = "2026-11-23T05:00:00Z";

fn delete_cluster(regions: &mut Regions) {
    regions.is_backed_up = false;
    regions.volumes.clear();
}

fn accept_deletion(regions: &mut Regions) {
    let last = regions.originals.last_mut().unwrap();
    last.tags
        .insert(tags::DELETION_ACCEPTED.to_owned(), regions.now.to_string());
}

#[test]
fn last_good_point_is_copied_and_measured_after_a_wipe_or_if_etcd_would_not_start() {
    let faults: [fn(&mut Regions); 2] = [|it| it.etcd_id = "c2", |it| it.can_start = false];
    for cause_fault in faults {
        let mut regions = Regions::new("6h").with_retention("keep-last=1");
        regions.run_hours(6);
        cause_fault(&mut regions);
        regions.run_hours(1);
        assert!(regions.copied_slots().contains(HOUR_5));

        regions.run_hours(48);
        assert!((50.0..51.0).contains(&metrics(&mut regions).0));
        let status = regions.statuses().remove(0);
        assert_eq!(
            (status.verified, status.stale),
            (HOUR_5.parse::<Timestamp>().ok(), true)
        );
        assert_eq!(regions.calls, 11 * MEMBERS);
    }
}

#[test]
fn source_that_alternates_between_good_and_bad_points_costs_two_points_an_interval() {
    let mut regions = Regions::new("6h").with_retention("keep-last=1");
    for hour in 0..48 {
        regions.can_start = hour % 2 == 1;
        regions.run_hours(1);
    }
    assert!(regions.calls <= 2 * 8 * MEMBERS, "{}", regions.calls);
}

#[test]
fn one_last_copy_records_an_accepted_deletion() {
    for fate in [Fate::Complete, Fate::Fail] {
        for (hours_until_accepted, copies) in [(0, 2 * MEMBERS), (12, 2 * MEMBERS + 1)] {
            let mut regions = Regions::new("6h").with_retention("keep-last=1");
            regions.run_hours(6);
            delete_cluster(&mut regions);
            regions.run_hours(hours_until_accepted);
            accept_deletion(&mut regions);
            regions.fate = fate;
            regions.run_hours(1);
            assert_eq!(regions.calls, copies);

            assert_eq!(regions.run_hours(48), 0);
            assert!(regions.calls <= copies + 3 * MEMBERS);
            assert!(!regions.statuses()[0].stale);
            regions.is_source_dark = true;
            assert_eq!(metrics(&mut regions), (0.0, 0.0));
        }
    }
}

#[test]
fn deleted_cluster_without_copies_gets_none() {
    let mut regions = Regions::new("6h");
    regions.run_hours(2);
    delete_cluster(&mut regions);
    accept_deletion(&mut regions);
    regions.copies.clear();
    assert_eq!(regions.run_hours(12), 0);
    regions.run_manually();
    assert_eq!(regions.copies, []);
}

#[test]
fn copies_from_a_former_source_are_not_stale() {
    let mut regions = Regions::new("6h");
    regions.run_hours(2);
    regions.settings.source = Region::parse("us-east-1").unwrap();
    regions.run_hours(24);
    let stale = |regions: &Regions| {
        regions
            .statuses()
            .iter()
            .map(|it| it.stale)
            .collect::<Vec<_>>()
    };
    assert_eq!(stale(&regions), [false, false]);

    regions.is_source_dark = true;
    regions.run_hours(24);
    assert_eq!(stale(&regions), [false, true]);
}

#[test]
fn quorum_copies_expire_like_whole_ones() {
    let mut regions = Regions::new("6h").with_retention("keep-last=2");
    regions.members = 2;
    assert_eq!(regions.run_hours(5 * 24), 0);
    assert!(metrics(&mut regions).0 < 7.0);
    assert!(
        regions.copied_slots().len() <= 6,
        "{:?}",
        regions.copied_slots()
    );
}

#[test]
fn unverified_last_good_copy_outlives_an_outage_of_the_source() {
    let mut regions = Regions::new("6h").with_retention("keep-last=1");
    regions.settings.is_verified = false;
    regions.run_hours(6);
    regions.etcd_id = "c2";
    regions.run_hours(2);
    regions.is_source_dark = true;
    regions.run_hours(12);
    assert!(regions.copied_slots().contains(HOUR_5));
}

#[test]
fn deletion_tag_on_a_copy_or_on_a_running_cluster_hides_no_stale_copy() {
    let mut regions = Regions::new("6h");
    regions.run_hours(2);
    accept_deletion(&mut regions);
    regions.run_manually();
    let forged = regions.copies.last_mut().unwrap();
    forged
        .tags
        .insert(tags::DELETION_ACCEPTED.to_owned(), HOUR_5.to_owned());
    regions.is_source_dark = true;
    regions.run_hours(24);
    assert!(regions.statuses()[0].stale);
}

#[test]
fn snapshots_that_take_long_cost_no_more_copies() {
    let mut regions = Regions::new("2h");
    regions.is_backed_up = false;
    for _ in 0..12 {
        // Each point is complete only when the next one starts.
        for original in &mut regions.originals {
            original.state = SnapshotState::Completed;
        }
        let mut point = regions.point(Slot::at(regions.now - SignedDuration::from_mins(10)));
        for snapshot in &mut point.snapshots {
            snapshot.state = SnapshotState::Pending;
        }
        regions.add_point(&point);
        regions.run_hours(1);
    }
    assert_eq!(regions.calls, 6 * MEMBERS);
}
