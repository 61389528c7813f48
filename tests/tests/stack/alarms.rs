//! Tests that each alarm watches an existing metric, describes a remedy and notifies the shared
//! topic.

use std::collections::BTreeSet;

use etcd_backup_contract::alarm::Alarm;
use scenarios::TemplateStack;
use serde_json::{Value, json};

use super::dashboard::graphed_metrics;
use super::{stack_with_copy, stack_with_store};

const TOPIC: &str = "arn:aws:sns:eu-central-1:123456789012:oncall";

/// Compares the alarms with the dashboard's metrics.
/// `dashboard::widgets_match_existing_metrics_and_resources` checks that the functions emit those
/// metrics.
#[test]
fn every_alarm_watches_emitted_metric() {
    let stack = stack_with_copy(json!({}));
    let (metrics, _) = graphed_metrics(&stack);
    let queue = stack.outputs()["FailureQueue"]
        .as_str()
        .unwrap()
        .rsplit('/')
        .next()
        .unwrap();
    // `plan` returns its errors to the caller and `console` only logs them, so neither has an
    // alarm.
    let functions = [
        "BackupFunction",
        "CopyFunction",
        "ExportFunction",
        "RecoverFunction",
        "RestoreFunction",
        "VerifyFunction",
    ];
    let functions = functions.map(|function| &stack.properties(function)["FunctionName"]);
    for (alarm, properties) in stack.resources_of_type("AWS::CloudWatch::Alarm") {
        let watched = watched_metric(properties);
        let metric = watched["MetricName"].as_str().unwrap();
        let (name, value) = (
            &watched["Dimensions"][0]["Name"],
            &watched["Dimensions"][0]["Value"],
        );
        let exists = match (watched["Namespace"].as_str().unwrap(), metric) {
            ("EtcdVolumeBackup", _) => watched["Dimensions"].is_null() && metrics.contains(metric),
            ("AWS/Lambda", "Errors") => name == "FunctionName" && functions.contains(&value),
            ("AWS/Events", "FailedInvocations") => {
                name == "RuleName" && value.as_str().unwrap().contains("-SnapshotNotifications-")
            }
            ("AWS/SQS", "ApproximateNumberOfMessagesVisible") => {
                name == "QueueName" && value == queue
            }
            _ => false,
        };
        assert!(exists, "{alarm}: {watched}");
    }
}

#[test]
fn alarm_names_match_contract() {
    let stack = stack_with_copy(json!({}));
    let names = stack
        .resources_of_type("AWS::CloudWatch::Alarm")
        .map(|(_, alarm)| alarm["AlarmName"].as_str().unwrap().to_owned());
    let expected = Alarm::ALL
        .iter()
        .map(|alarm| format!("etcd-volume-backup-{alarm}"));
    assert_eq!(names.collect::<BTreeSet<String>>(), expected.collect());
}

#[test]
fn only_store_alarms_require_store() {
    let with_store = stack_with_store(json!({}));
    let [with, without] = [&with_store, TemplateStack::with_defaults()].map(|stack| {
        stack
            .resources_of_type("AWS::CloudWatch::Alarm")
            .map(|(alarm, _)| alarm)
            .collect::<BTreeSet<&str>>()
    });
    assert_eq!(
        &with - &without,
        ["ExportFailed", "StoreBackupTooOld", "StoreBackupUnsound"].into()
    );
}

/// Returns the metric, period and statistic that an alarm watches, directly or through metric math.
fn watched_metric(alarm: &Value) -> Value {
    let Some(metrics) = alarm["Metrics"].as_array() else {
        return alarm.clone();
    };
    let stat = &metrics
        .iter()
        .find(|metric| metric["ReturnData"] == false)
        .unwrap()["MetricStat"];
    let mut watched = stat["Metric"].clone();
    (watched["Period"], watched["Statistic"]) = (stat["Period"].clone(), stat["Stat"].clone());
    watched
}

#[test]
fn alarms_are_valid_documented_and_notify_topic() {
    let (by_default, with_topic) = (
        stack_with_copy(json!({})),
        stack_with_copy(json!({"AlarmTopicArn": TOPIC})),
    );
    for (stack, topic) in [
        (&by_default, &by_default.outputs()["AlarmTopic"]),
        (&with_topic, &json!(TOPIC)),
    ] {
        for (alarm, properties) in stack.resources_of_type("AWS::CloudWatch::Alarm") {
            assert_eq!(properties["AlarmActions"], json!([topic]), "{alarm}");
            let description = properties["AlarmDescription"].as_str().unwrap();
            assert!(
                (100..1024).contains(&description.len()),
                "the description of {alarm} should have 100 to 1023 characters, got {}",
                description.len()
            );
            assert!(
                description.chars().all(|c| matches!(c, ' '..='~')),
                "{alarm}: {description}"
            );
            let watched = watched_metric(properties);
            for needed in [
                &watched["Statistic"],
                &properties["ComparisonOperator"],
                &properties["TreatMissingData"],
            ] {
                assert!(needed.is_string(), "{alarm}: {properties}");
            }
            let (period, periods) = (
                watched["Period"].as_u64().unwrap(),
                properties["EvaluationPeriods"].as_u64().unwrap(),
            );
            // PutMetricAlarm limits the evaluation range to one day for periods under an hour, and
            // otherwise to seven days.
            let max_seconds = if period < 3600 { 86_400 } else { 604_800 };
            assert!(
                period % 60 == 0 && period * periods <= max_seconds,
                "{alarm}: {periods} periods of {period} s should be within CloudWatch's limits"
            );
        }
    }
}

#[test]
fn descriptions_link_dashboard_early_and_omit_json() {
    let stack = stack_with_copy(json!({}));
    let url = stack.outputs()["DashboardUrl"].as_str().unwrap();
    for (alarm, properties) in stack.resources_of_type("AWS::CloudWatch::Alarm") {
        let description = properties["AlarmDescription"].as_str().unwrap();
        assert!(
            description.split(' ').take(40).any(|word| word == url),
            "{alarm}"
        );
        assert!(!description.contains(['{', '"']), "{alarm}");
    }
}

#[test]
fn alarm_for_stopped_nodes_names_the_parameter_that_parks_them() {
    let stack = stack_with_copy(json!({}));
    let description = &stack.properties("MembersNotWorking")["AlarmDescription"];
    assert!(description.as_str().unwrap().contains("ParkedClusters"));
}

#[test]
fn alarms_use_full_docs_urls_when_configured() {
    let longest = format!("https://{}/", "x".repeat(200));
    for docs in ["", &longest] {
        let stack = stack_with_copy(json!({"Docs": docs, "NamePrefix": "x".repeat(50)}));
        for (alarm, page) in [
            ("CopyFailed", "reference/copy.md"),
            ("CopyMissing", "reference/copy.md"),
            ("CopyTooOld", "reference/copy.md"),
            ("MembersMissing", "status.md#symptoms"),
            ("DataReplaced", "restore.md#etcd-is-empty-or-has-old-data"),
            (
                "SnapshotsDoubtful",
                "security.md#if-your-cluster-is-compromised",
            ),
        ] {
            let description = stack.properties(alarm)["AlarmDescription"]
                .as_str()
                .unwrap();
            assert!(
                description.contains(&format!(" {docs}docs/{page}")),
                "{description}"
            );
            assert!(
                description.len() < 1024,
                "the description of {alarm} should fit the length limit, got {} characters",
                description.len()
            );
        }
    }
}

#[test]
fn age_alarm_settings_follow_parameters() {
    let (breaching, not_breaching) = ("breaching", "notBreaching");
    for (parameters, alarm, period, threshold, missing) in [
        (
            json!({"Slot": "1h"}),
            "RecoveryPointTooOld",
            3600,
            10_800,
            breaching,
        ),
        (
            json!({"Slot": "24h", "Schedule": "off"}),
            "RecoveryPointTooOld",
            86_400,
            259_200,
            not_breaching,
        ),
        (
            json!({}),
            "VerifiedPointTooOld",
            3600,
            10_800,
            not_breaching,
        ),
        (
            json!({"Verify": "3h"}),
            "VerifiedPointTooOld",
            3600,
            21_600,
            not_breaching,
        ),
        (
            json!({"Verify": "daily"}),
            "VerifiedPointTooOld",
            3600,
            97_200,
            not_breaching,
        ),
        (
            json!({"Verify": "daily", "Slot": "12h"}),
            "VerifiedPointTooOld",
            43_200,
            216_000,
            not_breaching,
        ),
        (json!({}), "StoreBackupTooOld", 3600, 120, breaching),
        (
            json!({"StoreBackupMaxAgeMinutes": "45"}),
            "StoreBackupTooOld",
            3600,
            45,
            breaching,
        ),
    ] {
        let stack = stack_with_store(parameters);
        let properties = stack.properties(alarm);
        let watched = watched_metric(properties);
        assert_eq!(
            watched["MetricName"]
                .as_str()
                .unwrap()
                .replace("Age", "TooOld"),
            alarm
        );
        assert_eq!(
            (&watched["Statistic"], &watched["Period"]),
            (&json!("Maximum"), &json!(period)),
            "{alarm}"
        );
        let limit = (
            &properties["ComparisonOperator"],
            &properties["Threshold"],
            &properties["TreatMissingData"],
        );
        assert_eq!(
            limit,
            (
                &json!("GreaterThanThreshold"),
                &json!(threshold),
                &json!(missing)
            ),
            "{alarm}"
        );
    }
    let stack = stack_with_store(json!({"Verify": "off", "StoreBackupMaxAgeMinutes": "0"}));
    let mut alarms = stack.resources_of_type("AWS::CloudWatch::Alarm");
    assert!(
        alarms.all(|(alarm, _)| !["VerifiedPointTooOld", "StoreBackupTooOld"].contains(&alarm))
    );
}

#[test]
fn copy_alarms_follow_interval_and_schedule() {
    for (parameters, interval, missing) in [
        (json!({}), 21_600, "breaching"),
        (
            json!({"CopyInterval": "24h", "Schedule": "off"}),
            86_400,
            "notBreaching",
        ),
    ] {
        let stack = stack_with_copy(parameters);
        let settings = |alarm: &str| {
            let properties = stack.properties(alarm);
            let limits = ["Period", "EvaluationPeriods", "Threshold"].map(|name| &properties[name]);
            json!([limits, properties["TreatMissingData"]])
        };
        assert_eq!(
            settings("CopyTooOld"),
            json!([[interval, 1, 2 * interval], missing])
        );
        // A new stack has no earlier data, which must not count as missing copies.
        assert_eq!(
            settings("CopyMissing"),
            json!([[interval, 4, 1], "notBreaching"])
        );
        assert_eq!(settings("CopyFailed"), json!([[900, 2, 1], "notBreaching"]));
    }
}

#[test]
fn store_backup_age_is_compared_in_minutes() {
    let stack = stack_with_store(json!({"StoreBackupMaxAgeMinutes": "45"}));
    let alarm = stack.properties("StoreBackupTooOld");
    let [expression, age] = &alarm["Metrics"].as_array().unwrap()[..] else {
        panic!("{alarm:#}")
    };
    assert_eq!(
        expression["Expression"],
        json!(format!("{} / 60", age["Id"].as_str().unwrap()))
    );
    assert!(
        alarm["AlarmDescription"]
            .as_str()
            .unwrap()
            .contains("older than 45 minutes")
    );
}

#[test]
fn topic_accepts_alarms_and_emails_subscriber() {
    let stack = TemplateStack::with_parameters(&json!({"AlarmEmail": "oncall@example.com"}));
    let topic = &stack.outputs()["AlarmTopic"];
    // CloudWatch cannot publish to a topic that is encrypted with the AWS managed SNS key.
    assert_eq!(stack.properties("Topic")["KmsMasterKeyId"], Value::Null);
    let statements = stack.properties("TopicPolicy")["PolicyDocument"]["Statement"]
        .as_array()
        .unwrap();
    let publishers: Vec<&Value> = statements
        .iter()
        .map(|statement| &statement["Principal"]["Service"])
        .collect();
    // EventBridge publishes through a role in this account instead, because "You can't use
    // Condition blocks in Amazon SNS topic policies for EventBridge" (EventBridge user guide,
    // "Using resource-based policies").
    assert_eq!(publishers, ["cloudwatch.amazonaws.com"]);
    assert_eq!(statements[0]["Resource"], *topic);
    let alarm_arns = "arn:aws:cloudwatch:eu-central-1:123456789012:alarm:etcd-volume-backup-*";
    let condition = json!({"StringEquals": {"aws:SourceAccount": "123456789012"}, "ArnLike": {"aws:SourceArn": alarm_arns}});
    assert_eq!(statements[0]["Condition"], condition);
    let subscription =
        json!({"Protocol": "email", "Endpoint": "oncall@example.com", "TopicArn": topic});
    assert_eq!(*stack.properties("Subscription"), subscription);

    let stack = TemplateStack::with_parameters(
        &json!({"AlarmEmail": "oncall@example.com", "AlarmTopicArn": TOPIC}),
    );
    assert_eq!(
        stack.resources_of_type("AWS::SNS::Topic").count()
            + stack.resources_of_type("AWS::SNS::TopicPolicy").count(),
        0
    );
    assert_eq!(stack.properties("Subscription")["TopicArn"], TOPIC);
    assert_eq!(
        TemplateStack::with_defaults()
            .resources_of_type("AWS::SNS::Subscription")
            .count(),
        0
    );
}
