//! Commands that name a cluster or its instances.

use super::ids::InstanceId;
use crate::contract::advice::{Shell, Tool};
use crate::contract::recover::{Recover, Way};
use crate::model::ec2::ids::Cluster;

impl Recover {
    /// Recovers what this cluster has lost, or goes on with its recovery.
    #[must_use]
    pub fn of(cluster: &Cluster) -> Self {
        Self {
            cluster: Some(cluster.to_string()),
            ..Self::default()
        }
    }

    /// Goes on in this direction.
    #[must_use]
    pub fn going(cluster: &Cluster, way: Way) -> Self {
        Self {
            undo: way == Way::Back,
            ..Self::of(cluster)
        }
    }
}

impl Shell {
    /// `kops VERB cluster`. Without the name, kops would take the cluster of kubectl's current
    /// context.
    #[must_use]
    pub fn kops(verb: &str, cluster: &Cluster, flags: &[&str]) -> Self {
        Self::new(
            Tool::Kops,
            [&[verb, "cluster", "--name", cluster.as_str()], flags].concat(),
        )
    }

    /// `aws ec2 terminate-instances` of these instances.
    pub fn terminate<'i>(instances: impl IntoIterator<Item = &'i InstanceId>) -> Self {
        let mut arguments = vec!["ec2", "terminate-instances", "--instance-ids"];
        for instance in instances {
            arguments.push(instance.as_str());
        }
        Self::new(Tool::Aws, arguments)
    }
}
