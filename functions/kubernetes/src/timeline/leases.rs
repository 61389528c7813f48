//! Reads the times at which the control plane has renewed its Leases.

use std::collections::BTreeMap;

use etcd_backup_etcd::history::KeyVersion;
use jiff::Timestamp;

use super::clock::Tick;
use crate::decoding::encryption::Keys;
use crate::decoding::envelope::ENCRYPTED;
use crate::decoding::etcd_keys::{self, KeyParts};
use crate::decoding::stored::Stored;
use crate::index::ApiServer;

/// How the folder of these Leases ends.
const FOLDER: &[u8] = b"/leases/kube-system";

/// The renewals in one history, as they were written. Their times may go backwards.
#[derive(Debug, Clone, Default)]
pub(super) struct Renewals {
    /// The last one before the history's first revision.
    pub(super) before_start: Option<Tick>,
    /// Those from the first revision on, oldest first.
    pub(super) reached: Vec<Tick>,
    /// Whether a Lease was encrypted with a key that is not known.
    pub(super) has_encrypted: bool,
}

/// Collects the renewals during a pass through a history, in any order.
pub(super) struct Leases<'k> {
    keys: &'k Keys,
    start: i64,
    /// Which API server is meant is known only after the pass.
    by_prefix: BTreeMap<Vec<u8>, Renewals>,
}

impl<'k> Leases<'k> {
    /// `start` is the first revision of the history.
    pub(super) fn new(keys: &'k Keys, start: i64) -> Self {
        Self {
            keys,
            start,
            by_prefix: BTreeMap::new(),
        }
    }

    pub(super) fn visit(&mut self, version: KeyVersion<'_>) {
        let KeyParts { folder, name } = etcd_keys::split(version.key);
        let (Some(prefix), Some(value)) = (folder.strip_suffix(FOLDER), version.value) else {
            return;
        };
        if !is_of_control_plane(name) {
            return;
        }
        let renewals = self.by_prefix.entry(prefix.to_vec()).or_default();
        let value = self.keys.open(version.key, value);
        renewals.has_encrypted |= value.starts_with(ENCRYPTED);
        let Some(time) = renew_time(&value) else {
            return;
        };
        let renewal = Tick {
            revision: version.revision,
            time,
        };
        if version.revision >= self.start {
            renewals.reached.push(renewal);
        } else if renewals
            .before_start
            .is_none_or(|known| known.revision < version.revision)
        {
            renewals.before_start = Some(renewal);
        }
    }

    /// The renewals of this API server.
    pub(super) fn finish(mut self, api_server: &ApiServer<'_>) -> Renewals {
        let mut own = self.by_prefix.remove(api_server.prefix().as_bytes());
        // Only objects of the core group show a prefix, and an etcd may have none.
        if own.is_none() && api_server.prefix().is_empty() {
            own = self.by_prefix.into_values().next();
        }
        let mut renewals = own.unwrap_or_default();
        renewals.reached.sort_by_key(|renewal| renewal.revision);
        renewals
    }
}

/// If this write renews a Lease of the control plane: the time that it names. An encrypted Lease
/// has none.
#[must_use]
pub fn renewed_at(key: &[u8], value: &[u8]) -> Option<Timestamp> {
    let KeyParts { folder, name } = etcd_keys::split(key);
    if !folder.ends_with(FOLDER) || !is_of_control_plane(name) {
        return None;
    }
    renew_time(value)
}

/// The Leases of nodes and of add-ons would bring in the clocks of many more machines.
fn is_of_control_plane(name: &[u8]) -> bool {
    name == b"kube-controller-manager"
        || name == b"kube-scheduler"
        || name.starts_with(b"apiserver-")
}

fn renew_time(lease: &[u8]) -> Option<Timestamp> {
    let lease = Stored::read(lease).ok()?.object;
    lease["spec"]["renewTime"].as_str()?.parse().ok()
}
