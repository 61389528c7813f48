//! Which failures of an API server pass, and how long each is waited out. Every call can be
//! repeated: a create whose answer was lost meets its own object.

use std::error::Error;
use std::iter;
use std::time::Duration;

use etcd_backup_kubernetes::undelete::Refused;
use kube::client::AuthError;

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
pub(crate) enum Failure {
    /// The API server has refused this call.
    Refused(Refused),
    /// No other call would get through either.
    Down(String),
}

/// How long to go on trying. `has_answered`: whether the server has ever answered.
pub(super) fn patience(failure: &Failure, is_create: bool, has_answered: bool) -> Duration {
    let Failure::Refused(Refused { code, message, .. }) = failure else {
        return if has_answered { OUTAGE } else { MOMENT };
    };
    match code {
        500.. if message.contains("webhook") => MOMENT,
        429 | 502 | 503 => OUTAGE,
        500.. => ERROR,
        403 if LAGGING.iter().any(|words| message.contains(words)) => LAG,
        // A definition that is established is not yet served by every API server.
        404 if is_create => LAG,
        _ => Duration::ZERO,
    }
}

/// The pause before the next attempt. It is random, so that the calls of a wave do not come back
/// together.
pub(super) fn pause(attempts: u32) -> Duration {
    Duration::from_millis(100 << attempts.min(5)).mul_f64(0.5 + fastrand::f64())
}

impl Failure {
    /// What it means when the patience is over.
    pub(super) fn at_last(self) -> Self {
        match self {
            Self::Refused(Refused { code: 401, .. }) => {
                Self::Down("it does not accept your credentials. They may have expired".to_owned())
            }
            Self::Refused(Refused {
                code: code @ (429 | 502 | 503),
                message,
                ..
            }) if !message.contains("webhook") => {
                Self::Down(format!("it keeps responding with {code}: {message}"))
            }
            other => other,
        }
    }
}

impl From<kube::Error> for Failure {
    fn from(error: kube::Error) -> Self {
        let kube::Error::Api(status) = error else {
            return Self::Down(told(&error));
        };
        let fields = status
            .details
            .iter()
            .flat_map(|details| &details.causes)
            .map(|cause| cause.field.clone())
            .collect();
        Self::Refused(Refused {
            code: status.code,
            message: status.message,
            fields,
        })
    }
}

/// An error with its causes. That of a plugin for credentials would have the plugin's output, and
/// so perhaps a token.
pub(super) fn told(error: &(dyn Error + 'static)) -> String {
    let chain = || iter::successors(Some(error), |error| (*error).source());
    match chain().find_map(|error| error.downcast_ref()) {
        Some(AuthError::AuthExecRun { out, .. }) => {
            return format!(
                "the kubeconfig's plugin for credentials has failed ({})",
                out.status
            );
        }
        Some(AuthError::AuthExecStart(error)) => {
            return format!(
                "the kubeconfig's plugin for credentials (`exec`) does not start: {error}"
            );
        }
        Some(AuthError::AuthExecParse(_)) => {
            return "the kubeconfig's plugin for credentials has printed no credentials".to_owned();
        }
        _ => {}
    }
    // Some errors repeat their cause, and some hide it.
    let mut words: Vec<String> = chain().map(ToString::to_string).collect();
    words.dedup_by(|cause, error| error.contains(cause.as_str()));
    words.split_off(words.len().saturating_sub(2)).join(": ")
}
