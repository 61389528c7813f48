//! The clusters that have etcd volumes, but that the stack does not back up.

use serde::{Deserialize, Serialize};

/// A cluster that has etcd volumes, but gets no scheduled backups.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct LeftOutCluster {
    /// The kops cluster.
    pub cluster: String,
    /// The stack parameter that leaves it out.
    pub parameter: ClusterParameter,
}

names! {
    /// A stack parameter that can leave a cluster out.
    pub enum ClusterParameter {
        /// `Clusters` has names, and this one is not among them.
        Clusters = "Clusters",
        /// A pattern in `ExcludeClusters` matches the name.
        ExcludeClusters = "ExcludeClusters",
    }
}

impl ClusterParameter {
    /// Returns how the parameter leaves a cluster out.
    #[must_use]
    pub fn reason(self) -> String {
        match self {
            Self::Clusters => format!("not listed in `{self}`"),
            Self::ExcludeClusters => format!("matched by `{self}`"),
        }
    }
}

/// Names the clusters and their parameters in one sentence. Returns `None` if there are none.
#[must_use]
pub fn sentence(left_out: &[LeftOutCluster]) -> Option<String> {
    let mut groups = Vec::new();
    for parameter in ClusterParameter::ALL {
        let clusters = left_out.iter().filter(|it| it.parameter == *parameter);
        let names: Vec<&str> = clusters.map(|it| it.cluster.as_str()).collect();
        if !names.is_empty() {
            let (names, reason) = (names.join(", "), parameter.reason());
            groups.push(format!("{names} ({reason})"));
        }
    }
    (!groups.is_empty()).then(|| format!("Not backed up: {}.", groups.join("; ")))
}
