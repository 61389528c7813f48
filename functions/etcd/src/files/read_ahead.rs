//! Fetches the journal ahead of its replay.

use std::ops::Range;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use crate::blocks::BlockSource;

/// Size in bytes of one prefetch window. The journal is fetched in windows because its used length
/// is not known in advance.
const WINDOW_SIZE: u64 = 4 << 20;
/// Number of windows to prefetch, including the one being read.
const PREFETCH_WINDOWS: usize = 3;

/// Prefetches the journal's byte ranges in replay order.
pub(super) struct JournalReadAhead {
    windows: Vec<Range<u64>>,
    prefetched: AtomicUsize,
}

impl JournalReadAhead {
    /// Creates a prefetcher for these volume ranges, which must be in replay order.
    pub(super) fn new(ranges: impl IntoIterator<Item = Range<u64>>) -> Self {
        let split = |range: Range<u64>| {
            let Range { start, end } = range;
            let windows = std::iter::successors(Some(start), |from| Some(from + WINDOW_SIZE));
            windows
                .take_while(move |from| *from < end)
                .map(move |from| from..end.min(from + WINDOW_SIZE))
        };
        Self {
            windows: ranges.into_iter().flat_map(split).collect(),
            prefetched: AtomicUsize::new(0),
        }
    }

    /// Handles a read at `offset`. If it is within the journal, prefetches the next windows.
    pub(super) fn on_read(&self, offset: u64, blocks: &dyn BlockSource) {
        let Some(index) = self
            .windows
            .iter()
            .position(|window| window.contains(&offset))
        else {
            return;
        };
        let wanted = self.windows.len().min(index + PREFETCH_WINDOWS);
        let prefetched = self.prefetched.fetch_max(wanted, Relaxed);
        if prefetched < wanted {
            blocks.prefetch(&self.windows[prefetched..wanted]);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;
    use crate::blocks::BlockSourceError;

    struct PrefetchRecorder(Mutex<Vec<Range<u64>>>);

    impl BlockSource for PrefetchRecorder {
        fn size(&self) -> u64 {
            u64::MAX
        }

        fn read_at(&self, _: u64, _: &mut [u8]) -> Result<(), BlockSourceError> {
            Ok(())
        }

        fn prefetch(&self, ranges: &[Range<u64>]) {
            self.0
                .lock()
                .expect("the lock should not be poisoned")
                .extend_from_slice(ranges);
        }
    }

    #[test]
    fn each_window_is_prefetched_once() {
        let hints = PrefetchRecorder(Mutex::new(Vec::new()));
        let ahead =
            JournalReadAhead::new([100 * WINDOW_SIZE..105 * WINDOW_SIZE, 0..WINDOW_SIZE / 2]);
        ahead.on_read(7 * WINDOW_SIZE, &hints);
        assert!(
            hints
                .0
                .lock()
                .expect("the lock should not be poisoned")
                .is_empty(),
            "a read outside the journal should prefetch nothing"
        );
        for offset in [
            100 * WINDOW_SIZE,
            100 * WINDOW_SIZE + 4096,
            101 * WINDOW_SIZE,
            104 * WINDOW_SIZE,
            0,
        ] {
            ahead.on_read(offset, &hints);
        }
        let starts: Vec<u64> = hints
            .0
            .lock()
            .expect("the lock should not be poisoned")
            .iter()
            .map(|range| range.start / WINDOW_SIZE)
            .collect();
        assert_eq!(starts, [100, 101, 102, 103, 104, 0]);
    }
}
