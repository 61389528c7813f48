//! Tests on small journals, with and without checksums.

use fs_ext4::jbd2::JBD2_SUPERBLOCK_V2;

use super::*;

const BLOCK_SIZE: usize = 1024;
/// The length of the journal in blocks: its superblock and the log.
const JOURNAL_BLOCKS: u32 = 8;
const FIRST_SEQUENCE: u32 = u32::MAX;
const FEATURE_CSUM_V3: u32 = 0x10;
const FEATURE_REVOKE: u32 = 1;

fn superblock(features: u32, start: u32, blocks: u32) -> JournalSuperblock {
    let mut raw = vec![0; BLOCK_SIZE];
    let size = u32::try_from(BLOCK_SIZE).expect("the size should fit");
    for (offset, number) in [
        (0, JBD2_MAGIC_NUMBER),
        (4, JBD2_SUPERBLOCK_V2),
        (0x0c, size),
        (0x10, blocks),
        (0x14, 1),
        (0x18, FIRST_SEQUENCE),
        (0x1c, start),
        (0x28, features),
        // CRC32C.
        (0x50, 4 << 24),
    ] {
        raw[offset..offset + 4].copy_from_slice(&u32::to_be_bytes(number));
    }
    JournalSuperblock::parse(&raw).expect("the superblock should parse")
}

fn block(numbers: &[u32]) -> Vec<u8> {
    let mut block: Vec<u8> = numbers
        .iter()
        .flat_map(|number| number.to_be_bytes())
        .collect();
    block.resize(BLOCK_SIZE, 0);
    block
}

/// Builds a descriptor block for `blocks`, followed by their data. `sequence` is relative to the
/// journal's first transaction.
fn write_records(sequence: u32, blocks: &[u32]) -> Vec<Vec<u8>> {
    let mut numbers = vec![
        JBD2_MAGIC_NUMBER,
        JBD2_DESCRIPTOR_BLOCK,
        FIRST_SEQUENCE.wrapping_add(sequence),
    ];
    for (index, block) in blocks.iter().enumerate() {
        let last = if index + 1 == blocks.len() {
            TAG_LAST
        } else {
            0
        };
        numbers.extend([*block, TAG_SAME_UUID | last]);
    }
    let data = blocks.iter().map(|written| block(&[*written]));
    std::iter::once(block(&numbers)).chain(data).collect()
}

fn revoke_records(sequence: u32, blocks: &[u32]) -> Vec<Vec<u8>> {
    let length = u32::try_from(REVOKE_HEADER_LEN + blocks.len() * 4).expect("the size should fit");
    let head = [
        JBD2_MAGIC_NUMBER,
        JBD2_REVOKE_BLOCK,
        FIRST_SEQUENCE.wrapping_add(sequence),
        length,
    ];
    vec![block(&[&head[..], blocks].concat())]
}

fn commit(sequence: u32) -> Vec<Vec<u8>> {
    vec![block(&[
        JBD2_MAGIC_NUMBER,
        JBD2_COMMIT_BLOCK,
        FIRST_SEQUENCE.wrapping_add(sequence),
    ])]
}

/// Replays a journal that starts at block `start`. Returns pairs of file system block number and
/// journal block number.
fn replay_from(
    start: u32,
    features: u32,
    log: &[Vec<u8>],
) -> std::result::Result<Vec<(u64, u64)>, String> {
    let superblock = superblock(
        features,
        start,
        JOURNAL_BLOCKS.max(u32::try_from(log.len()).expect("the count should fit") + 2),
    );
    let mut journal = vec![block(&[]); superblock.max_len as usize];
    let ring = journal.len() - 1;
    for (index, block) in log.iter().enumerate() {
        journal[1 + (start as usize - 1 + index) % ring].clone_from(block);
    }
    let read = |index: u64, buf: &mut [u8]| {
        buf.copy_from_slice(&journal[usize::try_from(index).expect("the index should fit")]);
        Ok(())
    };
    let replay = find_committed_blocks(&superblock, superblock.block_size, read)
        .map_err(|error| format!("{error:?}"))?;
    Ok(replay
        .into_iter()
        .map(|(block, logged)| (block, logged.journal_block))
        .collect())
}

fn replay_log(log: &[Vec<Vec<u8>>]) -> Vec<(u64, u64)> {
    replay_from(1, FEATURE_REVOKE, &log.concat()).expect("the journal should replay")
}

#[test]
fn last_committed_version_wins() {
    let log = [
        write_records(0, &[70, 71]),
        commit(0),
        write_records(1, &[71]),
        commit(1),
        write_records(2, &[70]),
    ];
    assert_eq!(
        replay_log(&log),
        [(70, 2), (71, 6)],
        "the third transaction should be skipped, because it has no commit block"
    );
    assert_eq!(
        replay_log(&[write_records(0, &[70]), commit(1)]),
        [],
        "another transaction's commit block should be ignored"
    );
}

#[test]
fn journal_wraps_around() {
    let log = [write_records(0, &[70, 71]), commit(0)].concat();
    assert_eq!(replay_from(6, 0, &log), Ok(vec![(70, 7), (71, 1)]));
}

#[test]
fn revoked_blocks_are_not_replayed() {
    let before = [
        write_records(0, &[70, 71]),
        commit(0),
        revoke_records(1, &[70]),
        commit(1),
    ];
    assert_eq!(replay_log(&before), [(71, 3)]);
    for same_transaction in [
        [revoke_records(0, &[70]), write_records(0, &[70])],
        [write_records(0, &[70]), revoke_records(0, &[70])],
    ] {
        assert_eq!(
            replay_log(&[&same_transaction[..], &[commit(0)]].concat()),
            [],
            "a revoke should apply to its whole transaction, in any order"
        );
    }
    let again = [
        revoke_records(0, &[70]),
        commit(0),
        write_records(1, &[70]),
        commit(1),
    ];
    assert_eq!(
        replay_log(&again),
        [(70, 4)],
        "a write after a revoke should be replayed"
    );
    let uncommitted = [write_records(0, &[70]), commit(0), revoke_records(1, &[70])];
    assert_eq!(replay_log(&uncommitted), [(70, 2)]);
}

/// A bad checksum in an uncommitted transaction ends the journal. In a committed transaction, it is
/// corruption.
#[test]
fn checksums_distinguish_torn_from_corrupt_transaction() {
    let seed = superblock(FEATURE_REVOKE | FEATURE_CSUM_V3, 1, JOURNAL_BLOCKS).csum_seed();
    let with_checksum = |mut block: Vec<u8>| {
        let sum = jbd2::block_tail_checksum(seed, &block);
        block[BLOCK_SIZE - 4..].copy_from_slice(&sum.to_be_bytes());
        block
    };
    let data = block(&[70]);
    let sum = jbd2::tag_checksum(seed, FIRST_SEQUENCE, &data);
    let tag = [70, TAG_SAME_UUID | TAG_LAST, 0, sum];
    let head = [JBD2_MAGIC_NUMBER, JBD2_DESCRIPTOR_BLOCK, FIRST_SEQUENCE];
    let descriptor = with_checksum(block(&[&head[..], &tag].concat()));
    let revoke = with_checksum(revoke_records(0, &[71]).concat());
    let mut commit = commit(0).concat();
    let sum = jbd2::commit_block_checksum(seed, &commit);
    commit[COMMIT_CHECKSUM_AT..COMMIT_CHECKSUM_AT + 4].copy_from_slice(&sum.to_be_bytes());
    let valid = [descriptor, data, revoke, commit];
    let run = |log: &[Vec<u8>]| replay_from(1, FEATURE_REVOKE | FEATURE_CSUM_V3, log);
    assert_eq!(run(&valid), Ok(vec![(70, 2)]));
    for (index, what) in [(0, "descriptor"), (1, "data"), (2, "revoke")] {
        let mut broken = valid.clone();
        broken[index][BLOCK_SIZE - 8] ^= 1;
        assert_eq!(
            run(&broken),
            Err(format!("BadChecksum {{ what: \"{what} block\" }}"))
        );
        assert_eq!(
            run(&broken[..3]),
            Ok(vec![]),
            "{what}: a torn tail should be ignored"
        );
        broken[3][BLOCK_SIZE - 8] ^= 1;
        assert_eq!(
            run(&broken),
            Ok(vec![]),
            "{what}: a transaction with a torn commit block should be ignored"
        );
    }
}

#[test]
fn too_many_revoked_blocks_are_unsupported() {
    let per_block = (BLOCK_SIZE - REVOKE_HEADER_LEN) / 4;
    let numbers: Vec<u32> = (0..).take(MAX_TRACKED_BLOCKS + 1).collect();
    let log: Vec<Vec<Vec<u8>>> = numbers
        .chunks(per_block)
        .map(|numbers| revoke_records(0, numbers))
        .collect();
    let error = replay_from(1, FEATURE_REVOKE, &log.concat())
        .expect_err("too many revokes should be rejected");
    assert!(error.starts_with("Unsupported"), "{error}");
    let in_transactions = log.iter().zip(0..).flat_map(|(block, index)| {
        let mut block = block[0].clone();
        block[8..12].copy_from_slice(&FIRST_SEQUENCE.wrapping_add(index).to_be_bytes());
        [block, commit(index).concat()]
    });
    assert_eq!(
        replay_from(1, FEATURE_REVOKE, &in_transactions.collect::<Vec<_>>()),
        Ok(vec![]),
        "committed revokes should not count toward the limit"
    );
}

#[test]
fn invalid_lengths_are_rejected() {
    let mut revoke = revoke_records(0, &[70]).concat();
    revoke[12..16].copy_from_slice(&u32::MAX.to_be_bytes());
    let error = replay_from(1, FEATURE_REVOKE, &[revoke.clone()])
        .expect_err("a revoke record longer than its block should be rejected");
    assert!(error.starts_with("Corrupt"), "{error}");
    revoke[12..16].copy_from_slice(&[0; 4]);
    assert_eq!(
        replay_log(&[vec![revoke], commit(0)]),
        [],
        "a revoke record shorter than its header should be ignored"
    );
    for (start, blocks) in [(0, JOURNAL_BLOCKS), (JOURNAL_BLOCKS, JOURNAL_BLOCKS)] {
        let superblock = superblock(0, start, blocks);
        assert!(
            find_committed_blocks(&superblock, superblock.block_size, |_, _| Ok(())).is_err(),
            "{start} of {blocks}"
        );
    }
}
