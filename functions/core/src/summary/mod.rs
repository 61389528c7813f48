//! The summaries that lead an operator through a manual restore in the Lambda console.

mod events;
pub mod restore;
pub mod status;
pub mod verify;
