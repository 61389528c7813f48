//! Writes the `--save` file. An earlier undo is never lost, and an earlier plan is never left in
//! place where it could be mistaken for the new one.

use std::fs::Permissions;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use super::file_names::{highest_rotation, parent_dir, rotated_path};
use super::input_file;
use super::manifests::LIST_PREFIX;

/// A response may contain Secrets.
const OWNER_ONLY: u32 = 0o600;

/// A pending `--save` file. Output goes to an anonymous temporary file and is copied when complete,
/// so an interrupted command leaves no partial or empty file.
pub(super) struct SaveFile {
    path: PathBuf,
    file: File,
}

impl SaveFile {
    /// Creates the temporary file. Fails early if `path` cannot be written, or made private.
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        let file = match fs::metadata(path) {
            // Do not test a pipe, because opening and closing it would send EOF to its reader.
            Ok(metadata) if !metadata.is_file() && !metadata.is_dir() => tempfile::tempfile(),
            Ok(_) => OpenOptions::new()
                .append(true)
                .open(path)
                .and_then(|_| make_private(path))
                .and_then(|()| temp_file_beside(path).or_else(|_| tempfile::tempfile())),
            Err(_) if path.as_os_str().as_encoded_bytes().ends_with(b"/") => {
                Err(io::ErrorKind::IsADirectory.into())
            }
            Err(_) => temp_file_beside(&follow_link(path)),
        };
        Ok(Self {
            path: path.to_owned(),
            file: file?,
        })
    }

    /// Returns a handle to the temporary file.
    pub(super) fn file(&self) -> io::Result<File> {
        self.file.try_clone()
    }

    /// Copies the output to its destination, first moving aside any plan or undo that another
    /// command has saved there in the meantime.
    pub(super) fn finish(mut self) -> io::Result<()> {
        move_aside(&self.path)?;
        self.file.rewind()?;
        // The mode in the options applies only to a new file.
        if self.path.is_file() {
            make_private(&self.path)?;
        }
        let mut saved = owner_only_options()
            .create(true)
            .truncate(true)
            .open(&self.path)?;
        io::copy(&mut self.file, &mut saved)?;
        Ok(())
    }
}

/// Returns where a missing file would be created, since `path` may be a dangling symlink.
fn follow_link(path: &Path) -> PathBuf {
    match fs::read_link(path) {
        Ok(target) => parent_dir(path).join(target),
        Err(_) => path.to_owned(),
    }
}

/// Only a file's owner may change its mode, even if others may write to it.
fn make_private(path: &Path) -> io::Result<()> {
    fs::set_permissions(path, Permissions::from_mode(OWNER_ONLY)).map_err(|error| {
        let message = format!("cannot make the file private: {error}. Save to a new file instead");
        io::Error::new(error.kind(), message)
    })
}

fn owner_only_options() -> OpenOptions {
    OpenOptions::new().write(true).mode(OWNER_ONLY).clone()
}

/// Creates an anonymous file in the directory of `path`, which also checks that the directory is
/// writable.
fn temp_file_beside(path: &Path) -> io::Result<File> {
    // Keep only the error kind, because the message may name the temporary file.
    tempfile::tempfile_in(parent_dir(path)).map_err(|error| error.kind().into())
}

/// Whether both paths lead to the same file.
pub(super) fn is_same_file(path: &Path, other: &Path) -> bool {
    fs::canonicalize(path)
        .is_ok_and(|path| fs::canonicalize(other).is_ok_and(|other| path == other))
}

/// Moves a file aside if it contains a plan, a next stage or an undo.
pub(super) fn move_aside(path: &Path) -> io::Result<()> {
    if path.is_file() && input_file::has_apply_or_undo(path) {
        rotate(path, "an earlier plan or undo")
    } else {
        Ok(())
    }
}

/// Moves an earlier command's manifests aside after a failure, so that they are not applied by
/// mistake.
pub(super) fn move_objects_aside(path: &Path) -> io::Result<()> {
    let mut prefix = [0; LIST_PREFIX.len()];
    let has_objects = path.is_file()
        && File::open(path)?.read_exact(&mut prefix).is_ok()
        && prefix == LIST_PREFIX.as_bytes();
    if has_objects {
        rotate(path, "earlier objects")
    } else {
        Ok(())
    }
}

/// Renames a file to the next numbered name, and notifies the user.
fn rotate(path: &Path, contents: &str) -> io::Result<()> {
    let path = if path.is_symlink() {
        &fs::canonicalize(path)?
    } else {
        path
    };
    let rotated = rotated_path(path, highest_rotation(path).unwrap_or(0).saturating_add(1));
    // Reserve the name first, because a rename would overwrite a concurrent command's file.
    owner_only_options().create_new(true).open(&rotated)?;
    // A file that is mounted into a container cannot be renamed.
    if fs::rename(path, &rotated).is_err() {
        fs::copy(path, &rotated)?;
        File::create(path)?;
    }
    drop(writeln!(
        io::stderr(),
        "{} contained {contents}.\nSaved as {}",
        path.display(),
        rotated.display()
    ));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn existing_file_becomes_readable_only_by_its_owner() {
        let existing = tempfile::NamedTempFile::new().unwrap();
        fs::set_permissions(&existing, Permissions::from_mode(0o644)).unwrap();

        let save = SaveFile::create(existing.path()).unwrap();
        save.file().unwrap().write_all(b"secret").unwrap();
        save.finish().unwrap();

        assert_eq!(fs::read(&existing).unwrap(), b"secret");
        let mode = fs::metadata(&existing).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
    }
}
