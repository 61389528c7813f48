//! A recovery in invocations: a plan, its `apply`, and the steps of an execution. Each has a
//! `Recovery` of its own, so no block of a snapshot outlives it.

mod apply;
mod check;
mod clients;
mod follow;
mod packing;
mod plan;
mod request;
mod run;
mod step;

pub use clients::Recover;
