//! Suggested commands for a cluster or its instances.

use etcd_backup_contract::advice::{Shell, Tool};
use etcd_backup_contract::recover::{Recover, Way};
use serde_json::{Value, json};

use super::ids::{Cluster, InstanceId, VolumeId};
use super::tags::Tags;

/// Builds the `recover` command that starts or resumes this cluster's recovery.
#[must_use]
pub fn recover(cluster: &Cluster) -> Recover {
    Recover {
        cluster: Some(cluster.to_string()),
        ..Recover::default()
    }
}

/// Builds the command that resumes this cluster's recovery in the given direction.
#[must_use]
pub fn resume(cluster: &Cluster, direction: Way) -> Recover {
    Recover {
        undo: direction == Way::Back,
        ..recover(cluster)
    }
}

/// Builds `kops VERB cluster` with an explicit name. Without one, kops would use kubectl's current
/// context.
#[must_use]
pub fn kops(verb: &str, cluster: &Cluster, flags: &[&str]) -> Shell {
    Shell::new(
        Tool::Kops,
        [&[verb, "cluster", "--name", cluster.as_str()], flags].concat(),
    )
}

/// Builds `aws ec2 terminate-instances` for the given instances.
pub fn terminate<'i>(instances: impl IntoIterator<Item = &'i InstanceId>) -> Shell {
    let mut arguments = vec!["ec2", "terminate-instances", "--instance-ids"];
    for instance in instances {
        arguments.push(instance.as_str());
    }
    Shell::new(Tool::Aws, arguments)
}

/// Builds `aws ec2 reboot-instances` for one instance.
pub(crate) fn reboot(instance: &InstanceId) -> Shell {
    Shell::new(
        Tool::Aws,
        [
            "ec2",
            "reboot-instances",
            "--instance-ids",
            instance.as_str(),
        ],
    )
}

/// Builds `aws ec2 start-instances` for one instance.
pub(crate) fn start(instance: &InstanceId) -> Shell {
    Shell::new(
        Tool::Aws,
        [
            "ec2",
            "start-instances",
            "--instance-ids",
            instance.as_str(),
        ],
    )
}

/// Builds `aws ec2 create-tags` for one volume.
pub(crate) fn create_tags(volume: &VolumeId, tags: &Tags) -> Shell {
    let tags: Value = tags
        .iter()
        .map(|(key, value)| json!({"Key": key, "Value": value}))
        .collect();
    let call = ["ec2", "create-tags", "--resources", volume.as_str()];
    Shell::new(
        Tool::Aws,
        call.into_iter().chain(["--tags", &tags.to_string()]),
    )
}

/// Returns the command that replaces all worker nodes.
pub(crate) fn replace_workers(cluster: &Cluster) -> Shell {
    kops(
        "rolling-update",
        cluster,
        &["--instance-group-roles", "node", "--force", "--yes"],
    )
}
