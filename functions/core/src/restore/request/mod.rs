//! The event, as a request.
//!
//! `fields` says which fields each mode has, and `accepted` has the requests. The other modules
//! check the fields, beginning with `accept`.

pub(crate) mod accept;
pub(crate) mod accepted;
mod fields;
mod overrides;
mod plan_or_apply;
mod stages;
mod undo;
mod values;
mod which;
