//! Tests that the standby follows what happens in the source.

use jiff::Timestamp;

use super::bounds::{MEMBERS, metrics};
use super::{Fate, Regions};
use crate::model::ec2::ids::Region;
use crate::model::ec2::tags;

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
