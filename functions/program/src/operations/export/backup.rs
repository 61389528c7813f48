//! Reads a backup completely, to see whether etcd-manager could restore it.

use std::io::{self, BufRead, Read, Write};

use aws_smithy_types::byte_stream::ByteStream;
use etcd_backup_core::export::{Soundness, unrestorable};
use etcd_backup_etcd::etcd_manager::{DbDigest, MOST_BYTES, Meta, Name, Place, ReadError};
use etcd_backup_etcd::files::Fault;
use etcd_backup_etcd::{DbFacts, check_db};
use tokio::sync::mpsc::{self, Receiver};
use tokio::time::{Instant, timeout_at};

use crate::aws::failure::Failure;
use crate::blocks::LocalFile;
use crate::operations::export::Export;
use crate::operations::export::store::object;

impl Export {
    /// The contents of a backup; `None` if it does not exist or is incomplete.
    pub(crate) async fn read_back(
        &self,
        place: &Place,
        name: &Name,
        until: Instant,
    ) -> Result<Option<Soundness>, Failure> {
        let Some(meta) = self
            .s3
            .get(&object(place, place.meta(name)), MOST_BYTES as u64)
            .await?
        else {
            return Ok(None);
        };
        let read = match Meta::read(&meta) {
            Ok(read) => read,
            Err(why) => {
                return Ok(Some(Soundness::Unsound(format!(
                    "etcd-manager could not read its meta file: {why}"
                ))));
            }
        };
        let Some((_, body)) = self.s3.read(&object(place, place.data(name))).await? else {
            return Ok(None);
        };
        let late = |_| Failure::late("GetObject", "the backup was not read before the deadline");
        let found = timeout_at(until, unpacked(body)).await.map_err(late)??;
        Ok(Some(match found {
            Ok((facts, data)) => judged(&read, &facts, &data, &meta),
            Err(why) => Soundness::Unsound(why),
        }))
    }
}

fn judged(meta: &Meta, facts: &DbFacts, data: &DbDigest, bytes: &[u8]) -> Soundness {
    if let Some(why) = unrestorable(&meta.etcd_version, facts.etcd_version.as_deref()) {
        return Soundness::Unsound(why);
    }
    let sha256: String = data
        .sha256
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect::<Vec<_>>()
        .concat();
    Soundness::Sound {
        etcd_version: meta.etcd_version.clone(),
        revision: facts.revision,
        db_bytes: data.db_bytes,
        fingerprint: format!("{sha256} {}", String::from_utf8_lossy(bytes)),
    }
}

/// Unpacks the data while they arrive, and judges them. The inner error means that the backup is
/// damaged.
async fn unpacked(mut body: ByteStream) -> Result<Result<(DbFacts, DbDigest), String>, Failure> {
    let (into, from) = mpsc::channel(4);
    let judging = tokio::task::spawn_blocking(move || {
        judge(Pieces {
            from,
            piece: Vec::new(),
            at: 0,
        })
    });
    while let Some(piece) = body.next().await {
        let piece = piece.map_err(|error| Failure::late("GetObject", &error.to_string()))?;
        // The judging thread may already have found damage, and may read no further.
        if into.send(piece.to_vec()).await.is_err() {
            break;
        }
    }
    drop(into);
    let judged = judging
        .await
        .map_err(|panicked| Failure::late("GetObject", &panicked.to_string()))?;
    judged.map_err(|error| Failure::too_large("GetObject", &error.to_string()))
}

/// The outer error is this machine's, and says nothing about the backup.
fn judge(pieces: Pieces) -> io::Result<Result<(DbFacts, DbDigest), String>> {
    let mut local = LocalFile::temporary()?;
    let read = match etcd_backup_etcd::etcd_manager::read(pieces, LocalFile::LARGEST, |piece| {
        local.write_all(piece)
    }) {
        Ok(read) => read,
        Err(ReadError::Taken(error)) => return Err(error),
        Err(damage) => return Ok(Err(format!("its data: {damage}"))),
    };
    match check_db(&local) {
        Err(Fault::Unreadable(unreadable)) => Err(io::Error::other(unreadable)),
        checked => Ok(checked
            .map(|facts| (facts, read))
            .map_err(|fault| format!("its db: {fault}"))),
    }
}

/// The arriving pieces as a reader.
struct Pieces {
    from: Receiver<Vec<u8>>,
    piece: Vec<u8>,
    at: usize,
}

impl BufRead for Pieces {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.at == self.piece.len() {
            let Some(piece) = self.from.blocking_recv() else {
                break;
            };
            (self.piece, self.at) = (piece, 0);
        }
        Ok(&self.piece[self.at..])
    }

    fn consume(&mut self, bytes: usize) {
        self.at += bytes;
    }
}

impl Read for Pieces {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let bytes = self.fill_buf()?;
        let taken = bytes.len().min(into.len());
        into[..taken].copy_from_slice(&bytes[..taken]);
        self.consume(taken);
        Ok(taken)
    }
}
