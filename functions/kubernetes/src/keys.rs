//! Where an API server stores an object: `<prefix>/[<group>/]<resource>/[<namespace>/]<name>`. The
//! prefix is its `--etcd-prefix`, and can have several parts. Several API servers can share an
//! etcd, each with its own prefix.

use std::collections::BTreeSet;

use super::head::Head;
use super::object::Kind;

/// The resources whose keys have another name (`SpecialDefaultResourcePrefixes` in Kubernetes'
/// `pkg/kubeapiserver`).
const RENAMED: [(&str, &str); 6] = [
    ("controllers", "replicationcontrollers"),
    ("ingress", "ingresses"),
    ("minions", "nodes"),
    ("podsecuritypolicy", "podsecuritypolicies"),
    ("services/endpoints", "endpoints"),
    ("services/specs", "services"),
];
/// Resources that every cluster has, and that are the first ones to be encrypted.
const TELLING: [&str; 2] = ["secrets", "configmaps"];

/// The folder of a key, and the object's name.
pub(crate) fn split(key: &[u8]) -> (&[u8], &[u8]) {
    key.iter()
        .rposition(|byte| *byte == b'/')
        .map_or((&[], key), |at| (&key[..at], &key[at + 1..]))
}

/// The prefix as the API server uses it: with a `/` before each part.
pub(crate) fn prefix(given: &str) -> String {
    given
        .trim()
        .split('/')
        .filter(|part| !part.is_empty())
        .flat_map(|part| ["/", part])
        .collect()
}

/// What follows the prefix in a key or a folder.
pub(crate) fn below<'k>(prefix: &str, key: &'k str) -> Option<&'k str> {
    key.strip_prefix(prefix)?.strip_prefix('/')
}

/// What the folder of a key says about the objects in it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Folder {
    pub(crate) prefix: String,
    /// Only the keys of custom resources, and of what extends the API, have it.
    pub(crate) group: Option<String>,
    /// Such as `deployments`.
    pub(crate) resource: String,
    pub(crate) namespace: Option<String>,
}

impl Folder {
    /// The folder of an object that says which kind and which namespace it has. So it is read from
    /// its end.
    pub(crate) fn of_known(folder: &str, kind: &Kind, namespace: Option<&str>) -> Self {
        let rest = namespace
            .and_then(|name| folder.strip_suffix(name)?.strip_suffix('/'))
            .unwrap_or(folder);
        let is_renamed = |(stored, resource): &(&str, &'static str)| {
            Some((rest.strip_suffix(stored)?.strip_suffix('/')?, *resource))
                .filter(|_| !kind.built_in().is_empty())
        };
        let (rest, resource) = RENAMED
            .iter()
            .find_map(is_renamed)
            .or_else(|| rest.rsplit_once('/'))
            .unwrap_or(("", rest));
        let of_group = rest
            .rsplit_once('/')
            .filter(|(_, group)| !group.is_empty() && *group == kind.group());
        Self {
            prefix: of_group.map_or(rest, |(prefix, _)| prefix).to_owned(),
            group: of_group.map(|(_, group)| group.to_owned()),
            resource: resource.to_owned(),
            namespace: namespace.map(str::to_owned),
        }
    }

    /// The folder of an object that cannot be read, below this prefix.
    pub(crate) fn of_unknown(folder: &str, prefix: &str) -> Self {
        let rest = below(prefix, folder).unwrap_or_default();
        // A group of custom resources has a dot, and no resource has one.
        let of_group = rest
            .split_once('/')
            .filter(|(group, _)| group.contains('.'));
        let rest = of_group.map_or(rest, |(_, rest)| rest);
        let is_renamed = |(stored, resource): &(&str, &'static str)| {
            let namespace = if rest == *stored {
                Some("")
            } else {
                below(stored, rest)
            };
            Some((*resource, namespace?)).filter(|_| of_group.is_none())
        };
        let (resource, namespace) = RENAMED
            .iter()
            .find_map(is_renamed)
            .or_else(|| rest.split_once('/'))
            .unwrap_or((rest, ""));
        Self {
            prefix: prefix.to_owned(),
            group: of_group.map(|(group, _)| group.to_owned()),
            resource: resource.to_owned(),
            namespace: Some(namespace.to_owned()).filter(|namespace| !namespace.is_empty()),
        }
    }

    /// The key of the definition of its custom resource.
    pub(crate) fn definition(&self) -> Option<String> {
        let Self {
            prefix, resource, ..
        } = self;
        Some(format!(
            "{prefix}{DEFINITIONS}/{resource}.{}",
            self.group.as_ref()?
        ))
    }
}

/// How the folder of the definitions of custom resources ends.
pub(crate) const DEFINITIONS: &str = "/apiextensions.k8s.io/customresourcedefinitions";

/// The same for the volumes.
pub(crate) const VOLUMES: &str = "/persistentvolumes";

/// The prefixes of the API servers that share a database. Only objects of the core group count: an
/// aggregated API server, such as `openshift-apiserver`, has a prefix of its own, but belongs to
/// the same cluster.
#[derive(Debug, Default)]
pub(crate) struct Prefixes {
    /// Those that objects have shown.
    shown: BTreeSet<String>,
    /// Those that the keys of encrypted objects suggest.
    suggested: BTreeSet<String>,
}

impl Prefixes {
    /// Learns from an object in this folder. It has no head if it cannot be read.
    pub(crate) fn learn(&mut self, folder: &str, head: Option<&Head>) {
        match head.map(|head| &head.identity) {
            Some(object) if object.kind.api_version == "v1" => {
                self.shown.insert(
                    Folder::of_known(folder, &object.kind, object.namespace.as_deref()).prefix,
                );
            }
            Some(_) => {}
            None => {
                let mut parts = folder.rsplitn(3, '/').skip(1);
                let prefix = parts
                    .next()
                    .filter(|resource| TELLING.contains(resource))
                    .and_then(|_| parts.next());
                self.suggested.extend(prefix.map(str::to_owned));
            }
        }
    }

    /// All of them. A custom resource can be called `secrets` too, and then its group only looks
    /// like a prefix.
    pub(crate) fn all(&self) -> BTreeSet<&str> {
        let is_known =
            |prefix: &str| self.shown.contains(prefix) || self.suggested.contains(prefix);
        let is_group = |prefix: &&String| {
            prefix
                .rsplit_once('/')
                .is_some_and(|(before, last)| last.contains('.') && is_known(before))
        };
        self.shown
            .iter()
            .chain(self.suggested.iter().filter(|prefix| !is_group(prefix)))
            .map(String::as_str)
            .collect()
    }
}

/// The longest of these prefixes below which a folder lies.
pub(crate) fn owner<'p>(prefixes: &BTreeSet<&'p str>, folder: &str) -> Option<&'p str> {
    let mut ends = folder.rmatch_indices('/').map(|(at, _)| at);
    ends.find_map(|end| prefixes.get(&folder[..end]).copied())
}

/// The folder of an object that cannot be read. If no prefix is known for it, the prefix has one
/// part, as by default.
pub(crate) fn of_unreadable(prefixes: &BTreeSet<&str>, folder: &str) -> Folder {
    let first = || {
        folder
            .match_indices('/')
            .nth(1)
            .map_or("", |(at, _)| &folder[..at])
    };
    Folder::of_unknown(folder, owner(prefixes, folder).unwrap_or_else(first))
}
