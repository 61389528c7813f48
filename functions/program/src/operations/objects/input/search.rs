//! Looks for the database in a file, a stream or a folder, through any packing. There must be
//! exactly one.

use std::cell::Cell;
use std::fs::{self, File as OsFile};
use std::io::{self, BufReader, BufWriter, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use etcd_backup_core::model::ec2::printable;
use etcd_backup_etcd::form::{BEGINNING, Form, Other, Packing};
use flate2::read::{MultiGzDecoder, ZlibDecoder};
use zip::ZipArchive;
use zip::result::ZipError;

use super::zstd::Frames;
use crate::blocks::LocalFile;

/// The most packings around a database. A compressed backup in a `.tar.gz` in a zip has four.
pub(super) const MOST_PACKINGS: usize = 8;
/// The most files and folders that are looked at.
const MOST_FILES: usize = 100_000;
/// The most bytes that are unpacked, of all files together.
const MOST_UNPACKED: u64 = 2 * LocalFile::LARGEST;
/// The most bytes after the end of a database or an archive. bbolt grows its file by 16 MiB at a
/// time.
pub(super) const MOST_AFTER: u64 = 256 << 20;
/// The most bytes that a tar may spend on the name and the attributes of a file. Its reader keeps
/// them in memory.
const MOST_OF_HEADERS: u64 = 1 << 20;
/// `etcdctl snapshot save` writes a SHA-256 after the pages, and etcd knows it by the file's length
/// (`hasChecksum` in `etcdutl/snapshot/v3_snapshot.go`).
pub(super) const CHECKSUM: u64 = 32;

/// A database.
pub(super) struct Found {
    pub(super) file: LocalFile,
    /// Where it lies, if it did not have to be unpacked.
    pub(super) path: Option<PathBuf>,
    pub(super) has_checksum: bool,
}

/// What has been seen so far.
#[derive(Default)]
pub(super) struct Search {
    first: Option<Found>,
    /// The names of all databases.
    databases: Vec<String>,
    /// What else was recognised, by name.
    others: Vec<(String, Other)>,
    packings: usize,
    files: usize,
    unpacked: u64,
}

/// An error names the file that it is about.
type Searched = Result<(), String>;

impl Search {
    /// The database, and what the person should know about the other files.
    pub(super) fn end(mut self, name: &str) -> Result<(Found, Vec<String>), String> {
        if self.databases.len() > 1 {
            self.databases.sort();
            return Err(format!(
                "{name}: has {} databases of etcd, and only one can be read: {}. Name that one, \
                 or unpack it first",
                self.databases.len(),
                first_of(self.databases.iter().map(|one| {
                    one.strip_prefix(name)
                        .unwrap_or(one)
                        .trim_start_matches([':', ' ', '/'])
                }))
            ));
        }
        if let Some(found) = self.first {
            let unread = self.others.iter().filter(|(_, other)| {
                matches!(
                    other,
                    Other::Compressed(..) | Other::GoLzw | Other::Delta | Other::ErrorPage
                )
            });
            let told = unread.take(1).map(|(file, other)| {
                format!("{} was read, but not {file}: it {other}", self.databases[0])
            });
            return Ok((found, told.collect()));
        }
        // A data directory of etcd v2 has a log too, and any archive may have an empty file.
        let telling = self
            .others
            .into_iter()
            .min_by_key(|(_, other)| match other {
                Other::Log => 1,
                Other::Empty => 2,
                Other::Unknown => 3,
                _ => 0,
            });
        Err(match telling {
            Some((file, other)) if file == name => format!("{name}: {other}"),
            Some((file, other)) if other != Other::Unknown => {
                format!("{name}: has no database of etcd. {file}: {other}")
            }
            _ => format!("{name}: has no database of etcd"),
        })
    }

    /// Looks at all files below a folder. It follows links to files, but not to folders.
    pub(super) fn folder(&mut self, name: &str, path: &Path) -> Searched {
        let mut folders = vec![(name.trim_end_matches('/').to_owned(), path.to_owned())];
        while let Some((name, path)) = folders.pop() {
            let entries = match fs::read_dir(&path) {
                // Only root may look into it, and a volume has nothing there.
                Err(_) if path.ends_with("lost+found") => continue,
                entries => entries.map_err(about(&name))?,
            };
            for entry in entries {
                let entry = entry.map_err(about(&name))?;
                let (path, name) = (
                    entry.path(),
                    format!("{name}/{}", shown(&entry.file_name().to_string_lossy())),
                );
                self.count(&name)?;
                if entry.file_type().map_err(about(&name))?.is_dir() {
                    folders.push((name, path));
                } else if path.is_file() && !is_spare(&path) {
                    self.file(
                        &name,
                        OsFile::open(&path).map_err(about(&name))?,
                        Some(&path),
                    )?;
                }
            }
        }
        Ok(())
    }

    /// A database and a zip are read where they lie, unless the file is a pipe.
    pub(super) fn file(&mut self, name: &str, mut file: OsFile, path: Option<&Path>) -> Searched {
        let metadata = file.metadata().map_err(about(name))?;
        if !metadata.is_file() {
            return self.stream(name, &mut file);
        }
        let form = Form::of(&beginning(&mut file).map_err(about(name))?);
        file.rewind().map_err(about(name))?;
        match form {
            Form::Database(_) => {
                let file = LocalFile::of(file).map_err(about(name))?;
                let found = Found {
                    file,
                    path: path.map(Path::to_owned),
                    has_checksum: metadata.len() % 512 == CHECKSUM,
                };
                self.databases.push(name.to_owned());
                self.first.get_or_insert(found);
                Ok(())
            }
            Form::Packed(Packing::Zip) => self.zip(name, file),
            _ => self.stream(name, &mut file),
        }
    }

    /// Looks at the beginning first, so that nothing is unpacked for nothing.
    pub(super) fn stream(&mut self, name: &str, stream: &mut dyn Read) -> Searched {
        let beginning = beginning(stream).map_err(about(name))?;
        self.spend(name, beginning.len() as u64)?;
        let mut whole = beginning.as_slice().chain(stream);
        match Form::of(&beginning) {
            Form::Database(bytes) => self.database(name, &mut whole, bytes),
            Form::Damaged(why) => Err(format!("{name}: the database is damaged: {why}")),
            Form::Packed(_) if self.packings == MOST_PACKINGS => Err(format!(
                "{name}: is packed more than {MOST_PACKINGS} times, the most that is unpacked"
            )),
            Form::Packed(packing) => {
                self.packings += 1;
                let searched = self.packed(name, &mut whole, packing);
                self.packings -= 1;
                searched
            }
            Form::Other(other) => {
                self.others.push((name.to_owned(), other));
                Ok(())
            }
        }
    }

    fn packed(&mut self, name: &str, packed: &mut dyn Read, packing: Packing) -> Searched {
        let before = self.databases.len();
        match packing {
            Packing::Gzip => {
                self.stream(name, &mut Named("gzip", MultiGzDecoder::new(&mut *packed)))
            }
            Packing::Zlib => self.stream(name, &mut Named("zlib", ZlibDecoder::new(&mut *packed))),
            Packing::Zstd => self.stream(
                name,
                &mut Named("zstd", Frames::new(BufReader::new(&mut *packed))),
            ),
            Packing::Tar => self.tar(name, packed),
            Packing::Zip => {
                // Its table of contents stands at its end.
                let copy = self.copied(name, packed, LocalFile::LARGEST + 1)?;
                self.zip(name, copy.rewound().map_err(about(name))?)
            }
        }?;
        // The packing around this one has its checksum at its end.
        if self.databases.len() > before {
            self.rest(name, packed).map(drop)
        } else {
            Ok(())
        }
    }

    fn database(&mut self, name: &str, stream: &mut dyn Read, bytes: u64) -> Searched {
        self.databases.push(name.to_owned());
        if self.first.is_some() {
            return Ok(());
        }
        within_largest(name, bytes)?;
        let file = self.copied(name, stream, bytes)?;
        let after = self.rest(name, stream)?;
        self.first = Some(Found {
            file,
            path: None,
            has_checksum: after % 512 == CHECKSUM,
        });
        Ok(())
    }

    fn zip(&mut self, name: &str, file: OsFile) -> Searched {
        let damaged = |name: &str, error| format!("{name}: cannot be read as zip: {error}");
        let mut archive =
            ZipArchive::new(BufReader::new(file)).map_err(|error| damaged(name, error))?;
        for at in 0..archive.len() {
            let path = archive
                .name_for_index(at)
                .unwrap_or_default()
                .replace('\\', "/");
            let name = format!("{name}: {}", shown(&path));
            self.count(&name)?;
            match archive.by_index(at) {
                Ok(entry) if entry.is_file() && !is_spare(Path::new(&path)) => {
                    self.stream(&name, &mut Named("zip", entry))?;
                }
                Ok(_) => {}
                Err(
                    ZipError::CompressionMethodNotSupported(_) | ZipError::UnsupportedArchive(_),
                ) => {
                    self.others.push((
                        name,
                        Other::Compressed("a password or a rare method of zip", "unzip -p"),
                    ));
                }
                Err(error) => return Err(damaged(&name, error)),
            }
        }
        // Of files with the same name, the library shows only the last one.
        let (shown, start, mut contents) =
            (archive.len(), archive.central_directory_start(), Vec::new());
        let mut file = archive.into_inner();
        file.seek(SeekFrom::Start(start))
            .and_then(|_| file.take(MOST_AFTER).read_to_end(&mut contents))
            .map_err(about(name))?;
        if contents
            .windows(4)
            .filter(|bytes| bytes == b"PK\x01\x02")
            .count()
            > shown
        {
            return Err(format!(
                "{name}: has several files with the same name. Unpack the right one first"
            ));
        }
        Ok(())
    }

    fn tar(&mut self, name: &str, stream: &mut dyn Read) -> Searched {
        let allowed = Cell::new(MOST_OF_HEADERS);
        let mut archive = tar::Archive::new(Allowed(stream, &allowed));
        let damaged = |error| format!("{name}: {}", Damage::of("tar", error));
        for entry in archive.entries().map_err(damaged)? {
            let mut entry = entry.map_err(damaged)?;
            allowed.set(u64::MAX);
            let path = entry.path().map_err(damaged)?.into_owned();
            let name = format!("{name}: {}", shown(&path.to_string_lossy()));
            self.count(&name)?;
            within_largest(&name, entry.size())?;
            if entry.size() > 0 && !is_spare(&path) {
                self.stream(&name, &mut entry)?;
            }
            self.copy(&name, &mut entry, &mut io::sink(), u64::MAX)?;
            allowed.set(MOST_OF_HEADERS);
        }
        Ok(())
    }

    /// Copies at most this many bytes into a temporary file.
    fn copied(&mut self, name: &str, from: &mut dyn Read, most: u64) -> Result<LocalFile, String> {
        let mut file =
            BufWriter::with_capacity(1 << 20, LocalFile::temporary().map_err(about(name))?);
        self.copy(name, from, &mut file, most)?;
        file.into_inner()
            .map_err(|failed| about(name)(failed.into_error()))
    }

    /// Reads to the end, and returns how many bytes that were.
    fn rest(&mut self, name: &str, from: &mut dyn Read) -> Result<u64, String> {
        match self.copy(name, from, &mut io::sink(), MOST_AFTER + 1)? {
            after @ ..=MOST_AFTER => Ok(after),
            _ => Err(format!(
                "{name}: more than {} MiB follow the end of its database",
                MOST_AFTER >> 20
            )),
        }
    }

    fn copy(
        &mut self,
        name: &str,
        from: &mut dyn Read,
        to: &mut dyn Write,
        most: u64,
    ) -> Result<u64, String> {
        let copied = io::copy(
            &mut from.take(most.min(MOST_UNPACKED + 1 - self.unpacked)),
            to,
        )
        .map_err(about(name))?;
        self.spend(name, copied).map(|()| copied)
    }

    fn spend(&mut self, name: &str, bytes: u64) -> Searched {
        self.unpacked += bytes;
        let too_much = || {
            format!(
                "{name}: with it, more than {} GiB would be unpacked",
                MOST_UNPACKED >> 30
            )
        };
        if self.unpacked > MOST_UNPACKED {
            Err(too_much())
        } else {
            Ok(())
        }
    }

    fn count(&mut self, name: &str) -> Searched {
        self.files += 1;
        let too_many =
            || format!("{name}: there are more than {MOST_FILES} files. Name the database itself");
        if self.files > MOST_FILES {
            Err(too_many())
        } else {
            Ok(())
        }
    }
}

fn beginning(stream: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut beginning = Vec::with_capacity(BEGINNING);
    stream.take(BEGINNING as u64).read_to_end(&mut beginning)?;
    Ok(beginning)
}

fn within_largest(name: &str, bytes: u64) -> Searched {
    let largest = LocalFile::LARGEST >> 30;
    if bytes > LocalFile::LARGEST {
        Err(format!(
            "{name}: has {bytes} bytes, and at most {largest} GiB are unpacked"
        ))
    } else {
        Ok(())
    }
}

/// Whether it is one of the databases that a member keeps beside its own: those that a leader has
/// sent, and a copy that it is defragmenting.
fn is_spare(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    path.parent().is_some_and(|folder| folder.ends_with("snap"))
        && (name.ends_with(".snap.db") || name.starts_with("db.tmp"))
}

fn about(name: &str) -> impl Fn(io::Error) -> String {
    move |error| format!("{name}: {error}")
}

/// A name that somebody else has chosen.
fn shown(name: &str) -> String {
    printable::sentence(name).to_string()
}

/// The first few names, whole.
pub(super) fn first_of<'n>(names: impl ExactSizeIterator<Item = &'n str>) -> String {
    const TOLD: usize = 5;
    let more = names
        .len()
        .checked_sub(TOLD + 1)
        .map(|more| format!("and {} more", more + 1));
    names
        .take(TOLD)
        .map(shown)
        .chain(more)
        .collect::<Vec<_>>()
        .join(", ")
}

/// An error of a reader, with the packing that is damaged.
#[derive(Debug, thiserror::Error)]
#[error("its {0} is damaged or cut off: {why}", why = printable::sentence(&.1.to_string()))]
struct Damage(&'static str, io::Error);

impl Damage {
    /// The readers inside a damaged packing only pass its error on.
    fn of(packing: &'static str, error: io::Error) -> io::Error {
        let is_named = error
            .get_ref()
            .is_some_and(<dyn std::error::Error + Send + Sync>::is::<Self>);
        if is_named || error.raw_os_error().is_some() {
            error
        } else {
            io::Error::other(Self(packing, error))
        }
    }
}

/// The reader of a packing, whose errors name it.
struct Named<R>(&'static str, R);

impl<R: Read> Read for Named<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.1.read(into).map_err(|error| Damage::of(self.0, error))
    }
}

/// A reader that gives out as many bytes as somebody else allows.
struct Allowed<'a>(&'a mut dyn Read, &'a Cell<u64>);

impl Read for Allowed<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.0.read(into)?;
        let left = self.1.get().checked_sub(read as u64);
        self.1.set(left.ok_or_else(|| {
            io::Error::other("the name or the attributes of a file are too long")
        })?);
        Ok(read)
    }
}
