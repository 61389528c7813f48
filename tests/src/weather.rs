//! Bad weather: random problems with every call of the functions in an account, as defined in
//! `tools/local-aws/weather.py`.

use std::time::Duration;

use serde::Serialize;
use serde_json::{Value, json};

use crate::Account;

/// Longer than any function waits for EC2's answer.
const TOO_LATE: Duration = Duration::from_secs(16);
/// How far EC2's listings may lag behind.
const LAG: Duration = Duration::from_mins(1);

/// A seed and a sort. The same values cause the same problems, as long as the calls arrive in the
/// same order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Weather {
    /// Decides when something happens.
    pub seed: u32,
    /// Decides what happens.
    pub sort: Sort,
}

/// The kind of problems.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Sort {
    /// All of the following.
    Mixed,
    /// AWS throttles calls, several times in a row.
    Throttling,
    /// AWS answers with status 500 or 503, but carries out some of these calls.
    Failing,
    /// The connection breaks before the call is done, after it, or in the middle of the answer.
    Cut,
    /// Answers come late, or too late for the client.
    Slow,
    /// EC2's listings show what was there up to a minute ago.
    Lagging,
    /// Listings come in short, empty and repeated pages.
    Pages,
    /// A few calls fail because the credentials have expired.
    Expired,
    /// EventBridge is down.
    NoEvents,
}

impl Sort {
    /// All of them.
    pub const ALL: [Self; 9] = [
        Self::Mixed,
        Self::Throttling,
        Self::Failing,
        Self::Cut,
        Self::Slow,
        Self::Lagging,
        Self::Pages,
        Self::Expired,
        Self::NoEvents,
    ];
}

impl Account {
    /// From now on, the functions' calls have these problems.
    pub async fn weather(&self, weather: Weather) {
        let weather = json!({ "seed": weather.seed, "sort": weather.sort,
            "timeout_ms": TOO_LATE.as_millis(), "lag_ms": LAG.as_millis() });
        self.control.put("weather", &weather).await;
    }

    /// Ends the bad weather.
    pub async fn fine_weather(&self) {
        self.control.put("weather", &Value::Null).await;
    }
}
