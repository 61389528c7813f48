//! The nodes that a recovery replaces: those with etcd, and those with only an API server, whose
//! caches are newer than the restored data. They are chosen by their groups, because whoever runs
//! on an instance may be able to change its tags.

mod control_plane;
mod obstacles;
mod starting;
mod stopping;

pub(super) use control_plane::{ControlPlane, sizes_to_record};
