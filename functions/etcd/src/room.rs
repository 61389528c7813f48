//! Whether the volume has room for what etcd writes when it starts. A full volume stops etcd, and
//! etcd does not start from a copy of the same size either. Its data are whole, and on a larger
//! volume it starts.

use crate::blocks::Unreadable;
use crate::error::DataError;
use crate::files::{Files, Free};

/// The size of a segment of the WAL (`SegmentSizeBytes` in etcd's `wal.go`, from 2.2 to 3.8).
const SEGMENT: u64 = 64_000_000;
/// The file in which a started etcd prepares the next segment (`filePipeline.alloc`). It takes over
/// what an earlier run has allocated. While this fails, the last segment can lose its room too, and
/// etcd ends: "failed to read WAL".
const NEXT_SEGMENT: &str = "0.tmp";
/// Room for the database and for a `.snap`: one step of bbolt's growth (`DefaultAllocSize`). etcd
/// ends at the first write that finds no room.
const GROWTH: u64 = 16 << 20;
/// etcd makes two files to see whether it may write (`.touch`), a segment and a `.snap`, and
/// etcd-manager a few certificates.
const INODES: u64 = 16;

/// Says what etcd would lack if it started from this data directory. `None` if there is enough.
pub(crate) fn lacks(files: &dyn Files, data_dir: &str) -> Result<Option<String>, Unreadable> {
    let prepared = match files.open(&format!("{data_dir}/member/wal/{NEXT_SEGMENT}")) {
        Ok(file) => file.allocated(),
        Err(DataError::Unreadable(failure)) => return Err(failure),
        Err(_) => 0,
    };
    Ok(compare(
        files.free(),
        SEGMENT.saturating_sub(prepared) + GROWTH,
    ))
}

/// A snapshot's tag has room for some 60 characters of this text, so it begins with what matters.
fn compare(free: Free, needed: u64) -> Option<String> {
    const MB: u64 = 1_000_000;
    let what = if free.bytes < needed {
        format!(
            "{} MB free, etcd needs {}",
            free.bytes / MB,
            needed.div_ceil(MB)
        )
    } else if free.inodes < INODES {
        format!("{} inodes free, etcd needs {INODES}", free.inodes)
    } else {
        return None;
    };
    Some(format!(
        "the volume is full: {what} to start. Its data are whole: make the volume larger \
         (docs/repairs.md#etcd-filled-its-volume)"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::Tree;

    /// Each figure was tried with a real etcd 3.5.16 on an ext4: it did not start with 63.3 MB for
    /// files of root, nor with one free inode. With two, it ended when it wrote a `.snap`.
    #[test]
    fn etcd_needs_room_for_a_segment_and_its_db() {
        let enough = Free {
            bytes: 80_777_216,
            inodes: 16,
        };
        assert_eq!(compare(enough, SEGMENT + GROWTH), None);
        let said = |free| compare(free, SEGMENT + GROWTH).expect("too little");
        let bytes = said(Free {
            bytes: 63_300_000,
            ..enough
        });
        let inodes = said(Free {
            inodes: 2,
            ..enough
        });
        assert!(
            bytes.starts_with("the volume is full: 63 MB free, etcd needs 81 to start. "),
            "{bytes}"
        );
        assert!(
            inodes.starts_with("the volume is full: 2 inodes free, etcd needs 16 to start. "),
            "{inodes}"
        );
    }

    #[test]
    fn a_segment_that_is_already_there_needs_no_room() {
        let of = |next: &str| {
            let mut tree =
                Tree::new([(&*format!("data/t/member/wal/{next}"), vec![0; 64_000_000])]);
            tree.1.bytes = 40_000_000;
            lacks(&tree, "data/t").expect("it can be read")
        };
        assert_eq!(of("0.tmp"), None);
        assert!(of("1.tmp").is_some(), "a new run begins with 0.tmp");
    }
}
