//! Counts the sequential round trips that the parsers need to fetch blocks. Over a network, these
//! dominate the run time. All blocks of one prefetch arrive together.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, Mutex};

use etcd_backup_etcd::{BlockSource, BlockSourceError, InspectionDepth, inspect};

use crate::image::{EBS_BLOCK_SIZE, VolumeImage, fixture};

/// The database page size and file system block size, in bytes.
const PAGE_SIZE: u64 = 4096;

/// A simulated remote volume. Each block arrives one round trip after it is first prefetched or
/// read.
struct RemoteVolume {
    image: VolumeImage,
    /// The transfer unit, in bytes.
    block_size: u64,
    clock: Mutex<RoundTripCounter>,
}

#[derive(Default)]
struct RoundTripCounter {
    rounds: u64,
    /// The round in which each block arrives.
    arrival_rounds: HashMap<u64, u64>,
}

impl RemoteVolume {
    /// Returns the blocks in `range` that contain data. Absent blocks need no round trip.
    fn blocks(&self, range: Range<u64>) -> impl Iterator<Item = u64> {
        let blocks = range.start / self.block_size..range.end.div_ceil(self.block_size);
        blocks.filter(|block| {
            self.image
                .has_data(block * self.block_size..(block + 1) * self.block_size)
        })
    }
}

impl BlockSource for RemoteVolume {
    fn size(&self) -> u64 {
        self.image.size()
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), BlockSourceError> {
        let mut clock = self.clock.lock().expect("the lock should not be poisoned");
        for block in self.blocks(offset..offset + into.len() as u64) {
            let next = clock.rounds + 1;
            let arrival = *clock.arrival_rounds.entry(block).or_insert(next);
            clock.rounds = clock.rounds.max(arrival);
        }
        self.image.read_at(offset, into)
    }

    fn prefetch(&self, ranges: &[Range<u64>]) {
        let mut clock = self.clock.lock().expect("the lock should not be poisoned");
        let next = clock.rounds + 1;
        for block in ranges.iter().flat_map(|range| self.blocks(range.clone())) {
            clock.arrival_rounds.entry(block).or_insert(next);
        }
    }
}

/// Independent reads run in parallel. A new round starts only when a read depends on an earlier
/// result.
#[test]
fn only_dependent_reads_add_round_trips() {
    for (name, block_size, depth, rounds) in [
        // Round 1 reads the superblock, group descriptors and first inodes. Round 2 reads the start
        // of the journal and the root directory, and round 3 the other directories. Round 4 reads
        // the database's meta pages, the `.snap` files and the WAL. Round 5 reads the root page
        // along with the rest of this small database.
        ("clean-3.5", EBS_BLOCK_SIZE, InspectionDepth::Shallow, 5),
        // The third round reads the rest of the journal, which contains the directories.
        (
            "dirty-journal-3.5",
            EBS_BLOCK_SIZE,
            InspectionDepth::Shallow,
            5,
        ),
        // Two more rounds for the WAL, which is longer than one prefetch window.
        ("segments-3.5", EBS_BLOCK_SIZE, InspectionDepth::Shallow, 7),
        // A deep inspection reads the three segments one window at a time. The first window of a
        // segment arrives with earlier reads. The database is read level by level, also one window
        // at a time.
        ("segments-3.5", EBS_BLOCK_SIZE, InspectionDepth::Deep, 25),
        // Fetching single pages makes a small volume behave like a large one, whose pages are in
        // different EBS blocks. The rounds read the superblock, descriptors and inodes; the start
        // of the journal with the root directory; more inodes and the five directories, because
        // there is no journal to replay; the meta pages, `.snap` and WAL; the root page; the root
        // of `key` and a leaf.
        ("clean-3.5", PAGE_SIZE, InspectionDepth::Shallow, 14),
        // After the inodes, the rounds read the start and the rest of the journal; the meta pages
        // with the seven `.snap` files and the WAL; the root page, which contains the small
        // buckets; the root of `key`, a branch, a leaf, and that leaf's overflow.
        ("dirty-journal-3.5", PAGE_SIZE, InspectionDepth::Shallow, 11),
        // As above, plus two more WAL windows.
        ("segments-3.5", PAGE_SIZE, InspectionDepth::Shallow, 13),
    ] {
        let remote = Arc::new(RemoteVolume {
            image: fixture(name).image(),
            block_size,
            clock: Mutex::default(),
        });
        inspect(remote.clone(), depth).expect("the inspection should run");
        assert_eq!(
            remote
                .clock
                .lock()
                .expect("the lock should not be poisoned")
                .rounds,
            rounds,
            "{name} {depth:?}, in pieces of {block_size}"
        );
    }
}
