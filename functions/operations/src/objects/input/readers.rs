//! Readers around the stream of a packing: one names it in errors, and one limits what it may read.

use std::cell::Cell;
use std::io::{self, Read};

use etcd_backup_contract::printable;

/// An error of a reader, with the packing that is damaged.
#[derive(Debug, thiserror::Error)]
#[error("its {packing} is damaged or truncated: {}", printable::sentence(&.error.to_string()))]
struct Damage {
    packing: &'static str,
    error: io::Error,
}

/// Blames this packing for an error, unless the error is of another one or of the system: the
/// readers inside a damaged packing only pass its error on.
pub(super) fn blame(packing: &'static str, error: io::Error) -> io::Error {
    let is_blamed = error
        .get_ref()
        .is_some_and(<dyn std::error::Error + Send + Sync>::is::<Damage>);
    if is_blamed || error.raw_os_error().is_some() {
        error
    } else {
        io::Error::other(Damage { packing, error })
    }
}

/// The reader of a packing, whose errors name it.
pub(super) struct Unpacking<R> {
    packing: &'static str,
    reader: R,
}

impl<R> Unpacking<R> {
    pub(super) fn new(packing: &'static str, reader: R) -> Self {
        Self { packing, reader }
    }
}

impl<R: Read> Read for Unpacking<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.reader
            .read(into)
            .map_err(|error| blame(self.packing, error))
    }
}

/// A reader that gives out as many bytes as somebody else allows.
pub(super) struct Limited<'a> {
    pub(super) reader: &'a mut dyn Read,
    pub(super) allowed: &'a Cell<u64>,
}

impl Read for Limited<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.reader.read(into)?;
        let Some(left) = self.allowed.get().checked_sub(read as u64) else {
            return Err(io::Error::other(
                "the name or the attributes of a file are too long",
            ));
        };
        self.allowed.set(left);
        Ok(read)
    }
}
