//! Models the effect of `kops update cluster --yes` on etcd volumes.
//!
//! The rules follow the kops sources: `Find`, `CheckChanges` and `RenderAWS` in
//! `upup/pkg/fi/cloudup/awstasks/ebsvolume.go`, `buildFilters` in `awsup/aws_cloud.go`, and
//! `BuildChanges` in `upup/pkg/fi/changes.go`.

use crate::{ExistingVolume, KopsVolumeSpec};

/// Returns the changes that kops would make, if any. `desired` holds the volumes in the kops spec,
/// and `existing` all volumes in the account.
pub fn update(desired: &[KopsVolumeSpec], existing: &[ExistingVolume]) -> Vec<String> {
    desired
        .iter()
        .flat_map(|desired| update_volume(desired, existing))
        .collect()
}

fn update_volume(desired: &KopsVolumeSpec, existing: &[ExistingVolume]) -> Vec<String> {
    let name = desired.name();
    // kops searches all zones and all volume states.
    let matches_name = |candidate: &&ExistingVolume| {
        ["Name", "KubernetesCluster"]
            .iter()
            .all(|key| candidate.volume.tags.get(*key) == desired.tags.get(*key))
    };
    let found: Vec<&ExistingVolume> = existing.iter().filter(matches_name).collect();
    match found.as_slice() {
        [] => vec![format!("create a blank volume {name}")],
        [found] => changes(desired, &found.volume)
            .into_iter()
            .map(|change| format!("{name}: {change}"))
            .collect(),
        _ => vec![format!("stop: found multiple Volumes with name: {name}")],
    }
}

fn changes(desired: &KopsVolumeSpec, actual: &KopsVolumeSpec) -> Vec<String> {
    if desired.zone != actual.zone {
        return vec!["stop: Field cannot be changed: AvailabilityZone".to_owned()];
    }
    if desired.encrypted != actual.encrypted {
        return vec!["stop: Field cannot be changed: Encrypted".to_owned()];
    }
    let written = desired
        .tags
        .iter()
        .filter(|(key, value)| actual.tags.get(*key) != Some(*value));
    let deleted = actual
        .tags
        .keys()
        .filter(|key| !desired.tags.contains_key(*key));
    let mut changes: Vec<String> = written
        .map(|(key, value)| format!("write {key}={value}"))
        .collect();
    changes.extend(deleted.map(|key| format!("delete tag {key}")));
    if desired.differs_from(actual) {
        changes.push("modify the volume".to_owned());
    }
    changes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configurations;

    #[test]
    fn update_changes_only_drifted_volumes() {
        let desired = configurations()
            .pop()
            .expect("a configuration should exist")
            .volumes;
        let listed = |volume: &KopsVolumeSpec| ExistingVolume {
            id: volume.name().to_owned(),
            volume: volume.clone(),
        };
        let mut found: Vec<ExistingVolume> = desired.iter().map(listed).collect();
        assert_eq!(update(&desired, &found), Vec::<String>::new());

        found[0]
            .volume
            .tags
            .insert("etcd-backup/x".to_owned(), String::new());
        assert_eq!(
            update(&desired, &found),
            [format!("{}: delete tag etcd-backup/x", desired[0].name())]
        );
        found[0].volume.encrypted = !desired[0].encrypted;
        assert!(update(&desired, &found)[0].ends_with("stop: Field cannot be changed: Encrypted"));
        found.push(found[0].clone());
        assert!(update(&desired, &found)[0].starts_with("stop: found multiple Volumes"));
        assert!(update(&desired, &[])[0].starts_with("create a blank volume"));
    }
}
