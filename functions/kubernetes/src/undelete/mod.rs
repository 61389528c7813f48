//! Decides how deleted objects come back through an API server. Nothing here makes a call.
//!
//! A [`Survey`] asks [`Question`]s about the cluster until it has a [`Plan`]. A [`Run`] of that
//! plan gives out a [`Course`] for each object whose turn it is, and a course gives out [`Call`]s.
//! No state is kept outside the cluster: an object names our field manager until it is finished, so
//! a later run goes on where an earlier one was killed.

mod api;
mod body;
mod catalog;
mod course;
mod judge;
mod managers;
mod plan;
mod report;
mod run;
mod seen;
mod status;
mod survey;
mod task;
#[cfg(test)]
mod tests;
mod versions;

pub use api::{Address, Call, Collection, Permission, Question, Refused, Resource};
pub use course::{Course, End};
pub use plan::{Plan, Sameness};
pub use report::{Explained, Report};
pub use run::{Run, Turn};
pub use seen::Seen;
pub use survey::{Survey, Terms};
