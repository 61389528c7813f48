//! Reads Kubernetes' objects out of the etcd in a snapshot, or in a file.

mod input;
mod reader;
mod run;

pub(crate) use input::{Input, Opened};
pub(crate) use reader::{Failed, Objects, Read, Reader, Searched};
pub(crate) use run::{Asked, Databases, Found, too_long};
