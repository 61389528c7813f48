//! The steps for new volumes that are larger than their members' were.
//!
//! etcd-manager grows the file system when it mounts a volume (`safeFormatAndMount`:
//! `resize.Resize`), in kops since 1.21 (kubernetes/kops#11098, #11365). protokube and older ones
//! do not. All of them mount it at `/mnt/master-<volume>`. kops gives a volume the size in its spec
//! (`EBSVolume.RenderAWS`: `ModifyVolume`), and EC2 makes none smaller (kubernetes/kops#17344).

use etcd_backup_contract::advice::Step;

use super::placeholder::new_volume_or_placeholder;
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::volume::Volume;
use crate::model::kops::spec::larger_in_spec;
use crate::model::restoration::member_plan::{MemberPlan, NewVolumes};
use crate::model::restoration::source::Sources;

/// The members whose volumes grow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GrowingMembers {
    /// The size of the largest new volume.
    size_gib: u32,
    members: Vec<Member>,
}

impl GrowingMembers {
    /// `None` if no volume grows.
    pub(super) fn find(
        members: &[MemberPlan],
        sources: &Sources<'_>,
        volumes: &[Volume],
    ) -> Option<Self> {
        let mut size_gib = 0;
        let mut growing = Vec::new();
        for member in members {
            let name = &member.member_ref.member;
            let new_size = new_size(member, volumes);
            if sources
                .find(name)
                .is_some_and(|source| new_size > source.size_gib())
            {
                size_gib = size_gib.max(new_size);
                growing.push(name.clone());
            }
        }
        if growing.is_empty() {
            return None;
        }
        Some(Self {
            size_gib,
            members: growing,
        })
    }

    /// The step when the masters have started.
    pub(super) fn grow_file_systems(&self, made: &NewVolumes) -> Step {
        let mut commands = Vec::new();
        for member in &self.members {
            let volume = new_volume_or_placeholder(member, made);
            commands.push(format!(
                "`resize2fs $(findmnt -no SOURCE /mnt/master-{volume})`"
            ));
        }
        Step::new(format!(
            "With kops older than 1.21, grow the file systems manually: on each control-plane \
             node, once its volume is mounted, run the matching command as root: {}. etcd then \
             starts automatically",
            commands.join(", ")
        ))
        .with(format!(
            "The new volumes are {} GiB, but their file systems still have the old size. With \
             newer kops versions, etcd-manager grows them before it starts etcd",
            self.size_gib
        ))
    }

    /// The step before kops runs again.
    pub(super) fn change_spec(&self, etcd_cluster: &EtcdClusterId) -> Step {
        larger_in_spec(etcd_cluster, self.size_gib)
    }
}

/// The size of the member's new volume in GiB. A later stage does not repeat the `size`, so the
/// volume itself counts as soon as it exists.
fn new_size(member: &MemberPlan, volumes: &[Volume]) -> u32 {
    match volumes
        .iter()
        .find(|volume| member.made.as_ref() == Some(&volume.id))
    {
        Some(made) => made.size_gib,
        None => member.new.settings.size_gib,
    }
}
