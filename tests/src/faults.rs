//! Fault injection rules for an account's calls.
//!
//! Await a rule to arm it: `account.fail_next("CreateSnapshot").on_volume(id).times(2).await`.

use std::future::{Future, IntoFuture};
use std::pin::Pin;
use std::time::Duration;

use serde_json::{Value, json};

use crate::LocalAccount;

/// A fault injection rule, which specifies the calls to match and the effect on them.
#[must_use = "a fault is armed by awaiting it"]
pub struct FaultRule<'a> {
    account: &'a LocalAccount,
    rule: Value,
}

impl LocalAccount {
    /// Fails the next call to `action`. By default the call returns `InternalError` and has no
    /// effect.
    pub fn fail_next(&self, action: &str) -> FaultRule<'_> {
        let fault = FaultRule {
            account: self,
            rule: json!({ "action": action, "where": {} }),
        };
        fault.with_error_message("InternalError", "An internal error has occurred", 500)
    }

    /// Alias of [`fail_next`](Self::fail_next) for effects that are not failures, such as a delay.
    pub fn on_next(&self, action: &str) -> FaultRule<'_> {
        self.fail_next(action)
    }

    /// Drops all further calls of the process with this session token.
    pub(crate) async fn drop_calls_from(&self, session_token: &str) {
        self.control
            .post("killed", &json!({ "session_token": session_token }))
            .await;
    }

    /// Removes all rules.
    pub async fn clear_faults(&self) {
        self.control.delete("faults").await;
    }
}

impl FaultRule<'_> {
    /// Matches only calls to the given region.
    pub fn in_region(self, region: &str) -> Self {
        self.set("region", region)
    }

    /// Matches only calls for the given volume.
    pub fn on_volume(self, id: &str) -> Self {
        self.on_param("VolumeId", id)
    }

    /// Matches only calls for the given snapshot.
    pub fn on_snapshot(self, id: &str) -> Self {
        self.on_param("SnapshotId", id)
    }

    /// Matches only calls in which `param`, named as on the wire, equals `value`.
    pub fn on_param(mut self, param: &str, value: &str) -> Self {
        self.rule["where"][param] = value.into();
        self
    }

    /// Matches only calls whose body contains `text`, e.g. to simulate an organization policy that
    /// forbids a tag.
    pub fn body_contains(self, text: &str) -> Self {
        self.set("contains", text)
    }

    /// Matches only calls whose body lacks `text`, e.g. to simulate an organization policy that
    /// requires a tag.
    pub fn body_lacks(self, text: &str) -> Self {
        self.set("lacks", text)
    }

    /// Lets the first `calls` matching calls through.
    pub fn after(self, calls: u32) -> Self {
        self.set("skip", calls)
    }

    /// Applies the fault to `calls` matching calls.
    pub fn times(self, calls: u32) -> Self {
        self.set("times", calls)
    }

    /// Affects every matching call.
    pub fn always(self) -> Self {
        self.set("times", Value::Null)
    }

    /// Rejects the call with the given error code and HTTP status, without executing it. A denial
    /// gets a message like EC2's.
    pub fn with_error(self, code: &str, status: u16) -> Self {
        self.set(
            "effect",
            json!({ "error": { "code": code, "status": status } }),
        )
    }

    /// Rejects the call with the given error code, message and HTTP status, without executing it.
    pub fn with_error_message(self, code: &str, message: &str, status: u16) -> Self {
        self.set(
            "effect",
            json!({ "error": { "code": code, "message": message, "status": status } }),
        )
    }

    /// Adds a reason to the error, as the EBS direct APIs do.
    pub fn with_reason(mut self, reason: &str) -> Self {
        self.rule["effect"]["error"]["reason"] = reason.into();
        self
    }

    /// Executes the call, then drops the connection without responding.
    pub fn drop_response(self) -> Self {
        self.set("effect", json!({ "lost": "connection" }))
    }

    /// Executes the call, but responds with HTTP 500.
    pub fn execute_then_fail(self) -> Self {
        self.set("effect", json!({ "lost": "500" }))
    }

    /// Drops the connection without executing the call.
    pub fn drop_request(self) -> Self {
        self.set("effect", json!({ "dropped": true }))
    }

    /// Executes the call immediately, and responds after `delay`.
    pub fn delay_response(self, delay: Duration) -> Self {
        self.set(
            "effect",
            json!({ "delay_ms": delay.as_millis(), "when": "after" }),
        )
    }

    /// Executes the call only after `delay`, as if the request had been held up in transit.
    pub fn delay_request(self, delay: Duration) -> Self {
        self.set(
            "effect",
            json!({ "delay_ms": delay.as_millis(), "when": "before" }),
        )
    }

    /// Executes the call but drops the response, and hides the new resource from listings for
    /// `delay`.
    pub fn delay_visibility(self, delay: Duration) -> Self {
        self.set(
            "effect",
            json!({ "late": { "seconds": delay.as_secs_f64() } }),
        )
    }

    fn set(mut self, field: &str, value: impl Into<Value>) -> Self {
        self.rule[field] = value.into();
        self
    }
}

impl<'a> IntoFuture for FaultRule<'a> {
    type Output = ();
    type IntoFuture = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            self.account.control.post("faults", &self.rule).await;
        })
    }
}
