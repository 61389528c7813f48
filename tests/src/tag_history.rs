//! Replays each call's effect on the volume tags, so that tests can check invariants throughout a
//! run and not only at its end. Also has an independent implementation of how protokube and
//! etcd-manager find volumes.

use std::collections::{BTreeMap, BTreeSet};

use crate::resources::{RecordedCall, SimulatedVolume};
use crate::tags::TagMap;

/// The tags of all volumes at one point in time.
#[derive(Clone, Debug)]
pub struct VolumeTagState {
    tags: BTreeMap<String, TagMap>,
    /// The volumes that existed before the replay.
    initial_volumes: BTreeSet<String>,
}

impl VolumeTagState {
    /// Creates the initial state from `volumes`.
    pub fn from_volumes(volumes: &[SimulatedVolume]) -> Self {
        let tags: BTreeMap<String, TagMap> = volumes
            .iter()
            .map(|volume| (volume.id.clone(), volume.tags.clone()))
            .collect();
        Self {
            initial_volumes: tags.keys().cloned().collect(),
            tags,
        }
    }

    /// Replays `calls` in order. Returns a description of each tag-changing call and the state
    /// after it.
    pub fn replay(mut self, calls: &[RecordedCall]) -> Vec<(String, Self)> {
        let mut states = Vec::new();
        for call in calls.iter().filter(|call| call.executed_at.is_some()) {
            let resource = call.param("ResourceId.1").unwrap_or_default().to_owned();
            match call.action.as_str() {
                "CreateVolume" => {
                    let created = call
                        .created_volume
                        .clone()
                        .expect("the call should create a volume");
                    self.tags.entry(created).or_insert_with(|| call.tags());
                }
                "CreateTags" => self
                    .tags
                    .get_mut(&resource)
                    .expect("the volume should exist")
                    .extend(call.tags()),
                "DeleteTags" => {
                    let removed = call.tags();
                    let tags = self
                        .tags
                        .get_mut(&resource)
                        .expect("the volume should exist");
                    tags.retain(|key, value| removed.get(key) != Some(value));
                }
                _ => continue,
            }
            states.push((
                format!("{} of {resource} {:?}", call.action, call.created_volume),
                self.clone(),
            ));
        }
        states
    }

    /// The tags of a volume.
    pub fn tags(&self, volume: &str) -> Option<&TagMap> {
        self.tags.get(volume)
    }

    /// The volumes that protokube or etcd-manager would use for a member.
    pub fn claimants(&self, cluster: &str, etcd: &str, member: &str) -> Vec<&str> {
        let claims = |tags: &TagMap| claims(tags, cluster, etcd, member);
        self.tags
            .iter()
            .filter(|(_, tags)| claims(tags))
            .map(|(id, _)| id.as_str())
            .collect()
    }

    /// Whether protokube or etcd-manager could find old and new volumes of members at the same
    /// time.
    pub fn is_mixed(&self, cluster: &str, etcd: &str, members: &[&str]) -> bool {
        let claimed: BTreeSet<&str> = members
            .iter()
            .flat_map(|member| self.claimants(cluster, etcd, member))
            .collect();
        let (old, new): (Vec<&str>, Vec<&str>) = claimed
            .into_iter()
            .partition(|id| self.initial_volumes.contains(*id));
        !old.is_empty() && !new.is_empty()
    }
}

/// Whether protokube or etcd-manager, in any version of kops, would use a volume with these tags
/// for the member.
pub fn claims(tags: &TagMap, cluster: &str, etcd: &str, member: &str) -> bool {
    let has = |key: &str, value: &str| tags.get(key).is_some_and(|found| found == value);
    let Some(spec) = tags.get(&format!("k8s.io/etcd/{etcd}")) else {
        return false;
    };
    // protokube's `FindVolumes` filters by a tag and a tag key, and its `ParseEtcdClusterSpec`
    // reads the value.
    let is_parsed = |(node, nodes): (&str, &str)| {
        node == member && !nodes.contains('/') && nodes.split(',').any(|name| name == node)
    };
    let is_listed = has("KubernetesCluster", cluster) && tags.contains_key("k8s.io/role/master");
    let by_protokube = is_listed && spec.trim().split_once('/').is_some_and(is_parsed);
    // etcd-manager finds volumes by the three tags that kops passes as `--volume-tag`. It reads the
    // member name from the etcd tag, whose key kops passes as `--volume-name-tag`.
    let is_control_plane = has("k8s.io/role/control-plane", "1") || has("k8s.io/role/master", "1");
    let is_owned = has(&format!("kubernetes.io/cluster/{cluster}"), "owned");
    by_protokube || (is_control_plane && is_owned && spec.split('/').next() == Some(member))
}
