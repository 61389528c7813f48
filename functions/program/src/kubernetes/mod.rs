//! The edge to Kubernetes: it answers the questions of a planner, and sends the calls of a run.

mod cluster;
mod kubeconfig;
mod questions;
mod retry;
mod transport;

pub(crate) use self::cluster::{AT_ONCE, Cluster};
pub(crate) use self::retry::Failure;
