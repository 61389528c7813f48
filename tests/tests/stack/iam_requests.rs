//! The permissions that AWS checks for the recorded calls. The resources and condition keys are
//! those of the Service Authorization Reference, "Actions, resources, and condition keys for Amazon
//! EC2", and "for Amazon S3".

use scenarios::resources::RecordedCall;
use scenarios::stack::IamRequest;
use scenarios::tags::{self, TagMap};
use serde_json::{Map, Value, json};

pub(crate) const VOLUME_ARN: &str =
    "arn:aws:ec2:eu-central-1:123456789012:volume/vol-0123456789abcdef0";
pub(crate) const SNAPSHOT_ARN: &str = "arn:aws:ec2:eu-central-1::snapshot/snap-0123456789abcdef0";
pub(crate) const INSTANCE_ARN: &str =
    "arn:aws:ec2:eu-central-1:123456789012:instance/i-0123456789abcdef0";

/// The account whose calls are recorded.
pub(crate) const ACCOUNT_ID: &str = "123456789012";

/// Returns the IAM requests that AWS evaluates for a call. The callback looks up a resource's tags
/// by ID.
pub(crate) fn requests_for_call(
    call: &RecordedCall,
    lookup_tags: impl Fn(&str) -> TagMap,
) -> Vec<IamRequest> {
    let request_tags = call.tags();
    let resource_tags = |param: &str| {
        lookup_tags(
            call.param(param)
                .unwrap_or_else(|| panic!("{} should have the parameter {param}", call.action)),
        )
    };
    match call.action.as_str() {
        "CreateSnapshot" => create_snapshot_requests(&resource_tags("VolumeId"), &request_tags),
        "DeleteSnapshot" => vec![iam_request(
            SNAPSHOT_ARN,
            "ec2:DeleteSnapshot",
            &resource_tags("SnapshotId"),
            &TagMap::new(),
        )],
        "CreateVolume" => create_volume_requests(call, &lookup_tags),
        action @ ("CreateTags" | "DeleteTags") => {
            let is_snapshot = call
                .param("ResourceId.1")
                .is_some_and(|id| id.starts_with("snap-"));
            let resource = if is_snapshot {
                SNAPSHOT_ARN
            } else {
                VOLUME_ARN
            };
            vec![iam_request(
                resource,
                &format!("ec2:{action}"),
                &resource_tags("ResourceId.1"),
                &request_tags,
            )]
        }
        action @ ("ListSnapshotBlocks" | "GetSnapshotBlock") => {
            vec![iam_request(
                SNAPSHOT_ARN,
                &format!("ebs:{action}"),
                &resource_tags("SnapshotId"),
                &TagMap::new(),
            )]
        }
        "ListObjectsV2" if call.param("Delimiter") == Some("/") => {
            vec![list_prefixes_request(
                param(call, "Bucket"),
                call.param("Prefix").unwrap_or_default(),
            )]
        }
        "ListObjectsV2" => vec![list_bucket_request(
            param(call, "Bucket"),
            call.param("Prefix"),
        )],
        "GetObject" | "HeadObject" if call.status == Some(404) => {
            vec![
                s3_request_for_call(call, "s3:GetObject"),
                list_bucket_request(param(call, "Bucket"), call.param("Key")),
            ]
        }
        "GetObject" | "HeadObject" => vec![s3_request_for_call(call, "s3:GetObject")],
        "PutObject" | "CreateMultipartUpload" | "UploadPart" | "CompleteMultipartUpload" => {
            vec![s3_request_for_call(call, "s3:PutObject")]
        }
        "AbortMultipartUpload" => vec![s3_request_for_call(call, "s3:AbortMultipartUpload")],
        "TerminateInstances" => vec![iam_request(
            INSTANCE_ARN,
            "ec2:TerminateInstances",
            &resource_tags("InstanceId.1"),
            &TagMap::new(),
        )],
        "UpdateAutoScalingGroup" => vec![resize_group_request(
            param(call, "AutoScalingGroupName"),
            &resource_tags("AutoScalingGroupName"),
        )],
        action @ ("DescribeAutoScalingGroups"
        | "DescribeLaunchConfigurations"
        | "DescribeScalingActivities") => {
            vec![untagged_request("*", &format!("autoscaling:{action}"))]
        }
        // `HeadBucket` needs no permission: it only discovers the bucket's region, which S3 also
        // returns when it denies the call.
        "HeadBucket" => Vec::new(),
        "StartExecution" => vec![untagged_request(
            param(call, "stateMachineArn"),
            "states:StartExecution",
        )],
        "ListExecutions" => vec![untagged_request(
            param(call, "stateMachineArn"),
            "states:ListExecutions",
        )],
        "DescribeExecution" => vec![untagged_request(
            param(call, "executionArn"),
            "states:DescribeExecution",
        )],
        "PutEvents" => vec![put_events("default")],
        action => {
            assert!(
                action.starts_with("Describe") || action.starts_with("GetEbs"),
                "{action} should have a mapping to IAM requests"
            );
            vec![untagged_request("*", &format!("ec2:{action}"))]
        }
    }
}

fn create_snapshot_requests(volume_tags: &TagMap, request_tags: &TagMap) -> Vec<IamRequest> {
    vec![
        iam_request(
            VOLUME_ARN,
            "ec2:CreateSnapshot",
            volume_tags,
            &TagMap::new(),
        ),
        iam_request(
            SNAPSHOT_ARN,
            "ec2:CreateSnapshot",
            &TagMap::new(),
            request_tags,
        ),
        with_condition(
            iam_request(SNAPSHOT_ARN, "ec2:CreateTags", &TagMap::new(), request_tags),
            "ec2:CreateAction",
            "CreateSnapshot",
        ),
    ]
}

/// Returns the IAM requests for a `CreateVolume` call, with or without a source snapshot.
fn create_volume_requests(
    call: &RecordedCall,
    lookup_tags: impl Fn(&str) -> TagMap,
) -> Vec<IamRequest> {
    let request_tags = call.tags();
    let volume = blank_volume_request(&request_tags);
    let tagging = with_condition(
        iam_request(VOLUME_ARN, "ec2:CreateTags", &TagMap::new(), &request_tags),
        "ec2:CreateAction",
        "CreateVolume",
    );
    let Some(snapshot) = call.param("SnapshotId") else {
        return vec![volume, tagging];
    };
    let parent = format!("arn:aws:ec2:eu-central-1::snapshot/{snapshot}");
    vec![
        with_condition(volume, "ec2:ParentSnapshot", &parent),
        use_snapshot_request(ACCOUNT_ID, &lookup_tags(snapshot)),
        tagging,
    ]
}

/// Builds a request to create a volume with these tags and no source snapshot.
pub(super) fn blank_volume_request(request_tags: &TagMap) -> IamRequest {
    iam_request(VOLUME_ARN, "ec2:CreateVolume", &TagMap::new(), request_tags)
}

/// A request to resize a group that has these tags.
pub(crate) fn resize_group_request(group: &str, tags: &TagMap) -> IamRequest {
    let arn = format!(
        "arn:aws:autoscaling:eu-central-1:123456789012:autoScalingGroup:1234:autoScalingGroupName/{group}"
    );
    iam_request(
        &arn,
        "autoscaling:UpdateAutoScalingGroup",
        tags,
        &TagMap::new(),
    )
}

fn param<'c>(call: &'c RecordedCall, name: &str) -> &'c str {
    call.param(name)
        .unwrap_or_else(|| panic!("{} should have the parameter {name}", call.action))
}

fn s3_request_for_call(call: &RecordedCall, action: &str) -> IamRequest {
    s3_request(
        action,
        &format!("{}/{}", param(call, "Bucket"), param(call, "Key")),
    )
}

/// Builds a request for an S3 object, given as `bucket/key`, or for a bucket.
pub(crate) fn s3_request(action: &str, object: &str) -> IamRequest {
    iam_request(
        &format!("arn:aws:s3:::{object}"),
        action,
        &TagMap::new(),
        &TagMap::new(),
    )
}

/// Builds a request to list the keys under `prefix`. S3 also checks this permission, with the key
/// as the prefix, before it reports a missing object. See `HeadObject` in the S3 API reference,
/// <https://github.com/ceph/ceph/pull/68577> and <https://github.com/kopia/kopia/pull/3072>.
pub(crate) fn list_bucket_request(bucket: &str, prefix: Option<&str>) -> IamRequest {
    let request = s3_request("s3:ListBucket", bucket);
    match prefix {
        Some(prefix) => with_condition(request, "s3:prefix", prefix),
        None => request,
    }
}

/// Builds a request to list one level of prefixes (S3 user guide, "Controlling access to a bucket
/// with user policies").
pub(crate) fn list_prefixes_request(bucket: &str, prefix: &str) -> IamRequest {
    with_condition(
        list_bucket_request(bucket, Some(prefix)),
        "s3:delimiter",
        "/",
    )
}

/// Builds an IAM request whose context has the resource's existing tags and the tags specified in
/// the request.
pub(crate) fn iam_request(
    resource: &str,
    action: &str,
    resource_tags: &TagMap,
    request_tags: &TagMap,
) -> IamRequest {
    let mut context = Map::new();
    context.extend(
        resource_tags
            .iter()
            .map(|(key, value)| (format!("aws:ResourceTag/{key}"), json!(value))),
    );
    context.extend(
        request_tags
            .iter()
            .map(|(key, value)| (format!("aws:RequestTag/{key}"), json!(value))),
    );
    if !request_tags.is_empty() {
        context.insert(
            "aws:TagKeys".to_owned(),
            request_tags.keys().cloned().collect(),
        );
    }
    IamRequest {
        action: action.to_owned(),
        resource: resource.to_owned(),
        context: Value::Object(context),
    }
}

/// Builds an IAM request without resource tags or request tags.
pub(crate) fn untagged_request(resource: &str, action: &str) -> IamRequest {
    iam_request(resource, action, &TagMap::new(), &TagMap::new())
}

/// Builds a request to create a volume from a snapshot with the given owner and tags.
pub(crate) fn use_snapshot_request(owner: &str, snapshot: &TagMap) -> IamRequest {
    with_condition(
        iam_request(SNAPSHOT_ARN, "ec2:CreateVolume", snapshot, &TagMap::new()),
        "ec2:Owner",
        owner,
    )
}

/// Adds a condition key to the request's context.
pub(crate) fn with_condition(mut request: IamRequest, key: &str, value: &str) -> IamRequest {
    request.context[key] = json!(value);
    request
}

pub(crate) fn put_events(bus: &str) -> IamRequest {
    let arn = format!("arn:aws:events:eu-central-1:123456789012:event-bus/{bus}");
    let context = json!({"events:source": ["etcd-volume-backup"]});
    IamRequest {
        action: "events:PutEvents".to_owned(),
        resource: arn,
        context,
    }
}

/// Returns the kops tags of an etcd volume in `cluster`.
pub(crate) fn etcd_volume_tags(cluster: &str) -> TagMap {
    tags::kops(cluster, "main", "a", &["a".to_owned()])
}

/// Returns the tags that `backup` puts on a snapshot of an etcd volume in `cluster`. They include
/// no kops tags.
pub(crate) fn backup_snapshot_tags(cluster: &str) -> TagMap {
    tags::snapshot(
        &etcd_volume_tags(cluster),
        "2026-11-23T02:00:00Z",
        "id=vol-0123456789abcdef0",
    )
}

/// Returns the union of two tag sets.
pub(crate) fn merge_tags(tags: &TagMap, more: &TagMap) -> TagMap {
    tags.clone().into_iter().chain(more.clone()).collect()
}
