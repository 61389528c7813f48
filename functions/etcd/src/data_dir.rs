//! Finds etcd's data on a volume.

use etcd_backup_contract::findings::Layout;

use crate::error::DataError;
use crate::files::{DirectoryEntry, FileKind, Files};

/// The most directories that are searched. Usually there is one, or one for each of a few etcds.
const MOST: usize = 64;

/// The folder in which protokube keeps its data directories.
const OF_PROTOKUBE: &str = "var/etcd";

/// The paths of all data directories in the first layout that has one.
///
/// etcd-manager uses `data/<token>` (old data are in `data-trashcan`), and protokube uses
/// `var/etcd/data*`: `data` for main, and `data-events` for events. A volume that was moved from
/// protokube to etcd-manager may have both. etcd-manager then uses its own.
pub(crate) fn find(files: &dyn Files) -> Result<Vec<String>, DataError> {
    let managed = with_member(files, "data", |_| true)?;
    if !managed.is_empty() {
        return Ok(managed);
    }
    with_member(files, OF_PROTOKUBE, |name| {
        name.starts_with("data") && name != "data-trashcan"
    })
}

/// The layout of a path that [`find`] has returned.
pub(crate) fn layout(path: &str) -> Layout {
    if path.starts_with(OF_PROTOKUBE) {
        Layout::Protokube
    } else {
        Layout::EtcdManager
    }
}

/// The directories in `parent` in which etcd has started: it puts everything into `member`.
fn with_member(
    files: &dyn Files,
    parent: &str,
    wanted: impl Fn(&str) -> bool,
) -> Result<Vec<String>, DataError> {
    let mut found = Vec::new();
    let mut candidates = directories(files, parent)?;
    candidates.retain(|entry| wanted(&entry.name));
    if candidates.len() > MOST {
        return Err(DataError::Unsupported(format!(
            "/{parent}: more than {MOST} directories"
        )));
    }
    for directory in candidates {
        let path = format!("{parent}/{}", directory.name);
        if directories(files, &path)?
            .iter()
            .any(|entry| entry.name == "member")
        {
            found.push(path);
        }
    }
    found.sort_unstable();
    Ok(found)
}

/// The directories in a directory; none if it does not exist.
fn directories(files: &dyn Files, path: &str) -> Result<Vec<DirectoryEntry>, DataError> {
    match files.list(path) {
        Ok(mut entries) => {
            entries.retain(|entry| entry.kind == FileKind::Directory);
            Ok(entries)
        }
        Err(DataError::Missing(_)) => Ok(Vec::new()),
        Err(fault) => Err(fault),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::Tree;

    #[test]
    fn not_each_of_a_million_names_is_looked_into() {
        let names: Vec<String> = (0..=MOST).map(|at| format!("data/{at}/member/x")).collect();
        let tree = |count: usize| {
            Tree::new(
                names[..count]
                    .iter()
                    .map(|name| (name.as_str(), Vec::new())),
            )
        };
        assert_eq!(find(&tree(MOST)).map(|found| found.len()), Ok(MOST));
        assert!(matches!(
            find(&tree(MOST + 1)),
            Err(DataError::Unsupported(_))
        ));
    }

    fn found(paths: &[&str]) -> Vec<String> {
        find(&Tree::new(paths.iter().map(|path| (*path, Vec::new())))).expect("sound")
    }

    #[test]
    fn both_layouts_are_found_and_the_trashcan_is_not() {
        let managed = [
            "data/token/member/snap/db",
            "data-trashcan/old/member/snap/db",
            "state",
        ];
        assert_eq!(found(&managed), ["data/token"]);
        let legacy = [
            "var/etcd/data-events/member/snap/db",
            "var/etcd/data-trashcan/member/snap/db",
        ];
        assert_eq!(found(&legacy), ["var/etcd/data-events"]);
        assert_eq!(
            found(&["var/etcd/data/member/x", "data/token/member/x"]),
            ["data/token"]
        );
        assert_eq!(found(&["data/token/other/x", "lost+found/x"]), [""; 0]);
    }
}
