//! Planning of member volumes from snapshots. Manual restores and recoveries share these building
//! blocks, but combine them differently.
//!
//! 1. `source` and `point` map each member to its snapshot, and `stages` sets the order in which
//!    the members start.
//! 2. `planned_volume` describes each new volume, using `zones`, `size`, `volume_settings` and
//!    [`encryption`].
//! 3. `old_volumes` finds the volumes to retire, and [`member_plan`] combines the results.
//! 4. `blockers` and `membership` produce refusals, and `warnings` produces warnings for the
//!    operator.
//! 5. `cutover` computes the tag changes that hand a new volume to its member.

pub(crate) mod blockers;
pub(crate) mod changed_members;
pub(crate) mod current_settings;
pub(crate) mod cutover;
pub mod encryption;
pub(crate) mod last_backups;
pub mod member_plan;
pub(crate) mod membership;
pub mod new_volume;
pub(crate) mod newer_data;
pub(crate) mod old_volumes;
pub mod overrides;
pub(crate) mod planned_volume;
pub(crate) mod point;
pub(crate) mod size;
pub(crate) mod source;
pub(crate) mod stages;
pub(crate) mod volume_settings;
pub(crate) mod warnings;
