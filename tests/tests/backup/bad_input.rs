//! Invalid input is rejected without side effects, and the error explains what is accepted.

use scenarios::{KopsCluster, LocalAws, TestFunction, events};
use serde_json::{Value, json};

use super::{scheduled_event, start_backup_with};

#[tokio::test]
async fn invalid_event_is_rejected_without_calls() {
    let account = LocalAws::account();
    KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    let backup = start_backup_with(&account, "CLUSTERS", "k8s.example.com").await;
    account.clear_calls().await;
    let mut no_time = scheduled_event(1);
    no_time.as_object_mut().unwrap().remove("time");

    for (event, expected) in [
        (json!({"clusters": "all"}), "unknown field `clusters`"),
        (
            json!({"dry_run": "yes"}),
            "dry_run: `yes` is neither `true` nor `false`",
        ),
        (
            json!({"cluster": "*"}),
            "cluster: `*` is not a kops cluster name",
        ),
        (
            json!({"cluster": "other.example.com"}),
            "is not one of CLUSTERS (k8s.example.com)",
        ),
        (
            json!({"etcd_cluster": "k8s.io/etcd/main"}),
            "etcd_cluster: `k8s.io/etcd/main` is not an etcd cluster name",
        ),
        (
            json!({"only_prune": true, "keep": true}),
            "keep: cannot be combined with `only_prune`",
        ),
        (json!({"scheduled_time": "yesterday"}), "scheduled_time: "),
        (
            json!({"scheduled_time": "2026-11-23T02:00:00Z", "prune": false}),
            "unknown field `prune`",
        ),
        (
            events::scheduled("2096-11-23T02:00:00Z"),
            "time: 2096-11-23T02:00:00Z is in the future",
        ),
        (no_time, "missing field `time`"),
        (Value::Null, "the event is not a JSON object"),
    ] {
        let error = backup
            .invoke(event.clone())
            .await
            .expect_err(&event.to_string());
        assert_eq!(error.error_type, "InvalidRequest", "{event}");
        assert!(error.error_message.contains(expected), "{event}: {error}");
        assert!(
            error.error_message.ends_with("Nothing was done"),
            "{event}: {error}"
        );
    }
    assert!(account.all_calls().await.is_empty());
    assert!(
        backup
            .logs()
            .iter()
            .any(|line| line.contains("unknown field `clusters`")),
        "the refusal should be logged"
    );
}

#[tokio::test]
async fn invalid_configuration_fails_every_invocation_without_calls() {
    let account = LocalAws::account();
    for (retention, expected) in [
        (
            "",
            "RETENTION: is empty; omit it to use its default `keep-last=3,keep-hourly=24,",
        ),
        (
            "keep-forever=1",
            "RETENTION: `keep-forever=1` is not one of keep-last=N",
        ),
        (
            "keep-last=0,keep-daily=0",
            "RETENTION: keeps nothing: at least one rule must be above 0",
        ),
        (
            "keep-last=unlimited",
            "RETENTION: `keep-last=unlimited` needs a whole number",
        ),
    ] {
        let function = TestFunction::named("backup")
            .account(&account)
            .env("RETENTION", retention)
            .env("SLOT", "7h");
        let backup = function
            .env("PRUNE", "maybe")
            .env("CONCURRENCY", "0")
            .start()
            .await;
        for event in [scheduled_event(1), json!({"key1": "value1"})] {
            let error = backup.invoke(event).await.unwrap_err();
            assert_eq!(error.error_type, "InvalidConfiguration");
            for expected in [
                expected,
                "SLOT: `7h` is not a duration that divides 24 hours",
                "PRUNE: `maybe` is not one of `on`, `off`",
                "CONCURRENCY: `0` is not a whole number from 1 to 256",
            ] {
                assert!(error.error_message.contains(expected), "{error}");
            }
        }
        assert!(
            backup.logs().iter().any(|line| line.contains(expected)),
            "the configuration error should be logged at startup"
        );
    }
    assert!(account.all_calls().await.is_empty());
}

#[tokio::test]
async fn oversized_event_is_refused_before_parsing() {
    let account = LocalAws::account();
    let backup = super::start_backup(&account).await;

    // These 1.4 MB would take 130 MB once parsed.
    let error = backup
        .invoke(json!({"cluster": vec![json!({"": 0}); 200_000]}))
        .await
        .unwrap_err();

    assert_eq!(error.error_type, "InvalidRequest");
    assert!(backup.peak_memory().unwrap() < 100 << 20);
}
