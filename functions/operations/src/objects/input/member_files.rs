//! Keeps the files of a member's data directory that come out of an archive.

use std::collections::BTreeMap;
use std::fs::File as OsFile;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::data_dir::DataDir;

/// The most files that are kept, because each stays open. etcd keeps five files of its log by
/// default, and five `.snap` files.
const MOST_FILES: usize = 200;

/// A file in the folder `snap` or `wal` of a data directory.
pub(super) struct MemberFile {
    /// The archive, and the folder in it that has those two.
    member: (String, PathBuf),
    /// Its path in a data directory.
    path: String,
}

impl MemberFile {
    /// `None` if etcd has no file at such a path.
    pub(super) fn at(archive: &str, path: &Path) -> Option<Self> {
        let folder = path.parent()?;
        let folder_name = folder.file_name()?.to_str()?;
        let name = path.file_name()?.to_str()?;
        let extension = path.extension().and_then(|extension| extension.to_str());
        let is_of_etcd = match folder_name {
            "wal" => extension == Some("wal"),
            "snap" => name == "db" || extension == Some("snap") || name.ends_with(".snap.db"),
            _ => false,
        };
        if !is_of_etcd {
            return None;
        }
        Some(Self {
            member: (archive.to_owned(), folder.parent()?.to_owned()),
            path: format!("member/{folder_name}/{name}"),
        })
    }
}

/// The files of each member, by their paths in its data directory.
#[derive(Default)]
pub(super) struct MemberFiles(BTreeMap<(String, PathBuf), BTreeMap<String, OsFile>>);

impl MemberFiles {
    /// Beyond the limit it fails, because a log with missing files would look damaged.
    pub(super) fn keep(&mut self, file: MemberFile, contents: OsFile) -> io::Result<()> {
        if self.0.values().map(BTreeMap::len).sum::<usize>() == MOST_FILES {
            return Err(io::Error::other(format!(
                "the archive has more than {MOST_FILES} files in data directories. Unpack it and \
                 specify the data directory"
            )));
        }
        let files = self.0.entry(file.member).or_default();
        files.insert(file.path, contents);
        Ok(())
    }

    /// The data directory that has a database and a log, if there is one.
    pub(super) fn into_data_dir(self) -> Option<DataDir> {
        let is_whole = |files: &BTreeMap<String, OsFile>| {
            let has_log = files.keys().any(|path| path.starts_with("member/wal/"));
            has_log && files.contains_key("member/snap/db")
        };
        let files = self.0.into_values().find(is_whole)?;
        Some(DataDir::Unpacked(Arc::new(files)))
    }
}
