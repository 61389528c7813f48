//! The tag filters that kops, protokube and etcd-manager use to find a member's volume.

use std::collections::BTreeSet;

use crate::model::ec2::ids::{EtcdClusterId, Member, MemberRef};
use crate::model::ec2::tags::{self, Membership, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::snapshot::backup_tags::ResourceIdentity;

/// Every role tag that kops has configured etcd-manager to look for.
pub(crate) const ROLE_TAGS: [&str; 2] = [tags::ROLE_CONTROL_PLANE, tags::ROLE_MASTER];

/// Returns the member that protokube would use this volume for.
///
/// `KubernetesCluster` must be the cluster name, and `k8s.io/role/master` must exist with any value
/// (kops `protokube/pkg/protokube/aws_volume.go`, `FindVolumes`). The etcd tag's trimmed value must
/// be two tokens around a `/`, and the second, a comma-separated list, must contain the first
/// (`pkg/etcd/cluster_spec.go`).
pub(crate) fn protokube_member<'a>(
    tags: &'a Tags,
    etcd_cluster: &EtcdClusterId,
) -> Option<&'a str> {
    let in_cluster = tags::has_value(tags, tags::CLUSTER, etcd_cluster.cluster.as_str());
    if !in_cluster || !tags.contains_key(tags::ROLE_MASTER) {
        return None;
    }
    let value = tags.get(&etcd_cluster.etcd_key())?;
    let (member, all_members) = value.trim().split_once('/')?;
    if all_members.contains('/') {
        return None;
    }
    all_members.split(',').find(|name| *name == member)
}

/// Returns the member that etcd-manager would use this volume for, if configured with the `role`
/// tag. All configured tags must match, and the member name is the text before the first `/`
/// (etcd-manager `pkg/volumes/aws/volumes.go`, kops `pkg/model/components/etcdmanager/model.go`).
pub(crate) fn etcd_manager_member<'a>(
    tags: &'a Tags,
    etcd_cluster: &EtcdClusterId,
    role: &str,
) -> Option<&'a str> {
    let is_owned = tags::has_value(tags, &etcd_cluster.owned_key(), tags::OWNED);
    if !is_owned || !tags::has_value(tags, role, tags::ROLE_VALUE) {
        return None;
    }
    let value = tags.get(&etcd_cluster.etcd_key())?;
    value.split('/').next()
}

/// Returns whether kops would use this volume for the member. kops matches `Name` and
/// `KubernetesCluster`, regardless of state and zone (`upup/pkg/fi/cloudup/awstasks/ebsvolume.go`,
/// `Find`).
pub(crate) fn matches_kops_filter(tags: &Tags, member_ref: &MemberRef) -> bool {
    let MemberRef {
        etcd_cluster,
        member,
    } = member_ref;
    tags::has_value(tags, tags::CLUSTER, etcd_cluster.cluster.as_str())
        && tags::has_value(tags, tags::NAME, &etcd_cluster.volume_name(member.as_str()))
}

/// Returns whether these tags claim the member, meaning that protokube or etcd-manager (with any
/// role tag) would use the volume.
pub(crate) fn claims_member(tags: &Tags, member_ref: &MemberRef) -> bool {
    claimed_members(tags, &member_ref.etcd_cluster).any(|found| found == member_ref.member.as_str())
}

/// Returns the members that protokube or etcd-manager would use this volume for. A member appears
/// once per matching filter.
pub(crate) fn claimed_members<'a>(
    tags: &'a Tags,
    etcd_cluster: &EtcdClusterId,
) -> impl Iterator<Item = &'a str> {
    let for_etcd_manager = ROLE_TAGS
        .iter()
        .filter_map(move |role| etcd_manager_member(tags, etcd_cluster, role));
    protokube_member(tags, etcd_cluster)
        .into_iter()
        .chain(for_etcd_manager)
}

/// Returns the volumes that claim a member, ignoring those being deleted.
pub(crate) fn claiming_volumes<'a>(
    volumes: &'a [Volume],
    member_ref: &MemberRef,
) -> impl Iterator<Item = &'a Volume> {
    volumes.iter().filter(move |volume| {
        !volume.is_deleting_or_deleted() && claims_member(&volume.tags, member_ref)
    })
}

/// Returns an etcd cluster's live volumes, each with the member that a control-plane node would use
/// it for.
pub(crate) fn live_member_volumes<'v>(
    volumes: impl IntoIterator<Item = &'v Volume>,
    etcd_cluster: &EtcdClusterId,
) -> impl Iterator<Item = (&'v Volume, &'v str)> {
    let present = volumes
        .into_iter()
        .filter(|volume| !volume.is_deleting_or_deleted());
    present.filter_map(|volume| {
        let member = claimed_members(&volume.tags, etcd_cluster).next()?;
        Some((volume, member))
    })
}

/// Returns the members listed in the etcd tag, or `None` if it is missing or invalid.
pub(crate) fn listed_members(
    tags: &Tags,
    etcd_cluster: &EtcdClusterId,
) -> Option<BTreeSet<Member>> {
    let value = tags.get(&etcd_cluster.etcd_key())?;
    let membership = Membership::parse(value).ok()?;
    Some(membership.members)
}

/// Returns whether `members` contains `name`.
pub(crate) fn contains_member(members: &BTreeSet<Member>, name: &str) -> bool {
    members.iter().any(|member| member.as_str() == name)
}

/// Returns the etcd cluster that a volume's tags name.
pub(crate) fn volume_etcd_cluster(volume: &Volume) -> Option<EtcdClusterId> {
    ResourceIdentity::from_tags(&volume.tags)?.etcd_cluster()
}
