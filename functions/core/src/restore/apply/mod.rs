//! Between the steps of an apply: may the next one be taken, and which tags does it change?

pub(crate) mod asking;
pub(crate) mod availability;
pub(crate) mod custom_tags;
pub(crate) mod cut_over;
pub(crate) mod done;
pub(crate) mod keys;
mod lookup;
pub(crate) mod step_check;
pub(crate) mod withdrawal;
