//! Finds objects in a database. It is sorted by revision, not by name, so every page is read once.

use indexmap::IndexMap;
use indexmap::map::Entry;

use super::head::Head;
use super::object::{Identity, Kind, is_object};
use crate::bbolt::Db;
use crate::fault::{Fault, broken};
use crate::protobuf::{self, fields};
use crate::store::SHORTEST_REVISION;

/// Which objects are meant. What is `None` can be anything.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Wanted {
    /// The namespace, and the object that is the namespace itself.
    pub namespace: Option<String>,
    /// Kinds as people write them, separated by commas: `Deployment`, `deployments.apps` or `deploy`.
    pub kind: Option<String>,
    /// The name.
    pub name: Option<String>,
}

/// kubectl's short names (`kubectl api-resources`).
const SHORT: [(&str, &str); 29] = [
    ("cj", "CronJob"),
    ("cm", "ConfigMap"),
    ("crd", "CustomResourceDefinition"),
    ("crds", "CustomResourceDefinition"),
    ("csr", "CertificateSigningRequest"),
    ("deploy", "Deployment"),
    ("ds", "DaemonSet"),
    ("ep", "Endpoints"),
    ("ev", "Event"),
    ("hpa", "HorizontalPodAutoscaler"),
    ("ing", "Ingress"),
    ("ip", "IPAddress"),
    ("limits", "LimitRange"),
    ("netpol", "NetworkPolicy"),
    ("no", "Node"),
    ("ns", "Namespace"),
    ("pc", "PriorityClass"),
    ("pdb", "PodDisruptionBudget"),
    ("po", "Pod"),
    ("pv", "PersistentVolume"),
    ("pvc", "PersistentVolumeClaim"),
    ("quota", "ResourceQuota"),
    ("rc", "ReplicationController"),
    ("rs", "ReplicaSet"),
    ("sa", "ServiceAccount"),
    ("sc", "StorageClass"),
    ("sts", "StatefulSet"),
    ("svc", "Service"),
    ("vac", "VolumeAttributesClass"),
];

impl Wanted {
    /// Whether this object is meant.
    #[must_use]
    pub fn is(&self, object: &Identity) -> bool {
        let in_namespace = self.namespace.as_ref().is_none_or(|wanted| match &object.namespace {
            Some(namespace) => namespace == wanted,
            None => object.name == *wanted && is_called(&object.kind, "Namespace"),
        });
        in_namespace
            && self.name.as_ref().is_none_or(|name| *name == object.name)
            && self.kind.as_ref().is_none_or(|kinds| kinds.split(',').any(|kind| is_called(&object.kind, kind.trim())))
    }

    /// Whether a key can be that of such an object.
    fn may_be(&self, key: &[u8]) -> bool {
        let has = |wanted: &String| key.split(|byte| *byte == b'/').any(|part| part == wanted.as_bytes());
        self.namespace.as_ref().is_none_or(has) && self.name.as_ref().is_none_or(|name| name_in(key) == name.as_bytes())
    }
}

/// The name of an object: the end of its key, after the namespace if there is one.
pub(super) fn name_in(key: &[u8]) -> &[u8] {
    key.rsplit(|byte| *byte == b'/').next().unwrap_or(key)
}

/// Whether people call this kind so: in any case, in the plural, with the group after a dot, or by kubectl's short name.
fn is_called(kind: &Kind, word: &str) -> bool {
    let (word, own) = (word.to_lowercase(), kind.kind.to_lowercase());
    let (word, group) = word.split_once('.').unwrap_or((&word, ""));
    let word = SHORT.iter().find(|(short, _)| *short == word).map_or(word, |(_, kind)| kind).to_lowercase();
    if kind.api_version.is_empty() {
        return is_form(&word, &own) || is_form(&own, &word);
    }
    // `deployments.v1.apps`.
    let version = kind.api_version.rsplit('/').next().unwrap_or_default();
    let group = group.strip_prefix(version).map_or(group, |group| group.trim_start_matches('.'));
    is_form(&word, &own) && kind.group().starts_with(group)
}

/// Whether a word is this singular, or its plural.
fn is_form(word: &str, singular: &str) -> bool {
    matches!(word.strip_prefix(singular), Some("" | "s" | "es"))
        || singular.strip_suffix('y').is_some_and(|stem| word.strip_prefix(stem) == Some("ies"))
}

type Key = Box<[u8]>;
/// What is found under a key, by its newest revision. `None` if that is a deletion, or not meant. A `HashMap` would
/// need room for these entries three times while it grows.
type Newest<T> = IndexMap<Key, ([u8; SHORTEST_REVISION], Option<T>)>;

/// Reads the newest value of each key that is meant. `take` keeps of it what is needed. A value without a head is no
/// object, and is meant only if everything is.
pub(super) fn newest<T, F: FnMut(Option<Head>, &[u8]) -> Option<T>>(
    db: &Db<'_>,
    wanted: &Wanted,
    mut take: F,
) -> Result<impl Iterator<Item = (Key, T)> + use<T, F>, Fault> {
    let mut found: Newest<T> = IndexMap::new();
    let keys = db.bucket("key")?.ok_or_else(|| broken("no bucket `key`"))?;
    db.each(&keys, |at, value| {
        let Some(at_revision) = at.first_chunk().copied() else { return Err(broken("a key that is no revision")) };
        let mut fields = fields(value).flatten();
        let key = fields.find(|(number, _)| *number == 1).and_then(|(_, key)| protobuf::bytes(key).ok());
        let Some(key) = key.filter(|key| wanted.may_be(key)) else { return Ok(()) };
        let entry = found.entry(key.into());
        if matches!(&entry, Entry::Occupied(newer) if newer.get().0 >= at_revision) {
            return Ok(());
        }
        let is_deletion = at.len() > SHORTEST_REVISION;
        let value = fields.find(|(number, _)| *number == 5).and_then(|(_, value)| protobuf::bytes(value).ok());
        let value = value.unwrap_or_default();
        let head = match Head::read(value) {
            // No other version of this key is meant either, so it needs no memory.
            Some(head) if !wanted.is(&head.identity) => return Ok(()),
            None if is_object(value) => {
                Identity::of_key(key).map(|identity| Head { identity, is_owned: false, is_leaving: false })
            }
            head => head,
        };
        let is_meant = head.as_ref().map_or(*wanted == Wanted::default(), |head| wanted.is(&head.identity));
        entry.insert_entry((at_revision, if is_meant && !is_deletion { take(head, value) } else { None }));
        Ok(())
    })?;
    Ok(found.into_iter().filter_map(|(key, (_, kept))| Some((key, kept?))))
}
