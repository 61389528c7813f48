//! The S3 key layout of a backup store.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::etcd_manager::location::StoreLocation;
use crate::etcd_manager::name::{BackupName, EXPORT_PREFIX, format_rfc3339};

const DATA_FILE: &str = "etcd.backup.gz";
const META_FILE: &str = "_etcd_backup.meta";
const CONTROL_PREFIX: &str = "control";
const SPEC_KEY: &str = "control/etcd-cluster-spec";
const CREATED_MARKER_KEY: &str = "control/etcd-cluster-created";
const COMMAND_FILE: &str = "_command.json";

/// Returns whether `key` refers to a backup's data file.
#[must_use]
pub fn is_data_key(key: &str) -> bool {
    key.rsplit('/').next() == Some(DATA_FILE)
}

impl StoreLocation {
    /// Returns the key of a backup's data file, which is a gzipped etcd snapshot.
    #[must_use]
    pub fn data_key(&self, name: &BackupName) -> String {
        self.key(&format!("{name}/{DATA_FILE}"))
    }

    /// Returns the key of a backup's metadata file. etcd-manager writes this file last, and ignores
    /// backups without it.
    #[must_use]
    pub fn meta_key(&self, name: &BackupName) -> String {
        self.key(&format!("{name}/{META_FILE}"))
    }

    /// Returns the key of the etcd cluster's spec, which etcd-manager writes.
    #[must_use]
    pub fn spec_key(&self) -> String {
        self.key(SPEC_KEY)
    }

    /// Returns the key for a command written at `now`.
    #[must_use]
    pub fn command_key(&self, now: Timestamp) -> String {
        self.key(&format!(
            "{CONTROL_PREFIX}/{}-000000/{COMMAND_FILE}",
            format_rfc3339(now)
        ))
    }

    /// Returns the key of the marker that records that `plan` was applied. The key has the same
    /// prefix as exported backups, so the bucket's lifecycle rule for exports also deletes the
    /// marker. etcd-manager does not treat the marker as a backup.
    #[must_use]
    pub fn applied_marker_key(&self, plan: &str) -> String {
        self.key(&format!("{EXPORT_PREFIX}applied/{plan}"))
    }

    /// Returns the common prefix of all keys in this store.
    #[must_use]
    pub fn key_prefix(&self) -> String {
        format!("{}/", self.prefix)
    }

    /// Returns the common prefix of the cluster-created marker, the spec and the commands.
    #[must_use]
    pub fn control_prefix(&self) -> String {
        self.key(&format!("{CONTROL_PREFIX}/"))
    }

    fn key(&self, rest: &str) -> String {
        format!("{}/{rest}", self.prefix)
    }
}

/// The contents of a store.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct StoreListing {
    /// The backups in the store, sorted by name.
    pub backups: Vec<BackupEntry>,
    /// Whether the etcd cluster's spec exists.
    pub has_spec: bool,
    /// Whether the cluster-created marker exists and is not empty. With an empty marker,
    /// etcd-manager does nothing at all.
    pub has_created_marker: bool,
    /// The keys of pending commands. etcd-manager looks for them at any depth below
    /// `control_prefix`.
    pub commands: Vec<String>,
}

/// One backup in a store listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupEntry {
    /// The backup's name.
    pub name: BackupName,
    /// The size of the data file in bytes.
    pub bytes: u64,
    /// Whether both the data file and the metadata file exist and are not empty. etcd-manager
    /// itself only checks for the metadata file.
    pub is_complete: bool,
}

/// The sizes in bytes of a backup's two files, with 0 for a missing file.
#[derive(Default)]
struct BackupFileSizes {
    data: u64,
    meta: u64,
}

impl StoreListing {
    /// Builds a listing from the keys and sizes of all objects in a store. Keys that etcd-manager
    /// does not use are ignored.
    #[must_use]
    pub fn from_objects<'k>(
        location: &StoreLocation,
        objects: impl IntoIterator<Item = (&'k str, u64)>,
    ) -> Self {
        let mut listing = Self::default();
        let mut backups: BTreeMap<BackupName, BackupFileSizes> = BTreeMap::new();
        for (key, bytes) in objects {
            let Some(rest) = key.strip_prefix(&location.key_prefix()) else {
                continue;
            };
            if rest == SPEC_KEY {
                listing.has_spec = true;
            }
            if rest == CREATED_MARKER_KEY {
                listing.has_created_marker = bytes > 0;
            }
            let Some((prefix, file)) = rest.split_once('/') else {
                continue;
            };
            if prefix == CONTROL_PREFIX && file.rsplit('/').next() == Some(COMMAND_FILE) {
                listing.commands.push(key.to_owned());
            }
            let Ok(name) = BackupName::parse(prefix) else {
                continue;
            };
            match file {
                DATA_FILE => backups.entry(name).or_default().data = bytes,
                META_FILE => backups.entry(name).or_default().meta = bytes,
                _ => {}
            }
        }
        listing.backups = backups
            .into_iter()
            .map(|(name, sizes)| BackupEntry {
                name,
                bytes: sizes.data,
                is_complete: sizes.data > 0 && sizes.meta > 0,
            })
            .collect();
        listing
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd_manager::location::StoreTemplate;

    fn test_location() -> StoreLocation {
        StoreTemplate::parse("s3://bucket/{cluster}/{etcd_cluster}")
            .expect("the template should parse")
            .resolve("k8s.example.com", "main")
    }

    #[test]
    fn keys_match_etcd_manager_layout() {
        let name = BackupName::parse("2026-11-23T02:00:00Z-000001").expect("the name should parse");
        assert_eq!(
            test_location().data_key(&name),
            "k8s.example.com/main/2026-11-23T02:00:00Z-000001/etcd.backup.gz"
        );
        assert_eq!(
            test_location().meta_key(&name),
            "k8s.example.com/main/2026-11-23T02:00:00Z-000001/_etcd_backup.meta"
        );
        assert_eq!(
            test_location().spec_key(),
            "k8s.example.com/main/control/etcd-cluster-spec"
        );
        let now = "2026-11-23T03:00:00.9Z"
            .parse()
            .expect("the time should parse");
        assert_eq!(
            test_location().command_key(now),
            "k8s.example.com/main/control/2026-11-23T03:00:00Z-000000/_command.json"
        );
        assert_eq!(
            test_location().applied_marker_key("plan"),
            "k8s.example.com/main/etcd-volume-backup-applied/plan"
        );
    }

    #[test]
    fn complete_backup_needs_data_and_metadata() {
        let keys = [
            ("a/etcd.backup.gz", 10),
            ("a/_etcd_backup.meta", 132),
            ("half/etcd.backup.gz", 10),
            ("no-data/_etcd_backup.meta", 132),
            ("empty-data/etcd.backup.gz", 0),
            ("empty-data/_etcd_backup.meta", 132),
            ("empty-meta/etcd.backup.gz", 10),
            ("empty-meta/_etcd_backup.meta", 0),
            ("control/etcd-cluster-spec", 40),
            ("control/etcd-cluster-created", 0),
            ("control/2026-11-23T03:00:00Z-000000/_command.json", 200),
            ("control/_command.json", 200),
            ("control/a/b/_command.json", 200),
            ("control/a/not_command.json", 200),
            ("a/_command.json", 200),
            ("a/b/_etcd_backup.meta", 132),
            ("a/", 0),
            ("a/other", 1),
            ("etcd-volume-backup-applied/2026-11-23T02:21:00Z-2f1b", 200),
            ("file", 1),
            ("b c/etcd.backup.gz", 1),
        ];
        let keys = keys.map(|(key, bytes)| (format!("k8s.example.com/main/{key}"), bytes));
        let elsewhere = [("k8s.example.com/main-2/a/etcd.backup.gz", 5)];
        let listing = StoreListing::from_objects(
            &test_location(),
            keys.iter()
                .map(|(key, bytes)| (key.as_str(), *bytes))
                .chain(elsewhere),
        );
        let found: Vec<_> = listing
            .backups
            .iter()
            .map(|backup| (backup.name.as_str(), backup.bytes, backup.is_complete))
            .collect();
        let incomplete = [
            ("empty-data", 0, false),
            ("empty-meta", 10, false),
            ("half", 10, false),
            ("no-data", 0, false),
        ];
        assert_eq!(found, [&[("a", 10, true)][..], &incomplete].concat());
        assert!(
            !listing.has_created_marker,
            "an empty marker should be ignored"
        );
        assert!(
            StoreListing::from_objects(
                &test_location(),
                [("k8s.example.com/main/control/etcd-cluster-created", 1)]
            )
            .has_created_marker
        );
        let commands = [
            "2026-11-23T03:00:00Z-000000/_command.json",
            "_command.json",
            "a/b/_command.json",
        ];
        assert_eq!(
            listing.commands,
            commands.map(|file| format!("k8s.example.com/main/control/{file}"))
        );
    }
}
