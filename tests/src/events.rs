//! Events as AWS sends them.

use serde_json::{Value, json};

use crate::REGION;

/// An event with the envelope that EventBridge gives it.
pub fn delivered(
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

/// A scheduled event of EventBridge for this time (RFC 3339, UTC).
pub fn scheduled(time: &str) -> Value {
    let rule = format!("arn:aws:events:{REGION}:123456789012:rule/etcd-volume-backup-hourly");
    delivered("aws.events", "Scheduled Event", time, &[rule], &json!({}))
}

/// The event of EventBridge Scheduler if its target's input is `{"scheduled_time":
/// "<aws.scheduler.scheduled-time>"}`.
pub fn from_scheduler(time: &str) -> Value {
    json!({ "scheduled_time": time })
}

/// An event that a person sends about an etcd cluster, with these fields.
pub fn about(cluster: &str, etcd: &str, fields: Value) -> Value {
    let mut event = json!({"cluster": cluster, "etcd_cluster": etcd});
    if let (Value::Object(event), Value::Object(fields)) = (&mut event, fields) {
        event.extend(fields);
    }
    event
}

/// EC2's notification that a snapshot was taken (`succeeded`) or failed (`failed`).
pub fn snapshot_taken(snapshot: &str, result: &str) -> Value {
    let arn = format!("arn:aws:ec2::{REGION}:snapshot/{snapshot}");
    let detail = json!({
        "event": "createSnapshot", "result": result, "cause": "", "request-id": "", "snapshot_id": arn,
        "source": format!("arn:aws:ec2::{REGION}:volume/vol-01234567"),
        "startTime": "2026-11-23T02:00:02Z", "endTime": "2026-11-23T02:01:00Z"
    });
    delivered(
        "aws.ec2",
        "EBS Snapshot Notification",
        "2026-11-23T02:01:00Z",
        &[arn],
        &detail,
    )
}

/// The event with which Lambda delivers messages from a queue. The ids of the messages are `1`,
/// `2`, ...
pub fn queued(events: &[Value]) -> Value {
    let message = |(nth, event): (usize, &Value)| {
        json!({
            "messageId": (nth + 1).to_string(),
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

/// What EventBridge Scheduler sends to a function if its target has no input of its own (its user
/// guide, "Templated targets"; aws/aws-lambda-java-libs#479). `detail` is a text.
pub fn from_scheduler_by_default(time: &str) -> Value {
    let schedule = format!("arn:aws:scheduler:{REGION}:123456789012:schedule/default/hourly");
    delivered(
        "aws.scheduler",
        "Scheduled Event",
        time,
        &[schedule],
        &json!("{}"),
    )
}
