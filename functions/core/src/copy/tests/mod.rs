//! Tests the rules of `copy` on two simulated regions.

mod bounds;
mod regions;
mod retention;
mod source;
mod trust;

pub(crate) use regions::{Fate, Regions};
