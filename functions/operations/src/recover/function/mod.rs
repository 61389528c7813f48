//! Runs a recovery across Lambda invocations: the plan, its `apply`, and the steps of an execution.
//! Each invocation has its own `RecoveryRunner`, so cached snapshot blocks do not outlive it.

mod apply;
mod check;
mod clients;
mod encoding;
mod follow;
mod plan;
mod replacement;
mod request;
mod run;
mod step;

pub use clients::RecoverService;
