//! Changes resources in simulated AWS without an EC2 call, such as their states, timestamps and
//! owners.
//!
//! Await a change to apply it and get the IDs of the affected resources:
//! `account.change_snapshots(id).state("error").await`.

use std::future::{Future, IntoFuture};
use std::pin::Pin;

use serde_json::{Value, json};

use crate::LocalAccount;
use crate::tags::TagMap;

/// Selects the resources to change.
#[derive(Clone, Debug)]
pub enum PatchTarget {
    /// The resources with these ids.
    Ids(Vec<String>),
    /// All resources in this state.
    InState(String),
}

impl From<&str> for PatchTarget {
    fn from(id: &str) -> Self {
        Self::Ids(vec![id.to_owned()])
    }
}

impl From<&String> for PatchTarget {
    fn from(id: &String) -> Self {
        Self::from(id.as_str())
    }
}

impl From<Vec<String>> for PatchTarget {
    fn from(ids: Vec<String>) -> Self {
        Self::Ids(ids)
    }
}

/// A pending change to simulated resources, applied when awaited.
#[must_use = "a change is made by awaiting it"]
pub struct ResourcePatch<'a> {
    account: &'a LocalAccount,
    collection: &'static str,
    patch: Value,
}

impl LocalAccount {
    /// Starts a change to the selected snapshots.
    pub fn change_snapshots(&self, target: impl Into<PatchTarget>) -> ResourcePatch<'_> {
        self.change("snapshots", target.into())
    }

    /// Starts a change to the selected volumes.
    pub fn change_volumes(&self, target: impl Into<PatchTarget>) -> ResourcePatch<'_> {
        self.change("volumes", target.into())
    }

    /// Completes every pending snapshot.
    pub async fn settle_snapshots(&self) -> Vec<String> {
        self.change_snapshots(PatchTarget::InState("pending".into()))
            .state("completed")
            .await
    }

    /// Moves every `creating` volume to `available`.
    pub async fn settle_volumes(&self) -> Vec<String> {
        self.change_volumes(PatchTarget::InState("creating".into()))
            .state("available")
            .await
    }

    /// Starts a change to the selected instances, e.g. to add tags that only AWS can write.
    pub fn change_instances(&self, target: impl Into<PatchTarget>) -> ResourcePatch<'_> {
        self.change("instances", target.into())
    }

    fn change(&self, collection: &'static str, target: PatchTarget) -> ResourcePatch<'_> {
        let patch = match target {
            PatchTarget::Ids(ids) => json!({ "ids": ids, "set": {} }),
            PatchTarget::InState(state) => json!({ "where": { "state": state }, "set": {} }),
        };
        ResourcePatch {
            account: self,
            collection,
            patch,
        }
    }

    /// Replaces all tags of the snapshot. Keys that start with `aws:` are allowed.
    pub async fn set_snapshot_tags(&self, id: &str, tags: &TagMap) {
        self.control
            .put(&format!("snapshots/{id}/tags"), &json!(tags))
            .await;
    }
}

impl ResourcePatch<'_> {
    /// Sets the state, e.g. `completed` or `error` for a snapshot, and `available` or `in-use` for
    /// a volume.
    pub fn state(self, state: &str) -> Self {
        self.set("state", state)
    }

    /// Sets the snapshot's start time (RFC 3339).
    pub fn start_time(self, time: &str) -> Self {
        self.set("start_time", time)
    }

    /// Sets the message that explains the snapshot's state.
    pub fn state_message(self, message: &str) -> Self {
        self.set("state_message", message)
    }

    /// Sets the snapshot's storage tier: `standard` or `archive`.
    pub fn storage_tier(self, tier: &str) -> Self {
        self.set("storage_tier", tier)
    }

    /// Encrypts the volume or snapshot with `kms_key`, or marks it unencrypted for `None`.
    pub fn encrypted_with<'k>(self, kms_key: impl Into<Option<&'k str>>) -> Self {
        let kms_key = kms_key.into();
        self.set("encrypted", kms_key.is_some())
            .set("kms_key_id", kms_key)
    }

    /// Sets the volume's type, IOPS and throughput.
    pub fn performance(self, volume_type: &str, iops: u32, throughput: Option<u32>) -> Self {
        self.set("volume_type", volume_type)
            .set("iops", iops)
            .set("throughput", throughput)
    }

    /// Sets the snapshot that the volume was created from.
    pub fn snapshot(self, snapshot: &str) -> Self {
        self.set("snapshot_id", snapshot)
    }

    /// Lists the volume as a clone that `CopyVolumes` made of `source`.
    pub fn cloned_from(self, source: &str) -> Self {
        self.set("source_volume_id", source)
    }

    /// Adds tags. Keys that start with `aws:` are allowed.
    pub fn tags(self, tags: &TagMap) -> Self {
        self.set("tags", json!(tags))
    }

    fn set(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.patch["set"][name] = value.into();
        self
    }
}

impl<'a> IntoFuture for ResourcePatch<'a> {
    type Output = Vec<String>;
    type IntoFuture = Pin<Box<dyn Future<Output = Vec<String>> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            parse_ids(
                &self
                    .account
                    .control
                    .patch(self.collection, &self.patch)
                    .await["changed"],
            )
        })
    }
}

pub(crate) fn parse_ids(list: &Value) -> Vec<String> {
    let Value::Array(ids) = list else {
        panic!("not a list of ids: {list}")
    };
    ids.iter()
        .map(|id| id.as_str().expect("the ID should be a string").to_owned())
        .collect()
}
