//! The volumes of three members, of which c will survive.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

use jiff::Timestamp;

use crate::synthetic::image::{DATA_DIRECTORY, build_image};
use crate::synthetic::object::{SyntheticObject, VersionContents};
use crate::synthetic::store::SyntheticStore;
use crate::synthetic::wal::SyntheticWal;

/// Member names and their etcd member IDs.
const MEMBERS: [(&str, u64); 3] = [("a", 0xa), ("b", 0xb), ("c", 0xc)];
pub(super) const SURVIVOR: &str = "c";
/// Database bytes per `ConfigMap`. The next constant is the WAL bytes per Pod write.
const CONFIG_MAP_BYTES: u64 = 4096;
const POD_WRITE_BYTES: u64 = 6400;
/// Maximum WAL size. Raft snapshots bound how much WAL is read, regardless of the database size.
const MAX_WAL_MB: u64 = 130;

/// Member volume images in a temporary directory, which is deleted on drop.
pub(super) struct MemberImages {
    directory: PathBuf,
    pub(super) images: Vec<(&'static str, PathBuf)>,
}

impl MemberImages {
    pub(super) fn with_database_size(megabytes: u64) -> io::Result<Self> {
        let name = format!("large-survivor-{}-{megabytes}", std::process::id());
        let mut volumes = Self {
            directory: env::temp_dir().join(name),
            images: Vec::new(),
        };
        let contents = VersionContents {
            written_at: Timestamp::now(),
            is_being_deleted: false,
        };
        for (name, id) in MEMBERS {
            let root = volumes.directory.join(name);
            write_member(&root.join(DATA_DIRECTORY), (name, id), megabytes, contents)?;
            volumes
                .images
                .push((name, build_image(&root, 2 + megabytes / 1000)?));
            fs::remove_dir_all(root)?;
        }
        Ok(volumes)
    }
}

impl Drop for MemberImages {
    fn drop(&mut self) {
        drop(fs::remove_dir_all(&self.directory));
    }
}

/// Writes a member's data directory. All members get the same WAL and revision. Lost members get a
/// small database, because a recovery reads only a few of its pages.
fn write_member(
    data_directory: &Path,
    (name, id): (&str, u64),
    megabytes: u64,
    contents: VersionContents,
) -> io::Result<()> {
    let mut store = SyntheticStore::default();
    for index in 0..megabytes * 1_000_000 / CONFIG_MAP_BYTES {
        let number = if name == SURVIVOR { index } else { 0 };
        store.seed(SyntheticObject::ConfigMap(number), contents);
    }
    let mut wal = SyntheticWal::create(&data_directory.join("member/wal"), id)?;
    for _ in 0..megabytes.min(MAX_WAL_MB) * 1_000_000 / POD_WRITE_BYTES {
        wal.append(&store.put(SyntheticObject::Pod(0), contents))?;
    }
    wal.append(&store.put(SyntheticObject::ClockLease, contents))?;
    wal.append(&store.compact(store.revision()))?;
    wal.flush()?;
    let voters = MEMBERS.map(|(_, id)| id);
    let database = store.write_database(&data_directory.join("member/snap"), &wal, &voters)?;
    if name == SURVIVOR {
        println!(
            "a database of {} MB, and a WAL of {} MB:",
            database / 1_000_000,
            wal.bytes / 1_000_000
        );
    }
    Ok(())
}
