//! An account in simulated AWS: its configurable behavior and its call log.

use std::time::Duration;

use aws_sdk_ec2::Client;
use aws_sdk_ec2::config::retry::RetryConfig;
use aws_sdk_ec2::config::{Region, SharedHttpClient};
use aws_smithy_http_client::Builder;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::contract::validate_notification;
use crate::control::ControlClient;
use crate::resources::{PublishedEvent, RecordedCall, SimulatedSnapshot, SimulatedVolume};
use crate::{REGION, wait};

/// Returns a plain HTTP client, because simulated AWS has no TLS certificate.
pub fn http_client() -> SharedHttpClient {
    Builder::new().build_http()
}

/// Builds an SDK client configuration from an account ID and the URL of simulated AWS.
macro_rules! config {
    ($service:ident, $id:expr, $url:expr) => {
        $service::Config::builder()
            .behavior_version($service::config::BehaviorVersion::latest())
            .http_client($crate::account::http_client())
            .region($service::config::Region::new($crate::REGION))
            .credentials_provider($service::config::Credentials::new(
                $id,
                "local",
                None,
                None,
                "scenarios",
            ))
            // The SDK's default timeouts are a few seconds of real time, which a busy machine can
            // exceed.
            .stalled_stream_protection($service::config::StalledStreamProtectionConfig::disabled())
            .identity_cache($service::config::IdentityCache::no_cache())
            .timeout_config(
                $service::config::timeout::TimeoutConfig::builder()
                    .disable_connect_timeout()
                    .operation_timeout($crate::wait::hang_timeout())
                    .build(),
            )
            .endpoint_url($url)
    };
}
pub(crate) use config;

/// An isolated account in simulated AWS, identified by an access key ID that equals the account ID.
pub struct LocalAccount {
    id: String,
    url: String,
    pub(crate) region: &'static str,
    ec2: Client,
    ebs: aws_sdk_ebs::Client,
    pub(crate) control: ControlClient,
}

impl LocalAccount {
    pub(crate) fn new(url: &str, id: &str) -> Self {
        // Each account restarts the limit, so `make soak` and `GAPS=all` can try many cases.
        crate::wait::watch_scenario();
        Self::connect(url, id, REGION)
    }

    /// Returns the same account, with SDK calls and seeded snapshots going to `region`. Settings,
    /// faults, the call log and the lists of resources still cover all regions.
    pub fn in_region(&self, region: &'static str) -> Self {
        Self::connect(&self.url, &self.id, region)
    }

    pub(crate) fn connect(url: &str, id: &str, region: &'static str) -> Self {
        // Setup calls must not be retried, because a retry would consume a fault meant for the
        // function.
        let ec2 = config!(aws_sdk_ec2, id, url).retry_config(RetryConfig::disabled());
        let ebs = config!(aws_sdk_ebs, id, url);
        Self {
            id: id.to_owned(),
            url: url.to_owned(),
            region,
            ec2: Client::from_conf(ec2.region(Region::new(region)).build()),
            ebs: aws_sdk_ebs::Client::from_conf(ebs.region(Region::new(region)).build()),
            control: ControlClient::new(url, id),
        }
    }

    /// Returns the 12-digit account ID, which is also the access key ID.
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns the region that SDK calls and seeded snapshots go to.
    pub fn region(&self) -> &'static str {
        self.region
    }

    /// Returns the endpoint URL shared by all services.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns an EC2 SDK client with retries disabled.
    pub fn ec2(&self) -> &Client {
        &self.ec2
    }

    /// Limits every listing page to `items` results, even if `MaxResults` is greater.
    pub async fn set_page_size(&self, items: u32) {
        self.set("page_size", items).await;
    }

    /// Keeps new snapshots `pending` until they are [settled](Self::settle_snapshots).
    pub async fn keep_snapshots_pending(&self) {
        self.set("pending_snapshots", true).await;
    }

    /// Keeps new volumes `creating` until they are [settled](Self::settle_volumes).
    pub async fn keep_volumes_creating(&self) {
        self.set("creating_volumes", true).await;
    }

    /// Makes new volumes `available` immediately, which is the default.
    pub async fn create_volumes_instantly(&self) {
        self.set("creating_volumes", false).await;
    }

    /// Sets whether EC2 rejects a deleted volume's client token, as it does by default. Otherwise
    /// it returns the deleted volume.
    pub async fn reject_spent_tokens(&self, rejects: bool) {
        self.set("rejects_spent_tokens", rejects).await;
    }

    /// Makes new snapshots take as long to complete, to become readable and to be repeated as
    /// they did on real AWS.
    pub async fn use_recorded_delays(&self) {
        self.set("recorded_delays", true).await;
    }

    /// Keeps each new snapshot copy `pending` for `duration`. By default, copies take no time.
    pub async fn set_copy_duration(&self, duration: Duration) {
        self.set("copy_seconds", duration.as_secs_f64()).await;
    }

    /// Adds this many volumes and instances, which only the status calls see.
    pub async fn add_unrelated_resources(&self, count: u32) {
        self.set("unrelated_resources", count).await;
    }

    /// Disables the KMS key, so that encrypted blocks can be neither read nor written.
    pub async fn disable_key(&self) {
        self.set("disabled_key", true).await;
    }

    /// Sets whether new volumes and copies can use the KMS key. If not, EC2 deletes a volume right
    /// after `CreateVolume` has succeeded, and a copy ends in the `error` state.
    pub async fn set_key_usable(&self, is_usable: bool) {
        self.set("unusable_key", !is_usable).await;
    }

    /// Changes one byte in each of the next `blocks` blocks that are requested.
    pub async fn damage_next_blocks(&self, blocks: u32) {
        self.set("damaged_blocks", blocks).await;
    }

    /// Sends only the first half of each of the next `blocks` requested blocks, with the checksum
    /// of that half.
    pub async fn truncate_next_blocks(&self, blocks: u32) {
        self.set("short_blocks", blocks).await;
    }

    /// Invalidates all block tokens that were listed so far.
    pub async fn expire_block_tokens(&self) {
        self.control.post("expired_tokens", &Value::Null).await;
    }

    /// Returns an SDK client for the EBS direct APIs.
    pub fn ebs(&self) -> &aws_sdk_ebs::Client {
        &self.ebs
    }

    async fn set(&self, setting: &str, value: impl Serialize) {
        self.control
            .put("settings", &json!({ setting: value }))
            .await;
    }

    /// Freezes the account's clock at `now` (RFC 3339). New snapshots and volumes get this
    /// timestamp.
    pub async fn freeze_clock(&self, now: &str) {
        self.control.put("clock", &json!({ "now": now })).await;
    }

    /// Makes the account's clock follow the scenario's clock again.
    pub async fn reset_clock(&self) {
        self.control.put("clock", &json!({ "now": null })).await;
    }

    /// Sets the account's clock `seconds` behind the scenario's clock.
    pub async fn set_clock_lag(&self, seconds: u8) {
        self.control
            .put("clock", &json!({ "now": null, "behind": seconds }))
            .await;
    }

    /// Returns all calls to `action` in order of arrival, including those made by fixtures and
    /// excluding dry runs.
    pub async fn calls(&self, action: &str) -> Vec<RecordedCall> {
        let mut calls = self.all_calls().await;
        calls.retain(|call| call.action == action && call.param("DryRun") != Some("true"));
        calls
    }

    /// Returns all calls in order of arrival, including those made by fixtures.
    pub async fn all_calls(&self) -> Vec<RecordedCall> {
        self.list("calls").await
    }

    /// Returns all mutating calls except `PutEvents`.
    pub async fn writes(&self) -> Vec<RecordedCall> {
        let mut calls = self.all_calls().await;
        calls.retain(|call| !call.is_read_only() && call.action != "PutEvents");
        calls
    }

    /// Clears the call log.
    pub async fn clear_calls(&self) {
        self.control.delete("calls").await;
    }

    /// Waits until at least `calls` calls have arrived.
    pub async fn wait_for_calls_started(&self, calls: usize) {
        self.wait_for_count("arrived", calls).await;
    }

    /// Waits until each of the first `calls` calls has succeeded, failed or been dropped.
    pub async fn wait_for_calls_finished(&self, calls: usize) {
        self.wait_for_count("ended", calls).await;
    }

    /// Waits for a call counter to reach `calls`. Polling the whole call log instead would dominate
    /// the test's run time.
    async fn wait_for_count(&self, counter: &str, calls: usize) {
        wait::until(&format!("{calls} calls have {counter}"), || async {
            self.control.get("calls/counts").await[counter].as_u64() >= u64::try_from(calls).ok()
        })
        .await;
    }

    /// Waits until `action` has been called `times` times, so that a test can intervene in the
    /// middle of a run.
    pub async fn wait_for_calls(&self, action: &str, times: usize) -> Vec<RecordedCall> {
        self.wait_for_matches(times, action, Some).await
    }

    /// Waits until `volumes` volumes have been created, and returns their IDs in call order.
    pub async fn wait_for_new_volumes(&self, volumes: usize) -> Vec<String> {
        self.wait_for_matches(volumes, "CreateVolume", |call| call.created_volume)
            .await
    }

    async fn wait_for_matches<T>(
        &self,
        times: usize,
        action: &str,
        extract: fn(RecordedCall) -> Option<T>,
    ) -> Vec<T> {
        wait::until_some(&format!("{action} is called {times} times"), || async {
            let calls = self.calls(action).await;
            let calls: Vec<T> = calls.into_iter().filter_map(extract).collect();
            (calls.len() >= times).then_some(calls)
        })
        .await
    }

    /// Deletes the account and everything in it, which frees its memory and stops its etcd
    /// processes.
    pub async fn close(&self) {
        self.control.delete("").await;
    }

    /// Returns all events sent to EventBridge so far.
    pub async fn events(&self) -> Vec<PublishedEvent> {
        let events: Vec<PublishedEvent> = self.list("events").await;
        for event in &events {
            validate_notification(&event.detail_type, &event.detail);
        }
        events
    }

    /// Returns all snapshots visible to the account, sorted by start time. Some may belong to other
    /// accounts.
    pub async fn snapshots(&self) -> Vec<SimulatedSnapshot> {
        let mut snapshots: Vec<SimulatedSnapshot> = self.list("snapshots").await;
        snapshots.sort_by(|a, b| (a.start_time, &a.id).cmp(&(b.start_time, &b.id)));
        snapshots
    }

    /// Returns the snapshot with the given ID, if it exists.
    pub async fn snapshot(&self, id: &str) -> Option<SimulatedSnapshot> {
        self.snapshots()
            .await
            .into_iter()
            .find(|snapshot| snapshot.id == id)
    }

    /// Returns all volumes, including instance root volumes, sorted by ID.
    pub async fn volumes(&self) -> Vec<SimulatedVolume> {
        let mut volumes: Vec<SimulatedVolume> = self.list("volumes").await;
        volumes.sort_by(|a, b| a.id.cmp(&b.id));
        volumes
    }

    /// Returns the volume with the given ID, if it exists.
    pub async fn volume(&self, id: &str) -> Option<SimulatedVolume> {
        self.volumes()
            .await
            .into_iter()
            .find(|volume| volume.id == id)
    }

    async fn list<T: DeserializeOwned>(&self, collection: &str) -> Vec<T> {
        serde_json::from_value(self.control.get(collection).await)
            .unwrap_or_else(|error| panic!("{collection}: {error}"))
    }

    /// Dumps EC2's clock and all volumes and snapshots, with their IDs and timestamps, so that a
    /// test can reload the state left by an earlier release.
    pub async fn dump_state(&self) -> Value {
        self.control.get("recording").await
    }

    /// Loads a state dump into this region, and freezes EC2's clock at the recorded time.
    pub async fn load_state(&self, recording: &Value) {
        let mut recording = recording.clone();
        recording["region"] = self.region.into();
        self.control.put("recording", &recording).await;
    }
}
