//! Reads what an API server has responded: an object or a refusal, and its warnings.

use std::time::Duration;

use bytes::Bytes;
use etcd_backup_kubernetes::json;
use etcd_backup_kubernetes::undelete::ErrorResponse;
use http::header::RETRY_AFTER;
use kube::core::Status;
use serde_json::Value;

use super::retry::{ApiError, Hints};
use super::warnings;

/// A list has some levels of its own around its objects.
const DEEPEST_RESPONSE: usize = 2 * json::DEEPEST;

/// How a request has ended.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) result: Result<Value, ApiError>,
    /// The texts of the `Warning` headers. A refusal can have them too.
    pub(crate) warnings: Vec<String>,
}

/// How one attempt of a request has ended.
pub(super) struct Attempt {
    pub(super) response: Response,
    pub(super) hints: Hints,
}

impl Response {
    /// For a request that the server has not responded to.
    pub(super) fn missing(failure: ApiError) -> Self {
        Self {
            result: Err(failure),
            warnings: Vec::new(),
        }
    }
}

impl Attempt {
    pub(super) fn read(response: &http::Response<Bytes>) -> Self {
        let mut hints = Hints::default();
        let result = if response.status().is_success() {
            // `kube`'s own reader of JSON stops at 128 levels, and logs what it cannot read.
            json::parse_within(response.body(), DEEPEST_RESPONSE)
                .map_err(|why| ApiError::Down(format!("its response cannot be read: {why}")))
        } else {
            let status = status_of(response.body());
            hints.reason = status.reason;
            hints.retry_after = retry_after(response).unwrap_or_default();
            let causes = status
                .details
                .into_iter()
                .flat_map(|details| details.causes);
            Err(ApiError::Refused(ErrorResponse {
                code: response.status().as_u16(),
                message: status.message,
                fields: causes.map(|cause| cause.field).collect(),
            }))
        };
        let warnings = warnings::texts(response.headers());
        Self {
            response: Response { result, warnings },
            hints,
        }
    }

    pub(super) fn unanswered(error: ApiError) -> Self {
        Self {
            response: Response::missing(error),
            hints: Hints::default(),
        }
    }
}

/// A load balancer refuses in plain text, and so does an API server that is too busy.
fn status_of(body: &[u8]) -> Status {
    serde_json::from_slice(body)
        .unwrap_or_else(|_| Status::failure(String::from_utf8_lossy(body).trim(), ""))
}

/// Like client-go (`retryAfterSeconds` in `rest`), it takes only seconds, and no date.
fn retry_after(response: &http::Response<Bytes>) -> Option<Duration> {
    let seconds = response.headers().get(RETRY_AFTER)?.to_str().ok()?;
    seconds.parse().ok().map(Duration::from_secs)
}
