//! Small histories of a cluster, and what the timeline makes of them.

mod causes;
mod changes;
mod choice;
mod churn;
mod clock;
pub(crate) mod etcd;
mod log;
mod random;
mod routine;
