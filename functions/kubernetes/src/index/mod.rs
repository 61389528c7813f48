//! Finds the objects of one revision in a history. That is sorted by revision, not by name, so all
//! of it is read once. The index keeps only where each object stands, and its value is read again
//! when it is needed.

mod api_server;
mod build;
mod moments;
mod walk;

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use etcd_backup_contract::printable;
use etcd_backup_etcd::files::DataError;
use etcd_backup_etcd::history::{History, KeyAndValue, Place};
use indexmap::IndexMap;
use serde_json::Value;

pub(crate) use self::api_server::{ApiServer, ApiServers};
pub(crate) use self::moments::{ChangePlaces, Moments};
pub(crate) use self::walk::{Entry, RawGroup};
use crate::decoding::encryption::Keys;
use crate::decoding::etcd_keys::{self, Folder, SERVICES, VOLUMES};
use crate::decoding::head::Head;
use crate::decoding::stored::{NoObject, Stored};
use crate::kinds::identity::{Identity, Kind};
use crate::kinds::origin;
use crate::selection::exclusion::Exclusion;
use crate::selection::kind_names::Names;
use crate::selection::wanted::Wanted;

/// Why there is no index.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoIndex {
    /// The database cannot be read.
    #[error(transparent)]
    Fault(#[from] DataError),
    /// Several API servers share it, with these prefixes, and none was chosen.
    #[error("several API servers share this etcd, each with its own prefix: {}", printable::list(.0))]
    Shared(Vec<String>),
}

/// The objects that are meant, each as it was at one revision.
pub struct Index {
    moments: Arc<Moments>,
    pub(crate) wanted: Wanted,
    /// The prefix of the API server. Empty if none is known.
    pub(crate) prefix: String,
    /// There are few, so that each of a million objects needs only a number.
    pub(crate) groups: Vec<ObjectGroup>,
    pub(crate) entries: IndexMap<Box<[u8]>, Entry>,
    /// All definitions, volumes and Services, meant or not. They say what becomes of a custom
    /// object, of a claim, and of Endpoints.
    context: IndexMap<Box<[u8]>, Entry>,
    /// What the operator should know about the whole database.
    pub doubts: Vec<String>,
    /// Whether the database has any key, meant or not.
    pub has_keys: bool,
    /// The exclusions that cover none of the entries. They may be mistyped.
    pub(crate) unmatched_exclusions: BTreeSet<Exclusion>,
}

/// Objects of one kind in one folder. Keys that are no objects have no kind.
#[derive(Debug, Default)]
pub(crate) struct ObjectGroup {
    /// Of objects that cannot be read, it is the resource, without a version.
    pub(crate) kind: Kind,
    pub(crate) folder: Folder,
}

/// Reads a version again, and decrypts its value if one of the keys fits.
pub(crate) fn read_plain(
    history: &History,
    place: Place,
    keys: &Keys,
) -> Result<KeyAndValue, DataError> {
    let mut version = history.read(place)?;
    if let Cow::Owned(plain) = keys.open(&version.key, &version.value) {
        version.value = plain;
    }
    Ok(version)
}

impl Index {
    /// The revision whose objects it has, apart from those that have a moment of their own.
    #[must_use]
    pub fn revision(&self) -> i64 {
        self.moments.revision()
    }

    /// Reads the history again up to the same revision, and passes on each version of each of the
    /// API server's objects. They come in any order, and a deletion has an empty value.
    pub(crate) fn each_version(
        &self,
        mut visit: impl FnMut(Folder, &[u8]),
    ) -> Result<(), DataError> {
        self.moments.each_version(|_, version| {
            if let Some(folder) = self.folder_of(version.key) {
                let value = version.value.unwrap_or_default();
                visit(folder, &self.wanted.keys.open(version.key, value));
            }
            Ok(())
        })
    }

    /// The folder of a key, if the key is below the API server's prefix.
    fn folder_of(&self, key: &[u8]) -> Option<Folder> {
        let folder = String::from_utf8_lossy(etcd_keys::split(key).folder);
        etcd_keys::below(&self.prefix, &folder)?;
        Some(Folder::of_unknown(&folder, &self.prefix))
    }

    /// Whether the objects of this kind are meant, by any of its names.
    pub(crate) fn is_kind(&self, kind: &Kind, folder: &Folder) -> Result<bool, DataError> {
        Ok(self.wanted.kind.is_none() || self.wanted.is_kind(kind, folder, &self.names(folder)?))
    }

    /// What their definition calls the custom objects in this folder.
    pub(crate) fn names(&self, folder: &Folder) -> Result<Names, DataError> {
        let definition = self.definition(folder)?;
        Ok(definition.as_ref().map(Names::of).unwrap_or_default())
    }

    /// The definition of the custom objects in this folder.
    pub(crate) fn definition(&self, folder: &Folder) -> Result<Option<Value>, DataError> {
        match folder.definition_key() {
            Some(key) => self.of_context(&key),
            None => Ok(None),
        }
    }

    /// The volume with this name.
    pub(crate) fn volume(&self, name: &str) -> Result<Option<Value>, DataError> {
        self.of_context(&format!("{}{VOLUMES}/{name}", self.prefix))
    }

    /// Whether the cluster made this object of a kind that people make too, and nobody has added to
    /// it.
    pub(crate) fn is_automatic(&self, kind: &Kind, object: &Value) -> Result<bool, DataError> {
        let mut service = None;
        if let Some(name) = origin::service_of(kind, object) {
            let namespace = object["metadata"]["namespace"].as_str().unwrap_or_default();
            service = self.of_context(&format!("{}{SERVICES}/{namespace}/{name}", self.prefix))?;
        }
        Ok(origin::is_automatic(kind, object, service.as_ref()))
    }

    fn of_context(&self, key: &str) -> Result<Option<Value>, DataError> {
        let Some(entry) = self.context.get(key.as_bytes()) else {
            return Ok(None);
        };
        Ok(self.stored(entry)?.ok().map(|stored| stored.object))
    }

    /// The object of an entry. The outer error is about the database, the inner one about this
    /// value.
    pub(crate) fn stored(&self, entry: &Entry) -> Result<Result<Stored, NoObject>, DataError> {
        Ok(Stored::read(&self.value(entry)?))
    }

    /// The object before a change, and after it.
    pub(crate) fn around(
        &self,
        change: ChangePlaces,
    ) -> Result<Result<[Value; 2], NoObject>, DataError> {
        let history = self.moments.history_from(change.start_of_history)?;
        let before = read_plain(history, change.before, &self.wanted.keys)?.value;
        let after = read_plain(history, change.after, &self.wanted.keys)?.value;
        Ok(match (Stored::read(&before), Stored::read(&after)) {
            (Ok(before), Ok(after)) => Ok([before.object, after.object]),
            (Err(why), _) | (_, Err(why)) => Err(why),
        })
    }

    /// The value of an entry, decrypted if one of the keys fits.
    pub(crate) fn value(&self, entry: &Entry) -> Result<Vec<u8>, DataError> {
        let history = self.moments.history(entry.history);
        Ok(read_plain(history, entry.place, &self.wanted.keys)?.value)
    }

    pub(crate) fn group(&self, entry: &Entry) -> &ObjectGroup {
        &self.groups[entry.group as usize]
    }

    /// The entries that are objects and are not excluded, with their keys.
    pub(crate) fn objects(&self) -> impl Iterator<Item = (&[u8], &Entry)> {
        self.objects_with_excluded()
            .filter(|(_, entry)| !entry.is_excluded())
    }

    /// The entries that are objects, with their keys.
    pub(crate) fn objects_with_excluded(&self) -> impl Iterator<Item = (&[u8], &Entry)> {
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

impl ObjectGroup {
    pub(crate) fn is_of_objects(&self) -> bool {
        !self.kind.kind.is_empty()
    }

    /// The object with this key.
    pub(crate) fn identity(&self, key: &[u8]) -> Identity {
        let name = String::from_utf8_lossy(etcd_keys::split(key).name).into_owned();
        Identity {
            kind: self.kind.clone(),
            namespace: self.folder.namespace.clone(),
            name,
        }
    }
}
