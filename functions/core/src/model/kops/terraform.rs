//! The volumes in the state of Terraform, for clusters that kops makes with it.

use crate::contract::advice::{Shell, Text, Tool};
use crate::model::ec2::ids::{EtcdClusterId, Lineage, Member};
use crate::model::ec2::tags::Tags;
use crate::text;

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

pub(crate) fn before_terraform(commands: impl Iterator<Item = Shell>) -> Text {
    text![
        "Before the next `terraform apply`, run ",
        Text::join(commands, ", ")
    ]
}

pub(crate) fn exchange(lineage: &Lineage, volume: &str) -> [Shell; 2] {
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

pub(crate) fn forget(lineage: &Lineage) -> Shell {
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
