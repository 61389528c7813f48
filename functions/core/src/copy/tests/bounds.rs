//! Tests what is copied when, and that no fault causes unbounded copying.

use etcd_backup_contract::metric::Metric;
use etcd_backup_contract::warning::WarningType;

use super::{Fate, Regions};
use crate::copy::CopyRequest;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::fixtures::{etcd_cluster, main_etcd_cluster};
use crate::model::inventory::listing::Ec2Listing;

pub(super) const MEMBERS: usize = 3;

pub(super) fn metrics(regions: &mut Regions) -> (f64, f64) {
    let [(Metric::CopyAge, age), (Metric::CopiesMissing, missing)] =
        regions.run_quarter_hour().0.metrics()
    else {
        panic!("the metrics should be the age and the missing copies");
    };
    (age / 3600.0, missing)
}

#[test]
fn each_interval_gets_its_first_point() {
    let mut regions = Regions::new("6h");
    assert_eq!(regions.run_hours(24), 0);
    let expected = ["00", "06", "12", "18"].map(|hour| format!("2026-11-23T{hour}:00:00Z"));
    assert_eq!(Vec::from_iter(regions.copied_slots()), expected);
    assert_eq!(regions.calls, 4 * MEMBERS);
}

#[test]
fn last_point_of_a_stopped_source_is_copied_once_after_an_interval() {
    let mut regions = Regions::new("6h").with_retention("keep-last=1");
    regions.run_hours(6);
    regions.is_backed_up = false;
    regions.run_hours(6);
    assert!(regions.copied_slots().contains("2026-11-23T05:00:00Z"));
    regions.run_hours(48);
    assert_eq!(regions.calls, 2 * MEMBERS);
}

#[test]
fn cluster_of_a_trial_is_neither_copied_nor_missed() {
    let mut regions = Regions::new("6h");
    regions.run_hours(2);
    let trial = etcd_cluster("try-1-0000.etcd-backup.invalid", "main");
    for snapshot in regions.point(Slot::at(regions.now)).snapshots {
        let snapshot = snapshot.with_etcd_cluster(&trial);
        regions.originals.push(snapshot.to_ec2_snapshot());
    }
    let (_, missing) = metrics(&mut regions);
    assert_eq!((regions.calls, missing), (MEMBERS, 0.0));
}

#[test]
fn manual_run_copies_the_newest_point_once() {
    let mut regions = Regions::new("6h");
    regions.run_hours(3);
    regions.run_manually();
    regions.run_manually();
    assert!(regions.copied_slots().contains("2026-11-23T02:00:00Z"));
    assert_eq!(regions.calls, 2 * MEMBERS);
}

/// With `keep-last=1`, pruning would soon forget any attempt that it was allowed to.
#[test]
fn every_fault_is_bounded_and_fails_the_runs() {
    const INTERVALS: usize = 8;
    for (fate, points_per_interval, fails) in [
        (Fate::Fail, 4, true),
        (Fate::Hang, 1, true),
        (Fate::Retagged, 1, true),
        (Fate::Corrupt, 2, false),
        (Fate::Unread, 1, false),
    ] {
        for is_backed_up in [true, false] {
            let mut regions = Regions::new("6h").with_retention("keep-last=1");
            regions.run_hours(6);
            (regions.fate, regions.calls) = (fate, 0);
            regions.run_hours(1);
            regions.is_backed_up = is_backed_up;
            let failed = regions.run_hours(47);

            let points = regions.calls / MEMBERS;
            let case = format!("{fate:?}, {is_backed_up}: {points} points");
            // The source keeps a point for three hours, so an interval can have two failed points.
            let most = match (is_backed_up, fate) {
                (true, Fate::Fail) => 2 * points_per_interval * INTERVALS,
                (true, _) => points_per_interval * INTERVALS,
                (false, _) => points_per_interval,
            };
            assert!((1..=most).contains(&points), "{case}");
            assert_eq!(failed > 0, fails, "{case}");
        }
    }
}

#[test]
fn failed_copy_is_retried_hourly_three_times_and_pruned_later() {
    let mut regions = Regions::new("24h");
    regions.fate = Fate::Fail;
    regions.run_hours(1);
    regions.is_backed_up = false;
    for attempts in [1, 2, 3, 4, 4, 4] {
        assert_eq!(regions.calls, attempts * MEMBERS);
        assert_eq!(regions.run_hours(1), 4);
    }
    let failure = regions.run_quarter_hour().1.failure.unwrap();
    assert!(failure.contains("Given key ID is not accessible"));

    regions.fate = Fate::Complete;
    assert_eq!(regions.run_manually().failure, None);
    regions.is_backed_up = true;
    assert_eq!(regions.run_hours(24), 0);
    assert_eq!(regions.copies.len(), 2 * MEMBERS);
}

#[test]
fn unfinished_point_delays_the_next_by_one_interval() {
    let mut regions = Regions::new("2h");
    regions.run_hours(1);
    regions.copies.clear();
    regions.fate = Fate::Hang;
    regions.run_hours(2);
    assert_eq!(
        Vec::from_iter(regions.copied_slots()),
        ["2026-11-23T01:00:00Z"]
    );
    regions.run_hours(1);
    assert!(regions.copied_slots().contains("2026-11-23T03:00:00Z"));
}

#[test]
fn interrupted_point_is_finished_before_a_newer_one() {
    let mut regions = Regions::new("6h");
    regions.run_hours(1);
    regions.copies.pop();
    regions.run_hours(1);
    assert_eq!(
        (regions.copied_slots().len(), regions.copies.len()),
        (1, MEMBERS)
    );
}

#[test]
fn unusable_original_is_left_out_while_the_others_are_a_quorum() {
    let flaws: [fn(&mut Regions); 4] = [
        |regions| drop(regions.originals.pop()),
        |regions| regions.originals[5].archived = true,
        |regions| regions.originals[5] = regions.originals[5].clone().into_copy(),
        |regions| regions.originals[5] = regions.originals[5].clone().with_tag(tags::CLUSTER, "x"),
    ];
    for add_flaw in flaws {
        let mut regions = Regions::new("6h");
        regions.run_hours(2);
        regions.copies.clear();
        add_flaw(&mut regions);
        regions.run_manually();
        assert_eq!(
            Vec::from_iter(regions.copied_slots()),
            ["2026-11-23T01:00:00Z"]
        );
        assert_eq!(regions.copies.len(), 2);

        regions.copies.clear();
        regions.originals.remove(3);
        regions.run_manually();
        assert_eq!(
            Vec::from_iter(regions.copied_slots()),
            ["2026-11-23T00:00:00Z"]
        );
    }
}

#[test]
fn stalest_etcd_cluster_is_served_first() {
    let mut regions = Regions::new("6h");
    regions.run_hours(2);
    let never_copied = etcd_cluster("z.example.com", "events");
    for snapshot in regions.point(Slot::at(regions.now)).snapshots {
        let snapshot = snapshot.with_etcd_cluster(&never_copied);
        regions.originals.push(snapshot.to_ec2_snapshot());
    }
    let request = CopyRequest {
        is_manual: true,
        ..CopyRequest::scheduled(&regions.clusters)
    };
    let plan = regions.plan(&request, Ec2Listing::default());
    let due = plan.copies.iter();
    let mut order: Vec<_> = due
        .map(|due| due.original.member_ref.etcd_cluster.clone())
        .collect();
    order.dedup();
    assert_eq!(order, [never_copied, main_etcd_cluster()]);
}

#[test]
fn age_is_that_of_the_original_in_the_newest_verified_copy() {
    for (is_verified, hours) in [(true, 7), (false, 1)] {
        let mut regions = Regions::new("6h");
        regions.settings.is_verified = is_verified;
        assert_eq!(metrics(&mut regions), (0.0, 1.0));
        regions.run_hours(1);
        regions.fate = Fate::Unread;
        regions.run_hours(6);
        regions.is_source_dark = true;
        let (age, missing) = metrics(&mut regions);
        assert_eq!((age.floor(), missing), (hours.into(), 0.0));
    }
}

#[test]
fn vanished_cluster_counts_for_seven_days_or_while_the_source_is_dark() {
    let mut regions = Regions::new("24h");
    regions.run_hours(1);
    regions.is_backed_up = false;
    regions.originals.clear();
    regions.volumes.clear();
    regions.now += jiff::SignedDuration::from_hours(6 * 24);
    assert!(metrics(&mut regions).0 > 144.0);
    regions.now += jiff::SignedDuration::from_hours(24);
    assert_eq!(metrics(&mut regions), (0.0, 0.0));
    regions.is_source_dark = true;
    assert!(metrics(&mut regions).0 > 168.0);
    assert_eq!(regions.copies.len(), MEMBERS);
}

#[test]
fn source_with_a_longer_interval_is_pointed_out() {
    let mut regions = Regions::new("1h");
    regions.run_hours(3);
    assert_eq!(regions.run_manually().response.warnings, []);
    regions.originals.drain(MEMBERS..2 * MEMBERS);
    let warnings = regions.run_manually().response.warnings;
    assert_eq!(warnings[0].kind, WarningType::SourceBehind);
}

#[test]
fn failed_copy_of_a_vanished_cluster_stops_failing_runs() {
    let mut regions = Regions::new("24h");
    regions.fate = Fate::Fail;
    regions.run_hours(1);
    regions.is_backed_up = false;
    regions.originals.clear();
    regions.volumes.clear();
    assert_eq!(regions.run_hours(1), 4);
    regions.now += jiff::SignedDuration::from_hours(7 * 24);
    assert_eq!(regions.run_hours(1), 0);
}
