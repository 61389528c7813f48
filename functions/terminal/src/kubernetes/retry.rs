//! Which failures of an API server pass, and how long each is waited out. Every call can be
//! repeated: a create whose response was lost meets its own object.

use std::time::Duration;

use etcd_backup_kubernetes::undelete::ErrorResponse;
use etcd_backup_operations::backoff::Backoff;
use kube::core::response::reason;

/// The accident may have deleted the very binding that gave the person her permissions. kops signs
/// a certificate for the group `system:masters`, which needs none.
pub(crate) const AS_ADMINISTRATOR: &str =
    "If you are locked out, `kops export kubeconfig --admin` gives you all permissions";

/// How long it may take to connect.
pub(super) const CONNECTING: Duration = Duration::from_secs(10);
/// The API server itself gives up after a minute.
pub(super) const ANSWERING: Duration = Duration::from_secs(75);
/// For a server that is busy, or restarts.
const OUTAGE: Duration = Duration::from_mins(2);
/// For an error that may lie in the object.
const ERROR: Duration = Duration::from_secs(20);
/// For a cache of the API server that does not yet have what was just created.
const LAG: Duration = Duration::from_secs(10);
/// For what is hardly going to pass: a webhook without a server, or a cluster that has never
/// answered.
const MOMENT: Duration = Duration::from_secs(2);

/// We do not follow a `Retry-After` beyond this.
const LONGEST_WAIT: Duration = Duration::from_mins(1);

/// "Too Many Requests", "Bad Gateway" and "Service Unavailable".
const BUSY: [u16; 3] = [429, 502, 503];
/// From this status on, the fault is the server's.
const SERVER_ERROR: u16 = 500;

/// What the admission plugins `ResourceQuota`, `Priority`, `ServiceAccount` and `RuntimeClass` say
/// while they lag.
const LAGGING: [&str; 4] = [
    "status unknown for quota",
    "no PriorityClass with name",
    "error looking up service account",
    "pod rejected: RuntimeClass",
];

/// Why a call has no result.
#[derive(Debug)]
pub(crate) enum ApiError {
    /// The API server has refused this call.
    Refused(ErrorResponse),
    /// No other call would get through either.
    Down(String),
}

/// What a response says about the next attempt, besides its refusal.
#[derive(Debug, Default)]
pub(super) struct Hints {
    /// The `reason` of its `Status`.
    pub(super) reason: String,
    pub(super) retry_after: Duration,
}

/// What a request does, as far as its retries depend on that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RequestKind {
    /// It creates an object.
    Create,
    Other,
}

/// The pauses between the attempts at one request.
pub(super) fn backoff() -> Backoff {
    Backoff::with_jitter(Duration::from_millis(125), Duration::from_secs(4))
}

/// The pause before the next attempt. It begins after the time that the server has asked for.
pub(super) fn pause(backoff: &mut Backoff, hints: &Hints) -> Duration {
    hints.retry_after.min(LONGEST_WAIT) + backoff.next_pause()
}

impl ApiError {
    /// How long to go on trying. `has_answered`: whether the server has ever answered.
    pub(super) fn patience(
        &self,
        kind: RequestKind,
        hints: &Hints,
        has_answered: bool,
    ) -> Duration {
        let Self::Refused(refused) = self else {
            return if has_answered { OUTAGE } else { MOMENT };
        };
        let is_lagging = || LAGGING.iter().any(|words| refused.message.contains(words));
        let is_taken = hints.reason == reason::ALREADY_EXISTS;
        match refused.code {
            SERVER_ERROR.. if is_about_webhook(refused) => MOMENT,
            code if BUSY.contains(&code) => OUTAGE,
            SERVER_ERROR.. => ERROR,
            ErrorResponse::FORBIDDEN if is_lagging() => LAG,
            // A definition that is established is not yet served by every API server.
            ErrorResponse::NOT_FOUND if kind == RequestKind::Create => LAG,
            // Two API servers have counted against the same quota at once (kubernetes#67761).
            ErrorResponse::CONFLICT if kind == RequestKind::Create && !is_taken => ERROR,
            _ => Duration::ZERO,
        }
    }

    pub(super) fn has_code(&self, code: u16) -> bool {
        matches!(self, Self::Refused(refused) if refused.code == code)
    }

    /// A refusal that every other call would get too means that the server is down for us.
    pub(super) fn after_giving_up(self) -> Self {
        let Self::Refused(refused) = &self else {
            return self;
        };
        let ErrorResponse { code, message, .. } = refused;
        if *code == ErrorResponse::UNAUTHORIZED {
            Self::Down(format!(
                "it does not accept your credentials. They may have expired. {AS_ADMINISTRATOR}"
            ))
        } else if BUSY.contains(code) && !is_about_webhook(refused) {
            Self::Down(format!("it keeps responding with {code}: {message}"))
        } else {
            self
        }
    }
}

fn is_about_webhook(refused: &ErrorResponse) -> bool {
    refused.message.contains("webhook")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_cannot_make_us_wait_for_ever() {
        let hints = Hints {
            retry_after: Duration::MAX,
            ..Hints::default()
        };
        assert!(pause(&mut backoff(), &hints) < OUTAGE);
    }
}
