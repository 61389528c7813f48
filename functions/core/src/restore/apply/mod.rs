//! The steps of an apply: the safety check before each one, and the tags that it changes.

pub(crate) mod availability;
pub(crate) mod custom_tags;
pub(crate) mod cutover;
pub(crate) mod kms_keys;
mod lookup;
mod overtaken;
pub(crate) mod preflight;
pub(crate) mod progress;
pub(crate) mod step_check;
pub(crate) mod withdrawal;
