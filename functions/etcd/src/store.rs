//! Reads etcd's own data in its database, except the keys that clients wrote.
//!
//! The buckets and keys are those of etcd's `mvcc` (`key`: revisions), `cindex` (`meta`),
//! `membership` (`members`, `cluster`, `meta`: `confState`) and `v3alarm` (`alarm`).

mod membership;

pub(crate) use membership::ConfState;

use crate::bbolt::{Bucket, Db};
use crate::error::{DataError, broken};
use crate::examined::EtcdMember;
use crate::protobuf::{self, Malformed, Value, fields};
use crate::version::{EtcdVersion, V3_5};

/// The length of a revision's key in bytes: main (8), `_`, sub (8). A deletion's key has an
/// additional `t`.
pub const SHORTEST_REVISION: usize = 17;

/// The facts in a database.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct DatabaseFacts {
    /// A version that the rules do not know. Then nothing else is read.
    pub(crate) unknown_version: Option<String>,
    /// The cluster's version. In the first seconds of a cluster's life it is absent, or is that of
    /// the database itself.
    pub(crate) version: Option<EtcdVersion>,
    /// The revision of the last key; 0 if there is none.
    pub(crate) revision: i64,
    /// The last raft index that the database has applied.
    pub(crate) consistent_index: u64,
    /// The raft term of the entry at that index, since 3.5.
    pub(crate) term: Option<u64>,
    /// The members according to raft, since 3.5, or why this cannot be read.
    pub(crate) conf_state: Option<Result<ConfState, DataError>>,
    /// The cluster's version, e.g. `3.5`. It is not set in the first seconds of a cluster's life.
    pub(crate) etcd_version: Option<String>,
    pub(crate) members: Vec<EtcdMember>,
    /// The ids of removed members.
    pub(crate) removed: Vec<u64>,
    pub(crate) alarms: Vec<Alarm>,
}

impl DatabaseFacts {
    /// Whether the alarm NOSPACE is set. An alarm of any member stops the writes of all.
    pub(crate) fn is_out_of_space(&self) -> bool {
        let is_no_space = |alarm: &Alarm| matches!(alarm, Alarm::NoSpace(_));
        self.alarms.iter().any(is_no_space)
    }
}

/// An active alarm, with its member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Alarm {
    /// The db has reached its quota.
    NoSpace(u64),
    /// The member's data differ from the other members' data.
    Corrupt(u64),
    /// An unknown kind of alarm.
    Other(u64),
}

impl Alarm {
    /// `kind` is an `etcdserverpb.AlarmType`.
    pub(crate) fn of_kind(kind: u64, member: u64) -> Self {
        const NO_SPACE: u64 = 1;
        const CORRUPT: u64 = 2;

        match kind {
            NO_SPACE => Self::NoSpace(member),
            CORRUPT => Self::Corrupt(member),
            _ => Self::Other(member),
        }
    }
}

/// Reads these facts. It only reads the pages that lead to them.
pub(crate) fn read(db: &Db<'_>) -> Result<DatabaseFacts, DataError> {
    let etcd_version = text(db, "cluster", "clusterVersion")?;
    let storage_version = text(db, "meta", "storageVersion")?;
    let mut store = DatabaseFacts {
        etcd_version: etcd_version.as_deref().map(shorter),
        ..DatabaseFacts::default()
    };
    for (whose, version) in [("cluster", &etcd_version), ("db", &storage_version)] {
        let Some(version) = version else { continue };
        match EtcdVersion::known(version) {
            // The cluster's version comes first, so it counts if there are both.
            Ok(known) => store.version = store.version.or(Some(known)),
            Err(unknown) => {
                store.unknown_version = Some(format!("the {whose} has {unknown}"));
                return Ok(store);
            }
        }
    }
    let keys = bucket(db, "key")?;
    let meta = bucket(db, "meta")?;
    let last_revision = match db.last_key(&keys)? {
        Some(key) => revision(&key)?,
        None => 0,
    };
    store.revision = last_revision.max(compacted(db, &meta)?);
    store.consistent_index = meta_number(db, &meta, "consistent_index")?.unwrap_or_default();
    store.members = membership::members(db)?;
    store.removed = membership::removed(db)?;
    store.alarms = alarms(db)?;
    // Before 3.5, a database has these values only from a newer etcd, and they are outdated.
    if store.version.is_some_and(|version| version >= V3_5) {
        store.term = meta_number(db, &meta, "term")?;
        store.conf_state = db
            .get(&meta, "confState")?
            .map(|value| membership::conf_state(&value));
    }
    Ok(store)
}

/// The same, but it refuses a version that the rules do not know, of which nothing else was read.
pub(crate) fn read_known(db: &Db<'_>) -> Result<DatabaseFacts, DataError> {
    let store = read(db)?;
    match store.unknown_version {
        Some(unknown) => Err(DataError::Unsupported(unknown)),
        None => Ok(store),
    }
}

/// Reads every page of every bucket. etcd reads the bucket `key` when it starts, and stops if it
/// cannot (`mvcc/kvstore.go`, `restore`).
pub(crate) fn read_all(db: &Db<'_>) -> Result<(), DataError> {
    db.every_key(&mut |bucket, key, value| {
        if bucket == "key" {
            check_key(key, value)
        } else {
            Ok(())
        }
    })
}

/// Checks whether etcd can read a value in the bucket `key`.
fn check_key(key: &[u8], value: &[u8]) -> Result<(), DataError> {
    let revision = revision(key)?;
    let is_deletion = key.len() > SHORTEST_REVISION;
    if !is_deletion && !is_key_value(value) {
        return Err(broken(format!(
            "revision {revision} in `key` holds no key and value"
        )));
    }
    Ok(())
}

/// `mvccpb.KeyValue`: key, three revisions, value and lease.
fn is_key_value(value: &[u8]) -> bool {
    fields(value).all(|field| {
        matches!(
            field,
            Ok((1 | 5, Value::Bytes(_)) | (2..=4 | 6, Value::Number(_)) | (7.., _))
        )
    })
}

fn bucket(db: &Db<'_>, name: &str) -> Result<Bucket, DataError> {
    db.bucket(name)?
        .ok_or_else(|| broken(format!("no bucket `{name}`")))
}

/// A short text, if it exists.
fn text(db: &Db<'_>, bucket: &str, key: &str) -> Result<Option<String>, DataError> {
    let Some(bucket) = db.bucket(bucket)? else {
        return Ok(None);
    };
    Ok(db
        .get(&bucket, key)?
        .map(|value| String::from_utf8_lossy(&value).into_owned()))
}

/// etcd writes a version as `3.5.0`. The patch level is always 0.
fn shorter(version: &str) -> String {
    version.strip_suffix(".0").unwrap_or(version).to_owned()
}

/// The revision up to which the database was compacted, or will be. If the last key was a deletion
/// that the compaction removed, no key contains the latest revision any more, and etcd uses this
/// one (`mvcc/kvstore.go`, `restore`). It panics if the value is too short.
pub(crate) fn compacted(db: &Db<'_>, meta: &Bucket) -> Result<i64, DataError> {
    let mut greatest = 0;
    for key in ["scheduledCompactRev", "finishedCompactRev"] {
        let Some(value) = db.get(meta, key)? else {
            continue;
        };
        let revision = match value.first_chunk() {
            Some(main) if value.len() >= SHORTEST_REVISION => i64::from_be_bytes(*main),
            _ => return Err(broken(format!("`{key}` in `meta` is not a revision"))),
        };
        greatest = greatest.max(revision);
    }
    Ok(greatest)
}

/// The revision of a key in the bucket `key`. etcd reads revisions from 1 on (`restore`), and would
/// not see any other.
fn revision(key: &[u8]) -> Result<i64, DataError> {
    let main = main_revision(key)
        .ok_or_else(|| broken("the bucket `key` has a key that is not a revision"))?;
    if main == 0 {
        return Err(broken(
            "the bucket `key` has an entry with revision 0, which etcd cannot read",
        ));
    }
    Ok(main)
}

/// The main number of a revision. All changes of one transaction have the same one.
fn main_revision(key: &[u8]) -> Option<i64> {
    let is_deletion = key.len() == SHORTEST_REVISION + 1 && key.ends_with(b"t");
    if key.len() != SHORTEST_REVISION && !is_deletion {
        return None;
    }
    let (main, rest) = key.split_first_chunk()?;
    let main = i64::from_be_bytes(*main);
    if main < 0 || !rest.starts_with(b"_") {
        return None;
    }
    Some(main)
}

/// A number in the bucket `meta`, if it is there.
fn meta_number(db: &Db<'_>, meta: &Bucket, key: &str) -> Result<Option<u64>, DataError> {
    match db.get(meta, key)? {
        Some(value) => number(key, &value).map(Some),
        None => Ok(None),
    }
}

/// Reads a number like `unsafeReadConsistentIndex`, which etcd calls when it starts. Bytes after
/// the number are ignored, and etcd panics if there are too few.
fn number(key: &str, value: &[u8]) -> Result<u64, DataError> {
    let number = value
        .first_chunk()
        .map(|number| u64::from_be_bytes(*number));
    number.ok_or_else(|| broken(format!("`{key}` in `meta` is not a number")))
}

/// The active alarms. Each key is an `etcdserverpb.AlarmMember` (`schema/alarm.go`).
fn alarms(db: &Db<'_>) -> Result<Vec<Alarm>, DataError> {
    let Some(bucket) = db.bucket("alarm")? else {
        return Ok(Vec::new());
    };
    let mut alarms = Vec::new();
    for (key, _) in db.entries(&bucket)? {
        alarms.push(alarm(&key).map_err(|Malformed| broken("an invalid key in `alarm`"))?);
    }
    Ok(alarms)
}

/// Reads an `etcdserverpb.AlarmMember`.
fn alarm(key: &[u8]) -> Result<Alarm, Malformed> {
    // Its fields.
    const MEMBER: u64 = 1;
    const KIND: u64 = 2;

    let mut member = 0;
    let mut kind = 0;
    for field in fields(key) {
        match field? {
            (MEMBER, value) => member = protobuf::number(value)?,
            (KIND, value) => kind = protobuf::number(value)?,
            _ => {}
        }
    }
    Ok(Alarm::of_kind(kind, member))
}

#[cfg(test)]
mod tests;
