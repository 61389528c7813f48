//! How snapshots become the volumes of members. A restore and a recovery both do that.

pub mod blueprint;
pub mod encryption;
pub mod new_volume;
pub mod overrides;
