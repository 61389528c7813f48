//! An EC2 client that uses this project's types.

mod client;
mod clock;
mod convert;
mod copies;
mod encryption;
mod instances;
mod list;
mod locks;
mod optional;
mod presign;
mod read;
mod status_checks;
mod write;

pub use client::{Ec2Client, Permit};
pub(crate) use optional::optional_lookup;
pub use read::{MAX_FILTER_VALUES, WithWarnings};
