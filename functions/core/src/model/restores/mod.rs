//! The restores that the marks on volumes show.

pub mod events;
pub mod finished;
pub mod made;
pub mod under_way;
