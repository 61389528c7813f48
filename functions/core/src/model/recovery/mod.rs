//! The record of a recovery, and what the records of a cluster say together.

pub mod history;
pub mod record;
