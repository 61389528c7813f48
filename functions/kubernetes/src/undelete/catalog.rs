//! The objects of a snapshot that may matter, and how they belong together: those that are asked
//! for, the others in their namespaces, and the cluster-wide ones. Their contents stay in the file.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops;

use serde_json::Value;

use super::api::Resource;
use crate::keys::{DEFINITIONS, Folder, VOLUMES};
use crate::metadata::{Metadata, Owner};
use crate::object::{NoObject, Stored};
use crate::origin::items;
use crate::walk::Entry;
use crate::wanted::{Wanted, is_called};
use crate::{Identity, Index, Kind, NoIndex, definition, head, names};
use etcd_backup_etcd::files::Fault;

/// How the names of Helm's records begin.
pub(super) const RECORD: &str = "sh.helm.release.v1.";

/// The number of an object in the catalog.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct At(usize);

pub(super) struct Catalog {
    index: Index,
    items: Vec<Item>,
    by_key: BTreeMap<Box<[u8]>, At>,
    by_uid: BTreeMap<String, At>,
    /// By the id of their owner, or by the name of their definition.
    dependents: BTreeMap<String, Vec<At>>,
    /// The namespaces of which it has all objects.
    namespaces: BTreeMap<String, Vec<At>>,
    /// The Secrets and claims of each namespace that cannot be read, without the records of Helm.
    unread: BTreeMap<String, Vec<At>>,
    pub(super) asked: BTreeSet<At>,
}

/// An object, without its contents.
pub(super) struct Item {
    entry: Entry,
    pub(super) identity: Identity,
    pub(super) folder: Folder,
    /// Empty if it cannot be read.
    pub(super) uid: String,
    pub(super) owners: Vec<Owner>,
    pub(super) is_leaving: bool,
    /// Whether the snapshot was taken while `undelete` worked on it.
    pub(super) is_unfinished: bool,
    defined: OnceCell<Vec<Resource>>,
}

impl Item {
    /// Whether it is of this resource of Kubernetes. Its key says that also if it is encrypted.
    pub(super) fn is(&self, resource: &str) -> bool {
        self.folder.resource == resource
            && self.folder.group.as_deref().is_none_or(names::is_built_in)
    }
}

impl ops::Index<At> for Catalog {
    type Output = Item;

    fn index(&self, At(at): At) -> &Item {
        &self.items[at]
    }
}

impl Catalog {
    /// With a namespace, the cluster-wide objects of its Helm releases are asked for too.
    pub(super) fn of(mut index: Index) -> Result<Self, NoIndex> {
        let entries = std::mem::take(&mut index.entries);
        let (by_key, by_uid, dependents, namespaces, unread, asked) = Default::default();
        let mut catalog = Self {
            index,
            items: Vec::new(),
            by_key,
            by_uid,
            dependents,
            namespaces,
            unread,
            asked,
        };
        for (key, entry) in entries {
            let group = catalog.index.group(&entry);
            if group.is_of_objects() {
                let (identity, folder) = (group.identity(&key), group.folder.clone());
                let (at, _) = catalog.add(&key, entry, identity, folder)?;
                catalog.asked.insert(at);
            }
        }
        let Wanted {
            namespace, release, ..
        } = &catalog.index.wanted;
        let named = namespace
            .iter()
            .chain(release.iter().flat_map(|release| &release.namespace));
        let namespaces = catalog
            .items
            .iter()
            .flat_map(|item| &item.folder.namespace)
            .chain(named)
            .cloned()
            .collect();
        catalog.read(namespaces, true)?;
        Ok(catalog)
    }

    /// The words of `--kind` that no object that is asked for answers to.
    pub(super) fn unmatched_kinds(&self) -> Result<Vec<String>, Fault> {
        let kinds: BTreeMap<&Kind, &Folder> = self
            .asked
            .iter()
            .map(|at| (&self[*at].identity.kind, &self[*at].folder))
            .collect();
        let mut words: Vec<&str> = self
            .index
            .wanted
            .kind
            .iter()
            .flat_map(|words| words.split(','))
            .map(str::trim)
            .collect();
        for (kind, folder) in kinds {
            let names = self.index.names(folder)?;
            words.retain(|word| !word.is_empty() && !is_called(kind, folder, &names, word));
        }
        Ok(words.into_iter().map(str::to_owned).collect())
    }

    fn add(
        &mut self,
        key: &[u8],
        entry: Entry,
        identity: Identity,
        folder: Folder,
    ) -> Result<(At, Metadata), Fault> {
        let (at, metadata) = (
            At(self.items.len()),
            Metadata::read(&self.index.value(&entry)?).unwrap_or_default(),
        );
        let (uid, owners) = (metadata.uid.clone(), metadata.owner_references.clone());
        for above in owners
            .iter()
            .map(|owner| owner.uid.clone())
            .chain(definition_name(&folder))
        {
            self.dependents.entry(above).or_default().push(at);
        }
        self.by_key.insert(key.into(), at);
        self.by_uid
            .extend((!uid.is_empty()).then(|| (uid.clone(), at)));
        let (is_leaving, is_unfinished) = (entry.is_leaving, metadata.begun().is_some());
        self.items.push(Item {
            entry,
            identity,
            folder,
            uid,
            owners,
            is_leaving,
            is_unfinished,
            defined: OnceCell::new(),
        });
        let item = &self[at];
        let may_be_owned = (item.is("secrets") || item.is("persistentvolumeclaims"))
            && !item.identity.name.starts_with(RECORD);
        if let Some(namespace) = item
            .identity
            .namespace
            .clone()
            .filter(|_| may_be_owned && item.uid.is_empty())
        {
            self.unread.entry(namespace).or_default().push(at);
        }
        Ok((at, metadata))
    }

    /// Adds all objects of these namespaces, and the first time the cluster-wide ones.
    fn read(&mut self, mut namespaces: BTreeSet<String>, is_first: bool) -> Result<(), NoIndex> {
        namespaces.retain(|name| !self.namespaces.contains_key(name));
        if namespaces.is_empty() && !is_first {
            return Ok(());
        }
        let more = self.index.among(|folder| {
            folder
                .namespace
                .as_ref()
                .map_or(is_first, |it| namespaces.contains(it))
        })?;
        self.namespaces
            .extend(namespaces.into_iter().map(|name| (name, Vec::new())));
        for (key, entry) in more.objects() {
            let group = more.group(entry);
            let at = if let Some(known) = self.by_key.get(key) {
                *known
            } else {
                let (at, metadata) =
                    self.add(key, *entry, group.identity(key), group.folder.clone())?;
                if is_first && self.is_asked_too(at, &metadata)? {
                    self.asked.insert(at);
                }
                at
            };
            if let Some(all) = group
                .folder
                .namespace
                .as_ref()
                .and_then(|name| self.namespaces.get_mut(name))
            {
                all.push(at);
            }
        }
        Ok(())
    }

    /// Whether it is a cluster-wide object of the namespace's releases, or one whose labels might
    /// fit if they could be read.
    fn is_asked_too(&self, at: At, metadata: &Metadata) -> Result<bool, Fault> {
        let (
            Item {
                identity,
                folder,
                uid,
                ..
            },
            wanted,
        ) = (&self[at], &self.index.wanted);
        let installed_in = metadata.release(None).and_then(|release| release.namespace);
        let fits = match identity.namespace {
            None => {
                installed_in.is_some()
                    && installed_in == wanted.namespace
                    && wanted.fits(identity, metadata)
            }
            Some(_) => uid.is_empty() && wanted.needs_metadata(),
        };
        Ok(fits
            && wanted
                .name
                .as_ref()
                .is_none_or(|name| *name == identity.name)
            && self.index.is_kind(&identity.kind, folder)?)
    }

    /// Adds the namespaces that these cluster-wide objects are, or in which they own or define
    /// something.
    pub(super) fn widen(&mut self, by: &[At]) -> Result<(), NoIndex> {
        let (mut namespaces, mut above) = (BTreeSet::new(), BTreeSet::new());
        for item in by
            .iter()
            .map(|at| &self[*at])
            .filter(|item| item.identity.namespace.is_none())
        {
            if item.is("namespaces") {
                namespaces.insert(item.identity.name.clone());
            } else if !item.is("persistentvolumes") {
                above.insert(item.uid.clone());
                above.extend(
                    item.is("customresourcedefinitions")
                        .then(|| item.identity.name.clone()),
                );
            }
        }
        if !above.is_empty() {
            self.index.each_version(|folder, value| {
                let mut own = definition_name(&folder)
                    .into_iter()
                    .chain(head::owners(value));
                namespaces.extend(
                    folder
                        .namespace
                        .filter(|_| own.any(|one| above.contains(&one))),
                );
            })?;
        }
        self.read(namespaces, false)
    }

    pub(super) fn stored(&self, at: At) -> Result<Result<Stored, NoObject>, Fault> {
        self.index.stored(&self[at].entry)
    }

    /// The object, or `null` if it cannot be read.
    pub(super) fn object(&self, at: At) -> Result<Value, Fault> {
        Ok(self
            .stored(at)?
            .map(|stored| stored.object)
            .unwrap_or_default())
    }

    /// The resources that this definition will serve. It may be large, and have many objects, so it
    /// is read once.
    pub(super) fn defined(&self, at: At) -> Result<&[Resource], Fault> {
        if let Some(known) = self[at].defined.get() {
            return Ok(known);
        }
        let object = self.object(at)?;
        let (spec, text) = (&object["spec"], |part: &Value| {
            part.as_str().unwrap_or_default().to_owned()
        });
        let resource = |version: &Value| {
            let api_version = format!("{}/{}", text(&spec["group"]), text(&version["name"]));
            let has_status = definition::has_status(&object, &api_version);
            Resource {
                kind: Kind {
                    api_version,
                    kind: text(&spec["names"]["kind"]),
                },
                plural: text(&spec["names"]["plural"]),
                has_status,
            }
        };
        let served = items(&spec["versions"])
            .iter()
            .filter(|version| version["served"] == true);
        Ok(self[at]
            .defined
            .get_or_init(|| served.map(resource).collect()))
    }

    /// Whether somebody has asked for this very object.
    pub(super) fn is_named(&self, at: At) -> bool {
        self.index.wanted.name.is_some() && self.asked.contains(&at)
    }

    fn find(&self, folder: &str, name: &str) -> Option<At> {
        self.by_key
            .get(format!("{}{folder}/{name}", self.index.prefix).as_bytes())
            .copied()
    }

    pub(super) fn namespace(&self, name: &str) -> Option<At> {
        self.find("/namespaces", name)
    }

    pub(super) fn namespace_of(&self, at: At) -> Option<At> {
        self.namespace(self[at].identity.namespace.as_ref()?)
            .filter(|it| self[*it].identity.namespace.is_none())
    }

    pub(super) fn definition_of(&self, at: At) -> Option<At> {
        self.find(DEFINITIONS, &definition_name(&self[at].folder)?)
            .filter(|_| !self[at].is("customresourcedefinitions"))
    }

    /// Its namespace and its definition: it cannot exist without them.
    pub(super) fn containers(&self, at: At) -> impl Iterator<Item = At> + use<> {
        [self.namespace_of(at), self.definition_of(at)]
            .into_iter()
            .flatten()
    }

    pub(super) fn volume(&self, name: &str) -> Option<At> {
        self.find(VOLUMES, name)
    }

    pub(super) fn owner(&self, owner: &Owner) -> Option<At> {
        self.by_uid.get(&owner.uid).copied()
    }

    /// The default account, if this is a namespace.
    pub(super) fn default_account(&self, at: At) -> Option<At> {
        self.find(
            &format!("/serviceaccounts/{}", self[at].identity.name),
            "default",
        )
        .filter(|_| self[at].is("namespaces"))
    }

    /// What it would make anew if it did not find it: all that it owned, and the claims of a
    /// StatefulSet.
    pub(super) fn dependents(&self, at: At) -> Result<Vec<At>, Fault> {
        let Item { identity, uid, .. } = &self[at];
        let mut all = self.dependents.get(uid).cloned().unwrap_or_default();
        // Nobody knows who owned a Secret that cannot be read.
        let namespace = identity
            .namespace
            .as_ref()
            .filter(|_| identity.kind.is_custom());
        all.extend(
            namespace
                .and_then(|name| self.unread.get(name))
                .into_iter()
                .flatten(),
        );
        if let Some(namespace) = identity
            .namespace
            .as_ref()
            .filter(|_| self[at].is("statefulsets"))
        {
            for template in items(&self.object(at)?["spec"]["volumeClaimTemplates"]) {
                let name = template["metadata"]["name"].as_str().unwrap_or_default();
                let start = format!(
                    "{}/persistentvolumeclaims/{namespace}/{name}-{}-",
                    self.index.prefix, identity.name
                );
                let alike = self.by_key.range(Box::from(start.as_bytes())..);
                let ordinals = alike
                    .map_while(|(key, claim)| Some((key.strip_prefix(start.as_bytes())?, *claim)));
                all.extend(
                    ordinals
                        .filter(|(it, _)| it.iter().all(u8::is_ascii_digit))
                        .map(|(_, claim)| claim),
                );
            }
        }
        Ok(all)
    }

    /// What was in this namespace, or of this definition.
    pub(super) fn contents(&self, at: At) -> &[At] {
        let lists = match &self[at] {
            item if item.is("namespaces") => &self.namespaces,
            item if item.is("customresourcedefinitions") => &self.dependents,
            _ => return &[],
        };
        lists
            .get(&self[at].identity.name)
            .map_or(&[], Vec::as_slice)
    }
}

fn definition_name(folder: &Folder) -> Option<String> {
    Some(format!("{}.{}", folder.resource, folder.group.as_ref()?))
}
