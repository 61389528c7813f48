//! Reads the beginning of a segment: the checksum of the previous one, and the ids of the member
//! and the cluster (`cut` in `wal.go`).

use super::decoder::{Decoder, Next};
use super::record::{self, CRC, METADATA, MemberIds};
use crate::error::{DataError, broken, index};
use crate::files::{File, InMemory};

/// How many bytes of a segment are read for this. It needs a few dozen.
const LENGTH: u64 = 4096;

/// Hints at the beginning of a segment only.
pub(super) fn hint(segment: &dyn File) {
    segment.prefetch(std::slice::from_ref(&(0..LENGTH)));
}

/// The metadata record at the beginning of a segment.
pub(super) fn metadata(segment: &dyn File) -> Result<Vec<u8>, DataError> {
    let mut bytes = vec![0; index(LENGTH.min(segment.size()))?];
    segment.read_at(0, &mut bytes)?;
    let head = InMemory(bytes);
    // This is not the last segment, so a torn record in it is damage.
    let mut decoder = Decoder::new(&head, 0, Some(&head));
    let crc = match decoder.next()? {
        Next::Record(record) if record.kind == CRC => record.crc,
        _ => return Err(broken("it does not begin like a WAL segment")),
    };
    decoder.set_crc(crc);
    match decoder.next()? {
        Next::Record(record) if record.kind == METADATA => Ok(record.data.to_vec()),
        _ => Err(broken("it does not begin like a WAL segment")),
    }
}

/// The ids of the member and of the cluster that have written a segment.
pub(crate) fn identity(segment: &dyn File) -> Result<MemberIds, DataError> {
    record::identity(&metadata(segment)?).map_err(|_| record::invalid(METADATA))
}
