//! The source of a volume's bytes.

use std::ops::Range;

/// A readable volume, addressed by offset in bytes. Absent blocks are zeros.
pub trait BlockSource: Send + Sync {
    /// The volume's size in bytes.
    fn size(&self) -> u64;

    /// Fills the buffer with the bytes starting at `offset`. Callers never read beyond
    /// [`BlockSource::size`].
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> Result<(), BlockSourceError>;

    /// Returns an error if reading should stop, which aborts the inspection. Readers call this
    /// before every read, even of data known to be zeros, and process at most one page, record or
    /// block between calls.
    fn check_canceled(&self) -> Result<(), BlockSourceError> {
        Ok(())
    }

    /// Hints that these byte ranges will be read next. One call covers at most a few dozen MiB, and
    /// not all of it is necessarily read.
    fn prefetch(&self, ranges: &[Range<u64>]) {
        let _ = ranges;
    }
}

/// The block source failed or timed out. This does not imply that the disk is damaged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the blocks could not be read: {reason}")]
pub struct BlockSourceError {
    /// A description of the failure.
    pub reason: String,
    /// Whether retrying the read may succeed without any intervention.
    pub is_transient: bool,
    /// Whether this disk no longer exists or access to it is denied. Other disks may still be
    /// readable.
    pub is_inaccessible: bool,
    /// The cause, if it decides what else can be tried.
    pub fault: Option<SourceFault>,
}

/// A cause of a failed read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SourceFault {
    /// The source reported an internal error. Unlike throttling or a timeout, it can persist.
    Internal,
    /// The disk's encryption key is disabled, so nothing else can read the disk either.
    UnusableKey,
}

impl BlockSourceError {
    /// Creates an error for a read that may succeed if retried.
    pub fn transient(reason: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            is_transient: true,
            is_inaccessible: false,
            fault: None,
        }
    }

    /// Creates an error for a read that will keep failing until the cause is fixed.
    pub fn permanent(reason: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            is_transient: false,
            is_inaccessible: false,
            fault: None,
        }
    }
}
