//! Reads etcd's own data in its database, except the keys that clients wrote.
//!
//! The buckets and keys are those of etcd's `mvcc` (`key`: revisions), `cindex` (`meta`),
//! `membership` (`members`, `cluster`, `meta`: `confState`) and `v3alarm` (`alarm`).

mod membership;

use crate::bbolt::{Bucket, Db};
use crate::examined::EtcdMember;
use crate::fault::{Fault, broken};
use crate::protobuf::{self, Malformed, Value, fields};
use crate::version::{V3_5, Version};
pub(crate) use membership::ConfState;

/// The length of a revision's key in bytes: main (8), `_`, sub (8). A deletion's key has an
/// additional `t`.
pub(crate) const SHORTEST_REVISION: usize = 17;

/// The facts in a database.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Store {
    /// A version that the rules do not know. Then nothing else is read.
    pub(crate) unknown_version: Option<String>,
    /// The cluster's version. In the first seconds of a cluster's life it is absent, or is that of
    /// the database itself.
    pub(crate) version: Option<Version>,
    /// The revision of the last key; 0 if there is none.
    pub(crate) revision: i64,
    /// The last raft index that the database has applied.
    pub(crate) consistent_index: u64,
    /// The raft term of the entry at that index, since 3.5.
    pub(crate) term: Option<u64>,
    /// The members according to raft, since 3.5, or why this cannot be read.
    pub(crate) conf_state: Option<Result<ConfState, String>>,
    /// The cluster's version, e.g. `3.5`. It is not set in the first seconds of a cluster's life.
    pub(crate) etcd_version: Option<String>,
    pub(crate) members: Vec<EtcdMember>,
    /// The ids of removed members.
    pub(crate) removed: Vec<u64>,
    pub(crate) alarms: Vec<Alarm>,
}

/// An active alarm, with its member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Alarm {
    /// The db has reached its quota.
    NoSpace(u64),
    /// The member's data differ from the other members' data.
    Corrupt(u64),
    /// An unknown kind of alarm.
    Other(u64),
}

/// Reads these facts. It only reads the pages that lead to them.
pub(crate) fn read(db: &Db<'_>) -> Result<Store, Fault> {
    let etcd_version = text(db, "cluster", "clusterVersion")?;
    let of_db = text(db, "meta", "storageVersion")?;
    let mut store = Store {
        etcd_version: etcd_version.as_deref().map(shorter),
        ..Store::default()
    };
    for (whose, version) in [("cluster", etcd_version.as_ref()), ("db", of_db.as_ref())] {
        match version.map(|version| Version::known(version)).transpose() {
            Ok(known) => store.version = store.version.or(known),
            Err(unknown) => {
                store.unknown_version = Some(format!("the {whose} has {unknown}"));
                return Ok(store);
            }
        }
    }
    let keys = bucket(db, "key")?;
    let meta = bucket(db, "meta")?;
    let number = |key| {
        db.get(&meta, key)?
            .map(|value| number(key, &value))
            .transpose()
    };
    store.revision = db
        .last_key(&keys)?
        .map_or(Ok(0), |key| revision(&key))?
        .max(compacted(db, &meta)?);
    store.consistent_index = number("consistent_index")?.unwrap_or_default();
    store.members = membership::members(db)?;
    store.removed = membership::removed(db)?;
    store.alarms = alarms(db)?;
    // Before 3.5, a database has these values only from a newer etcd, and they are outdated.
    if store.version.is_some_and(|version| version >= V3_5) {
        store.term = number("term")?;
        store.conf_state = db
            .get(&meta, "confState")?
            .map(|value| membership::conf_state(&value));
    }
    Ok(store)
}

/// Reads every page of every bucket. etcd reads the bucket `key` when it starts, and stops if it
/// cannot (`mvcc/kvstore.go`, `restore`).
pub(crate) fn read_all(db: &Db<'_>) -> Result<(), Fault> {
    db.every_key(&mut |bucket, key, value| {
        if bucket == "key" {
            check_key(key, value)
        } else {
            Ok(())
        }
    })
}

/// Checks whether etcd can read a value in the bucket `key`.
fn check_key(key: &[u8], value: &[u8]) -> Result<(), Fault> {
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

fn bucket(db: &Db<'_>, name: &str) -> Result<Bucket, Fault> {
    db.bucket(name)?
        .ok_or_else(|| broken(format!("no bucket `{name}`")))
}

/// A short text, if it exists.
fn text(db: &Db<'_>, bucket: &str, key: &str) -> Result<Option<String>, Fault> {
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
fn compacted(db: &Db<'_>, meta: &Bucket) -> Result<i64, Fault> {
    let mut greatest = 0;
    for key in ["scheduledCompactRev", "finishedCompactRev"] {
        if let Some(value) = db.get(meta, key)? {
            let revision = value
                .first_chunk()
                .filter(|_| value.len() >= SHORTEST_REVISION);
            let revision =
                revision.ok_or_else(|| broken(format!("`{key}` in `meta` is not a revision")))?;
            greatest = greatest.max(i64::from_be_bytes(*revision));
        }
    }
    Ok(greatest)
}

/// The revision of a key in the bucket `key`. etcd reads revisions from 1 on (`restore`), and would
/// not see any other.
fn revision(key: &[u8]) -> Result<i64, Fault> {
    let main =
        main(key).ok_or_else(|| broken("the bucket `key` has a key that is not a revision"))?;
    if main == 0 {
        return Err(broken(
            "the bucket `key` has an entry with revision 0, which etcd cannot read",
        ));
    }
    Ok(main)
}

/// The main number of a revision. All changes of one transaction have the same one.
fn main(key: &[u8]) -> Option<i64> {
    let sound = key.get(8) == Some(&b'_')
        && matches!(
            (key.len(), key.last()),
            (SHORTEST_REVISION, _) | (18, Some(b't'))
        );
    let main = key.first_chunk().map(|main| i64::from_be_bytes(*main));
    main.filter(|main| sound && *main >= 0)
}

/// Reads a number like `unsafeReadConsistentIndex`, which etcd calls when it starts. Bytes after
/// the number are ignored, and etcd panics if there are too few.
fn number(key: &str, value: &[u8]) -> Result<u64, Fault> {
    let number = value
        .first_chunk()
        .map(|number| u64::from_be_bytes(*number));
    number.ok_or_else(|| broken(format!("`{key}` in `meta` is not a number")))
}

/// The active alarms. Each key is an `etcdserverpb.AlarmMember` (`schema/alarm.go`).
fn alarms(db: &Db<'_>) -> Result<Vec<Alarm>, Fault> {
    let Some(bucket) = db.bucket("alarm")? else {
        return Ok(Vec::new());
    };
    let alarm = |(key, _): (Vec<u8>, Vec<u8>)| {
        alarm(&key).map_err(|Malformed| broken("an invalid key in `alarm`"))
    };
    db.entries(&bucket)?.into_iter().map(alarm).collect()
}

fn alarm(key: &[u8]) -> Result<Alarm, Malformed> {
    let (mut member, mut kind) = (0, 0);
    for field in fields(key) {
        match field? {
            (1, value) => member = protobuf::number(value)?,
            (2, value) => kind = protobuf::number(value)?,
            _ => {}
        }
    }
    Ok(match kind {
        1 => Alarm::NoSpace(member),
        2 => Alarm::Corrupt(member),
        _ => Alarm::Other(member),
    })
}

#[cfg(test)]
mod tests;
