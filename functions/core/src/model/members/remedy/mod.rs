//! Words the remedies that an assessment calls for, and puts them in a safe order.

pub(super) mod finding;
pub(super) mod offer;
pub(super) mod outage;
pub(super) mod shared_nodes;
mod steps;
