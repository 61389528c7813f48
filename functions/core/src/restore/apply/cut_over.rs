//! The tag changes of the cut-over: the old volumes lose kops' tags, and then the new ones get
//! them.

use std::iter;

use jiff::Timestamp;

use crate::model::ec2::ids::{Member, VolumeId};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::kops::discovery::claims;
use crate::model::restoration::new_volume::PRIVATE;
use crate::model::restore_marks::parking::{self, TagChange, discovery, is_retired_for};
use crate::restore::plan::restore_plan::{MemberState, NewVolumes, RestorePlan};

impl RestorePlan {
    /// The tag changes that retire the old volumes, each with its member. An error if one cannot be
    /// retired now.
    pub fn retirements(
        &self,
        made: &NewVolumes,
        volumes: &[Volume],
        now: Timestamp,
    ) -> Result<Vec<(Member, TagChange)>, String> {
        // Nothing is retired if the new volume cannot take its place.
        self.taggings(made, volumes)?;
        let replaced = self.members.iter().map(|plan| {
            (
                &plan.lineage,
                &plan.old,
                made.get(&plan.lineage.member),
                false,
            )
        });
        let emptied = self
            .emptied
            .iter()
            .map(|plan| (&plan.lineage, &plan.old, self.heir(made), true));
        let mut retirements = Vec::new();
        for (lineage, old, new, joins_empty) in replaced.chain(emptied) {
            // The client token may have led to a volume that is already live.
            let is_old = |volume: &&Volume| old.contains(&volume.id) && new != Some(&volume.id);
            for volume in volumes.iter().filter(is_old) {
                let begun = is_retired_for(&volume.tags, Some(&self.id), new);
                if discovery(&volume.tags).is_empty() || !(begun || claims(&volume.tags, lineage)) {
                    continue;
                }
                retirements.push((
                    lineage.member.clone(),
                    self.retirement(volume, (new, joins_empty), now)?,
                ));
            }
        }
        Ok(retirements)
    }

    fn retirement(
        &self,
        volume: &Volume,
        (new, joins_empty): (Option<&VolumeId>, bool),
        now: Timestamp,
    ) -> Result<TagChange, String> {
        if volume.is_attached() && !self.allow_attached {
            return Err(format!(
                "{} has been attached since the plan: detach it, or make a new plan that allows \
                 attached volumes",
                volume.id
            ));
        }
        let retirement = if joins_empty {
            parking::retire_emptied(volume, &self.id, new, now)
        } else {
            parking::retire(volume, Some(&self.id), new, now)
        };
        retirement.map_err(|unfit| format!("{}: {unfit}", volume.id))
    }

    /// The tag changes that withdraw this restore's volumes, so that they belong to no member. If a
    /// volume has no room to park its tags, they are removed without parking: the snapshot has them
    /// too. Volumes for inspection never belonged to a member.
    #[must_use]
    pub fn withdrawals(
        &self,
        made: &NewVolumes,
        volumes: &[Volume],
        now: Timestamp,
    ) -> Vec<TagChange> {
        if !self.cut_over {
            return Vec::new();
        }
        let own = made
            .iter()
            .filter(|(member, _)| self.is_about(member))
            .map(|(_, id)| id);
        let own = own.filter_map(|id| volumes.iter().find(|volume| volume.id == *id));
        let withdrawal = |volume: &Volume| {
            let without_parking = |_| TagChange {
                volume: volume.id.clone(),
                write: Tags::new(),
                take: discovery(&volume.tags),
            };
            parking::retire(volume, None, None, now).unwrap_or_else(without_parking)
        };
        own.map(withdrawal)
            .filter(|change| !change.take.is_empty())
            .collect()
    }

    /// The tags that the new volumes get, and those that they lose afterwards. An error if one of
    /// them can no longer be used.
    pub fn taggings(
        &self,
        made: &NewVolumes,
        volumes: &[Volume],
    ) -> Result<Vec<(Member, TagChange)>, String> {
        let mut taggings = Vec::new();
        for plan in self
            .tagged_by_now()
            .filter(|plan| plan.state != MemberState::Live)
        {
            let id = made.get(&plan.lineage.member);
            let Some(volume) = volumes.iter().find(|volume| Some(&volume.id) == id) else {
                continue;
            };
            let kops = plan.kops_tags();
            let write = if tags::has(&volume.tags, &kops) {
                Tags::new()
            } else {
                kops.into_iter().chain(restored_volumes(made)).collect()
            };
            // A volume that is not `available` must not be found, because protokube would try to
            // attach it anyway.
            if !write.is_empty() && (volume.state != VolumeState::Available || volume.is_attached())
            {
                return Err(format!(
                    "{} is `{}`, not `available`: detach it",
                    volume.id, volume.state
                ));
            }
            let value = |key: &str| write.get(key).or_else(|| volume.tags.get(key)).cloned();
            let take = PRIVATE
                .into_iter()
                .filter_map(|key| Some((key.to_owned(), value(key)?)))
                .collect();
            taggings.push((
                plan.lineage.member.clone(),
                TagChange {
                    volume: volume.id.clone(),
                    write,
                    take,
                },
            ));
        }
        Ok(taggings)
    }

    /// The marks for the volumes that wait for a later stage. They are the last ones to name the
    /// restore's other volumes.
    #[must_use]
    pub fn waiting_marks(&self, made: &NewVolumes) -> Vec<TagChange> {
        let waiting = self.members.iter().filter(|plan| plan.stage > self.stage);
        let waiting = waiting.filter_map(|plan| made.get(&plan.lineage.member));
        let mark = |volume: &VolumeId| TagChange {
            volume: volume.clone(),
            write: restored_volumes(made).collect(),
            take: Tags::new(),
        };
        waiting.map(mark).collect()
    }
}

/// The mark by which `list` finds all volumes of an unfinished restore, also those that members
/// already have. Its value has room for 11 volumes, and no etcd cluster has that many members.
fn restored_volumes(made: &NewVolumes) -> impl Iterator<Item = (String, String)> {
    let volumes: Vec<&str> = made.values().map(VolumeId::as_str).collect();
    iter::once((tags::RESTORED_VOLUMES.to_owned(), volumes.join(",")))
}
