//! What the invocations of all functions have in common: the event, the log, the response and the
//! error.

mod error;
pub(crate) mod event;
pub(crate) mod invoke;
mod log;
pub(crate) mod pasted;
pub(crate) mod response;
pub(crate) mod run;
mod sink;
