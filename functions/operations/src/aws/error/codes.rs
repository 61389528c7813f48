//! The meaning of AWS's error codes, and what to do if a retry cannot help.
//!
//! These are the codes that the functions' calls can get, according to the documentation of each
//! service: [EC2](https://docs.aws.amazon.com/ec2/latest/devguide/errors-overview.html), [EBS
//! direct APIs](https://docs.aws.amazon.com/ebs/latest/userguide/error-retries.html), [Auto
//! Scaling](https://docs.aws.amazon.com/autoscaling/ec2/APIReference/API_UpdateAutoScalingGroup.html),
//! [S3](https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html),
//! [EventBridge](https://docs.aws.amazon.com/eventbridge/latest/APIReference/API_PutEvents.html).
//! KMS errors arrive through these services.

use etcd_backup_contract::advice::{Remedy, Shell, Text, Tool};
use etcd_backup_contract::{backup, field, text};

use super::kind::AwsErrorKind;

/// Classifies an error by its code and HTTP status. Also returns a remedy if the error is permanent
/// and needs operator action.
pub(super) fn classify(
    call: &str,
    code: Option<&str>,
    status: u16,
) -> (AwsErrorKind, Option<Text>) {
    let Some(code) = code else {
        return (
            classify_status(status),
            status_remedy(call, status).map(Text::from),
        );
    };
    if let Some(kind) = transient_kind(code) {
        return (kind, None);
    }
    match code {
        "DryRunOperation" => (AwsErrorKind::DryRunAccepted, None),
        "PreconditionFailed" | "ExecutionAlreadyExists" => (AwsErrorKind::AlreadyExists, None),
        // EC2 calls some well-formed IDs that it never issued malformed.
        "InvalidSnapshot.NotFound"
        | "InvalidSnapshotID.Malformed"
        | "InvalidInstanceID.NotFound"
        | "InvalidVolume.NotFound"
        | "InvalidAMIID.NotFound"
        | "InvalidAMIID.Unavailable"
        | "InvalidLaunchTemplateId.NotFound"
        | "InvalidLaunchTemplateId.VersionNotFound"
        | "ResourceNotFoundException"
        | "ExecutionDoesNotExist"
        | "NoSuchKey"
        | "NoSuchUpload"
        | "NotFound" => (AwsErrorKind::NotFound, None),
        "UnauthorizedOperation" | "AccessDenied" | "AccessDeniedException" => {
            (AwsErrorKind::Denied, Some(denial_remedy(call).into()))
        }
        "TagPolicyViolation" => (AwsErrorKind::Denied, Some(TAG_POLICY_HINT.into())),
        "IdempotentParameterMismatch" => (
            AwsErrorKind::TokenRejected,
            Some(text![
                Remedy::plan_again(),
                ", because an earlier attempt with this `id` requested a different volume, or its \
                 volume is gone. EC2 deletes a new volume if it cannot use its KMS key"
            ]),
        ),
        "InvalidZone.NotFound"
        | "InvalidAvailabilityZone"
        | "VolumeTypeNotAvailableInZone"
        | "UnknownVolumeType" => {
            let advice = text![
                "That zone does not exist, or lacks that volume type. Choose another ",
                field!(restore.zone),
                " or ",
                field!(restore.volume_type),
            ];
            (AwsErrorKind::InvalidRequest, Some(advice))
        }
        "SnapshotLimitExceeded" => (AwsErrorKind::Refused, Some(snapshot_quota_remedy(call))),
        "VolumeLimitExceeded"
        | "MaxIOPSLimitExceeded"
        | "ResourceLimitExceeded"
        | "ServiceQuotaExceededException" => (AwsErrorKind::Refused, Some(other_quota_remedy())),
        // `copy` has just listed both regions, so they accept its credentials.
        "AuthFailure" if call == "CopySnapshot" => {
            (AwsErrorKind::Refused, Some(COPY_KEY_HINT.into()))
        }
        _ => match remedy(code) {
            Some(remedy) => (AwsErrorKind::Refused, Some(remedy.into())),
            // After a server error with an unknown code, the call may have succeeded.
            None if status < 500 => (AwsErrorKind::Refused, None),
            None => (AwsErrorKind::Unknown, None),
        },
    }
}

/// Classifies an error that has no code by its HTTP status. S3's HEAD responses have no body, and
/// proxies send no codes.
fn classify_status(status: u16) -> AwsErrorKind {
    match status {
        403 => AwsErrorKind::Denied,
        404 => AwsErrorKind::NotFound,
        412 => AwsErrorKind::AlreadyExists,
        429 => AwsErrorKind::Throttled,
        300..=499 => AwsErrorKind::Refused,
        _ => AwsErrorKind::Unknown,
    }
}

fn status_remedy(call: &str, status: u16) -> Option<&'static str> {
    match status {
        300..=399 => Some(WRONG_REGION_HINT),
        403 => Some(denial_remedy(call)),
        _ => None,
    }
}

/// Returns the error kind if the code is transient, meaning that a retry may succeed without
/// intervention.
fn transient_kind(code: &str) -> Option<AwsErrorKind> {
    Some(match code {
        "RequestLimitExceeded"
        | "Throttling"
        | "ThrottlingException"
        | "RequestThrottled"
        | "RequestThrottledException"
        | "KMS.ThrottlingException"
        | "SlowDown"
        | "EC2ThrottledException" => AwsErrorKind::Throttled,
        "PendingSnapshotLimitExceeded" => AwsErrorKind::PendingAtLimit,
        "SnapshotCreationPerVolumeRateExceeded" => AwsErrorKind::SnapshotTooSoon,
        "ConcurrentSnapshotLimitExceeded" => AwsErrorKind::VolumeAtLimit,
        // A resource in transition, a concurrent tag update, a zone out of capacity, an expired
        // pagination token, data corrupted in transit, an unresponsive KMS, or clock skew that is
        // being corrected.
        "IncorrectState"
        | "IncorrectStateException"
        | "InvalidState"
        | "IncorrectModificationState"
        | "ConcurrentTagAccess"
        | "ScalingActivityInProgress"
        | "ResourceContention"
        | "InsufficientVolumeCapacity"
        | "InsufficientCapacity"
        | "InvalidPaginationToken"
        | "InvalidNextToken"
        | "ConditionalRequestConflict"
        | "OperationAborted"
        | "BadDigest"
        | "IncompleteBody"
        | "InvalidPart"
        | "DependencyTimeoutException"
        | "KMSInternalException"
        | "KMS.InternalException"
        | "RequestTimeTooSkewed" => AwsErrorKind::Busy,
        "ExpiredToken"
        | "ExpiredTokenException"
        | "RequestExpired"
        | "InvalidSecurity.RequestHasExpired" => AwsErrorKind::CredentialsExpired,
        "InternalError"
        | "InternalFailure"
        | "InternalException"
        | "InternalServerError"
        | "InternalServerException"
        | "ServerInternal"
        | "ServiceUnavailable"
        | "Unavailable"
        | "RetryableError"
        | "RequestTimeout"
        | "RequestTimeoutException" => AwsErrorKind::Unknown,
        _ => return None,
    })
}

/// Returns the remedy for a call denied by a policy. Mentions required tags, because a denial for a
/// missing tag looks like any other.
fn denial_remedy(call: &str) -> &'static str {
    match call {
        "CreateSnapshot" => {
            "a policy denies it: the caller's role, a permissions boundary, an organisation \
             policy or the KMS key policy. Allow it there. If a policy requires tags, list them \
             in the `SnapshotTags` stack parameter"
        }
        "CreateVolume" => {
            "a policy denies it: the caller's role, a permissions boundary, an organisation \
             policy or the KMS key policy. Allow it there. If a policy requires tags, list them \
             in the `VolumeTags` stack parameter"
        }
        "UpdateAutoScalingGroup" => {
            "a policy denies it: the caller's role, a permissions boundary or an organisation \
             policy. Allow `autoscaling:UpdateAutoScalingGroup` there"
        }
        _ => {
            "a policy denies it: the caller's role, a permissions boundary, an organisation \
             policy or the KMS key policy. Allow it there"
        }
    }
}

fn snapshot_quota_remedy(call: &str) -> Text {
    // `backup` prunes no copies.
    let free_snapshots = if call == "CopySnapshot" {
        text!["to keep fewer copies, lower the `CopyRetention` stack parameter"]
    } else {
        text![
            "to prune expired recovery points, ",
            Remedy::send(backup::Event {
                only_prune: Some(true),
                ..backup::Event::default()
            }),
        ]
    };
    let increase = quota_increase_command("L-309BACF6");
    text![
        "the region has reached its snapshot quota. Request an increase: `{increase}`. Or, ",
        free_snapshots
    ]
}

fn other_quota_remedy() -> Text {
    let list = Shell::new(
        Tool::Aws,
        [
            "service-quotas",
            "list-service-quotas",
            "--service-code",
            "ebs",
        ],
    );
    let increase = quota_increase_command("CODE");
    text![
        "the account has reached a quota. `{list}` shows the quotas with their codes. Request an \
         increase: `{increase}`"
    ]
}

/// The command has a placeholder, so it is shown as text rather than as a command to run.
fn quota_increase_command(code: &str) -> Shell {
    let arguments = [
        "service-quotas",
        "request-service-quota-increase",
        "--service-code",
        "ebs",
        "--quota-code",
        code,
        "--desired-value",
        "NUMBER",
    ];
    Shell::new(Tool::Aws, arguments)
}

const COPY_KEY_HINT: &str = "the function may not use a KMS key. Check that the `KmsKeyArns` and \
                             `CopyKmsKeyArn` stack parameters have the keys of the originals and \
                             the copies, and that each key policy allows the `CopyRoleArn` output";

const WRONG_REGION_HINT: &str =
    "the bucket is in another region. Set the `StoreRegion` stack parameter to that region";

const TAG_POLICY_HINT: &str = "an organisation tag policy rejects a tag. Change the volume's tag, or \
                          the policy. If the tag comes from the `SnapshotTags` or `VolumeTags` \
                          stack parameter, change its value there";

/// Returns the remedy for a permanent error that must be fixed outside this tool.
fn remedy(code: &str) -> Option<&'static str> {
    Some(match code {
        "TagLimitExceeded" => "the resource already has 50 tags. Remove custom tags from it",
        "InvalidSnapshot.InUse" => {
            "an AMI or Fast Snapshot Restore uses the snapshot. Deregister the AMI or disable the \
             feature, or keep the snapshot by tagging it `etcd-backup/keep=true`"
        }
        "InvalidKMSKey.InvalidState"
        | "InvalidKMSKey.NotFound"
        | "InvalidKMSKey"
        | "CustomerKeyHasBeenRevoked"
        | "KMSKeyNotAccessibleFault"
        | "KMS.DisabledException"
        | "KMS.NotFoundException"
        | "KMS.InvalidKeyUsageException"
        | "KMS.KMSInvalidStateException"
        | "KMS.InvalidStateException" => {
            "the KMS key is disabled, scheduled for deletion, or not usable from here. Enable it, \
             or cancel its deletion"
        }
        "AuthFailure"
        | "Blocked"
        | "AccountDisabled"
        | "AccountProblem"
        | "AllAccessDisabled"
        | "InvalidClientTokenId"
        | "InvalidAccessKeyId"
        | "SignatureDoesNotMatch"
        | "OptInRequired"
        | "PendingVerification" => {
            "AWS rejects the credentials in this region. Check that the region is enabled and the \
             account is active"
        }
        "NoSuchBucket" => {
            "if this is etcd-manager's store, do not just recreate the bucket: a store without \
             `control/etcd-cluster-created` makes etcd-manager wipe etcd. Check the bucket name in \
             `STORE`. If the bucket is really gone, put that file into each etcd cluster's new \
             store before kops runs or a control-plane node restarts"
        }
        "PermanentRedirect"
        | "AuthorizationHeaderMalformed"
        | "IllegalLocationConstraintException" => WRONG_REGION_HINT,
        "InvalidObjectState" => {
            "the object is in an archive. Restore it first with `aws s3api restore-object`, and \
             exclude the store from lifecycle rules"
        }
        "InvalidParameter"
        | "InvalidParameterCombination"
        | "InvalidParameterValue"
        | "InvalidRequest"
        | "InvalidArgument"
        | "MissingParameter"
        | "UnsupportedOperation"
        | "ValidationError"
        | "ValidationException" => {
            "AWS rejected the request. Correct the value named in the message. If there is none, \
             this is a bug in this tool: please report it"
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests;
