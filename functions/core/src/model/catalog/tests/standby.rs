//! The choice between a standby's own points and its copies.

use super::*;

/// Returns the history to restore from, given this region's points and the source's copied ones.
fn history(
    local: &[RecoveryPoint],
    source: &[RecoveryPoint],
    volumes: &[Volume],
    limit: Option<&str>,
) -> &'static str {
    let points: Vec<_> = local.iter().rev().cloned().collect();
    let originals = source.iter().flat_map(RecoveryPoint::to_ec2_snapshots);
    let copies = originals.map(Snapshot::into_scheduled_copy).collect();
    let now = time("11-30T00:00");
    let catalog = DataCatalog::new(&main_etcd_cluster(), &points, &copies, volumes, now);
    let request = DataRequest {
        limit: limit.map(time),
        ..DataRequest::default()
    };
    match catalog.choose_history(&request) {
        HistoryChoice::Local => "local",
        HistoryChoice::Copies(_) => "copies",
        HistoryChoice::Both(_) => "both",
    }
}

/// Returns a point of the volumes that kops created in the source region.
fn in_source(slot: &str) -> RecoveryPoint {
    on_volumes(verified(slot, "c1", 100), "blank-source", &MEMBERS)
}

fn copy_id(original: &RecoveryPoint, index: usize) -> Option<SnapshotId> {
    SnapshotId::parse(&format!("{}-copy", original.snapshots[index].id)).ok()
}

/// Returns a point of volumes that were restored from the copies of `original`.
fn after_failover(slot: &str, original: &RecoveryPoint) -> RecoveryPoint {
    let mut point = on_volumes(verified(slot, "c1", 200), "standby", &MEMBERS);
    for (index, snapshot) in point.snapshots.iter_mut().enumerate() {
        Arc::make_mut(&mut snapshot.volume).source = copy_id(original, index);
    }
    point
}

#[test]
fn data_restored_from_copies_wins_until_the_source_is_restored() {
    let restored = in_source("11-23T10:00");
    let local = [after_failover("11-23T12:00", &restored)];
    // The source returns, and goes on backing up its stale volumes.
    let stale = in_source("11-24T10:00");
    let failed_back = on_volumes(verified("11-25T10:00", "c1", 300), "back", &MEMBERS);
    let copied = [restored, stale, failed_back];
    assert_eq!(history(&local, &copied[..2], &[], None), "local");
    assert_eq!(history(&local, &copied, &[], None), "both");
    assert_eq!(history(&local, &copied, &[], Some("11-24T12:00")), "local");
    assert_eq!(history(&local, &copied, &[], Some("11-23T11:00")), "copies");
}

#[test]
fn accepted_deletion_gives_way_only_to_copies_with_later_writes() {
    let failed_back = on_volumes(verified("11-25T10:00", "c1", 300), "back", &MEMBERS);
    let copied = [
        in_source("11-23T10:00"),
        in_source("11-24T10:00"),
        failed_back,
    ];
    let mut last = after_failover("11-23T12:00", &copied[0]);
    last.snapshots[0].deletion_accepted = Some(time("11-23T13:00").into());
    let local = [last];
    assert_eq!(history(&local, &copied[..2], &[], None), "both");
    assert_eq!(history(&local, &copied, &[], None), "copies");
}

#[test]
fn points_from_before_a_failback_lose_to_the_restored_copies() {
    let copied = [in_source("11-23T10:00")];
    let stale = [verified("11-23T11:00", "c1", 50)];
    let mut restored = volumes("back", "11-23T12:00", None);
    for (index, volume) in restored.iter_mut().enumerate() {
        volume.snapshot = copy_id(&copied[0], index);
    }
    assert_eq!(history(&stale, &copied, &restored, None), "copies");

    // A rollback to this region's own point is no failback.
    let rolled_back = volumes("own", "11-23T12:00", Some(&stale[0]));
    assert_eq!(history(&stale, &copied, &rolled_back, None), "both");
}

#[test]
fn unverified_point_gives_way_only_if_its_blank_volumes_are_newer_than_the_first_copy() {
    let copied = [in_source("11-23T10:00")];
    let blank = on_volumes(unverified("11-23T12:00"), "blank", &MEMBERS);
    let created = |at| volumes("blank", at, None);
    let local = [blank.clone()];
    assert_eq!(
        history(&local, &copied, &created("11-23T11:00"), None),
        "copies"
    );
    assert_eq!(
        history(&local, &copied, &created("11-23T09:00"), None),
        "both"
    );

    let local = [verified("11-23T09:00", "c1", 50), blank];
    assert_eq!(
        history(&local, &copied, &created("11-23T11:00"), None),
        "both"
    );
}

#[test]
fn restore_from_copies_decides_for_other_etcd_clusters_only_for_a_day() {
    let original = in_source("11-23T10:00");
    let events = etcd_cluster("k8s.example.com", "events");
    let of_events = |point: RecoveryPoint| {
        let snapshots = point.snapshots.into_iter();
        snapshots.map(|snapshot| {
            let mut snapshot = snapshot.with_etcd_cluster(&events).to_ec2_snapshot();
            snapshot.id = SnapshotId::parse(&format!("{}-events", snapshot.id)).expect("an id");
            snapshot
        })
    };
    let originals = original
        .to_ec2_snapshots()
        .into_iter()
        .chain(of_events(original.clone()));
    let stale = of_events(verified("11-23T09:00", "c1", 50));
    let snapshots = originals
        .map(Snapshot::into_scheduled_copy)
        .chain(stale)
        .collect();
    let mut main = volumes("back", "11-23T12:00", None);
    for (index, volume) in main.iter_mut().enumerate() {
        volume.snapshot = copy_id(&original, index);
    }
    let is_undecided = |now| {
        let standby = failover::standby_etcd_clusters(&snapshots, &main, time(now));
        assert_eq!(standby[0].id, events);
        standby[0].is_undecided()
    };
    assert!(!is_undecided("11-23T13:00"));
    assert!(is_undecided("11-24T13:00"));
}

#[test]
fn revision_is_dated_by_the_first_point_that_has_it() {
    let local = [
        unverified("11-23T13:00"),
        verified("11-23T12:00", "c1", 70),
        verified("11-23T11:00", "c1", 70),
        verified("11-23T09:00", "c1", 60),
    ];
    let originals = in_source("11-23T10:00").to_ec2_snapshots().into_iter();
    let copies = originals.map(Snapshot::into_scheduled_copy).collect();
    let now = time("11-23T14:00");
    let catalog = DataCatalog::new(&main_etcd_cluster(), &local, &copies, &[], now);
    let sentence = catalog.copies[0].describe_revisions();
    let (here, there) = sentence.split_once(", ").expect("two parts");
    assert!(here.contains("70 since 2026-11-23 11:00"), "{sentence}");
    assert!(there.contains("100 since 2026-11-23 10:00"), "{sentence}");
}

#[test]
fn source_that_writes_after_a_failover_wins_unless_this_region_has_written_too() {
    let restored = in_source("11-23T10:00");
    let written = on_volumes(verified("11-23T13:00", "c1", 900), "blank-source", &MEMBERS);
    let copied = [restored.clone(), written];
    let running = after_failover("11-23T12:00", &restored);
    let never_started = running.clone().with_etcd_state("c1", 100);
    assert_eq!(history(&[running], &copied, &[], None), "both");
    assert_eq!(history(&[never_started], &copied, &[], None), "copies");
}

#[test]
fn unverified_copies_after_a_failover_raise_the_question_only_if_the_source_was_restored() {
    let restored = in_source("11-23T10:00");
    let local = [after_failover("11-23T12:00", &restored)];
    for (volumes, expected) in [("blank-source", "local"), ("back", "both")] {
        let later = on_volumes(unverified("11-24T10:00"), volumes, &MEMBERS);
        assert_eq!(
            history(&local, &[restored.clone(), later], &[], None),
            expected
        );
    }
}

#[test]
fn point_from_before_every_copy_still_skips_the_copies() {
    let originals = in_source("11-23T10:00").to_ec2_snapshots().into_iter();
    let copies = originals.map(Snapshot::into_scheduled_copy).collect();
    let local = [verified("11-22T09:00", "c1", 60)];
    let catalog = DataCatalog::new(
        &main_etcd_cluster(),
        &local,
        &copies,
        &[],
        time("11-23T14:00"),
    );
    let request = DataRequest {
        named: Some(time("11-22T09:00")),
        ..DataRequest::default()
    };
    assert!(catalog.skipped_copies(&request).is_some());
}
