//! Tests of log ancestry checks, and of finding the last put in a WAL.

use etcd_backup_contract::position::Ancestry;
use etcd_writers::wal::WalWriter;

use super::builders::data_dir;
use super::requests::{put, unconditional_txn};
use crate::Findings;
use crate::files::InMemoryFile;
use crate::history::{MemberLog, check_ancestry, find_last_put};
use crate::tests::InMemoryFs;

/// A member's WAL, with the findings that an inspection would report.
pub(super) struct MemberLogFixture {
    files: InMemoryFs,
    pub(super) findings: Findings,
}

impl MemberLogFixture {
    /// Builds a WAL from pairs of term and contents, starting at index `after + 1`. If `after` is
    /// not 0, the member received a snapshot from the leader at that index.
    pub(super) fn new(after: u64, entries: &[(u64, Vec<u8>)], commit: u64) -> Self {
        let mut segment = WalWriter::new();
        if after > 0 {
            segment.snapshot(after, 1);
            segment.state(1, after);
        }
        for ((term, contents), index) in entries.iter().zip(after + 1..) {
            segment.entry(*term, index, contents);
        }
        let term = entries.last().map_or(0, |(term, _)| *term);
        segment.state(term, commit);
        Self {
            files: data_dir([([0, 0], segment.bytes())]),
            findings: Findings {
                wal_last_index: Some(after + entries.len() as u64),
                wal_last_term: Some(term),
                commit: Some(commit),
                snapshot_index: after,
                ..Findings::default()
            },
        }
    }

    fn log(&self) -> MemberLog<'_> {
        MemberLog {
            files: &self.files,
            data_dir: "data",
            spool: Box::new(InMemoryFile(Vec::new())),
        }
    }

    pub(super) fn ancestry_to(&self, later: &Self) -> Ancestry {
        check_ancestry((self.log(), &self.findings), (later.log(), &later.findings))
            .expect("the WAL should be readable")
    }
}

/// Builds a member's WAL from a compact notation: `1x` is request x in term 1, `2` is a new
/// leader's empty entry, and `|` follows the last committed entry.
fn parse_log_after(after: u64, log: &str) -> MemberLogFixture {
    let mut entries = Vec::new();
    let mut commit = after;
    for word in log.split(' ') {
        if word == "|" {
            commit = after + entries.len() as u64;
            continue;
        }
        let (term, contents) = word.split_at(1);
        entries.push((
            term.parse().expect("the term should be a digit"),
            contents.into(),
        ));
    }
    MemberLogFixture::new(after, &entries, commit)
}

fn parse_log(log: &str) -> MemberLogFixture {
    parse_log_after(0, log)
}

#[test]
fn rollback_is_detected_from_entry_contents() {
    let differs = |index| Ancestry::Differs { index };
    for (case, earlier, later, expected) in [
        (
            "earlier log is a prefix",
            "1 1x | 1y",
            "1 1x 1y 2 2z |",
            Ancestry::Ancestor,
        ),
        ("identical logs", "1 1x |", "1 1x |", Ancestry::Ancestor),
        (
            "different committed requests",
            "1 1x 2 2y |",
            "1 1x 2 2z 2w |",
            differs(4),
        ),
        (
            "different uncommitted requests",
            "1 1x 2 | 2y",
            "1 1x 2 2z 2w |",
            differs(4),
        ),
        (
            "uncommitted tail replaced by a new leader",
            "1 1x | 1y 1z",
            "1 1x 2 |",
            Ancestry::Ancestor,
        ),
        (
            "committed tail replaced",
            "1 1x 1y |",
            "1 1x 2 2z |",
            differs(3),
        ),
        (
            "earlier commit index beyond the later log",
            "1 1x 1y 1z |",
            "1 1x 1y |",
            differs(4),
        ),
        (
            "raft would keep the wrong entry",
            "1 1x | 1y 3",
            "1 1x 2 3 3z |",
            differs(3),
        ),
        (
            "only empty entries",
            "1 2 |",
            "1 2 2x |",
            Ancestry::Unproven,
        ),
    ] {
        assert_eq!(
            parse_log(earlier).ancestry_to(&parse_log(later)),
            expected,
            "{case}"
        );
    }
}

#[test]
fn applied_entries_count_as_committed() {
    let mut earlier = parse_log("1 1x | 1y");
    earlier.findings.consistent_index = Some(3);
    let ancestry = earlier.ancestry_to(&parse_log("1 1x 2 2z |"));
    assert_eq!(ancestry, Ancestry::Differs { index: 3 });
}

/// A leader keeps `SnapshotCatchUpEntries` entries from before its last Raft snapshot
/// (`etcdserver.compactRaftLog`), so it sends its whole database only to a member that is further
/// behind.
#[test]
fn copy_without_overlap_needs_snapshot_transfer() {
    let earlier = parse_log("1 1x 1y |");
    for (snapshot, expected) in [
        (3, Ancestry::Unproven),
        (5_004, Ancestry::Unproven),
        (20_003, Ancestry::Unproven),
        (20_004, Ancestry::Overwritten),
    ] {
        let later = parse_log_after(snapshot, "1z |");
        assert_eq!(earlier.ancestry_to(&later), expected, "{snapshot}");
    }
}

#[test]
fn diverged_copy_is_rejected_regardless_of_lag() {
    let mut later = parse_log("1 1x 1z |");
    later.findings.snapshot_index = 1_000_000;
    let ancestry = parse_log("1 1x 1y |").ancestry_to(&later);
    assert_eq!(ancestry, Ancestry::Differs { index: 3 });
}

#[test]
fn last_put_is_found_in_uncommitted_transaction() {
    let entries = [
        put("lease", "1").to_request(),
        unconditional_txn(&[put("lease", "2")]).to_request(),
        put("other", "3").to_request(),
        Vec::new(),
    ];
    let copy = MemberLogFixture::new(0, &entries.map(|request| (1, request)), 1);
    let last = |wanted: &str| {
        let read = |key: &[u8], value: &[u8]| (key == wanted.as_bytes()).then(|| value.to_vec());
        find_last_put(copy.log(), 4, read).expect("the WAL should be readable")
    };
    assert_eq!(last("lease"), Some(b"2".to_vec()));
    assert_eq!(last("absent"), None);
}
