//! Chooses the version that `--overwrite` gives one named object, if nobody has named a moment.

use jiff::Timestamp;

use crate::manifest::edit::OWNERS;
use crate::timeline::{ObjectChange, What};

/// An object that the cluster has, beside its version in the newest snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NamedObject {
    /// The revision that has written that version. The history after it has nothing about the
    /// object.
    pub last_write: i64,
    pub(crate) since: Since,
    /// What it has in the cluster.
    pub(crate) contents: u64,
}

/// What has happened to an object since the newest snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Since {
    Untouched,
    Changed,
    /// It has the snapshot's contents, although it was written since.
    Restored,
    /// An earlier run has given it those contents again, and has not finished it.
    BeingRestored,
}

/// Which version an object gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VersionChoice {
    /// That of the newest snapshot, because the last change came later.
    Newest,
    /// The one before its last change.
    Before(ObjectVersion),
    /// It has an earlier version again, so taking the last change back would undo an undelete.
    AlreadyRestored(ObjectVersion),
    /// It keeps what it has, which is the version of the newest snapshot.
    Unchanged,
}

impl NamedObject {
    /// `versions` are those of the history, newest first.
    #[must_use]
    pub fn choose(&self, versions: &[ObjectVersion]) -> VersionChoice {
        let earlier = versions.get(1..).unwrap_or_default();
        // This comes first. Right after an undelete, the object differs from the newest snapshot
        // too.
        if let Some(restored) = earlier.iter().find(|version| self.has(version)) {
            return VersionChoice::AlreadyRestored(*restored);
        }
        match (self.since, earlier.first()) {
            (Since::Changed | Since::BeingRestored, _) => VersionChoice::Newest,
            (Since::Untouched, Some(before)) => VersionChoice::Before(*before),
            (Since::Untouched | Since::Restored, _) => VersionChoice::Unchanged,
        }
    }

    /// Whether the object in the cluster has the contents of this version.
    #[must_use]
    pub fn has(&self, version: &ObjectVersion) -> bool {
        self.contents == version.contents
    }
}

/// The contents that an object had for a while.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ObjectVersion {
    /// The last revision that is known to have them.
    pub revision: i64,
    /// When it got them. `None` if that is not known.
    pub since: Option<Timestamp>,
    contents: u64,
}

/// The versions of one object, newest first. `changes` come newest first too, and may be those of
/// several timelines with gaps between them.
#[must_use]
pub fn versions_of(changes: &[ObjectChange]) -> Vec<ObjectVersion> {
    let mut versions = Vec::<ObjectVersion>::new();
    let mut newer: Option<&ObjectChange> = None;
    // `undelete` itself gives an object its owners in a write of their own.
    for change in changes.iter().filter(|change| change.fields != [OWNERS]) {
        let ended_by = newer.replace(change);
        let (Some(contents), What::Existed | What::Created | What::Changed) =
            (change.contents, change.what)
        else {
            continue;
        };
        let since = if change.what == What::Existed {
            None
        } else {
            change.time
        };
        let revision = match ended_by {
            Some(end) if end.what != What::Existed => end.revision - 1,
            // The same contents on both sides of a gap are one version.
            Some(end) if end.contents == Some(contents) => {
                if let Some(same) = versions.last_mut() {
                    same.since = since;
                }
                continue;
            }
            _ => change.revision,
        };
        versions.push(ObjectVersion {
            revision,
            since,
            contents,
        });
    }
    versions
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kinds::identity::{Identity, Kind};

    fn change(revision: i64, what: What, contents: u64) -> ObjectChange {
        ObjectChange {
            object: Identity {
                kind: Kind::default(),
                namespace: None,
                name: "login".to_owned(),
            },
            revision,
            time: None,
            what,
            contents: (what != What::Deleted).then_some(contents),
            fields: Vec::new(),
            manager: None,
        }
    }

    fn revisions(changes: &[ObjectChange]) -> Vec<i64> {
        let versions = versions_of(changes);
        versions.iter().map(|version| version.revision).collect()
    }

    #[test]
    fn a_version_lasts_until_the_next_change_or_the_beginning_of_its_deletion() {
        let changes = [
            change(50, What::Created, 3),
            change(40, What::Deleted, 2),
            change(30, What::DeletionBegun, 2),
            change(20, What::Changed, 2),
            change(10, What::Existed, 1),
        ];
        assert_eq!(revisions(&changes), [50, 29, 19]);
    }

    #[test]
    fn a_gap_is_a_change_only_if_the_contents_differ_across_it() {
        let across = |before| {
            [
                change(80, What::Existed, 1),
                change(10, What::Existed, before),
            ]
        };
        assert_eq!(revisions(&across(1)), [80]);
        assert_eq!(revisions(&across(2)), [80, 10]);
    }

    #[test]
    fn the_last_change_is_taken_back_once_whether_or_not_a_snapshot_has_seen_that() {
        const RIGHT: u64 = 1;
        const WRONG: u64 = 2;
        let live = |since, contents| NamedObject {
            last_write: 20,
            since,
            contents,
        };
        let mut changes = vec![
            change(20, What::Changed, WRONG),
            change(10, What::Existed, RIGHT),
        ];
        let versions = versions_of(&changes);
        let right = versions[1];
        for (object, choice) in [
            (live(Since::Untouched, WRONG), VersionChoice::Before(right)),
            (
                live(Since::Changed, RIGHT),
                VersionChoice::AlreadyRestored(right),
            ),
            (live(Since::Changed, 3), VersionChoice::Newest),
            // The second run after that one.
            (live(Since::Restored, WRONG), VersionChoice::Unchanged),
        ] {
            assert_eq!(object.choose(&versions), choice, "{object:?}");
        }

        changes.insert(0, change(30, What::Changed, RIGHT));
        assert_eq!(
            live(Since::Untouched, RIGHT).choose(&versions_of(&changes)),
            VersionChoice::AlreadyRestored(right)
        );
    }
}
