//! Whether etcd runs after the nodes have started. The program cannot reach etcd, so it takes
//! probes of the members' volumes, and reads their logs.

mod evidence;
mod probing;
pub(super) mod proof;
mod waiting;
mod watcher;

pub(super) use evidence::EtcdHealth;
pub(super) use watcher::Watcher;
