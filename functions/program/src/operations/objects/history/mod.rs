//! Finds etcd's history: in the caller's files, or between the recovery points.

mod files;
mod histories;
mod log;
mod moment;
mod period;
mod points;
mod snapshots;

pub(crate) use histories::{Histories, RECENT};
pub(crate) use log::contract_deletion;
pub(crate) use period::{Period, Start, warning_of_gap};
