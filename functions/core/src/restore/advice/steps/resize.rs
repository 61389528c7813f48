//! Operator steps for new volumes that are larger than the old ones.
//!
//! Since kops 1.21 (kubernetes/kops#11098, #11365), etcd-manager grows the file system when it
//! mounts a volume (`safeFormatAndMount`: `resize.Resize`). protokube and older etcd-manager
//! versions do not. All of them mount the volume at `/mnt/master-<volume>`. kops sets a volume to
//! the size in its spec (`EBSVolume.RenderAWS`: `ModifyVolume`), but EC2 cannot shrink one
//! (kubernetes/kops#17344).

use etcd_backup_contract::advice::Step;

use super::placeholder::new_volume_or_placeholder;
use crate::model::ec2::ids::Member;
use crate::model::ec2::volume::Volume;
use crate::model::kops::spec::{previous_size, update_volume_size_step};
use crate::model::snapshot::ManagedSnapshot;
use crate::model::volume_plan::member_plan::{MemberRestorePlan, NewVolumeIds};
use crate::model::volume_plan::source::RestoreSources;

/// The members whose new volumes are larger than the backed-up ones.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ResizedMembers {
    /// The size of the largest new volume.
    size_gib: u32,
    members: Vec<Member>,
}

impl ResizedMembers {
    /// Finds the members whose volumes grow. Returns `None` if there are none.
    pub(super) fn find(
        members: &[MemberRestorePlan],
        sources: &RestoreSources<'_>,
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

    /// Returns the step that grows the file systems once the control-plane nodes have started.
    pub(super) fn grow_file_systems_step(&self, created: &NewVolumeIds) -> Step {
        let mut commands = Vec::new();
        for member in &self.members {
            let volume = new_volume_or_placeholder(member, created);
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
        .with_details(format!(
            "The new volumes are {} GiB, but their file systems still have the old size. With \
             newer kops versions, etcd-manager grows them before it starts etcd",
            self.size_gib
        ))
    }
}

/// Returns the step that updates the volume size in the cluster spec before kops runs again, if a new
/// volume is larger than the backed-up one, or than the one that it replaces.
pub(super) fn update_spec_step(
    members: &[MemberRestorePlan],
    sources: &RestoreSources<'_>,
    volumes: &[Volume],
    backups: &[ManagedSnapshot],
) -> Option<Step> {
    let grown = ResizedMembers::find(members, sources, volumes).map(|it| it.size_gib);
    let larger = members.iter().filter_map(|member| {
        let previous = previous_size(
            &member.member_ref,
            member.created.as_ref(),
            volumes,
            backups,
        )?;
        Some(new_size(member, volumes)).filter(|size| *size > previous)
    });
    let size = larger.chain(grown).max()?;
    Some(update_volume_size_step(&sources.etcd_cluster, size))
}

/// Returns the size of the member's new volume in GiB. A later stage's event omits `size`, so the
/// actual volume takes precedence once it exists.
fn new_size(member: &MemberRestorePlan, volumes: &[Volume]) -> u32 {
    match volumes
        .iter()
        .find(|volume| member.created.as_ref() == Some(&volume.id))
    {
        Some(created) => created.size_gib,
        None => member.new.settings.size_gib,
    }
}
