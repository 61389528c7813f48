//! Finds the API servers that keep their objects in an etcd, and chooses the one that is meant.

use std::collections::{BTreeSet, HashSet};

use etcd_backup_contract::printable;

use super::NoIndex;
use crate::decoding::envelope::may_be_of_core;
use crate::decoding::etcd_keys::{self, Folder, Prefixes};
use crate::decoding::head::Head;
use crate::selection::wanted::Wanted;

/// What a pass through a history has learnt about the API servers.
#[derive(Default)]
pub(crate) struct ApiServers {
    prefixes: Prefixes,
    /// The folders from which the prefixes have learnt.
    folders: HashSet<Box<[u8]>>,
}

/// The API server that is meant.
pub(crate) struct ApiServer<'p> {
    /// The prefixes of all API servers in the etcd.
    prefixes: BTreeSet<&'p str>,
    /// The prefix that the person has given.
    chosen: Option<String>,
}

impl ApiServers {
    /// Learns from a value in this folder. One object of each folder is enough.
    pub(crate) fn learn(&mut self, folder: &[u8], value: &[u8]) {
        if may_be_of_core(value) && !self.folders.contains(folder) {
            let head = Head::read(value);
            self.prefixes
                .learn(&String::from_utf8_lossy(folder), head.as_ref());
            self.folders.insert(folder.into());
        }
    }

    /// If there are several, the person must have named one.
    pub(crate) fn choose(&self, wanted: &Wanted) -> Result<ApiServer<'_>, NoIndex> {
        let prefixes = self.prefixes.all();
        let chosen = wanted.prefix.as_deref().map(etcd_keys::prefix);
        if chosen.is_none() && prefixes.len() > 1 {
            return Err(NoIndex::Shared(for_people(&prefixes)));
        }
        Ok(ApiServer { prefixes, chosen })
    }
}

impl ApiServer<'_> {
    /// Its prefix. Empty if none is known.
    pub(crate) fn prefix(&self) -> &str {
        let found = self.prefixes.first().copied();
        self.chosen.as_deref().or(found).unwrap_or_default()
    }

    /// Says so if no API server has the prefix that the person has given.
    pub(crate) fn doubt(&self) -> Option<String> {
        let chosen = self.chosen.as_deref()?;
        if self.prefixes.is_empty() || self.prefixes.contains(chosen) {
            return None;
        }
        Some(format!(
            "no API server has the prefix `{}` here, only: {}",
            printable::value(chosen),
            printable::list(&for_people(&self.prefixes))
        ))
    }

    /// Whether a key is below the chosen prefix, and not below a longer one of another API server.
    /// Without a choice, all keys are meant.
    pub(crate) fn has(&self, key: &[u8]) -> bool {
        let Some(chosen) = &self.chosen else {
            return true;
        };
        let key = String::from_utf8_lossy(key);
        etcd_keys::below(chosen, &key).is_some()
            && etcd_keys::longest_prefix(&self.prefixes, &key)
                .is_none_or(|longest| longest.len() <= chosen.len())
    }

    /// Takes apart the folder of an object that cannot be read.
    pub(super) fn folder_of_unreadable(&self, folder: &str) -> Folder {
        etcd_keys::of_unreadable(&self.prefixes, folder)
    }
}

/// Each prefix with one `/` before it, also the empty one.
fn for_people(prefixes: &BTreeSet<&str>) -> Vec<String> {
    prefixes
        .iter()
        .map(|prefix| format!("/{}", prefix.trim_start_matches('/')))
        .collect()
}
