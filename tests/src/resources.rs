//! An account's resources, calls and events as plain structs, for readable assertions.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use crate::tags::TagMap;

/// A snapshot as EC2 describes it.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct SimulatedSnapshot {
    /// The snapshot ID (`snap-…`).
    pub id: String,
    /// The source volume ID that EC2 reports.
    pub volume: String,
    /// The snapshot state, e.g. `pending`, `completed` or `error`.
    pub state: String,
    /// The time at which EC2 started the snapshot.
    pub start_time: Timestamp,
    /// All of the snapshot's tags.
    pub tags: TagMap,
    /// The snapshot's free-form description.
    pub description: String,
    /// The owning account.
    pub owner: String,
    /// The region that stores the snapshot.
    pub region: String,
    /// Whether the snapshot is encrypted, or will be once it is complete.
    pub encrypted: bool,
    /// The ARN of the KMS key, if the snapshot is encrypted.
    pub kms_key: Option<String>,
}

/// A volume as EC2 describes it.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct SimulatedVolume {
    /// The volume ID (`vol-…`).
    pub id: String,
    /// The volume state, e.g. `creating`, `available`, `in-use` or `error`.
    pub state: String,
    /// The availability zone.
    pub zone: String,
    /// The EBS volume type, e.g. `gp3` or `io1`.
    pub volume_type: String,
    /// The size in GiB.
    pub size: u32,
    /// The IOPS, if the volume type has that setting.
    pub iops: Option<u32>,
    /// The throughput in MiB/s, if the volume type has that setting.
    pub throughput: Option<u32>,
    /// Whether the volume is encrypted.
    pub encrypted: bool,
    /// The ARN of the KMS key, if the volume is encrypted.
    pub kms_key: Option<String>,
    /// The snapshot that the volume was created from.
    pub snapshot: Option<String>,
    /// The instance that the volume is attached to.
    pub instance: Option<String>,
    /// All of the volume's tags.
    pub tags: TagMap,
}

/// An API call received by simulated AWS.
#[derive(Clone, Debug, Deserialize)]
pub struct RecordedCall {
    /// The API action, e.g. `CreateSnapshot`.
    pub action: String,
    /// The region that received the call.
    pub region: String,
    /// The request parameters, flattened as on the wire, e.g. `TagSpecification.1.Tag.2.Key`.
    #[serde(default)]
    pub params: BTreeMap<String, Value>,
    /// The arrival time, in seconds since the Unix epoch.
    pub started: f64,
    /// The time at which the call took effect, in seconds since the Unix epoch, even if the
    /// response was dropped. `None` if the request was rejected or dropped.
    #[serde(default)]
    #[serde(rename = "done")]
    pub executed_at: Option<f64>,
    /// The response time, in seconds since the Unix epoch, or `None` while the call is in progress.
    pub ended: Option<f64>,
    /// The HTTP status, or `None` if the response was dropped.
    pub status: Option<u16>,
    /// EC2's error code.
    pub error: Option<String>,
    /// Whether the call reached EC2. This is false after an injected error, but true after a
    /// dropped response.
    #[serde(default)]
    pub performed: bool,
    /// The volume that `CreateVolume` created, or returned for a repeated client token, even if the
    /// response was dropped.
    #[serde(default)]
    #[serde(rename = "made")]
    pub created_volume: Option<String>,
    /// The tags that the call's resources had when it arrived. Recorded only in accounts with Auto
    /// Scaling groups.
    #[serde(default)]
    #[serde(rename = "tags_then")]
    pub prior_tags: BTreeMap<String, TagMap>,
}

impl RecordedCall {
    /// Returns whether the call is a read or a dry run.
    pub fn is_read_only(&self) -> bool {
        let is_read = ["Describe", "List", "Get", "Head"]
            .iter()
            .any(|prefix| self.action.starts_with(prefix));
        is_read || self.param("DryRun") == Some("true")
    }

    /// The tags in the call. For a call that creates a resource, they are the resource's tags.
    pub fn tags(&self) -> TagMap {
        let field = |n: usize, name: &str| {
            let nested = self.param(&format!("TagSpecification.1.Tag.{n}.{name}"));
            nested
                .or_else(|| self.param(&format!("Tag.{n}.{name}")))
                .map(str::to_owned)
        };
        (1..)
            .map_while(|n| Some((field(n, "Key")?, field(n, "Value").unwrap_or_default())))
            .collect()
    }

    /// Returns the request parameter called `name`.
    pub fn param(&self, name: &str) -> Option<&str> {
        self.params.get(name).and_then(Value::as_str)
    }
}

/// An event sent to EventBridge.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct PublishedEvent {
    /// The event source, e.g. `etcd-volume-backup`.
    pub source: String,
    /// The detail type, e.g. `Etcd Backup Taken`.
    pub detail_type: String,
    /// The event's detail, parsed as JSON.
    pub detail: Value,
    /// The event bus name or ARN given in the request.
    #[serde(rename = "EventBusName")]
    pub bus: Option<String>,
}
