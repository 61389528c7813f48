//! etcd-manager's backup store, as far as another tool must know it: its place, the names of its
//! folders and files, their contents, and the parts of a backup.
//!
//! Checked against etcd-manager v3.0.20260707: `pkg/backup` (layout, meta), `pkg/commands`
//! (commands), `pkg/backupcontroller` (cleanup) and what the program did with each file.
//!
//! Nothing else in this project knows these things.

mod file;
mod layout;
mod location;
mod name;
mod protobuf_json;

pub use file::{DbDigest, ReadError, Writer, read};
pub use layout::{BackupFolder, StoreListing, is_data};
pub use location::{FolderSearch, InvalidLocation, StoreLocation, StoreNames, Template};
pub use name::{InvalidName, Name};
pub use protobuf_json::{ClusterSpec, MOST_BYTES, Malformed, Meta, restore_command};
