//! Advice on keeping the kops cluster spec consistent with the volumes.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Step, join};
use etcd_backup_contract::humanize::members;
use etcd_backup_contract::text;

use super::discovery::{claiming_volumes, listed_members, live_member_volumes};
use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdClusterId, Member, MemberRef, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::point::advice::accept_members;
use crate::model::restore_tags::retirement::decode_saved_tags;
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

/// Returns the member lists that the etcd cluster had before it got the `restored` volumes, which are
/// those of the cluster spec. If no old volume is left, the last backup from before has them.
pub(crate) fn previous_member_lists(
    etcd_cluster: &EtcdClusterId,
    restored: &[&Volume],
    volumes: &[Volume],
    backups: &[ManagedSnapshot],
) -> BTreeSet<BTreeSet<Member>> {
    let is_replaced = |old: &&Volume| restored.iter().any(|new| old.is_replaced_by(&new.id));
    let replaced = volumes.iter().filter(is_replaced);
    let mut lists: BTreeSet<_> = replaced
        .filter_map(|old| listed_members(&decode_saved_tags(&old.tags)?, etcd_cluster))
        .collect();
    if lists.is_empty() {
        let earlier = backups.iter().filter(|backup| {
            backup.member_ref.etcd_cluster == *etcd_cluster
                && restored.iter().all(|new| backup.started <= new.created)
        });
        let last = earlier.max_by_key(|backup| backup.started);
        lists.extend(last.map(|backup| (*backup.members).clone()));
    }
    lists
}

/// Returns the step that reverts the spec's members after an undo, if the restore had changed them.
/// `switched` has each restored volume, with the old volume that takes its place.
pub(crate) fn spec_step_after_undo<'v>(
    etcd_cluster: &EtcdClusterId,
    switched: impl IntoIterator<Item = (&'v Volume, &'v Volume)>,
) -> Option<Step> {
    // Either volume may be retired, depending on how far the undo has got.
    let listed = |volume: &Volume| {
        listed_members(&volume.tags, etcd_cluster)
            .or_else(|| listed_members(&decode_saved_tags(&volume.tags)?, etcd_cluster))
    };
    switched.into_iter().find_map(|(restored, old)| {
        let (restored, old) = (listed(restored)?, listed(old)?);
        (restored != old).then(|| spec_step_for_members(etcd_cluster, &old, &[restored].into()))
    })
}

/// Returns the step that gives the cluster spec the `restored` members instead of the `previous` ones.
pub(crate) fn spec_step_for_members(
    etcd_cluster: &EtcdClusterId,
    restored: &BTreeSet<Member>,
    previous: &BTreeSet<BTreeSet<Member>>,
) -> Step {
    let EtcdClusterId { cluster, name } = etcd_cluster;
    let (expected, edit) = (join(restored), commands::kops("edit", cluster, &[]));
    let unknown: BTreeSet<&Member> = previous
        .iter()
        .flat_map(|it| it.difference(restored))
        .collect();
    let (unknown, has_unknown) = (members(&unknown), !unknown.is_empty());
    let if_kept = "kops creates blank volumes, and etcd-manager adds them as new members";
    // kops requires a member of every etcd cluster in each control-plane instance group
    // (`ValidateControlPlaneInstanceGroup` in `pkg/apis/kops/validation/instancegroup.go`).
    if has_unknown && previous.iter().any(|list| list.len() > restored.len()) {
        return Step::new(text![
            "`{name}` no longer has {unknown}. If another etcd cluster still does, roll that back \
             too, or leave the cluster spec as it is: {if_kept}. Otherwise, before kops runs again, \
             delete their instance groups with `kops delete instancegroup`, and only then leave \
             just {expected} in each etcd cluster's `etcdMembers`: ",
            edit,
            ". Backups then fail until you ",
            accept_members(cluster)
        ]);
    }
    let step = Step::new(text![
        "Before kops runs again, the cluster spec must list these members of `{name}`: \
         {expected} (`etcdClusters`, `etcdMembers`): ",
        edit,
    ]);
    if has_unknown {
        return step.with_details(format!("If you keep {unknown} in the spec, {if_kept}"));
    }
    step.with_details(
        "If you have deleted their instance groups, first create them again with `kops create \
         instancegroup`. Their nodes start only once you have applied the spec",
    )
}
