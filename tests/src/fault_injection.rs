//! Random fault injection for all of the functions' calls in an account, implemented in
//! `tools/local-aws/weather.py`.

use std::time::Duration;

use serde::Serialize;
use serde_json::{Value, json};

use crate::LocalAccount;

/// A response delay that exceeds every function's EC2 request timeout.
const TIMEOUT_DELAY: Duration = Duration::from_secs(16);
/// How far EC2's listings may lag behind.
const MAX_LISTING_LAG: Duration = Duration::from_mins(1);

/// Settings for random faults. The same settings reproduce the same faults if the calls arrive in
/// the same order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultInjection {
    /// The random seed, which determines when faults occur.
    pub seed: u32,
    /// The kind of faults to inject.
    pub profile: FaultProfile,
}

/// A kind of fault to inject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultProfile {
    /// A mix of all other kinds of fault.
    Mixed,
    /// AWS throttles calls, several times in a row.
    Throttling,
    /// AWS responds with HTTP 500 or 503, although some of these calls take effect.
    #[serde(rename = "failing")]
    ServerErrors,
    /// The connection drops before or after the call takes effect, or in the middle of the
    /// response.
    #[serde(rename = "cut")]
    DroppedConnections,
    /// Responses are delayed, sometimes beyond the client's timeout.
    Slow,
    /// EC2 listings are up to a minute stale.
    #[serde(rename = "lagging")]
    StaleListings,
    /// Listings come in short, empty and repeated pages.
    #[serde(rename = "pages")]
    IrregularPages,
    /// A few calls fail because the credentials have expired.
    #[serde(rename = "expired")]
    ExpiredCredentials,
    /// EventBridge is down.
    #[serde(rename = "no-events")]
    EventBridgeDown,
}

impl FaultProfile {
    /// Every kind of fault.
    pub const ALL: [Self; 9] = [
        Self::Mixed,
        Self::Throttling,
        Self::ServerErrors,
        Self::DroppedConnections,
        Self::Slow,
        Self::StaleListings,
        Self::IrregularPages,
        Self::ExpiredCredentials,
        Self::EventBridgeDown,
    ];
}

impl LocalAccount {
    /// Starts injecting random faults into the functions' calls.
    pub async fn inject_faults(&self, faults: FaultInjection) {
        let settings = json!({ "seed": faults.seed, "sort": faults.profile,
            "timeout_ms": TIMEOUT_DELAY.as_millis(), "lag_ms": MAX_LISTING_LAG.as_millis() });
        self.control.put("weather", &settings).await;
    }

    /// Stops injecting random faults.
    pub async fn stop_injecting_faults(&self) {
        self.control.put("weather", &Value::Null).await;
    }
}
