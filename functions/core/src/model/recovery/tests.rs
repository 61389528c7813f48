//! Tests for storing recovery records in snapshot tags.

use etcd_backup_contract::recover::Way;

use super::history;
use crate::model::ec2::ids::{EtcdCluster, Member, SnapshotId, VolumeId};
use crate::model::ec2::tags;
use crate::model::fixtures::managed_snapshot;
use crate::model::recovery::record::{
    GroupSize, Milestone, RebuildIntent, RecordedSurvivor, RecoveryRecord, UnconfirmedMember,
};
use crate::model::snapshot::{Snapshot, SnapshotState};

const ID: &str = "20261123T021500.041Z-1a2b3c4d";
const LATER_ID: &str = "20261123T021501.000Z-00000000";
const TIME: &str = "2026-11-23T02:16:00Z";

fn anchor_snapshot() -> Snapshot {
    managed_snapshot("2026-11-23T02:00:00Z", "a", SnapshotState::Completed).to_ec2_snapshot()
}

/// Adds a record in the version 0.4 format to the snapshot, along with the given extra record tags.
fn with_record(mut snapshot: Snapshot, id: &str, extra_tags: &[(&str, &str)]) -> Snapshot {
    let source = anchor_snapshot().id;
    let intent = format!(
        r#"{{"etcd":{{"main":{{"members":{{"a":["{source}",1,["vol-old"]]}},"point":"2026-11-23T02:00:00Z"}}}},"#
    );
    let rest = r#""replace":true,"sizes":{"a.masters":{"desired":1,"min":0}}}"#;
    let all = [("intent/1", intent.as_str()), ("intent/2", rest)]
        .into_iter()
        .chain(extra_tags.iter().copied());
    snapshot.tags.extend(
        all.map(|(key, value)| (format!("etcd-backup/recovery/{id}/{key}"), value.to_owned())),
    );
    snapshot
}

#[test]
fn record_round_trips_through_tags() {
    let extra_tags = [
        ("volumes/1", r#"["vol-new"]"#),
        ("recover-proven", "2026-11-23T02:16:00Z events/c"),
        ("unknown", "later"),
    ];
    let [record] = &RecoveryRecord::parse_all(&with_record(anchor_snapshot(), ID, &extra_tags))[..]
    else {
        panic!("expected one record")
    };
    assert_eq!(
        record
            .volumes()
            .map(ToString::to_string)
            .collect::<Vec<_>>(),
        ["vol-old", "vol-new"]
    );
    assert_eq!(
        record.intent.sizes["a.masters"],
        GroupSize { min: 0, desired: 1 }
    );
    let unconfirmed = [UnconfirmedMember {
        etcd_cluster: EtcdCluster::parse("events").unwrap(),
        member: Member::parse("c").unwrap(),
    }];
    assert_eq!(
        record.milestones[&(Way::Forward, Milestone::HealthChecked)].unconfirmed,
        unconfirmed
    );

    let mut rewritten = anchor_snapshot();
    rewritten.tags.extend(record.intent_tags().tags);
    rewritten.tags.extend(
        record
            .volumes_tags(&[record.created_volumes.as_ref().unwrap().first().unwrap()])
            .tags,
    );
    rewritten.tags.extend(
        record
            .health_check_tags(TIME.parse().unwrap(), &unconfirmed)
            .tags,
    );
    assert_eq!(
        RecoveryRecord::parse_all(&rewritten),
        std::slice::from_ref(record)
    );
    assert!(
        rewritten.to_managed().is_some(),
        "the snapshot should still be managed"
    );
}

#[test]
fn record_requires_trusted_restored_snapshot() {
    let other =
        managed_snapshot("2026-11-23T01:00:00Z", "a", SnapshotState::Completed).to_ec2_snapshot();
    for snapshot in [
        anchor_snapshot().with_tag(tags::CLUSTER, "k8s.example.com"),
        anchor_snapshot().into_copy(),
        other,
    ] {
        assert_eq!(
            RecoveryRecord::parse_all(&with_record(snapshot, ID, &[])),
            []
        );
    }
    assert_eq!(
        RecoveryRecord::parse_all(&with_record(anchor_snapshot(), ID, &[("intent/2", "}")])),
        []
    );
}

#[test]
fn trailing_data_from_concurrent_writer_is_ignored() {
    let undo = format!(r#"{{"at":"{TIME}","returns":true,"sizes":{{}}}}"#);
    let records = RecoveryRecord::parse_all(&with_record(
        anchor_snapshot(),
        ID,
        &[("undo/1", &undo), ("undo/2", r#"n":1}}}"#)],
    ));
    assert_eq!(records[0].direction(), Way::Back);
}

#[test]
fn record_that_stopped_nodes_wins_otherwise_earliest() {
    let (down, ended) = (("recover-down", TIME), ("recover-ended", TIME));
    for (earlier, later, open, last) in [
        (vec![], vec![], Some(ID), Some(ID)),
        (vec![], vec![down], Some(LATER_ID), Some(LATER_ID)),
        (vec![down], vec![down], Some(ID), Some(ID)),
        (vec![down, ended], vec![], Some(LATER_ID), Some(LATER_ID)),
        (vec![down, ended], vec![ended], None, Some(ID)),
    ] {
        let records = RecoveryRecord::parse_all(&with_record(
            with_record(anchor_snapshot(), ID, &earlier),
            LATER_ID,
            &later,
        ));
        let found = [
            history::active_record(&records),
            history::last_record(&records),
        ]
        .map(|record| record.map(|record| record.id.as_str()));
        assert_eq!(found, [open, last], "{earlier:?}, {later:?}");
    }
}

/// To older releases, a survivor's volume must appear as both the member's old and new volume, and
/// the cutover milestone must be invisible. The `older_release_does_no_harm_at_any_milestone`
/// scenario runs the real 0.5 binary against such a record.
#[test]
fn survivor_record_is_safe_for_older_releases() {
    let mut record = RecoveryRecord::parse_all(&with_record(anchor_snapshot(), ID, &[])).remove(0);
    let survivor = RecordedSurvivor {
        volume: VolumeId::parse("vol-survivor").unwrap(),
        temp_snapshot: SnapshotId::parse("snap-probe").unwrap(),
    };
    for restored in record.intent.etcd.values_mut() {
        restored.rebuild = Some(RebuildIntent {
            survivors: [(Member::parse("b").unwrap(), survivor.clone())].into(),
            ..RebuildIntent::default()
        });
    }
    let new = VolumeId::parse("vol-new").unwrap();
    let mut snapshot = anchor_snapshot();
    for part in [
        record.intent_tags(),
        record.volumes_tags(&[&new]),
        record.milestone_tags(Milestone::Cutover, TIME.parse().unwrap()),
    ] {
        snapshot.tags.extend(part.tags);
    }

    let stored: String = snapshot.tags.values().cloned().collect();
    assert!(
        stored.contains(r#""b":["snap-probe",1,["vol-survivor"]]"#),
        "{stored}"
    );
    assert!(stored.contains(r#"["vol-new","vol-survivor"]"#), "{stored}");
    assert!(
        !snapshot
            .tags
            .keys()
            .any(|key| key.ends_with("/recover-cut"))
    );

    let parsed = RecoveryRecord::parse_all(&snapshot).remove(0);
    assert!(parsed.has_reached(Milestone::Cutover));
    assert_eq!(
        (parsed.intent, parsed.created_volumes),
        (record.intent, Some(vec![new]))
    );
}
