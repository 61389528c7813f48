//! Why a log is not replayed, in words for an operator.

use crate::blocks::Unreadable;
use crate::error::DataError;

/// Why a log cannot be replayed. Its words fit after a colon, in a warning for an operator.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoReplay {
    /// A file is damaged, or could not be read.
    #[error(transparent)]
    Fault(#[from] DataError),
    /// etcd has removed the files with the first entries that are needed.
    #[error("etcd's log does not reach back to entry {needed} any more")]
    DoesNotReachBack {
        /// The first entry that the database has not applied.
        needed: u64,
    },
    /// Entries are missing in every log that was read.
    #[error(
        "etcd's log has a hole from entry {from} to {to}, as when a member has fallen behind and \
         received the leader's database"
    )]
    Hole {
        /// The first entry that is missing.
        from: u64,
        /// The last one.
        to: u64,
    },
    /// The later database has applied entries that the log does not have.
    #[error("etcd's log ends at entry {last}, but the later database is at entry {needed}")]
    EndsEarly {
        /// The log's last entry.
        last: u64,
        /// The last entry that the later database has applied.
        needed: u64,
    },
    /// The databases are swapped, or have nothing to do with each other.
    #[error(
        "the earlier database is not earlier: it is at entry {earlier} of etcd's log, and the \
         later one at entry {later}. It may be of another cluster, or from before a restore"
    )]
    NotEarlier {
        /// The last entry that the earlier database has applied.
        earlier: u64,
        /// The last entry that the later database has applied.
        later: u64,
    },
    /// A newer etcd may have written the entry.
    #[error("entry {index} of etcd's log is a request that this tool does not know")]
    UnknownRequest {
        /// The entry.
        index: u64,
    },
    /// Only a proof could show what etcd has done with the entry.
    #[error("entry {index} of etcd's log is a request that not every etcd handles in the same way")]
    UncertainRequest {
        /// The entry.
        index: u64,
    },
    /// A request may have failed because its user had no permission.
    #[error(
        "etcd's authentication is enabled, and this tool does not know which requests it has \
         allowed"
    )]
    Authentication,
    /// The replay would take too much memory or disk.
    #[error("there are more keys or entries than this tool replays")]
    TooLarge,
    /// The replay has not led to the later database.
    #[error(
        "the replay of etcd's log does not lead to the later database: {0}. The earlier database \
         may be of another cluster or from before a restore, or one of the files is damaged"
    )]
    ProofFailed(Difference),
}

/// In what a replay differs from the later database. It names no key, because a damaged page can
/// show any data in a key's place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Difference {
    /// The databases are of two clusters.
    #[error("the databases have no member in common")]
    Members,
    /// More or fewer requests have changed something.
    #[error("it ends at revision {replayed}, and the database at {stored}")]
    Revision {
        /// The revision of the replay.
        replayed: i64,
        /// That of the later database.
        stored: i64,
    },
    /// The keys that exist at the end, or their values.
    #[error("the keys or their values differ")]
    Keys,
    /// The versions that the later database has not compacted.
    #[error("older versions of the keys differ")]
    Versions,
    /// The leases that exist at the end.
    #[error("the leases differ")]
    Leases,
    /// The alarms that are active at the end.
    #[error("the alarms differ")]
    Alarms,
}

impl From<Unreadable> for NoReplay {
    fn from(unreadable: Unreadable) -> Self {
        Self::Fault(unreadable.into())
    }
}

impl From<Difference> for NoReplay {
    fn from(difference: Difference) -> Self {
        Self::ProofFailed(difference)
    }
}
