//! Decides which snapshots are read for objects of Kubernetes.

mod doubts;
mod request;
mod search;

pub use crate::model::ec2::fields::WhichPoint;
pub use doubts::doubts;
pub use request::{GivenFiles, Request, accepts};
pub use search::{backwards, not_found, steps_to_get};
