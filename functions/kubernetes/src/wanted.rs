//! Which objects somebody asks for, and the words by which people call their kinds.

use serde::Deserialize;

use super::encryption::Keys;
use super::keys::{self, Folder};
use super::metadata::{Metadata, Release};
use super::object::{Identity, Kind};
use super::selector::Selector;

/// Which objects are meant. What is `None` can be anything.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Wanted {
    /// The namespace, and the object that is the namespace itself.
    pub namespace: Option<String>,
    /// Kinds as people write them, separated by commas: `Deployment`, `deployments.apps` or
    /// `deploy`.
    pub kind: Option<String>,
    /// The name.
    pub name: Option<String>,
    /// The labels.
    pub selector: Option<Selector>,
    /// The objects of this release of Helm, and its records.
    pub release: Option<Release>,
    /// The `--etcd-prefix` of the API server. It is needed if there are several.
    pub prefix: Option<String>,
    /// The keys with which the API server has encrypted objects.
    pub keys: Keys,
}

/// What the definition of a custom resource calls it.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Names {
    kind: String,
    singular: String,
    #[serde(rename = "shortNames")]
    short: Vec<String>,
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
    /// Whether the object with this key, in this folder, is meant by its namespace.
    pub(crate) fn is_in_namespace(&self, folder: &Folder, key: &[u8]) -> bool {
        self.namespace
            .as_ref()
            .is_none_or(|wanted| match &folder.namespace {
                Some(namespace) => namespace == wanted,
                None => {
                    folder.group.is_none()
                        && folder.resource == "namespaces"
                        && keys::split(key).1 == wanted.as_bytes()
                }
            })
    }

    /// Whether objects of this kind in this folder are meant. `names`: what their definition calls
    /// them.
    pub(crate) fn is_kind(&self, kind: &Kind, folder: &Folder, names: &Names) -> bool {
        self.kind.as_ref().is_none_or(|words| {
            words
                .split(',')
                .any(|word| is_called(kind, folder, names, word.trim()))
        })
    }

    /// Whether a key can be that of such an object.
    pub(crate) fn may_be(&self, key: &[u8]) -> bool {
        let (folder, name) = keys::split(key);
        // The namespace's own key ends with it.
        let is_in = |wanted: &String| {
            name == wanted.as_bytes()
                || folder
                    .strip_suffix(wanted.as_bytes())
                    .is_some_and(|rest| rest.ends_with(b"/"))
        };
        self.namespace.as_ref().is_none_or(is_in)
            && self
                .name
                .as_ref()
                .is_none_or(|wanted| name == wanted.as_bytes())
    }

    /// Whether only the metadata of an object show that it is meant.
    pub(crate) fn needs_metadata(&self) -> bool {
        self.selector.is_some() || self.release.is_some()
    }

    /// Whether this object is meant by its labels and its release.
    pub(crate) fn fits(&self, object: &Identity, metadata: &Metadata) -> bool {
        let is_of = |wanted: &Release| {
            metadata
                .release(object.namespace.as_deref())
                .is_some_and(|it| wanted.includes(&it))
        };
        self.selector
            .as_ref()
            .is_none_or(|it| it.matches(&metadata.labels))
            && self.release.as_ref().is_none_or(is_of)
    }

    /// Whether keys that are no objects are meant too.
    pub(crate) fn is_everything(&self) -> bool {
        self.namespace.is_none()
            && self.kind.is_none()
            && self.name.is_none()
            && !self.needs_metadata()
    }
}

/// Whether people call this kind so: in any case, in the plural, by its resource, by a short name,
/// and with the group after a dot. The kind has no version if only its key is known.
pub(crate) fn is_called(kind: &Kind, folder: &Folder, names: &Names, word: &str) -> bool {
    let word = word.to_lowercase();
    let (word, group) = word.split_once('.').unwrap_or((&word, ""));
    let built_in = SHORT
        .iter()
        .find(|(short, _)| *short == word)
        .filter(|_| group.is_empty() || names.kind.is_empty());
    let word = built_in.map_or(word, |(_, kind)| kind).to_lowercase();
    let is_defined = [&names.kind, &names.singular]
        .into_iter()
        .chain(&names.short)
        .any(|name| name.to_lowercase() == word);
    let is_named = !word.is_empty() && (word == folder.resource || is_defined);
    // `deployments.v1.apps`.
    let is_version = |part: &str| {
        part.strip_prefix('v')
            .is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
    };
    let without_version = group
        .split_once('.')
        .or(Some((group, "")))
        .filter(|(first, _)| is_version(first));
    let is_of = |own: &str| {
        own.starts_with(group) || without_version.is_some_and(|(_, group)| own.starts_with(group))
    };
    if kind.api_version.is_empty() {
        (is_named || is_form(&folder.resource, &word)) && folder.group.as_deref().is_none_or(is_of)
    } else {
        (is_named || is_form(&word, &kind.kind.to_lowercase())) && is_of(kind.group())
    }
}

/// Whether a word is this singular, or its plural.
fn is_form(word: &str, singular: &str) -> bool {
    matches!(word.strip_prefix(singular), Some("" | "s" | "es"))
        || singular
            .strip_suffix('y')
            .is_some_and(|stem| word.strip_prefix(stem) == Some("ies"))
}
