//! Builds events in the formats that AWS delivers.

use serde_json::{Value, json};

use crate::{REGION, STANDBY_REGION};

/// Wraps `detail` in an EventBridge envelope.
pub fn envelope(
    source: &str,
    kind: &str,
    time: &str,
    resources: &[String],
    detail: &Value,
) -> Value {
    json!({
        "version": "0",
        "id": "53dc4d37-cffa-4f76-80c9-8b7d4a4d2eaa",
        "detail-type": kind,
        "source": source,
        "account": "123456789012",
        "time": time,
        "region": REGION,
        "resources": resources,
        "detail": detail
    })
}

/// Builds an EventBridge scheduled event for `time` (RFC 3339, UTC).
pub fn scheduled(time: &str) -> Value {
    let rule = format!("arn:aws:events:{REGION}:123456789012:rule/etcd-volume-backup-hourly");
    envelope("aws.events", "Scheduled Event", time, &[rule], &json!({}))
}

/// Builds the event that EventBridge Scheduler sends when its target's input is `{"scheduled_time":
/// "<aws.scheduler.scheduled-time>"}`.
pub fn from_scheduler(time: &str) -> Value {
    json!({ "scheduled_time": time })
}

/// Builds a manual invocation event for an etcd cluster, with additional `fields`.
pub fn for_etcd_cluster(cluster: &str, etcd: &str, fields: Value) -> Value {
    let mut event = json!({"cluster": cluster, "etcd_cluster": etcd});
    if let (Value::Object(event), Value::Object(fields)) = (&mut event, fields) {
        event.extend(fields);
    }
    event
}

/// Builds EC2's snapshot notification. `result` is `succeeded` or `failed`.
pub fn snapshot_notification(snapshot: &str, result: &str) -> Value {
    let arn = format!("arn:aws:ec2::{REGION}:snapshot/{snapshot}");
    let detail = json!({
        "event": "createSnapshot", "result": result, "cause": "", "request-id": "", "snapshot_id": arn,
        "source": format!("arn:aws:ec2::{REGION}:volume/vol-01234567"),
        "startTime": "2026-11-23T02:00:02Z", "endTime": "2026-11-23T02:01:00Z"
    });
    envelope(
        "aws.ec2",
        "EBS Snapshot Notification",
        "2026-11-23T02:01:00Z",
        &[arn],
        &detail,
    )
}

/// Builds EC2's notification about a copy of `original` in the standby region. `result` is
/// `succeeded` or `failed`.
pub fn copy_notification(copy: &str, original: &str, result: &str) -> Value {
    let arn = format!("arn:aws:ec2::{STANDBY_REGION}:snapshot/{copy}");
    let detail = json!({
        "event": "copySnapshot", "result": result, "cause": "", "request-id": "", "snapshot_id": arn,
        "source": format!("arn:aws:ec2::{REGION}:snapshot/{original}"),
        "startTime": "2026-11-23T02:15:00Z", "endTime": "2026-11-23T02:16:00Z",
        "incremental": "false", "transferType": "standard"
    });
    let mut event = envelope(
        "aws.ec2",
        "EBS Snapshot Notification",
        "2026-11-23T02:16:00Z",
        &[arn],
        &detail,
    );
    event["region"] = STANDBY_REGION.into();
    event
}

/// Builds the SQS batch in which Lambda delivers `events`. Message IDs count up from `1`.
pub fn sqs_batch(events: &[Value]) -> Value {
    let message = |(index, event): (usize, &Value)| {
        json!({
            "messageId": (index + 1).to_string(),
            "receiptHandle": "AQEBwJnKyrHigUMZj6rYigCgxlaS3SLy0a",
            "body": event.to_string(),
            "attributes": {"ApproximateReceiveCount": "1", "SentTimestamp": "1795399260000"},
            "messageAttributes": {},
            "md5OfBody": "098f6bcd4621d373cade4e832627b4f6",
            "eventSource": "aws:sqs",
            "eventSourceARN": format!("arn:aws:sqs:{REGION}:123456789012:notifications"),
            "awsRegion": REGION
        })
    };
    json!({"Records": events.iter().enumerate().map(message).collect::<Vec<_>>()})
}

/// Builds the event that EventBridge Scheduler sends when its target has no input (see "Templated
/// targets" in its user guide, and aws/aws-lambda-java-libs#479). `detail` is a string.
pub fn scheduler_default(time: &str) -> Value {
    let schedule = format!("arn:aws:scheduler:{REGION}:123456789012:schedule/default/hourly");
    envelope(
        "aws.scheduler",
        "Scheduled Event",
        time,
        &[schedule],
        &json!("{}"),
    )
}
