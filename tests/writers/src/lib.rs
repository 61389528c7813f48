//! Writes etcd databases and WALs for tests and benchmarks.
//!
//! This crate is independent of the production code, so that it does not repeat a parser's
//! mistakes. It does not validate its input, because tests also need damaged and hostile files.

#![allow(
    clippy::expect_used,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "only tests use this crate, and they fail by panicking"
)]

pub mod bbolt;
pub mod database;
pub mod kubernetes;
pub mod mvcc;
pub mod protobuf;
pub mod wal;
