//! Selects the snapshots that a request restores.

mod by_id;
mod foreign;
pub(super) mod history;
pub(super) mod identify;
pub(crate) mod latest;
mod missing;
mod point;
pub(crate) mod select;
pub(crate) mod selected;
mod source_volume;
pub(super) mod zones;
