//! The file of `--save`. It never loses an undo, and never keeps an earlier plan, which somebody
//! would take for the new one.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, Write};
use std::iter;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use super::manifests::LIST;
use super::saved;

/// The response is written into a file without a name, and copied when it is whole. So a command
/// that is stopped leaves neither a part of it nor an empty file.
pub(super) struct Save {
    path: PathBuf,
    file: File,
}

impl Save {
    /// Fails if the response could not be written later.
    pub(super) fn begin(path: &Path) -> io::Result<Self> {
        let file = match fs::metadata(path) {
            // To open a pipe would end it.
            Ok(found) if !found.is_file() && !found.is_dir() => tempfile::tempfile(),
            Ok(_) => OpenOptions::new()
                .append(true)
                .open(path)
                .and_then(|_| beside(path).or_else(|_| tempfile::tempfile())),
            Err(_) => beside(path),
        };
        Ok(Self {
            path: path.to_owned(),
            file: file?,
        })
    }

    /// What the response is written to.
    pub(super) fn file(&self) -> io::Result<File> {
        self.file.try_clone()
    }

    /// Writes the file. Another command may have saved something under its name meanwhile.
    pub(super) fn finish(mut self) -> io::Result<()> {
        move_aside(&self.path)?;
        self.file.rewind()?;
        let mut saved = private().create(true).truncate(true).open(&self.path)?;
        io::copy(&mut self.file, &mut saved)?;
        Ok(())
    }
}

/// A response may have Secrets.
fn private() -> OpenOptions {
    OpenOptions::new().write(true).mode(0o600).clone()
}

fn folder(path: &Path) -> &Path {
    path.parent()
        .filter(|folder| !folder.as_os_str().is_empty())
        .unwrap_or(Path::new("."))
}

/// A file without a name in the path's folder. It shows that the folder can be written to.
fn beside(path: &Path) -> io::Result<File> {
    // The error may name the temporary file.
    tempfile::tempfile_in(folder(path)).map_err(|error| error.kind().into())
}

/// Whether both paths lead to the same file.
pub(super) fn is_same(one: &Path, other: &Path) -> bool {
    fs::canonicalize(one).is_ok_and(|one| fs::canonicalize(other).is_ok_and(|other| one == other))
}

/// The name under which a file is kept: `plan.json` becomes `plan.1.json`.
fn aside(path: &Path, nth: u32) -> PathBuf {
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
fn highest(path: &Path) -> Option<u32> {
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

/// Moves a file aside if it has a plan, a next stage or an undo.
pub(super) fn move_aside(path: &Path) -> io::Result<()> {
    if path.is_file() && saved::may_change_something(path) {
        keep(path, "an earlier plan or undo")
    } else {
        Ok(())
    }
}

/// Moves the objects of an earlier command aside, after a failure. Otherwise somebody would apply
/// these.
pub(super) fn move_objects_aside(path: &Path) -> io::Result<()> {
    let mut beginning = [0; LIST.len()];
    let has_objects = path.is_file()
        && File::open(path)?.read_exact(&mut beginning).is_ok()
        && beginning == LIST.as_bytes();
    if has_objects {
        keep(path, "earlier objects")
    } else {
        Ok(())
    }
}

/// Gives a file the next number, and tells the person.
fn keep(path: &Path, what: &str) -> io::Result<()> {
    let path = if path.is_symlink() {
        &fs::canonicalize(path)?
    } else {
        path
    };
    let kept = aside(path, highest(path).unwrap_or(0).saturating_add(1));
    // A rename would replace the file of a command that does the same at this moment.
    private().create_new(true).open(&kept)?;
    // A file that is mounted into a container cannot be renamed.
    if fs::rename(path, &kept).is_err() {
        fs::copy(path, &kept)?;
        File::create(path)?;
    }
    drop(writeln!(
        io::stderr(),
        "{} had {what}.\nThat is now in {}",
        path.display(),
        kept.display()
    ));
    Ok(())
}
