//! Tests the classification of AWS error codes.

use super::*;

/// A test case: the call, error code, HTTP status and expected kind.
type ErrorCodeCase = (&'static str, &'static str, u16, AwsErrorKind);

const EC2_CASES: &[ErrorCodeCase] = &[
    (
        "CreateSnapshot",
        "ConcurrentSnapshotLimitExceeded",
        400,
        AwsErrorKind::VolumeAtLimit,
    ),
    ("CreateSnapshot", "IncorrectState", 400, AwsErrorKind::Busy),
    ("CreateSnapshot", "InvalidState", 400, AwsErrorKind::Busy),
    (
        "CreateSnapshot",
        "InvalidVolume.NotFound",
        400,
        AwsErrorKind::NotFound,
    ),
    (
        "CreateSnapshot",
        "PendingSnapshotLimitExceeded",
        400,
        AwsErrorKind::PendingAtLimit,
    ),
    (
        "CreateSnapshot",
        "SnapshotCreationPerVolumeRateExceeded",
        400,
        AwsErrorKind::SnapshotTooSoon,
    ),
    (
        "CreateSnapshot",
        "SnapshotLimitExceeded",
        400,
        AwsErrorKind::Refused,
    ),
    (
        "CreateSnapshot",
        "TagPolicyViolation",
        400,
        AwsErrorKind::Denied,
    ),
    (
        "CreateSnapshot",
        "UnauthorizedOperation",
        403,
        AwsErrorKind::Denied,
    ),
    (
        "DeleteSnapshot",
        "InvalidSnapshot.InUse",
        400,
        AwsErrorKind::Refused,
    ),
    (
        "DeleteSnapshot",
        "InvalidSnapshot.NotFound",
        400,
        AwsErrorKind::NotFound,
    ),
    (
        "CreateVolume",
        "CustomerKeyHasBeenRevoked",
        400,
        AwsErrorKind::Refused,
    ),
    (
        "CreateVolume",
        "DryRunOperation",
        412,
        AwsErrorKind::DryRunAccepted,
    ),
    (
        "CreateVolume",
        "IdempotentParameterMismatch",
        400,
        AwsErrorKind::TokenRejected,
    ),
    (
        "CreateVolume",
        "InsufficientVolumeCapacity",
        500,
        AwsErrorKind::Busy,
    ),
    (
        "CreateVolume",
        "InvalidParameterValue",
        400,
        AwsErrorKind::Refused,
    ),
    (
        "CreateVolume",
        "InvalidSnapshot.NotFound",
        400,
        AwsErrorKind::NotFound,
    ),
    (
        "CreateVolume",
        "InvalidZone.NotFound",
        400,
        AwsErrorKind::InvalidRequest,
    ),
    (
        "CreateVolume",
        "MaxIOPSLimitExceeded",
        400,
        AwsErrorKind::Refused,
    ),
    (
        "CreateVolume",
        "TagLimitExceeded",
        400,
        AwsErrorKind::Refused,
    ),
    (
        "CreateVolume",
        "UnauthorizedOperation",
        403,
        AwsErrorKind::Denied,
    ),
    (
        "CreateVolume",
        "UnknownVolumeType",
        400,
        AwsErrorKind::InvalidRequest,
    ),
    (
        "CreateVolume",
        "VolumeLimitExceeded",
        400,
        AwsErrorKind::Refused,
    ),
    (
        "CreateVolume",
        "VolumeTypeNotAvailableInZone",
        400,
        AwsErrorKind::InvalidRequest,
    ),
    ("CreateTags", "ConcurrentTagAccess", 400, AwsErrorKind::Busy),
    ("CreateTags", "TagLimitExceeded", 400, AwsErrorKind::Refused),
    (
        "CreateTags",
        "TagPolicyViolation",
        400,
        AwsErrorKind::Denied,
    ),
    ("DeleteTags", "ConcurrentTagAccess", 400, AwsErrorKind::Busy),
    (
        "DeleteTags",
        "UnauthorizedOperation",
        403,
        AwsErrorKind::Denied,
    ),
    (
        "DescribeSnapshots",
        "InvalidPaginationToken",
        400,
        AwsErrorKind::Busy,
    ),
    (
        "DescribeVolumes",
        "InvalidNextToken",
        400,
        AwsErrorKind::Busy,
    ),
    (
        "DescribeInstances",
        "UnauthorizedOperation",
        403,
        AwsErrorKind::Denied,
    ),
    (
        "DescribeLockedSnapshots",
        "UnauthorizedOperation",
        403,
        AwsErrorKind::Denied,
    ),
    (
        "GetEbsEncryptionByDefault",
        "UnauthorizedOperation",
        403,
        AwsErrorKind::Denied,
    ),
    (
        "GetEbsDefaultKmsKeyId",
        "UnauthorizedOperation",
        403,
        AwsErrorKind::Denied,
    ),
    ("any", "AuthFailure", 401, AwsErrorKind::Refused),
    ("any", "Blocked", 403, AwsErrorKind::Refused),
    ("any", "InternalError", 500, AwsErrorKind::Unknown),
    ("any", "InternalFailure", 500, AwsErrorKind::Unknown),
    ("any", "OptInRequired", 401, AwsErrorKind::Refused),
    (
        "any",
        "RequestExpired",
        400,
        AwsErrorKind::CredentialsExpired,
    ),
    ("any", "RequestLimitExceeded", 503, AwsErrorKind::Throttled),
    ("any", "ServerInternal", 500, AwsErrorKind::Unknown),
    ("any", "ServiceUnavailable", 503, AwsErrorKind::Unknown),
    ("any", "Unavailable", 503, AwsErrorKind::Unknown),
];

/// Test cases for the EBS direct APIs. An expired block token is also a `ValidationException`,
/// which `ebs.rs` recognizes by its reason code.
const EBS_CASES: &[ErrorCodeCase] = &[
    (
        "ListSnapshotBlocks",
        "AccessDeniedException",
        403,
        AwsErrorKind::Denied,
    ),
    (
        "ListSnapshotBlocks",
        "ResourceNotFoundException",
        404,
        AwsErrorKind::NotFound,
    ),
    (
        "ListSnapshotBlocks",
        "ValidationException",
        400,
        AwsErrorKind::Refused,
    ),
    (
        "GetSnapshotBlock",
        "AccessDeniedException",
        403,
        AwsErrorKind::Denied,
    ),
    (
        "GetSnapshotBlock",
        "InternalServerException",
        500,
        AwsErrorKind::Unknown,
    ),
    (
        "GetSnapshotBlock",
        "RequestThrottledException",
        400,
        AwsErrorKind::Throttled,
    ),
    (
        "GetSnapshotBlock",
        "ServiceQuotaExceededException",
        402,
        AwsErrorKind::Refused,
    ),
    (
        "GetSnapshotBlock",
        "ThrottlingException",
        400,
        AwsErrorKind::Throttled,
    ),
    (
        "GetSnapshotBlock",
        "ValidationException",
        400,
        AwsErrorKind::Refused,
    ),
];

const S3_CASES: &[ErrorCodeCase] = &[
    ("ListObjectsV2", "AccessDenied", 403, AwsErrorKind::Denied),
    (
        "ListObjectsV2",
        "AuthorizationHeaderMalformed",
        400,
        AwsErrorKind::Refused,
    ),
    ("ListObjectsV2", "NoSuchBucket", 404, AwsErrorKind::Refused),
    (
        "ListObjectsV2",
        "PermanentRedirect",
        301,
        AwsErrorKind::Refused,
    ),
    (
        "GetObject",
        "InvalidObjectState",
        403,
        AwsErrorKind::Refused,
    ),
    (
        "GetObject",
        "KMS.DisabledException",
        400,
        AwsErrorKind::Refused,
    ),
    ("GetObject", "NoSuchKey", 404, AwsErrorKind::NotFound),
    (
        "PutObject",
        "ConditionalRequestConflict",
        409,
        AwsErrorKind::Busy,
    ),
    (
        "PutObject",
        "KMS.NotFoundException",
        400,
        AwsErrorKind::Refused,
    ),
    (
        "PutObject",
        "PreconditionFailed",
        412,
        AwsErrorKind::AlreadyExists,
    ),
    (
        "CreateMultipartUpload",
        "KMS.KMSInvalidStateException",
        400,
        AwsErrorKind::Refused,
    ),
    ("UploadPart", "BadDigest", 400, AwsErrorKind::Busy),
    ("UploadPart", "NoSuchUpload", 404, AwsErrorKind::NotFound),
    ("UploadPart", "RequestTimeout", 400, AwsErrorKind::Unknown),
    (
        "CompleteMultipartUpload",
        "InternalError",
        200,
        AwsErrorKind::Unknown,
    ),
    (
        "CompleteMultipartUpload",
        "InvalidPart",
        400,
        AwsErrorKind::Busy,
    ),
    (
        "AbortMultipartUpload",
        "NoSuchUpload",
        404,
        AwsErrorKind::NotFound,
    ),
    ("any", "ExpiredToken", 400, AwsErrorKind::CredentialsExpired),
    ("any", "RequestTimeTooSkewed", 403, AwsErrorKind::Busy),
    (
        "any",
        "KMS.ThrottlingException",
        400,
        AwsErrorKind::Throttled,
    ),
    ("any", "SlowDown", 503, AwsErrorKind::Throttled),
];

const EVENTBRIDGE_CASES: &[ErrorCodeCase] = &[
    (
        "PutEvents",
        "AccessDeniedException",
        400,
        AwsErrorKind::Denied,
    ),
    ("PutEvents", "InternalException", 500, AwsErrorKind::Unknown),
    (
        "PutEvents",
        "ThrottlingException",
        400,
        AwsErrorKind::Throttled,
    ),
];

#[test]
fn documented_codes_have_expected_kind_and_remedy() {
    for (call, code, status, expected) in [EC2_CASES, EBS_CASES, S3_CASES, EVENTBRIDGE_CASES]
        .into_iter()
        .flatten()
    {
        let (kind, remedy) = classify(call, Some(code), *status);
        assert_eq!(kind, *expected, "{call} error {code}");
        let must_act = matches!(
            kind,
            AwsErrorKind::Denied
                | AwsErrorKind::Refused
                | AwsErrorKind::InvalidRequest
                | AwsErrorKind::TokenRejected
        );
        assert_eq!(remedy.is_some(), must_act, "{call} error {code}");
        assert!(!(must_act && kind.is_transient()), "{call} error {code}");
    }
}

#[test]
fn remedy_names_relevant_parameter_or_permission() {
    let mentions = |call, word| {
        classify(call, Some("UnauthorizedOperation"), 403)
            .1
            .is_some_and(|remedy| remedy.contains(word))
    };
    assert!(
        mentions("CreateSnapshot", "`SnapshotTags`") && mentions("CreateVolume", "`VolumeTags`")
    );
    assert!(!mentions("DeleteTags", "Tags`"));
    assert!(mentions(
        "UpdateAutoScalingGroup",
        "`autoscaling:UpdateAutoScalingGroup`"
    ));
    let redirected = classify("HeadObject", None, 301).1;
    assert!(
        redirected
            .as_ref()
            .is_some_and(|remedy| remedy.contains("`StoreRegion`")),
        "{redirected:?}"
    );
}

#[test]
fn unknown_code_falls_back_to_http_status() {
    for (code, status, expected) in [
        (None, 301, AwsErrorKind::Refused),
        (None, 403, AwsErrorKind::Denied),
        (None, 404, AwsErrorKind::NotFound),
        (None, 400, AwsErrorKind::Refused),
        (None, 502, AwsErrorKind::Unknown),
        (Some("SomethingNew"), 400, AwsErrorKind::Refused),
        (Some("SomethingNew"), 500, AwsErrorKind::Unknown),
    ] {
        assert_eq!(
            classify("HeadObject", code, status).0,
            expected,
            "{code:?} {status}"
        );
    }
}
