//! Reads Kubernetes' objects out of the etcd in a snapshot, or in a file.

mod failed;
mod history;
mod input;
mod reader;
mod run;

pub(crate) use failed::Failed;
pub(crate) use history::{Bounds, Histories, Located, Part, Period, RECENT, Start, warning_of_gap};
pub(crate) use input::{Input, Opened};
pub(crate) use reader::{Objects, Read, Reader};
pub(crate) use run::{Asked, Databases, Found, too_long};
