//! Catalogs a snapshot's relevant objects and their relationships: the requested objects, the rest
//! of their namespaces, and cluster-scoped objects. Object contents stay on disk.

mod load;
mod releases;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops;

use etcd_backup_contract::objects::Moment;
use etcd_backup_etcd::files::DataError;
use serde_json::Value;

use super::api::ServedResource;
use crate::decoding::etcd_keys::{CRDS_DIR, KeyDir, VOLUMES_DIR};
use crate::decoding::id::HashId;
use crate::decoding::metadata::{HelmRelease, ObjectMetadata, OwnerRef};
use crate::decoding::stored::{ObjectDecodeError, StoredObject};
use crate::index::{ChangeLocations, IndexEntry, ObjectIndex};
use crate::json::items;
pub(crate) use crate::kinds::helm::HelmRecordName;
use crate::kinds::identity::{ObjectIdentity, ObjectKind, is_built_in_group};
use crate::kinds::references::DependencyRef;
use crate::manifest::crd;
use crate::manifest::edit::ChangedField;
use crate::selection::kind_names::matches_kind_name;
use crate::timeline::{AffectedObject, LaterChange, ObjectRevert, RangeRevert};

/// The number of ownership levels below the direct dependents that are searched for Secrets and
/// claims.
const MAX_INDIRECT_DEPTH: usize = 4;

/// The index of an object in the catalog.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ObjectId(usize);

pub(crate) struct ObjectCatalog {
    index: ObjectIndex,
    objects: Vec<SnapshotObject>,
    by_key: BTreeMap<Box<[u8]>, ObjectId>,
    by_uid: BTreeMap<String, ObjectId>,
    /// Objects keyed by each owner's UID and by their CRD's name.
    by_owner_or_crd: BTreeMap<String, Vec<ObjectId>>,
    /// Objects by namespace, for fully loaded namespaces only.
    by_namespace: BTreeMap<String, Vec<ObjectId>>,
    /// Unreadable Secrets and claims by namespace, excluding Helm release records.
    unreadable_by_namespace: BTreeMap<String, Vec<ObjectId>>,
    /// Helm-managed objects outside their release's namespace, keyed by the release's namespace.
    by_release_namespace: BTreeMap<String, Vec<ObjectId>>,
    /// The namespaces whose Helm releases are fully loaded, including objects in other namespaces.
    loaded_release_namespaces: BTreeSet<String>,
    /// Maps each `VolumeSnapshotContent` to a renamed copy that may be restored in its place.
    copies: BTreeMap<ObjectId, ObjectId>,
    /// The objects that the user requested, including excluded ones.
    pub(crate) requested: BTreeSet<ObjectId>,
    /// The time range being reverted, or `None` if all objects are read at one point in time.
    pub(crate) range_revert: Option<RangeRevert>,
}

/// An object in the snapshot, without its contents.
#[derive(Clone)]
pub(crate) struct SnapshotObject {
    pub(crate) key: HashId,
    entry: IndexEntry,
    pub(crate) identity: ObjectIdentity,
    pub(crate) dir: KeyDir,
    /// The object's UID, or an empty string if the object is unreadable.
    pub(crate) uid: String,
    pub(crate) owners: Vec<OwnerRef>,
    /// The Helm release that the object belongs to.
    pub(crate) release: Option<HelmRelease>,
    /// Whether the object is being deleted with the `orphan` finalizer, which keeps its dependents.
    pub(crate) orphans_dependents: bool,
    /// Whether this is a renamed copy of an object, which does not itself exist in the snapshot.
    pub(crate) is_copy: bool,
    /// Whether `undelete` was still writing the object when the snapshot was taken.
    pub(crate) is_unfinished: bool,
    /// The cache for [`ObjectCatalog::defined_resources`]. Used only for CRDs.
    defined_resources: OnceCell<Vec<ServedResource>>,
}

impl SnapshotObject {
    /// Whether the object belongs to this built-in resource. Uses the etcd key, so that it works
    /// for encrypted objects.
    pub(crate) fn is_resource(&self, resource: &str) -> bool {
        self.dir.resource == resource && self.dir.group.as_deref().is_none_or(is_built_in_group)
    }

    /// Whether the object was being deleted when the snapshot was taken.
    pub(crate) fn is_terminating(&self) -> bool {
        self.entry.is_terminating
    }

    /// The revision that wrote this version.
    pub(crate) fn revision(&self) -> i64 {
        self.entry.revision()
    }

    /// Whether the object matches one of the user's exclusions.
    pub(crate) fn is_excluded(&self) -> bool {
        self.entry.is_excluded()
    }

    /// Whether the object is a Secret or claim, which its owner would recreate with a new password
    /// or an empty disk.
    pub(crate) fn is_secret_or_claim(&self) -> bool {
        self.is_resource("secrets") || self.is_resource("persistentvolumeclaims")
    }

    /// Returns the release name and revision, if the object is a Helm release record.
    pub(crate) fn helm_record(&self) -> Option<HelmRecordName<'_>> {
        if !self.is_resource("secrets") && !self.is_resource("configmaps") {
            return None;
        }
        HelmRecordName::parse(&self.identity.name)
    }
}

impl ops::Index<ObjectId> for ObjectCatalog {
    type Output = SnapshotObject;

    fn index(&self, ObjectId(number): ObjectId) -> &SnapshotObject {
        &self.objects[number]
    }
}

impl ObjectCatalog {
    /// Whether the user requested this object by name.
    pub(crate) fn is_requested_by_name(&self, id: ObjectId) -> bool {
        self.index.filter.name.is_some() && self.requested.contains(&id)
    }

    /// Whether the user requested this object by name or by kind.
    pub(crate) fn is_requested_by_name_or_kind(&self, id: ObjectId) -> bool {
        let filter = &self.index.filter;
        (filter.name.is_some() || filter.kind.is_some()) && self.requested.contains(&id)
    }

    /// Returns how the object was affected during the reverted time range.
    pub(crate) fn affected(&self, id: ObjectId) -> Option<&AffectedObject> {
        self.range_revert.as_ref()?.objects.get(&self[id].key)
    }

    /// Returns the object's changes in the reverted time range, if any.
    pub(crate) fn changes(&self, id: ObjectId) -> Option<&ObjectRevert> {
        self.range_revert.as_ref()?.changes.get(&self[id].key)
    }

    /// Reads an object's versions before and after a change.
    pub(crate) fn read_before_and_after(
        &self,
        change: ChangeLocations,
    ) -> Result<Result<[Value; 2], ObjectDecodeError>, DataError> {
        self.index.read_before_and_after(change)
    }

    /// Describes a change made after the history, given the fields in which the live object
    /// differs.
    pub(crate) fn later_change(&self, id: ObjectId, fields: Vec<ChangedField>) -> LaterChange {
        LaterChange {
            key: self[id].key,
            object: self[id].identity.clone(),
            fields,
        }
    }

    /// Returns the point in time at which this object is read, if a time range is being reverted.
    pub(crate) fn source_moment(&self, id: ObjectId) -> Option<Moment> {
        let end = Moment {
            revision: self.revision(),
            as_of: self.range_revert.as_ref()?.end_time,
        };
        Some(self.affected(id).map_or(end, |affected| affected.moment))
    }

    /// Returns the `--kind` values that match no requested object.
    pub(crate) fn unmatched_kinds(&self) -> Result<Vec<String>, DataError> {
        let mut dir_by_kind = BTreeMap::new();
        for id in &self.requested {
            let object = &self[*id];
            dir_by_kind.insert(&object.identity.kind, &object.dir);
        }
        let mut unmatched: Vec<&str> = self.index.filter.requested_kinds().collect();
        for (kind, dir) in dir_by_kind {
            let names = self.index.crd_names(dir)?;
            unmatched.retain(|word| !matches_kind_name(kind, dir, &names, word));
        }
        Ok(unmatched.into_iter().map(str::to_owned).collect())
    }

    /// Returns the etcd revision at which the objects are read.
    pub(crate) fn revision(&self) -> i64 {
        self.index.revision()
    }

    /// Returns the exclusions that match no loaded object.
    pub(crate) fn unmatched_exclusions(&self) -> Vec<String> {
        let unmatched = &self.index.unmatched_exclusions;
        unmatched.iter().map(ToString::to_string).collect()
    }

    /// Whether the cluster generated this particular object, for kinds whose objects can come from
    /// either the cluster or a user.
    pub(crate) fn is_automatic(
        &self,
        kind: &ObjectKind,
        object: &Value,
    ) -> Result<bool, DataError> {
        self.index.is_automatic(kind, object)
    }

    /// Returns the object's metadata, or empty metadata if it is unreadable.
    pub(crate) fn metadata(&self, id: ObjectId) -> Result<ObjectMetadata, DataError> {
        self.read_metadata(&self[id].entry)
    }

    /// Reads the object from the database. The inner error means that its value cannot be decoded.
    pub(crate) fn read(
        &self,
        id: ObjectId,
    ) -> Result<Result<StoredObject, ObjectDecodeError>, DataError> {
        self.index.read_object(&self[id].entry)
    }

    /// Reads the object, or returns `null` if it is unreadable.
    pub(crate) fn read_or_null(&self, id: ObjectId) -> Result<Value, DataError> {
        Ok(match self.read(id)? {
            Ok(stored) => stored.object,
            Err(_) => Value::Null,
        })
    }

    /// Returns the resources that this CRD will serve. The result is cached, because a CRD may be
    /// large and have many objects.
    pub(crate) fn defined_resources(&self, id: ObjectId) -> Result<&[ServedResource], DataError> {
        let cache = &self[id].defined_resources;
        if let Some(known) = cache.get() {
            return Ok(known);
        }
        let definition = self.read_or_null(id)?;
        Ok(cache.get_or_init(|| served_resources(&definition)))
    }

    /// Returns all loaded objects.
    pub(crate) fn loaded(&self) -> impl Iterator<Item = ObjectId> + use<> {
        (0..self.objects.len()).map(ObjectId)
    }

    /// Finds a loaded object by its etcd key.
    pub(crate) fn find_by_key(&self, key: &[u8]) -> Option<ObjectId> {
        self.by_key.get(key).copied()
    }

    /// Whether the object is a namespace that the user requested.
    pub(crate) fn is_requested_namespace(&self, id: ObjectId) -> bool {
        self[id].is_resource("namespaces")
            && self
                .index
                .filter
                .namespaces
                .contains(&self[id].identity.name)
    }

    fn find(&self, dir: &str, name: &str) -> Option<ObjectId> {
        let key = format!("{}{dir}/{name}", self.index.prefix);
        self.find_by_key(key.as_bytes())
    }

    pub(crate) fn namespace(&self, name: &str) -> Option<ObjectId> {
        self.find("/namespaces", name)
    }

    pub(crate) fn volume(&self, name: &str) -> Option<ObjectId> {
        self.find(VOLUMES_DIR, name)
    }

    pub(crate) fn snapshot_content(&self, name: &str) -> Option<ObjectId> {
        self.find("/snapshot.storage.k8s.io/volumesnapshotcontents", name)
    }

    /// Returns the renamed copy of a `VolumeSnapshotContent`.
    pub(crate) fn find_copy(&self, content: ObjectId) -> Option<ObjectId> {
        self.copies.get(&content).copied()
    }

    /// Finds the named object with the same built-in resource and namespace as `other`.
    pub(crate) fn find_sibling(&self, other: ObjectId, name: &str) -> Option<ObjectId> {
        let dir = &self[other].dir;
        let namespace = dir.namespace.as_ref()?;
        self.find(&format!("/{}/{namespace}", dir.resource), name)
    }

    /// Resolves a reference, first as a namespaced object and then as a cluster-scoped one. A
    /// resource is never both.
    pub(crate) fn resolve_reference(
        &self,
        referrer: ObjectId,
        reference: &DependencyRef,
    ) -> Option<ObjectId> {
        let DependencyRef {
            dir,
            namespace,
            name,
        } = reference;
        let namespace = namespace
            .as_ref()
            .or(self[referrer].identity.namespace.as_ref());
        namespace
            .and_then(|namespace| self.find(&format!("{dir}/{namespace}"), name))
            .or_else(|| self.find(dir, name))
    }

    pub(crate) fn owner(&self, owner: &OwnerRef) -> Option<ObjectId> {
        self.by_uid.get(&owner.uid).copied()
    }

    /// Returns the object's controlling owner.
    pub(crate) fn controller(&self, id: ObjectId) -> Option<ObjectId> {
        let mut owners = self[id].owners.iter();
        self.owner(owners.find(|owner| owner.is_controller())?)
    }

    /// Returns the Namespace object that contains this object. Ignores a malformed Namespace that
    /// is itself inside a namespace, so that no object contains itself.
    pub(crate) fn parent_namespace(&self, id: ObjectId) -> Option<ObjectId> {
        let namespace = self.namespace(self[id].identity.namespace.as_ref()?)?;
        if self[namespace].identity.namespace.is_some() {
            return None;
        }
        Some(namespace)
    }

    /// Returns a custom resource's CRD. Returns `None` if the object is itself a CRD, even though a
    /// CRD's etcd key includes an API group, as a custom resource's key does.
    pub(crate) fn find_crd(&self, id: ObjectId) -> Option<ObjectId> {
        if self[id].is_resource("customresourcedefinitions") {
            return None;
        }
        self.find(CRDS_DIR, &self[id].dir.crd_name()?)
    }

    /// Returns the object's namespace and CRD, without which it cannot exist.
    pub(crate) fn namespace_and_crd(&self, id: ObjectId) -> impl Iterator<Item = ObjectId> + use<> {
        [self.parent_namespace(id), self.find_crd(id)]
            .into_iter()
            .flatten()
    }

    /// Returns the default service account, if the object is a namespace.
    pub(crate) fn default_account(&self, id: ObjectId) -> Option<ObjectId> {
        if !self[id].is_resource("namespaces") {
            return None;
        }
        let dir = format!("/serviceaccounts/{}", self[id].identity.name);
        self.find(&dir, "default")
    }

    /// Returns a CRD's custom resources or a namespace's objects. A namespace includes all objects
    /// of the Helm releases installed in it.
    pub(crate) fn contents(&self, id: ObjectId) -> Vec<ObjectId> {
        let object = &self[id];
        let name = &object.identity.name;
        if object.is_resource("namespaces") {
            let elsewhere = lookup_ids(&self.by_release_namespace, name);
            [lookup_ids(&self.by_namespace, name), elsewhere].concat()
        } else if object.is_resource("customresourcedefinitions") {
            lookup_ids(&self.by_owner_or_crd, name).to_vec()
        } else {
            Vec::new()
        }
    }

    /// Returns the objects that this object's controller would recreate if they were missing.
    /// Includes indirect Secrets and claims, because an operator may scale up an existing
    /// StatefulSet, which then recreates its claims.
    pub(crate) fn dependents(&self, id: ObjectId) -> Result<Vec<ObjectId>, DataError> {
        let mut dependents = self.direct_dependents(id)?;
        let mut seen: BTreeSet<ObjectId> = dependents.iter().copied().chain([id]).collect();
        let mut level = dependents.clone();
        for _ in 0..MAX_INDIRECT_DEPTH {
            let mut below = Vec::new();
            // Skip objects owned by Pods, which share their Pod's lifetime.
            for owner in level
                .into_iter()
                .filter(|id| !self[*id].is_resource("pods"))
            {
                below.extend(self.direct_dependents(owner)?);
            }
            below.retain(|id| seen.insert(*id));
            dependents.extend(below.iter().filter(|id| self[**id].is_secret_or_claim()));
            level = below;
        }
        Ok(dependents)
    }

    /// Returns the directly owned objects, plus a StatefulSet's claims.
    fn direct_dependents(&self, id: ObjectId) -> Result<Vec<ObjectId>, DataError> {
        let object = &self[id];
        let mut dependents = lookup_ids(&self.by_owner_or_crd, &object.uid).to_vec();
        let Some(namespace) = &object.identity.namespace else {
            return Ok(dependents);
        };
        // An unreadable Secret's owner is unknown, so it may belong to any custom resource in the
        // namespace.
        if object.identity.kind.is_custom() {
            dependents.extend(lookup_ids(&self.unreadable_by_namespace, namespace));
        }
        if object.is_resource("statefulsets") {
            dependents.extend(self.stateful_set_claims(id, namespace)?);
        }
        Ok(dependents)
    }

    /// Finds a StatefulSet's claims, which are named `<template>-<set>-<ordinal>`.
    fn stateful_set_claims(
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
            // Keys are sorted, so those with a common prefix are adjacent.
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

fn lookup_ids<'l>(lists: &'l BTreeMap<String, Vec<ObjectId>>, key: &str) -> &'l [ObjectId] {
    lists.get(key).map_or(&[], Vec::as_slice)
}

/// Returns one resource for each version that a CRD serves.
fn served_resources(definition: &Value) -> Vec<ServedResource> {
    let text = |part: &Value| part.as_str().unwrap_or_default().to_owned();
    let spec = &definition["spec"];
    let mut resources = Vec::new();
    for version in items(&spec["versions"]) {
        if version["served"] != true {
            continue;
        }
        let api_version = format!("{}/{}", text(&spec["group"]), text(&version["name"]));
        resources.push(ServedResource {
            has_status: crd::has_status_subresource(definition, &api_version),
            kind: ObjectKind {
                api_version,
                kind: text(&spec["names"]["kind"]),
            },
            plural: text(&spec["names"]["plural"]),
        });
    }
    resources
}
