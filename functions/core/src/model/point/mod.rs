//! Recovery points: the snapshots of one etcd cluster for one slot, how long they are kept, and
//! what they show about the etcd cluster.

pub(crate) mod advice;
pub mod by_time;
pub(crate) mod damage;
pub mod deletion;
pub(crate) mod divergence;
pub mod failed_backup;
pub mod fresh;
pub mod grouping;
pub(crate) mod last_good;
pub mod recovery_point;
pub(crate) mod removal;
pub mod retention;
pub(crate) mod self_listed;
pub(crate) mod startable;
pub(crate) mod survivor;
pub mod symptom;
pub mod time_limit;
pub(crate) mod usable;
