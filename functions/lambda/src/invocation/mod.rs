//! Invocation handling shared by all functions: events, logging, responses and errors.

pub(crate) mod error;
pub(crate) mod event;
mod log;
pub(crate) mod manual_event;
pub(crate) mod response;
pub(crate) mod run;
mod sink;
