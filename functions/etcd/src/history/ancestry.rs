//! Proves that a member's earlier copy may join a member that has gone on since.
//!
//! Raft takes two entries of the same index and term for the same entry. After a roll-back that is
//! wrong: etcd gives out the same indexes and terms a second time, under the same ids. A copy from
//! the abandoned timeline then joins without an error, and keeps other data for ever. Only the
//! contents of the entries show that, because each request has an id that no other has
//! (`pkg/idutil` in etcd).

use etcd_backup_contract::findings::Findings;
use etcd_backup_contract::position::Ancestry;

use super::log::{Excerpt, MemberLog};
use crate::blocks::Unreadable;
use crate::wal::KeptContents;

/// How many of the earlier copy's last entries are compared.
const COMPARED: u64 = 1_000;

/// A leader keeps 5,000 entries from before its last Raft snapshot, and sends its whole database to
/// a member that needs an earlier one (`DefaultSnapshotCatchUpEntries`). That number can be
/// changed, so this is four times as much.
const FAR_BEHIND: u64 = 20_000;

/// Compares the end of the earlier log with the same entries in the later one. Each comes with what
/// the examination of its volume has found.
pub fn ancestry(
    (earlier, of_earlier): (MemberLog<'_>, &Findings),
    (later, of_later): (MemberLog<'_>, &Findings),
) -> Result<Ancestry, Unreadable> {
    let (Some(earlier_end), Some(later_end)) = (of_earlier.wal_last_index, of_later.wal_last_index)
    else {
        return Ok(Ancestry::Unproven);
    };
    // A database applies only committed entries, and can be ahead of the logged commit.
    let committed = of_earlier.commit.max(of_earlier.consistent_index);
    let committed = committed.unwrap_or(earlier_end);
    if committed > later_end {
        let index = later_end + 1;
        return Ok(Ancestry::Differs { index });
    }

    let after = earlier_end.saturating_sub(COMPARED);
    let end = earlier_end.min(later_end);
    let earlier = earlier.excerpt(after, None, KeptContents::All)?;
    let later = later.excerpt(after, Some(end), KeptContents::All)?;
    let compared = match earlier.zip(later) {
        Some((earlier, later)) => compare(&earlier, &later, end, committed)?,
        None => Ancestry::Unproven,
    };

    let is_far_behind = earlier_end.saturating_add(FAR_BEHIND) < of_later.snapshot_index;
    if compared == Ancestry::Unproven && is_far_behind {
        return Ok(Ancestry::Overwritten);
    }
    Ok(compared)
}

/// Goes back from this index for as long as both logs have each entry.
fn compare(
    earlier: &Excerpt,
    later: &Excerpt,
    end: u64,
    committed: u64,
) -> Result<Ancestry, Unreadable> {
    let mut result = Ancestry::Unproven;
    let mut is_kept_by_raft = false;
    for index in (1..=end).rev() {
        let (Some(own), Some(other)) = (earlier.entry(index)?, later.entry(index)?) else {
            break;
        };
        // A leader replaces the end of a log back to the last entry that has the right term.
        is_kept_by_raft |= own.term == other.term;
        if !is_kept_by_raft && index > committed {
            continue;
        }
        if own != other {
            return Ok(Ancestry::Differs { index });
        }
        // A new leader's first entry is empty, and so the same in every timeline.
        if !own.contents.is_empty() {
            result = Ancestry::Ancestor;
        }
    }
    Ok(result)
}
