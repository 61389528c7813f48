//! Searches the last writes in a member's log, without its database.

use super::log::MemberLog;
use super::request::{Operation, Request};
use crate::blocks::Unreadable;
use crate::wal::KeptContents;

/// How many entries are searched. A cluster of 100 nodes writes as many in about five minutes.
const SEARCHED: u64 = 10_000;

/// Shows `read` the key and the value of each put, from the entry `last_index` backwards, until it
/// returns something. A put counts when it was asked for, even if its transaction has failed.
pub fn find_last_put<T>(
    log: MemberLog<'_>,
    last_index: u64,
    read: impl Fn(&[u8], &[u8]) -> Option<T>,
) -> Result<Option<T>, Unreadable> {
    let after = last_index.saturating_sub(SEARCHED);
    let Some(excerpt) = log.excerpt(after, None, KeptContents::Requests)? else {
        return Ok(None);
    };
    for index in (after..=last_index).rev() {
        let Some(entry) = excerpt.entry(index)? else {
            break;
        };
        if let Ok(Request::Operation(operation)) = Request::read(&entry.contents)
            && let Some(found) = find_in(&operation, &read)
        {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

fn find_in<T>(operation: &Operation<'_>, read: &impl Fn(&[u8], &[u8]) -> Option<T>) -> Option<T> {
    match operation {
        Operation::Put(put) => read(put.key, put.value),
        Operation::Transaction(transaction) => {
            let mut operations = transaction.success.iter().rev();
            operations.find_map(|operation| find_in(operation, read))
        }
        Operation::Read { .. } | Operation::Delete(_) => None,
    }
}
