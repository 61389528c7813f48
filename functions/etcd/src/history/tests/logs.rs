//! Tests of which WAL entries are used, and of when a WAL is rejected.

use etcd_writers::wal::WalWriter;

use super::builders::{
    BASE_INDEX, TestDbBuilder, build_segment, data_dir, read_log, read_segment, render_tail,
};
use super::requests::put;
use crate::error::DataError;
use crate::files::InMemoryFile;
use crate::history::{History, LogEntries, PartialLog, ReplayError};

fn put_request(value: &str) -> Vec<u8> {
    put("c", value).to_request()
}

fn replay_segment(segment: &WalWriter) -> Result<String, ReplayError> {
    read_segment(segment).map(|log| render_tail(&log))
}

#[test]
fn tail_stops_at_commit_index() {
    let mut segment = build_segment(&[put_request("committed")]);
    segment.entry(1, BASE_INDEX + 2, &put_request("proposed"));
    assert_eq!(replay_segment(&segment), Ok("5 c=committed".into()));
}

#[test]
fn rewritten_entry_truncates_later_entries() {
    for replaced_from in [BASE_INDEX, BASE_INDEX + 1] {
        let mut segment = build_segment(&[]);
        for index in BASE_INDEX..BASE_INDEX + 4 {
            segment.entry(1, index, &put_request("old"));
        }
        segment.entry(2, replaced_from, &put_request("new"));
        segment.state(2, BASE_INDEX + 3);
        let expected = if replaced_from == BASE_INDEX {
            ""
        } else {
            "5 c=new"
        };
        assert_eq!(replay_segment(&segment), Ok(expected.into()));
    }
}

#[test]
fn skipped_index_is_reported_as_gap() {
    let mut segment = build_segment(&[put_request("1")]);
    segment.entry(1, BASE_INDEX + 3, &put_request("3"));
    assert_eq!(
        replay_segment(&segment),
        Err(ReplayError::Gap {
            from: BASE_INDEX + 2,
            to: BASE_INDEX + 2
        })
    );
}

/// etcd logs the leader's snapshot before the commit (`raftNode.start` in `etcdserver/raft.go`).
#[test]
fn leader_snapshot_creates_gap_despite_stale_entries() {
    let with_snapshot_term = |term| {
        let mut segment = build_segment(&[put_request("1")]);
        segment.entry(1, BASE_INDEX + 2, &put_request("2"));
        segment.snapshot(BASE_INDEX + 2, term);
        assert_eq!(replay_segment(&segment), Ok("5 c=1".into()));
        segment.entry(2, BASE_INDEX + 3, &put_request("3"));
        segment.state(2, BASE_INDEX + 3);
        replay_segment(&segment)
    };
    assert_eq!(with_snapshot_term(1), Ok("5 c=1, 6 c=2, 7 c=3".into()));
    assert_eq!(
        with_snapshot_term(2),
        Err(ReplayError::Gap {
            from: BASE_INDEX + 2,
            to: BASE_INDEX + 2
        })
    );
}

#[test]
fn segments_before_needed_entry_are_not_read() {
    let mut log = build_segment(&[put_request("1")]);
    let second = log.rotate_segment();
    log.entry(1, BASE_INDEX + 2, &put_request("2"));
    log.state(1, BASE_INDEX + 2);
    let files = data_dir([
        ([1, 5], b"not a log, and never read".to_vec()),
        ([2, BASE_INDEX + 1], second),
        ([3, BASE_INDEX + 2], log.bytes()),
    ]);
    assert_eq!(
        render_tail(&read_log(&files, BASE_INDEX).expect("the WAL should be readable")),
        "5 c=1, 6 c=2"
    );

    assert_eq!(LogEntries::reaches_back_to(&files, "data", 4), Ok(true));
    assert_eq!(LogEntries::reaches_back_to(&files, "data", 3), Ok(false));
    assert_eq!(
        read_log(&files, 3).err(),
        Some(ReplayError::Purged { needed: 4 })
    );

    let too_late = read_log(&files, BASE_INDEX + 1).expect("the WAL should be readable");
    let error = History::with_tail(TestDbBuilder::base().to_file(), &too_late).err();
    assert_eq!(
        error,
        Some(ReplayError::Purged {
            needed: BASE_INDEX + 1
        })
    );
}

#[test]
fn missing_or_damaged_segment_is_reported() {
    let mut log = build_segment(&[put_request("1")]);
    let first = log.rotate_segment();
    let mut damaged = first.clone();
    *damaged
        .iter_mut()
        .rfind(|byte| **byte == b'c')
        .expect("the WAL should contain the key") = b'd';
    for (segments, expected) in [
        (
            [([0, 0], first), ([2, 99], log.bytes())],
            "lacks a file between",
        ),
        (
            [([0, 0], damaged), ([1, 12], log.bytes())],
            "0000.wal: at byte",
        ),
    ] {
        let Err(ReplayError::Data(DataError::Corrupt(reason))) =
            read_log(&data_dir(segments), BASE_INDEX)
        else {
            panic!("the WAL should be rejected with: {expected}");
        };
        assert!(reason.contains(expected), "{reason}");
    }
}

/// Fills the gaps in `own` from `others`, and renders the resulting tail.
fn fill_and_render(own: &WalWriter, others: &[&WalWriter]) -> Result<String, ReplayError> {
    let files = |segment: &WalWriter| data_dir([([0, 0], segment.bytes())]);
    let mut log = PartialLog::read(
        &files(own),
        "data",
        BASE_INDEX,
        Box::new(InMemoryFile(Vec::new())),
    )?;
    for other in others {
        log.fill_gaps(&files(other), "data")?;
    }
    log.into_complete().map(|log| render_tail(&log))
}

#[test]
fn only_committed_entries_fill_gaps() {
    let mut own = build_segment(&[put_request("1")]);
    own.entry(1, BASE_INDEX + 2, &put_request("lost"));
    own.snapshot(BASE_INDEX + 3, 2);
    own.entry(2, BASE_INDEX + 4, &put_request("4"));
    own.state(2, BASE_INDEX + 4);

    let mut deposed = build_segment(&[put_request("1")]);
    deposed.entry(1, BASE_INDEX + 2, &put_request("lost"));
    deposed.entry(1, BASE_INDEX + 3, &put_request("lost too"));
    let (from, to) = (BASE_INDEX + 2, BASE_INDEX + 3);
    assert_eq!(
        fill_and_render(&own, &[&deposed]),
        Err(ReplayError::Gap { from, to })
    );

    let has_first = build_segment(&[put_request("1"), put_request("2")]);
    let mut has_second = build_segment(&[]);
    has_second.snapshot(BASE_INDEX + 2, 2);
    has_second.entry(2, BASE_INDEX + 3, &put_request("3"));
    has_second.state(2, BASE_INDEX + 3);
    assert_eq!(
        fill_and_render(&own, &[&deposed, &has_second, &has_first]),
        Ok("5 c=1, 6 c=2, 7 c=3, 8 c=4".into())
    );
}

#[test]
fn gap_from_trailing_leader_snapshot_is_filled() {
    let mut own = build_segment(&[put_request("1")]);
    own.snapshot(BASE_INDEX + 2, 1);
    own.state(1, BASE_INDEX + 2);
    let other = build_segment(&[put_request("1"), put_request("2"), put_request("3")]);
    assert_eq!(fill_and_render(&own, &[&other]), Ok("5 c=1, 6 c=2".into()));
}

#[test]
fn purged_entries_are_filled_from_other_member() {
    let mut purged = build_segment(&[put_request("1")]);
    purged.rotate_segment();
    purged.entry(1, BASE_INDEX + 2, &put_request("2"));
    purged.state(1, BASE_INDEX + 2);
    let own = data_dir([([1, BASE_INDEX + 2], purged.bytes())]);
    let spool = Box::new(InMemoryFile(Vec::new()));
    let mut log =
        PartialLog::read(&own, "data", BASE_INDEX, spool).expect("the WAL should be readable");
    assert!(log.has_gap());
    let other = data_dir([([0, 0], build_segment(&[put_request("1")]).bytes())]);
    log.fill_gaps(&other, "data")
        .expect("the WAL should be readable");
    assert_eq!(
        render_tail(&log.into_complete().expect("the gaps should be filled")),
        "5 c=1, 6 c=2"
    );
}
