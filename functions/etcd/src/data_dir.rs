//! Finds etcd's data on a volume.

use etcd_backup_contract::findings::Layout;

use crate::error::DataError;
use crate::files::{DirectoryEntry, FileKind, FileSystem};

/// Maximum number of candidate directories to search. Usually there is one, or one for each of a
/// few etcd instances.
const MAX_DATA_DIRS: usize = 64;

/// The parent of protokube's data directories.
const PROTOKUBE_ROOT: &str = "var/etcd";

/// Returns the paths of all data directories in the first layout that has any.
///
/// etcd-manager uses `data/<token>`, and moves old data to `data-trashcan`. protokube uses
/// `var/etcd/data*`: `data` for main and `data-events` for events. A volume migrated from protokube
/// may have both layouts, in which case etcd-manager uses its own.
pub(crate) fn find(files: &dyn FileSystem) -> Result<Vec<String>, DataError> {
    let managed = find_initialized_dirs(files, "data", |_| true)?;
    if !managed.is_empty() {
        return Ok(managed);
    }
    find_initialized_dirs(files, PROTOKUBE_ROOT, |name| {
        name.starts_with("data") && name != "data-trashcan"
    })
}

/// Returns the layout of a path returned by [`find`].
pub(crate) fn layout(path: &str) -> Layout {
    if path.starts_with(PROTOKUBE_ROOT) {
        Layout::Protokube
    } else {
        Layout::EtcdManager
    }
}

/// Returns the directories in `parent` that etcd has initialized, meaning those with a `member`
/// subdirectory.
fn find_initialized_dirs(
    files: &dyn FileSystem,
    parent: &str,
    filter: impl Fn(&str) -> bool,
) -> Result<Vec<String>, DataError> {
    let mut found = Vec::new();
    let mut candidates = list_subdirectories(files, parent)?;
    candidates.retain(|entry| filter(&entry.name));
    if candidates.len() > MAX_DATA_DIRS {
        return Err(DataError::Unsupported(format!(
            "/{parent}: more than {MAX_DATA_DIRS} directories"
        )));
    }
    for directory in candidates {
        let path = format!("{parent}/{}", directory.name);
        if list_subdirectories(files, &path)?
            .iter()
            .any(|entry| entry.name == "member")
        {
            found.push(path);
        }
    }
    found.sort_unstable();
    Ok(found)
}

/// Lists the subdirectories of `path`. Returns an empty list if the path does not exist.
fn list_subdirectories(
    files: &dyn FileSystem,
    path: &str,
) -> Result<Vec<DirectoryEntry>, DataError> {
    match files.list(path) {
        Ok(mut entries) => {
            entries.retain(|entry| entry.kind == FileKind::Directory);
            Ok(entries)
        }
        Err(DataError::Missing(_)) => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::InMemoryFs;

    #[test]
    fn too_many_directories_are_unsupported() {
        let names: Vec<String> = (0..=MAX_DATA_DIRS)
            .map(|i| format!("data/{i}/member/x"))
            .collect();
        let tree = |count: usize| {
            InMemoryFs::new(
                names[..count]
                    .iter()
                    .map(|name| (name.as_str(), Vec::new())),
            )
        };
        assert_eq!(
            find(&tree(MAX_DATA_DIRS)).map(|found| found.len()),
            Ok(MAX_DATA_DIRS)
        );
        assert!(matches!(
            find(&tree(MAX_DATA_DIRS + 1)),
            Err(DataError::Unsupported(_))
        ));
    }

    fn find_in_tree(paths: &[&str]) -> Vec<String> {
        find(&InMemoryFs::new(
            paths.iter().map(|path| (*path, Vec::new())),
        ))
        .expect("the search should succeed")
    }

    #[test]
    fn finds_both_layouts_and_ignores_trashcan() {
        let managed = [
            "data/token/member/snap/db",
            "data-trashcan/old/member/snap/db",
            "state",
        ];
        assert_eq!(find_in_tree(&managed), ["data/token"]);
        let legacy = [
            "var/etcd/data-events/member/snap/db",
            "var/etcd/data-trashcan/member/snap/db",
        ];
        assert_eq!(find_in_tree(&legacy), ["var/etcd/data-events"]);
        assert_eq!(
            find_in_tree(&["var/etcd/data/member/x", "data/token/member/x"]),
            ["data/token"]
        );
        assert_eq!(
            find_in_tree(&["data/token/other/x", "lost+found/x"]),
            [""; 0]
        );
    }
}
