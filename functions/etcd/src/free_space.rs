//! Checks whether a volume has enough free space for etcd to start. A full volume stops etcd, and a
//! copy of the same size does not start either. The data is intact, and etcd starts on a larger
//! volume.

use crate::blocks::BlockSourceError;
use crate::error::DataError;
use crate::files::{FileSystem, FreeSpace};

/// The size of a WAL segment (`SegmentSizeBytes` in etcd's `wal.go`, from 2.2 to 3.8).
const WAL_SEGMENT_SIZE: u64 = 64_000_000;
/// The file in which etcd preallocates the next WAL segment after startup (`filePipeline.alloc`).
/// Space allocated by an earlier run is reused. If preallocation fails, the last segment can lose
/// its space too, and etcd exits with "failed to read WAL".
const NEXT_SEGMENT_FILE: &str = "0.tmp";
/// Headroom in bytes for the database and a `.snap` file: one bbolt growth step
/// (`DefaultAllocSize`). etcd exits on the first write that runs out of space.
const GROWTH_HEADROOM: u64 = 16 << 20;
/// Minimum number of free inodes. etcd creates two write-test files (`.touch`), a segment and a
/// `.snap` file, and etcd-manager creates a few certificates.
const MIN_FREE_INODES: u64 = 16;

/// Returns a message if the volume has too little free space for etcd to start from `data_dir`.
pub(crate) fn find_problem(
    files: &dyn FileSystem,
    data_dir: &str,
) -> Result<Option<String>, BlockSourceError> {
    let preallocated = match files.open(&format!("{data_dir}/member/wal/{NEXT_SEGMENT_FILE}")) {
        Ok(file) => file.allocated_bytes(),
        Err(DataError::Unreadable(error)) => return Err(error),
        Err(_) => 0,
    };
    Ok(describe_shortage(
        files.free_space(),
        WAL_SEGMENT_SIZE.saturating_sub(preallocated) + GROWTH_HEADROOM,
    ))
}

/// Describes the shortage of bytes or inodes, if any. The key facts come first, because only about
/// 60 characters fit in a snapshot tag.
fn describe_shortage(free: FreeSpace, needed: u64) -> Option<String> {
    const MB: u64 = 1_000_000;
    let shortage = if free.bytes < needed {
        format!(
            "{} MB free, etcd needs {}",
            free.bytes / MB,
            needed.div_ceil(MB)
        )
    } else if free.inodes < MIN_FREE_INODES {
        format!("{} inodes free, etcd needs {MIN_FREE_INODES}", free.inodes)
    } else {
        return None;
    };
    Some(format!(
        "the volume is full: {shortage} to start. Its data are whole: make the volume larger \
         (docs/repairs.md#etcd-filled-its-volume)"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::InMemoryFs;

    /// The figures were measured with etcd 3.5.16 on ext4. It did not start with 63.3 MB available
    /// to root, or with one free inode. With two inodes, it exited when writing a `.snap` file.
    #[test]
    fn insufficient_bytes_or_inodes_are_reported() {
        let enough = FreeSpace {
            bytes: 80_777_216,
            inodes: 16,
        };
        assert_eq!(
            describe_shortage(enough, WAL_SEGMENT_SIZE + GROWTH_HEADROOM),
            None
        );
        let describe = |free| {
            describe_shortage(free, WAL_SEGMENT_SIZE + GROWTH_HEADROOM)
                .expect("a shortage should be reported")
        };
        let bytes = describe(FreeSpace {
            bytes: 63_300_000,
            ..enough
        });
        let inodes = describe(FreeSpace {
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
    fn preallocated_segment_needs_no_free_space() {
        let check = |next: &str| {
            let mut tree =
                InMemoryFs::new([(&*format!("data/t/member/wal/{next}"), vec![0; 64_000_000])]);
            tree.1.bytes = 40_000_000;
            find_problem(&tree, "data/t").expect("the check should run")
        };
        assert_eq!(check("0.tmp"), None);
        assert!(
            check("1.tmp").is_some(),
            "only 0.tmp should count as reusable space"
        );
    }
}
