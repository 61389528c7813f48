//! The tags of the new volumes that none of kops' programs looks for.

use crate::model::ec2::ids::Member;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::restore_marks::parking::TagChange;
use crate::restore::plan::restore_plan::{MemberPlan, MemberState, NewVolumes, RestorePlan};

impl RestorePlan {
    /// The labels that the new volumes still lack. No program looks for them, and a policy of the
    /// organisation may refuse them.
    #[must_use]
    pub fn labelings(&self, made: &NewVolumes, volumes: &[Volume]) -> Vec<(Member, TagChange)> {
        let labeling = |plan: &MemberPlan| {
            let volume = own(plan, made, volumes)?;
            let write = plan.labels();
            let change = TagChange {
                volume: volume.id.clone(),
                write,
                take: Tags::new(),
            };
            (!tags::has(&volume.tags, &change.write)).then(|| (plan.lineage.member.clone(), change))
        };
        self.tagged_by_now().filter_map(labeling).collect()
    }

    /// The tag changes that remove from the new volumes the tags that policies required only in the
    /// create call (`VOLUME_TAGS`). `kops update cluster` removes all tags that are not in the
    /// cluster's spec (`awstasks/ebsvolume.go`), and Terraform would show them as a change. They
    /// are removed while the volume still has the restore's marks, so that the next run can do it
    /// if this one stops here.
    #[must_use]
    pub fn unrequired(&self, made: &NewVolumes, volumes: &[Volume]) -> Vec<(Member, TagChange)> {
        let unrequired = |plan: &MemberPlan| {
            let volume = own(plan, made, volumes)?;
            let is_left = |(key, value): &(&String, &String)| {
                !plan.full.contains_key(*key) && volume.tags.get(*key) == Some(*value)
            };
            let take: Tags = plan
                .new
                .required
                .iter()
                .filter(is_left)
                .map(|(key, value)| (key.clone(), value.clone()))
                .collect();
            let change = TagChange {
                volume: volume.id.clone(),
                write: Tags::new(),
                take,
            };
            (!change.take.is_empty()).then(|| (plan.lineage.member.clone(), change))
        };
        self.tagged_by_now()
            .filter(|plan| plan.state != MemberState::Live)
            .filter_map(unrequired)
            .collect()
    }
}

fn own<'v>(plan: &MemberPlan, made: &NewVolumes, volumes: &'v [Volume]) -> Option<&'v Volume> {
    let id = made.get(&plan.lineage.member)?;
    volumes.iter().find(|volume| volume.id == *id)
}

impl MemberPlan {
    /// The tags that no program of kops looks for: labels, for costs and the like.
    fn labels(&self) -> Tags {
        let labels = self.full.iter().filter(|(key, _)| !tags::is_kops(key));
        labels
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect()
    }
}
