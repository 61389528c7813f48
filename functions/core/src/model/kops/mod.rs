//! Models of how kops, protokube and etcd-manager handle etcd volumes.

pub mod acceptance;
pub mod discovery;
pub mod generation;
pub mod spec;
pub mod terraform;
pub(crate) mod zone_outage;
