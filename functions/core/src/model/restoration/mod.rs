//! How snapshots become the volumes of members. A restore and a recovery both do that, and each
//! puts these pieces together in its own way.
//!
//! 1. `source` and `point` say which member is restored from which snapshot, and `stages` in which
//!    order the members start.
//! 2. `planned_volume` describes each new volume, with `size`, `volume_settings` and
//!    [`encryption`].
//! 3. `old_volumes` finds the volumes that have to make way, and [`member_plan`] puts it together.
//! 4. `obstacles` and `membership` give the reasons against it, and `warnings` what the operator
//!    should know.

pub(crate) mod changed_members;
pub mod encryption;
pub mod member_plan;
pub(crate) mod membership;
pub mod new_volume;
pub(crate) mod obstacles;
pub(crate) mod old_volumes;
pub mod overrides;
pub(crate) mod planned_volume;
pub(crate) mod point;
pub(crate) mod size;
pub(crate) mod source;
pub(crate) mod stages;
pub(crate) mod volume_settings;
pub(crate) mod warnings;
