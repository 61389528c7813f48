//! The keys and certificates that etcd-manager keeps for its etcd, in `pki/<token>/` at the
//! volume's root.
//!
//! It writes them without `fsync`, so a snapshot from the first seconds of a member can have them
//! empty. It makes a missing one anew, but fails on an empty one ("unable to parse private key"),
//! and then starts no etcd.

use crate::blocks::Unreadable;
use crate::error::DataError;
use crate::files::{FileKind, Files};
use crate::state::REMEDY;

/// The folders in `pki/<token>/`: for the connections between members, and for those of clients.
const FOLDERS: [&str; 2] = ["clients", "peers"];
/// The most files that are looked at in each. etcd-manager writes three.
const MOST: usize = 16;

/// Says which files keep etcd-manager from starting etcd from this data directory. `None` if there
/// are none.
pub(crate) fn unfit(files: &dyn Files, data_dir: &str) -> Result<Option<String>, Unreadable> {
    // protokube's etcd has another directory, and keeps no keys on its volume.
    let Some(token) = data_dir.strip_prefix("data/") else {
        return Ok(None);
    };
    let mut empty = Vec::new();
    for folder in FOLDERS {
        match empty_files(files, &format!("pki/{token}/{folder}")) {
            Ok(names) => empty.extend(names.into_iter().map(|name| format!("{folder}/{name}"))),
            Err(DataError::Unreadable(failure)) => return Err(failure),
            // etcd-manager makes a folder that is missing.
            Err(_) => {}
        }
    }
    if empty.is_empty() {
        return Ok(None);
    }
    Ok(Some(format!(
        "etcd-manager starts no etcd, because files under `pki/` are empty: {}. {REMEDY}",
        empty.join(", ")
    )))
}

fn empty_files(files: &dyn Files, folder: &str) -> Result<Vec<String>, DataError> {
    let mut empty = Vec::new();
    for entry in files
        .list(folder)?
        .into_iter()
        .filter(|entry| entry.kind == FileKind::File)
        .take(MOST)
    {
        if files.open(&format!("{folder}/{}", entry.name))?.size() == 0 {
            empty.push(entry.name);
        }
    }
    empty.sort_unstable();
    Ok(empty)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::Tree;

    /// The names are those on the volumes of etcd-manager v3.0.20260707.
    #[test]
    fn only_empty_files_of_the_running_etcd_count() {
        let tree = Tree::new([
            ("pki/abc/peers/me.key", Vec::new()),
            ("pki/abc/peers/me.crt", b"-----BEGIN".to_vec()),
            ("pki/abc/clients/server.key", Vec::new()),
            ("pki/whole/peers/me.key", b"-----BEGIN".to_vec()),
        ]);
        let said = |data_dir| unfit(&tree, data_dir).expect("it can be read");
        assert!(said("data/abc").is_some_and(|why| {
            why.contains("are empty: clients/server.key, peers/me.key. ") && why.ends_with(REMEDY)
        }));
        for data_dir in ["data/whole", "data/without-keys", "var/etcd/data"] {
            assert_eq!(said(data_dir), None, "{data_dir}");
        }
    }
}
