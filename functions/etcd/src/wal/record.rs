//! The contents of a record: `walpb.Record`, `raftpb.Entry`, `raftpb.HardState`, `walpb.Snapshot`,
//! `etcdserverpb.Metadata`.

use super::position::{HardState, WalPosition};
use crate::error::{DataError, broken};
use crate::protobuf::{self, Malformed, Value, fields};

/// The kinds of records (`wal.go`, from `metadataType` on).
pub(super) const METADATA: u64 = 1;
pub(super) const ENTRY: u64 = 2;
pub(super) const STATE: u64 = 3;
pub(super) const CRC: u64 = 4;
pub(super) const SNAPSHOT: u64 = 5;

/// A record whose checksum has not been verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct WalRecord<'a> {
    pub(super) kind: u64,
    pub(super) crc: u32,
    pub(super) data: &'a [u8],
}

impl<'a> WalRecord<'a> {
    pub(super) fn parse(message: &'a [u8]) -> Result<Self, Malformed> {
        let mut record = Self::default();
        for field in fields(message) {
            match field? {
                (1, value) => record.kind = protobuf::number(value)?,
                (2, value) => {
                    record.crc = u32::try_from(protobuf::number(value)?).map_err(|_| Malformed)?;
                }
                (3, value) => record.data = protobuf::bytes(value)?,
                _ => {}
            }
        }
        Ok(record)
    }
}

/// The fault of a record whose contents cannot be read.
pub(super) fn invalid(kind: u64) -> DataError {
    broken(format!("an invalid record of kind {kind}"))
}

/// The fault of a record that no known version of etcd writes.
pub(super) fn unknown(kind: u64) -> DataError {
    DataError::Unsupported(format!("a record of the unknown kind {kind}"))
}

/// The numbers of these fields. An absent field is 0, which is proto2's default.
fn numbers<const N: usize>(message: &[u8], wanted: [u64; N]) -> Result<[u64; N], Malformed> {
    let mut found = [0; N];
    for field in fields(message) {
        let (id, value) = field?;
        if let Some(at) = wanted.iter().position(|wanted| *wanted == id) {
            found[at] = protobuf::number(value)?;
        }
    }
    Ok(found)
}

/// The ids of the member and of the cluster that wrote the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MemberIds {
    pub(crate) member: u64,
    pub(crate) cluster: u64,
}

/// The contents of a metadata record.
pub(super) fn identity(data: &[u8]) -> Result<MemberIds, Malformed> {
    numbers(data, [1, 2]).map(|[member, cluster]| MemberIds { member, cluster })
}

/// The position of an entry.
pub(super) fn entry(data: &[u8]) -> Result<WalPosition, Malformed> {
    numbers(data, [2, 3]).map(|[term, index]| WalPosition { index, term })
}

/// The request in an entry. It is empty in a new leader's first entry, and in a change of the
/// members.
pub(super) fn request(entry: &[u8]) -> Result<&[u8], Malformed> {
    let mut request: &[u8] = &[];
    for field in fields(entry) {
        match field? {
            // The entry is not a normal one, but a change of the members.
            (1, Value::Number(kind)) if kind != 0 => return Ok(&[]),
            (4, Value::Bytes(data)) => request = data,
            _ => {}
        }
    }
    Ok(request)
}

/// The member that an entry adds, changes or removes, if it is a `raftpb.ConfChange`.
pub(super) fn changed_member(entry: &[u8]) -> Option<u64> {
    const CONF_CHANGE: u64 = 1;
    const NODE_ID: u64 = 3;
    // etcd writes the type first, so other entries are not decoded again.
    if fields(entry).next()? != Ok((1, Value::Number(CONF_CHANGE))) {
        return None;
    }
    let [member] = numbers(contents(entry).ok()?, [NODE_ID]).ok()?;
    Some(member)
}

/// What is in an entry of any kind.
pub(super) fn contents(entry: &[u8]) -> Result<&[u8], Malformed> {
    let mut contents: &[u8] = &[];
    for field in fields(entry) {
        if let (4, Value::Bytes(data)) = field? {
            contents = data;
        }
    }
    Ok(contents)
}

/// Whether an entry contains a request to etcd's v2 store, directly or in an `InternalRaftRequest`.
/// Both forms have a field 2: the method or the request. etcd up to 3.5 writes such requests when a
/// member publishes its name, or the cluster its version.
pub(super) fn is_v2_request(entry: &[u8]) -> bool {
    let request = request(entry).unwrap_or_default();
    fields(request).any(|field| matches!(field, Ok((2, Value::Bytes(_)))))
}

/// A HardState.
pub(super) fn state(data: &[u8]) -> Result<HardState, Malformed> {
    numbers(data, [1, 3]).map(|[term, commit]| HardState {
        term,
        commit,
        commit_term: term,
    })
}

/// The position of a snapshot.
pub(super) fn snapshot(data: &[u8]) -> Result<WalPosition, Malformed> {
    numbers(data, [1, 2]).map(|[index, term]| WalPosition { index, term })
}
