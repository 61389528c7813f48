//! What an account has: its etcd clusters, their members, and the snapshots that count or do not.

pub mod former;
pub mod list;
pub mod missed;
pub mod own_and_doubtful;
pub mod uncounted;
