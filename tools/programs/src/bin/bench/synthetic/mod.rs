//! Writes the volume of an etcd that has never run, in any size.

pub(crate) mod image;
pub(crate) mod object;
pub(crate) mod store;
pub(crate) mod wal;
