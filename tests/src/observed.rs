//! The contents of an account as plain structs, so that assertions read like sentences.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use crate::tags::Tags;

/// A snapshot as EC2 describes it.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct Snapshot {
    /// `snap-…`
    pub id: String,
    /// The volume of which the snapshot was taken, according to EC2.
    pub volume: String,
    /// `pending`, `completed`, `error`, …
    pub state: String,
    /// When EC2 started it.
    pub start_time: Timestamp,
    /// All tags.
    pub tags: Tags,
    /// Free text.
    pub description: String,
    /// The owning account.
    pub owner: String,
}

/// A volume as EC2 describes it.
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct Volume {
    /// `vol-…`
    pub id: String,
    /// `creating`, `available`, `in-use`, `error`, …
    pub state: String,
    /// The availability zone.
    pub zone: String,
    /// `gp3`, `io1`, …
    pub volume_type: String,
    /// In GiB.
    pub size: u32,
    /// `None` if the volume's type has no such setting.
    pub iops: Option<u32>,
    /// In MiB/s. `None` if the volume's type has no such setting.
    pub throughput: Option<u32>,
    /// Whether its blocks are encrypted.
    pub encrypted: bool,
    /// The ARN of the KMS key, if the volume is encrypted.
    pub kms_key: Option<String>,
    /// The snapshot that it was made from.
    pub snapshot: Option<String>,
    /// The instance that it is attached to.
    pub instance: Option<String>,
    /// All tags.
    pub tags: Tags,
}

/// A call as the local AWS received it.
#[derive(Clone, Debug, Deserialize)]
pub struct Call {
    /// E.g. `CreateSnapshot`.
    pub action: String,
    /// The request's fields, flat as on the wire: `TagSpecification.1.Tag.2.Key`.
    #[serde(default)]
    pub params: BTreeMap<String, Value>,
    /// Arrival, in seconds since 1970.
    pub started: f64,
    /// When AWS carried out the call, in seconds since 1970, even if the answer was lost. `None` if
    /// the call was refused or lost.
    #[serde(default)]
    pub done: Option<f64>,
    /// When it was answered, in seconds since 1970. `None` if it has not been answered yet.
    pub ended: Option<f64>,
    /// The HTTP status. `None` if the answer was lost.
    pub status: Option<u16>,
    /// EC2's error code.
    pub error: Option<String>,
    /// Whether the call reached EC2. An injected error prevents that, and a lost answer does not.
    #[serde(default)]
    pub performed: bool,
    /// The volume that `CreateVolume` created, or returned for a repeated token, even if the answer
    /// was lost.
    #[serde(default)]
    pub made: Option<String>,
    /// In an account with groups: the tags that the resources that it names had when it arrived.
    #[serde(default)]
    pub tags_then: BTreeMap<String, Tags>,
}

impl Call {
    /// Whether the call changes nothing, either because of its action or because it is a dry run.
    pub fn is_question(&self) -> bool {
        let asks = ["Describe", "List", "Get", "Head"]
            .iter()
            .any(|word| self.action.starts_with(word));
        asks || self.param("DryRun") == Some("true")
    }

    /// The tags in the call. For a call that creates a resource, they are the resource's tags.
    pub fn tags(&self) -> Tags {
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

    /// One field of the request.
    pub fn param(&self, name: &str) -> Option<&str> {
        self.params.get(name).and_then(Value::as_str)
    }
}

/// An entry that was put to EventBridge.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Event {
    /// E.g. `etcd-volume-backup`.
    pub source: String,
    /// E.g. `Etcd Backup Taken`.
    pub detail_type: String,
    /// The parsed JSON.
    pub detail: Value,
    /// The name or ARN of the bus, as the call gave it.
    #[serde(rename = "EventBusName")]
    pub bus: Option<String>,
}
