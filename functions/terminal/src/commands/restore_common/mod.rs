//! Code shared by `plan`, `apply` and `undo`: their output and suggested follow-up commands. This
//! module is not a command itself.

pub(super) mod change;
mod interrupted;
mod refused;
pub(super) mod related;
pub(super) mod risks;
pub(super) mod screens;
mod sections;

pub(crate) use interrupted::render_interrupted;
pub(super) use related::plan_follow_ups;
pub(super) use sections::{render_refusals, render_steps};
