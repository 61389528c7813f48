//! Detects a member's fault from AWS state and its snapshots.

use etcd_backup_contract::status::{MemberTrouble, TroubleKind};

use super::fresh::FreshReads;
use crate::model::ec2::ids::{Cluster, InstanceId, Member};
use crate::model::ec2::node_state::{InactiveNode, InactiveNodes, InactiveState};
use crate::model::ec2::status_checks::{Impairment, StatusChecks, VolumeFault};
use crate::model::ec2::volume::Volume;
use crate::model::groups::{GroupLifecycle, GroupMember, ScalingGroup};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::symptom::{MemberSymptom, detect_symptom, is_idle};

/// A problem affecting one member, with its cause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HealthFault {
    /// The affected member.
    pub member: Member,
    pub(super) volume: Volume,
    pub(super) cause: FaultCause,
    /// The symptom seen in the member's snapshots, even if AWS reports a more recent cause.
    pub(crate) symptom: Option<MemberSymptom>,
    /// The node that holds the volume, if it is not running.
    inactive_node: Option<InactiveNode>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum FaultCause {
    /// An EC2 status check has failed.
    Impaired(Impairment),
    /// The member's node is gone or terminating, and these Auto Scaling groups in its zone are not
    /// launching a replacement. The list is empty if the node's group no longer exists.
    Stopped(Vec<ScalingGroup>),
    /// The volume is still attached to a node that is not running.
    NodeInactive(InactiveNode),
    /// The volume is detached, with no sign that the member's node was stopped.
    Detached,
    /// The member's snapshots show a problem.
    Unhealthy(MemberSymptom),
}

/// The current AWS state from which member health is inferred.
#[derive(Debug, Clone, Copy)]
pub(crate) struct HealthSignals<'a> {
    /// The volumes of all etcd clusters.
    pub volumes: &'a [Volume],
    /// The failed EC2 status checks, or `None` if they were not fetched.
    pub status_checks: Option<&'a StatusChecks>,
    /// The instances that are not running, or `None` if they were not fetched.
    pub inactive_nodes: Option<&'a InactiveNodes>,
    /// The Auto Scaling groups, possibly including other clusters', or `None` if they were not
    /// fetched.
    pub groups: Option<&'a [ScalingGroup]>,
    /// This run's reads, or `None` if it relies on stored verdicts.
    pub fresh: Option<FreshReads<'a>>,
    /// Whether the stack is known to lack the `recover` function.
    pub is_recover_off: bool,
}

impl<'a> HealthSignals<'a> {
    /// Creates signals for callers that have listed only volumes.
    pub(crate) fn from_volumes(volumes: &'a [Volume]) -> Self {
        Self {
            volumes,
            status_checks: None,
            inactive_nodes: None,
            groups: None,
            fresh: None,
            is_recover_off: false,
        }
    }

    /// Returns the fault, if any, of the member on `volume`. AWS state takes precedence over
    /// snapshot symptoms, because it is more recent and can explain a stalled WAL.
    pub(crate) fn detect_fault(
        self,
        cluster: &Cluster,
        member: &Member,
        volume: &Volume,
        points: &[RecoveryPoint],
    ) -> Option<HealthFault> {
        let mut symptom = detect_symptom(points, member, volume);
        if let Some(fresh) = self.fresh {
            symptom = fresh.update_symptom(symptom, member, volume, points);
        }
        let empty_groups = self.empty_groups_for(cluster, volume);
        let impairment = self
            .status_checks
            .and_then(|checks| checks.member_impairment(volume, self.volumes));
        // An Auto Scaling group that is scaled to 0 would not replace an impaired node, so in that
        // case report the member as stopped rather than impaired.
        let is_at_zero = empty_groups.iter().any(|group| group.size.desired == 0);
        let is_stalled = || {
            matches!(symptom, Some(MemberSymptom::Stalled { .. }))
                || is_idle(points, member, &volume.id)
        };
        // A missing Auto Scaling group alone does not show that the member is stopped, because
        // Spotinst and `try` clusters never have such groups. The member must also have stopped
        // writing.
        let is_group_gone = self.lacks_group_and_node(cluster, volume) && is_stalled();
        let is_detached = !volume.is_attached()
            && match symptom {
                Some(symptom) => matches!(symptom, MemberSymptom::Stalled { .. }),
                None => self.groups.is_none() && is_stalled(),
            };
        let inactive_node = self.attached_inactive_node(volume);
        let cause = match impairment {
            Some(impairment) if !is_at_zero => FaultCause::Impaired(impairment),
            _ if is_group_gone || !empty_groups.is_empty() => FaultCause::Stopped(empty_groups),
            _ if is_detached => FaultCause::Detached,
            _ => match (symptom?, &inactive_node) {
                (MemberSymptom::Stalled { .. }, Some(node)) => {
                    FaultCause::NodeInactive(node.clone())
                }
                (symptom, _) => FaultCause::Unhealthy(symptom),
            },
        };
        Some(HealthFault {
            member: member.clone(),
            volume: volume.clone(),
            cause,
            symptom,
            inactive_node,
        })
    }

    /// Returns a fault explaining why the member's volume is not on a running node, or `None` if it
    /// is.
    pub(super) fn detect_absence(
        self,
        cluster: &Cluster,
        member: &Member,
        volume: &Volume,
    ) -> Option<HealthFault> {
        let inactive_node = self.attached_inactive_node(volume);
        let empty_groups = self.empty_groups_for(cluster, volume);
        let cause = if volume.is_attached() {
            FaultCause::NodeInactive(inactive_node.clone()?)
        } else if self.lacks_group_and_node(cluster, volume) || !empty_groups.is_empty() {
            FaultCause::Stopped(empty_groups)
        } else {
            FaultCause::Detached
        };
        Some(HealthFault {
            member: member.clone(),
            volume: volume.clone(),
            cause,
            symptom: None,
            inactive_node,
        })
    }

    pub(crate) fn is_on_running_node(self, volume: &Volume) -> bool {
        volume.is_attached() && self.attached_inactive_node(volume).is_none()
    }

    fn attached_inactive_node(self, volume: &Volume) -> Option<InactiveNode> {
        volume
            .attached_to
            .iter()
            .find_map(|node| self.inactive_node(node))
    }

    /// Returns the instance and its state if it is known to be leaving its group or in a state
    /// other than `running`.
    pub(super) fn inactive_node(self, id: &InstanceId) -> Option<InactiveNode> {
        let mut group_members = self
            .groups
            .into_iter()
            .flatten()
            .flat_map(|group| &group.members);
        let is_terminating = group_members
            .any(|node| node.id == *id && node.lifecycle == GroupLifecycle::Terminating);
        let state = match self.inactive_nodes.and_then(|nodes| nodes.get(id)).copied() {
            Some(state @ (InactiveState::ShuttingDown | InactiveState::Terminated)) => state,
            // Starting a stopped instance is pointless once its group is terminating it.
            _ if is_terminating => InactiveState::LeavingGroup,
            state => state?,
        };
        Some(InactiveNode {
            id: id.clone(),
            state,
        })
    }

    /// Returns whether a group in the volume's zone has a node that could attach it.
    pub(super) fn has_node_for(self, cluster: &Cluster, volume: &Volume) -> bool {
        self.groups_for(cluster, volume)
            .any(|group| !group.members.is_empty())
    }

    /// Returns whether the volume's zone has a node, and no group needs to start one for it.
    pub(super) fn has_all_nodes_for(self, cluster: &Cluster, volume: &Volume) -> bool {
        self.has_node_for(cluster, volume) && self.empty_groups_for(cluster, volume).is_empty()
    }

    /// Returns whether the volume is detached and no group could launch a node for it.
    pub(crate) fn lacks_group_and_node(self, cluster: &Cluster, volume: &Volume) -> bool {
        self.groups.is_some()
            && !volume.is_attached()
            && self.groups_for(cluster, volume).next().is_none()
    }

    /// Returns the etcd groups in the volume's zone. The zone is the only link between a group and
    /// a member.
    fn groups_for(
        self,
        cluster: &Cluster,
        volume: &Volume,
    ) -> impl Iterator<Item = &'a ScalingGroup> {
        self.groups
            .into_iter()
            .flatten()
            .filter(|group| group.is_control_plane(cluster) && group.runs_etcd())
            .filter(|group| group.zones.contains(&volume.zone))
    }

    /// Returns the Auto Scaling groups that should be running a node for this volume but have no
    /// node or are scaled to 0. A detached volume alone does not prove that the member was stopped:
    /// a rolling update also detaches the volume, but the group then already lists the next node.
    fn empty_groups_for(self, cluster: &Cluster, volume: &Volume) -> Vec<ScalingGroup> {
        let (empty, running): (Vec<&ScalingGroup>, Vec<&ScalingGroup>) = self
            .groups_for(cluster, volume)
            .partition(|group| group.size.desired == 0 || group.members.is_empty());
        // The volume may still be attached, because kops' lifecycle hook keeps a terminating node
        // for minutes after its group was scaled to 0.
        let is_terminating_holder = |node: &GroupMember| {
            node.lifecycle == GroupLifecycle::Terminating && volume.attached_to.contains(&node.id)
        };
        let mut lingering_nodes = empty.iter().flat_map(|group| &group.members);
        if volume.is_attached() && !lingering_nodes.any(is_terminating_holder) {
            return Vec::new();
        }
        // An empty group may just be a spare. If another group has a node without a volume, that
        // node may be the one that will attach this volume.
        let mut nodes = running.iter().flat_map(|group| &group.members);
        if nodes.any(|node| !self.has_volume(&node.id)) {
            return Vec::new();
        }
        empty.into_iter().cloned().collect()
    }

    fn has_volume(self, node: &InstanceId) -> bool {
        let is_attached = |volume: &Volume| volume.attached_to.contains(node);
        self.volumes.iter().any(is_attached)
    }
}

impl HealthFault {
    /// Returns the fault's category, as reported in the status.
    #[must_use]
    pub fn kind(&self) -> TroubleKind {
        match self.cause {
            FaultCause::Impaired(_) => TroubleKind::Impaired,
            FaultCause::Unhealthy(MemberSymptom::Full { .. }) => TroubleKind::Full,
            FaultCause::Stopped(_) | FaultCause::NodeInactive(_) => TroubleKind::Stopped,
            FaultCause::Detached => TroubleKind::Detached,
            FaultCause::Unhealthy(MemberSymptom::DatabaseFull) => TroubleKind::DatabaseFull,
            FaultCause::Unhealthy(MemberSymptom::Unstartable { .. }) => TroubleKind::Unstartable,
            FaultCause::Unhealthy(
                MemberSymptom::Damaged { .. } | MemberSymptom::Diverged { .. },
            ) => TroubleKind::Damaged,
            FaultCause::Unhealthy(MemberSymptom::Stalled { .. }) => TroubleKind::Stalled,
        }
    }

    /// Returns whether the member may never work again on this volume, which justifies replacing
    /// it.
    pub(crate) fn may_be_permanent(&self) -> bool {
        use MemberSymptom::{Damaged, Stalled, Unstartable};

        let is_broken = matches!(
            self.symptom,
            Some(Damaged { .. } | Stalled { .. } | Unstartable { .. })
        );
        is_broken || self.has_diverged() || self.kind() == TroubleKind::Impaired
    }

    pub(super) fn has_diverged(&self) -> bool {
        matches!(self.symptom, Some(MemberSymptom::Diverged { .. }))
    }

    pub(crate) fn is_damaged(&self) -> bool {
        matches!(self.symptom, Some(MemberSymptom::Damaged { .. }))
    }

    /// Returns whether the member's volume is damaged or impaired.
    pub(super) fn is_volume_fault(&self) -> bool {
        self.is_damaged()
            || matches!(
                self.cause,
                FaultCause::Impaired(Impairment::Volume(_) | Impairment::VolumeAndHost(_))
            )
    }

    pub(super) fn suggests_zone_outage(&self) -> bool {
        matches!(
            self.cause,
            FaultCause::Impaired(Impairment::VolumeAndHost(_))
        )
    }

    pub(crate) fn report(&self) -> MemberTrouble {
        MemberTrouble {
            member: self.member.to_string(),
            zone: self.volume.zone.to_string(),
            trouble: self.kind(),
        }
    }

    /// Describes the fault, including the node's state if it is not running.
    pub(crate) fn describe(&self) -> String {
        let cause = self.describe_cause();
        match &self.inactive_node {
            Some(node) => format!("{cause} ({node})"),
            None => cause,
        }
    }

    fn describe_cause(&self) -> String {
        let Volume { id, zone, .. } = &self.volume;
        match &self.cause {
            FaultCause::Impaired(Impairment::VolumeAndHost(node)) => {
                format!(
                    "EC2 reports {id} and the host of {node} as impaired, so {zone} may be down"
                )
            }
            FaultCause::Impaired(Impairment::Volume(VolumeFault::Stalled)) => {
                format!("EC2 reports {id} in {zone} as impaired")
            }
            FaultCause::Impaired(Impairment::Volume(VolumeFault::IoDisabled)) => {
                format!(
                    "EBS has disabled I/O for {id} in {zone}, because its data may be inconsistent"
                )
            }
            FaultCause::Impaired(Impairment::Node(node)) => {
                format!("EC2 reports {node} in {zone} as impaired")
            }
            FaultCause::Stopped(_) | FaultCause::NodeInactive(_) => {
                format!("its node is not running in {zone}")
            }
            FaultCause::Detached => format!("no node has attached {id} in {zone}"),
            FaultCause::Unhealthy(symptom) => symptom.to_string(),
        }
    }
}
