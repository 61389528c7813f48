//! The function `objects`: reads Kubernetes' objects out of the etcd in a snapshot, or in a file.

mod file;
mod handler;
mod reader;

pub(crate) use file::snapshot_file;
pub(crate) use handler::{Databases, answer};
pub(crate) use reader::Objects;
