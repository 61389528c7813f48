//! Remembers the custom tags that a policy refused. EC2 counts refused calls too, and in a fleet
//! the volumes often have the same custom tags. So later snapshots are taken without them at once.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use etcd_backup_core::model::ec2::tags::Tags;

use crate::aws::error::AwsError;

/// The custom tags that a policy refused in this run, each set with EC2's response.
#[derive(Default)]
pub(super) struct RefusedCustomTags(Mutex<BTreeMap<Tags, AwsError>>);

impl RefusedCustomTags {
    pub(super) fn add(&self, custom_tags: Tags, denied: AwsError) {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(custom_tags, denied);
    }

    /// EC2's response, if it has refused these custom tags.
    pub(super) fn find(&self, custom_tags: &Tags) -> Option<AwsError> {
        let refused = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        refused.get(custom_tags).cloned()
    }
}
