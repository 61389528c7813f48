//! The state of a restore that the model tracks.

use std::collections::{BTreeMap, BTreeSet};

use scenarios::tag_history::claims;
use scenarios::tags::TagMap;
use serde_json::{Value, json};

use super::replay::VolumeStates;
use super::simulation::{CLUSTER, MEMBERS};

/// A restore that was planned.
#[derive(Clone, Debug)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "the booleans are independent event fields and progress flags"
)]
pub(super) struct TrackedRestore {
    pub(super) id: String,
    /// The index of the recovery point being restored.
    pub(super) point: usize,
    /// The members restored from snapshots. Those in `emptied` join on blank volumes instead.
    pub(super) members: Vec<&'static str>,
    pub(super) emptied: Vec<&'static str>,
    pub(super) stages: Vec<Vec<String>>,
    pub(super) is_for_inspection: bool,
    pub(super) allow_attached: bool,
    pub(super) replace: bool,
    pub(super) apply: Value,
    /// The second stage's event, once a response has provided it.
    pub(super) second_stage_event: Option<Value>,
    /// The volumes that the restore created, keyed by member.
    pub(super) created: BTreeMap<String, String>,
    /// The original tags of the members' old volumes, keyed by volume ID.
    pub(super) original_tags: BTreeMap<String, TagMap>,
    /// The old volumes that the restore has retired or started to retire.
    pub(super) retired: BTreeSet<String>,
    /// Whether an apply or a second stage has succeeded.
    pub(super) has_applied: bool,
}

impl TrackedRestore {
    /// Reads a restore from a plan that can be applied.
    pub(super) fn from_plan(
        plan: &Value,
        point: usize,
        emptied: Vec<&'static str>,
        replace: bool,
    ) -> Self {
        let apply = plan["apply"].clone();
        let member_name =
            |member: &Value| MEMBERS.into_iter().find(|name| *name == member["member"]);
        let members = plan["members"]
            .as_array()
            .unwrap()
            .iter()
            .filter_map(member_name);
        let stage = |stage: &Value| {
            let members = stage.as_array().unwrap().iter();
            members
                .map(|member| member.as_str().unwrap().to_owned())
                .collect()
        };
        Self {
            id: apply["id"].as_str().unwrap().to_owned(),
            point,
            members: members.filter(|member| !emptied.contains(member)).collect(),
            emptied,
            stages: plan["stages"]
                .as_array()
                .into_iter()
                .flatten()
                .map(stage)
                .collect(),
            is_for_inspection: apply["cut_over"] == false,
            allow_attached: apply["allow_attached"] == true,
            replace,
            apply,
            second_stage_event: None,
            created: BTreeMap::new(),
            original_tags: BTreeMap::new(),
            retired: BTreeSet::new(),
            has_applied: false,
        }
    }

    /// Returns whether the restore covers the entire etcd cluster, in which case old members must
    /// never join restored ones.
    pub(super) fn covers_all_members(&self) -> bool {
        self.members.len() + self.emptied.len() == MEMBERS.len()
    }

    pub(super) fn has_created(&self, volume: &str) -> bool {
        self.created.values().any(|created| created == volume)
    }

    pub(super) fn undo_event(&self) -> Value {
        json!({"mode": "undo", "cluster": CLUSTER, "etcd_cluster": "main", "volumes": self.created,
            "old_volumes": self.apply["retire"]})
    }

    /// The member's stage, counted from 1.
    pub(super) fn member_stage(&self, member: &str) -> usize {
        let position = self
            .stages
            .iter()
            .position(|stage| stage.iter().any(|name| name == member));
        position.map_or(1, |position| position + 1)
    }

    /// Returns the members and new volumes of all stages up to and including `stage`.
    pub(super) fn volumes_through_stage(&self, stage: usize) -> impl Iterator<Item = (&str, &str)> {
        let created = self
            .created
            .iter()
            .map(|(member, volume)| (member.as_str(), volume.as_str()));
        created.filter(move |(member, _)| self.member_stage(member) <= stage)
    }

    /// Returns the new volumes that still have the restore tag and are not yet assigned to their
    /// members.
    pub(super) fn pending_volumes<'a>(
        &'a self,
        now: &'a VolumeStates,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        let is_pending = |volume: &str| {
            let is_marked = now.tag(volume, "etcd-backup/restore").is_some();
            is_marked && !now.is_retired(volume) && !now.unusable.contains(volume)
        };
        self.volumes_through_stage(usize::MAX)
            .filter(move |(_, volume)| !self.is_for_inspection && is_pending(volume))
    }

    /// Returns whether the restore created a volume for a member that had none.
    pub(super) fn has_restored_lost_member(&self) -> bool {
        let had_volume = |member: &str| {
            self.original_tags
                .values()
                .any(|tags| claims(tags, CLUSTER, "main", member))
        };
        self.created.keys().any(|member| !had_volume(member))
    }

    /// Returns whether one of the restore's volumes was retired, failed or was deleted, so that the
    /// restore cannot resume.
    pub(super) fn is_unresumable(&self, now: &VolumeStates) -> bool {
        let is_lost = |volume: &String| {
            !now.tags.contains_key(volume)
                || now.is_retired(volume)
                || now.unusable.contains(volume)
        };
        self.created.values().any(is_lost)
    }
}
