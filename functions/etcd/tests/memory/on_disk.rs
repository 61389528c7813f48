//! A file-backed volume, which does not count toward the reading process's memory use.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Mutex;
use std::time::Duration;

use etcd_backup_etcd::{BlockSource, BlockSourceError};
use rustix::time::{ClockId, clock_gettime};

/// Returns the CPU time used by this process. Wall-clock time would include the work of concurrent
/// tests.
fn cpu_time() -> Duration {
    clock_gettime(ClockId::ProcessCPUTime)
        .try_into()
        .expect("the CPU time should not be negative")
}

pub(crate) struct FileBackedVolume {
    file: File,
    size: u64,
    /// CPU time of the last deadline check, and the longest interval between checks.
    deadline_checks: Mutex<(Duration, Duration)>,
}

impl FileBackedVolume {
    pub(crate) fn new(file: File) -> Self {
        let size = file
            .metadata()
            .expect("the file should have metadata")
            .len();
        Self {
            file,
            size,
            deadline_checks: Mutex::new((cpu_time(), Duration::ZERO)),
        }
    }

    pub(crate) fn max_check_interval(&self) -> Duration {
        let (last, longest) = *self
            .deadline_checks
            .lock()
            .expect("the lock should not be poisoned");
        longest.max(cpu_time().saturating_sub(last))
    }
}

impl BlockSource for FileBackedVolume {
    fn size(&self) -> u64 {
        self.size
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), BlockSourceError> {
        self.file
            .read_exact_at(into, offset)
            .map_err(|error| BlockSourceError::permanent(error.to_string()))
    }

    fn check_canceled(&self) -> Result<(), BlockSourceError> {
        let mut checks = self
            .deadline_checks
            .lock()
            .expect("the lock should not be poisoned");
        let now = cpu_time();
        *checks = (now, checks.1.max(now.saturating_sub(checks.0)));
        Ok(())
    }
}
