//! What is in the store of an etcd cluster.

use std::cmp::Reverse;

use etcd_backup_contract::export::Maker;
use jiff::Timestamp;

/// Why a store, or a file in it, cannot be read. This is a finding about the store, and the plan
/// decides what follows from it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct UnreadableStore(String);

impl UnreadableStore {
    /// `cause` is the error of S3, or of the file's format.
    pub fn because(cause: impl std::fmt::Display) -> Self {
        Self(cause.to_string())
    }
}

/// Where a store is.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Place {
    /// Its folder: `s3://…`.
    pub url: String,
    /// Its bucket.
    pub bucket: String,
}

/// A backup in a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Backup {
    /// Its folder.
    pub name: String,
    /// The moment that it captured, according to its name.
    pub at: Option<Timestamp>,
    /// Who made it.
    pub maker: Maker,
    /// The compressed db's size in bytes.
    pub bytes: u64,
    /// Whether it is complete: etcd-manager ignores a folder without a meta file.
    pub is_whole: bool,
}

/// What etcd-manager and its tools keep beside the backups.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Control {
    /// Whether the etcd cluster's spec is there.
    pub has_spec: bool,
    /// Whether the marker of a created cluster is there and not empty. Without it, etcd-manager
    /// assumes that the store is new.
    pub has_created: bool,
    /// Commands that etcd-manager has not executed yet, by their keys.
    pub commands: Vec<String>,
}

/// The etcd cluster's spec that a store contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Spec<'a> {
    /// The whole file.
    pub bytes: &'a [u8],
    /// The version of etcd that it names.
    pub etcd_version: &'a str,
}

/// The contents of a store.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Store {
    /// The backups.
    pub backups: Vec<Backup>,
    /// The rest.
    pub control: Control,
}

impl Store {
    /// The complete backups, newest first. Those whose names contain no time come last.
    #[must_use]
    pub fn newest_first(&self) -> Vec<&Backup> {
        let mut whole: Vec<&Backup> = self
            .backups
            .iter()
            .filter(|backup| backup.is_whole)
            .collect();
        whole.sort_by_key(|&backup| Reverse((backup.at, &backup.name)));
        whole
    }
}
