//! Pulls recovery points from another region, and prunes the copies.

mod run;
mod start;

pub use run::CopyService;
