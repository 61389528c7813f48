//! The part of a `recover` response that describes a member replacement, and its wording.

use serde::{Deserialize, Serialize};

use crate::advice::Text;
use crate::{humanize, text};

/// The first etcd-manager version that removes a lost member's ID by itself.
const MIN_ETCD_MANAGER_VERSION: &str = "v3.0.20260531";

/// The replacement of one lost member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct MemberReplacement {
    /// The member's name.
    pub member: String,
    /// The only instance that the replacement may terminate. It is spared if it attaches the new
    /// volumes by itself.
    pub node: Option<String>,
    /// The volumes in each etcd cluster that has lost the member. Empty until there is a plan.
    pub volumes: Vec<ReplacedVolume>,
    /// Set if the replacement was refused or stopped, and found etcd without a quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage: Option<EtcdOutage>,
}

/// An etcd cluster that is down.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct EtcdOutage {
    /// The etcd cluster's name.
    pub etcd_cluster: String,
    /// The members that are not working.
    pub members: Vec<String>,
    /// Whether too few members have intact data. Otherwise they only need to run again.
    pub needs_recovery: bool,
}

impl EtcdOutage {
    /// Describes the outage in one sentence that fits into an email's subject.
    #[must_use]
    pub fn describe(&self) -> String {
        let (name, members) = (&self.etcd_cluster, humanize::members(&self.members));
        if self.needs_recovery {
            return format!("etcd {name} is DOWN without {members}, so run `recover`");
        }
        format!("etcd {name} is DOWN, with no writes on {members}")
    }
}

/// A replaced member's volumes in one etcd cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ReplacedVolume {
    /// The etcd cluster's name.
    pub etcd_cluster: String,
    /// The failed or damaged volume that the replacement retires, if there is one.
    pub old_volume: Option<String>,
    /// The blank volume, once it exists.
    pub new_volume: Option<String>,
}

impl MemberReplacement {
    pub(super) fn plan_headline(&self, cluster: &str) -> Text {
        let (member, names) = (&self.member, self.etcd_cluster_names());
        text!["Member {member} of etcd {names} in {cluster} will be replaced."]
    }

    pub(super) fn completion_headline(&self, cluster: &str) -> Text {
        let (member, names) = (&self.member, self.etcd_cluster_names());
        text!["Replaced: member {member} has joined etcd {names} in {cluster} and caught up."]
    }

    /// Describes what the plan changes, and what it needs from the operator, as paragraphs.
    #[must_use]
    pub fn consequences(&self) -> [Text; 3] {
        let mut changes: Vec<String> = self
            .volumes
            .iter()
            .map(ReplacedVolume::describe_plan)
            .collect();
        changes.push(match &self.node {
            Some(node) => format!(
                "Only node {node} is terminated, unless it attaches every blank volume first. Auto \
                 Scaling replaces it."
            ),
            None => "No node is terminated.".to_owned(),
        });
        [
            Text::join(changes, " "),
            text![
                "etcd stays available, and the new member copies its data from the others. This \
                 cannot be undone. Pause anything that runs `kops update cluster` or `terraform \
                 apply`."
            ],
            text![
                "If etcd-manager is older than {MIN_ETCD_MANAGER_VERSION}, or its spec has another \
                 etcd patch version, the member joins only after `etcdctl member remove`. The run \
                 then stops and prints that command."
            ],
        ]
    }

    /// Describes the new volumes of a member that has joined, and the limits of the final check.
    #[must_use]
    pub fn describe_result(&self) -> Text {
        let mut sentences = Vec::new();
        for volume in &self.volumes {
            if let Some(new) = &volume.new_volume {
                let name = &volume.etcd_cluster;
                sentences.push(text!["The member's new volume in {name} is {new}."]);
            }
        }
        sentences.push(text![
            "Snapshots do not show that Kubernetes works on its node: check `kubectl get nodes`."
        ]);
        Text::join(sentences, " ")
    }

    fn etcd_cluster_names(&self) -> String {
        let names: Vec<&str> = self
            .volumes
            .iter()
            .map(|volume| volume.etcd_cluster.as_str())
            .collect();
        names.join(" and ")
    }
}

impl ReplacedVolume {
    fn describe_plan(&self) -> String {
        let name = &self.etcd_cluster;
        let blank = match &self.new_volume {
            Some(new) => format!("the existing blank volume {new} is used"),
            None => "a blank volume is created".to_owned(),
        };
        match &self.old_volume {
            Some(old) => format!("In {name}, {old} is retired but not deleted, and {blank}."),
            None => format!("In {name}, {blank}."),
        }
    }
}
