//! What is known about the cluster, and what is still to be asked.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use serde_json::Value;

use super::api::{Address, Collection, Question, Resource};
use crate::metadata::{Begun, Metadata};
use crate::{Kind, names};

/// Up to so many objects of a collection are read one by one. Of more, the metadata are listed.
const FEW: usize = 16;

/// The answers so far. They hold for every snapshot, so a search through several asks nothing
/// twice.
#[derive(Default)]
pub struct Seen {
    /// The minor version of Kubernetes.
    pub(super) minor: u32,
    /// The versions of each group, such as `apps/v1`, the preferred one first.
    groups: BTreeMap<String, Vec<String>>,
    resources: BTreeMap<String, Vec<Resource>>,
    lives: BTreeMap<Collection, BTreeMap<String, Option<Live>>>,
    objects: BTreeMap<Address, Value>,
    open: Open,
}

#[derive(Default)]
struct Open {
    resources: BTreeSet<String>,
    lives: BTreeMap<Collection, BTreeSet<String>>,
    objects: BTreeSet<Address>,
}

/// An object that the cluster has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Live {
    pub(super) uid: String,
    pub(super) is_leaving: bool,
    pub(super) begun: Option<Begun>,
}

/// The answer is not known yet. It is among the next questions.
#[derive(Debug, Clone, Copy)]
pub(super) struct Unknown;

impl Seen {
    /// `versions` are those of all groups, such as `v1` and `apps/v1`, the preferred ones first.
    #[must_use]
    pub fn new(minor: u32, versions: impl IntoIterator<Item = String>) -> Self {
        let mut groups = BTreeMap::<String, Vec<String>>::new();
        for api_version in versions {
            let of = Kind {
                api_version,
                kind: String::new(),
            };
            groups
                .entry(of.group().to_owned())
                .or_default()
                .push(of.api_version);
        }
        Self {
            minor,
            groups,
            ..Self::default()
        }
    }

    /// The answer to [`Question::Resources`].
    pub fn learn_resources(&mut self, api_version: String, resources: Vec<Resource>) {
        self.resources.insert(api_version, resources);
    }

    /// The answer to [`Question::Metadata`]: those of the objects that exist.
    pub fn learn_metadata(
        &mut self,
        collection: Collection,
        names: BTreeSet<String>,
        found: &[Value],
    ) {
        let lives = self.lives.entry(collection).or_default();
        lives.extend(names.into_iter().map(|name| (name, None)));
        for metadata in found.iter().map(Metadata::of) {
            let (
                begun,
                Metadata {
                    name,
                    uid,
                    deletion_timestamp,
                    ..
                },
            ) = (metadata.begun(), metadata);
            lives.insert(
                name,
                Some(Live {
                    uid,
                    is_leaving: deletion_timestamp.is_some(),
                    begun,
                }),
            );
        }
    }

    /// The answer to [`Question::Object`].
    pub fn learn_object(&mut self, address: Address, object: Option<Value>) {
        self.learn_metadata(
            address.collection.clone(),
            [address.name.clone()].into(),
            object.as_slice(),
        );
        self.objects.insert(address, object.unwrap_or_default());
    }

    /// What somebody has wanted to know since the last time.
    pub(super) fn questions(&mut self) -> Vec<Question> {
        let Open {
            resources,
            lives,
            mut objects,
        } = mem::take(&mut self.open);
        let mut questions: Vec<Question> = resources.into_iter().map(Question::Resources).collect();
        for (collection, names) in lives {
            if names.len() > FEW {
                questions.push(Question::Metadata(collection, names));
            } else {
                objects.extend(names.into_iter().map(|name| Address {
                    collection: collection.clone(),
                    name,
                }));
            }
        }
        questions
            .into_iter()
            .chain(objects.into_iter().map(Question::Object))
            .collect()
    }

    /// The resources of a group in all its versions. Only the groups that are needed are asked for,
    /// because the server of another one may have been deleted with its namespace.
    pub(super) fn resources(&mut self, group: &str) -> Result<Vec<&Resource>, Unknown> {
        let versions = self.groups.get(group).map_or(&[][..], Vec::as_slice);
        let unknown: Vec<String> = versions
            .iter()
            .filter(|it| !self.resources.contains_key(*it))
            .cloned()
            .collect();
        if !unknown.is_empty() {
            self.open.resources.extend(unknown);
            return Err(Unknown);
        }
        Ok(versions
            .iter()
            .filter_map(|version| self.resources.get(version))
            .flatten()
            .collect())
    }

    /// The group of one of Kubernetes' own resources. The key of an encrypted object does not name
    /// it.
    pub(super) fn group_of(&mut self, plural: &str) -> Result<String, Unknown> {
        let groups: Vec<String> = self
            .groups
            .keys()
            .filter(|group| names::is_built_in(group))
            .cloned()
            .collect();
        for group in groups {
            if self
                .resources(&group)?
                .iter()
                .any(|resource| resource.plural == plural)
            {
                return Ok(group);
            }
        }
        Ok(String::new())
    }

    pub(super) fn live(
        &mut self,
        Address { collection, name }: &Address,
    ) -> Result<Option<Live>, Unknown> {
        self.lives
            .get(collection)
            .and_then(|lives| lives.get(name))
            .cloned()
            .ok_or_else(|| {
                self.open
                    .lives
                    .entry(collection.clone())
                    .or_default()
                    .insert(name.clone());
                Unknown
            })
    }

    /// The whole object. It is `null` if the cluster has none.
    pub(super) fn object(&mut self, address: &Address) -> Result<&Value, Unknown> {
        self.objects.get(address).ok_or_else(|| {
            self.open.objects.insert(address.clone());
            Unknown
        })
    }
}
