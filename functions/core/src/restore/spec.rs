//! What the cluster's spec and Terraform's state must learn about the new volumes.

use super::plan::{EmptiedPlan, MemberPlan, NewVolumes};
use super::source::{Sources, join};
use super::undo_plan::UndoMember;
use crate::contract::advice::{Shell, Step, Text, Tool};
use crate::model::ec2::ids::{EtcdClusterId, Lineage, Member};
use crate::model::ec2::tags::Tags;
use crate::model::ec2::volume::Volume;
use crate::text;

/// New volumes that are larger than their members' were.
///
/// etcd-manager grows the file system when it mounts a volume (`safeFormatAndMount`:
/// `resize.Resize`), in kops since 1.21 (kubernetes/kops#11098, #11365). protokube and older ones
/// do not. All of them mount it at `/mnt/master-<volume>`. kops gives a volume the size in its spec
/// (`EBSVolume.RenderAWS`: `ModifyVolume`), and EC2 makes none smaller (kubernetes/kops#17344).
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Growth {
    size: u32,
    members: Vec<Member>,
}

impl Growth {
    /// A later stage does not repeat the `size`, so the volumes themselves count as soon as they
    /// exist.
    pub(super) fn of(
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
    pub(super) fn on_masters(&self, made: &NewVolumes) -> Step {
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
    pub(super) fn in_spec(&self, etcd_cluster: &EtcdClusterId) -> Step {
        larger_in_spec(etcd_cluster, self.size)
    }
}

/// The step after which kops accepts volumes of this size, in GiB.
pub(crate) fn larger_in_spec(EtcdClusterId { cluster, name }: &EtcdClusterId, size: u32) -> Step {
    Step::new(text![
        "Set `volumeSize: {size}` for each member of `{name}` in the cluster's spec \
         (`etcdClusters`, `etcdMembers`): ",
        Shell::kops("edit", cluster, &[]),
    ])
    .with("Otherwise `kops update cluster` fails, because it tries to make the volumes smaller")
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
    pub(super) fn of(members: &[MemberPlan], emptied: &[EmptiedPlan], volumes: &[Volume]) -> Self {
        let is_old = |volume: &&Volume| {
            members
                .iter()
                .any(|one| one.old.contains(&volume.id) || one.retired.contains(&volume.id))
        };
        let old = volumes.iter().filter(is_old).map(|volume| &volume.tags);
        let is_known = old
            .chain(members.iter().map(|one| &one.full))
            .any(Self::is_named_in);
        Self {
            is_known,
            restored: members.iter().map(|one| one.lineage.clone()).collect(),
            emptied: emptied.to_vec(),
        }
    }

    /// Whether a volume's tags show that Terraform manages it.
    pub(crate) fn is_named_in(tags: &Tags) -> bool {
        tags.iter().any(|text| {
            [text.0, text.1]
                .iter()
                .any(|text| text.to_ascii_lowercase().contains("terraform"))
        })
    }

    /// The commands that put these volumes into its state, in the place of the members' former
    /// ones.
    pub(crate) fn learns<'a>(volumes: impl Iterator<Item = (Lineage, &'a str)>) -> Text {
        before_terraform(volumes.flat_map(|(lineage, volume)| exchange(&lineage, volume)))
    }

    pub(super) fn step(&self, made: &NewVolumes) -> Step {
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

/// The same after an undo, for operators who have put the restored volumes into Terraform's state.
pub(super) fn step_of_undo(members: &[UndoMember]) -> Step {
    let commands = members.iter().flat_map(|one| match one.old.first() {
        Some((old, _)) => exchange(&one.lineage, old.as_str()).to_vec(),
        None => vec![forget(&one.lineage)],
    });
    Step::new(
        "If you have put the restored volumes into Terraform's state, it must learn the old ones \
         again",
    )
    .with(before_terraform(commands))
}

fn before_terraform(commands: impl Iterator<Item = Shell>) -> Text {
    text![
        "Before the next `terraform apply`, run ",
        Text::join(commands, ", ")
    ]
}

fn exchange(lineage: &Lineage, volume: &str) -> [Shell; 2] {
    [
        forget(lineage),
        Shell::new(
            Tool::Terraform,
            [
                "import",
                &address(&lineage.etcd_cluster, &lineage.member),
                volume,
            ],
        ),
    ]
}

fn forget(lineage: &Lineage) -> Shell {
    Shell::new(
        Tool::Terraform,
        [
            "state",
            "rm",
            &address(&lineage.etcd_cluster, &lineage.member),
        ],
    )
}

/// The volume's address in kops' output: its `Name`, reduced to the characters that Terraform
/// allows (kops `awstasks/ebsvolume.go`, `TerraformName`, and `terraformWriter/writer.go`,
/// `sanitizeName`). Before kops 1.18.3 it had no prefix.
fn address(etcd_cluster: &EtcdClusterId, member: &Member) -> String {
    let name = etcd_cluster
        .volume_name(member.as_str())
        .replace('.', "-")
        .replace('/', "--")
        .replace(':', "_");
    let begins_with_a_digit = name.starts_with(|first: char| first.is_ascii_digit());
    format!(
        "aws_ebs_volume.{}{name}",
        if begins_with_a_digit { "ebs-" } else { "" }
    )
}

/// The member's new volume, or a placeholder while it does not exist.
fn volume_of(member: &Member, made: &NewVolumes) -> String {
    made.get(member)
        .map_or_else(|| format!("<new volume of {member}>"), ToString::to_string)
}
