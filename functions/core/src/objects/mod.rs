//! Decides which snapshots to read Kubernetes objects from.

mod fresh;
mod request;
mod search;
mod staleness;

pub use fresh::{FreshPointStatus, FreshWait, PollDecision};
pub use request::{FileInputs, ObjectsRequest, PointInTimeSelector, accepts_field, check_order};
pub use search::{LastState, not_found, retrieval_steps, suggest_find};
pub use staleness::{verdict_warning, wal_tail_warning};

pub use crate::model::ec2::fields::PointSelector;
