//! The nodes that a recovery replaces: etcd nodes, and API-server-only nodes, whose caches are
//! newer than the restored data. Nodes are selected by Auto Scaling group, because a workload may
//! be able to change its instance's tags.

mod blockers;
mod control_plane;
mod starting;
mod stopping;

pub(super) use blockers::{check_delete_on_termination, launch_blockers};
pub(super) use control_plane::{ControlPlaneView, sizes_to_record};
