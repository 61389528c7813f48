//! Warnings about the new volumes, shown to the operator before the cutover.

mod changed_settings;
mod differences;
mod encryption;
mod forecast;

pub(crate) use changed_settings::kept_settings_warnings;
pub(crate) use differences::{
    custom_tag_warnings, name_change_warning, volume_difference_warnings,
};
pub(crate) use encryption::{default_encryption_warnings, encryption_changes};
pub(crate) use forecast::{discovery_warning, predict_blank_discovery, predict_discovery};
