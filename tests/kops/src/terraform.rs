//! Models Terraform's state and plans for the etcd volumes of a cluster that kops manages with
//! `--target=terraform`.
//!
//! Resource names follow kops' `TerraformName` in `upup/pkg/fi/cloudup/awstasks/ebsvolume.go` and
//! `sanitizeName` in `upup/pkg/fi/cloudup/terraformWriter/writer.go`. The `aws_ebs_volume` schema
//! in the AWS provider's `internal/service/ec2/ebs_volume.go` determines which changes apply in
//! place and which force a replacement.

use std::collections::BTreeMap;

use crate::{ExistingVolume, KopsVolumeSpec};

/// Terraform state, mapping each resource address to a volume ID.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TerraformState(BTreeMap<String, String>);

/// Returns a volume's resource address in the Terraform that kops generates.
pub fn address(volume: &KopsVolumeSpec) -> String {
    let name = volume.name();
    // kops has added this prefix since 1.18.3, because Terraform 0.12 rejects names that start with
    // a digit.
    let prefix = if name.as_bytes()[0].is_ascii_digit() {
        "ebs-"
    } else {
        ""
    };
    let name: String = format!("{prefix}{name}")
        .replace('.', "-")
        .replace('/', "--")
        .replace(':', "_");
    format!("aws_ebs_volume.{name}")
}

/// Extracts the backtick-quoted commands that change Terraform state from `texts`.
pub fn state_commands<'a>(texts: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    let quoted = texts
        .into_iter()
        .flat_map(|text| text.split('`').skip(1).step_by(2));
    quoted
        .filter(|text| {
            text.starts_with("terraform state rm ") || text.starts_with("terraform import ")
        })
        .collect()
}

impl TerraformState {
    /// Returns the state that Terraform has after creating the given volumes itself.
    pub fn from_volumes(volumes: &[ExistingVolume]) -> Self {
        Self(
            volumes
                .iter()
                .map(|created| (address(&created.volume), created.id.clone()))
                .collect(),
        )
    }

    /// Runs a command extracted by [`state_commands`]. Fails with the same errors as Terraform.
    pub fn run(&mut self, command: &str, desired: &[KopsVolumeSpec]) -> Result<(), String> {
        let words: Vec<&str> = command.split(' ').collect();
        match words.as_slice() {
            ["terraform", "state", "rm", address] => {
                let removed = self.0.remove(*address);
                removed
                    .map(|_| ())
                    .ok_or_else(|| format!("{command}: Invalid target address"))
            }
            ["terraform", "import", to, _]
                if !desired.iter().any(|volume| address(volume) == *to) =>
            {
                Err(format!(
                    "{command}: resource address does not exist in the configuration"
                ))
            }
            ["terraform", "import", to, _] if self.0.contains_key(*to) => {
                Err(format!("{command}: Resource already managed by Terraform"))
            }
            ["terraform", "import", to, id] => {
                self.0.insert((*to).to_owned(), (*id).to_owned());
                Ok(())
            }
            _ => Err(format!("{command}: not a command of Terraform")),
        }
    }

    /// Returns the changes that `terraform plan` would show, or an empty list for `No changes`.
    pub fn plan(&self, desired: &[KopsVolumeSpec], existing: &[ExistingVolume]) -> Vec<String> {
        let addresses: Vec<String> = desired.iter().map(address).collect();
        let destroyed = self.0.keys().filter(|address| !addresses.contains(address));
        let mut changes: Vec<String> = destroyed
            .map(|address| format!("{address} will be destroyed"))
            .collect();
        for (desired, address) in desired.iter().zip(&addresses) {
            let found = self
                .0
                .get(address)
                .and_then(|id| existing.iter().find(|candidate| candidate.id == *id));
            let change = found.map_or(Some("will be created"), |found| {
                planned_change(desired, &found.volume)
            });
            changes.extend(change.map(|change| format!("{address} {change}")));
        }
        changes
    }
}

/// Returns the change that Terraform plans for one volume, if any. Attributes that kops omits are
/// `Computed` by the provider and not compared.
fn planned_change(desired: &KopsVolumeSpec, actual: &KopsVolumeSpec) -> Option<&'static str> {
    if desired.zone != actual.zone || desired.encrypted != actual.encrypted {
        return Some("must be replaced");
    }
    (desired.differs_from(actual) || desired.tags != actual.tags)
        .then_some("will be updated in-place")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configurations;

    fn volume_named(name: &str) -> KopsVolumeSpec {
        let mut volume = configurations()[0].volumes[0].clone();
        volume.tags.insert("Name".to_owned(), name.to_owned());
        volume
    }

    #[test]
    fn addresses_match_kops_output() {
        // The expected names come from the kops repository:
        // `tests/integration/update_cluster/complex/kubernetes.tf` and
        // `permalinks/terraform_renamed.md`.
        for (name, expected) in [
            (
                "us-test-1a.etcd-events.complex.example.com",
                "us-test-1a-etcd-events-complex-example-com",
            ),
            (
                "1.etcd-main.foo.example.com",
                "ebs-1-etcd-main-foo-example-com",
            ),
        ] {
            assert_eq!(
                address(&volume_named(name)),
                format!("aws_ebs_volume.{expected}")
            );
        }
    }

    #[test]
    fn plan_creates_blank_volume_until_import() {
        let desired = volume_named("a.etcd-main.x");
        let old = ExistingVolume {
            id: "vol-old".to_owned(),
            volume: desired.clone(),
        };
        let new = ExistingVolume {
            id: "vol-new".to_owned(),
            volume: desired.clone(),
        };
        let desired = [desired];
        let mut state = TerraformState::from_volumes(&[old]);
        assert_eq!(
            state.plan(&desired, std::slice::from_ref(&new)),
            ["aws_ebs_volume.a-etcd-main-x will be created"]
        );

        let steps = "Run `terraform state rm aws_ebs_volume.a-etcd-main-x`, `terraform import \
                     aws_ebs_volume.a-etcd-main-x vol-new`";
        let commands = state_commands([steps, "see `terraform plan`"]);
        assert_eq!(commands.len(), 2);
        assert!(
            state.run(commands[1], &desired).is_err(),
            "the import should fail while the old volume is in the state"
        );
        for command in commands {
            state
                .run(command, &desired)
                .expect("the command should succeed");
        }
        assert_eq!(state.plan(&desired, &[new]), Vec::<String>::new());
    }
}
