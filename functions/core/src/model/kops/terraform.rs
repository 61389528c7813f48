//! The volumes in the state of Terraform, for clusters that kops makes with it.

use crate::contract::advice::{Shell, Text, Tool};
use crate::model::ec2::ids::Lineage;
use crate::model::ec2::tags::Tags;
use crate::text;

/// Whether a volume's tags show that Terraform manages it.
pub(crate) fn is_named_in(tags: &Tags) -> bool {
    let names_terraform = |text: &str| text.to_ascii_lowercase().contains("terraform");
    tags.iter()
        .any(|(key, value)| names_terraform(key) || names_terraform(value))
}

/// The commands that put these volumes into its state, in the place of the members' former
/// ones.
pub(crate) fn learns<'a>(volumes: impl Iterator<Item = (Lineage, &'a str)>) -> Text {
    before_terraform(volumes.flat_map(|(lineage, volume)| exchange(&lineage, volume)))
}

/// The advice to run these commands before Terraform changes anything.
pub(crate) fn before_terraform(commands: impl Iterator<Item = Shell>) -> Text {
    text![
        "Before the next `terraform apply`, run ",
        Text::join(commands, ", ")
    ]
}

/// The commands that put this volume into the state, in the place of the member's former one.
pub(crate) fn exchange(lineage: &Lineage, volume: &str) -> [Shell; 2] {
    let import = Shell::new(Tool::Terraform, ["import", &address(lineage), volume]);
    [forget(lineage), import]
}

/// The command that removes the member's volume from the state.
pub(crate) fn forget(lineage: &Lineage) -> Shell {
    Shell::new(Tool::Terraform, ["state", "rm", &address(lineage)])
}

/// The volume's address in kops' output: its `Name`, reduced to the characters that Terraform
/// allows (kops `awstasks/ebsvolume.go`, `TerraformName`, and `terraformWriter/writer.go`,
/// `sanitizeName`). Before kops 1.18.3 it had no prefix.
fn address(lineage: &Lineage) -> String {
    let name = lineage
        .etcd_cluster
        .volume_name(lineage.member.as_str())
        .replace('.', "-")
        .replace('/', "--")
        .replace(':', "_");
    let begins_with_a_digit = name.starts_with(|first: char| first.is_ascii_digit());
    let prefix = if begins_with_a_digit { "ebs-" } else { "" };
    format!("aws_ebs_volume.{prefix}{name}")
}
