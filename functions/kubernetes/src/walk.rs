//! Walks through a database, and notes where the newest version of each key stands.

use std::collections::HashSet;

use indexmap::{IndexMap, IndexSet};

use super::encryption::Keys;
use super::head::Head;
use super::keys::{self, Prefixes};
use super::object::{Kind, is_object, may_be_of_core};
use etcd_backup_etcd::SHORTEST_REVISION;
use etcd_backup_etcd::files::Fault;
use etcd_backup_etcd::protobuf::{self, fields};

/// The newest version of a key.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Entry {
    /// Where etcd's `KeyValue` stands, its length, and its checksum.
    pub(crate) offset: u64,
    pub(crate) length: u32,
    pub(crate) checksum: u32,
    /// The length of the value in it.
    pub(crate) bytes: u32,
    pub(crate) group: u32,
    revision: [u8; SHORTEST_REVISION],
    pub(crate) is_deleted: bool,
    pub(crate) is_owned: bool,
    pub(crate) is_leaving: bool,
}

/// A folder, with the kind and the namespace that the objects in it have named. `None` for what is
/// no object.
pub(crate) type Seen = Option<(String, Option<(Kind, Option<String>)>)>;

/// What a walk through the database collects.
#[derive(Default)]
pub(crate) struct Walk {
    pub(crate) entries: IndexMap<Box<[u8]>, Entry>,
    pub(crate) groups: IndexSet<Seen>,
    pub(crate) prefixes: Prefixes,
    /// The folders from which the prefixes have learnt.
    folders: HashSet<Box<[u8]>>,
    pub(crate) has_keys: bool,
}

impl Walk {
    /// Notes a version of a key, if the key `is_kept`.
    pub(crate) fn visit(
        &mut self,
        is_kept: impl Fn(&[u8]) -> bool,
        keys: &Keys,
        at: &[u8],
        pair: &[u8],
        offset: u64,
    ) -> Result<(), Fault> {
        let revision = at
            .first_chunk()
            .copied()
            .ok_or_else(|| broken("a key that is no revision"))?;
        let (key, value) = key_and_value(pair)?;
        let folder = keys::split(key).0;
        self.has_keys = true;
        if may_be_of_core(value) && !self.folders.contains(folder) {
            self.prefixes
                .learn(&String::from_utf8_lossy(folder), Head::read(value).as_ref());
            self.folders.insert(folder.into());
        }
        if !is_kept(key)
            || self
                .entries
                .get(key)
                .is_some_and(|newer| newer.revision >= revision)
        {
            return Ok(());
        }
        let head = Head::read(&keys.open(key, value));
        let (is_owned, is_leaving) = head
            .as_ref()
            .map_or((false, false), |head| (head.is_owned, head.is_leaving));
        let named = head.map(|head| (head.identity.kind, head.identity.namespace));
        let seen = (named.is_some() || is_object(value))
            .then(|| (String::from_utf8_lossy(folder).into_owned(), named));
        let small = |number: usize| {
            u32::try_from(number).map_err(|_| broken("more than a database can have"))
        };
        let entry = Entry {
            offset,
            length: small(pair.len())?,
            checksum: checksum(pair),
            bytes: small(value.len())?,
            group: small(self.groups.insert_full(seen).0)?,
            revision,
            is_deleted: at.len() > SHORTEST_REVISION,
            is_owned,
            is_leaving,
        };
        self.entries.insert(key.into(), entry);
        Ok(())
    }
}

/// Reads etcd's `mvccpb.KeyValue`. That of a deletion has no value.
pub(crate) fn key_and_value(pair: &[u8]) -> Result<(&[u8], &[u8]), Fault> {
    let (mut key, mut value) = (None, &[][..]);
    for field in fields(pair) {
        match field {
            Ok((1, protobuf::Value::Bytes(bytes))) => key = Some(bytes),
            Ok((5, protobuf::Value::Bytes(bytes))) => value = bytes,
            Ok(_) => {}
            Err(_) => return Err(broken("a revision that cannot be read")),
        }
    }
    Ok((
        key.ok_or_else(|| broken("a revision without a key"))?,
        value,
    ))
}

pub(crate) fn checksum(pair: &[u8]) -> u32 {
    let mut sum = flate2::Crc::new();
    sum.update(pair);
    sum.sum()
}

fn broken(what: &str) -> Fault {
    Fault::Broken(what.to_owned())
}
