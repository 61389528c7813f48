//! The objects of a snapshot that may matter, and how they belong together: those that are
//! requested, the others in their namespaces, and the cluster-wide ones. Their contents stay in the
//! file.

mod load;
mod releases;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops;

use etcd_backup_contract::objects::Moment;
use etcd_backup_etcd::files::DataError;
use serde_json::Value;

use super::api::Resource;
use crate::decoding::etcd_keys::{DEFINITIONS, Folder, VOLUMES};
use crate::decoding::id::Id;
use crate::decoding::metadata::{Metadata, Owner, Release};
use crate::decoding::stored::{NoObject, Stored};
use crate::index::{ChangePlaces, Entry, Index};
use crate::json::items;
pub(crate) use crate::kinds::helm::RecordName;
use crate::kinds::identity::{Identity, Kind, is_built_in_group};
use crate::kinds::references::Reference;
use crate::manifest::definition;
use crate::manifest::edit::ChangedField;
use crate::selection::kind_names::is_called;
use crate::timeline::{AffectedObject, LaterChange, TakenBack, TakenChanges};

/// So many levels of dependents below the first are searched for Secrets and claims.
const MOST_LEVELS_BELOW: usize = 4;

/// The number of an object in the catalog.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ObjectId(usize);

pub(crate) struct Catalog {
    index: Index,
    objects: Vec<SnapshotObject>,
    by_key: BTreeMap<Box<[u8]>, ObjectId>,
    by_uid: BTreeMap<String, ObjectId>,
    /// By the uid of each of their owners, and by the name of their definition.
    by_owner_or_definition: BTreeMap<String, Vec<ObjectId>>,
    /// It has only the namespaces of which all objects are loaded.
    by_namespace: BTreeMap<String, Vec<ObjectId>>,
    /// The Secrets and claims that cannot be read, without the records of Helm.
    unreadable_by_namespace: BTreeMap<String, Vec<ObjectId>>,
    /// The objects of Helm's releases that are not in the release's own namespace, by that
    /// namespace.
    by_release_namespace: BTreeMap<String, Vec<ObjectId>>,
    /// The namespaces for whose releases all such objects are loaded.
    namespaces_with_whole_releases: BTreeSet<String>,
    /// For each `VolumeSnapshotContent`, the copy that may have to stand in for it.
    copies: BTreeMap<ObjectId, ObjectId>,
    /// The objects that the person has asked for, also those that she has excluded.
    pub(crate) requested: BTreeSet<ObjectId>,
    /// `None` if all objects are read at one moment.
    pub(crate) taken_back: Option<TakenBack>,
}

/// An object of the snapshot, without its contents.
#[derive(Clone)]
pub(crate) struct SnapshotObject {
    key: Id,
    entry: Entry,
    pub(crate) identity: Identity,
    pub(crate) folder: Folder,
    /// Empty if it cannot be read.
    pub(crate) uid: String,
    pub(crate) owners: Vec<Owner>,
    /// The release of Helm to which it belongs.
    pub(crate) release: Option<Release>,
    /// Whether it is being deleted in a way that leaves its dependents alone.
    pub(crate) orphans_dependents: bool,
    /// Whether it is no object of the snapshot, but has the contents of one under another name.
    pub(crate) is_copy: bool,
    /// Whether the snapshot was taken while `undelete` worked on it.
    pub(crate) is_unfinished: bool,
    /// Only of a definition: see [`Catalog::defined_resources`].
    defined_resources: OnceCell<Vec<Resource>>,
}

impl SnapshotObject {
    /// Whether it is of this resource of Kubernetes. Its key says that also if it is encrypted.
    pub(crate) fn is(&self, resource: &str) -> bool {
        self.folder.resource == resource
            && self.folder.group.as_deref().is_none_or(is_built_in_group)
    }

    /// Whether the snapshot was taken while it was being deleted.
    pub(crate) fn is_leaving(&self) -> bool {
        self.entry.is_leaving
    }

    /// The revision that wrote this version.
    pub(crate) fn revision(&self) -> i64 {
        self.entry.revision()
    }

    /// Whether one of the person's exclusions covers it.
    pub(crate) fn is_excluded(&self) -> bool {
        self.entry.is_excluded()
    }

    /// Whether its owner would make another one, with another password or an empty disk.
    pub(crate) fn is_secret_or_claim(&self) -> bool {
        self.is("secrets") || self.is("persistentvolumeclaims")
    }

    /// Which revision of which release it records, if it is one of Helm's records.
    pub(crate) fn helm_record(&self) -> Option<RecordName<'_>> {
        if !self.is("secrets") && !self.is("configmaps") {
            return None;
        }
        RecordName::parse(&self.identity.name)
    }
}

impl ops::Index<ObjectId> for Catalog {
    type Output = SnapshotObject;

    fn index(&self, ObjectId(number): ObjectId) -> &SnapshotObject {
        &self.objects[number]
    }
}

impl Catalog {
    /// Whether somebody has asked for this very object.
    pub(crate) fn is_requested_by_name(&self, id: ObjectId) -> bool {
        self.index.wanted.name.is_some() && self.requested.contains(&id)
    }

    /// Whether somebody has asked for this object, or for its kind.
    pub(crate) fn is_requested_by_name_or_kind(&self, id: ObjectId) -> bool {
        let wanted = &self.index.wanted;
        (wanted.name.is_some() || wanted.kind.is_some()) && self.requested.contains(&id)
    }

    /// What has happened to it in the period that is taken back.
    pub(crate) fn affected(&self, id: ObjectId) -> Option<&AffectedObject> {
        self.taken_back.as_ref()?.objects.get(&self[id].key)
    }

    /// What the period does with its changes, if it has any.
    pub(crate) fn changes(&self, id: ObjectId) -> Option<&TakenChanges> {
        self.taken_back.as_ref()?.changes.get(&self[id].key)
    }

    /// An object before one of those changes, and after it.
    pub(crate) fn around(
        &self,
        change: ChangePlaces,
    ) -> Result<Result<[Value; 2], NoObject>, DataError> {
        self.index.around(change)
    }

    /// The object in the cluster differs in these fields.
    pub(crate) fn later_change(&self, id: ObjectId, fields: Vec<ChangedField>) -> LaterChange {
        LaterChange {
            key: self[id].key,
            object: self[id].identity.clone(),
            fields,
        }
    }

    /// If a period is taken back: the moment at which this object is read.
    pub(crate) fn own_moment(&self, id: ObjectId) -> Option<Moment> {
        let end = Moment {
            revision: self.revision(),
            as_of: self.taken_back.as_ref()?.end_time,
        };
        Some(self.affected(id).map_or(end, |affected| affected.moment))
    }

    /// The words of `--kind` that no requested object answers to.
    pub(crate) fn unmatched_kinds(&self) -> Result<Vec<String>, DataError> {
        let mut folder_by_kind = BTreeMap::new();
        for id in &self.requested {
            let object = &self[*id];
            folder_by_kind.insert(&object.identity.kind, &object.folder);
        }
        let mut words: Vec<&str> = self.index.wanted.words_for_kinds().collect();
        for (kind, folder) in folder_by_kind {
            let names = self.index.names(folder)?;
            words.retain(|word| !is_called(kind, folder, &names, word));
        }
        Ok(words.into_iter().map(str::to_owned).collect())
    }

    /// The revision of etcd at which the objects are read.
    pub(crate) fn revision(&self) -> i64 {
        self.index.revision()
    }

    /// The exclusions that cover no object that is loaded.
    pub(crate) fn unmatched_exclusions(&self) -> Vec<String> {
        let unmatched = &self.index.unmatched_exclusions;
        unmatched.iter().map(ToString::to_string).collect()
    }

    /// Whether the cluster made this object of a kind that people make too.
    pub(crate) fn is_automatic(&self, kind: &Kind, object: &Value) -> Result<bool, DataError> {
        self.index.is_automatic(kind, object)
    }

    /// They are empty if the object cannot be read.
    pub(crate) fn metadata(&self, id: ObjectId) -> Result<Metadata, DataError> {
        self.read_metadata(&self[id].entry)
    }

    /// Reads the object from the file. The inner error says why its value gives no object.
    pub(crate) fn read(&self, id: ObjectId) -> Result<Result<Stored, NoObject>, DataError> {
        self.index.stored(&self[id].entry)
    }

    /// The object, or `null` if it cannot be read.
    pub(crate) fn read_or_null(&self, id: ObjectId) -> Result<Value, DataError> {
        Ok(match self.read(id)? {
            Ok(stored) => stored.object,
            Err(_) => Value::Null,
        })
    }

    /// The resources that this definition will serve. It may be large, and have many objects, so it
    /// is read once.
    pub(crate) fn defined_resources(&self, id: ObjectId) -> Result<&[Resource], DataError> {
        let cache = &self[id].defined_resources;
        if let Some(known) = cache.get() {
            return Ok(known);
        }
        let definition = self.read_or_null(id)?;
        Ok(cache.get_or_init(|| served_resources(&definition)))
    }

    /// The object with this key in etcd, if it is loaded.
    pub(crate) fn with_key(&self, key: &[u8]) -> Option<ObjectId> {
        self.by_key.get(key).copied()
    }

    /// Whether it is one of the namespaces that the person has named.
    pub(crate) fn is_named_namespace(&self, id: ObjectId) -> bool {
        self[id].is("namespaces")
            && self
                .index
                .wanted
                .namespaces
                .contains(&self[id].identity.name)
    }

    fn find(&self, folder: &str, name: &str) -> Option<ObjectId> {
        let key = format!("{}{folder}/{name}", self.index.prefix);
        self.with_key(key.as_bytes())
    }

    pub(crate) fn namespace(&self, name: &str) -> Option<ObjectId> {
        self.find("/namespaces", name)
    }

    pub(crate) fn volume(&self, name: &str) -> Option<ObjectId> {
        self.find(VOLUMES, name)
    }

    pub(crate) fn snapshot_content(&self, name: &str) -> Option<ObjectId> {
        self.find("/snapshot.storage.k8s.io/volumesnapshotcontents", name)
    }

    /// The copy of a `VolumeSnapshotContent`.
    pub(crate) fn copy_of(&self, content: ObjectId) -> Option<ObjectId> {
        self.copies.get(&content).copied()
    }

    /// The object of this name, with the same built-in resource and namespace as the other one.
    pub(crate) fn beside(&self, other: ObjectId, name: &str) -> Option<ObjectId> {
        let folder = &self[other].folder;
        let namespace = folder.namespace.as_ref()?;
        self.find(&format!("/{}/{namespace}", folder.resource), name)
    }

    /// The object that another one names. Its folder has either namespaces, or objects.
    pub(crate) fn referenced(&self, by: ObjectId, reference: &Reference) -> Option<ObjectId> {
        let Reference {
            folder,
            namespace,
            name,
        } = reference;
        let namespace = namespace.as_ref().or(self[by].identity.namespace.as_ref());
        namespace
            .and_then(|namespace| self.find(&format!("{folder}/{namespace}"), name))
            .or_else(|| self.find(folder, name))
    }

    pub(crate) fn owner(&self, owner: &Owner) -> Option<ObjectId> {
        self.by_uid.get(&owner.uid).copied()
    }

    /// The owner that made the object.
    pub(crate) fn controller(&self, id: ObjectId) -> Option<ObjectId> {
        let mut owners = self[id].owners.iter();
        self.owner(owners.find(|owner| owner.is_controller())?)
    }

    /// A namespace that claims to be in a namespace is none, so no object contains itself.
    pub(crate) fn namespace_of(&self, id: ObjectId) -> Option<ObjectId> {
        let namespace = self.namespace(self[id].identity.namespace.as_ref()?)?;
        if self[namespace].identity.namespace.is_some() {
            return None;
        }
        Some(namespace)
    }

    /// The definition of a custom object. A definition has none, although its key has a group too.
    pub(crate) fn definition_of(&self, id: ObjectId) -> Option<ObjectId> {
        if self[id].is("customresourcedefinitions") {
            return None;
        }
        self.find(DEFINITIONS, &self[id].folder.definition_name()?)
    }

    /// Its namespace and its definition: it cannot exist without them.
    pub(crate) fn containers(&self, id: ObjectId) -> impl Iterator<Item = ObjectId> + use<> {
        [self.namespace_of(id), self.definition_of(id)]
            .into_iter()
            .flatten()
    }

    /// The default account, if this is a namespace.
    pub(crate) fn default_account(&self, id: ObjectId) -> Option<ObjectId> {
        if !self[id].is("namespaces") {
            return None;
        }
        let folder = format!("/serviceaccounts/{}", self[id].identity.name);
        self.find(&folder, "default")
    }

    /// What was of this definition, or in this namespace. A release of Helm counts wholly towards
    /// its namespace.
    pub(crate) fn contents(&self, id: ObjectId) -> Vec<ObjectId> {
        let object = &self[id];
        let name = &object.identity.name;
        if object.is("namespaces") {
            let elsewhere = listed(&self.by_release_namespace, name);
            [listed(&self.by_namespace, name), elsewhere].concat()
        } else if object.is("customresourcedefinitions") {
            listed(&self.by_owner_or_definition, name).to_vec()
        } else {
            Vec::new()
        }
    }

    /// What it would make anew if it did not find it. The Secrets and claims further down count
    /// too: an operator scales up a StatefulSet that still exists, and that makes its claims anew.
    pub(crate) fn dependents(&self, id: ObjectId) -> Result<Vec<ObjectId>, DataError> {
        let mut dependents = self.direct_dependents(id)?;
        let mut seen: BTreeSet<ObjectId> = dependents.iter().copied().chain([id]).collect();
        let mut level = dependents.clone();
        for _ in 0..MOST_LEVELS_BELOW {
            let mut below = Vec::new();
            // What a Pod owns goes with that Pod.
            for owner in level.into_iter().filter(|id| !self[*id].is("pods")) {
                below.extend(self.direct_dependents(owner)?);
            }
            below.retain(|id| seen.insert(*id));
            dependents.extend(below.iter().filter(|id| self[**id].is_secret_or_claim()));
            level = below;
        }
        Ok(dependents)
    }

    /// All that it owned, and the claims of a StatefulSet.
    fn direct_dependents(&self, id: ObjectId) -> Result<Vec<ObjectId>, DataError> {
        let object = &self[id];
        let mut dependents = listed(&self.by_owner_or_definition, &object.uid).to_vec();
        let Some(namespace) = &object.identity.namespace else {
            return Ok(dependents);
        };
        // Nobody knows who owned a Secret that cannot be read.
        if object.identity.kind.is_custom() {
            dependents.extend(listed(&self.unreadable_by_namespace, namespace));
        }
        if object.is("statefulsets") {
            dependents.extend(self.claims_of_stateful_set(id, namespace)?);
        }
        Ok(dependents)
    }

    /// They are called `<template>-<set>-<ordinal>`.
    fn claims_of_stateful_set(
        &self,
        id: ObjectId,
        namespace: &str,
    ) -> Result<Vec<ObjectId>, DataError> {
        let prefix = &self.index.prefix;
        let set_name = &self[id].identity.name;
        let set = self.read_or_null(id)?;
        let mut claims = Vec::new();
        for template in items(&set["spec"]["volumeClaimTemplates"]) {
            let name = template["metadata"]["name"].as_str().unwrap_or_default();
            let start = format!("{prefix}/persistentvolumeclaims/{namespace}/{name}-{set_name}-");
            // The keys are sorted, so all that begin alike follow each other.
            for (key, claim) in self.by_key.range(Box::from(start.as_bytes())..) {
                let Some(ordinal) = key.strip_prefix(start.as_bytes()) else {
                    break;
                };
                if ordinal.iter().all(u8::is_ascii_digit) {
                    claims.push(*claim);
                }
            }
        }
        Ok(claims)
    }
}

fn listed<'l>(lists: &'l BTreeMap<String, Vec<ObjectId>>, key: &str) -> &'l [ObjectId] {
    lists.get(key).map_or(&[], Vec::as_slice)
}

/// One resource for each version that a definition serves.
fn served_resources(definition: &Value) -> Vec<Resource> {
    let text = |part: &Value| part.as_str().unwrap_or_default().to_owned();
    let spec = &definition["spec"];
    let mut resources = Vec::new();
    for version in items(&spec["versions"]) {
        if version["served"] != true {
            continue;
        }
        let api_version = format!("{}/{}", text(&spec["group"]), text(&version["name"]));
        resources.push(Resource {
            has_status: definition::has_status(definition, &api_version),
            kind: Kind {
                api_version,
                kind: text(&spec["names"]["kind"]),
            },
            plural: text(&spec["names"]["plural"]),
        });
    }
    resources
}
