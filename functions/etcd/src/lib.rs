//! Determines whether etcd could start from a volume, using only read access to its blocks.
//!
//! [`inspect()`] works from the outside in: the file system ([`files`]: ext4, with its journal
//! replayed in memory), the data directory, bbolt, the WAL and the `.snap` files, and finally the
//! consistency rules between them. It cannot prove that all data is intact. It reports whether the
//! volume is *structurally restorable*, and at which revision.
//!
//! Invariants:
//! - The verdict depends only on the disk's contents. If the block source fails, the result is
//!   [`BlockSourceError`], never a corrupt disk.
//! - Unknown formats are `unsupported`, never corrupt.
//! - The disk is untrusted. Every size is checked against a limit before allocating, every loop
//!   terminates, and every page and block is visited a bounded number of times.
//! - This crate does not use the clock, the environment or the network.

pub mod bbolt;
mod blocks;
mod consistency;
mod data_dir;
mod database;
mod db_position;
mod error;
mod etcd_2;
pub mod etcd_manager;
pub mod file_format;
pub mod files;
mod free_space;
pub mod history;
#[cfg(test)]
mod hostile;
mod inspect;
mod inspection;
mod legacy_startup;
mod log;
mod pki;
mod problems;
pub mod protobuf;
mod runtime_checks;
mod size;
mod snap;
mod startup;
mod state;
mod store;
#[cfg(test)]
mod tests;
mod version;
mod wal;

pub use blocks::{BlockSource, BlockSourceError, SourceFault};
pub use database::{DbSummary, EtcdDatabase, check_db};
pub use db_position::read_db_position;
pub use etcd_backup_contract::findings::{EtcdId, Findings};
pub use etcd_backup_contract::point::Verdict;
pub use inspect::{assess_volume, inspect, inspect_data_dir, mount_and_inspect};
pub use inspection::{EtcdMember, InspectionDepth, VolumeInspection};
pub use size::data_bytes;
pub use store::REVISION_KEY_LEN;
