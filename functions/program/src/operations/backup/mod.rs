//! Snapshots the etcd volumes of kops clusters, and prunes old recovery points.

mod execute;
mod fit;
mod log;
mod metrics;
mod migrate;
mod run;

pub(crate) use fit::fit;
pub(crate) use run::{Asked, Backup};
