//! Writes etcd's databases and logs for the tests and the benchmarks.
//!
//! This crate does not use the functions' code, so that a mistake in a reader is not repeated here.
//! It does not check what it is given, because tests need damaged and hostile files too.

#![allow(
    clippy::expect_used,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "only tests use it, and these fail by panicking"
)]

pub mod bbolt;
pub mod database;
pub mod kubernetes;
pub mod mvcc;
pub mod protobuf;
pub mod wal;
