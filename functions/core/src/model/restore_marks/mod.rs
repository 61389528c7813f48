//! The tags by which a restore marks the volumes that it makes and those that it retires.

pub mod id;
mod packing;
pub mod retirement;
pub mod role;
