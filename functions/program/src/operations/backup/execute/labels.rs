//! Remembers the labels that a policy refused. EC2 counts refused calls too, and in a fleet the
//! volumes often have the same labels. So later snapshots are taken without them at once.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use etcd_backup_core::model::ec2::tags::Tags;

use crate::aws::failure::Failure;

/// The labels that a policy refused in this run, each set with EC2's answer.
#[derive(Default)]
pub(super) struct RefusedLabels(Mutex<BTreeMap<Tags, Failure>>);

impl RefusedLabels {
    pub(super) fn add(&self, labels: Tags, denied: Failure) {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(labels, denied);
    }

    /// EC2's answer, if it has refused these labels.
    pub(super) fn find(&self, labels: &Tags) -> Option<Failure> {
        let refused = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        refused.get(labels).cloned()
    }
}
