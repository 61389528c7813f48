//! The volumes in the state of Terraform, for clusters that kops makes with it.

use etcd_backup_contract::advice::{Shell, Text, Tool};
use etcd_backup_contract::text;

use crate::model::ec2::ids::MemberRef;
use crate::model::ec2::tags::Tags;

/// Whether a volume's tags show that Terraform manages it.
pub(crate) fn is_named_in(tags: &Tags) -> bool {
    let names_terraform = |text: &str| text.to_ascii_lowercase().contains("terraform");
    tags.iter()
        .any(|(key, value)| names_terraform(key) || names_terraform(value))
}

/// The commands that put these volumes into its state, in the place of the members' former
/// ones.
pub(crate) fn learns<'a>(volumes: impl Iterator<Item = (MemberRef, &'a str)>) -> Text {
    before_terraform(volumes.flat_map(|(member_ref, volume)| exchange(&member_ref, volume)))
}

/// The advice to run these commands before Terraform changes anything.
pub(crate) fn before_terraform(commands: impl Iterator<Item = Shell>) -> Text {
    text![
        "Before the next `terraform apply`, run ",
        Text::join(commands, ", ")
    ]
}

/// The commands that put this volume into the state, in the place of the member's former one.
pub(crate) fn exchange(member_ref: &MemberRef, volume: &str) -> [Shell; 2] {
    let import = Shell::new(Tool::Terraform, ["import", &address(member_ref), volume]);
    [forget(member_ref), import]
}

/// The command that removes the member's volume from the state.
pub(crate) fn forget(member_ref: &MemberRef) -> Shell {
    Shell::new(Tool::Terraform, ["state", "rm", &address(member_ref)])
}

/// The volume's address in kops' output: its `Name`, reduced to the characters that Terraform
/// allows (kops `awstasks/ebsvolume.go`, `TerraformName`, and `terraformWriter/writer.go`,
/// `sanitizeName`). Before kops 1.18.3 it had no prefix.
fn address(member_ref: &MemberRef) -> String {
    let name = member_ref
        .etcd_cluster
        .volume_name(member_ref.member.as_str())
        .replace('.', "-")
        .replace('/', "--")
        .replace(':', "_");
    let begins_with_a_digit = name.starts_with(|first: char| first.is_ascii_digit());
    let prefix = if begins_with_a_digit { "ebs-" } else { "" };
    format!("aws_ebs_volume.{prefix}{name}")
}
