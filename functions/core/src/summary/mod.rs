//! The summaries that lead an operator through a manual restore in the Lambda console.

mod events;
pub mod restore;
#[cfg(test)]
pub(crate) mod rules;
pub mod status;
pub mod verify;
