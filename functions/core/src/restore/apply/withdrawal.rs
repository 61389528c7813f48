//! The tag changes by which a restore that cannot go on takes its volumes out of the way.

use jiff::Timestamp;

use super::lookup::{find, has_work_for};
use crate::model::ec2::tags::Tags;
use crate::model::ec2::volume::Volume;
use crate::model::restoration::member_plan::NewVolumes;
use crate::model::restore_marks::retirement::{self, TagChange, discovery};
use crate::restore::plan::restore_plan::RestorePlan;

impl RestorePlan {
    /// The tag changes that withdraw this restore's volumes, so that they belong to no member. A
    /// later stage withdraws only its own, and the members of the first one keep running.
    #[must_use]
    pub fn withdrawals(
        &self,
        made: &NewVolumes,
        volumes: &[Volume],
        now: Timestamp,
    ) -> Vec<TagChange> {
        // Volumes for inspection never belonged to a member.
        if !self.cut_over {
            return Vec::new();
        }
        let mut withdrawals = Vec::new();
        for (member, id) in made {
            if has_work_for(self, member)
                && let Some(volume) = find(volumes, id)
            {
                let change = withdrawal(volume, now);
                if !change.take.is_empty() {
                    withdrawals.push(change);
                }
            }
        }
        withdrawals
    }
}

/// Retires a new volume. If it has no room to save its tags, they are removed without saving: the
/// snapshot has them too.
fn withdrawal(volume: &Volume, now: Timestamp) -> TagChange {
    retirement::retire(volume, None, None, now).unwrap_or_else(|_| TagChange {
        volume: volume.id.clone(),
        write: Tags::new(),
        take: discovery(&volume.tags),
    })
}
