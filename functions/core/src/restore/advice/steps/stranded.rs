//! Operator steps for a restore that abandons a zone: with `allow_attached`, it retires a volume
//! there without creating a new volume in that zone.
//!
//! If that zone is down, EC2 cannot detach volumes or terminate nodes there. Removing tags does not
//! stop a running etcd-manager, so the old member may return at any time with newer data than the
//! restored members.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Step, Text, join};
use etcd_backup_contract::{links, text};

use crate::model::ec2::commands;
use crate::model::ec2::ids::{Cluster, InstanceId, Member, Zone};
use crate::model::ec2::volume::Volume;
use crate::model::raft::etcdctl;
use crate::model::volume_plan::member_plan::MemberRestorePlans;
use crate::restore::request::validated::{AllowedRisk, RestoreRequest};

/// Old volumes that stay attached in zones that get no new volume.
#[derive(Debug, Default)]
pub(crate) struct StrandedVolumes<'a> {
    volumes: Vec<&'a Volume>,
    /// The affected members that will rejoin empty.
    joining_empty: BTreeSet<&'a Member>,
    /// The zones that the other affected members move to.
    target_zones: BTreeSet<&'a Zone>,
}

/// The steps for a restore's stranded volumes. Empty if it has none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StrandedSteps {
    pub zones: BTreeSet<Zone>,
    pub skip_wait: Option<Step>,
    pub start_in_new_zone: Option<Step>,
    pub remove_members: Option<Step>,
    pub wait_for_zone: Option<Step>,
}

impl<'a> StrandedVolumes<'a> {
    /// Finds the stranded volumes in the listing. There are none unless `allow_attached` is set.
    pub(crate) fn find(
        volumes: &'a [Volume],
        request: &RestoreRequest,
        plans: &'a MemberRestorePlans,
    ) -> Self {
        let mut stranded = Self::default();
        if !request.allows(AllowedRisk::Attached) {
            return stranded;
        }
        let MemberRestorePlans {
            restored,
            retire_only,
        } = plans;
        for volume in volumes {
            let is_target_zone = restored.iter().any(|member| member.new.zone == volume.zone);
            if !volume.is_attached() || is_target_zone {
                continue;
            }
            let joining = retire_only
                .iter()
                .find(|member| member.rejoins && member.has_old_volume(&volume.id));
            let moving = restored
                .iter()
                .find(|member| member.has_old_volume(&volume.id));
            if let Some(member) = joining {
                stranded.joining_empty.insert(&member.member_ref.member);
                stranded.volumes.push(volume);
            } else if let Some(member) = moving {
                stranded.target_zones.insert(&member.new.zone);
                stranded.volumes.push(volume);
            }
        }
        stranded
    }

    pub(crate) fn contains(&self, volume: &Volume) -> bool {
        self.volumes.iter().any(|stranded| stranded.id == volume.id)
    }

    pub(super) fn steps(&self, cluster: &Cluster) -> StrandedSteps {
        StrandedSteps {
            zones: self.zones().into_iter().cloned().collect(),
            skip_wait: self.skip_wait_step(),
            start_in_new_zone: self.start_in_new_zone_step(cluster),
            remove_members: self.remove_members_step(),
            wait_for_zone: self.wait_for_zone_step(),
        }
    }

    fn zones(&self) -> BTreeSet<&'a Zone> {
        self.volumes.iter().map(|volume| &volume.zone).collect()
    }

    /// Returns the instances that the volumes are attached to.
    fn nodes(&self) -> BTreeSet<&'a InstanceId> {
        self.volumes
            .iter()
            .flat_map(|volume| &volume.attached_to)
            .collect()
    }

    /// Returns the step that tells the operator not to wait for these volumes to detach if their
    /// zone is down.
    fn skip_wait_step(&self) -> Option<Step> {
        if self.volumes.is_empty() {
            return None;
        }
        let zones = join(self.zones());
        let volumes = join(self.volumes.iter().map(|volume| &volume.id));
        let nodes = join(self.nodes());
        Some(Step::new(format!(
            "If {zones} is down, do not wait for {volumes}: EC2 cannot detach it. Otherwise wait \
             until {nodes} is terminated"
        )))
    }

    /// Returns the step that starts a member in its new zone. kops does not let a member change its
    /// instance group (`pkg/apis/kops/validation/cluster.go`), so the group's subnet is changed
    /// instead.
    fn start_in_new_zone_step(&self, cluster: &Cluster) -> Option<Step> {
        if self.target_zones.is_empty() {
            return None;
        }
        let zone = join(self.target_zones.iter().copied());
        Some(Step::new(text![
            "Once all of this cluster's etcd clusters are restored to {zone}, change the \
             subnet of the member's instance group to one in {zone} (",
            links::SINGLE_MEMBER_ZONE_LOST,
            "), and let kops start its node: ",
            commands::kops("update", cluster, &["--yes"]),
        ]))
    }

    /// Returns the step that removes the stranded members from etcd right after startup. Otherwise
    /// a stranded member's old etcd could return and win an election, leaving the members with
    /// different keys. Once its member ID is removed, the other members reject it.
    fn remove_members_step(&self) -> Option<Step> {
        if self.joining_empty.is_empty() {
            return None;
        }
        let members = join(self.joining_empty.iter().copied());
        let step = Step::new(text![
            "As soon as the restored members respond, remove {members} from etcd (",
            links::ETCDCTL_ON_NODE,
            "): ",
            etcdctl::list_members(),
            ", ",
            Text::join(
                self.joining_empty
                    .iter()
                    .copied()
                    .map(etcdctl::remove_member),
                ", "
            )
        ]);
        Some(step.with_details(
            "Otherwise its old etcd joins them when its zone comes back, and the members can end \
             up with different data",
        ))
    }

    /// Returns the step that keeps kops paused until the old nodes have terminated, because kops
    /// would restart the group in the old zone.
    fn wait_for_zone_step(&self) -> Option<Step> {
        if self.joining_empty.is_empty() {
            return None;
        }
        Some(Step::new(format!(
            "Keep kops paused, and the group in {} at 0, until {} is terminated",
            join(self.zones()),
            join(self.nodes())
        )))
    }
}
