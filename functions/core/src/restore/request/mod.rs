//! Validates restore events and converts them into requests.
//!
//! `fields` defines the fields of each mode, and `validated` defines the request types. The other
//! modules validate the fields, starting with `joint` and then `parse`.

mod fields;
pub(crate) mod joint;
mod overrides;
pub(crate) mod parse;
mod plan_or_apply;
mod selector;
mod stages;
pub(crate) mod to_event;
mod undo;
pub(crate) mod validated;
mod values;
