//! Restore planning, including refusals and warnings. Start with `planner`.

mod confirmation;
mod context;
mod cutover;
mod events;
mod joint_events;
mod later_stage;
mod members;
mod phase;
pub(crate) mod planner;
pub(crate) mod progress;
pub(crate) mod restore_plan;
mod resume;
mod settings;
mod shared_zones;
mod stages;
mod zones;
