//! Decides which snapshots to read Kubernetes objects from.

mod fresh;
mod request;
mod search;
mod staleness;

pub use fresh::{FreshPointStatus, FreshWait, PollDecision, pending_point};
pub use request::{FileInputs, ObjectsRequest, PointInTimeSelector, accepts_field, check_order};
pub use search::{not_found, retrieval_steps};
pub use staleness::{verdict_warning, wal_tail_warning};

pub use crate::model::ec2::fields::PointSelector;
