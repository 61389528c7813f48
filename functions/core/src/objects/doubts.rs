//! Why the objects in a member's database may not be the latest ones.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::findings::Findings;
use etcd_backup_contract::text;

/// The doubt about a data directory from which etcd could not be restored.
#[must_use]
pub fn doubt_of_verdict(findings: &Findings) -> Option<Text> {
    let verdict = findings.verdict;
    if verdict.is_restorable() {
        return None;
    }
    Some(text![
        "the snapshot's objects may be outdated, because its verdict is {verdict}: ",
        Text::from_stored(findings.reason.as_ref()?)
    ])
}

/// The doubt about a database that is read without the tail of its log.
///
/// The log's last entry counts, and not its `commit`: etcd acknowledges a write before it has
/// stored that the write is committed (raft's `MustSync`).
#[must_use]
pub fn doubt_of_tail(findings: &Findings) -> Option<Text> {
    let ahead = findings
        .wal_last_index?
        .saturating_sub(findings.consistent_index?);
    if ahead == 0 {
        return None;
    }
    Some(text![
        "the member's log is ahead of its database by {ahead} entries. The last few seconds of \
         writes may be missing"
    ])
}
