//! Shows that a replay has led to the later database. It reads that database once.
//!
//! It cannot see a wrong value that was replaced or deleted before the later compaction.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::RangeInclusive;

use super::keys::{KeyChange, Keys, Newest};
use super::ledger::Ledger;
use super::log::LogEntries;
use super::place::{Written, checksum};
use super::refusal::{Difference, NoReplay};
use super::replay::{IfUncertain, Replay};
use super::stored::{StoredDatabase, StoredVersion};
use crate::bbolt::Order;

/// A sum of the versions of some revisions, which does not depend on their order.
#[derive(Clone, PartialEq, Eq)]
struct Digest {
    revisions: RangeInclusive<i64>,
    sum: u64,
}

impl Digest {
    /// `checksum` is that of the key, and of the value unless it is a deletion.
    fn add(&mut self, written: &Written, checksum: u32) {
        if !self.revisions.contains(&written.revision.main) {
            return;
        }
        let mut hasher = DefaultHasher::new();
        written.revision.hash(&mut hasher);
        written.numbers.hash(&mut hasher);
        written.place.is_deletion.hash(&mut hasher);
        checksum.hash(&mut hasher);
        self.sum = self.sum.wrapping_add(hasher.finish());
    }

    fn add_stored(&mut self, found: &StoredVersion<'_>) {
        self.add(&found.written, found.written.place.checksum);
    }

    fn add_change(&mut self, change: &KeyChange) {
        let checksum = match &change.deleted_key {
            Some(key) => checksum(key, &[]),
            None => change.written.place.checksum,
        };
        self.add(&change.written, checksum);
    }
}

/// The later database, and what has to be compared with it.
pub(super) struct Proof<'a> {
    later: &'a StoredDatabase,
    ledger: &'a Ledger,
    /// The versions of the history that neither database has compacted.
    replayed: Digest,
}

impl<'a> Proof<'a> {
    /// `ledger` is that of the later database.
    pub(super) fn new(
        earlier: &StoredDatabase,
        later: &'a StoredDatabase,
        ledger: &'a Ledger,
    ) -> Self {
        let compacted = earlier.first.max(later.first);
        let revisions = compacted.saturating_add(1)..=i64::MAX;
        Self {
            later,
            ledger,
            replayed: Digest { revisions, sum: 0 },
        }
    }

    /// Must be shown each version of the earlier database.
    pub(super) fn note_earlier(&mut self, found: &StoredVersion<'_>) {
        self.replayed.add_stored(found);
    }

    /// Checks a replay that has reached the later database's index.
    pub(super) fn check(
        mut self,
        replay: &mut Replay<'_>,
        log: &LogEntries,
    ) -> Result<(), NoReplay> {
        if replay.keys.revision != self.later.last {
            return Err(Difference::Revision {
                replayed: replay.keys.revision,
                stored: self.later.last,
            }
            .into());
        }
        self.check_versions(&replay.keys)?;
        self.check_ledger(replay, log)
    }

    fn check_versions(&mut self, keys: &Keys) -> Result<(), NoReplay> {
        let mut stored = Digest {
            sum: 0,
            ..self.replayed.clone()
        };
        let mut equal_keys = 0;
        let mut has_newer_version = false;
        let mut unknown_keys = Newest::default();
        self.later.each(Order::OfFile, |found| {
            stored.add_stored(&found);
            match keys.get(found.key) {
                None => unknown_keys.note(&found)?,
                Some(replayed) if is_same(replayed, &found.written) => equal_keys += 1,
                Some(replayed) => has_newer_version |= found.written.revision > replayed.revision,
            }
            Ok(())
        })?;
        if equal_keys != keys.count() || has_newer_version || !unknown_keys.are_all_deleted() {
            return Err(Difference::Keys.into());
        }
        for change in &keys.changes {
            self.replayed.add_change(change);
        }
        if stored != self.replayed {
            return Err(Difference::Versions.into());
        }
        Ok(())
    }

    /// etcd 3.4 stores its index only with a change of a key (`saveIndex` in `mvcc/kvstore.go`). So
    /// its leases and alarms may be those of any entry before the next such change.
    fn check_ledger(&self, replay: &mut Replay<'_>, log: &LogEntries) -> Result<(), NoReplay> {
        let Some(difference) = self.ledger_difference(replay) else {
            return Ok(());
        };
        while replay.index < log.last() {
            replay.advance(replay.index + 1, IfUncertain::Guess)?;
            if replay.keys.revision != self.later.last {
                break;
            }
            if self.ledger_difference(replay).is_none() {
                return Ok(());
            }
        }
        Err(difference.into())
    }

    fn ledger_difference(&self, replay: &Replay<'_>) -> Option<Difference> {
        if !replay.keys.has_just_these_leases(&self.ledger.leases) {
            return Some(Difference::Leases);
        }
        if replay.alarms != self.ledger.alarms {
            return Some(Difference::Alarms);
        }
        None
    }
}

fn is_same(replayed: &Written, stored: &Written) -> bool {
    replayed.revision == stored.revision
        && replayed.numbers == stored.numbers
        && replayed.place.checksum == stored.place.checksum
        && !stored.place.is_deletion
}

/// A database remembers even the members that were removed, so two of one cluster share one.
pub(super) fn check_members(earlier: &Ledger, later: &Ledger) -> Result<(), Difference> {
    let are_known = !earlier.members.is_empty() && !later.members.is_empty();
    if are_known && earlier.members.is_disjoint(&later.members) {
        return Err(Difference::Members);
    }
    Ok(())
}
