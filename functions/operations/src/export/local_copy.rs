//! Writes a copy of the database to this machine, on a thread of its own. Filling the page cache
//! takes about as long as hashing and compressing together, so the two must not wait for each
//! other.

use std::io::{self, Write};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread::{self, JoinHandle};

use crate::blocks::LocalFile;

/// How many pieces may wait for the disk.
const WAITING_PIECES: usize = 8;

/// A copy that is being written. If it is dropped, its thread ends and the file is deleted.
pub(super) struct LocalCopy {
    pieces: SyncSender<Vec<u8>>,
    writing: JoinHandle<io::Result<LocalFile>>,
}

impl LocalCopy {
    pub(super) fn begin() -> Self {
        let (pieces, receiver) = mpsc::sync_channel(WAITING_PIECES);
        let writing = thread::spawn(move || write_all(receiver));
        Self { pieces, writing }
    }

    pub(super) fn append(&self, piece: &[u8]) {
        // This fails only after the thread has given up, which `finish` reports.
        let _ = self.pieces.send(piece.to_vec());
    }

    /// The whole copy. `None` if this machine has no room for it.
    pub(super) fn finish(self) -> Option<LocalFile> {
        drop(self.pieces);
        self.writing.join().ok()?.ok()
    }
}

fn write_all(pieces: Receiver<Vec<u8>>) -> io::Result<LocalFile> {
    let mut file = LocalFile::temporary()?;
    for piece in pieces {
        file.write_all(&piece)?;
    }
    Ok(file)
}
