//! Decodes WAL frames and verifies their checksums, like etcd's `decoder.go`.
//!
//! Only the final record of the last segment may be truncated or torn. etcd's `readWAL`
//! (`etcdserver/storage.go`) calls `Repair` (`repair.go`) once, and only after
//! `io.ErrUnexpectedEOF`. `Repair` truncates only the last segment.

use super::record::{CRC_TYPE, WalRecord};
use crate::error::{DataError, corrupt, to_usize};
use crate::files::ReadOnlyFile;
use crate::protobuf::MalformedProtobuf;

/// The size of a frame's length field in bytes.
const LENGTH_FIELD_SIZE: u64 = 8;
/// etcd's `minSectorSize` in bytes. A disk writes a sector completely or not at all.
const SECTOR_SIZE: u64 = 512;
/// Maximum record size in bytes. An entry holds one request, which is limited to 1.5 MiB by default
/// (`--max-request-bytes`). etcd up to 3.5.4 rejects records of 10 MiB or more
/// (`maxWALEntrySizeLimit`). Later versions accept any size that fits in the file.
const MAX_RECORD_SIZE: u64 = 32 << 20;
/// The preallocated segment size of 64 MB, rounded up to 64 MiB. A record could be larger, but not
/// with any common value of `--max-request-bytes`.
const SEGMENT_SIZE: u64 = 64 << 20;
/// The read size and the prefetch window, in bytes.
const CHUNK_SIZE: u64 = 1 << 20;
const PREFETCH_WINDOW: u64 = 16 << 20;

/// The result of decoding the next frame of a segment.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum DecodedFrame<'a> {
    /// A record with a valid checksum.
    Record(WalRecord<'a>),
    /// The end of the file, or the start of preallocated zeros.
    End,
    /// The last record was only partly written. etcd truncates it (`Repair`).
    Torn,
}

/// Reads the records of one segment.
pub(super) struct SegmentDecoder<'a> {
    file: &'a dyn ReadOnlyFile,
    /// The next segment, or `None` if this is the last one. Only the last segment may end in a torn
    /// record.
    next_segment: Option<&'a dyn ReadOnlyFile>,
    /// The running CRC32C over all segments.
    crc: u32,
    /// The offset of the next frame.
    offset: u64,
    prefetched: u64,
    chunk: Vec<u8>,
    chunk_offset: u64,
    /// A reusable buffer that starts with the most recently read frame.
    buffer: Vec<u8>,
    /// Whether the decoder has seen a padded frame, or zeros instead of a record.
    pub(super) has_padding: bool,
}

impl<'a> SegmentDecoder<'a> {
    /// Creates a decoder for a segment. `crc` is the running checksum at the end of the previous
    /// segment.
    pub(super) fn new(
        file: &'a dyn ReadOnlyFile,
        crc: u32,
        next_segment: Option<&'a dyn ReadOnlyFile>,
    ) -> Self {
        Self {
            file,
            next_segment,
            crc,
            offset: 0,
            prefetched: 0,
            chunk: Vec::new(),
            chunk_offset: 0,
            buffer: Vec::new(),
            has_padding: false,
        }
    }

    /// Returns the running checksum.
    pub(super) fn crc(&self) -> u32 {
        self.crc
    }

    /// Returns the offset just past the last decoded record.
    pub(super) fn offset(&self) -> u64 {
        self.offset
    }

    /// Sets the checksum to the value of a CRC record.
    pub(super) fn set_crc(&mut self, crc: u32) {
        self.crc = crc;
    }

    /// Visits all remaining records in the segment, except CRC records.
    pub(super) fn for_each_record<E: From<DataError>>(
        &mut self,
        mut visit: impl FnMut(WalRecord<'_>) -> Result<(), E>,
    ) -> Result<(), E> {
        loop {
            let expected = self.crc;
            match self.next_frame()? {
                DecodedFrame::End | DecodedFrame::Torn => return Ok(()),
                DecodedFrame::Record(record) if record.kind == CRC_TYPE => {
                    let crc = record.crc;
                    // The running checksum is 0 if the decoder has not read anything yet. In that
                    // case there is nothing to compare the CRC record with.
                    if expected != 0 && crc != expected {
                        let reason = "its checksum does not continue that of the segment before it";
                        return Err(corrupt(reason).into());
                    }
                    self.crc = crc;
                }
                DecodedFrame::Record(record) => visit(record)?,
            }
        }
    }

    /// Decodes the next frame, like etcd's `decodeRecord`. Errors include the frame's byte offset.
    pub(super) fn next_frame(&mut self) -> Result<DecodedFrame<'_>, DataError> {
        let start = self.offset;
        let left = self.file.size() - start;
        if left == 0 {
            return Ok(DecodedFrame::End);
        }
        if left < LENGTH_FIELD_SIZE {
            return self.handle_truncated_length();
        }
        let mut length = [0; 8];
        self.read(start, &mut length)?;
        let length = u64::from_le_bytes(length);
        if length == 0 {
            self.has_padding = true;
            return Ok(DecodedFrame::End);
        }
        // The most significant byte of the length field encodes the padding.
        let record = length & !(0xff << 56);
        self.has_padding |= record != length;
        let frame = record + padding(length);
        if frame > left - LENGTH_FIELD_SIZE {
            return self.handle_truncated_record(record);
        }
        if record > MAX_RECORD_SIZE {
            let message =
                format!("at byte {start}: a record of {record} bytes, more than this tool reads");
            return Err(DataError::Unsupported(message));
        }
        let record = to_usize(record)?;
        let frame = to_usize(frame)?;
        let mut buffer = std::mem::take(&mut self.buffer);
        // Never shrink the buffer, to avoid zero-filling it again for each longer frame.
        if buffer.len() < frame {
            buffer.resize(frame, 0);
        }
        self.read(start + LENGTH_FIELD_SIZE, &mut buffer[..frame])?;
        self.buffer = buffer;
        self.verify_frame(start, record, frame)
    }

    /// Checks the frame that was just read. `record` is its length in bytes without padding,
    /// `length` with it.
    fn verify_frame(
        &mut self,
        start: u64,
        record: usize,
        length: usize,
    ) -> Result<DecodedFrame<'_>, DataError> {
        let frame = &self.buffer[..length];
        let reason = match WalRecord::parse(&frame[..record]) {
            Err(MalformedProtobuf) => "no record",
            Ok(record) => {
                let crc = if record.kind == CRC_TYPE {
                    self.crc
                } else {
                    crc32c::crc32c_append(self.crc, record.data)
                };
                if record.kind == CRC_TYPE || record.crc == crc {
                    self.crc = crc;
                    self.offset = start + LENGTH_FIELD_SIZE + length as u64;
                    return Ok(DecodedFrame::Record(record));
                }
                "a record with a wrong checksum"
            }
        };
        if self.next_segment.is_none() && has_zero_sector(start + LENGTH_FIELD_SIZE, frame) {
            self.has_padding = true;
            return Ok(DecodedFrame::Torn);
        }
        Err(corrupt(format!("at byte {start}: {reason}")))
    }

    /// Handles a file that ends within a frame's length field.
    fn handle_truncated_length(&self) -> Result<DecodedFrame<'_>, DataError> {
        if self.next_segment.is_none() {
            return Ok(DecodedFrame::Torn);
        }
        Err(corrupt(format!("at byte {}: cut off", self.offset)))
    }

    /// Handles a file that ends within a record, which happens after a crash while a record was
    /// extending the file.
    ///
    /// etcd truncates such a record: up to 3.5.4 if `io.ReadFull` returns `ErrUnexpectedEOF`, and
    /// since 3.5.7 for any length (`maxEntryLimit`). Only 3.5.5 and 3.5.6 fail to start. An
    /// impossible length still counts as corruption, because etcd up to 3.5.6 rejects it and later
    /// versions would discard everything after it.
    fn handle_truncated_record(&self, record: u64) -> Result<DecodedFrame<'_>, DataError> {
        if self.next_segment.is_none() && record <= SEGMENT_SIZE {
            return Ok(DecodedFrame::Torn);
        }
        Err(corrupt(format!(
            "at byte {}: a record of {record} bytes, past the end of the file",
            self.offset
        )))
    }

    /// Reads from the file in chunks, because records are small.
    fn read(&mut self, offset: u64, buf: &mut [u8]) -> Result<(), DataError> {
        let size = self.file.size();
        let end = offset + buf.len() as u64;
        if self.prefetched < size && end + PREFETCH_WINDOW / 2 > self.prefetched {
            let until = size.min(end + PREFETCH_WINDOW);
            self.file
                .prefetch(std::slice::from_ref(&(self.prefetched..until)));
            self.prefetched = until;
            if until == size
                && let Some(next) = self.next_segment
            {
                prefetch(next);
            }
        }
        let buffered = self.chunk_offset..self.chunk_offset + self.chunk.len() as u64;
        if offset < buffered.start || end > buffered.end {
            if buf.len() as u64 > CHUNK_SIZE {
                return self.file.read_at(offset, buf);
            }
            self.chunk
                .resize(to_usize(CHUNK_SIZE.min(size - offset))?, 0);
            self.chunk_offset = offset;
            self.file.read_at(offset, &mut self.chunk)?;
        }
        let from = to_usize(offset - self.chunk_offset)?;
        buf.copy_from_slice(&self.chunk[from..from + buf.len()]);
        Ok(())
    }
}

/// Prefetches the start of a segment.
pub(super) fn prefetch(segment: &dyn ReadOnlyFile) {
    segment.prefetch(std::slice::from_ref(&(0..PREFETCH_WINDOW)));
}

/// Returns a frame's padding, as in `decodeFrameSize`: the low three bits of the length's most
/// significant byte, if the sign bit is set.
fn padding(length: u64) -> u64 {
    if length >> 63 == 1 {
        length >> 56 & 7
    } else {
        0
    }
}

/// Splits the frame at sector boundaries and returns whether any piece is all zeros, like etcd's
/// `isTornEntry`. Always false for an empty frame.
fn has_zero_sector(offset: u64, frame: &[u8]) -> bool {
    let to_boundary = SECTOR_SIZE - offset % SECTOR_SIZE;
    let first = frame
        .len()
        .min(usize::try_from(to_boundary).unwrap_or(frame.len()));
    let (first, rest) = frame.split_at(first);
    let sectors = rest.chunks(512);
    let mut sectors = std::iter::once(first)
        .filter(|first| !first.is_empty())
        .chain(sectors);
    sectors.any(|sector| sector.iter().all(|byte| *byte == 0))
}

#[cfg(test)]
mod tests {
    use etcd_writers::wal::WalWriter;

    use super::*;
    use crate::files::InMemoryFile;

    /// Reads a segment. Returns the number of records, and whether the end is torn.
    fn read(bytes: Vec<u8>, is_last: bool) -> Result<(usize, bool), DataError> {
        let file = InMemoryFile(bytes);
        let another = InMemoryFile(Vec::new());
        let next: Option<&dyn ReadOnlyFile> = if is_last { None } else { Some(&another) };
        let mut decoder = SegmentDecoder::new(&file, 0, next);
        let mut records = 0;
        loop {
            match decoder.next_frame()? {
                DecodedFrame::Record(record) if record.kind == CRC_TYPE => {
                    let crc = record.crc;
                    decoder.set_crc(crc);
                }
                DecodedFrame::Record(_) => {}
                DecodedFrame::End => return Ok((records, false)),
                DecodedFrame::Torn => return Ok((records, true)),
            }
            records += 1;
        }
    }

    /// Builds a WAL that ends in a long entry, and returns it with the offset of that entry's
    /// frame.
    fn wal_with_long_entry() -> (Vec<u8>, usize) {
        let mut log = WalWriter::new();
        log.entry(1, 1, b"short");
        let start = log.bytes().len();
        log.entry(1, 2, &[7; 3000]);
        (log.bytes(), start)
    }

    #[test]
    fn decoding_stops_at_zeros_or_eof() {
        let mut log = WalWriter::new();
        log.entries(1, 1..=9);
        let mut bytes = log.bytes();
        let records = read(bytes.clone(), false)
            .expect("the segment should decode")
            .0;
        assert_eq!(records, 9 + 3);
        bytes.resize(1 << 16, 0);
        assert_eq!(read(bytes, true), Ok((records, false)));
    }

    /// Returns the WAL's bytes from the second sector boundary within the entry.
    fn second_sector(log: &mut [u8], start: usize) -> &mut [u8] {
        &mut log[(start / 512 + 2) * 512..]
    }

    fn set_length(log: &mut [u8], start: usize, length: u64) {
        log[start..start + 8].copy_from_slice(&length.to_le_bytes());
    }

    /// A function that damages the last entry, given the WAL and the offset of that entry's frame.
    type FrameMutation = fn(&mut Vec<u8>, usize);

    #[test]
    fn only_partial_writes_count_as_torn() {
        let changes: [(&str, bool, FrameMutation); 8] = [
            ("a sector of zeros", true, |log, start| {
                second_sector(log, start)[..512].fill(0);
            }),
            ("less than a sector of zeros", false, |log, start| {
                second_sector(log, start)[..511].fill(0);
            }),
            ("512 zeros over two sectors", false, |log, start| {
                second_sector(log, start)[100..612].fill(0);
            }),
            ("truncated in the record", true, |log, _| {
                log.truncate(log.len() - 1);
            }),
            ("truncated in the length field", true, |log, start| {
                log.truncate(start + 3);
            }),
            ("length above the read limit", true, |log, start| {
                set_length(log, start, MAX_RECORD_SIZE + 8);
            }),
            ("impossibly large length", false, |log, start| {
                set_length(log, start, SEGMENT_SIZE + 8);
            }),
            ("empty record", false, |log, start| {
                set_length(log, start, 1 << 63);
            }),
        ];
        for (case, is_torn, change) in changes {
            let (mut bytes, start) = wal_with_long_entry();
            change(&mut bytes, start);
            match read(bytes.clone(), true) {
                Ok(found) => assert!(is_torn && found == (4, true), "{case}: {found:?}"),
                Err(error) => {
                    assert!(
                        !is_torn && error.to_string().starts_with(&format!("at byte {start}: ")),
                        "{case}"
                    );
                }
            }
            assert!(
                read(bytes, false).is_err(),
                "{case}: the read should fail if another segment follows"
            );
        }
    }

    #[test]
    fn padding_requires_sign_bit() {
        assert_eq!(padding(0x8500_0000_0000_0010), 5);
        assert_eq!(padding(0x0500_0000_0000_0010), 0);
    }
}
