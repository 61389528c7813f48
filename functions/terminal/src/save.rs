//! The file of `--save`. It never loses an undo, and never keeps an earlier plan, which somebody
//! would take for the new one.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use super::file_names::{aside, folder, highest};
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

/// A file without a name in the path's folder. It shows that the folder can be written to.
fn beside(path: &Path) -> io::Result<File> {
    // The error may name the temporary file.
    tempfile::tempfile_in(folder(path)).map_err(|error| error.kind().into())
}

/// Whether both paths lead to the same file.
pub(super) fn is_same(one: &Path, other: &Path) -> bool {
    fs::canonicalize(one).is_ok_and(|one| fs::canonicalize(other).is_ok_and(|other| one == other))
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
        "{} contained {what}.\nSaved as {}",
        path.display(),
        kept.display()
    ));
    Ok(())
}
