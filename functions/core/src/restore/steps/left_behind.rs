//! The steps of a restore that leaves a zone behind: with `allow_attached`, it retires a volume in
//! a zone that gets no new one.
//!
//! If that zone is down, EC2 detaches no volume and ends no node there. Taking tags away does not
//! stop a running etcd-manager, so the old member may come back at any time, with newer data than
//! the restored ones.

use std::collections::BTreeSet;

use crate::contract::advice::{Shell, Step, join};
use crate::model::ec2::ids::{Cluster, InstanceId, Member, Zone};
use crate::model::ec2::volume::Volume;
use crate::restore::plan::restore_plan::{EmptiedPlan, MemberPlan};
use crate::restore::request::accepted::{Allow, RestoreRequest};
use crate::text;

/// The old volumes that stay attached in other zones than those of the new volumes.
#[derive(Debug, Default)]
pub(crate) struct LeftBehind<'a> {
    volumes: Vec<&'a Volume>,
    /// Their members that are to join empty.
    emptied: BTreeSet<&'a Member>,
    /// The zones to which their other members move.
    moves_to: BTreeSet<&'a Zone>,
}

impl<'a> LeftBehind<'a> {
    pub(crate) fn of(
        volumes: &'a [Volume],
        request: &RestoreRequest,
        members: &'a [MemberPlan],
        emptied: &'a [EmptiedPlan],
    ) -> Self {
        let mut left = Self::default();
        if !request.allows(Allow::Attached) {
            return left;
        }
        let is_elsewhere =
            |volume: &&Volume| members.iter().all(|member| member.new.zone != volume.zone);
        for volume in volumes
            .iter()
            .filter(|volume| volume.is_attached())
            .filter(is_elsewhere)
        {
            let id = &volume.id;
            if let Some(member) = emptied
                .iter()
                .find(|one| one.joins && (one.old.contains(id) || one.retired.contains(id)))
            {
                left.emptied.insert(&member.lineage.member);
                left.volumes.push(volume);
            } else if let Some(member) = members
                .iter()
                .find(|one| one.old.contains(id) || one.retired.contains(id))
            {
                left.moves_to.insert(&member.new.zone);
                left.volumes.push(volume);
            }
        }
        left
    }

    pub(crate) fn has(&self, volume: &Volume) -> bool {
        self.volumes.iter().any(|left| left.id == volume.id)
    }

    pub(crate) fn zones(&self) -> BTreeSet<&'a Zone> {
        self.volumes.iter().map(|volume| &volume.zone).collect()
    }

    fn nodes(&self) -> String {
        join(
            self.volumes
                .iter()
                .flat_map(|volume| &volume.attached_to)
                .collect::<BTreeSet<&InstanceId>>(),
        )
    }

    /// The step beside the wait for the other old volumes.
    pub(crate) fn not_waited_for(&self) -> Option<Step> {
        let (volumes, zones) = (
            join(self.volumes.iter().map(|volume| &volume.id)),
            join(self.zones()),
        );
        (!self.volumes.is_empty()).then(|| {
            Step::new(format!(
                "If {zones} is down, do not wait for {volumes}: EC2 cannot detach it. Otherwise \
                 wait until {} is terminated",
                self.nodes()
            ))
        })
    }

    /// The step that starts a member in its new zone. kops does not let a member change its
    /// instance group (`pkg/apis/kops/validation/cluster.go`), so that group gets another subnet.
    pub(crate) fn start_in_the_new_zone(&self, cluster: &Cluster) -> Option<Step> {
        (!self.moves_to.is_empty()).then(|| {
            Step::new(text![
                format!(
                    "First restore each other etcd cluster of this cluster to {zone} too. Then \
                     give the member's instance group a subnet in {zone} instead of its own \
                     (docs/restore.md#the-only-member-was-in-that-zone), and let kops start its \
                     node: ",
                    zone = join(self.moves_to.iter().copied())
                ),
                Shell::kops("update", cluster, &["--yes"]),
            ])
        })
    }

    /// The step right after the start. An old member that the restored ones still know can win an
    /// election against them, and then the members hold different keys. One whose id they have
    /// removed is rejected.
    pub(crate) fn fence(&self) -> Option<Step> {
        (!self.emptied.is_empty()).then(|| {
            Step::new(format!(
                "As soon as the restored members answer, remove {} from etcd: run `etcdctl member \
                 list`, and `etcdctl member remove <id>` (docs/restore.md#etcdctl-on-a-master)",
                join(self.emptied.iter().copied())
            ))
            .with(
                "Otherwise its old etcd joins them when its zone comes back, and the members can \
                 end up with different data",
            )
        })
    }

    /// The step before kops may run again, which would start the group in the old zone.
    pub(crate) fn wait_for_the_zone(&self) -> Option<Step> {
        (!self.emptied.is_empty()).then(|| {
            Step::new(format!(
                "Keep kops paused, and the group in {} at 0, until {} is terminated",
                join(self.zones()),
                self.nodes()
            ))
        })
    }
}
