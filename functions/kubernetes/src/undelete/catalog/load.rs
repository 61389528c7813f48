//! Fills the catalog. A database may have a million objects, so a namespace is loaded only when
//! something in it may have to come back.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use etcd_backup_etcd::files::Fault;

use super::{Catalog, ObjectId, SnapshotObject};
use crate::decoding::etcd_keys::Folder;
use crate::decoding::head::owner_uids;
use crate::decoding::metadata::Metadata;
use crate::index::{Entry, Index, NoIndex};
use crate::kinds::identity::Identity;

/// Which pass through the database it is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    /// It also loads the cluster-wide objects, and may find more that are requested.
    First,
    Later,
}

impl Catalog {
    /// The objects of the index are the requested ones. With a namespace, the cluster-wide objects
    /// of its Helm releases are requested too.
    pub(crate) fn load(mut index: Index) -> Result<Self, NoIndex> {
        let entries = mem::take(&mut index.entries);
        let mut catalog = Self {
            index,
            objects: Vec::new(),
            by_key: BTreeMap::new(),
            by_uid: BTreeMap::new(),
            by_owner_or_definition: BTreeMap::new(),
            by_namespace: BTreeMap::new(),
            unreadable_by_namespace: BTreeMap::new(),
            requested: BTreeSet::new(),
        };
        for (key, entry) in entries {
            let group = catalog.index.group(&entry);
            if group.is_of_objects() {
                let metadata = catalog.read_metadata(&entry)?;
                let id = catalog.add(
                    &key,
                    entry,
                    group.identity(&key),
                    group.folder.clone(),
                    &metadata,
                );
                catalog.requested.insert(id);
            }
        }
        catalog.load_namespaces(catalog.requested_namespaces(), Pass::First)?;
        Ok(catalog)
    }

    /// Those of the requested objects, and those that the person has named.
    fn requested_namespaces(&self) -> BTreeSet<String> {
        let mut namespaces = BTreeSet::new();
        for id in &self.requested {
            namespaces.extend(self[*id].folder.namespace.clone());
        }
        let wanted = &self.index.wanted;
        namespaces.extend(wanted.namespace.clone());
        if let Some(release) = &wanted.release {
            namespaces.extend(release.namespace.clone());
        }
        namespaces
    }

    /// Loads the namespaces that these objects are, or in which they own or define something. Only
    /// cluster-wide objects can reach beyond their own namespace.
    pub(crate) fn load_namespaces_reached_by(&mut self, ids: &[ObjectId]) -> Result<(), NoIndex> {
        let mut namespaces = BTreeSet::new();
        let mut owners_and_definitions = BTreeSet::new();
        for id in ids {
            let object = &self[*id];
            if object.identity.namespace.is_some() || object.is("persistentvolumes") {
                continue;
            }
            if object.is("namespaces") {
                namespaces.insert(object.identity.name.clone());
                continue;
            }
            owners_and_definitions.insert(object.uid.clone());
            if object.is("customresourcedefinitions") {
                owners_and_definitions.insert(object.identity.name.clone());
            }
        }
        // This reads the whole database once more.
        if !owners_and_definitions.is_empty() {
            self.index.each_version(|folder, value| {
                let mut above = folder
                    .definition_name()
                    .into_iter()
                    .chain(owner_uids(value));
                if let Some(namespace) = folder.namespace
                    && above.any(|name| owners_and_definitions.contains(&name))
                {
                    namespaces.insert(namespace);
                }
            })?;
        }
        self.load_namespaces(namespaces, Pass::Later)
    }

    /// Adds all objects of those of these namespaces that are not loaded yet.
    fn load_namespaces(
        &mut self,
        mut namespaces: BTreeSet<String>,
        pass: Pass,
    ) -> Result<(), NoIndex> {
        namespaces.retain(|name| !self.by_namespace.contains_key(name));
        if namespaces.is_empty() && pass == Pass::Later {
            return Ok(());
        }
        let found = self.index.of_folders(|folder| match &folder.namespace {
            Some(namespace) => namespaces.contains(namespace),
            None => pass == Pass::First,
        })?;
        for namespace in namespaces {
            self.by_namespace.insert(namespace, Vec::new());
        }
        for (key, entry) in found.objects() {
            let group = found.group(entry);
            let id = if let Some(known) = self.by_key.get(key) {
                *known
            } else {
                let metadata = self.read_metadata(entry)?;
                let id = self.add(
                    key,
                    *entry,
                    group.identity(key),
                    group.folder.clone(),
                    &metadata,
                );
                if pass == Pass::First && self.is_requested_too(id, &metadata)? {
                    self.requested.insert(id);
                }
                id
            };
            if let Some(namespace) = &group.folder.namespace
                && let Some(contents) = self.by_namespace.get_mut(namespace)
            {
                contents.push(id);
            }
        }
        Ok(())
    }

    /// They are empty if the object cannot be read.
    fn read_metadata(&self, entry: &Entry) -> Result<Metadata, Fault> {
        Ok(Metadata::read(&self.index.value(entry)?).unwrap_or_default())
    }

    fn add(
        &mut self,
        key: &[u8],
        entry: Entry,
        identity: Identity,
        folder: Folder,
        metadata: &Metadata,
    ) -> ObjectId {
        let id = ObjectId(self.objects.len());
        let object = SnapshotObject {
            entry,
            identity,
            folder,
            uid: metadata.uid.clone(),
            owners: metadata.owner_references.clone(),
            is_leaving: entry.is_leaving,
            is_unfinished: metadata.unfinished().is_some(),
            defined_resources: OnceCell::new(),
        };
        self.by_key.insert(key.into(), id);
        let owners = object.owners.iter().map(|owner| owner.uid.clone());
        for above in owners.chain(object.folder.definition_name()) {
            self.by_owner_or_definition
                .entry(above)
                .or_default()
                .push(id);
        }
        if !object.uid.is_empty() {
            self.by_uid.insert(object.uid.clone(), id);
        } else if let Some(namespace) = &object.identity.namespace
            && (object.is("secrets") || object.is("persistentvolumeclaims"))
            && !object.is_helm_record()
        {
            self.unreadable_by_namespace
                .entry(namespace.clone())
                .or_default()
                .push(id);
        }
        self.objects.push(object);
        id
    }

    /// Whether it is a cluster-wide object of the namespace's releases, or one whose labels might
    /// fit if they could be read.
    fn is_requested_too(&self, id: ObjectId, metadata: &Metadata) -> Result<bool, Fault> {
        let SnapshotObject {
            identity,
            folder,
            uid,
            ..
        } = &self[id];
        let wanted = &self.index.wanted;
        let may_fit = if identity.namespace.is_some() {
            uid.is_empty() && wanted.needs_metadata()
        } else {
            let installed_in = metadata.release(None).and_then(|release| release.namespace);
            installed_in.is_some()
                && installed_in == wanted.namespace
                && wanted.fits(identity, metadata)
        };
        let has_wanted_name = wanted
            .name
            .as_ref()
            .is_none_or(|name| *name == identity.name);
        Ok(may_fit && has_wanted_name && self.index.is_kind(&identity.kind, folder)?)
    }
}
