//! The source of a volume's bytes.

use std::ops::Range;

/// A readable volume, addressed by offset in bytes. Absent blocks are zeros.
pub trait Blocks: Send + Sync {
    /// The volume's size in bytes.
    fn size(&self) -> u64;

    /// Fills `into` with the bytes from `offset` on. The readers never read beyond
    /// [`Blocks::size`].
    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), Unreadable>;

    /// Whether to continue. The readers call this before each read, even if the data are known to
    /// be zeros. Between two calls they do at most the work for one page, record or block. An error
    /// ends the examination.
    fn go_on(&self) -> Result<(), Unreadable> {
        Ok(())
    }

    /// A hint that these ranges, in bytes, will be read next. One hint covers at most a few dozen
    /// MiB, and not all of it is always read.
    fn prefetch(&self, ranges: &[Range<u64>]) {
        let _ = ranges;
    }
}

/// The source could not be read, or not in time. This says nothing about the disk.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the blocks could not be read: {why}")]
pub struct Unreadable {
    /// What went wrong.
    pub why: String,
    /// Whether the same read may succeed later although nobody changes anything.
    pub is_passing: bool,
    /// Whether the disk is gone, or the reader is not allowed to read it. Other disks may be
    /// readable.
    pub is_withheld: bool,
}

impl Unreadable {
    /// The same read may succeed later.
    pub fn for_now(why: impl Into<String>) -> Self {
        Self {
            why: why.into(),
            is_passing: true,
            is_withheld: false,
        }
    }

    /// The same read fails until somebody changes something.
    pub fn for_good(why: impl Into<String>) -> Self {
        Self {
            why: why.into(),
            is_passing: false,
            is_withheld: false,
        }
    }
}
