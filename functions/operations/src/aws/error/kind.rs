//! The categories of AWS errors.

use serde::{Deserialize, Serialize};

/// The category of an AWS error, which tells the caller whether the call took effect and whether to
/// retry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AwsErrorKind {
    /// The account or region is being rate limited. The call had no effect.
    Throttled,
    /// The volume has temporarily reached its snapshot limit. The call had no effect.
    VolumeAtLimit,
    /// The volume's last snapshot was requested less than 15 seconds ago. The call had no effect.
    SnapshotTooSoon,
    /// The account has the maximum number of pending snapshots, and one must complete first. The
    /// call had no effect.
    PendingAtLimit,
    /// The resource does not exist.
    NotFound,
    /// The resource to create already exists.
    #[serde(rename = "Exists")]
    AlreadyExists,
    /// The response was lost, so the call may or may not have succeeded.
    Unknown,
    /// The call was temporarily rejected and had no effect. A retry can succeed once the
    /// conflicting activity ends.
    Busy,
    /// The credentials have expired, and the call had no effect. Lambda refreshes a function's
    /// credentials, but the CLI's are not refreshed.
    #[serde(rename = "Expired")]
    CredentialsExpired,
    /// A dry run succeeded, so the real call would be allowed.
    DryRunAccepted,
    /// A policy denied the call, which had no effect. Retries fail until the policy changes, but
    /// the call may succeed with fewer tags.
    Denied,
    /// The call was permanently rejected and had no effect. Retries fail until an operator fixes
    /// the cause.
    Refused,
    /// The request is invalid and had no effect. Only a different request can succeed.
    #[serde(rename = "Wrong")]
    InvalidRequest,
    /// The client token was used with other parameters, or for a volume that has been deleted.
    TokenRejected,
    /// KMS refuses to use a snapshot's key, so no volume can be created from it either.
    KeyUnusable,
}

impl AwsErrorKind {
    /// Returns whether a retry may succeed without intervention.
    pub(super) fn is_transient(self) -> bool {
        match self {
            Self::Throttled
            | Self::VolumeAtLimit
            | Self::SnapshotTooSoon
            | Self::PendingAtLimit
            | Self::Unknown
            | Self::Busy
            | Self::CredentialsExpired => true,
            Self::NotFound
            | Self::AlreadyExists
            | Self::DryRunAccepted
            | Self::Denied
            | Self::Refused
            | Self::InvalidRequest
            | Self::TokenRejected
            | Self::KeyUnusable => false,
        }
    }
}
