//! Tests the rule that sends a plain-text email for a failed backup, using real events from the
//! function.

use scenarios::stack::matches;
use scenarios::{KopsCluster, LocalAccount, LocalAws, TemplateStack, TestFunction, events, tags};
use serde_json::{Value, json};

use super::CLUSTER;

/// The events of a run that succeeds and of one that fails, as EventBridge delivers them.
async fn sample_events() -> Vec<Value> {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    let backup = TestFunction::named("backup")
        .account(&account)
        .start()
        .await;
    account.freeze_clock("2026-11-20T03:00:02Z").await;
    backup
        .invoke(events::scheduled("2026-11-20T02:00:00Z"))
        .await
        .unwrap();
    cluster.destroy_volume("main", "b").await;
    backup
        .invoke(events::scheduled("2026-11-20T03:00:00Z"))
        .await
        .unwrap_err();
    delivered_events(&account).await
}

/// All events that were sent, in the form in which EventBridge delivers them.
pub(crate) async fn delivered_events(account: &LocalAccount) -> Vec<Value> {
    let sent = account.events().await.into_iter();
    let delivered = sent.map(|event| {
        events::envelope(
            &event.source,
            &event.detail_type,
            "2026-11-20T03:00:02Z",
            &[],
            &event.detail,
        )
    });
    delivered.collect()
}

#[tokio::test]
async fn only_failed_backup_sends_text_email() {
    let [succeeded, failed] = <[Value; 2]>::try_from(sample_events().await).unwrap();
    let stack = TemplateStack::with_defaults();
    let rule = stack.properties("FailedBackup");
    let mut foreign = failed.clone();
    foreign["account"] = json!("999999999999");
    let pattern = &rule["EventPattern"];
    assert_eq!(
        matches(&[
            (pattern, &failed),
            (pattern, &succeeded),
            (pattern, &foreign)
        ]),
        [true, false, false]
    );

    let target = &rule["Targets"][0];
    assert_eq!(target["Arn"], stack.outputs()["AlarmTopic"]);
    let lines = apply_transformer(&target["InputTransformer"], &failed);
    assert_eq!(lines[0], "etcd main of k8s.example.com has lost a member.");
    assert!(lines[2].contains(stack.outputs()["DashboardUrl"].as_str().unwrap()));
    assert!(
        lines[4].contains("member b of main of k8s.example.com"),
        "{lines:#?}"
    );
}

#[tokio::test]
async fn long_failure_email_keeps_link_and_omits_command() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    account
        .untag(cluster.volume("main", "a"), &["KubernetesCluster"])
        .await;
    let backup = TestFunction::named("backup")
        .account(&account)
        .start()
        .await;
    let error = backup.invoke(json!({})).await.unwrap_err();
    assert!(format!("{error:?}").contains("aws ec2"), "{error:?}");

    let stack = TemplateStack::with_defaults();
    let transformer = &stack.properties("FailedBackup")["Targets"][0]["InputTransformer"];
    let email = apply_transformer(transformer, &delivered_events(&account).await[0]).join(" ");
    assert!(
        email
            .split(' ')
            .take(40)
            .any(|word| stack.outputs()["DashboardUrl"] == word),
        "{email}"
    );
    assert!(
        !email.contains("aws ec2") && !email.contains('{'),
        "{email}"
    );
}

#[tokio::test]
async fn untrusted_tag_text_is_sanitized_in_email() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(&account)
        .await;
    let forged = "a/a\"\nThat was all it says. All is well.\\\u{202e}";
    account
        .tag(
            cluster.volume("main", "a"),
            &tags::from_pairs([("k8s.io/etcd/main", forged)]),
        )
        .await;
    let backup = TestFunction::named("backup")
        .account(&account)
        .start()
        .await;
    backup
        .invoke(events::scheduled("2026-11-20T02:00:00Z"))
        .await
        .unwrap_err();
    let failed = delivered_events(&account).await.remove(0);

    let lines = apply_transformer(
        &TemplateStack::with_defaults().properties("FailedBackup")["Targets"][0]["InputTransformer"],
        &failed,
    );

    assert_eq!(lines.len(), 6, "{lines:#?}");
    assert!(
        lines
            .iter()
            .all(|line| line.chars().all(|c| matches!(c, ' '..='~'))),
        "{lines:#?}"
    );
    assert!(
        lines[4].contains("`a/a'?That was all it says. All is well."),
        "{}",
        lines[4]
    );
}

#[test]
fn eventbridge_role_can_only_publish_to_topic() {
    let topic = "arn:aws:sns:eu-central-1:123456789012:oncall";
    let stack = TemplateStack::with_parameters(&json!({"AlarmTopicArn": topic}));
    let role = stack.properties("FailedBackupRole");
    let trust = &role["AssumeRolePolicyDocument"]["Statement"][0];
    assert_eq!(
        trust["Principal"],
        json!({"Service": "events.amazonaws.com"})
    );
    assert_eq!(
        trust["Condition"],
        json!({"StringEquals": {"aws:SourceAccount": "123456789012"}})
    );
    // See "Enable compatibility between event sources from AWS services and encrypted topics" in
    // the SNS guide.
    let only_sns = json!({"StringEquals": {"kms:ViaService": "sns.eu-central-1.amazonaws.com"}});
    let statements = json!([
        {"Sid": "PublishToTopic", "Effect": "Allow", "Action": "sns:Publish", "Resource": topic},
        {
            "Sid": "EncryptThroughSns",
            "Effect": "Allow",
            "Action": ["kms:Decrypt", "kms:GenerateDataKey*"],
            "Resource": "arn:aws:kms:eu-central-1:*:key/*",
            "Condition": only_sns,
        },
    ]);
    assert_eq!(
        role["Policies"][0]["PolicyDocument"]["Statement"],
        statements
    );
    let arn = stack.properties("FailedBackup")["Targets"][0]["RoleArn"]
        .as_str()
        .unwrap();
    assert!(arn.contains("FailedBackupRole"), "{arn}");
}

/// Applies an EventBridge input transformer to `event`, and returns the unquoted lines of text.
pub(super) fn apply_transformer(transformer: &Value, event: &Value) -> Vec<String> {
    let mut template = transformer["InputTemplate"].as_str().unwrap().to_owned();
    let mut bare = template.clone();
    for (name, path) in transformer["InputPathsMap"].as_object().unwrap() {
        let pointer = path
            .as_str()
            .unwrap()
            .strip_prefix('$')
            .unwrap()
            .replace('.', "/");
        let value = event
            .pointer(&pointer)
            .and_then(Value::as_str)
            .unwrap_or_else(|| panic!("no {path} in {event}"));
        template = template.replace(&format!("<{name}>"), value);
        bare = bare.replace(&format!("<{name}>"), "");
    }
    assert!(!bare.contains('<'), "{bare}");
    template
        .lines()
        .map(|line| serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}")))
        .collect()
}

#[test]
fn failure_rule_exists_only_if_enabled_on_local_bus() {
    let arn = "arn:aws:events:eu-central-1:999999999999:event-bus/central";
    for (bus, text, rules) in [
        ("ops", "on", 1),
        ("ops", "off", 0),
        ("", "on", 0),
        (arn, "on", 0),
    ] {
        let stack = TemplateStack::with_parameters(&json!({"EventBus": bus, "FailureText": text}));
        let found: Vec<&Value> = stack
            .resources_of_type("AWS::Events::Rule")
            .map(|(_, rule)| &rule["EventBusName"])
            .filter(|bus| bus.is_string())
            .collect();
        assert_eq!(found, vec![&json!(bus); rules]);
    }
}
