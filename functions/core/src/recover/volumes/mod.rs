//! Makes a recovery's volumes, and changes the tags by which the members find theirs.
//!
//! Each change first writes tags, and removes others only when EC2 shows the written ones. All
//! volumes that must not be used lose kops' tags before any other gets them.

mod cut_back;
mod cut_over;
mod generations;
mod making;
mod retiring;

pub(super) use generations::Volumes;
