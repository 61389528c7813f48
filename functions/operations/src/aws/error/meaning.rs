//! What a failed call means for its caller.

use serde::{Deserialize, Serialize};

/// What a failed call means for its caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Meaning {
    /// EC2 refused it for now, because the whole account or region is at a limit. Nothing happened.
    Throttled,
    /// EC2 refused it for now, because this volume is at a limit. Nothing happened.
    VolumeAtLimit,
    /// EC2 refused it for now, because the account has the maximum number of pending snapshots.
    /// Nothing happened. One of them must be complete first.
    PendingAtLimit,
    /// The resource does not exist.
    NotFound,
    /// The new resource already exists.
    Exists,
    /// The response was lost. The call may have succeeded or not.
    Unknown,
    /// It was refused for now, and nothing happened. The same call succeeds when something else has
    /// ended.
    Busy,
    /// The credentials have expired, and nothing happened. Lambda renews a function's, but nobody
    /// renews a terminal's.
    Expired,
    /// It was a dry run, and the real call would be accepted.
    DryRunAccepted,
    /// A policy denies it, and nothing happened. The same call is denied until somebody changes the
    /// policy. Without some of its tags it may be accepted.
    Denied,
    /// It was refused for good, and nothing happened. The same call is refused until somebody
    /// changes something.
    Refused,
    /// The call itself is wrong, and nothing happened. Only another call can succeed.
    Wrong,
}

impl Meaning {
    /// Whether the same call may succeed later although nobody changes anything.
    pub(super) fn is_passing(self) -> bool {
        match self {
            Self::Throttled
            | Self::VolumeAtLimit
            | Self::PendingAtLimit
            | Self::Unknown
            | Self::Busy
            | Self::Expired => true,
            Self::NotFound
            | Self::Exists
            | Self::DryRunAccepted
            | Self::Denied
            | Self::Refused
            | Self::Wrong => false,
        }
    }
}
