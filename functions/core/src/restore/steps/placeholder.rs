//! How a step names a volume that may not exist yet.

use crate::model::ec2::ids::Member;
use crate::model::restoration::member_plan::NewVolumes;

/// The id of the member's new volume, or a placeholder while it does not exist.
pub(super) fn new_volume_or_placeholder(member: &Member, made: &NewVolumes) -> String {
    match made.get(member) {
        Some(volume) => volume.to_string(),
        None => format!("<new volume of {member}>"),
    }
}
