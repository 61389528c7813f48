//! The plan, the reasons against it, and what the operator should know.

pub(crate) mod as_shown;
pub(crate) mod events;
pub(crate) mod hazards;
pub(crate) mod in_the_way;
pub(crate) mod membership;
pub(crate) mod paths;
pub(crate) mod planner;
pub(crate) mod progress;
pub(crate) mod restore_plan;
pub(crate) mod stages;
pub(crate) mod warnings;
