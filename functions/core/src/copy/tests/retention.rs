//! Tests which copies pruning keeps.

use std::sync::Arc;

use super::{Fate, Regions};
use crate::copy::CopyRequest;
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::inventory::copies::CopyInventory;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::lineage::replacement::DataReplacement;
use crate::model::lineage::{Lineage, LineageSources};
use crate::model::point::recovery_point::RecoveryPoint;

const FIRST: &str = "2026-11-23T00:00:00Z";

fn copied_points(regions: &Regions) -> Vec<RecoveryPoint> {
    let scope = Scope {
        clusters: regions.clusters.clone(),
        etcd_cluster: None,
    };
    CopyInventory::new(&regions.copies, &scope, regions.now)
        .histories
        .remove(0)
        .points
}

/// Lets a day pass with only the runs that start and then see that day's copy.
fn run_day(regions: &mut Regions) {
    regions.now += jiff::SignedDuration::from_hours(23);
    regions.run_hours(1);
}

fn copied_replacement(regions: &Regions) -> Option<DataReplacement> {
    Lineage::without_volumes(&copied_points(regions), LineageSources::default()).replacement(None)
}

#[test]
fn last_copy_before_a_wipe_stays_for_30_days_even_if_the_wipe_is_accepted() {
    for is_accepted in [false, true] {
        let mut regions = Regions::new("24h").with_retention("keep-last=1");
        regions.run_hours(1);
        regions.etcd_id = "c2";
        run_day(&mut regions);
        if is_accepted {
            let newest = regions.originals.last_mut().unwrap();
            newest
                .tags
                .insert(tags::DATA_ACCEPTED.to_owned(), FIRST.to_owned());
        }
        for _ in 0..29 {
            run_day(&mut regions);
        }
        assert!(regions.copied_slots().contains(FIRST));
        run_day(&mut regions);
        assert!(!regions.copied_slots().contains(FIRST));
    }
}

#[test]
fn next_copy_records_accepted_data() {
    let mut regions = Regions::new("1h");
    regions.run_hours(1);
    regions.etcd_id = "c2";
    regions.run_hours(1);
    assert!(!copied_replacement(&regions).unwrap().is_accepted);
    let newest = regions.originals.last_mut().unwrap();
    newest
        .tags
        .insert(tags::DATA_ACCEPTED.to_owned(), FIRST.to_owned());
    regions.run_hours(1);
    assert!(copied_replacement(&regions).unwrap().is_accepted);
}

#[test]
fn recreated_cluster_is_no_replacement_once_its_deletion_is_accepted() {
    for is_accepted in [false, true] {
        let mut regions = Regions::new("6h");
        regions.run_hours(2);
        if is_accepted {
            let last = regions.originals.last_mut().unwrap();
            last.tags
                .insert(tags::DELETION_ACCEPTED.to_owned(), regions.now.to_string());
        }
        (regions.etcd_id, regions.is_backed_up) = ("c2", false);
        let mut recreated = regions.point(Slot::at(regions.now));
        for member in ["a", "b", "c"] {
            recreated = recreated.with_volume(member, &format!("vol-new-{member}"));
        }
        for snapshot in &mut recreated.snapshots {
            Arc::make_mut(&mut snapshot.volume).created_blank = true;
        }
        for volume in &mut regions.volumes {
            let member = volume.zone.as_str().chars().last().unwrap();
            *volume = volume.clone().with_id(&format!("vol-new-{member}"));
            volume.created = regions.now;
        }
        regions.add_point(&recreated);
        regions.run_manually();
        regions.run_hours(1);
        assert_eq!(copied_replacement(&regions).is_none(), is_accepted);
    }
}

#[test]
fn point_with_fewer_members_is_usable_if_the_source_accepts_it() {
    let mut regions = Regions::new("6h");
    regions.run_hours(1);
    regions.is_backed_up = false;
    let mut single = regions.point(Slot::at(regions.now));
    single.snapshots.truncate(1);
    let member = single.snapshots[0].member_ref.member.clone();
    single.snapshots[0].members = Arc::new([member].into());
    single.snapshots[0].accepts_members = true;
    regions.add_point(&single);
    regions.run_manually();
    regions.fate = Fate::Unread;
    regions.run_hours(1);
    let newest = &copied_points(&regions)[0];
    assert!(newest.slot == single.slot && newest.is_valid());
}

#[test]
fn newest_whole_and_newest_verified_copies_outlive_the_policy() {
    for fate in [Fate::Unread, Fate::Corrupt] {
        let mut regions = Regions::new("1h").with_retention("keep-last=1");
        regions.run_hours(1);
        regions.fate = fate;
        regions.run_hours(5);
        let slots = regions.copied_slots();
        assert!(slots.contains(FIRST) && slots.contains("2026-11-23T05:00:00Z"));
        assert!(!slots.contains("2026-11-23T03:00:00Z"), "{fate:?}");
    }
}

#[test]
fn pins_locks_untrusted_copies_and_settings_stop_pruning() {
    type Protection = fn(&mut Regions, &mut Ec2Listing);
    let protections: [(Protection, usize); 7] = [
        (|_, _| {}, 6),
        (|regions, _| regions.settings.max_prune = 4, 3),
        (|regions, _| regions.settings.prune = false, 0),
        (
            |regions, _| {
                regions.copies[0]
                    .tags
                    .insert(tags::KEEP.into(), "true".into());
            },
            3,
        ),
        (
            |regions, local| local.locked = [regions.copies[0].id.clone()].into(),
            3,
        ),
        (|_, local| local.locks_error = Some("denied".to_owned()), 0),
        (|regions, _| regions.copies[8].tags.clear(), 0),
    ];
    for (index, (protect, deletions)) in protections.into_iter().enumerate() {
        let mut regions = Regions::new("1h");
        regions.run_hours(3);
        let mut regions = regions.with_retention("keep-last=1");
        let mut local = Ec2Listing::default();
        protect(&mut regions, &mut local);
        let plan = regions.plan(&CopyRequest::scheduled(&regions.clusters), local);
        assert_eq!(plan.deletions.len(), deletions, "protection {index}");
    }
}

#[test]
fn only_a_pending_first_copy_is_not_stale() {
    for (fate, is_stale) in [
        (Fate::Hang, false),
        (Fate::Corrupt, true),
        (Fate::Fail, true),
    ] {
        let mut regions = Regions::new("6h");
        regions.fate = fate;
        regions.run_hours(1);
        assert_eq!(regions.statuses()[0].stale, is_stale);
    }
}
