//! Faults: rules for the calls of one account.
//!
//! To arm a rule, await it:
//! `account.fail_next("CreateSnapshot").on_volume(id).with("RequestLimitExceeded",
//! 503).times(2).await`.

use std::future::{Future, IntoFuture};
use std::pin::Pin;
use std::time::Duration;

use serde_json::{Value, json};

use crate::Account;

/// A rule. It says which calls it affects, and how.
#[must_use = "a fault is armed by awaiting it"]
pub struct Fault<'a> {
    account: &'a Account,
    rule: Value,
}

impl Account {
    /// The next call of the action fails. By default the error is `InternalError`, and nothing is
    /// done.
    pub fn fail_next(&self, action: &str) -> Fault<'_> {
        let fault = Fault {
            account: self,
            rule: json!({ "action": action, "where": {} }),
        };
        fault.saying("InternalError", "An internal error has occurred", 500)
    }

    /// The same as [`fail_next`](Self::fail_next). This name suits effects that are not failures,
    /// such as a delay.
    pub fn on_next(&self, action: &str) -> Fault<'_> {
        self.fail_next(action)
    }

    /// Drops all further calls of the process with this session token.
    pub(crate) async fn lose_all_of(&self, session_token: &str) {
        self.control
            .post("killed", &json!({ "session_token": session_token }))
            .await;
    }

    /// Removes all rules.
    pub async fn clear_faults(&self) {
        self.control.delete("faults").await;
    }
}

impl Fault<'_> {
    /// Affects only calls about this volume.
    pub fn on_volume(self, id: &str) -> Self {
        self.on("VolumeId", id)
    }

    /// Affects only calls about this snapshot.
    pub fn on_snapshot(self, id: &str) -> Self {
        self.on("SnapshotId", id)
    }

    /// Affects only calls with this field, named as on the wire.
    pub fn on(mut self, param: &str, value: &str) -> Self {
        self.rule["where"][param] = value.into();
        self
    }

    /// Affects only calls whose body has this text. A test can imitate an organisation's policy
    /// that refuses a tag.
    pub fn with_text(self, text: &str) -> Self {
        self.set("contains", text)
    }

    /// Affects only calls whose body lacks this text. A test can imitate an organisation's policy
    /// that requires a tag.
    pub fn without_text(self, text: &str) -> Self {
        self.set("lacks", text)
    }

    /// Skips this many matching calls first.
    pub fn after(self, calls: u32) -> Self {
        self.set("skip", calls)
    }

    /// Affects this many matching calls.
    pub fn times(self, calls: u32) -> Self {
        self.set("times", calls)
    }

    /// Affects every matching call.
    pub fn always(self) -> Self {
        self.set("times", Value::Null)
    }

    /// EC2 refuses with this code and HTTP status, and does nothing.
    pub fn with(self, code: &str, status: u16) -> Self {
        self.saying(code, &format!("{code}, as the scenario has it"), status)
    }

    /// EC2 refuses with this code, message and HTTP status, and does nothing.
    pub fn saying(self, code: &str, message: &str, status: u16) -> Self {
        self.set(
            "effect",
            json!({ "error": { "code": code, "message": message, "status": status } }),
        )
    }

    /// Adds a reason to the error, as the EBS direct APIs do.
    pub fn because(mut self, reason: &str) -> Self {
        self.rule["effect"]["error"]["reason"] = reason.into();
        self
    }

    /// EC2 carries out the call, and then the connection breaks.
    pub fn losing_the_answer(self) -> Self {
        self.set("effect", json!({ "lost": "connection" }))
    }

    /// EC2 carries out the call, but answers with status 500.
    pub fn done_but_answered_500(self) -> Self {
        self.set("effect", json!({ "lost": "500" }))
    }

    /// The connection breaks before EC2 does anything.
    pub fn losing_the_request(self) -> Self {
        self.set("effect", json!({ "dropped": true }))
    }

    /// EC2 carries out the call at once, and answers after this delay.
    pub fn answered_after(self, delay: Duration) -> Self {
        self.set(
            "effect",
            json!({ "delay_ms": delay.as_millis(), "when": "after" }),
        )
    }

    /// EC2 carries out the call only after this delay, and then answers. The call was delayed on
    /// its way.
    pub fn done_after(self, delay: Duration) -> Self {
        self.set(
            "effect",
            json!({ "delay_ms": delay.as_millis(), "when": "before" }),
        )
    }

    /// EC2 carries out the call, but the answer is lost. Listings show the new resource only after
    /// this delay.
    pub fn seen_only_after(self, delay: Duration) -> Self {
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

impl<'a> IntoFuture for Fault<'a> {
    type Output = ();
    type IntoFuture = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            self.account.control.post("faults", &self.rule).await;
        })
    }
}
