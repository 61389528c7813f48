//! Tests the backup schedule, the maximum event age and the handling of failed events.

use scenarios::TemplateStack;
use scenarios::tags::TagMap;
use serde_json::{Value, json};

use super::iam_requests::iam_request;
use super::{stack_with_copy, stack_with_store};

/// Returns the cron expression that fires every `minutes`, starting at midnight. The interval must
/// divide a day evenly.
fn cron_expression(minutes: i64) -> String {
    match (minutes % 60, minutes / 60) {
        (part, 0) => format!("cron(0/{part} * * * ? *)"),
        (_, 1) => "cron(0 * * * ? *)".to_owned(),
        (_, 24) => "cron(0 0 * * ? *)".to_owned(),
        (_, hours) => format!("cron(0 0/{hours} * * ? *)"),
    }
}

#[test]
fn every_slot_has_matching_schedule_and_durations() {
    let stack = TemplateStack::with_defaults();
    let slots = stack.template("Mappings")["Slots"].as_object().unwrap();
    let allowed = stack.template("Parameters")["Slot"]["AllowedValues"]
        .as_array()
        .unwrap();
    assert_eq!(slots.len(), allowed.len());
    for slot in allowed.iter().map(|slot| slot.as_str().unwrap()) {
        let mapping = &slots[slot];
        let period: jiff::SignedDuration = slot.parse().unwrap();
        let seconds = period.as_secs();
        assert_eq!(
            mapping["TwoSlots"],
            2 * mapping["Seconds"].as_u64().unwrap()
        );
        assert_eq!(
            (&mapping["Seconds"], &mapping["ThreeSlots"]),
            (&json!(seconds), &json!(3 * seconds)),
            "{slot}"
        );
        let max_age = if slot == "15m" { 840 } else { 6 * 3600 };
        assert_eq!(
            mapping["EventAge"],
            json!(seconds.min(max_age)),
            "{slot}: the event age should be the slot length, up to Lambda's six-hour limit"
        );
        assert_eq!(mapping["Cron"], cron_expression(seconds / 60), "{slot}");
    }
}

#[test]
fn slot_parameter_sets_schedule_and_event_age() {
    let stack = TemplateStack::with_parameters(&json!({"Slot": "6h"}));
    let schedule = stack.properties("BackupFunctionSchedule");
    assert_eq!(schedule["ScheduleExpression"], "cron(0 0/6 * * ? *)");
    assert_eq!(schedule["State"], "ENABLED");
    assert_eq!(
        schedule["Targets"][0]["RetryPolicy"]["MaximumEventAgeInSeconds"],
        21600
    );
    assert_eq!(
        stack.properties("BackupFunctionEventInvokeConfig")["MaximumEventAgeInSeconds"],
        21600
    );
    assert_eq!(
        stack.properties("BackupFunction")["Environment"]["Variables"]["SLOT"],
        "6h"
    );
    let off = TemplateStack::with_parameters(&json!({"Schedule": "off"}));
    for rule in ["BackupFunctionSchedule", "VerifyFunctionSweep"] {
        assert_eq!(off.properties(rule)["State"], "DISABLED");
    }
}

#[test]
fn store_check_runs_hourly_regardless_of_schedule() {
    let stack = stack_with_store(json!({"Slot": "12h", "Schedule": "off"}));
    let rule = stack.properties("ExportFunctionWatch");
    assert_eq!(rule["ScheduleExpression"], "cron(50 * * * ? *)");
    assert_ne!(rule["State"], "DISABLED");
    assert_eq!(
        rule["Targets"][0]["RetryPolicy"]["MaximumEventAgeInSeconds"], 3600,
        "the event should expire when the next store check is due"
    );
}

#[test]
fn failed_events_are_queued_and_restores_never_retried() {
    let stack = &stack_with_copy(json!({}));
    let queue = &stack.properties("BackupFunctionEventInvokeConfig")["DestinationConfig"]["OnFailure"]
        ["Destination"];
    for (function, _) in stack.resources_of_type("AWS::Lambda::Function") {
        let config = stack.properties(&format!("{function}EventInvokeConfig"));
        let retries = match function {
            "BackupFunction" => 2,
            "ExportFunction" | "VerifyFunction" => 1,
            _ => 0,
        };
        assert_eq!(config["MaximumRetryAttempts"], retries, "{function}");
        let is_queued = config["DestinationConfig"]["OnFailure"]["Destination"] == *queue;
        let runs_again_soon = matches!(function, "ConsoleFunction" | "CopyFunction");
        assert_eq!(is_queued, !runs_again_soon, "{function}");
    }
    let send = |arn: &str| iam_request(arn, "sqs:SendMessage", &TagMap::new(), &TagMap::new());
    let queue = queue.as_str().unwrap();
    assert_eq!(
        stack
            .role("BackupRole")
            .allows(&[send(queue), send(&format!("{queue}-of-others"))]),
        [true, false]
    );

    for rule in [
        "BackupFunctionSchedule",
        "ExportFunctionVerified",
        "ExportFunctionWatch",
        "VerifyFunctionSweep",
    ] {
        assert_eq!(
            stack.properties(rule)["Targets"][0]["DeadLetterConfig"]["Arn"],
            queue,
            "{rule}"
        );
    }
    for stack in [stack, TemplateStack::with_defaults()] {
        let policy = &stack.properties("FailuresPolicy")["PolicyDocument"]["Statement"][0];
        let schedule = stack.properties("BackupFunctionSchedule");
        assert_eq!(
            policy["Resource"],
            schedule["Targets"][0]["DeadLetterConfig"]["Arn"]
        );
        assert_eq!(policy["Principal"]["Service"], "events.amazonaws.com");
        let allowed = policy["Condition"]["ArnEquals"]["aws:SourceArn"]
            .as_array()
            .unwrap();
        let rules = stack
            .resources_of_type("AWS::Events::Rule")
            .filter(|(_, rule)| !rule["Targets"][0]["DeadLetterConfig"].is_null());
        let rules: Vec<String> = rules.map(|(rule, _)| format!("-{rule}-")).collect();
        assert_eq!(allowed.len(), rules.len(), "{rules:?}");
        for rule in rules {
            assert!(
                allowed
                    .iter()
                    .any(|arn| arn.as_str().unwrap().contains(&rule)),
                "{rule}"
            );
        }
    }
    assert_eq!(
        stack.properties("RestoreFunctionEventInvokeConfig")["MaximumEventAgeInSeconds"],
        60
    );
    assert_eq!(stack.properties("Failures")["SqsManagedSseEnabled"], true);
}

#[test]
fn functions_have_expected_runtime_settings() {
    let stack = stack_with_copy(json!({"ReserveConcurrency": "on", "Architecture": "x86_64"}));
    let by_default = stack_with_copy(json!({}));
    for (function, properties) in stack.resources_of_type("AWS::Lambda::Function") {
        // Function names omit the stack name, because names generated by StackSets are too long for
        // Lambda.
        let name = function.trim_end_matches("Function");
        assert_eq!(
            properties["FunctionName"],
            format!("etcd-volume-backup-{}", name.to_lowercase())
        );
        // One call can take up to a minute with retries. Lambda's maximum timeout is 15 minutes.
        assert!(
            (300..=900).contains(&properties["Timeout"].as_u64().unwrap()),
            "{function}"
        );
        assert_eq!(properties["Runtime"], "provided.al2023");
        assert_eq!(properties["Architectures"], json!(["x86_64"]));
        let concurrency = match function {
            // Several operators may use these functions concurrently.
            "ConsoleFunction" | "RecoverFunction" => Value::Null,
            "VerifyFunction" => json!(3),
            _ => json!(1),
        };
        assert_eq!(properties["ReservedConcurrentExecutions"], concurrency);
        assert_eq!(properties["TracingConfig"]["Mode"], "Active");
        let log = stack.properties(&format!("{name}Log"));
        assert_eq!(properties["LoggingConfig"]["LogGroup"], log["LogGroupName"]);
        assert_eq!(log["RetentionInDays"], 90);
        let by_default = by_default.properties(function);
        assert_eq!(by_default["ReservedConcurrentExecutions"], Value::Null);
        assert_eq!(by_default["Architectures"], json!(["arm64"]));
    }
    // "At 1,769 MB, a function has the equivalent of one vCPU": Lambda's developer guide,
    // "Configure Lambda function memory".
    assert_eq!(by_default.properties("ExportFunction")["MemorySize"], 1769);
}

#[test]
fn backup_attempts_finish_before_next_slot() {
    for (slot, seconds) in [("15m", 900), ("30m", 1800), ("1h", 3600)] {
        let stack = TemplateStack::with_parameters(&json!({ "Slot": slot }));
        let timeout = stack.properties("BackupFunction")["Timeout"]
            .as_u64()
            .unwrap();
        let age = stack.properties("BackupFunctionEventInvokeConfig")["MaximumEventAgeInSeconds"]
            .as_u64()
            .unwrap();
        // A run that is out of time responds ten seconds before its timeout. Lambda retries a
        // failed event after one minute, and again after two more.
        let run = timeout - 10;
        for starts in [0, run + 60, 2 * run + 180] {
            let ends = starts + timeout;
            assert!(
                starts > age || ends <= seconds,
                "{slot}: an attempt from {starts} s to {ends} s should end within the slot"
            );
        }
    }
}

#[test]
fn copy_runs_follow_schedule_and_do_not_overlap() {
    let stack = stack_with_copy(json!({}));
    let rule = stack.properties("CopyFunctionSchedule");
    assert_eq!(rule["ScheduleExpression"], "cron(10/15 * * * ? *)");
    assert_eq!(rule["State"], "ENABLED");
    assert_eq!(rule["Targets"][0]["RetryPolicy"]["MaximumRetryAttempts"], 0);
    let timeout = &stack.properties("CopyFunction")["Timeout"];
    let age = &stack.properties("CopyFunctionEventInvokeConfig")["MaximumEventAgeInSeconds"];
    // EventBridge and Lambda may each hold the event for that long.
    assert!(timeout.as_u64().unwrap() + 2 * age.as_u64().unwrap() <= 900);

    let off = stack_with_copy(json!({"CopyInterval": "24h", "Schedule": "off"}));
    assert_eq!(off.properties("CopyFunctionSchedule")["State"], "DISABLED");
}

#[test]
fn permissions_boundary_applies_to_every_role() {
    let boundary = "arn:aws:iam::123456789012:policy/bound";
    let stack = stack_with_copy(json!({"PermissionsBoundaryArn": boundary}));
    for (name, role) in stack.resources_of_type("AWS::IAM::Role") {
        assert_eq!(role["PermissionsBoundary"], boundary, "{name}");
    }
    assert_eq!(
        TemplateStack::with_defaults().properties("BackupRole")["PermissionsBoundary"],
        Value::Null
    );
}

#[test]
fn quorum_check_runs_only_when_schedule_is_on() {
    for (schedule, state) in [("on", "ENABLED"), ("off", "DISABLED")] {
        let stack = TemplateStack::with_parameters(&json!({"Schedule": schedule}));
        assert_eq!(stack.properties("ConsoleFunctionQuorum")["State"], state);
        let mut alarms = stack.resources_of_type("AWS::CloudWatch::Alarm");
        assert_eq!(
            alarms.any(|(name, _)| name == "QuorumLost"),
            schedule == "on"
        );
    }
    assert!(TemplateStack::with_defaults().properties("QuorumLost")["OKActions"].is_null());
}

#[test]
fn crashed_daily_check_goes_to_failure_queue() {
    let stack = stack_with_copy(json!({}));
    for function in ["Restore", "Recover"] {
        let [alias, alias_config, function_config] = [
            "CheckAlias",
            "CheckInvokeConfig",
            "FunctionEventInvokeConfig",
        ]
        .map(|resource| stack.properties(&format!("{function}{resource}")));
        assert_eq!(alias_config["FunctionName"], alias["FunctionName"]);
        assert_eq!(alias_config["Qualifier"], alias["Name"]);
        assert_eq!(
            alias_config["DestinationConfig"],
            function_config["DestinationConfig"]
        );
    }
}
