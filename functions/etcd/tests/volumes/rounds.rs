//! How often the readers wait for blocks, one wait after the other. Over a network, these waits
//! take most of the time. All blocks of one hint arrive together.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, Mutex};

use etcd_backup_etcd::{Blocks, Depth, Unreadable, examine};

use crate::image::{EBS_BLOCK, Image, fixture};

/// The size in bytes of a page of the dbs, and of a block of the file systems.
const PAGE: u64 = 4096;

/// A volume over a network. Each block arrives one round after it was hinted at or read.
struct Remote {
    image: Image,
    /// The size in bytes of the blocks that arrive.
    block: u64,
    clock: Mutex<Clock>,
}

#[derive(Default)]
struct Clock {
    rounds: u64,
    /// The round in which each block arrives.
    there: HashMap<u64, u64>,
}

impl Remote {
    /// The blocks of a range that exist. Absent blocks cost nothing.
    fn blocks(&self, range: Range<u64>) -> impl Iterator<Item = u64> {
        let blocks = range.start / self.block..range.end.div_ceil(self.block);
        blocks.filter(|block| {
            self.image
                .is_present(block * self.block..(block + 1) * self.block)
        })
    }
}

impl Blocks for Remote {
    fn size(&self) -> u64 {
        self.image.size()
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> Result<(), Unreadable> {
        let mut clock = self.clock.lock().expect("a clock");
        for block in self.blocks(offset..offset + into.len() as u64) {
            let next = clock.rounds + 1;
            let there = *clock.there.entry(block).or_insert(next);
            clock.rounds = clock.rounds.max(there);
        }
        self.image.read_at(offset, into)
    }

    fn prefetch(&self, ranges: &[Range<u64>]) {
        let mut clock = self.clock.lock().expect("a clock");
        let next = clock.rounds + 1;
        for block in ranges.iter().flat_map(|range| self.blocks(range.clone())) {
            clock.there.entry(block).or_insert(next);
        }
    }
}

/// Independent reads run in parallel. A new round starts only when a read depends on an earlier
/// result.
#[test]
fn a_round_is_what_only_the_one_before_it_could_tell() {
    for (name, block, depth, rounds) in [
        // The first round reads the superblock, and with it the group descriptors and the first
        // inodes. The next ones read the journal's beginning and the root directory; the other
        // directories; the db's metas, the `.snap` files and the WAL; the db's root, and with it
        // the rest of this small db.
        ("clean-3.5", EBS_BLOCK, Depth::Shallow, 5),
        // The third round reads the rest of the journal, which contains the directories.
        ("dirty-journal-3.5", EBS_BLOCK, Depth::Shallow, 5),
        // Two more rounds for the WAL, which is longer than one hint covers.
        ("segments-3.5", EBS_BLOCK, Depth::Shallow, 7),
        // A deep look reads the three segments window by window. The first window of a segment
        // arrives together with earlier reads. It reads the db level by level, and requests one
        // window of the file at a time.
        ("segments-3.5", EBS_BLOCK, Depth::Deep, 25),
        // These are the rounds if pages arrive one by one. So small volumes show what happens on
        // large ones, whose pages are in different EBS blocks. One round each: superblock,
        // descriptors, inodes; the journal's beginning with the root directory; more inodes and the
        // five directories, because nothing is replayed; metas, `.snap` and WAL; the db's root; the
        // root of `key` and a leaf.
        ("clean-3.5", PAGE, Depth::Shallow, 14),
        // After the inodes: the journal's beginning, its rest; the metas with the seven `.snap`
        // files and the WAL; the db's root, which contains the small buckets; the root of `key`, a
        // branch, a leaf, and the end of that long leaf.
        ("dirty-journal-3.5", PAGE, Depth::Shallow, 11),
        // The same, and two more windows of the WAL.
        ("segments-3.5", PAGE, Depth::Shallow, 13),
    ] {
        let remote = Arc::new(Remote {
            image: fixture(name).image(),
            block,
            clock: Mutex::default(),
        });
        examine(remote.clone(), depth).expect("it can be read");
        assert_eq!(
            remote.clock.lock().expect("a clock").rounds,
            rounds,
            "{name} {depth:?}, in pieces of {block}"
        );
    }
}
