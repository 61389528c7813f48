//! Reads a volume and judges it.

mod directory;

use std::sync::Arc;

use etcd_backup_contract::findings::Findings;
use etcd_backup_contract::point::Verdict;

use self::directory::ExaminedDirectory;
use crate::blocks::{Blocks, Unreadable};
use crate::examined::{Depth, ExaminedVolume};
use crate::files::{self, Files};
use crate::problems::Problems;
use crate::{data_dir, pki, room, state};

/// This also applies to the volume of a new cluster whose etcd has not started yet.
const NO_DATA_DIRECTORY: &str = "no etcd data directory: neither data/<token>/member nor \
                                 var/etcd/data*/member; has etcd ever started on this volume?";

/// Reads the volume and says whether an etcd is structurally restorable from it.
///
/// Only a failure of the source is an error. Everything that is on the disk leads to a verdict.
pub fn examine(blocks: Arc<dyn Blocks>, depth: Depth) -> Result<Findings, Unreadable> {
    match mount_and_examine(blocks, depth)? {
        (examined, Some(files)) => judge_volume(examined, files.as_ref()),
        (examined, None) => Ok(examined.found),
    }
}

/// Adds what keeps etcd from starting on this volume, although its data are whole: a copy of the
/// data starts elsewhere. So it makes the verdict `degraded`, and never `corrupt`.
pub fn judge_volume(examined: ExaminedVolume, files: &dyn Files) -> Result<Findings, Unreadable> {
    let ExaminedVolume {
        mut found,
        data_dir,
        ..
    } = examined;
    let Some(path) = data_dir else {
        return Ok(found);
    };
    found.layout = Some(data_dir::layout(&path));
    if !found.verdict.is_restorable() {
        return Ok(found);
    }

    found.quarantined = state::is_quarantined(files)?;
    let version_to_start = state::version_to_start(files)?.map(|version| version.to_string());
    if version_to_start != found.etcd_version {
        found.version_to_start = version_to_start;
    }

    let mut reasons = Vec::new();
    if let Some(reason) = room::lacks(files, &path)? {
        found.full = true;
        reasons.push(reason);
    }
    let unfit_files = [state::unfit(files, &path)?, pki::unfit(files, &path)?];
    found.unstartable = unfit_files.iter().any(Option::is_some);
    reasons.extend(unfit_files.into_iter().flatten());
    if reasons.is_empty() {
        return Ok(found);
    }

    // The reason about the data comes last. A snapshot's tag has room only for the beginning.
    if let Some(reason) = found.reason.take() {
        reasons.push(reason);
    }
    found.verdict = Verdict::Degraded;
    found.reason = Some(reasons.join("; "));
    Ok(found)
}

/// Judges only etcd's data, for a copy of them. It also returns the members, the data directory and
/// the file system, if they can be read.
pub fn mount_and_examine(
    blocks: Arc<dyn Blocks>,
    depth: Depth,
) -> Result<(ExaminedVolume, Option<Box<dyn Files>>), Unreadable> {
    let volume_bytes = blocks.size();
    let mut problems = Problems::default();
    let Some(files) = problems.note(files::mount(blocks))? else {
        return Ok((without_data_dir(problems), None));
    };
    let examined = examine_files(files.as_ref(), depth, volume_bytes)?;
    Ok((examined, Some(files)))
}

/// Judges the data directory at this path, which has the folder `member`. It is for a folder that
/// is no volume.
pub fn examine_data_dir(files: &dyn Files, path: &str) -> Result<Findings, Unreadable> {
    let directory = ExaminedDirectory::read(files, path, Depth::Shallow, u64::MAX)?;
    Ok(directory.into_volume().found)
}

/// Judges the contents of a file system.
fn examine_files(
    files: &dyn Files,
    depth: Depth,
    volume_bytes: u64,
) -> Result<ExaminedVolume, Unreadable> {
    let mut problems = Problems::default();
    let Some(paths) = problems.note(data_dir::find(files))? else {
        return Ok(without_data_dir(problems));
    };
    let mut directories = Vec::new();
    for path in &paths {
        directories.push(ExaminedDirectory::read(files, path, depth, volume_bytes)?);
    }
    // If there are several data directories, the most recently used one counts. etcd-manager leaves
    // only one, so somebody else made the others.
    let Some(mut newest) = directories
        .into_iter()
        .max_by_key(ExaminedDirectory::last_index)
    else {
        problems.corrupt(NO_DATA_DIRECTORY);
        return Ok(without_data_dir(problems));
    };
    if paths.len() > 1 {
        newest.problems.degraded(format!(
            "{} etcd data directories: {}",
            paths.len(),
            paths.join(", ")
        ));
    }
    Ok(newest.into_volume())
}

/// The result for a volume on which these problems hid every data directory.
fn without_data_dir(problems: Problems) -> ExaminedVolume {
    ExaminedDirectory::not_found(problems).into_volume()
}

#[cfg(test)]
mod tests;
