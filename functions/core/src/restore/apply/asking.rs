//! The changes about which EC2 is asked before a restore makes them.

use jiff::Timestamp;

use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::restore_marks::parking::{self, TagChange, placeholder};
use crate::restore::plan::restore_plan::RestorePlan;

impl RestorePlan {
    /// The tag changes of the old volumes, each with its member. They are used to ask EC2 whether
    /// it would allow them. An undo writes the removed tags again, so these are among the written
    /// ones.
    #[must_use]
    pub fn would_retire(&self, volumes: &[Volume], now: Timestamp) -> Vec<(Member, TagChange)> {
        let members = self
            .members
            .iter()
            .map(|one| (&one.lineage.member, &one.old));
        let all = members.chain(
            self.emptied
                .iter()
                .map(|one| (&one.lineage.member, &one.old)),
        );
        let each = all.flat_map(|(member, old)| old.iter().map(move |id| (member, id)));
        let change = |(member, id): (&Member, &VolumeId)| {
            let volume = volumes.iter().find(|volume| volume.id == *id)?;
            let mut change =
                parking::retire(volume, Some(&self.id), placeholder().as_ref(), now).ok()?;
            change.write.extend(change.take.clone());
            Some((member.clone(), change))
        };
        each.filter_map(change).collect()
    }
}
