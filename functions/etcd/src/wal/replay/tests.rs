//! Tests of replaying small WALs.

use etcd_writers::wal::{METADATA, WalWriter, metadata};

use super::super::testing;
use super::*;
use crate::files::InMemoryFile;

fn replay_files(
    files: &[(&str, Vec<u8>)],
    index: u64,
    depth: InspectionDepth,
) -> Result<WalReplay, DataError> {
    let segments = testing::segments(files);
    let open = |name: &str| -> Result<Box<dyn ReadOnlyFile>, DataError> {
        let found = files
            .iter()
            .find(|(file_name, _)| *file_name == name)
            .expect("only listed segments should be opened");
        Ok(Box::new(InMemoryFile(found.1.clone())))
    };
    replay(
        &segments,
        WalPosition {
            index,
            term: u64::from(index > 0),
        },
        depth,
        1 << 20,
        open,
    )
}

const FIRST_SEGMENT: &str = "0000000000000000-0000000000000000.wal";
const SECOND_SEGMENT: &str = "0000000000000001-0000000000000004.wal";

/// Builds two segments: one with entries 1 to 3, and one with entries 4 to 6 and a snapshot at 4.
fn two_segments() -> [(&'static str, Vec<u8>); 2] {
    let mut log = WalWriter::new();
    log.entries(1, 1..=3);
    log.state(1, 2);
    let first = log.rotate_segment();
    log.entries(1, 4..=6);
    log.snapshot(4, 1);
    log.state(2, 5);
    [(FIRST_SEGMENT, first), (SECOND_SEGMENT, log.bytes())]
}

#[test]
fn replay_spans_multiple_segments() {
    let replay =
        replay_files(&two_segments(), 0, InspectionDepth::Shallow).expect("the WAL should replay");
    assert_eq!(
        replay.identity,
        Some(MemberIds {
            member: 0xa,
            cluster: 0xc
        })
    );
    assert_eq!(
        replay.state,
        HardState {
            term: 2,
            commit: 5,
            commit_term: 2
        }
    );
    assert_eq!(
        (replay.last, replay.has_start_record, replay.gap),
        (WalPosition { index: 6, term: 1 }, true, None)
    );
}

#[test]
fn shallow_replay_skips_segments_before_snapshot() {
    let mut files = two_segments();
    files[0].1[100] ^= 1;
    assert!(replay_files(&files, 0, InspectionDepth::Shallow).is_err());
    let replay = replay_files(&files, 4, InspectionDepth::Shallow)
        .expect("the first segment should not be needed");
    assert_eq!((replay.last.index, replay.has_start_record), (6, true));
    assert!(
        replay_files(&files, 4, InspectionDepth::Deep).is_err(),
        "a deep inspection should read all segments"
    );
}

#[test]
fn only_headers_of_earlier_segments_are_checked() {
    let [(_, mut first), second] = two_segments();
    let replay_after = |first: Vec<u8>| {
        replay_files(
            &[(FIRST_SEGMENT, first), second.clone()],
            4,
            InspectionDepth::Shallow,
        )
    };
    first[20] ^= 1;
    assert!(
        replay_after(first)
            .expect_err("a damaged segment header should be rejected")
            .to_string()
            .starts_with(FIRST_SEGMENT)
    );
    assert!(
        replay_after(Vec::new()).is_err(),
        "an empty segment should be rejected"
    );
    let member_segment = |member| {
        let mut log = WalWriter::without_snapshot(member);
        log.entry(1, 1, b"value");
        log.rotate_segment()
    };
    assert!(
        replay_after(member_segment(0xa)).is_ok(),
        "the checksum chain of a skipped segment should not be checked"
    );
    let error = replay_after(member_segment(0xb))
        .expect_err("another member's segment should be rejected")
        .to_string();
    assert_eq!(
        error,
        format!("{SECOND_SEGMENT}: two members' records in one log")
    );
}

#[test]
fn unrecorded_snapshot_is_reported() {
    assert!(
        !replay_files(&two_segments(), 5, InspectionDepth::Shallow)
            .expect("the WAL should replay")
            .has_start_record
    );
    let segments = testing::segments(&two_segments());
    let [_, second] = two_segments();
    let open = |_: &str| -> Result<Box<dyn ReadOnlyFile>, DataError> {
        Ok(Box::new(InMemoryFile(second.1.clone())))
    };
    let is_recorded = |term| {
        replay(
            &segments,
            WalPosition { index: 4, term },
            InspectionDepth::Shallow,
            1 << 20,
            open,
        )
        .expect("the WAL should replay")
        .has_start_record
    };
    assert_eq!([1, 2].map(is_recorded), [true, false]);
}

#[test]
fn replaced_segment_breaks_checksum_chain() {
    let [_, second] = two_segments();
    let mut other = WalWriter::new();
    other.entry(1, 1, b"another");
    let error = replay_files(
        &[(FIRST_SEGMENT, other.rotate_segment()), second],
        0,
        InspectionDepth::Shallow,
    )
    .expect_err("a broken checksum chain should be rejected")
    .to_string();
    assert!(
        error.ends_with("its checksum does not continue that of the segment before it"),
        "{error}"
    );
}

fn replay_log(log: &WalWriter, start: u64) -> WalReplay {
    replay_files(
        &[(FIRST_SEGMENT, log.bytes())],
        start,
        InspectionDepth::Shallow,
    )
    .expect("the WAL should replay")
}

#[test]
fn entries_may_be_rewritten_but_not_skipped() {
    for (indexes, last, gap) in [
        (&[1, 2, 3, 2][..], 2, None),
        (&[1, 2, 4], 4, Some(WalGap { from: 2, to: 4 })),
        (&[2, 3], 3, Some(WalGap { from: 0, to: 2 })),
    ] {
        let mut log = WalWriter::new();
        log.entries(1, indexes.iter().copied());
        let replay = replay_log(&log, 0);
        assert_eq!((replay.last.index, replay.gap), (last, gap));
    }
}

#[test]
fn last_position_ignores_overwritten_and_torn_entries() {
    let mut log = WalWriter::new();
    log.entries(1, 1..=3);
    log.entry(2, 2, b"value");
    log.state(5, 1);
    let last = WalPosition { index: 2, term: 2 };
    assert_eq!(
        replay_log(&log, 0).last,
        last,
        "the last position should ignore overwritten entry 3 and the HardState's term"
    );
    log.entry(2, 3, &[7; 3000]);
    let mut torn = log.bytes();
    torn.truncate(torn.len() - 1);
    assert_eq!(
        replay_files(&[(FIRST_SEGMENT, torn)], 0, InspectionDepth::Shallow)
            .expect("a torn tail should be ignored")
            .last,
        last
    );
    log.snapshot(7, 1);
    assert_eq!(
        replay_log(&log, 7).last,
        WalPosition { index: 7, term: 1 },
        "the last position should be the snapshot's if no entry follows"
    );
}

#[test]
fn commit_term_comes_from_first_matching_hard_state() {
    let mut log = WalWriter::new();
    log.entries(3, 1..=4);
    for (term, commit) in [(2, 1), (3, 3), (3, 3), (7, 3)] {
        log.state(term, commit);
    }
    assert_eq!(
        replay_log(&log, 0).state,
        HardState {
            term: 7,
            commit: 3,
            commit_term: 3
        }
    );
}

#[test]
fn foreign_metadata_and_oversized_wal_are_rejected() {
    let mut log = WalWriter::new();
    let mut too_many = log.bytes();
    too_many.resize((1 << 20) + 1, 0);
    log.record(METADATA, &metadata(0xb));
    for bytes in [log.bytes(), too_many] {
        assert!(replay_files(&[(FIRST_SEGMENT, bytes)], 0, InspectionDepth::Shallow).is_err());
    }
}
