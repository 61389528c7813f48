use super::*;
use crate::backup::{BackupRunRequest, BackupTrigger};
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::volume::Volume;
use crate::model::fixtures::{main_etcd_cluster, point};
use crate::model::settings::BackupSettings;
use crate::model::snapshot::SnapshotState::Completed;
use crate::model::snapshot::backup_tags::{SnapshotDescription, decode_volume_tags};

/// The slots of three runs, two days apart. The first run's point is pinned and verified.
const SLOTS: [&str; 3] = [
    "2026-11-19T02:00:00Z",
    "2026-11-21T02:00:00Z",
    "2026-11-23T02:00:00Z",
];

/// Converts a snapshot to the version 0.1 format: all of its volume's tags, and only the request ID
/// in the description.
fn to_legacy_snapshot(snapshot: Snapshot) -> Snapshot {
    let request = SnapshotDescription::parse_with_tags(&snapshot.description, &snapshot.tags)
        .expect("a managed snapshot")
        .request;
    let mut tags = decode_volume_tags(&snapshot.tags).expect("the volume's tags");
    let kept_keys = [
        tags::RECOVERY_POINT,
        tags::VOLUME,
        tags::TRIGGER,
        tags::KEEP,
        tags::VERIFIED,
    ];
    tags.extend(
        kept_keys
            .iter()
            .filter_map(|key| Some(((*key).to_owned(), snapshot.tags.get(*key)?.clone()))),
    );
    Snapshot {
        tags,
        description: format!("etcd-volume-backup request={request}"),
        ..snapshot
    }
}

fn legacy_run(slot: &str) -> Vec<Snapshot> {
    let complete = point(slot, &[Completed; 3]);
    let complete = if slot == SLOTS[0] {
        complete.verified().pinned()
    } else {
        complete
    };
    complete
        .to_ec2_snapshots()
        .into_iter()
        .map(|snapshot| to_legacy_snapshot(snapshot.with_request_id(slot)))
        .collect()
}

fn legacy_snapshots() -> Vec<Snapshot> {
    SLOTS.iter().flat_map(|slot| legacy_run(slot)).collect()
}

fn all_clusters() -> Scope {
    Scope {
        clusters: ClusterSet::ALL,
        etcd_cluster: None,
    }
}

fn listing(snapshots: &[Snapshot]) -> Ec2Listing {
    Ec2Listing {
        snapshots: snapshots.iter().collect(),
        ..Ec2Listing::default()
    }
}

/// Builds a listing in which every member has a live volume.
fn listing_with_volumes(snapshots: &[Snapshot]) -> Ec2Listing {
    Ec2Listing {
        volumes: ["a", "b", "c"].map(Volume::for_member).to_vec(),
        ..listing(snapshots)
    }
}

fn plan_migration(snapshots: &[Snapshot]) -> MigrationPlan {
    plan(snapshots, &listing(snapshots), &all_clusters())
}

fn slots(plan: &MigrationPlan) -> Vec<String> {
    plan.points
        .iter()
        .map(|point| point.slot.to_string())
        .collect()
}

/// Tampering that a compromised control-plane node applies to the snapshots.
type Tampering = Box<dyn Fn(&mut Vec<Snapshot>)>;

/// Writes a change's new tags, and also removes the old ones if `removes` is set.
fn apply_change(snapshots: &mut [Snapshot], change: &SnapshotTagChange, removes: bool) {
    let snapshot = snapshots
        .iter_mut()
        .find(|snapshot| snapshot.id == change.snapshot)
        .expect("the snapshot");
    snapshot.tags.extend(change.write.clone());
    snapshot
        .tags
        .retain(|key, _| !removes || !change.remove.contains(key));
}

#[test]
fn migrated_snapshots_are_trusted() {
    let mut snapshots = legacy_snapshots();
    let plan = plan_migration(&snapshots);
    assert_eq!(
        (slots(&plan), &plan.warnings[..]),
        (
            SLOTS.iter().rev().map(ToString::to_string).collect(),
            &[][..]
        )
    );
    for change in plan.points.iter().flat_map(|point| &point.snapshots) {
        apply_change(&mut snapshots, change, true);
    }
    let classified = listing(&snapshots).snapshots;
    assert_eq!(
        (classified.trusted.len(), classified.untrusted.len()),
        (9, 0)
    );
    let [.., oldest] = &group_raw_points(classified.trusted)[&main_etcd_cluster()][..] else {
        panic!("expected recovery points")
    };
    assert!(oldest.is_valid() && oldest.is_pinned());
    assert_eq!(
        oldest.verdict(),
        None,
        "control-plane nodes could have written the verdict, so `verify` reads the point again"
    );
    assert_eq!(
        plan_migration(&snapshots).points,
        [],
        "a second migration should be empty"
    );
}

/// `backup` may run during a migration, or after an interrupted one.
#[test]
fn interrupted_migration_resumes_and_blocks_pruning() {
    let untouched = legacy_snapshots();
    let steps: Vec<(SnapshotTagChange, bool)> = plan_migration(&untouched)
        .points
        .into_iter()
        .flat_map(|point| {
            [false, true].map(|removes| {
                point
                    .snapshots
                    .clone()
                    .into_iter()
                    .map(move |change| (change, removes))
            })
        })
        .flatten()
        .collect();
    assert_eq!(steps.len(), 18);
    for done in 0..=steps.len() {
        let mut snapshots = untouched.clone();
        steps[..done]
            .iter()
            .for_each(|(change, removes)| apply_change(&mut snapshots, change, *removes));
        let request = BackupRunRequest {
            prune: true,
            ..BackupRunRequest::new("id", BackupTrigger::Manual, all_clusters())
        };
        let now = "2026-12-23T02:00:00Z".parse().expect("a time");
        let backup = crate::backup::plan(
            listing_with_volumes(&snapshots),
            &request,
            &BackupSettings::from_retention("keep-last=9"),
            now,
        );
        let deleted: usize = backup
            .etcd_clusters
            .iter()
            .map(|cluster| cluster.prune.deletions.len())
            .sum();
        assert_eq!(deleted, 0, "after {done} calls");
        let rest = plan_migration(&snapshots);
        assert!(rest.warnings.is_empty(), "{:?}", rest.warnings);
        for change in rest.points.iter().flat_map(|point| &point.snapshots) {
            apply_change(&mut snapshots, change, true);
        }
        assert_eq!(
            listing(&snapshots).snapshots.trusted.len(),
            9,
            "after {done} calls"
        );
    }
}

#[test]
fn tampered_snapshots_are_skipped_with_warning() {
    let changed = |n: usize, key: &'static str, value: &'static str| {
        move |snapshots: &mut Vec<Snapshot>| {
            snapshots[n] = snapshots[n].clone().with_tag(key, value);
        }
    };
    let swapped = |snapshots: &mut Vec<Snapshot>| {
        for (n, member) in [(3, "b/a,b,c"), (4, "a/a,b,c")] {
            snapshots[n] = snapshots[n].clone().with_tag("k8s.io/etcd/main", member);
        }
    };
    // A snapshot of the attacker's own volume that claims to be member a's.
    let forged = |slot: &'static str, request: &'static str| {
        move |snapshots: &mut Vec<Snapshot>| {
            let mut forged = point(slot, &[Completed]).with_volume("a", "vol-of-masters");
            forged.snapshots[0].id = SnapshotId::parse("snap-of-masters").expect("an id");
            snapshots.extend(
                forged
                    .to_ec2_snapshots()
                    .into_iter()
                    .map(|snapshot| to_legacy_snapshot(snapshot.with_request_id(request))),
            );
        }
    };
    let attacks: [(&str, Tampering, &[&str], &str); 7] = [
        (
            "moved",
            Box::new(changed(4, tags::RECOVERY_POINT, "2026-11-21T02:00:01Z")),
            &[SLOTS[1]],
            "from the same run",
        ),
        (
            "resized",
            Box::new(changed(4, tags::VOLUME, "id=vol-b type=io2 size=9 zone=x")),
            &[SLOTS[1]],
            "does not match",
        ),
        (
            "swapped",
            Box::new(swapped),
            &[SLOTS[1]],
            "other snapshots of that volume disagree",
        ),
        (
            "renamed",
            Box::new(changed(4, "k8s.io/etcd/other", "b/b")),
            &[SLOTS[1]],
            "several etcd tags",
        ),
        (
            "forged in an existing slot",
            Box::new(forged(SLOTS[1], SLOTS[1])),
            &[SLOTS[1]],
            "several volumes",
        ),
        (
            "forged by another run",
            Box::new(forged(SLOTS[1], "another")),
            &[],
            "snap-of-masters at 2026-11-21T02:00:00Z",
        ),
        (
            "forged in a separate slot",
            Box::new(forged("2026-11-21T03:00:00Z", "x")),
            &[],
            "was still using vol-a when the first snapshot",
        ),
    ];
    for (name, attack, lost, reason) in attacks {
        let mut snapshots = legacy_snapshots();
        attack(&mut snapshots);
        let plan = plan_migration(&snapshots);
        let left: Vec<&str> = SLOTS
            .into_iter()
            .rev()
            .filter(|slot| !lost.contains(slot))
            .collect();
        assert_eq!(slots(&plan), left, "{name}: {:?}", plan.warnings);
        assert!(
            plan.warnings
                .iter()
                .any(|warning| warning.message.contains(reason)),
            "{name}: {:?}",
            plan.warnings
        );
    }
}

#[test]
fn replaced_volume_is_migrated_with_warning() {
    let run_on_new_volume = |slot: &str| {
        let new = point(slot, &[Completed; 3])
            .with_volume("a", "vol-new")
            .to_ec2_snapshots();
        new.into_iter()
            .map(|snapshot| to_legacy_snapshot(snapshot.with_request_id(slot)))
            .collect()
    };
    let snapshots: Vec<Snapshot> = [
        legacy_run(SLOTS[0]),
        legacy_run(SLOTS[1]),
        run_on_new_volume(SLOTS[2]),
    ]
    .concat();
    let plan = plan_migration(&snapshots);
    assert_eq!(plan.points.len(), 3);
    let [warning] = &plan.warnings[..] else {
        panic!("{:?}", plan.warnings)
    };
    assert!(
        warning
            .message
            .contains("has snapshots of vol-new since 2026-11-23T02:00:00Z"),
        "{warning}"
    );
    let live = Volume::for_member("a").with_id("vol-new");
    let with_live_volume = Ec2Listing {
        volumes: vec![live],
        ..listing(&snapshots)
    };
    assert_eq!(
        super::plan(&snapshots, &with_live_volume, &all_clusters()).warnings,
        [],
        "the member has this volume now"
    );
}

#[test]
fn snapshot_at_tag_limit_is_skipped() {
    let mut snapshots = legacy_run(SLOTS[0]);
    let free_tags = tags::MAX_TAGS - snapshots[0].tags.len();
    for n in 0..free_tags {
        snapshots[0]
            .tags
            .insert(format!("label-{n}"), String::new());
    }
    let plan = plan_migration(&snapshots);
    assert_eq!(plan.points, []);
    assert!(
        plan.warnings[0]
            .message
            .contains("too many tags during retagging. Remove "),
        "{:?}",
        plan.warnings
    );
}

#[test]
fn listing_warns_about_unmigrated_points() {
    let classified = listing(&legacy_snapshots()).snapshots;
    let (managed, warnings) = classified.into_trusted(|_| true);
    let [warning] = &warnings[..] else {
        panic!("{warnings:?}")
    };
    assert_eq!(
        (managed.len(), warning.kind),
        (0, WarningType::MigrationNeeded)
    );
    assert!(
        warning
            .message
            .contains("are ignored until migrated: 3, the newest from 2026-11-23T02:00:00Z."),
        "{warning}"
    );
}

/// Version 0.1 kept the latest verified point under every policy. Its verdicts cannot be reused,
/// because they lack Raft positions and control-plane nodes could modify them.
#[test]
fn latest_verified_point_is_pinned() {
    let verified_run = |slot| {
        let point = point(slot, &[Completed; 3]).verified().to_ec2_snapshots();
        point
            .into_iter()
            .map(|snapshot| to_legacy_snapshot(snapshot.with_request_id(slot)))
            .collect::<Vec<_>>()
    };
    let mut snapshots = [
        verified_run(SLOTS[0]),
        verified_run(SLOTS[1]),
        legacy_run(SLOTS[2]),
    ]
    .concat();
    let plan = plan_migration(&snapshots);
    let [warning] = &plan.warnings[..] else {
        panic!("{:?}", plan.warnings)
    };
    assert!(
        warning
            .message
            .contains(&format!("Point {} is the newest", SLOTS[1])),
        "{warning}"
    );
    for change in plan.points.iter().flat_map(|point| &point.snapshots) {
        apply_change(&mut snapshots, change, true);
    }
    let pinned = listing(&snapshots)
        .snapshots
        .trusted
        .into_iter()
        .filter(|snapshot| snapshot.pinned);
    assert_eq!(
        pinned
            .map(|snapshot| snapshot.slot.to_string())
            .collect::<Vec<_>>(),
        [SLOTS[1]; 3]
    );
}

#[test]
fn forged_snapshot_beside_complete_point_allows_pruning() {
    let mut snapshots = legacy_snapshots();
    for change in plan_migration(&snapshots)
        .points
        .iter()
        .flat_map(|point| &point.snapshots)
    {
        apply_change(&mut snapshots, change, true);
    }
    // Control-plane nodes can forge such a snapshot at any time.
    let mut forged = point(SLOTS[0], &[Completed]).with_volume("a", "vol-of-masters");
    forged.snapshots[0].id = SnapshotId::parse("snap-of-masters").expect("an id");
    snapshots.extend(
        forged
            .to_ec2_snapshots()
            .into_iter()
            .map(|snapshot| to_legacy_snapshot(snapshot.with_request_id("later"))),
    );
    let request = BackupRunRequest {
        prune: true,
        ..BackupRunRequest::new("id", BackupTrigger::Manual, all_clusters())
    };
    let now = "2026-12-23T02:00:00Z".parse().expect("a time");
    let backup = crate::backup::plan(
        listing_with_volumes(&snapshots),
        &request,
        &BackupSettings::from_retention("keep-last=1"),
        now,
    );
    let deleted: usize = backup
        .etcd_clusters
        .iter()
        .map(|cluster| cluster.prune.deletions.len())
        .sum();
    assert_eq!(
        deleted, 3,
        "only the middle point should be pruned, because the first is pinned"
    );
}
