//! Which objects somebody asks for.

use super::kind_names::{Names, is_called};
use super::selector::Selector;
use crate::decoding::encryption::Keys;
use crate::decoding::etcd_keys::{self, Folder, KeyParts};
use crate::decoding::metadata::{Metadata, Release};
use crate::kinds::identity::{Identity, Kind};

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

impl Wanted {
    /// Whether the object with this key, in this folder, is meant by its namespace.
    pub(crate) fn is_in_namespace(&self, folder: &Folder, key: &[u8]) -> bool {
        let Some(wanted) = &self.namespace else {
            return true;
        };
        if let Some(namespace) = &folder.namespace {
            return namespace == wanted;
        }
        let is_namespace = folder.group.is_none() && folder.resource == "namespaces";
        is_namespace && etcd_keys::split(key).name == wanted.as_bytes()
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
        let KeyParts { folder, name } = etcd_keys::split(key);
        if self
            .name
            .as_ref()
            .is_some_and(|wanted| name != wanted.as_bytes())
        {
            return false;
        }
        let Some(namespace) = &self.namespace else {
            return true;
        };
        let is_in_namespace = folder
            .strip_suffix(namespace.as_bytes())
            .is_some_and(|rest| rest.ends_with(b"/"));
        // The namespace's own key ends with it.
        is_in_namespace || name == namespace.as_bytes()
    }

    /// Whether only the metadata of an object show that it is meant.
    pub(crate) fn needs_metadata(&self) -> bool {
        self.selector.is_some() || self.release.is_some()
    }

    /// Whether this object is meant by its labels and its release.
    pub(crate) fn fits(&self, object: &Identity, metadata: &Metadata) -> bool {
        if let Some(selector) = &self.selector
            && !selector.matches(&metadata.labels)
        {
            return false;
        }
        let Some(wanted) = &self.release else {
            return true;
        };
        let release = metadata.release(object.namespace.as_deref());
        release.is_some_and(|release| wanted.includes(&release))
    }

    /// Whether keys that are no objects are meant too.
    pub(crate) fn is_everything(&self) -> bool {
        self.namespace.is_none()
            && self.kind.is_none()
            && self.name.is_none()
            && !self.needs_metadata()
    }
}
