//! Changes that EC2 makes by itself, or that a test makes without a call to EC2: states, times,
//! owners.
//!
//! To make a change, await it. It returns the ids of the changed resources:
//! `account.change_snapshots(id).state("error").await`.

use std::future::{Future, IntoFuture};
use std::pin::Pin;

use serde_json::{Value, json};

use crate::Account;
use crate::tags::Tags;

/// Which snapshots or volumes to change.
#[derive(Clone, Debug)]
pub enum Which {
    /// The resources with these ids.
    Ids(Vec<String>),
    /// All resources in this state.
    InState(String),
}

impl From<&str> for Which {
    fn from(id: &str) -> Self {
        Self::Ids(vec![id.to_owned()])
    }
}

impl From<&String> for Which {
    fn from(id: &String) -> Self {
        Self::from(id.as_str())
    }
}

impl From<Vec<String>> for Which {
    fn from(ids: Vec<String>) -> Self {
        Self::Ids(ids)
    }
}

/// A change that has not been made yet.
#[must_use = "a change is made by awaiting it"]
pub struct Change<'a> {
    account: &'a Account,
    collection: &'static str,
    patch: Value,
}

impl Account {
    /// Changes snapshots.
    pub fn change_snapshots(&self, which: impl Into<Which>) -> Change<'_> {
        self.change("snapshots", which.into())
    }

    /// Changes volumes.
    pub fn change_volumes(&self, which: impl Into<Which>) -> Change<'_> {
        self.change("volumes", which.into())
    }

    /// Completes every pending snapshot.
    pub async fn settle_snapshots(&self) -> Vec<String> {
        self.change_snapshots(Which::InState("pending".into()))
            .state("completed")
            .await
    }

    /// Makes every volume `available` that is still being created.
    pub async fn settle_volumes(&self) -> Vec<String> {
        self.change_volumes(Which::InState("creating".into()))
            .state("available")
            .await
    }

    /// Changes instances. A test can give them tags that only AWS can write.
    pub fn change_instances(&self, which: impl Into<Which>) -> Change<'_> {
        self.change("instances", which.into())
    }

    fn change(&self, collection: &'static str, which: Which) -> Change<'_> {
        let patch = match which {
            Which::Ids(ids) => json!({ "ids": ids, "set": {} }),
            Which::InState(state) => json!({ "where": { "state": state }, "set": {} }),
        };
        Change {
            account: self,
            collection,
            patch,
        }
    }

    /// Replaces all tags of the snapshot. Keys that start with `aws:` are allowed.
    pub async fn set_snapshot_tags(&self, id: &str, tags: &Tags) {
        self.control
            .put(&format!("snapshots/{id}/tags"), &json!(tags))
            .await;
    }
}

impl Change<'_> {
    /// E.g. `completed`, `error`; `available`, `in-use`.
    pub fn state(self, state: &str) -> Self {
        self.set("state", state)
    }

    /// When the snapshot was started, RFC 3339.
    pub fn start_time(self, time: &str) -> Self {
        self.set("start_time", time)
    }

    /// Why the snapshot is in its state.
    pub fn state_message(self, message: &str) -> Self {
        self.set("state_message", message)
    }

    /// The snapshot's tier: `standard` or `archive`.
    pub fn storage_tier(self, tier: &str) -> Self {
        self.set("storage_tier", tier)
    }

    /// Encrypts the volume or snapshot with this KMS key, or makes it unencrypted.
    pub fn encrypted_with<'k>(self, kms_key: impl Into<Option<&'k str>>) -> Self {
        let kms_key = kms_key.into();
        self.set("encrypted", kms_key.is_some())
            .set("kms_key_id", kms_key)
    }

    /// Gives the volume this type, these IOPS and this throughput.
    pub fn speed(self, volume_type: &str, iops: u32, throughput: Option<u32>) -> Self {
        self.set("volume_type", volume_type)
            .set("iops", iops)
            .set("throughput", throughput)
    }

    /// Adds tags. Keys that start with `aws:` are allowed.
    pub fn tags(self, tags: &Tags) -> Self {
        self.set("tags", json!(tags))
    }

    fn set(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.patch["set"][name] = value.into();
        self
    }
}

impl<'a> IntoFuture for Change<'a> {
    type Output = Vec<String>;
    type IntoFuture = Pin<Box<dyn Future<Output = Vec<String>> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            ids(&self
                .account
                .control
                .patch(self.collection, &self.patch)
                .await["changed"])
        })
    }
}

pub(crate) fn ids(list: &Value) -> Vec<String> {
    let Value::Array(ids) = list else {
        panic!("not a list of ids: {list}")
    };
    ids.iter()
        .map(|id| id.as_str().expect("an id").to_owned())
        .collect()
}
