//! Replays the call log to find each call's change, and the state that the function had observed
//! before it.

use std::collections::{BTreeMap, BTreeSet};

use scenarios::resources::{RecordedCall, SimulatedVolume};
use scenarios::tag_history::claims;
use scenarios::tags::TagMap;

use super::simulation::{CLUSTER, MEMBERS};

/// The state of all volumes at a point in time.
#[derive(Clone, Debug, Default)]
pub(super) struct VolumeStates {
    pub(super) tags: BTreeMap<String, TagMap>,
    pub(super) attached: BTreeSet<String>,
    /// Volumes that are still being created or have failed.
    pub(super) unusable: BTreeSet<String>,
}

/// A volume change made by the function.
pub(super) struct ReplayedChange {
    pub(super) action: String,
    pub(super) volume: String,
    pub(super) before: VolumeStates,
    pub(super) after: VolumeStates,
    /// The state when the function began its last reads before this change.
    pub(super) observed: VolumeStates,
}

/// How volume creation behaves in EC2 during an invocation.
#[derive(Clone, Debug, Default)]
pub(super) struct VolumeCreationBehavior {
    /// The Unix time, in seconds, at which the new volumes became usable, or `None` if they were
    /// usable immediately.
    pub(super) usable_at: Option<f64>,
    /// The volume that failed.
    pub(super) failed: Option<String>,
    /// The deleted volumes. A client token outlives its volume, so EC2 can answer a repeated call
    /// with a deleted one.
    pub(super) deleted: BTreeSet<String>,
}

impl VolumeStates {
    pub(super) fn from_volumes(volumes: &[SimulatedVolume]) -> Self {
        let ids = |predicate: fn(&SimulatedVolume) -> bool| {
            volumes
                .iter()
                .filter(|volume| predicate(volume))
                .map(|volume| volume.id.clone())
                .collect()
        };
        Self {
            tags: volumes
                .iter()
                .map(|volume| (volume.id.clone(), volume.tags.clone()))
                .collect(),
            attached: ids(|volume| volume.instance.is_some()),
            unusable: ids(|volume| !["available", "in-use"].contains(&volume.state.as_str())),
        }
    }

    /// The volumes that protokube or etcd-manager would use for the member.
    pub(super) fn claimants(&self, member: &str) -> Vec<&str> {
        self.tags
            .keys()
            .map(String::as_str)
            .filter(|id| self.claims(id, member))
            .collect()
    }

    pub(super) fn claims(&self, volume: &str, member: &str) -> bool {
        self.tags
            .get(volume)
            .is_some_and(|tags| claims(tags, CLUSTER, "main", member))
    }

    /// Returns the member for which protokube or etcd-manager would use the volume.
    pub(super) fn member(&self, volume: &str) -> Option<&'static str> {
        MEMBERS
            .into_iter()
            .find(|member| self.claims(volume, member))
    }

    pub(super) fn tag(&self, volume: &str, key: &str) -> Option<&str> {
        self.tags.get(volume)?.get(key).map(String::as_str)
    }

    pub(super) fn is_retired(&self, volume: &str) -> bool {
        self.tag(volume, "etcd-backup/retired-at").is_some()
    }

    /// The state after these calls, and the changes that the function made.
    pub(super) fn replay(
        self,
        calls: &[RecordedCall],
        creation: &VolumeCreationBehavior,
    ) -> (Self, Vec<ReplayedChange>) {
        let mut in_order: Vec<(f64, &RecordedCall)> = calls
            .iter()
            .filter_map(|call| Some((call.executed_at?, call)))
            .collect();
        in_order.sort_by(|(left, _), (right, _)| left.total_cmp(right));
        let initially_unusable = self.unusable.clone();
        let (mut now, mut observed, mut changes) = (self.clone(), self, Vec::new());
        let mut is_reading = false;
        for (done, call) in in_order {
            if creation.usable_at.is_some_and(|settled| done > settled) {
                now.unusable = initially_unusable
                    .iter()
                    .chain(&creation.failed)
                    .cloned()
                    .collect();
            }
            if call.is_read_only() {
                if !is_reading {
                    observed = now.clone();
                }
                // The function lists the volumes again until they can be used.
                observed.unusable.clone_from(&now.unusable);
                is_reading = true;
                continue;
            }
            let before = now.clone();
            let volume = now.apply_call(call, creation);
            // The function only writes tags and creates volumes from snapshots. Other actors make
            // all remaining changes.
            let is_own = ["CreateTags", "DeleteTags"].contains(&call.action.as_str())
                || (call.action == "CreateVolume" && call.param("SnapshotId").is_some());
            if is_own {
                is_reading = false;
                let (action, after, observed) =
                    (call.action.clone(), now.clone(), observed.clone());
                changes.push(ReplayedChange {
                    action,
                    volume,
                    before,
                    after,
                    observed,
                });
            }
        }
        (now, changes)
    }

    /// Applies a call. Returns the volume that it changed.
    fn apply_call(&mut self, call: &RecordedCall, creation: &VolumeCreationBehavior) -> String {
        let field = |name: &str| call.param(name).unwrap_or_default().to_owned();
        match call.action.as_str() {
            "CreateVolume" => {
                let created = call
                    .created_volume
                    .clone()
                    .expect("CreateVolume should return a volume");
                if !self.tags.contains_key(&created) && !creation.deleted.contains(&created) {
                    self.tags.insert(created.clone(), call.tags());
                    if creation.usable_at.is_some() && call.param("SnapshotId").is_some() {
                        self.unusable.insert(created.clone());
                    }
                }
                created
            }
            "CreateTags" => {
                let volume = field("ResourceId.1");
                self.tags
                    .entry(volume.clone())
                    .or_default()
                    .extend(call.tags());
                volume
            }
            "DeleteTags" => {
                let volume = field("ResourceId.1");
                let removed = call.tags();
                self.tags
                    .entry(volume.clone())
                    .or_default()
                    .retain(|key, value| removed.get(key) != Some(value));
                volume
            }
            "AttachVolume" => {
                self.attached.insert(field("VolumeId"));
                field("VolumeId")
            }
            _ => String::new(),
        }
    }
}
