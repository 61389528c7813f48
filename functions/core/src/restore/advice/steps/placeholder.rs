//! Placeholders in operator steps for volumes that do not exist yet.

use crate::model::ec2::ids::Member;
use crate::model::volume_plan::member_plan::NewVolumeIds;

/// Returns the ID of the member's new volume, or a placeholder if it does not exist yet.
pub(super) fn new_volume_or_placeholder(member: &Member, created: &NewVolumeIds) -> String {
    match created.get(member) {
        Some(volume) => volume.to_string(),
        None => format!("<new volume of {member}>"),
    }
}
