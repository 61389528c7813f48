//! Domain types for EC2 IDs, tags and volumes, including the tags that kops writes.

pub(crate) mod cleanup_marks;
pub mod commands;
pub mod digest;
pub(crate) mod fields;
pub mod ids;
pub mod node_state;
pub(crate) mod outcomes;
pub mod patterns;
pub mod recorded_volume;
pub mod required_tags;
pub mod scope;
pub(crate) mod shared_warning;
pub mod slot;
pub mod status_checks;
mod tag_syntax;
pub mod tags;
pub(crate) mod typos;
pub mod volume;
pub(crate) mod warning;
