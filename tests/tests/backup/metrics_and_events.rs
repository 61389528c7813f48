//! Alarms, metrics, events and the log.

use scenarios::contract::without_summary;
use scenarios::{KopsCluster, LocalAws};
use serde_json::{Value, json};

use super::{hours_ago, scheduled_event, start_backup, start_backup_with};

const MAIN: [(&str, &str); 2] = [("Cluster", "k8s.example.com"), ("EtcdCluster", "main")];
const EVENTS: [(&str, &str); 2] = [("Cluster", "k8s.example.com"), ("EtcdCluster", "events")];

/// Returns whether `age` holds a single value, in seconds, of roughly `hours` hours. The value may
/// be up to two hours larger, because slots are counted back from the start of the hour in which
/// the test began.
fn is_about_hours(age: &[f64], hours: u32) -> bool {
    let hours = f64::from(hours) * 3600.0;
    matches!(age, [age] if (hours..hours + 7200.0).contains(age))
}

/// Healthy etcd clusters get no metrics of their own, because CloudWatch charges $0.30 a month for
/// each metric that is written every hour.
#[tokio::test]
async fn only_unhealthy_etcd_clusters_get_own_metrics() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    cluster.seed_hourly_points("main", &hours_ago(0), 3).await;
    cluster.past_point("events", &hours_ago(5)).await;
    cluster.verified_point("events", &hours_ago(7)).await;
    cluster.destroy_volume("events", "b").await;
    let backup = start_backup_with(&account, "RETENTION", "keep-last=1").await;

    backup.invoke(json!({"prune": true})).await.unwrap_err();

    for (name, total, for_events) in [
        ("SnapshotsCreated", 5.0, None),
        ("SnapshotsFailed", 1.0, None),
        ("SnapshotsPruned", 6.0, None),
        ("PruneBacklog", 0.0, None),
        ("MembersMissing", 1.0, Some(1.0)),
    ] {
        assert_eq!(backup.metric(name, &[]), [total], "{name}");
        assert_eq!(
            backup.metric(name, &EVENTS),
            Vec::from_iter(for_events),
            "{name}"
        );
        assert!(
            backup.metric(name, &MAIN).is_empty(),
            "{name} should not be emitted for main, which is healthy"
        );
    }
    assert!(is_about_hours(&backup.metric("RecoveryPointAge", &[]), 5));
    assert!(is_about_hours(
        &backup.metric("RecoveryPointAge", &EVENTS),
        5
    ));
    assert!(is_about_hours(&backup.metric("VerifiedPointAge", &[]), 7));
    assert!(backup.metric("RecoveryPointSkew", &[])[0] < 5000.0);

    // A run limited to one cluster must not emit the aggregate metrics.
    for event in [
        json!({"cluster": "k8s.example.com"}),
        json!({"etcd_cluster": "events"}),
    ] {
        backup.invoke(event).await.unwrap_err();
    }
    let count = |dimensions: &[(&str, &str)]| backup.metric("MembersMissing", dimensions).len();
    assert_eq!((count(&EVENTS), count(&[])), (3, 1));
}

#[tokio::test]
async fn result_is_published_when_event_bus_is_set() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    let backup = start_backup(&account).await;

    let result = backup.invoke(scheduled_event(2)).await.unwrap();
    cluster.destroy_volume("main", "b").await;
    let error = backup.invoke(scheduled_event(1)).await.unwrap_err();
    start_backup_with(&account, "EVENT_BUS", "")
        .await
        .invoke(scheduled_event(0))
        .await
        .unwrap_err();

    let events = account.events().await;
    let types: Vec<&str> = events
        .iter()
        .map(|event| event.detail_type.as_str())
        .collect();
    assert_eq!(types, ["Etcd Backup Taken", "Etcd Backup Failed"]);
    assert!(events.iter().all(
        |event| event.source == "etcd-volume-backup" && event.bus.as_deref() == Some("default")
    ));
    let mut expected = error.result();
    expected["failure"] = json!(error.summary());
    for field in ["headline", "cause"] {
        expected[field] = json!(events[1].detail[field].as_str().unwrap());
    }
    assert_eq!(
        (&events[0].detail, &events[1].detail),
        (&without_summary(&result), &expected)
    );
}

#[tokio::test]
async fn json_log_has_one_summary_and_timestamped_errors() {
    let account = LocalAws::account();
    KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    let backup = start_backup_with(&account, "AWS_LAMBDA_LOG_FORMAT", "JSON").await;

    backup
        .invoke_with_id("aaaaaaaa-0000-4000-8000-000000000001", json!({}))
        .await
        .unwrap();
    backup.invoke(json!({"dry_run": "yes"})).await.unwrap_err();

    let lines: Vec<Value> = backup
        .logs()
        .iter()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let summary: Vec<&Value> = lines
        .iter()
        .filter(|line| line["fields"]["created"].is_number())
        .collect();
    let [summary] = summary[..] else {
        panic!("{lines:#?}")
    };
    let fields = &summary["fields"];
    assert_eq!(
        (&fields["created"], &fields["members"], &fields["trigger"]),
        (&json!(6), &json!(6), &json!("manual"))
    );
    assert!(
        summary
            .to_string()
            .contains("aaaaaaaa-0000-4000-8000-000000000001"),
        "the summary should include the request ID: {summary}"
    );
    // The error line needs a valid `timestamp`, or Lambda would treat it as INFO ("Log-level
    // filtering" in its developer guide).
    let refused = lines
        .iter()
        .find(|line| line["level"] == "ERROR")
        .unwrap_or_else(|| panic!("{lines:#?}"));
    assert!(
        refused["timestamp"]
            .as_str()
            .unwrap()
            .parse::<jiff::Timestamp>()
            .is_ok(),
        "{refused}"
    );
}
