//! Brings deleted objects back: it finds the moment, has the plan made, and makes its calls.

mod last_change;
mod period;
mod proposal;
mod search;
mod undeletion;

pub(crate) use period::take_back_period;
pub(crate) use proposal::{MomentReason, PlannedPeriod, Proposal};
pub(crate) use search::search;
pub(crate) use undeletion::Undeletion;
