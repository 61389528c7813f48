//! Advice on keeping the kops cluster spec consistent with the volumes.

use etcd_backup_contract::advice::Step;
use etcd_backup_contract::text;

use super::discovery::{claiming_volumes, live_member_volumes};
use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdClusterId, Member, MemberRef, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::snapshot::ManagedSnapshot;

/// Returns the size in GiB of the volume that the member had before the `restored` one, which is the
/// size in the cluster spec.
pub(crate) fn previous_size(
    member: &MemberRef,
    restored: Option<&VolumeId>,
    volumes: &[Volume],
    backups: &[ManagedSnapshot],
) -> Option<u32> {
    let is_replaced = |volume: &&Volume| restored.is_some_and(|new| volume.is_replaced_by(new));
    let existing = claiming_volumes(volumes, member).chain(volumes.iter().filter(is_replaced));
    let existing = existing.filter(|volume| Some(&volume.id) != restored);
    if let Some(newest) = existing.max_by_key(|volume| volume.created) {
        return Some(newest.size_gib);
    }
    let earlier = backups
        .iter()
        .filter(|it| *it.member_ref == *member && Some(&it.volume.id) != restored);
    Some(earlier.max_by_key(|it| it.started)?.volume.size_gib)
}

/// Returns the size in GiB of the etcd cluster's largest volume that is larger than the one before it.
pub(crate) fn increased_size(
    etcd_cluster: &EtcdClusterId,
    volumes: &[Volume],
    backups: &[ManagedSnapshot],
) -> Option<u32> {
    let larger = live_member_volumes(volumes, etcd_cluster).filter_map(|(volume, name)| {
        let member = MemberRef {
            etcd_cluster: etcd_cluster.clone(),
            member: Member::parse(name).ok()?,
        };
        let previous = previous_size(&member, Some(&volume.id), volumes, backups)?;
        (volume.size_gib > previous).then_some(volume.size_gib)
    });
    larger.max()
}

/// Returns the step that sets the volume size in the cluster spec to `size` GiB.
pub(crate) fn update_volume_size_step(etcd_cluster: &EtcdClusterId, size: u32) -> Step {
    let EtcdClusterId { cluster, name } = etcd_cluster;
    Step::new(text![
        "Set `volumeSize: {size}` for each member of `{name}` in the cluster spec \
         (`etcdClusters`, `etcdMembers`): ",
        commands::kops("edit", cluster, &[]),
    ])
    .with_details("Otherwise `kops update cluster` tries to shrink the volumes and fails")
}
