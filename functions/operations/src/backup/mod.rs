//! Snapshots the etcd volumes of kops clusters, and prunes old recovery points.

mod acceptance;
mod execute;
mod fit;
mod log;
mod metrics;
mod migrate;
mod readable;
mod run;

pub use fit::fit;
pub use readable::NewPoint;
pub use run::{Asked, Backup};
