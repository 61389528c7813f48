//! Tests the `VERIFY` variable, which selects the snapshots that are verified automatically.

use scenarios::LocalAws;

use super::*;

async fn start_with_frequency(account: &LocalAccount, frequency: &str) -> RunningFunction {
    TestFunction::named("verify")
        .account(account)
        .env("VERIFY", frequency)
        .start()
        .await
}

#[tokio::test]
async fn daily_verifies_only_last_point_of_day() {
    let account = LocalAws::account();
    let [last, next] =
        create_points(&account, ["2026-11-22T23:00:00Z", "2026-11-23T00:00:00Z"]).await;
    let verify = start_with_frequency(&account, "daily").await;

    assert_eq!(
        notify(&verify, &[completion_event(&last), completion_event(&next)]).await,
        [""; 0]
    );

    assert!(verdict(&account, &last).await.unwrap().starts_with("ok"));
    assert_eq!(verification_tag(&account, &next).await, None);
    let manual = verify.invoke(json!({"snapshot": next})).await.unwrap();
    assert_eq!(manual["members"][0]["verdict"], "ok");
}

#[tokio::test]
async fn off_verifies_nothing_but_reports_failed_snapshots() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &healthy_disk()).await;
    let verify = start_with_frequency(&account, "off").await;
    account.clear_calls().await;
    let response = verify
        .invoke(events::scheduled("2026-11-23T04:30:00Z"))
        .await
        .unwrap();
    assert_eq!(response["outcome"], "nothing-to-do");
    assert_eq!(
        notify(&verify, &[completion_event(&snapshot)]).await,
        [""; 0]
    );
    assert!(
        account.all_calls().await.is_empty(),
        "the function should make no AWS calls"
    );

    account.change_snapshots(&snapshot).state("error").await;
    notify(&verify, &[failure_event(&snapshot)]).await;
    assert_eq!(
        published_event_types(&account).await,
        ["Etcd Backup Failed"]
    );
}
