//! The zones of the new volumes, if the members have moved since the snapshots.

use std::sync::Arc;

use etcd_backup_contract::advice::Request;

use super::*;
use crate::model::settings::ForeignSnapshots;

const OLD_ZONE: &str = "eu-central-1a";
const NEW_ZONE: &str = "eu-central-1d";

fn moved(volume: Volume) -> Volume {
    Volume {
        zone: Zone::parse(NEW_ZONE).unwrap(),
        ..volume
    }
}

fn volumes_after_move() -> Vec<Volume> {
    vec![moved(old_volume("a")), old_volume("b"), old_volume("c")]
}

/// Returns the zone of member a's new volume, in a plan that has no refusals.
#[track_caller]
fn planned_zone(plan: &RestorePlan) -> &str {
    assert_eq!(refusal_kinds(plan), NO_REFUSALS);
    plan.members[0].new.zone.as_str()
}

fn warns_of_difference(plan: &RestorePlan) -> bool {
    let mut warnings = plan.warnings.iter();
    warnings.any(|warning| warning.kind == WarningType::NewVolumeDiffers)
}

#[test]
fn apply_keeps_planned_zone_after_old_volume_is_retired() {
    let plan = plan_restore(&replace_request(), volumes_after_move(), snapshots());
    assert_eq!(planned_zone(&plan), NEW_ZONE);

    let mut volumes = vec![
        moved(new_volume("a", ID)),
        new_volume("b", ID),
        new_volume("c", ID),
    ];
    volumes.extend([
        moved(retired_volume("a")),
        retired_volume("b"),
        retired_volume("c"),
    ]);
    for request in [parse_apply_event(&plan), replace_request()] {
        assert_eq!(
            planned_zone(&plan_restore(&request, volumes.clone(), snapshots())),
            NEW_ZONE
        );
    }
}

#[test]
fn lost_member_gets_zone_of_its_newest_snapshot() {
    let mut newer = point("2026-11-23T02:10:00Z", &[SnapshotState::Pending; 3]);
    Arc::make_mut(&mut newer.snapshots[0].volume).zone = Zone::parse(NEW_ZONE).unwrap();
    let snapshots = [snapshots(), newer.to_ec2_snapshots()].concat();
    assert_eq!(
        planned_zone(&plan_restore(&replace_request(), Vec::new(), snapshots)),
        NEW_ZONE
    );
}

#[test]
fn duplicate_decides_the_zone_only_if_attached() {
    let duplicate = moved(old_volume("a"))
        .with_id("vol-2")
        .created_at("2026-11-23T02:05:00Z");
    let request = replace_request().allow(AllowedRisk::Attached);
    for (duplicate, zone, is_unclear) in [
        (duplicate.clone(), OLD_ZONE, true),
        (duplicate.attached_to("i-1"), NEW_ZONE, false),
    ] {
        let volumes = [old_volumes(), vec![duplicate]].concat();
        let plan = plan_restore(&request, volumes, snapshots());
        assert_eq!(planned_zone(&plan), zone);
        assert_eq!(warns_of_difference(&plan), is_unclear);
    }
}

#[test]
fn move_that_only_another_etcd_cluster_shows_is_warned_about() {
    let mut events = moved(old_volume("a"))
        .with_id("vol-events")
        .with_tag("Name", "a.etcd-events.k8s.example.com");
    events.tags.remove("k8s.io/etcd/main");
    for (created, has_moved) in [("2026-11-23T02:05:00Z", true), (OLDER_SLOT, false)] {
        let plan = plan_restore(
            &replace_request(),
            vec![events.clone().created_at(created)],
            snapshots(),
        );
        assert_eq!(warns_of_difference(&plan), has_moved);
    }
}

/// Version 0.11 planned as if nothing had moved.
#[test]
fn inspection_and_apply_without_zones_keep_zone_of_snapshot() {
    let apply = parse_apply_event(&plan_restore(
        &replace_request(),
        old_volumes(),
        snapshots(),
    ));
    assert!(apply.zones.is_empty());
    for request in [apply, RestoreRequest::for_slot(SLOT).for_inspection()] {
        assert_eq!(
            planned_zone(&plan_restore(&request, volumes_after_move(), snapshots())),
            OLD_ZONE
        );
    }
}

/// The status builds this event without zones.
#[test]
fn second_stage_expects_volumes_where_they_are() {
    let request = replace_request()
        .with_apply_stage(&[&["c", "a"], &["b"]], 2)
        .allow(AllowedRisk::Unattached);
    let volumes = [live_volume("a"), new_volume("b", ID), live_volume("c")].map(moved);
    let plan = plan_restore(&request, volumes.into(), staged_point().to_ec2_snapshots());
    assert_eq!(planned_zone(&plan), NEW_ZONE);
    assert_eq!(plan.members[1].new.zone.as_str(), NEW_ZONE);
}

#[test]
fn move_back_is_warned_about_and_stays_in_suggestions() {
    let mut request =
        snapshot_request(&format!("snap-a-{SLOT}"), SnapshotIdentity::default()).with_replace();
    request.zone = Zone::parse(OLD_ZONE).ok();
    let plan = plan_restore(&request, volumes_after_move(), snapshots());
    assert!(warns_of_difference(&plan));
    let suggestion = plan.advice.suggestion.unwrap();
    let Some(Request::Restore(event)) = suggestion.requests().last() else {
        panic!("{suggestion:?}")
    };
    assert_eq!(event.zones.as_ref().unwrap()["a"], OLD_ZONE);
}

/// Plans and applies another tool's snapshot of `source`, which is newer than this tool's. Returns
/// the zone of the new volume.
fn restore_foreign_snapshot(source: Volume, volumes: Vec<Volume>) -> String {
    let (_, backup) = single_member_cluster();
    let foreign = Snapshot {
        id: SnapshotId::parse("snap-foreign").unwrap(),
        volume: source.id.clone(),
        tags: source.tags.clone(),
        description: String::new(),
        started: now(),
        ..backup.clone()
    };
    let request = snapshot_request(foreign.id.as_str(), SnapshotIdentity::default());
    let mut observed = observation(volumes, vec![backup, foreign]);
    observed.source_volumes = vec![source];
    let mut settings = settings();
    settings.foreign = ForeignSnapshots::Any;
    let plan_for = |request| plan(&observed, &request, &settings, now()).unwrap();
    let planned = plan_for(request.with_replace().allow(AllowedRisk::Foreign));
    planned_zone(&plan_for(parse_apply_event(&planned))).to_owned()
}

#[test]
fn foreign_snapshot_from_before_or_after_move_is_restored_to_new_zone() {
    let mut before = single_member_cluster().0.with_id("vol-1");
    // The apply is refused unless it uses the same settings as its plan.
    before.iops = Some(6000);
    let after = moved(before.clone()).with_id("vol-2");
    assert_eq!(
        restore_foreign_snapshot(before, vec![after.clone()]),
        NEW_ZONE
    );
    assert_eq!(restore_foreign_snapshot(after, Vec::new()), NEW_ZONE);
}
