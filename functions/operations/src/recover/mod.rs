//! A recovery: it looks, lets the core decide, does that, and looks again. The command does that
//! in one process, and the [`function`] in several invocations.

mod calls;
mod course;
mod driving;
mod failure;
pub mod function;
mod memory;
mod observing;
mod patience;
mod proposing;
mod reading;
mod recovery;
mod stores;
mod streak;

pub use failure::NotBegun;
pub use proposing::ReadLimit;
pub use recovery::{Recovery, Setup};
