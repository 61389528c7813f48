//! Finds objects in a database. It is sorted by revision, not by name, so every page is read once.
//! The index keeps only where each object stands, and its value is read again when it is needed.

use std::collections::btree_map::Entry::{Occupied, Vacant};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use etcd_backup_core::model::ec2::printable;
use indexmap::IndexMap;
use serde::Deserialize;
use serde_json::Value;

use super::head::Head;
use super::keys::{self, DEFINITIONS, Folder, VOLUMES};
use super::metadata::Metadata;
use super::object::{Identity, Kind, NoObject, Stored};
use super::walk::{Entry, Seen, Walk, checksum, key_and_value};
use super::wanted::{Names, Wanted};
use etcd_backup_etcd::Unreadable;
use etcd_backup_etcd::bbolt::{Bucket, Db};
use etcd_backup_etcd::files::Fault;
use etcd_backup_etcd::files::File;

/// Why there is no index.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoIndex {
    /// The database cannot be read.
    #[error(transparent)]
    Fault(#[from] Fault),
    /// Several API servers share it, with these prefixes, and none was chosen.
    #[error("several API servers keep their objects in this etcd, each under its prefix: {}", printable::list(.0))]
    Shared(Vec<String>),
}

/// The objects of a database that are meant, each in its newest version.
pub struct Index {
    file: Arc<dyn File>,
    bucket: Bucket,
    pub(crate) wanted: Wanted,
    /// The prefix of the API server. Empty if none is known.
    pub(crate) prefix: String,
    /// There are few, so that each of a million objects needs only a number.
    pub(crate) groups: Vec<Group>,
    pub(crate) entries: IndexMap<Box<[u8]>, Entry>,
    /// All definitions and volumes, meant or not. They say what becomes of a custom object, and of
    /// a claim.
    context: IndexMap<Box<[u8]>, Entry>,
    /// What the operator should know about the whole database.
    pub doubts: Vec<String>,
    /// Whether the database has any key, meant or not.
    pub has_keys: bool,
}

/// Objects of one kind in one folder. Keys that are no objects have no kind.
#[derive(Debug, Default)]
pub(crate) struct Group {
    /// Of objects that cannot be read, it is the resource, without a version.
    pub(crate) kind: Kind,
    pub(crate) folder: Folder,
}

fn is_context(key: &[u8]) -> bool {
    [DEFINITIONS, VOLUMES]
        .iter()
        .any(|end| keys::split(key).0.ends_with(end.as_bytes()))
}

fn changed() -> Fault {
    let why = "the database changed while it was read, as that of a running etcd does. Read a \
               file of `etcdctl snapshot save` instead";
    Unreadable::for_now(why).into()
}

impl Index {
    /// Reads a database.
    pub fn of(file: Box<dyn File>, wanted: &Wanted) -> Result<Self, NoIndex> {
        Self::of_keys(file.into(), wanted, &|key| wanted.may_be(key))
    }

    /// Reads the database again, for all objects in some folders.
    pub(crate) fn among(&self, is_kept: impl Fn(&Folder) -> bool) -> Result<Self, NoIndex> {
        let prefix = Some(self.prefix.clone()).filter(|prefix| !prefix.is_empty());
        let all = Wanted {
            prefix,
            keys: self.wanted.keys.clone(),
            ..Wanted::default()
        };
        Self::of_keys(Arc::clone(&self.file), &all, &|key| {
            self.folder_of(key).is_some_and(|folder| is_kept(&folder))
        })
    }

    /// Reads the database again, and passes on each version of each of the API server's objects.
    pub(crate) fn each_version(&self, mut visit: impl FnMut(Folder, &[u8])) -> Result<(), Fault> {
        Db::open(self.file.as_ref())?.each(&self.bucket, |_, pair, _| {
            let (key, value) = key_and_value(pair)?;
            if let Some(folder) = self.folder_of(key) {
                visit(folder, &self.wanted.keys.open(key, value));
            }
            Ok(())
        })
    }

    fn folder_of(&self, key: &[u8]) -> Option<Folder> {
        let folder = String::from_utf8_lossy(keys::split(key).0);
        keys::below(&self.prefix, &folder).map(|_| Folder::of_unknown(&folder, &self.prefix))
    }

    fn of_keys(
        file: Arc<dyn File>,
        wanted: &Wanted,
        may_be: &dyn Fn(&[u8]) -> bool,
    ) -> Result<Self, NoIndex> {
        let (db, mut walk) = (Db::open(file.as_ref())?, Walk::default());
        let is_kept = |key: &[u8]| may_be(key) || is_context(key);
        let bucket = db.bucket("key").and_then(|bucket| {
            let other = || {
                Fault::Unsupported(
                    "it is a database of bbolt, but not of etcd: it has no bucket `key`".into(),
                )
            };
            let bucket = bucket.ok_or_else(other)?;
            db.each(&bucket, |at, pair, offset| {
                walk.visit(is_kept, &wanted.keys, at, pair, offset)
            })
            .map(|()| bucket)
        });
        let bucket = if db.has_changed() {
            Err(changed())
        } else {
            bucket
        }?;
        let weakness = db
            .weakness
            .map(|why| format!("{why}, so the last transaction of the database may be missing"));
        let Walk {
            entries,
            groups,
            prefixes,
            has_keys,
            ..
        } = walk;
        let (prefixes, chosen) = (prefixes.all(), wanted.prefix.as_deref().map(keys::prefix));
        let named: Vec<String> = prefixes
            .iter()
            .map(|prefix| format!("/{}", prefix.trim_start_matches('/')))
            .collect();
        if chosen.is_none() && prefixes.len() > 1 {
            return Err(NoIndex::Shared(named));
        }
        let absent = chosen
            .as_deref()
            .filter(|chosen| !prefixes.is_empty() && !prefixes.contains(chosen))
            .map(|chosen| {
                format!(
                    "no API server has the prefix `{}` here, only: {}",
                    printable::value(chosen),
                    printable::list(&named)
                )
            });
        let doubts = weakness.into_iter().chain(absent).collect();
        let groups = groups
            .into_iter()
            .map(|seen| Group::of(seen, &prefixes))
            .collect();
        let prefix = chosen
            .as_deref()
            .or(prefixes.first().copied())
            .unwrap_or_default()
            .to_owned();
        let context = entries
            .iter()
            .filter(|(key, entry)| is_context(key) && !entry.is_deleted);
        let context = context.map(|(key, entry)| (key.clone(), *entry)).collect();
        let wanted = wanted.clone();
        let mut index = Self {
            file,
            bucket,
            wanted,
            prefix,
            groups,
            entries,
            context,
            doubts,
            has_keys,
        };
        index.keep_meant(&prefixes, chosen.as_deref())?;
        if index.wanted.needs_metadata() {
            index.keep_fitting()?;
        }
        Ok(index)
    }

    /// The walk has kept more, because the prefixes and the definitions were not known until its
    /// end.
    fn keep_meant(&mut self, prefixes: &BTreeSet<&str>, chosen: Option<&str>) -> Result<(), Fault> {
        // A kind has a group in each namespace, and its definition may be large.
        let mut known = BTreeMap::new();
        let mut meant = Vec::new();
        for Group { kind, folder } in &self.groups {
            meant.push(
                match known.entry((kind, &folder.prefix, &folder.group, &folder.resource)) {
                    _ if kind.kind.is_empty() => self.wanted.is_everything(),
                    Occupied(is_meant) => *is_meant.get(),
                    Vacant(place) => *place.insert(self.is_kind(kind, folder)?),
                },
            );
        }
        let is_chosen = |key: &[u8]| {
            chosen.is_none_or(|chosen| {
                let key = String::from_utf8_lossy(key);
                keys::below(chosen, &key).is_some()
                    && keys::owner(prefixes, &key).is_none_or(|own| own.len() <= chosen.len())
            })
        };
        let (wanted, groups) = (&self.wanted, &self.groups);
        self.entries.retain(|key, entry| {
            let group = entry.group as usize;
            let is_there = !entry.is_deleted && meant[group] && is_chosen(key);
            is_there && wanted.may_be(key) && wanted.is_in_namespace(&groups[group].folder, key)
        });
        Ok(())
    }

    /// Keeps the objects whose metadata fit.
    fn keep_fitting(&mut self) -> Result<(), Fault> {
        let (mut fit, mut unread) = (Vec::new(), Vec::new());
        for (key, entry) in &self.entries {
            let (metadata, object) = (
                Metadata::read(&self.value(entry)?),
                self.group(entry).identity(key),
            );
            unread.extend(metadata.is_none().then(|| object.to_string()));
            fit.push(metadata.is_some_and(|metadata| self.wanted.fits(&object, &metadata)));
        }
        if !unread.is_empty() {
            let which = printable::list(&unread);
            self.doubts.push(format!(
                "the labels of these cannot be read. If they are encrypted, --encryption-config \
                 takes the keys: {which}"
            ));
        }
        let mut fit = fit.into_iter();
        self.entries.retain(|_, _| fit.next() == Some(true));
        Ok(())
    }

    /// Whether the objects of this kind are meant, by any of its names.
    pub(crate) fn is_kind(&self, kind: &Kind, folder: &Folder) -> Result<bool, Fault> {
        Ok(self.wanted.kind.is_none() || self.wanted.is_kind(kind, folder, &self.names(folder)?))
    }

    /// What their definition calls the custom objects in this folder.
    pub(crate) fn names(&self, folder: &Folder) -> Result<Names, Fault> {
        Ok(self
            .definition(folder)?
            .and_then(|it| Names::deserialize(&it["spec"]["names"]).ok())
            .unwrap_or_default())
    }

    /// The definition of the custom objects in this folder.
    pub(crate) fn definition(&self, folder: &Folder) -> Result<Option<Value>, Fault> {
        folder
            .definition()
            .map_or(Ok(None), |key| self.of_context(&key))
    }

    /// The volume with this name.
    pub(crate) fn volume(&self, name: &str) -> Result<Option<Value>, Fault> {
        self.of_context(&format!("{}{VOLUMES}/{name}", self.prefix))
    }

    fn of_context(&self, key: &str) -> Result<Option<Value>, Fault> {
        let Some(entry) = self.context.get(key.as_bytes()) else {
            return Ok(None);
        };
        Ok(self.stored(entry)?.ok().map(|stored| stored.object))
    }

    pub(crate) fn stored(&self, entry: &Entry) -> Result<Result<Stored, NoObject>, Fault> {
        Ok(Stored::read(&self.value(entry)?))
    }

    /// Reads a value again.
    pub(crate) fn value(&self, entry: &Entry) -> Result<Vec<u8>, Fault> {
        let mut pair = vec![0; entry.length as usize];
        self.bucket
            .read_at(self.file.as_ref(), entry.offset, &mut pair)?;
        if checksum(&pair) != entry.checksum {
            return Err(changed());
        }
        let (key, value) = key_and_value(&pair)?;
        Ok(self.wanted.keys.open(key, value).into_owned())
    }

    pub(crate) fn group(&self, entry: &Entry) -> &Group {
        &self.groups[entry.group as usize]
    }

    /// The entries that are objects, with their keys.
    pub(crate) fn objects(&self) -> impl Iterator<Item = (&[u8], &Entry)> {
        self.entries
            .iter()
            .map(|(key, entry)| (&**key, entry))
            .filter(|(_, entry)| self.group(entry).is_of_objects())
    }

    pub(crate) fn head(&self, key: &[u8], entry: &Entry) -> Head {
        Head {
            identity: self.group(entry).identity(key),
            is_owned: entry.is_owned,
            is_leaving: entry.is_leaving,
        }
    }

    /// The objects, without their contents, in the order of their keys.
    #[must_use]
    pub fn heads(&self) -> Vec<Head> {
        let mut objects: Vec<_> = self.objects().collect();
        objects.sort_unstable_by_key(|(key, _)| *key);
        objects
            .into_iter()
            .map(|(key, entry)| self.head(key, entry))
            .collect()
    }

    /// Whether a search can end here. What is being deleted is not what people look for.
    #[must_use]
    pub fn has_one(&self) -> bool {
        self.objects().any(|(_, entry)| !entry.is_leaving)
    }
}

impl Group {
    fn of(seen: Seen, prefixes: &BTreeSet<&str>) -> Self {
        match seen {
            None => Self::default(),
            Some((folder, Some((kind, namespace)))) => Self {
                folder: Folder::of_known(&folder, &kind, namespace.as_deref()),
                kind,
            },
            Some((folder, None)) => {
                let folder = keys::of_unreadable(prefixes, &folder);
                Self {
                    kind: Kind {
                        api_version: String::new(),
                        kind: folder.resource.clone(),
                    },
                    folder,
                }
            }
        }
    }

    pub(crate) fn is_of_objects(&self) -> bool {
        !self.kind.kind.is_empty()
    }

    /// The object with this key.
    pub(crate) fn identity(&self, key: &[u8]) -> Identity {
        let name = String::from_utf8_lossy(keys::split(key).1).into_owned();
        Identity {
            kind: self.kind.clone(),
            namespace: self.folder.namespace.clone(),
            name,
        }
    }
}
