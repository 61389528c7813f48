//! Adapts a block source to the ext4 library, and limits how much the library can read.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use fs_ext4::Error;
use fs_ext4::block_io::BlockDevice;

use super::read_ahead::JournalReadAhead;
use crate::blocks::{BlockSource, BlockSourceError};
use crate::error::DataError;

/// A read-only block device for the ext4 library that enforces the volume size and a read budget.
///
/// The file system is mounted without the library's cache, so every loop in the library reads
/// through this device. An endless loop therefore stops when the budget runs out.
pub(super) struct GuardedDevice {
    pub(super) blocks: Arc<dyn BlockSource>,
    /// Serializes operations, because the read budget and the source error are per operation.
    operation_lock: Mutex<()>,
    /// The number of bytes that the current operation may still read.
    read_budget: AtomicU64,
    /// The last block source error, stored here because the library's error type cannot carry it.
    source_error: Mutex<Option<BlockSourceError>>,
    substitute: Mutex<Option<SubstituteBlock>>,
    /// Prefetches the journal during its replay.
    pub(super) journal_read_ahead: OnceLock<JournalReadAhead>,
}

/// Replacement contents for one block, returned to the ext4 library instead of the real data.
pub(super) struct SubstituteBlock {
    /// The block's byte offset on the volume.
    pub(super) offset: u64,
    pub(super) bytes: Vec<u8>,
}

/// The error message for an exhausted read budget.
const BUDGET_EXHAUSTED: &str = "more reads than an honest file system needs";

impl GuardedDevice {
    pub(super) fn new(blocks: Arc<dyn BlockSource>) -> Self {
        Self {
            blocks,
            operation_lock: Mutex::new(()),
            read_budget: AtomicU64::new(0),
            source_error: Mutex::new(None),
            substitute: Mutex::new(None),
            journal_read_ahead: OnceLock::new(),
        }
    }

    /// Reads from the source, unless this is exactly the substituted block.
    fn read_or_substitute(&self, offset: u64, buf: &mut [u8]) -> Result<(), BlockSourceError> {
        let substitute = self
            .substitute
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        self.blocks.check_canceled()?;
        match &*substitute {
            Some(block) if block.offset == offset && block.bytes.len() == buf.len() => {
                buf.copy_from_slice(&block.bytes);
                Ok(())
            }
            _ => self.blocks.read_at(offset, buf),
        }
    }

    /// Sets or clears the block that is substituted in subsequent reads.
    pub(super) fn set_substitute(&self, block: Option<SubstituteBlock>) {
        *self
            .substitute
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = block;
    }

    /// Runs one ext4 library operation with the given read budget in bytes.
    ///
    /// Panics are caught as a last line of defense, because the library multiplies block numbers
    /// unchecked in some places.
    pub(super) fn run_guarded<T>(
        &self,
        read_budget: u64,
        operation: impl FnOnce() -> fs_ext4::Result<T>,
    ) -> Result<T, DataError> {
        let _running = self
            .operation_lock
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        self.read_budget.store(read_budget, Relaxed);
        let result = catch_unwind(AssertUnwindSafe(operation));
        if let Some(error) = self
            .source_error
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .take()
        {
            return Err(DataError::Unreadable(error));
        }
        match result {
            Ok(result) => result.map_err(|error| classify_error(&error)),
            Err(_) => Err(DataError::Unsupported(
                "the ext4 reader failed on it".to_owned(),
            )),
        }
    }
}

impl BlockDevice for GuardedDevice {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> fs_ext4::Result<()> {
        let length = buf.len() as u64;
        if offset
            .checked_add(length)
            .is_none_or(|end| end > self.blocks.size())
        {
            return Err(Error::OutOfBounds);
        }
        let spend = |left: u64| left.checked_sub(length);
        if self
            .read_budget
            .fetch_update(Relaxed, Relaxed, spend)
            .is_err()
        {
            return Err(Error::Unsupported(BUDGET_EXHAUSTED));
        }
        if let Some(journal) = self.journal_read_ahead.get() {
            journal.on_read(offset, self.blocks.as_ref());
        }
        self.read_or_substitute(offset, buf).map_err(|error| {
            *self
                .source_error
                .lock()
                .unwrap_or_else(PoisonError::into_inner) = Some(error);
            Error::Corrupt("the source failed")
        })
    }

    fn size_bytes(&self) -> u64 {
        self.blocks.size()
    }
}

/// Classifies an ext4 library error as unsupported or corrupt data.
fn classify_error(error: &Error) -> DataError {
    match error {
        Error::UnsupportedIncompat(_) | Error::UnsupportedRoCompat(_) | Error::Unsupported(_) => {
            DataError::Unsupported(format!("ext4: {error}"))
        }
        _ => DataError::Corrupt(format!("ext4: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct FailingSource;

    impl BlockSource for FailingSource {
        fn size(&self) -> u64 {
            1 << 20
        }

        fn read_at(&self, offset: u64, buf: &mut [u8]) -> Result<(), BlockSourceError> {
            buf.fill(0);
            if offset < 4096 {
                Ok(())
            } else {
                Err(BlockSourceError::transient("throttled"))
            }
        }
    }

    #[test]
    fn source_error_is_not_reported_as_corruption() {
        let device = GuardedDevice::new(Arc::new(FailingSource));
        let read = |offset| device.run_guarded(1 << 20, || device.read_at(offset, &mut [0; 512]));
        assert_eq!(read(0), Ok(()));
        assert_eq!(
            read(8192),
            Err(DataError::Unreadable(BlockSourceError::transient(
                "throttled"
            )))
        );
        assert_eq!(
            read(0),
            Ok(()),
            "the failure should not affect the next read"
        );
        assert!(
            matches!(read(1 << 20), Err(DataError::Corrupt(_))),
            "a read past the end should report corruption"
        );
    }

    #[test]
    fn read_budget_stops_endless_loop() {
        let device = GuardedDevice::new(Arc::new(FailingSource));
        let endless = device.run_guarded(1 << 20, || -> fs_ext4::Result<()> {
            loop {
                device.read_at(0, &mut [0; 512])?;
            }
        });
        assert!(
            matches!(endless, Err(DataError::Unsupported(_))),
            "{endless:?}"
        );
    }

    #[test]
    fn library_panic_is_reported_as_unsupported() {
        let device = GuardedDevice::new(Arc::new(FailingSource));
        let result = device.run_guarded(0, || -> fs_ext4::Result<()> {
            panic!("expected by this test")
        });
        assert!(matches!(result, Err(DataError::Unsupported(_))));
    }
}
