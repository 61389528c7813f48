//! The names of the files that stand beside a saved one: its earlier contents, and a plan's result.

use std::fs;
use std::iter;
use std::path::{Path, PathBuf};

pub(super) fn folder(path: &Path) -> &Path {
    path.parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(Path::new("."))
}

/// The name under which a file is kept: `plan.json` becomes `plan.1.json`.
pub(super) fn aside(path: &Path, nth: u32) -> PathBuf {
    let extension = path
        .extension()
        .map(|extension| format!(".{}", extension.display()))
        .unwrap_or_default();
    path.with_file_name(format!(
        "{}.{nth}{extension}",
        path.file_stem().unwrap_or_default().display()
    ))
}

/// A file for the result of applying this plan. One that exists may have the undo of another
/// restore.
pub(super) fn for_applied(plan: &Path) -> PathBuf {
    let plan = plan.to_string_lossy();
    let named = |more: &str| {
        PathBuf::from(format!(
            "{}.applied{more}.json",
            plan.trim_end_matches(".json")
        ))
    };
    let mut files = iter::once(named("")).chain((2..u32::MAX).map(|nth| named(&format!("-{nth}"))));
    files.find(|file| !file.exists()).unwrap_or_default()
}

/// The highest number under which a file of this name is kept.
pub(super) fn highest(path: &Path) -> Option<u32> {
    let stem = format!("{}.", path.file_stem()?.display());
    let entries = fs::read_dir(folder(path)).ok()?.flatten();
    entries
        .filter_map(|entry| number_after(&stem, entry.file_name().to_str()?))
        .filter(|nth| aside(path, *nth).exists())
        .max()
}

/// The 2 in `plan.2.json`, after the stem `plan.`.
fn number_after(stem: &str, name: &str) -> Option<u32> {
    let number = name.strip_prefix(stem)?.split('.').next()?;
    number.parse().ok()
}

/// The file that was last moved aside from this name.
pub(super) fn last_kept(path: &Path) -> Option<PathBuf> {
    highest(path).map(|nth| aside(path, nth))
}
