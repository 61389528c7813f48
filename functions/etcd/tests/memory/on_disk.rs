//! A volume in a file, so that it takes no memory of the process that reads it.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Mutex;
use std::time::Duration;

use etcd_backup_etcd::{Blocks, Unreadable};
use rustix::time::{ClockId, clock_gettime};

/// The processor time that this process has used. A clock on the wall would also count what other
/// tests do meanwhile.
fn worked() -> Duration {
    clock_gettime(ClockId::ProcessCPUTime)
        .try_into()
        .expect("it is not negative")
}

pub(crate) struct OnDisk {
    file: File,
    size: u64,
    /// The time of the last check whether to continue, and the longest time without a check.
    asked: Mutex<(Duration, Duration)>,
}

impl OnDisk {
    pub(crate) fn new(file: File) -> Self {
        let size = file.metadata().expect("a file").len();
        Self {
            file,
            size,
            asked: Mutex::new((worked(), Duration::ZERO)),
        }
    }

    pub(crate) fn longest_unasked(&self) -> Duration {
        let (last, longest) = *self.asked.lock().expect("a clock");
        longest.max(worked().saturating_sub(last))
    }
}

impl Blocks for OnDisk {
    fn size(&self) -> u64 {
        self.size
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), Unreadable> {
        self.file
            .read_exact_at(into, offset)
            .map_err(|error| Unreadable::for_good(error.to_string()))
    }

    fn go_on(&self) -> Result<(), Unreadable> {
        let mut asked = self.asked.lock().expect("a clock");
        let now = worked();
        *asked = (now, asked.1.max(now.saturating_sub(asked.0)));
        Ok(())
    }
}
