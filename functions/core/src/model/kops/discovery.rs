//! How kops, protokube and etcd-manager find the volume of a member by its tags.

use std::collections::BTreeSet;

use crate::model::ec2::ids::{EtcdClusterId, Member, MemberRef};
use crate::model::ec2::tags::{self, Membership, Tags};
use crate::model::ec2::volume::Volume;

/// All role tags with which kops has started etcd-manager.
pub(crate) const ROLES: [&str; 2] = [tags::ROLE_CONTROL_PLANE, tags::ROLE_MASTER];

/// The member for which protokube uses the volume. The tag `KubernetesCluster` must be the
/// cluster's name, and `k8s.io/role/master` must exist with any value (kops
/// `protokube/pkg/protokube/aws_volume.go`, `FindVolumes`). The etcd tag's trimmed value must be
/// two tokens around a `/`, and the first must be in the comma-separated second
/// (`pkg/etcd/cluster_spec.go`).
pub(crate) fn protokube<'a>(tags: &'a Tags, etcd_cluster: &EtcdClusterId) -> Option<&'a str> {
    let is_of_cluster = tags::is(tags, tags::CLUSTER, etcd_cluster.cluster.as_str());
    if !is_of_cluster || !tags.contains_key(tags::ROLE_MASTER) {
        return None;
    }
    let value = tags.get(&etcd_cluster.etcd_key())?;
    let (member, all_members) = value.trim().split_once('/')?;
    if all_members.contains('/') {
        return None;
    }
    all_members.split(',').find(|name| *name == member)
}

/// The member for which etcd-manager uses the volume, if kops started it with this role tag. Every
/// tag that it was given must match. The text before the first `/` is the member's name
/// (etcd-manager `pkg/volumes/aws/volumes.go`, kops `pkg/model/components/etcdmanager/model.go`).
pub(crate) fn etcd_manager<'a>(
    tags: &'a Tags,
    etcd_cluster: &EtcdClusterId,
    role: &str,
) -> Option<&'a str> {
    let is_owned = tags::is(tags, &etcd_cluster.owned_key(), tags::OWNED);
    if !is_owned || !tags::is(tags, role, tags::ROLE) {
        return None;
    }
    let value = tags.get(&etcd_cluster.etcd_key())?;
    value.split('/').next()
}

/// Whether kops uses the volume for the member. It looks at `Name` and `KubernetesCluster`, in any
/// state and zone (`upup/pkg/fi/cloudup/awstasks/ebsvolume.go`, `Find`).
pub(crate) fn kops(tags: &Tags, member_ref: &MemberRef) -> bool {
    let MemberRef {
        etcd_cluster,
        member,
    } = member_ref;
    tags::is(tags, tags::CLUSTER, etcd_cluster.cluster.as_str())
        && tags::is(tags, tags::NAME, &etcd_cluster.volume_name(member.as_str()))
}

/// Whether a volume with these tags claims the member: protokube or etcd-manager would use it, with
/// any role tag.
pub(crate) fn claims(tags: &Tags, member_ref: &MemberRef) -> bool {
    members(tags, &member_ref.etcd_cluster).any(|found| found == member_ref.member.as_str())
}

/// The members of the etcd cluster for which protokube or etcd-manager would use a volume with
/// these tags. A member comes once for each way in which they find the volume.
pub(crate) fn members<'a>(
    tags: &'a Tags,
    etcd_cluster: &EtcdClusterId,
) -> impl Iterator<Item = &'a str> {
    let for_etcd_manager = ROLES
        .iter()
        .filter_map(move |role| etcd_manager(tags, etcd_cluster, role));
    protokube(tags, etcd_cluster)
        .into_iter()
        .chain(for_etcd_manager)
}

/// The volumes that claim a member. A volume that is being deleted claims nothing.
pub(crate) fn claimants<'a>(
    volumes: &'a [Volume],
    member_ref: &MemberRef,
) -> impl Iterator<Item = &'a Volume> {
    volumes
        .iter()
        .filter(move |volume| !volume.is_leaving() && claims(&volume.tags, member_ref))
}

/// The live volumes of an etcd cluster, each with the name of the member for which a master would
/// use it.
pub(crate) fn live<'v>(
    volumes: impl IntoIterator<Item = &'v Volume>,
    etcd_cluster: &EtcdClusterId,
) -> impl Iterator<Item = (&'v Volume, &'v str)> {
    let present = volumes.into_iter().filter(|volume| !volume.is_leaving());
    present.filter_map(|volume| {
        let member = members(&volume.tags, etcd_cluster).next()?;
        Some((volume, member))
    })
}

/// The members that a volume with these tags lists. `None` if that cannot be read.
pub(crate) fn listed(tags: &Tags, etcd_cluster: &EtcdClusterId) -> Option<BTreeSet<Member>> {
    let value = tags.get(&etcd_cluster.etcd_key())?;
    let membership = Membership::parse(value).ok()?;
    Some(membership.members)
}

/// Whether one of these members has this name.
pub(crate) fn is_among(members: &BTreeSet<Member>, name: &str) -> bool {
    members.iter().any(|member| member.as_str() == name)
}
