//! The undo plan, and the tag changes for each step.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Remedy, Step, Text};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::text;
use etcd_backup_contract::warning::Warning;
use jiff::Timestamp;

use crate::model::ec2::ids::{
    EtcdCluster, EtcdClusterId, Member, MemberRef, SnapshotId, VolumeId, Zone,
};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::kops::acceptance::ExpectedVolume;
use crate::model::kops::discovery::{claiming_volumes, claims_member};
use crate::model::raft::etcdctl::EtcdctlVersion;
use crate::model::restore_tags::retirement::{self, TagChange, decode_saved_tags};
use crate::model::restores::in_progress::concurrent_restore_volumes;
use crate::restore::advice::steps::nodes::AffectedNodes;

/// The complete plan for undoing a restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UndoPlan {
    /// The etcd cluster whose restore is undone.
    pub etcd_cluster: EtcdClusterId,
    /// The plan for each member.
    pub members: Vec<MemberUndoPlan>,
    /// All restored volumes in the request, keyed by member. An earlier attempt may have undone
    /// some already.
    pub requested: BTreeMap<Member, VolumeId>,
    /// The old volumes that the request lists, or that were inferred if it lists none.
    pub requested_old: BTreeSet<VolumeId>,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
    /// The control-plane nodes to start afterwards.
    pub(crate) nodes: AffectedNodes,
    /// The change to the cluster spec, if the restored etcd had other members.
    pub(crate) revert_members: Option<Step>,
    /// Why the old volumes may not have the wanted data, if there is a reason.
    pub(crate) may_start_empty: Option<&'static str>,
    /// The events that take the cluster's other etcd clusters off their restored volumes.
    pub(crate) other_parts: Vec<Event>,
    /// The cluster's other etcd clusters that have too few volumes for a quorum.
    pub(crate) lost_others: Vec<EtcdCluster>,
    /// The program that runs etcd, if the latest point shows it.
    pub(crate) layout: Option<Layout>,
    pub(crate) etcdctl: EtcdctlVersion,
}

/// The undo plan for one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberUndoPlan {
    /// The member to switch back.
    pub member_ref: MemberRef,
    /// The volume that the restore created, or `None` for a member that was to rejoin empty.
    pub new: Option<VolumeId>,
    /// The restored volume's source snapshot and zone, if the volume still exists.
    pub origin: Option<RestoredVolumeOrigin>,
    /// Whether the restored volume still has to be retired.
    pub needs_retirement: bool,
    /// The old volumes to reinstate, each with its zone.
    pub old: Vec<(VolumeId, Zone)>,
    /// The member's volume, if the restore stopped before it retired that one.
    pub untouched: Option<VolumeId>,
}

/// The origin of a restored volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoredVolumeOrigin {
    /// The snapshot that the volume was created from.
    pub snapshot: SnapshotId,
    /// The volume's availability zone.
    pub zone: Zone,
}

impl MemberUndoPlan {
    /// Returns a refusal if the restored volume is attached. It must then keep its tags, and the
    /// old volume must stay retired.
    pub(super) fn attached_refusal(
        &self,
        volumes: &[Volume],
        nodes: &AffectedNodes,
    ) -> Option<Refusal> {
        let volume = volumes
            .iter()
            .find(|volume| self.is_new(&volume.id) && volume.is_attached())?;
        let mut message = text![
            "etcd may be running on ",
            self.member_ref
                .volume_subject(&volume.id, &volume.attached_to),
            ". An undo loses all writes since the restore. Pause kops and Terraform, and set each \
             control-plane Auto Scaling group to 0",
        ];
        let commands = nodes.stop_commands();
        if !commands.is_empty() {
            message.push(text![": ", Text::join(commands, ", ")]);
        }
        message.push(text![
            ". Wait until the volumes are `available`, and ",
            Remedy::again()
        ]);
        Some(Refusal::new(RefusalKind::VolumeAttached, message))
    }

    /// Returns a refusal if another volume or restore conflicts with reinstating the old volume.
    pub(super) fn conflict_refusal(&self, volumes: &[Volume]) -> Option<Refusal> {
        let member_ref = &self.member_ref;
        // If the restore stopped before removing the old volume's tags, there is nothing to
        // reinstate and so no conflict.
        let restores_tags = volumes
            .iter()
            .any(|volume| self.is_old(&volume.id) && !claims_member(&volume.tags, member_ref));
        if !restores_tags {
            return None;
        }

        let is_unrelated = |volume: &Volume| !self.is_new(&volume.id) && !self.is_old(&volume.id);
        if let Some(volume) =
            claiming_volumes(volumes, member_ref).find(|volume| is_unrelated(volume))
        {
            let message = format!(
                "{} now has the tags of {member_ref}: undo the restore that created it, or remove \
                 its tags",
                volume.id
            );
            return Some(Refusal::new(RefusalKind::MemberClaimed, message));
        }
        let (restore, volume) = concurrent_restore_volumes(volumes, member_ref, None)
            .find(|(_, volume)| is_unrelated(volume))?;
        let message = format!(
            "restore {restore} is creating {} for {member_ref}: finish or undo that one first",
            volume.id
        );
        Some(Refusal::new(RefusalKind::RestoreInProgress, message))
    }

    /// Returns whether this is the volume that the restore created for the member.
    pub(super) fn is_new(&self, volume: &VolumeId) -> bool {
        self.new.as_ref() == Some(volume)
    }

    /// Returns whether this is one of the old volumes to reinstate.
    fn is_old(&self, volume: &VolumeId) -> bool {
        self.old_ids().any(|old| old == volume)
    }

    /// Returns the restored volume, if EC2 lists it.
    pub(super) fn new_volume<'v>(&self, volumes: &'v [Volume]) -> Option<&'v Volume> {
        volumes.iter().find(|volume| self.is_new(&volume.id))
    }

    /// Returns whether a volume other than the restored one claims the member.
    pub(super) fn has_other_claimant(&self, volumes: &[Volume]) -> bool {
        claiming_volumes(volumes, &self.member_ref).any(|volume| !self.is_new(&volume.id))
    }

    pub(crate) fn old_ids(&self) -> impl Iterator<Item = &VolumeId> {
        self.old.iter().map(|(id, _)| id)
    }

    /// Returns the volumes that the member has after the undo.
    pub(crate) fn volumes_after(&self) -> impl Iterator<Item = &VolumeId> {
        self.old_ids().chain(&self.untouched)
    }

    /// Returns the zones of the old volumes, followed by the zone of the restored one.
    pub(crate) fn zones(&self) -> impl Iterator<Item = &Zone> {
        let old = self.old.iter().map(|(_, zone)| zone);
        old.chain(self.origin.iter().map(|origin| &origin.zone))
    }
}

/// Returns the old volumes to reinstate for these members, in listing order.
pub(super) fn find_old_volumes<'v>(
    members: &[MemberUndoPlan],
    volumes: &'v [Volume],
) -> impl Iterator<Item = &'v Volume> {
    volumes
        .iter()
        .filter(move |volume| members.iter().any(|member| member.is_old(&volume.id)))
}

/// The steps of an undo, in execution order.
impl UndoPlan {
    /// Returns the undo's first changes, which give the old volumes back only their `Name` and
    /// cluster tags. If kops runs during the undo, it then sees two volumes for the member and
    /// stops. Otherwise it could find the member briefly without a volume and create a blank one.
    /// protokube and etcd-manager cannot find a volume by these tags alone.
    #[must_use]
    pub fn name_tag_changes(&self, volumes: &[Volume]) -> Vec<TagChange> {
        let mut changes = Vec::new();
        for old in find_old_volumes(&self.members, volumes) {
            let Some(saved) = decode_saved_tags(&old.tags) else {
                continue;
            };
            let mut write = Tags::new();
            for key in [tags::NAME, tags::CLUSTER] {
                if let Some(value) = saved.get(key)
                    && !old.tags.contains_key(key)
                {
                    write.insert(key.to_owned(), value.clone());
                }
            }
            changes.push(TagChange {
                volume: old.id.clone(),
                write,
                remove: Tags::new(),
            });
        }
        changes
    }

    /// Returns the tag change that reinstates one old volume, so that the caller can check that EC2
    /// permits it before any restored volume is retired. Checking one volume is enough, because
    /// policies treat all members alike.
    #[must_use]
    pub fn preflight_tag_change(&self, volumes: &[Volume]) -> Option<TagChange> {
        find_old_volumes(&self.members, volumes)
            .filter(|old| old.is_retired())
            .find_map(retirement::restore_original_tags)
    }

    /// Returns the tag changes that retire the restored volumes, each with its member. All are
    /// retired before any old volume is reinstated. Fails if a volume cannot be retired now.
    pub fn retirement_changes(
        &self,
        volumes: &[Volume],
        now: Timestamp,
    ) -> Result<Vec<(Member, TagChange)>, Text> {
        let mut retirements = Vec::new();
        for member in &self.members {
            if member.needs_retirement
                && let Some(new) = member.new_volume(volumes)
            {
                let change = retirement::retire(new, None, None, now)
                    .map_err(|error| format!("{}: {error}", new.id))?;
                retirements.push((member.member_ref.member.clone(), change));
            }
        }
        Ok(retirements)
    }

    /// Returns an error message if a restored volume has been attached since the undo was planned,
    /// and so must keep its tags.
    #[must_use]
    pub fn check_still_detached(&self, volumes: &[Volume]) -> Option<Text> {
        let refusal = self
            .members
            .iter()
            .find_map(|member| member.attached_refusal(volumes, &self.nodes))?;
        Some(refusal.message)
    }

    /// Returns the changes that restore the old volumes' tags, each with its member. Fails if the
    /// restored volume still claims the member, or if another volume now does.
    pub fn reinstatement_changes(
        &self,
        volumes: &[Volume],
    ) -> Result<Vec<(Member, TagChange)>, Text> {
        let mut changes = Vec::new();
        for member in &self.members {
            let member_ref = &member.member_ref;
            if let Some(new) =
                claiming_volumes(volumes, member_ref).find(|volume| member.is_new(&volume.id))
            {
                return Err(
                    format!("EC2 still shows tags that were removed from {}", new.id).into(),
                );
            }
            if let Some(conflict) = member.conflict_refusal(volumes) {
                return Err(conflict.message);
            }
            for old in volumes {
                if !member.is_old(&old.id) || !old.is_retired() {
                    continue;
                }
                let Some(change) = retirement::restore_original_tags(old) else {
                    let reason =
                        format!("the old tags that were saved on {} cannot be read", old.id);
                    return Err(reason.into());
                };
                changes.push((member_ref.member.clone(), change));
            }
        }
        Ok(changes)
    }

    /// Returns the volumes that should be discovered after the undo. Skips members that do not have
    /// exactly one old volume to reinstate.
    #[must_use]
    pub fn expected_discovery(&self) -> Vec<ExpectedVolume> {
        let mut expected = Vec::new();
        for member in &self.members {
            if let [(volume, zone)] = member.old.as_slice() {
                expected.push(ExpectedVolume {
                    member_ref: member.member_ref.clone(),
                    volume: volume.clone(),
                    zone: zone.clone(),
                    encrypted: None,
                    generation: None,
                    layout: None,
                });
            }
        }
        expected
    }
}
