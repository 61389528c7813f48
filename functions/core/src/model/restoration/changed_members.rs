//! What the operator must do if the etcd cluster has other members today than the restored etcd
//! knows.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Step, Text, join};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};

use super::membership::tags_before_retirement;
use super::source::Sources;
use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdClusterId, Member, Zone};
use crate::model::ec2::tags::{Membership, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::live;
use crate::model::restore_marks::id::RestoreId;

/// How the cluster's spec differs from the restored etcd, as far as the volumes show it.
#[derive(Debug)]
pub(crate) struct ChangedMembers<'s> {
    sources: &'s Sources<'s>,
    /// The members of today that the restored etcd does not know, with the zones of those that have
    /// a volume.
    unknown: BTreeMap<Member, Option<Zone>>,
    /// What today's volumes list. If the lists differ, the volumes of removed members may be left
    /// over.
    lists: BTreeSet<BTreeSet<Member>>,
}

impl<'s> ChangedMembers<'s> {
    /// `None` if the members are the same.
    pub(crate) fn find(
        volumes: &[Volume],
        id: &RestoreId,
        sources: &'s Sources<'s>,
    ) -> Option<Self> {
        let today = members_before_restore(volumes, id, sources);
        let lists: BTreeSet<BTreeSet<Member>> = today
            .iter()
            .map(|placed| placed.membership.members.clone())
            .collect();
        if lists.iter().all(|list| *list == sources.expected) {
            return None;
        }
        let mut unknown = BTreeMap::new();
        for member in lists.iter().flatten() {
            unknown.insert(member.clone(), None);
        }
        for placed in today {
            unknown.insert(placed.membership.member, Some(placed.zone));
        }
        unknown.retain(|member, _| !sources.expected.contains(member));
        Some(Self {
            sources,
            unknown,
            lists,
        })
    }

    /// The step before the masters are stopped, if restored members would have no master.
    /// etcd-manager removes members while there are more than the spec says
    /// (`pkg/controller/controller.go`, `removeNodeFromCluster`).
    pub(crate) fn step_before(&self) -> Option<Step> {
        let mut without_master = Vec::new();
        for source in &self.sources.members {
            if !self.has_master(source.member(), &source.zone) {
                without_master.push(format!("{} in {}", source.member(), source.zone));
            }
        }
        if without_master.is_empty() {
            return None;
        }
        let members = without_master.join(", ");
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
        Some(step.with("Otherwise no node mounts their volumes, and etcd may not reach quorum"))
    }

    /// A master mounts the volume of its zone, whatever the member's name is. So the master of an
    /// unknown member can serve a restored one.
    fn has_master(&self, member: &Member, zone: &Zone) -> bool {
        let is_in_spec = self.lists.iter().all(|list| list.contains(member));
        is_in_spec || self.unknown.values().flatten().any(|other| other == zone)
    }

    /// The step before kops runs again.
    pub(crate) fn step_after(&self) -> Step {
        let EtcdClusterId { cluster, name } = &self.sources.etcd_cluster;
        let expected = join(&self.sources.expected);
        let step = Step::new(text![
            "Before kops runs again, the cluster spec must list these members of `{name}`: \
             {expected} (`etcdClusters`, `etcdMembers`): ",
            commands::kops("edit", cluster, &[]),
        ]);
        if self.unknown.is_empty() {
            return step;
        }
        step.with(format!(
            "If you keep {} in the spec, kops creates blank volumes for them, and etcd-manager \
             adds them as new members",
            join(self.unknown.keys())
        ))
    }

    /// The warning that names the change, with both steps.
    pub(crate) fn warning(&self) -> Warning {
        let etcd_cluster = &self.sources.etcd_cluster;
        let today: Vec<String> = self.lists.iter().map(join).collect();
        let mut message = Text::from(format!(
            "the members of {etcd_cluster} will change from {} to {}. ",
            today.join(" or "),
            join(&self.sources.expected)
        ));
        if let Some(step) = self.step_before() {
            message.push(text![step.whole(), ". "]);
        }
        message.push(self.step_after().whole());
        etcd_cluster.warning(WarningType::MembersChanged, message)
    }
}

/// A member, the members that its volume lists, and the zone of that volume.
struct PlacedMember {
    membership: Membership,
    zone: Zone,
}

impl PlacedMember {
    /// `None` if the etcd tag cannot be read.
    fn read(tags: &Tags, zone: &Zone, etcd_cluster: &EtcdClusterId) -> Option<Self> {
        Some(Self {
            membership: Membership::parse(tags.get(&etcd_cluster.etcd_key())?).ok()?,
            zone: zone.clone(),
        })
    }
}

/// The members that the etcd cluster had before this restore. The volumes that it has retired show
/// them, or the live ones if it has retired none. If no volume is left, the newest recovery point
/// does.
fn members_before_restore(
    volumes: &[Volume],
    id: &RestoreId,
    sources: &Sources<'_>,
) -> Vec<PlacedMember> {
    let etcd_cluster = &sources.etcd_cluster;
    let mut members = Vec::new();
    let mut has_retired = false;
    let of_members = || {
        volumes
            .iter()
            .filter(|volume| volume.is_attached() || !sources.removed.contains(&volume.id))
    };
    for volume in of_members() {
        if let Some(tags) = tags_before_retirement(volume, id) {
            has_retired = true;
            members.extend(PlacedMember::read(&tags, &volume.zone, etcd_cluster));
        }
    }
    if !has_retired {
        for (volume, _) in live(of_members(), etcd_cluster) {
            members.extend(PlacedMember::read(&volume.tags, &volume.zone, etcd_cluster));
        }
    }
    if members.is_empty() {
        for (member, snapshot) in &sources.with_data {
            members.push(PlacedMember {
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
