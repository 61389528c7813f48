//! What `plan`, `apply` and `undo` share: their screens, and the commands that lead from one to the
//! next. It is no command itself.

pub(super) mod change;
mod interrupted;
mod refused;
pub(super) mod related;
pub(super) mod risks;
pub(super) mod screens;
mod sections;

pub(crate) use interrupted::interrupted;
pub(super) use related::after_plan;
pub(super) use sections::{refusals, steps};
