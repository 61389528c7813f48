//! Restore planning, including refusals and warnings. Start with `planner`.

mod confirmation;
mod context;

mod cutover;
mod diagnosis;
mod events;
mod later_stage;
mod members;
mod next_steps;
mod other_history;

mod phase;
pub(crate) mod planner;
pub(crate) mod progress;
pub(crate) mod restore_plan;
mod resume;
mod skipped;
mod stages;
mod suggestion;
mod zones;
