//! Kubernetes' objects in an etcd: what the API server had stored, without an API server.
//!
//! Sources: `k8s.io/apimachinery/pkg/runtime/serializer/protobuf` (the form of a value), `k8s.io/apiserver`
//! `pkg/storage/value/encrypt` (encrypted ones), and etcd's `mvccpb` (the key, its revision and the value).

mod answer;
mod decode;
mod definition;
mod find;
mod head;
mod manifest;
mod names;
mod object;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};

pub use answer::{Form, counted, list_of, named, nothing};
pub use find::Wanted;
pub use head::Head;
pub use manifest::{LeftOut, Loss, left_out, manifest, order};
pub use object::{Identity, Kind, Stored};

use crate::bbolt::Db;
use crate::fault::Fault;
use crate::files::File;
use find::newest;
use head::fingerprint;

/// An object that was found.
#[derive(Debug, Clone, PartialEq)]
pub struct Found {
    /// Its key in etcd.
    pub key: String,
    /// Its identity.
    pub head: Head,
    /// The object.
    pub stored: Stored,
}

/// The newest version of each object that is meant, by key.
pub fn get(db: &dyn File, wanted: &Wanted) -> Result<Vec<Found>, Fault> {
    let values = newest(&Db::open(db)?, wanted, |head, value| Some(Box::new((head?, value.to_vec()))))?;
    let found = values.map(|(key, object)| {
        let (head, value) = *object;
        Found { key: String::from_utf8_lossy(&key).into_owned(), head, stored: Stored::read(&value) }
    });
    let mut found: Vec<Found> = found.filter(|one| one.stored != Stored::Other).collect();
    found.sort_unstable_by(|one, other| one.key.cmp(&other.key));
    Ok(found)
}

/// Whether a search can end here. What is being deleted is not what people look for.
#[must_use]
pub fn has_one(found: &[Found]) -> bool {
    found.iter().any(|one| !one.head.is_leaving)
}

/// How many objects of a kind a namespace has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Count {
    /// How many.
    pub objects: u64,
    /// The bytes of their values.
    pub bytes: u64,
}

/// The kinds and namespaces of a database. There are few, so that each of a million objects needs only a number.
#[derive(Default)]
struct Groups(HashMap<Group, usize>);

/// A kind and a namespace.
type Group = (Kind, Option<String>);

impl Groups {
    fn number(&mut self, group: Group) -> usize {
        let next = self.0.len();
        *self.0.entry(group).or_insert(next)
    }

    fn by_number(self) -> Vec<Group> {
        let mut groups: Vec<_> = self.0.into_iter().collect();
        groups.sort_unstable_by_key(|(_, number)| *number);
        groups.into_iter().map(|(group, _)| group).collect()
    }
}

/// Counts the objects of each kind and namespace. What is no object has no kind.
pub fn list(db: &dyn File, wanted: &Wanted) -> Result<BTreeMap<Group, Count>, Fault> {
    let mut groups = Groups::default();
    let newest = newest(&Db::open(db)?, wanted, |head, value| {
        let group = head.map(|head| (head.identity.kind, head.identity.namespace)).unwrap_or_default();
        Some((groups.number(group), value.len() as u64))
    })?;
    let mut counts = BTreeMap::<usize, Count>::new();
    for (_, (group, bytes)) in newest {
        let count = counts.entry(group).or_default();
        count.objects += 1;
        count.bytes += bytes;
    }
    let groups = groups.by_number();
    Ok(counts.into_iter().map(|(group, count)| (groups[group].clone(), count)).collect())
}

/// How the objects of two databases differ.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Differences {
    /// Only in the second one.
    pub added: Vec<Identity>,
    /// Only in the first one.
    pub removed: Vec<Identity>,
    /// In both, with another content.
    pub changed: Vec<Identity>,
}

/// The objects that people made in a database, each with a number for its content. Status is no part of that.
pub struct Contents {
    groups: Vec<Group>,
    objects: HashMap<Box<[u8]>, (usize, u64)>,
}

impl Contents {
    /// Whether no object was meant.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.objects.is_empty()
    }
}

/// Reads what [`diff`] compares.
pub fn contents(db: &dyn File, wanted: &Wanted) -> Result<Contents, Fault> {
    let mut groups = Groups::default();
    let objects = newest(&Db::open(db)?, wanted, |head, value| {
        let Identity { kind, namespace, .. } =
            head.filter(|head| wanted.name.is_some() || left_out(head, &serde_json::Map::new()).is_none())?.identity;
        Some((groups.number((kind, namespace)), fingerprint(value)))
    })?;
    Ok(Contents { objects: objects.collect(), groups: groups.by_number() })
}

/// Compares the objects of two databases. An encrypted one has changed if it was written again.
#[must_use]
pub fn diff(old: Contents, mut new: Contents) -> Differences {
    let identity = |key: &[u8], (kind, namespace): &Group| {
        let name = String::from_utf8_lossy(find::name_in(key)).into_owned();
        Identity { kind: kind.clone(), namespace: namespace.clone(), name }
    };
    let mut differences = Differences::default();
    for (key, (group, print)) in old.objects {
        match new.objects.remove(&key) {
            None => differences.removed.push(identity(&key, &old.groups[group])),
            Some((_, now)) if now != print => differences.changed.push(identity(&key, &old.groups[group])),
            Some(_) => {}
        }
    }
    differences.added.extend(new.objects.into_iter().map(|(key, (group, _))| identity(&key, &new.groups[group])));
    for list in [&mut differences.added, &mut differences.removed, &mut differences.changed] {
        list.sort_unstable();
    }
    differences
}
