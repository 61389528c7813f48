//! Positions in the raft log, and what a member last knew of it.

/// A position in the raft log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct WalPosition {
    pub(crate) index: u64,
    pub(crate) term: u64,
}

/// The values of the last HardState.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct HardState {
    pub(crate) term: u64,
    pub(crate) commit: u64,
    /// The term of the first HardState with that commit. The member learned of the commit in that
    /// term.
    pub(crate) commit_term: u64,
}

impl HardState {
    /// Replaces the previous one.
    pub(super) fn follow(&mut self, next: Self) {
        let commit_term = if next.commit == self.commit {
            self.commit_term
        } else {
            next.term
        };
        *self = Self {
            commit_term,
            ..next
        };
    }
}
