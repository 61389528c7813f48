//! What the cluster's spec and Terraform's state must learn about the new volumes.

use crate::contract::advice::{Step, join};
use crate::model::ec2::ids::{EtcdClusterId, Lineage, Member};
use crate::model::ec2::volume::Volume;
use crate::model::kops::spec::larger_in_spec;
use crate::model::kops::terraform::{before_terraform, exchange, forget, is_named_in};
use crate::restore::plan::restore_plan::{EmptiedPlan, MemberPlan, NewVolumes};
use crate::restore::selection::source::Sources;
use crate::text;

/// New volumes that are larger than their members' were.
///
/// etcd-manager grows the file system when it mounts a volume (`safeFormatAndMount`:
/// `resize.Resize`), in kops since 1.21 (kubernetes/kops#11098, #11365). protokube and older ones
/// do not. All of them mount it at `/mnt/master-<volume>`. kops gives a volume the size in its spec
/// (`EBSVolume.RenderAWS`: `ModifyVolume`), and EC2 makes none smaller (kubernetes/kops#17344).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Growth {
    size: u32,
    members: Vec<Member>,
}

impl Growth {
    /// A later stage does not repeat the `size`, so the volumes themselves count as soon as they
    /// exist.
    pub(crate) fn of(
        members: &[MemberPlan],
        sources: &Sources<'_>,
        volumes: &[Volume],
    ) -> Option<Self> {
        let new_size = |member: &MemberPlan| {
            let made = volumes
                .iter()
                .find(|volume| member.made.as_ref() == Some(&volume.id));
            made.map_or(member.new.settings.size_gib, |volume| volume.size_gib)
        };
        let is_larger = |member: &&MemberPlan| {
            let source = sources
                .members
                .iter()
                .find(|source| source.membership.member == member.lineage.member);
            source.is_some_and(|source| new_size(member) > source.size_gib())
        };
        let larger = || members.iter().filter(is_larger);
        let size = larger().map(new_size).max()?;
        Some(Self {
            size,
            members: larger().map(|one| one.lineage.member.clone()).collect(),
        })
    }

    /// The step when the masters have started.
    pub(crate) fn on_masters(&self, made: &NewVolumes) -> Step {
        let command = |member| {
            format!(
                "`resize2fs $(findmnt -no SOURCE /mnt/master-{})`",
                volume_of(member, made)
            )
        };
        let commands: Vec<String> = self.members.iter().map(command).collect();
        Step::new(format!(
            "With a kops before 1.21, grow the file systems by hand: on each control-plane node, \
             as soon as its volume is mounted, run as root the command with that volume: {}. Then \
             etcd starts by itself",
            commands.join(", ")
        ))
        .with(format!(
            "The new volumes have {} GiB, but their file systems are still as large as before. \
             With a later kops, etcd-manager grows them before it starts etcd",
            self.size
        ))
    }

    /// The step before kops runs again.
    pub(crate) fn in_spec(&self, etcd_cluster: &EtcdClusterId) -> Step {
        larger_in_spec(etcd_cluster, self.size)
    }
}

/// What the operator does with Terraform's state before the next apply. Otherwise Terraform gives
/// the retired volumes their tags back, or makes blank ones.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Terraform {
    /// Whether a tag shows that the cluster uses Terraform.
    is_known: bool,
    restored: Vec<Lineage>,
    emptied: Vec<EmptiedPlan>,
}

impl Terraform {
    pub(crate) fn of(members: &[MemberPlan], emptied: &[EmptiedPlan], volumes: &[Volume]) -> Self {
        let is_old = |volume: &&Volume| {
            members
                .iter()
                .any(|one| one.old.contains(&volume.id) || one.retired.contains(&volume.id))
        };
        let old = volumes.iter().filter(is_old).map(|volume| &volume.tags);
        let is_known = old
            .chain(members.iter().map(|one| &one.full))
            .any(is_named_in);
        Self {
            is_known,
            restored: members.iter().map(|one| one.lineage.clone()).collect(),
            emptied: emptied.to_vec(),
        }
    }

    pub(crate) fn step(&self, made: &NewVolumes) -> Step {
        let exchanged = self
            .restored
            .iter()
            .flat_map(|one| exchange(one, &volume_of(&one.member, made)));
        let run =
            before_terraform(exchanged.chain(self.emptied.iter().map(|one| forget(&one.lineage))));
        let joining = join(
            self.emptied
                .iter()
                .filter(|one| one.joins)
                .map(|one| &one.lineage.member),
        );
        let blank = if joining.is_empty() {
            joining
        } else {
            format!(", and make a blank one for {joining}")
        };
        let after = format!(
            "After that `terraform plan` must change none of these volumes{blank} (`terraform \
             state list` shows their addresses)"
        );
        if self.is_known {
            return Step::new(text!["Terraform knows the old volumes. ", run]).with(after);
        }
        let condition =
            "If you run `kops update cluster` for this cluster with `--target=terraform`";
        Step::new(format!("{condition}, its state must learn the new volumes"))
            .with(text![run, ". {after}"])
    }
}

/// The member's new volume, or a placeholder while it does not exist.
fn volume_of(member: &Member, made: &NewVolumes) -> String {
    made.get(member)
        .map_or_else(|| format!("<new volume of {member}>"), ToString::to_string)
}
