//! Invalid settings and events get an error that names the field, and delete nothing.

use super::*;

async fn assert_setting_is_refused(account: &LocalAccount, variable: &str, value: &str) {
    let copy = start_copy_with(account, &[KEEP_ONE, NO_VERIFY, (variable, value)]).await;

    let error = run_at(account, &copy, FIRST_RUN).await.unwrap_err();

    assert_eq!(error.error_type, "InvalidConfiguration", "{error}");
    assert!(error.summary().contains(variable), "{error}");
    let deletions = account.calls("DeleteSnapshot").await;
    assert!(deletions.is_empty(), "{variable}={value}");
}

#[tokio::test]
async fn invalid_setting_is_named_and_deletes_nothing() {
    let account = LocalAws::account();
    seed_copies_and_due_point(&account).await;
    for (variable, value) in [
        ("COPY_FROM_REGION", ""),
        ("COPY_FROM_REGION", STANDBY_REGION),
        ("COPY_FROM_REGION", "Europe (Frankfurt)"),
        ("COPY_INTERVAL", "5h"),
        ("COPY_INTERVAL", "30m"),
        ("COPY_KMS_KEY", "not a key"),
        ("SNAPSHOT_LOCKS", "sometimes"),
        ("SNAPSHOT_RATE", "fast"),
        ("SNAPSHOT_TAGS", "aws:team=storage"),
        ("VERIFY", "sometimes"),
    ] {
        assert_setting_is_refused(&account, variable, value).await;
    }
}

#[tokio::test]
async fn invalid_pruning_setting_still_copies() {
    for (variable, value) in [
        ("COPY_RETENTION", "keep-last=1,keep-last=2"),
        ("PRUNE", "no"),
        ("MAX_PRUNE", "0"),
    ] {
        let account = LocalAws::account();
        seed_copies_and_due_point(&account).await;

        assert_setting_is_refused(&account, variable, value).await;

        assert_eq!(standby_snapshots(&account).await.len(), 9, "{variable}");
    }
}

#[tokio::test]
async fn invalid_event_is_rejected_without_calls() {
    let account = LocalAws::account();
    let copy = start_copy_with(&account, &[("CLUSTERS", CLUSTER)]).await;
    for (event, field) in [
        (json!({"region": REGION}), "region"),
        (json!({"dry_run": "yes"}), "dry_run"),
        (json!({"cluster": "*"}), "cluster"),
        (json!({"cluster": "other.example.com"}), "cluster"),
        (json!({"etcd_cluster": "k8s.io/etcd/main"}), "etcd_cluster"),
    ] {
        let error = copy.invoke(event).await.unwrap_err();
        assert_eq!(error.error_type, "InvalidRequest", "{error}");
        assert!(error.summary().contains(field), "{error}");
    }
    assert!(account.all_calls().await.is_empty());
}
