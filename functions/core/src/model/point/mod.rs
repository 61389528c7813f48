//! Recovery points: the snapshots of one etcd cluster for one slot, how long they are kept, and
//! what they show about the etcd cluster.

pub mod ailment;
pub mod at;
pub mod lost;
pub mod recovery_point;
pub mod replaced_data;
pub mod retention;
