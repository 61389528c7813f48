//! Copies the database of a snapshot into etcd-manager's backup store, and watches that store.

mod backup;
mod candidates;
mod command;
mod copy;
mod error;
mod local_copy;
mod parts;
mod run;
mod search;
mod snapshot;
mod store;
mod watch;

use crate::aws::config::ExportConfig;
use crate::aws::ebs::Ebs;
use crate::aws::ec2::Ec2;
use crate::aws::s3::S3;

/// The operation, ready for its requests.
pub struct Export {
    /// Its settings.
    pub config: ExportConfig,
    ec2: Ec2,
    ebs: Ebs,
    s3: S3,
}
