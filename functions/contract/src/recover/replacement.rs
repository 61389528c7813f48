//! The part of a `recover` response that describes a member replacement.

use serde::{Deserialize, Serialize};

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
