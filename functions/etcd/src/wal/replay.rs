//! Reads a WAL from a snapshot on, as etcd's `ReadAll` (`wal.go`) does when it starts.

use std::collections::BTreeSet;

use super::decoder::{self, Decoder};
use super::head;
use super::names::{self, Segment};
use super::position::{HardState, WalPosition};
use super::record::{self, ENTRY, METADATA, MemberIds, SNAPSHOT, STATE, WalRecord};
use crate::error::{DataError, broken};
use crate::examined::Depth;
use crate::files::File;
use crate::protobuf::Malformed;

/// The facts in a WAL from a snapshot on.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct WalReplay {
    /// The snapshot from which it was read. Its index is 0 if there is none.
    pub(crate) start: WalPosition,
    /// The ids of the member and of the cluster.
    pub(crate) identity: Option<MemberIds>,
    pub(crate) state: HardState,
    /// The last entry after the start, or the start itself. A torn entry at the end does not belong
    /// to the log.
    pub(crate) last: WalPosition,
    /// Whether the log itself records the snapshot, with index and term. etcd only starts from a
    /// recorded snapshot (`LoadNewestAvailable`; if there is none, `ErrSnapshotNotFound`).
    pub(crate) has_start: bool,
    /// The first gap.
    pub(crate) gap: Option<Gap>,
    /// The first entry after the start that is a request to etcd's v2 store.
    pub(crate) v2_request: Option<u64>,
    /// Whether etcd was writing to the last segment: it has records, and room for more.
    pub(crate) is_open: bool,
    /// Whether a segment has padding, or zeros in the place of a record. Only etcd 3 writes these.
    pub(crate) has_filler: bool,
    /// raft's members in the `.snap` file of the start. Empty without one.
    pub(crate) members_at_start: Vec<u64>,
    /// The members that entries after the start add, change or remove.
    changed_members: BTreeSet<u64>,
    /// The bytes of the metadata record. All metadata records must be the same.
    metadata: Option<Vec<u8>>,
    /// The snapshots that the log records: the newest committed one, and those that are not
    /// committed yet.
    snapshots: Vec<WalPosition>,
}

/// The index of an entry, and the index of the next one, which does not follow it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Gap {
    pub(crate) from: u64,
    pub(crate) to: u64,
}

/// The most segments that are hinted at, in addition to the first one. etcd keeps five.
const MOST_HINTED: usize = 16;
/// The most snapshots that are remembered because the log records them before their commit. There
/// is hardly ever one.
const MOST_PENDING: usize = 64;
/// The most changed members that are remembered.
const MOST_CHANGED: usize = 1024;

/// The segments to read: those that etcd would open to start from a snapshot, or all of them.
fn chosen(segments: &[Segment], start: WalPosition, depth: Depth) -> Result<&[Segment], DataError> {
    let needed = names::from(segments, start)?;
    Ok(match depth {
        Depth::Shallow => needed,
        Depth::Deep => segments,
    })
}

/// Hints at the beginning of [`replay`], which reports the errors there.
pub(crate) fn hint(
    segments: &[Segment],
    start: WalPosition,
    depth: Depth,
    open: impl Fn(&str) -> Result<Box<dyn File>, DataError>,
) {
    let Ok(chosen) = chosen(segments, start, depth) else {
        return;
    };
    if let Ok(first) = open(&chosen[0].name) {
        decoder::hint(first.as_ref());
    }
    for before in segments[..segments.len() - chosen.len()]
        .iter()
        .rev()
        .take(MOST_HINTED)
    {
        if let Ok(segment) = open(&before.name) {
            head::hint(segment.as_ref());
        }
    }
}

/// Reads the segments that etcd would open to start from a snapshot, or all of them, in order.
///
/// `most` limits the bytes of all segments together, because files can claim to be larger than the
/// volume.
pub(crate) fn replay(
    segments: &[Segment],
    start: WalPosition,
    depth: Depth,
    most: u64,
    open: impl Fn(&str) -> Result<Box<dyn File>, DataError>,
) -> Result<WalReplay, DataError> {
    let read = chosen(segments, start, depth)?;
    let mut replay = WalReplay {
        start,
        last: start,
        ..WalReplay::default()
    };
    // Checks whether the earlier segments belong to this log, because etcd reads them too
    // (`ValidSnapshotEntries`).
    for segment in &segments[..segments.len() - read.len()] {
        let metadata = head::metadata(open(&segment.name)?.as_ref());
        let taken = metadata.and_then(|data| {
            replay.take(WalRecord {
                kind: METADATA,
                crc: 0,
                data: &data,
            })
        });
        taken.map_err(|fault| fault.within(&segment.name))?;
    }
    let mut crc = 0;
    let mut total = 0_u64;
    // Only two segments are open at a time, so that their extents do not take much memory.
    let mut next = read.first().map(|first| open(&first.name)).transpose()?;
    for (at, segment) in read.iter().enumerate() {
        let Some(file) = next.take() else { break };
        next = read
            .get(at + 1)
            .map(|after| open(&after.name))
            .transpose()?;
        total = total.saturating_add(file.size());
        if total > most {
            return Err(broken(format!(
                "{}: the WAL claims more bytes than the volume has",
                segment.name
            )));
        }
        let mut decoder = Decoder::new(file.as_ref(), crc, next.as_deref());
        replay
            .segment(&mut decoder)
            .map_err(|fault| fault.within(&segment.name))?;
        crc = decoder.crc();
        replay.has_filler |= decoder.has_filler;
        replay.is_open = (1..file.size()).contains(&decoder.at());
    }
    Ok(replay)
}

/// The newest committed snapshot that the log records, or else the log's beginning. It reads from
/// the last segment backwards, as far as needed.
pub(crate) fn newest_snapshot(
    segments: &[Segment],
    open: impl Fn(&str) -> Result<Box<dyn File>, DataError>,
) -> Result<WalPosition, DataError> {
    let mut commit = 0;
    let mut next = None;
    for segment in segments.iter().rev() {
        let file = open(&segment.name)?;
        let mut replay = WalReplay::default();
        let mut decoder = Decoder::new(file.as_ref(), 0, next.as_deref());
        replay
            .segment(&mut decoder)
            .map_err(|fault| fault.within(&segment.name))?;
        commit = replay.state.commit.max(commit);
        if let Some(newest) = newest(&replay.snapshots, commit) {
            return Ok(newest);
        }
        next = Some(file);
    }
    Ok(WalPosition::default())
}

/// The newest of these snapshots that is committed.
fn newest(snapshots: &[WalPosition], commit: u64) -> Option<WalPosition> {
    snapshots
        .iter()
        .filter(|snapshot| snapshot.index <= commit)
        .max_by_key(|snapshot| snapshot.index)
        .copied()
}

impl WalReplay {
    /// The newest committed snapshot in the part of the log that was read. etcd has started from it
    /// since 3.7, whatever `.snap` files exist (etcd-io/etcd#21107).
    pub(crate) fn newest_snapshot(&self) -> Option<WalPosition> {
        newest(&self.snapshots, self.state.commit)
    }

    /// Whether raft can have a member with this id, as far as its files show.
    pub(crate) fn may_have_member(&self, id: u64) -> bool {
        self.members_at_start.is_empty()
            || self.members_at_start.contains(&id)
            || self.changed_members.contains(&id)
    }

    fn segment(&mut self, decoder: &mut Decoder<'_>) -> Result<(), DataError> {
        decoder.each(|record| self.take(record))
    }

    fn take(&mut self, record: WalRecord<'_>) -> Result<(), DataError> {
        let malformed = |Malformed| record::invalid(record.kind);
        match record.kind {
            METADATA => {
                if self
                    .metadata
                    .as_ref()
                    .is_some_and(|known| known != record.data)
                {
                    return Err(broken("two members' records in one log"));
                }
                self.metadata = Some(record.data.to_vec());
                self.identity = Some(record::identity(record.data).map_err(malformed)?);
            }
            ENTRY => {
                let entry = record::entry(record.data).map_err(malformed)?;
                if entry.index > self.start.index && self.changed_members.len() < MOST_CHANGED {
                    self.changed_members
                        .extend(record::changed_member(record.data));
                }
                self.entry(entry, || record::is_v2_request(record.data));
            }
            STATE => {
                self.state
                    .follow(record::state(record.data).map_err(malformed)?);
                self.forget_older_snapshots();
            }
            SNAPSHOT => {
                let snapshot = record::snapshot(record.data).map_err(malformed)?;
                self.has_start |= snapshot == self.start;
                self.snapshots.push(snapshot);
                self.forget_older_snapshots();
                if self.snapshots.len() > MOST_PENDING {
                    return Err(DataError::Unsupported(format!(
                        "more than {MOST_PENDING} snapshots ahead of the log"
                    )));
                }
            }
            other => return Err(record::unknown(other)),
        }
        Ok(())
    }

    fn forget_older_snapshots(&mut self) {
        if self.snapshots.len() > 1 {
            let newest = newest(&self.snapshots, self.state.commit);
            self.snapshots
                .retain(|snapshot| snapshot.index > self.state.commit);
            self.snapshots.extend(newest);
        }
    }

    /// An entry may replace a later one that was never committed, but it must not leave a gap.
    fn entry(&mut self, entry: WalPosition, is_v2_request: impl Fn() -> bool) {
        if entry.index <= self.start.index {
            return;
        }
        if entry.index - 1 > self.last.index {
            self.gap.get_or_insert(Gap {
                from: self.last.index,
                to: entry.index,
            });
        }
        self.last = entry;
        // This entry replaces all from its index on, so only a request before it stays in the log.
        let has_earlier_request = self.v2_request.is_some_and(|index| index < entry.index);
        if !has_earlier_request {
            self.v2_request = if is_v2_request() {
                Some(entry.index)
            } else {
                None
            };
        }
    }
}

#[cfg(test)]
mod tests;
