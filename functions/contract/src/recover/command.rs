//! A `recover` command suggested in a message.

use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// The flags of the `recover` command. Serialized as JSON, they form an event for the function.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "the bools are CLI flags")]
pub struct Recover {
    /// The kops cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// The etcd clusters, separated by commas.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etcd_cluster: Option<String>,
    /// The lost member to replace, instead of recovering the control plane.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replace_member: Option<String>,
    /// The point in time to roll back to. It has no seconds if the operator typed none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
    /// How fast EBS loads the blocks of the new volumes, in MiB/s.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub initialization_rate: Option<u32>,
    /// The KMS key that encrypts the new volumes, or `snapshot`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kms_key: Option<String>,
    /// Whether to replace existing volumes, to roll etcd back.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub replace: bool,
    /// Whether to start a new recovery even if the last recovery just ended, or restored an etcd
    /// that elected no leader.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub again: bool,
    /// Whether to undo the last recovery.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub undo: bool,
    /// Whether to skip checking etcd-manager's backup store.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub skip_store_check: bool,
    /// Whether to stop working nodes even if an Auto Scaling group is failing to launch new ones.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub allow_launch_failures: bool,
}

impl Recover {
    /// Returns the time in `at`.
    #[must_use]
    pub fn time(&self) -> Option<Timestamp> {
        self.at.as_ref()?.parse().ok()
    }
}

/// Formats the full command line. None of the names need shell quoting.
impl fmt::Display for Recover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            cluster,
            etcd_cluster,
            replace_member,
            at,
            initialization_rate,
            kms_key,
            replace,
            again,
            undo,
            skip_store_check,
            allow_launch_failures,
        } = self;
        f.write_str("etcd-backup recover")?;
        if let Some(cluster) = cluster {
            write!(f, " --cluster {cluster}")?;
        }
        if let Some(etcd_cluster) = etcd_cluster {
            write!(f, " --etcd-cluster {etcd_cluster}")?;
        }
        if let Some(member) = replace_member {
            write!(f, " --replace-member {member}")?;
        }
        if let Some(at) = at {
            write!(f, " --at {at}")?;
        }
        if let Some(rate) = initialization_rate {
            write!(f, " --initialization-rate {rate}")?;
        }
        if let Some(key) = kms_key {
            write!(f, " --kms-key {key}")?;
        }
        for (flag, is_set) in [
            ("replace", replace),
            ("again", again),
            ("undo", undo),
            ("skip-store-check", skip_store_check),
            ("allow-launch-failures", allow_launch_failures),
        ] {
            if *is_set {
                write!(f, " --{flag}")?;
            }
        }
        Ok(())
    }
}
