//! A member's position in the Raft log.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

/// The last entry of a member's log. Ordered as in Raft: by term, then by index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogEnd {
    /// The term of the leader that wrote the entry.
    pub term: u64,
    /// The entry's log index, starting at 1.
    pub index: u64,
}

/// A member's Raft log position and database state, as read by `verify`. Unreadable values are
/// `None`, and are not compared.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RaftPosition {
    /// The last entry in the log.
    pub last: LogEnd,
    /// The term in the last `HardState`.
    pub term: u64,
    /// The index up to which the member knows that entries are committed.
    pub commit: u64,
    /// The term of the first `HardState` with this commit index. The entries were committed in that
    /// term or earlier.
    pub commit_term: u64,
    /// The database's revision.
    pub revision: Option<i64>,
    /// The last index applied to the database.
    pub index: Option<u64>,
    /// The cluster ID assigned by etcd.
    pub cluster: Option<u64>,
    /// The member ID assigned by etcd.
    pub member: Option<u64>,
    /// The voting members.
    pub voters: Option<Voters>,
    /// Whether etcd-manager would start this member. If not, it cannot take part in elections.
    pub can_start: bool,
}

impl RaftPosition {
    /// Returns whether both cluster IDs are known, and differ.
    pub(crate) fn is_in_other_cluster(&self, other: &Self) -> bool {
        let ids = self.cluster.zip(other.cluster);
        ids.is_some_and(|(own, other)| own != other)
    }

    /// Returns whether the cluster ID has changed since `earlier`, or the position has regressed.
    pub(crate) fn has_lost_data_since(&self, earlier: &Self) -> bool {
        if self.is_in_other_cluster(earlier) {
            return true;
        }
        // Equal IDs and revisions do not rule out a replacement: etcd 2 has no revision, and
        // protokube gives an empty etcd the same IDs as before. So compare the commit index and
        // term, which Raft never decreases. The log end is not compared, because Raft can overwrite
        // it.
        if self.revision == earlier.revision {
            return self.commit < earlier.commit || self.term < earlier.term;
        }
        let revisions = self.revision.zip(earlier.revision);
        revisions.is_some_and(|(own, earlier)| own < earlier)
    }

    /// Returns the highest index known to be committed: the greater of Raft's commit index and the
    /// database's applied index. The database applies only committed entries, and in a crash image
    /// it can be ahead of the `HardState`.
    pub(super) fn committed_index(&self) -> u64 {
        self.commit.max(self.index.unwrap_or_default())
    }

    /// Returns an upper bound on the term in which the known committed entries were committed.
    pub(super) fn max_commit_term(&self) -> u64 {
        if self.committed_index() > self.commit {
            self.term
        } else {
            self.commit_term
        }
    }
}

/// The count and a digest of the voting members' IDs. The full list would not fit in a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Voters {
    /// The number of voting members.
    pub count: usize,
    /// The FNV-1a hash of the sorted IDs, each as eight big-endian bytes.
    pub digest: u32,
}

/// The text is neither `<term>.<index>` nor `<count>:<eight hex digits>`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not in the format that `verify` writes")]
pub struct InvalidPosition;

/// Returns the minimum number of members needed to elect a leader.
#[must_use]
pub fn quorum(members: usize) -> usize {
    members / 2 + 1
}

impl Voters {
    /// Computes the count and digest of `ids`, regardless of their order.
    pub fn from_ids(ids: impl IntoIterator<Item = u64>) -> Self {
        const FNV_OFFSET_BASIS: u32 = 0x811c_9dc5;
        const FNV_PRIME: u32 = 0x0100_0193;
        let ids: BTreeSet<u64> = ids.into_iter().collect();
        let mut digest = FNV_OFFSET_BASIS;
        for byte in ids.iter().flat_map(|id| id.to_be_bytes()) {
            digest = (digest ^ u32::from(byte)).wrapping_mul(FNV_PRIME);
        }
        Self {
            count: ids.len(),
            digest,
        }
    }
}

impl fmt::Display for LogEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.term, self.index)
    }
}

impl FromStr for LogEnd {
    type Err = InvalidPosition;

    fn from_str(text: &str) -> Result<Self, InvalidPosition> {
        let (term, index) = text.split_once('.').ok_or(InvalidPosition)?;
        let number = |digits: &str| digits.parse().map_err(|_| InvalidPosition);
        Ok(Self {
            term: number(term)?,
            index: number(index)?,
        })
    }
}

impl fmt::Display for Voters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{:08x}", self.count, self.digest)
    }
}

impl FromStr for Voters {
    type Err = InvalidPosition;

    fn from_str(text: &str) -> Result<Self, InvalidPosition> {
        let (count, digest) = text.split_once(':').ok_or(InvalidPosition)?;
        let count = count.parse().map_err(|_| InvalidPosition)?;
        let digest = u32::from_str_radix(digest, 16).map_err(|_| InvalidPosition)?;
        Ok(Self { count, digest })
    }
}
