//! Runs a recovery as a reconciliation loop: observe AWS, get the next action from the core crate,
//! execute it and repeat. The CLI does this in one process, and the Lambda [`function`] across
//! several invocations.

mod calls;
mod error;
pub mod function;
mod inspect;
mod lifecycle;
mod observe;
mod propose;
mod reconcile;
mod recovery;
mod replacement;
mod retry;
mod retry_state;
mod snapshot_pauses;
mod stores;
mod streak;

pub use error::RecoveryStartError;
pub use propose::SurvivorReadLimit;
pub use recovery::{RecoveryRunner, RecoverySetup};
