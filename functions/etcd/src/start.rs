//! Decides whether etcd would start, depending on its version.
//!
//! A cluster has the lowest version of its members, and during an upgrade a member may be one
//! version ahead. So a member of a 3.6 cluster starts like 3.6 or like 3.7. etcd 3.6 refuses a 3.7
//! cluster. [`crate::log`] says how each version starts.

use crate::blocks::Unreadable;
use crate::fault::{Fault, broken};
use crate::log::Log;
use crate::problems::Problems;
use crate::rules;
use crate::store::Store;
use crate::version::{V3_5, V3_6, V3_7, V3_8};
use crate::wal::Replay;

/// Reads the log from each position at which an etcd of the database's version would start, and
/// judges the log from there on.
pub(crate) fn judge(
    log: &Log<'_>,
    store: Option<&Store>,
    problems: &mut Problems,
) -> Result<Option<Replay>, Unreadable> {
    // In the first seconds of a cluster's life there is no version. Then the `.snap` files show how
    // etcd starts.
    let told = store.and_then(|store| store.version);
    let version = told.unwrap_or(if log.has_snaps() { V3_5 } else { V3_8 });
    let (mut of_snap, mut of_record) = (Problems::default(), Problems::default());
    let (mut from_snap, mut from_record) = (None, None);
    if version < V3_8 {
        let read = log.read_from_snap(&mut of_snap);
        from_snap = start(log, store, read, &mut of_snap)?;
    }
    if version >= V3_6 {
        let mut read = log.read_from_record(from_snap.as_ref());
        if told.is_some() {
            read = read.and_then(without_v2_requests);
        }
        from_record = start(log, store, read, &mut of_record)?;
    }
    if version >= V3_7 {
        problems.join(of_record);
        problems.join_weakened("after a downgrade etcd 3.6", of_snap);
        return Ok(from_record.or(from_snap));
    }
    match (of_snap.is_corrupt(), of_record.is_corrupt()) {
        (true, false) if version == V3_6 => problems.join_weakened("etcd 3.6", of_snap),
        (false, true) => {
            problems.join(of_snap);
            problems.join_weakened("etcd 3.7", of_record);
            return Ok(from_snap);
        }
        _ => problems.join(of_snap),
    }
    problems.join(of_record);
    Ok(from_snap.or(from_record))
}

/// Checks the rules for one start position.
fn start(
    log: &Log<'_>,
    store: Option<&Store>,
    read: Result<Replay, Fault>,
    problems: &mut Problems,
) -> Result<Option<Replay>, Unreadable> {
    let Some(replay) = problems.note(read)? else {
        return Ok(None);
    };
    let mut has_sent_db = false;
    if rules::needs_sent_db(store, &replay) {
        let found = log.has_sent_db(replay.start.index);
        // Data that this crate does not understand may be sound, so nothing is known about the
        // etcd.
        let may_be = matches!(found, Err(Fault::Unsupported(_)));
        has_sent_db = problems.note(found)?.unwrap_or(may_be);
    }
    rules::judge(store, &replay, has_sent_db, problems);
    Ok(Some(replay))
}

/// etcd 3.7 has no v2 store any more. It panics if the log still has unapplied requests to it.
fn without_v2_requests(replay: Replay) -> Result<Replay, Fault> {
    match replay.v2_request {
        Some(index) => Err(broken(format!(
            "entry {index} of the WAL is a request to the v2 store, which etcd 3.5 wrote: let \
             etcd 3.6 start on it first, and take a snapshot of its log"
        ))),
        None => Ok(replay),
    }
}
