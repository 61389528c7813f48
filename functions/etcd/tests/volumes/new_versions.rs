//! Replays WALs written by etcd 3.6.12 and 3.7.1, and compares the result with a recorded watch.

use std::path::Path;
use std::sync::Arc;

use etcd_backup_etcd::files::{FileSystem, InMemoryFile, ReadOnlyFile, mount};
use etcd_backup_etcd::history::{History, PartialLog, ReplayError, consistent_index};
use etcd_backup_etcd::{EtcdDatabase, read_db_position};
use serde_json::Value;

use crate::image::VolumeImage;

const FIXTURE_DIR: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/history");
const DATA_DIR: &str = "data/token";

/// A watched write: the revision, the `ConfigMap` name, and its `data.v` (`None` for a deletion).
type WatchedWrite = (i64, String, Option<String>);

fn mount_fixture(name: &str) -> Box<dyn FileSystem> {
    let image = VolumeImage::open(&Path::new(FIXTURE_DIR).join(format!("{name}.img.zst")));
    mount(Arc::new(image)).expect("the image should mount")
}

fn open_db(name: &str) -> Arc<dyn ReadOnlyFile> {
    let db =
        EtcdDatabase::open(mount_fixture(name).as_ref(), DATA_DIR).expect("the db should open");
    db.into_file().into()
}

fn replay(earlier: &str, later: &str, others: &[&str]) -> Result<History, ReplayError> {
    let index = consistent_index(open_db(earlier).as_ref())?;
    let spool = Box::new(InMemoryFile(Vec::new()));
    let mut log = PartialLog::read(mount_fixture(later).as_ref(), DATA_DIR, index, spool)?;
    for other in others {
        log.fill_gaps(mount_fixture(other).as_ref(), DATA_DIR)?;
    }
    History::replay_between(open_db(earlier), open_db(later), &log.into_complete()?)
}

fn assert_matches_watch(history: &History, watch: &str) {
    let reach = history.coverage();
    let is_in_range = |revision: i64| revision > reach.first && revision <= reach.last;
    let watch = std::fs::read(Path::new(FIXTURE_DIR).join(format!("{watch}.json")))
        .expect("the watch file should exist");
    let mut watched: Vec<WatchedWrite> =
        serde_json::from_slice(&watch).expect("the JSON should parse");
    watched.retain(|(revision, ..)| is_in_range(*revision));

    let mut replayed: Vec<WatchedWrite> = Vec::new();
    let result = history.for_each_version(reach.last, &mut |version| {
        let key = String::from_utf8_lossy(version.key);
        if let Some(name) = key.strip_prefix("/registry/configmaps/a/")
            && is_in_range(version.revision)
        {
            let value = version.value.map(|value| {
                let object: Value = serde_json::from_slice(value).expect("the JSON should parse");
                object["data"]["v"]
                    .as_str()
                    .expect("the field should be a string")
                    .to_owned()
            });
            replayed.push((version.revision, name.to_owned(), value));
        }
        Ok(())
    });
    result.expect("the versions should be readable");
    assert!(!watched.is_empty());
    assert_eq!(replayed, watched);
    assert_eq!(history.warnings(), [""; 0]);
}

/// Since 3.6, a leader keeps only 5,000 entries for a follower to catch up with
/// (`DefaultSnapshotCatchUpEntries` in `server/etcdserver/server.go`). Each member missed more
/// entries than that while it was down, so each WAL has a gap.
#[test]
fn rolling_update_wal_gaps_are_filled_from_peers() {
    let members = ["3.6-rolled-a", "3.6-rolled-b", "3.6-rolled-c"];
    for member in members {
        let alone = replay("3.6-before", member, &[]).err();
        assert!(matches!(alone, Some(ReplayError::Gap { .. })), "{alone:?}");

        let others: Vec<&str> = members
            .into_iter()
            .filter(|other| *other != member)
            .collect();
        let history = replay("3.6-before", member, &others).expect("the replay should succeed");
        assert_eq!(
            (history.coverage().first, history.coverage().last),
            (1, 16_708)
        );
        assert_matches_watch(&history, "3.6");
    }
}

#[test]
fn replay_rejects_entries_from_another_cluster() {
    let refusal = replay(
        "3.6-before",
        "3.6-rolled-a",
        &["3.7-killed", "3.6-rolled-b"],
    )
    .err();
    assert!(
        matches!(refusal, Some(ReplayError::VerificationFailed(_))),
        "{refusal:?}"
    );
}

#[test]
fn etcd_3_7_compactions_elections_and_kills_replay_exactly() {
    let copies = ["3.7-started", "3.7-compacted", "3.7-elected", "3.7-killed"];
    for (index, earlier) in copies.iter().enumerate() {
        for later in &copies[index + 1..] {
            let history = replay(earlier, later, &[]).expect("the replay should succeed");
            assert_matches_watch(&history, "3.7");
        }
    }
}

#[test]
fn replay_skips_nested_put_rejected_by_quota() {
    let history =
        replay("3.7-nested-before", "3.7-nested-after", &[]).expect("the replay should succeed");
    assert_matches_watch(&history, "3.7-nested");
}

#[test]
fn database_without_wal_still_has_position() {
    let position = |name| {
        read_db_position(mount_fixture(name).as_ref(), DATA_DIR).expect("the db should be readable")
    };
    let (complete, without_wal) = (position("3.7-killed"), position("3.7-killed-without-log"));
    assert_eq!(complete.revision, without_wal.revision);
    assert_eq!((without_wal.cluster, without_wal.member), (None, None));
    let other_member = position("3.7-elected");
    assert!(complete.cluster.is_some() && complete.cluster == other_member.cluster);
    assert_ne!(complete.member, other_member.member);
}
