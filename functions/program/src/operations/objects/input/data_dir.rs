//! A member's data directory on this machine. Its log shows what its database lacks.

use std::fs::{self, File as OsFile};
use std::io;
use std::path::{Path, PathBuf};

use etcd_backup_etcd::files::{Entry, Fault, File, Files, Free, Kind};
use etcd_backup_etcd::{Findings, Unreadable, examine_data_dir};

use crate::blocks::LocalFile;

/// Examines the data directory of this database. `None` if it lies in none, or its log cannot be
/// read.
pub(super) fn examine(db: &Path) -> Option<Findings> {
    let db = fs::canonicalize(db)
        .ok()
        .filter(|db| db.ends_with("member/snap/db"))?;
    let data_dir = db
        .ancestors()
        .nth(3)
        .filter(|data_dir| data_dir.join("member/wal").is_dir())?;
    examine_data_dir(&Folder(data_dir.to_owned()), ".").ok()
}

struct Folder(PathBuf);

fn fault(path: &str, error: &io::Error) -> Fault {
    match error.kind() {
        io::ErrorKind::NotFound => Fault::Missing(path.to_owned()),
        _ => Unreadable::for_good(error.to_string()).into(),
    }
}

impl Files for Folder {
    fn list(&self, path: &str) -> Result<Vec<Entry>, Fault> {
        let entry = |entry: io::Result<fs::DirEntry>| {
            let entry = entry?;
            let kind = if entry.path().is_file() {
                Kind::File
            } else {
                Kind::Other
            };
            Ok(Entry {
                name: entry.file_name().to_string_lossy().into_owned(),
                kind,
            })
        };
        let entries =
            fs::read_dir(self.0.join(path)).and_then(|entries| entries.map(entry).collect());
        entries.map_err(|error| fault(path, &error))
    }

    fn open(&self, path: &str) -> Result<Box<dyn File>, Fault> {
        let file = OsFile::open(self.0.join(path))
            .and_then(LocalFile::of)
            .map_err(|error| fault(path, &error))?;
        Ok(Box::new(file))
    }

    /// No etcd is to start here.
    fn free(&self) -> Free {
        Free {
            bytes: u64::MAX,
            inodes: u64::MAX,
        }
    }
}
