//! Operator steps for when an etcd cluster's current members differ from those in the restored
//! data.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Step, Text, join};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};

use super::membership::tags_before_retirement;
use super::source::RestoreSources;
use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdClusterId, Member, Zone};
use crate::model::ec2::tags::{Membership, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::live_member_volumes;
use crate::model::kops::spec::spec_step_for_members;
use crate::model::restore_tags::id::RestoreId;

/// The differences between the members in the cluster spec, as inferred from the volumes, and those
/// of the restored etcd.
#[derive(Debug)]
pub(crate) struct ChangedMembers<'s> {
    sources: &'s RestoreSources<'s>,
    /// The zones of the current members that are not part of the restored etcd.
    unknown_zones: BTreeSet<Zone>,
    /// The distinct member lists in the current volumes' tags. Differing lists can indicate
    /// leftover volumes of removed members.
    member_lists: BTreeSet<BTreeSet<Member>>,
}

impl<'s> ChangedMembers<'s> {
    /// Compares the current members with the restored ones. Returns `None` if they are the same.
    pub(crate) fn find(
        volumes: &[Volume],
        id: &RestoreId,
        sources: &'s RestoreSources<'s>,
    ) -> Option<Self> {
        let current = members_before_restore(volumes, id, sources);
        let member_lists: BTreeSet<BTreeSet<Member>> = current
            .iter()
            .map(|located| located.membership.members.clone())
            .map(|listed| sources.corrections.self_listed.complete(listed))
            .collect();
        if member_lists.iter().all(|list| *list == sources.expected) {
            return None;
        }
        let unknown = current
            .into_iter()
            .filter(|located| !sources.expected.contains(&located.membership.member));
        Some(Self {
            sources,
            unknown_zones: unknown.map(|located| located.zone).collect(),
            member_lists,
        })
    }

    /// Returns the step to take before stopping the control-plane nodes, if a restored member would
    /// have no node. etcd-manager removes members while there are more than the spec lists
    /// (`pkg/controller/controller.go`, `removeNodeFromCluster`).
    pub(crate) fn step_before(&self) -> Option<Step> {
        let mut without_node = Vec::new();
        for source in &self.sources.members {
            if !self.has_node(source.member(), &source.zone) {
                without_node.push(format!("{} in {}", source.member(), source.zone));
            }
        }
        if without_node.is_empty() {
            return None;
        }
        let members = without_node.join(", ");
        let cluster = &self.sources.etcd_cluster.cluster;
        let step = Step::new(text![
            "First give these members a control-plane node if they have none: {members}. Then \
             create a new plan. To give them nodes, add the members to the cluster spec \
             (`etcdClusters`, `etcdMembers`), each with a control-plane instance group in its \
             zone: ",
            commands::kops("edit", cluster, &[]),
            ", ",
            commands::kops("update", cluster, &["--yes"]),
        ]);
        Some(
            step.with_details(
                "Otherwise no node mounts their volumes, and etcd may not reach quorum",
            ),
        )
    }

    /// Returns whether a control-plane node would mount the member's volume. A node mounts the
    /// volume in its zone regardless of the member name, so a restored member can use the node of a
    /// current member that is not part of the restored etcd.
    fn has_node(&self, member: &Member, zone: &Zone) -> bool {
        let is_in_spec = self.member_lists.iter().all(|list| list.contains(member));
        is_in_spec || self.unknown_zones.contains(zone)
    }

    /// Returns the step to take before kops runs again.
    pub(crate) fn step_after(&self) -> Step {
        spec_step_for_members(
            &self.sources.etcd_cluster,
            &self.sources.expected,
            &self.member_lists,
        )
    }

    /// Returns a warning that describes the membership change and includes both steps.
    pub(crate) fn warning(&self) -> Warning {
        let etcd_cluster = &self.sources.etcd_cluster;
        let current: Vec<String> = self.member_lists.iter().map(join).collect();
        let mut message = Text::from(format!(
            "the members of {etcd_cluster} will change from {} to {}. ",
            current.join(" or "),
            join(&self.sources.expected)
        ));
        if let Some(step) = self.step_before() {
            message.push(text![step.full_text(), ". "]);
        }
        message.push(self.step_after().full_text());
        etcd_cluster.warning(WarningType::MembersChanged, message)
    }
}

/// A member, the members that its volume lists, and the zone of that volume.
struct MemberWithZone {
    membership: Membership,
    zone: Zone,
}

impl MemberWithZone {
    /// Parses the member from a volume's tags. Returns `None` if the etcd tag is missing or
    /// invalid.
    fn from_tags(tags: &Tags, zone: &Zone, etcd_cluster: &EtcdClusterId) -> Option<Self> {
        Some(Self {
            membership: Membership::parse(tags.get(&etcd_cluster.etcd_key())?).ok()?,
            zone: zone.clone(),
        })
    }
}

/// Returns the etcd cluster's members before this restore. They come from the volumes that the
/// restore has retired, or from the live volumes if it has retired none. If no volume is left, they
/// come from the latest recovery point.
fn members_before_restore(
    volumes: &[Volume],
    id: &RestoreId,
    sources: &RestoreSources<'_>,
) -> Vec<MemberWithZone> {
    let etcd_cluster = &sources.etcd_cluster;
    let mut members = Vec::new();
    let mut has_retired = false;
    let member_volumes = || {
        volumes.iter().filter(|volume| {
            volume.is_attached() || !sources.corrections.removed.contains(&volume.id)
        })
    };
    for volume in member_volumes() {
        if let Some(tags) = tags_before_retirement(volume, id) {
            has_retired = true;
            members.extend(MemberWithZone::from_tags(&tags, &volume.zone, etcd_cluster));
        }
    }
    if !has_retired {
        for (volume, _) in live_member_volumes(member_volumes(), etcd_cluster) {
            members.extend(MemberWithZone::from_tags(
                &volume.tags,
                &volume.zone,
                etcd_cluster,
            ));
        }
    }
    if members.is_empty() {
        for (member, snapshot) in &sources.snapshots_with_data {
            members.push(MemberWithZone {
                membership: Membership {
                    member: member.clone(),
                    members: (*snapshot.members).clone(),
                },
                zone: snapshot.volume.zone.clone(),
            });
        }
    }
    members
}
