//! Replays the fixtures' WALs. A WAL that starts at the first entry is replayed onto an empty
//! database, and the result is verified against the database on the same volume.

use std::sync::Arc;

use etcd_backup_etcd::EtcdDatabase;
use etcd_backup_etcd::files::{FileSystem, InMemoryFile, ReadOnlyFile, mount};
use etcd_backup_etcd::history::{History, LogEntries, ReplayError, consistent_index};
use etcd_writers::bbolt::{self, FIRST_PAGE, PageSpec, inline_bucket};

use crate::image::{VolumeFixture, fixture, fixtures};

/// Builds a database with empty `key` and `meta` buckets.
fn empty_db() -> Arc<dyn ReadOnlyFile> {
    let root = PageSpec::Leaf(vec![
        inline_bucket("key", Vec::new()),
        inline_bucket("meta", Vec::new()),
    ]);
    let file = bbolt::file([(FIRST_PAGE, 1); 2], &[root.encode(FIRST_PAGE)]);
    Arc::new(InMemoryFile(file))
}

/// A member's files on a fixture volume.
struct MountedMember {
    files: Box<dyn FileSystem>,
    data_dir: String,
    db: Arc<dyn ReadOnlyFile>,
}

impl MountedMember {
    fn from_fixture(fixture: &VolumeFixture) -> Self {
        let files = mount(Arc::new(fixture.image())).expect("the image should mount");
        let data_dir = fixture
            .text("data_dir")
            .expect("data_dir should be recorded")
            .to_owned();
        let db = EtcdDatabase::open(files.as_ref(), &data_dir).expect("the db should open");
        Self {
            db: db.into_file().into(),
            files,
            data_dir,
        }
    }

    fn wal_after(&self, base: &dyn ReadOnlyFile) -> Result<LogEntries, ReplayError> {
        let spool = Box::new(InMemoryFile(Vec::new()));
        let index = consistent_index(base)?;
        LogEntries::read(self.files.as_ref(), &self.data_dir, index, spool)
    }

    fn replay_from(&self, earlier: Arc<dyn ReadOnlyFile>) -> Result<History, ReplayError> {
        let log = self.wal_after(earlier.as_ref())?;
        History::replay_between(earlier, Arc::clone(&self.db), &log)
    }
}

#[test]
fn full_wal_replays_or_fails_with_reason() {
    let mut refused = Vec::new();
    for fixture in fixtures() {
        if fixture.expected_verdict() == "unsupported" {
            continue;
        }
        match MountedMember::from_fixture(&fixture).replay_from(empty_db()) {
            Ok(history) => {
                assert_eq!(history.coverage().first, 1, "{}", fixture.name);
                assert_final_revision(&history, &fixture);
            }
            Err(reason) => refused.push((fixture.name, reason)),
        }
    }
    let purged = ReplayError::Purged { needed: 1 };
    let expected = [
        ("3.6-purged-crash", purged.clone()),
        // This member and `3.7-sent-db-c` have a gap in their WALs, because they received the
        // leader's database instead of those entries.
        ("3.7-learner", ReplayError::Gap { from: 1, to: 4621 }),
        ("3.7-purged-crash", purged.clone()),
        (
            "3.7-sent-db-c",
            ReplayError::Gap {
                from: 1214,
                to: 3719,
            },
        ),
        ("3.8dev-purged-crash", purged.clone()),
        ("upgraded-3.7-young", purged),
    ];
    assert_eq!(
        refused,
        expected.map(|(name, reason)| (name.to_owned(), reason))
    );
}

#[test]
fn wal_tail_replay_reaches_same_revision_as_etcd() {
    for fixture in fixtures() {
        if fixture.expected_verdict() == "unsupported"
            || fixture.number("replayed_revision").is_none()
        {
            continue;
        }
        let member = MountedMember::from_fixture(&fixture);
        let log = member
            .wal_after(member.db.as_ref())
            .expect("the WAL should be readable");
        let history = History::with_tail(member.db, &log).expect("the tail should replay");
        assert_final_revision(&history, &fixture);
    }
}

fn assert_final_revision(history: &History, fixture: &VolumeFixture) {
    let name = &fixture.name;
    let reach = history.coverage();
    assert_eq!(history.warnings(), [""; 0], "{name}");
    assert_eq!(
        Some(reach.last_verified.cast_unsigned()),
        fixture.number("revision"),
        "{name}"
    );
    let Some(reached) = fixture.number("replayed_revision") else {
        return;
    };
    // The fixture's revision can be higher than the replay's, because a member that starts alone
    // also commits the uncommitted entries at the end of its WAL.
    let uncommitted = fixture
        .number("wal_last_index")
        .expect("the fixture should have the index")
        - fixture
            .number("commit_index")
            .expect("the fixture should have the index");
    let last = reach.last.cast_unsigned();
    assert!(
        (last..=last + uncommitted).contains(&reached),
        "{name}: {reach:?}, {reached}"
    );
}

#[test]
fn replay_can_start_from_another_members_database() {
    let earlier = MountedMember::from_fixture(&fixture("member-a"));
    let later = fixture("member-c");
    let history = MountedMember::from_fixture(&later)
        .replay_from(earlier.db)
        .expect("the replay should succeed");
    assert_final_revision(&history, &later);
}
