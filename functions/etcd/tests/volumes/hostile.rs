//! Fuzzes the parts of a volume that the parsers read. The parsers must terminate without panicking
//! or exceeding a read limit.
//!
//! Each test runs a fifth of `PROPTEST_CASES` cases.

use std::ops::Range;
use std::sync::{Arc, LazyLock};

use etcd_backup_etcd::{InspectionDepth, inspect};
use proptest::prelude::*;

use crate::image::{VolumeImage, fixture};
use crate::journal;

/// Maximum number of bytes read from a hostile volume. This is enough to mount a fixture and read
/// all of its data a few times.
const MAX_BYTES_READ: u64 = 1 << 30;

/// An intact volume to fuzz, with the inspection depth and the byte ranges that the inspection
/// reads.
struct FuzzTarget {
    image: VolumeImage,
    depth: InspectionDepth,
    ranges_read: Vec<Range<u64>>,
}

impl FuzzTarget {
    fn new(name: &str, depth: InspectionDepth) -> Self {
        let image = fixture(name).image();
        inspect(Arc::new(image.clone()), depth).expect("the inspection should run");
        let ranges_read = image.ranges_read();
        Self {
            image: image.fresh_copy(),
            depth,
            ranges_read,
        }
    }

    /// Overwrites bytes in the ranges that an inspection reads, then inspects the modified volume.
    fn check_mutations(
        &self,
        changes: &[(prop::sample::Index, u16, Vec<u8>)],
    ) -> Result<(), TestCaseError> {
        let mut hostile = self.image.fresh_copy();
        for (range_index, within, bytes) in changes {
            let range = range_index.get(&self.ranges_read);
            hostile.write_truncated(
                range.start + u64::from(*within) % (range.end - range.start),
                bytes,
            );
        }
        check_terminates(&hostile, self.depth)
    }
}

/// Checks that the inspection succeeds within the read limit. Only a block source failure is an
/// error, and this source never fails.
fn check_terminates(hostile: &VolumeImage, depth: InspectionDepth) -> Result<(), TestCaseError> {
    prop_assert!(inspect(Arc::new(hostile.clone()), depth).is_ok());
    prop_assert!(
        hostile.bytes_read() < MAX_BYTES_READ,
        "{} bytes read",
        hostile.bytes_read()
    );
    Ok(())
}

/// A volume without metadata checksums, so the parsers accept modified metadata.
static WITHOUT_CHECKSUMS: LazyLock<FuzzTarget> =
    LazyLock::new(|| FuzzTarget::new("clean-3.4", InspectionDepth::Shallow));
/// A volume whose journal needs to be replayed.
static DIRTY_JOURNAL: LazyLock<FuzzTarget> =
    LazyLock::new(|| FuzzTarget::new(journal::FIXTURE, InspectionDepth::Shallow));
/// A volume with all checksums enabled.
static WITH_CHECKSUMS: LazyLock<FuzzTarget> =
    LazyLock::new(|| FuzzTarget::new("wrapped-journal-3.5", InspectionDepth::Shallow));

/// A journal block's type and the 32-bit words that follow its header.
type FuzzedJournalBlock = (u32, Vec<u32>);

/// Generates journal blocks with a valid header and arbitrary contents, mostly descriptor, commit
/// and revoke blocks.
fn journal_blocks() -> impl Strategy<Value = Vec<FuzzedJournalBlock>> {
    let kind = prop_oneof![4 => Just(1), 4 => Just(2), 8 => Just(5), 1 => any::<u32>()];
    let length = prop_oneof![8 => 16..4097_u32, 1 => any::<u32>()];
    let number = prop_oneof![4 => 0..200_u32, 1 => any::<u32>()];
    let numbers = (length, prop::collection::vec(number, 0..200))
        .prop_map(|(length, numbers)| [vec![length], numbers].concat());
    prop::collection::vec((kind, numbers), 1..60)
}

/// Returns a copy of `image` with the given blocks in its journal, which must have no checksums.
fn with_journal_blocks(image: &VolumeImage, log: &[FuzzedJournalBlock]) -> VolumeImage {
    let mut image = image.fresh_copy();
    let journal_start = journal::start_offset(&image);
    let number = |at: u64| u32::from_be_bytes(journal::read(&image, journal_start + at));
    let (mut sequence, start) = (number(0x18), u64::from(number(0x1c)));
    for (at, (kind, numbers)) in (start..).zip(log) {
        let words = [&[*kind, sequence][..], numbers].concat();
        let mut block = [
            &journal::MAGIC[..],
            &words
                .into_iter()
                .flat_map(u32::to_be_bytes)
                .collect::<Vec<_>>(),
        ]
        .concat();
        block.resize(4096, 0);
        image.write(journal_start + at * journal::BLOCK_SIZE, &block);
        sequence = sequence.wrapping_add(u32::from(*kind == 2));
    }
    image
}

fn changes() -> impl Strategy<Value = Vec<(prop::sample::Index, u16, Vec<u8>)>> {
    let bytes = prop_oneof![
        prop::collection::vec(any::<u8>(), 1..9),
        Just(vec![0xff; 4]),
        Just(vec![0; 512]),
        prop::collection::vec(0..4u8, 1..5),
    ];
    prop::collection::vec((any::<prop::sample::Index>(), any::<u16>(), bytes), 1..6)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(case_count()) })]

    #[test]
    fn fuzzed_ext4_inspection_terminates(changes in changes()) {
        for target in [&WITHOUT_CHECKSUMS, &DIRTY_JOURNAL, &WITH_CHECKSUMS] {
            target.check_mutations(&changes)?;
        }
    }

    #[test]
    fn fuzzed_journal_inspection_terminates(log in journal_blocks()) {
        check_terminates(&with_journal_blocks(&DIRTY_JOURNAL.image, &log), DIRTY_JOURNAL.depth)?;
    }

    #[test]
    fn random_volume_inspection_terminates(bytes in prop::collection::vec(any::<u8>(), 0..8192)) {
        let mut image = VolumeImage::zeroed(1 << 20);
        image.write_truncated(0, &bytes);
        check_terminates(&image, InspectionDepth::Deep)?;
    }
}

/// Returns a fifth of proptest's configured case count, because each case reads a volume.
fn case_count() -> u32 {
    ProptestConfig::default().cases / 5
}
