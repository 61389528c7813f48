//! How EC2's notifications reach `verify`: through a rule and a queue, in batches.

use etcd_backup_operations::aws::ec2::MAX_FILTER_VALUES;
use scenarios::tags::TagMap;
use scenarios::{TemplateStack, events};
use serde_json::{Value, json};

use super::iam_requests::iam_request;
use super::stack_with_copy;

fn number(value: &Value) -> u64 {
    value
        .as_u64()
        .unwrap_or_else(|| panic!("{value} should be a number"))
}

#[test]
fn only_snapshot_creation_events_are_queued() {
    let stack = TemplateStack::with_defaults();
    let rule = stack.properties("SnapshotNotifications");
    let mut copied = events::snapshot_notification("snap-1", "succeeded");
    copied["detail"]["event"] = json!("copySnapshot");
    let volume_event = json!({"source": "aws.ec2", "detail-type": "EBS Volume Notification", "detail": {"event": "createVolume"}});
    let events = [
        events::snapshot_notification("snap-1", "succeeded"),
        events::snapshot_notification("snap-1", "failed"),
        copied,
        volume_event,
    ];
    let pairs: Vec<(&Value, &Value)> = events
        .iter()
        .map(|event| (&rule["EventPattern"], event))
        .collect();
    assert_eq!(
        scenarios::stack::matches(&pairs),
        [true, true, false, false]
    );

    let policy = &stack.properties("NotificationsPolicy")["PolicyDocument"]["Statement"];
    let queue = &rule["Targets"][0]["Arn"];
    assert_eq!(
        (&policy[0]["Resource"], &policy[0]["Action"]),
        (queue, &json!("sqs:SendMessage"))
    );
    let source = policy[0]["Condition"]["ArnEquals"]["aws:SourceArn"]
        .as_str()
        .unwrap();
    assert!(source.contains("-SnapshotNotifications-"), "{source}");
    let only_tls = json!({"Bool": {"aws:SecureTransport": "false"}});
    assert_eq!(
        (&policy[1]["Effect"], &policy[1]["Condition"]),
        (&json!("Deny"), &only_tls)
    );
    assert_eq!(
        stack.properties("Notifications")["SqsManagedSseEnabled"],
        true
    );
}

#[test]
fn standby_also_queues_copy_events() {
    let stack = stack_with_copy(json!({}));
    let pattern = &stack.properties("SnapshotNotifications")["EventPattern"];
    let events = [
        events::snapshot_notification("snap-1", "succeeded"),
        events::copy_notification("snap-2", "snap-1", "succeeded"),
        events::copy_notification("snap-2", "snap-1", "failed"),
    ];
    let pairs: Vec<(&Value, &Value)> = events.iter().map(|event| (pattern, event)).collect();
    assert_eq!(scenarios::stack::matches(&pairs), [true; 3]);
}

#[test]
fn notification_batch_fits_one_describe_call() {
    let stack = TemplateStack::with_defaults();
    let mapping = stack.properties("VerifyFunctionNotifications");
    assert_eq!(
        mapping["EventSourceArn"],
        stack.properties("SnapshotNotifications")["Targets"][0]["Arn"]
    );
    assert_eq!(
        mapping["FunctionResponseTypes"],
        json!(["ReportBatchItemFailures"])
    );
    // The second snapshot listing in `verify` filters by both slot and cluster, so each
    // notification can add two filter values. A full batch must stay within the limit on filter
    // values.
    assert!(
        2 * number(&mapping["BatchSize"]) <= MAX_FILTER_VALUES as u64,
        "{mapping}"
    );

    let max_seconds = number(&mapping["MaximumBatchingWindowInSeconds"])
        + number(&stack.properties("VerifyFunction")["Timeout"]);
    assert_eq!(
        number(&stack.properties("Notifications")["VisibilityTimeout"]),
        max_seconds
    );
    let reserved = TemplateStack::with_parameters(&json!({"ReserveConcurrency": "on"}));
    let reserved = number(&reserved.properties("VerifyFunction")["ReservedConcurrentExecutions"]);
    assert!(
        number(&mapping["ScalingConfig"]["MaximumConcurrency"]) < reserved,
        "the reserved concurrency should allow a sweep in addition to the queue's invocations"
    );
}

/// Most notifications concern snapshots that this tool did not create.
#[test]
fn notifications_never_reach_failure_queue() {
    let stack = TemplateStack::with_defaults();
    assert_eq!(
        stack.properties("SnapshotNotifications")["Targets"][0]["DeadLetterConfig"],
        Value::Null
    );
    assert_eq!(
        stack.properties("Notifications")["RedrivePolicy"],
        Value::Null
    );
    assert_eq!(
        stack.properties("VerifyFunctionNotifications")["DestinationConfig"],
        Value::Null
    );
    let lost = stack.properties("NotificationLost");
    let rule = lost["Dimensions"][0]["Value"].as_str().unwrap();
    assert!(
        rule.contains("-SnapshotNotifications-"),
        "the failed-delivery alarm should monitor the notification rule, got {rule}"
    );
}

#[test]
fn verify_role_can_only_consume_notifications() {
    let stack = TemplateStack::with_defaults();
    let queue = stack.properties("SnapshotNotifications")["Targets"][0]["Arn"]
        .as_str()
        .unwrap();
    let failures = stack.properties("VerifyFunctionSweep")["Targets"][0]["DeadLetterConfig"]["Arn"]
        .as_str()
        .unwrap();
    let request =
        |action: &str, queue: &str| iam_request(queue, action, &TagMap::new(), &TagMap::new());
    stack.role("VerifyRole").assert_decisions(&[
        (
            true,
            "receive a notification",
            request("sqs:ReceiveMessage", queue),
        ),
        (
            true,
            "delete a notification",
            request("sqs:DeleteMessage", queue),
        ),
        (
            false,
            "forge a notification",
            request("sqs:SendMessage", queue),
        ),
        (
            false,
            "receive from the failure queue",
            request("sqs:ReceiveMessage", failures),
        ),
    ]);
}
