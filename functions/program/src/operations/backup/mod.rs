//! Snapshots the etcd volumes of kops clusters, and prunes old recovery points.

mod deletion;
mod execute;
mod fit;
mod log;
mod metrics;
mod migrate;
mod readable;
mod run;

pub(crate) use fit::fit;
pub(crate) use readable::NewPoint;
pub(crate) use run::{Asked, Backup};
