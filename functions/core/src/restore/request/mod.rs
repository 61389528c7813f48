//! The event, as a request.

pub(crate) mod accept;
pub(crate) mod accepted;
