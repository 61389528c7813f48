//! Checks the keys and certificates that etcd-manager stores in `pki/<token>/` at the volume's
//! root.
//!
//! etcd-manager writes them without `fsync`, so they can be empty in a snapshot from a member's
//! first seconds. It regenerates missing files, but fails on empty ones ("unable to parse private
//! key") and does not start etcd.

use crate::blocks::BlockSourceError;
use crate::error::DataError;
use crate::files::{FileKind, FileSystem};
use crate::state::UNSTARTABLE_ADVICE;

/// The subdirectories of `pki/<token>/`, for client and peer connections.
const PKI_DIRS: [&str; 2] = ["clients", "peers"];
/// Maximum number of files to check per directory. etcd-manager writes three.
const MAX_FILES_PER_DIR: usize = 16;

/// Returns a message listing the empty files that prevent etcd-manager from starting etcd from
/// `data_dir`, or `None` if there are none.
pub(crate) fn find_problem(
    files: &dyn FileSystem,
    data_dir: &str,
) -> Result<Option<String>, BlockSourceError> {
    // protokube uses a different data directory, and stores no keys on the volume.
    let Some(token) = data_dir.strip_prefix("data/") else {
        return Ok(None);
    };
    let mut empty = Vec::new();
    for dir in PKI_DIRS {
        match empty_files(files, &format!("pki/{token}/{dir}")) {
            Ok(names) => empty.extend(names.into_iter().map(|name| format!("{dir}/{name}"))),
            Err(DataError::Unreadable(error)) => return Err(error),
            // etcd-manager recreates a missing directory.
            Err(_) => {}
        }
    }
    if empty.is_empty() {
        return Ok(None);
    }
    Ok(Some(format!(
        "etcd-manager starts no etcd, because files under `pki/` are empty: {}. {UNSTARTABLE_ADVICE}",
        empty.join(", ")
    )))
}

fn empty_files(files: &dyn FileSystem, dir: &str) -> Result<Vec<String>, DataError> {
    let mut empty = Vec::new();
    for entry in files
        .list(dir)?
        .into_iter()
        .filter(|entry| entry.kind == FileKind::File)
        .take(MAX_FILES_PER_DIR)
    {
        if files.open(&format!("{dir}/{}", entry.name))?.size() == 0 {
            empty.push(entry.name);
        }
    }
    empty.sort_unstable();
    Ok(empty)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::InMemoryFs;

    /// The file names are taken from volumes of etcd-manager v3.0.20260707.
    #[test]
    fn only_empty_files_of_active_cluster_are_reported() {
        let tree = InMemoryFs::new([
            ("pki/abc/peers/me.key", Vec::new()),
            ("pki/abc/peers/me.crt", b"-----BEGIN".to_vec()),
            ("pki/abc/clients/server.key", Vec::new()),
            ("pki/whole/peers/me.key", b"-----BEGIN".to_vec()),
        ]);
        let problem = |data_dir| find_problem(&tree, data_dir).expect("the check should run");
        assert!(problem("data/abc").is_some_and(|reason| {
            reason.contains("are empty: clients/server.key, peers/me.key. ")
                && reason.ends_with(UNSTARTABLE_ADVICE)
        }));
        for data_dir in ["data/whole", "data/without-keys", "var/etcd/data"] {
            assert_eq!(problem(data_dir), None, "{data_dir}");
        }
    }
}
