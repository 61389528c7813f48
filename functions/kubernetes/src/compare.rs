//! Counts the objects of a database, and compares those of two.

use std::collections::{BTreeMap, HashMap};

use etcd_backup_core::contract::objects::{Counted, Differences, Named};
use etcd_backup_core::contract::warning::Warning;

use super::head::fingerprint;
use super::index::{Group, Index};
use super::notes::nothing;
use super::object::{Identity, Kind, Stored};
use super::origin::{is_automatic, left_out};
use super::rules::Rule;
use etcd_backup_etcd::files::Fault;

/// The objects that people made in a database, each with a number for its content. Status is no
/// part of that.
pub struct Contents {
    groups: Vec<Group>,
    /// By their keys without the prefix, which a cluster may have changed.
    objects: HashMap<Box<[u8]>, Content>,
}

struct Content {
    group: u32,
    fingerprint: u64,
    /// Whether the cluster made it itself. It counts only if the other database has one that a
    /// person has changed.
    is_automatic: bool,
}

impl Index {
    /// Counts the objects of each kind and namespace. What is no object has no kind.
    #[must_use]
    pub fn counts(&self) -> Vec<Counted> {
        let mut counts = BTreeMap::<(&Kind, &Option<String>), (u64, u64)>::new();
        for entry in self.entries.values() {
            let group = self.group(entry);
            let (count, bytes) = counts
                .entry((&group.kind, &group.folder.namespace))
                .or_default();
            *count += 1;
            *bytes += u64::from(entry.bytes);
        }
        let row = |((kind, namespace), (count, bytes)): ((&Kind, &Option<String>), _)| {
            let Kind { api_version, kind } = kind.clone();
            Counted {
                api_version,
                kind,
                namespace: namespace.clone(),
                count,
                bytes,
            }
        };
        counts.into_iter().map(row).collect()
    }

    /// Reads what [`diff`] compares.
    pub fn contents(self) -> Result<Contents, Fault> {
        let is_named = self.wanted.name.is_some();
        let mut objects = HashMap::new();
        for (key, entry) in self
            .objects()
            .filter(|(key, entry)| is_named || left_out(&self.head(key, entry)).is_none())
        {
            let key = key.strip_prefix(self.prefix.as_bytes()).unwrap_or(key);
            let (kind, value) = (&self.group(entry).kind, self.value(entry)?);
            let is_automatic = !is_named
                && kind.is(Rule::PartlyOfCluster)
                && Stored::read(&value).is_ok_and(|stored| is_automatic(kind, &stored.object));
            objects.insert(
                key.into(),
                Content {
                    group: entry.group,
                    fingerprint: fingerprint(&value),
                    is_automatic,
                },
            );
        }
        Ok(Contents {
            groups: self.groups,
            objects,
        })
    }
}

/// Compares the objects of two databases. An encrypted one has changed if it was written again.
#[must_use]
pub fn diff(old: Contents, mut new: Contents, mut warnings: Vec<Warning>) -> Differences {
    warnings.extend((old.objects.is_empty() && new.objects.is_empty()).then(nothing));
    let (mut removed, mut changed) = (Vec::new(), Vec::new());
    for (key, then) in old.objects {
        let identity = || old.groups[then.group as usize].identity(&key);
        match new.objects.remove(&key) {
            now if then.is_automatic && now.as_ref().is_none_or(|now| now.is_automatic) => {}
            None => removed.push(identity()),
            Some(now) => changed.extend((now.fingerprint != then.fingerprint).then(identity)),
        }
    }
    let added = new.objects.into_iter().filter(|(_, now)| !now.is_automatic);
    let added = added
        .map(|(key, now)| new.groups[now.group as usize].identity(&key))
        .collect();
    let named = |mut objects: Vec<Identity>| {
        objects.sort_unstable();
        objects.into_iter().map(Named::from).collect()
    };
    Differences {
        added: named(added),
        removed: named(removed),
        changed: named(changed),
        warnings,
    }
}

impl From<Identity> for Named {
    fn from(
        Identity {
            kind,
            namespace,
            name,
        }: Identity,
    ) -> Self {
        Self {
            api_version: kind.api_version,
            kind: kind.kind,
            namespace,
            name,
        }
    }
}
