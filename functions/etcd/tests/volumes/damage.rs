//! The verdict for each kind of damage to a volume.

use etcd_backup_etcd::{BlockSource, InspectionDepth, Verdict};

use crate::image::{VolumeImage, fixture, fixtures, inspect_image};
use crate::journal::{self, read};

/// Asserts that a shallow inspection finds the volume corrupt, and returns the reason.
fn assert_corrupt(image: &VolumeImage, label: &str) -> String {
    let findings = inspect_image(image, InspectionDepth::Shallow);
    assert_eq!(
        findings.verdict,
        Verdict::Corrupt,
        "{label}: {:?}",
        findings.reason
    );
    findings.reason.expect("the verdict should have a reason")
}

#[test]
fn damaged_file_system_metadata_is_corrupt() {
    let intact = fixture("clean-3.5").image();
    for (label, offset, bytes) in [("superblock", 1024, 1024), ("group descriptors", 4096, 64)] {
        let mut zeroed = intact.clone();
        zeroed.write(offset, &vec![0; bytes]);
        assert_corrupt(&zeroed, label);
    }
    // A bit flip in the first half of the superblock must be reported as corrupt, never as
    // unsupported.
    for at in (1024..1536).step_by(7) {
        let [raw] = read(&intact, at);
        let mut flipped = intact.clone();
        flipped.write(at, &[raw ^ 0x10]);
        assert_corrupt(&flipped, &format!("byte {at}"));
    }
}

/// ext2 and ext3 have the same superblock as ext4, but the parser would misreport their files as
/// damaged. ext2 is ext3 without a journal.
#[test]
fn ext2_and_ext3_are_unsupported() {
    const SUPERBLOCK_OFFSET: u64 = 1024;
    const HAS_JOURNAL: u8 = 4;
    let ext3 = fixture("ext3").image();
    let mut ext2 = ext3.clone();
    let [compat] = read(&ext2, SUPERBLOCK_OFFSET + 0x5c);
    ext2.write(SUPERBLOCK_OFFSET + 0x5c, &[compat & !HAS_JOURNAL]);
    let journal_inode = SUPERBLOCK_OFFSET + 0xe0;
    ext2.write(journal_inode, &[0; 4]);
    for image in [ext3, ext2] {
        let findings = inspect_image(&image, InspectionDepth::Shallow);
        assert_eq!(findings.verdict, Verdict::Unsupported);
        assert_eq!(
            findings.reason.as_deref(),
            Some("ext2 or ext3: files without extents")
        );
    }
}

/// Skipping the journal would expose a stale or inconsistent state, so damage must never make the
/// journal look clean.
#[test]
fn damaged_journal_superblock_is_corrupt() {
    let image = fixture("dirty-journal-3.5").image();
    let journal_start = journal::start_offset(&image);
    for (label, offset, bytes) in [
        ("start", 0x1c, [0; 4]),
        ("sequence", 0x18, [0x7f; 4]),
        ("magic", 0, [0; 4]),
    ] {
        let mut changed = image.clone();
        changed.write(journal_start + offset, &bytes);
        assert_corrupt(&changed, label);
    }
}

/// In an indexed (htree) directory, index blocks use a different checksum format. Blocks that hold
/// names use the regular one.
#[test]
fn damaged_name_in_htree_directory_fails_checksum() {
    const BLOCK_SIZE: usize = 1024;
    const NAME: &[u8] = b"0000000000000000-0000000000000000.wal";
    let mut image = fixture("htree-3.5").image();
    let mut bytes = vec![0; usize::try_from(image.size()).expect("the size should fit")];
    image
        .read_at(0, &mut bytes)
        .expect("the image should be readable");
    for (at, block) in (0..).zip(bytes.chunks(BLOCK_SIZE)) {
        if let Some(name) = block.windows(NAME.len()).position(|window| window == NAME) {
            image.write(at * BLOCK_SIZE as u64 + name as u64, b"1");
        }
    }
    let reason = assert_corrupt(&image, "changed file name");
    assert!(
        reason.ends_with("/member/wal: ext4: directory block checksum mismatch"),
        "{reason}"
    );
}

/// `recover` discards a damaged member only if it can determine where that member's WAL ends.
#[test]
fn overwritten_database_still_reports_wal_end() {
    const BLOCK_SIZE: usize = 1024;
    for fixture in fixtures()
        .iter()
        .filter(|fixture| fixture.expected_verdict() == "ok")
    {
        let intact = fixture.image();
        let expected = inspect_image(&intact, InspectionDepth::Shallow);
        let db = format!("{}/member/snap/db", fixture.text("data_dir").unwrap());
        let mut damaged = intact.clone();
        for start in (0..16 * 1024).step_by(BLOCK_SIZE) {
            damaged.write(
                intact.physical_offset(&db, start..start + BLOCK_SIZE as u64),
                &[0xa5; BLOCK_SIZE],
            );
        }
        let findings = inspect_image(&damaged, InspectionDepth::Shallow);
        assert_eq!(
            (
                findings.verdict,
                findings.wal_last_term,
                findings.wal_last_index,
                findings.commit
            ),
            (
                Verdict::Corrupt,
                expected.wal_last_term,
                expected.wal_last_index,
                expected.commit
            ),
            "{}",
            fixture.name
        );
    }
}
