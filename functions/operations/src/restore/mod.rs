//! Makes volumes from etcd snapshots, gives them to the members of kops clusters, and can undo
//! that. It also lists the recovery points, and plans restores.

mod check;
mod error;
mod execute;
mod log;
mod observe;
mod run;

pub use run::Restore;
