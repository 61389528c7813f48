//! The files in a store that decide what etcd-manager does when it starts.

use jiff::Timestamp;

use crate::model::store::contents::{Control, UnreadableStore};

/// The store of one etcd cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControlFiles {
    /// Its place: `s3://…`.
    pub place: String,
    /// The same with placeholders for the two names, as the setting `STORE` has it.
    /// `None` if `export` already has this setting, as it does in the stack.
    pub template: Option<String>,
    /// Its bucket.
    pub bucket: String,
    /// The marker and the commands.
    pub control: Control,
    /// Its spec, or why that cannot be read.
    pub spec: Result<StoreSpec, UnreadableStore>,
    /// When the spec was last written.
    pub spec_written: Option<Timestamp>,
}

impl ControlFiles {
    /// Whether the store has no marker, no command and no spec, not even one that cannot be read.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.control == Control::default() && self.spec.is_err() && self.spec_written.is_none()
    }
}

/// What etcd-manager is told to make of an etcd cluster. kops writes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreSpec {
    /// The number of members.
    pub members: usize,
    /// The version of etcd.
    pub etcd_version: String,
}
