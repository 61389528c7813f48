//! The rules between the database, the WAL and the `.snap` files. Each file may be sound on its
//! own, and etcd would still not start, or would have lost data.

use crate::problems::Problems;
use crate::store::DatabaseFacts;
use crate::version::V3_1;
use crate::wal::{Gap, WalReplay};

/// Whether etcd would find a database that the leader sent with the snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SentDb {
    Present,
    Absent,
}

/// Whether the database is behind the snapshot, so that etcd looks for the one that the leader
/// sent.
pub(crate) fn needs_sent_db(store: Option<&DatabaseFacts>, replay: &WalReplay) -> bool {
    store.is_some_and(|store| store.consistent_index < replay.start.index)
}

/// Checks the rules:
///
/// 1. The database must not be ahead of the log. When etcd applies entries, it skips those up to
///    the consistent index (`apply.go`, `shouldApplyV3`), so it would silently drop the next ones.
///    But a follower applies entries while it saves them (`raft.go`, `raftNode.start`). After a
///    crash the leader sends them again, so then the other members count. If a segment is missing
///    or empty, more is lost than that. The commit index is no limit, because HardState is written
///    before a commit is known, and may be out of date in a crash image. The database's term must
///    not be later than the log's either, because a term is saved no later than its entries. But
///    etcd checks that only if it is told to (`ETCD_VERIFY`), and starts anyway. A database that a
///    3.4 restored can still have the term of the original cluster. A log without a HardState has
///    no term.
/// 2. The database must have reached the snapshot. etcd only replays what follows the snapshot, and
///    refuses to start without the leader's database (`RecoverSnapshotBackend`). kops' etcd 3.1.12
///    does not look for that one. It starts with a database that has applied nothing, but then
///    lacks the keys from before the snapshot (`NewServer`).
/// 3. The log must begin where the snapshot ends, or at 1 if there is no snapshot
///    (`selectWALFiles`, `ReadAll`).
/// 4. The log must have no gap (`ReadAll`: `ErrSliceOutOfRange`), and must reach the committed
///    index (otherwise raft's `loadState` panics: "out of range").
/// 5. Only the last segment may have a torn end. The WAL's decoder checks this rule.
pub(crate) fn judge(
    store: Option<&DatabaseFacts>,
    replay: &WalReplay,
    sent_db: SentDb,
    problems: &mut Problems,
) {
    judge_log(replay, problems);
    let Some(store) = store else { return };
    judge_db_against_log(store, replay, problems);

    // Rule 2.
    let index = store.consistent_index;
    let start = replay.start.index;
    if index >= start {
        return;
    }
    let is_3_1 = store.version == Some(V3_1);
    match sent_db {
        SentDb::Present if is_3_1 => problems.corrupt(format!(
            "the db is at index {index}, and etcd 3.1 would not switch to the database that the \
             leader sent, at index {start}"
        )),
        SentDb::Present => problems.degraded(format!(
            "the db is at index {index}; etcd would start from the database that the leader sent, \
             at index {start}"
        )),
        SentDb::Absent => problems.corrupt(format!(
            "the db has applied entries only up to {index}, but the newest snapshot is at index \
             {start}"
        )),
    }
}

/// Checks that the log is whole: rules 3 and 4.
fn judge_log(replay: &WalReplay, problems: &mut Problems) {
    let start = replay.start.index;
    if let Some(Gap { from, to }) = replay.gap {
        problems.corrupt(if from == 0 && start == 0 {
            format!("there is no snapshot, and the WAL's first entry is {to} instead of 1")
        } else if from == start {
            format!("the newest snapshot ends at {from}, but the next entry of the WAL is {to}")
        } else {
            format!("the WAL has a gap: entry {to} follows {from}")
        });
    }
    let last = replay.last.index;
    let commit = replay.state.commit;
    if last < commit {
        problems.corrupt(format!(
            "the WAL ends at entry {last}, but entries up to {commit} are committed"
        ));
    }
    if !replay.has_start {
        problems.corrupt("the WAL records neither its beginning nor a snapshot that exists");
    }
    if replay.identity.is_none() {
        problems.corrupt("the WAL does not name its member and etcd cluster");
    }
}

/// Checks that the database is not ahead of the log: rule 1.
fn judge_db_against_log(store: &DatabaseFacts, replay: &WalReplay, problems: &mut Problems) {
    let index = store.consistent_index;
    let last = replay.last.index;
    if index > last {
        let ahead = format!("the db is at index {index}, but the WAL ends at {last}");
        if replay.is_open && store.members.len() > 1 {
            problems.degraded(format!(
                "{ahead}. It can start only together with members that have the entries after it"
            ));
        } else {
            problems.corrupt(ahead);
        }
    }
    let db_term = store.term.unwrap_or_default();
    let log_term = replay.state.term;
    if log_term > 0 && db_term > log_term {
        problems.degraded(format!(
            "the db has reached term {db_term}, but the WAL only term {log_term}"
        ));
    }
}
