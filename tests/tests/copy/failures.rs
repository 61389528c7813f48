//! Failed and stuck copies, and a source region that is unreachable or wrong.

use std::time::Duration;

use scenarios::tags;

use super::*;

const KEY_FAILURE: &str = "Given key ID is not accessible";

#[tokio::test]
async fn late_failure_is_reported_with_reason_until_manual_retry() {
    let account = LocalAws::account();
    seed_source(&account).await;
    account.set_key_usable(false).await;
    let copy = start_copy(&account).await;
    run_at(&account, &copy, FIRST_RUN).await.unwrap();

    let error = expect_incomplete(run_at(&account, &copy, SECOND_RUN).await);
    assert!(error.summary().contains(KEY_FAILURE), "{error}");
    assert_eq!(standby_snapshots(&account).await.len(), 3);

    account.set_key_usable(true).await;
    let retried = copy.invoke(json!({})).await.unwrap();
    assert_eq!(actions(&retried), ["started"; 3]);
    let later = run_at(&account, &copy, THREE_HOURS_LATER).await.unwrap();
    assert_eq!(later["copies"], json!([]));
}

/// Another tool reported success although most copies failed
/// (aws-step-functions-ebs-snapshot-mgmt#2).
#[tokio::test]
async fn one_failed_member_fails_the_run_and_is_retried_alone() {
    let account = LocalAws::account();
    seed_source(&account).await;
    let copy = start_copy(&account).await;
    run_at(&account, &copy, FIRST_RUN).await.unwrap();
    let failed = standby_snapshots(&account).await.remove(0);
    account
        .change_snapshots(&failed.id)
        .state("error")
        .state_message(KEY_FAILURE)
        .await;
    account.clear_calls().await;

    expect_incomplete(run_at(&account, &copy, SECOND_RUN).await);
    // The run that retries may still report the failure.
    let _ = run_at(&account, &copy, "2026-11-23T03:30:00Z").await;

    let calls = account.calls("CopySnapshot").await;
    assert_eq!(calls.len(), 1);
    assert_eq!(calls[0].param("SourceSnapshotId"), original_of(&failed));
    run_at(&account, &copy, THREE_HOURS_LATER).await.unwrap();
}

#[tokio::test]
async fn failed_member_is_retried_as_promised_after_its_interval() {
    let account = LocalAws::account();
    seed_source(&account).await;
    let copy = start_copy_with(&account, &[("COPY_INTERVAL", "1h")]).await;
    run_at(&account, &copy, FIRST_RUN).await.unwrap();
    let failed = standby_snapshots(&account).await.remove(0);
    account.change_snapshots(&failed.id).state("error").await;
    account.clear_calls().await;

    let error = expect_incomplete(run_at(&account, &copy, SECOND_RUN).await);
    assert!(error.summary().contains("retried hourly"), "{error}");
    // The run that retries may still report the failure.
    let _ = run_at(&account, &copy, "2026-11-23T03:15:00Z").await;

    assert_eq!(account.calls("CopySnapshot").await.len(), 1);
    run_at(&account, &copy, THREE_HOURS_LATER).await.unwrap();
}

#[tokio::test]
async fn verify_ignores_failed_copy() {
    let account = LocalAws::account();
    seed_source(&account).await;
    account.set_key_usable(false).await;
    let copy = start_copy(&account).await;
    run_at(&account, &copy, FIRST_RUN).await.unwrap();
    let failed = standby_snapshots(&account).await.remove(0);
    let verify = standby_function("verify", &account).start().await;
    account.clear_calls().await;

    let event = events::copy_notification(&failed.id, original_of(&failed).unwrap(), "failed");
    let response = verify.invoke(events::sqs_batch(&[event])).await.unwrap();

    assert_eq!(response["batchItemFailures"], json!([]));
    assert!(account.writes().await.is_empty());
    assert!(account.events().await.is_empty());
}

/// An original can be pruned while its copy waits to start (aws-ops-automator#2).
#[tokio::test]
async fn original_deleted_after_listing_is_reported() {
    let account = LocalAws::account();
    seed_source(&account).await;
    let delay = Duration::from_secs(5);
    account.on_next("CopySnapshot").delay_request(delay).await;
    let copy = start_copy(&account).await;
    let delete_original = async {
        let calls = account.wait_for_calls("CopySnapshot", 1).await;
        let original = calls[0].param("SourceSnapshotId").unwrap();
        let call = account.ec2().delete_snapshot().snapshot_id(original);
        call.send().await.unwrap();
    };
    let (run, ()) = tokio::join!(run_at(&account, &copy, FIRST_RUN), delete_original);
    run.unwrap();

    let error = expect_incomplete(run_at(&account, &copy, SECOND_RUN).await);

    let reason = "Source snapshot is not found";
    assert!(error.summary().contains(reason), "{error}");
}

#[tokio::test]
async fn pending_copy_is_not_repeated_and_is_reported_when_stuck() {
    let account = LocalAws::account();
    seed_source(&account).await;
    account.keep_snapshots_pending().await;
    let copy = start_copy(&account).await;
    for time in [FIRST_RUN, SECOND_RUN, "2026-11-23T08:00:00Z"] {
        run_at(&account, &copy, time).await.unwrap();
    }

    expect_incomplete(run_at(&account, &copy, "2026-11-23T08:30:00Z").await);

    assert_eq!(account.calls("CopySnapshot").await.len(), 3);
}

#[tokio::test]
async fn untrusted_copy_is_reported_and_neither_repeated_nor_deleted() {
    let account = LocalAws::account();
    seed_source(&account).await;
    let copy = start_copy(&account).await;
    run_at(&account, &copy, FIRST_RUN).await.unwrap();
    let changed = standby_snapshots(&account).await.remove(0).id;
    let forged = tags::from_pairs([("etcd-backup/tags/1", "Name=forged")]);
    account.change_snapshots(&changed).tags(&forged).await;
    account.clear_calls().await;

    let error = expect_incomplete(run_at(&account, &copy, SECOND_RUN).await);

    assert!(error.error_message.contains(&changed), "{error}");
    assert!(account.writes().await.is_empty());
}

#[tokio::test]
async fn failing_or_hanging_source_still_publishes_copy_age() {
    let timeout = Duration::from_mins(15);
    for hangs in [false, true] {
        let account = LocalAws::account();
        let (_, originals) = seed_source(&account).await;
        let copy = start_copy_with(&account, &[NO_VERIFY]).await;
        run_at(&account, &copy, FIRST_RUN).await.unwrap();
        let outage = account.fail_next("*").in_region(REGION).always();
        if hangs {
            outage.delay_request(timeout).await;
        } else {
            outage.with_error("Unavailable", 503).await;
        }
        account.freeze_clock(THREE_HOURS_LATER).await;

        let event = events::scheduled(THREE_HOURS_LATER);
        let error = expect_incomplete(copy.invoke_with_timeout(timeout, event).await);

        assert!(error.summary().contains(REGION), "{error}");
        assert!(copy.run_time() < timeout / 2, "{:?}", copy.run_time());
        assert_copy_age_is_three_hours(&copy);
        assert_copied_once(&account, originals.values()).await;
    }
}

#[tokio::test]
async fn source_region_without_clusters_is_reported() {
    let account = LocalAws::account();
    seed_source(&account).await;
    let copy = start_copy_with(&account, &[("COPY_FROM_REGION", "us-west-2")]).await;

    let error = expect_incomplete(run_at(&account, &copy, FIRST_RUN).await);

    assert!(error.summary().contains("us-west-2"), "{error}");
    assert!(standby_snapshots(&account).await.is_empty());
}

#[tokio::test]
async fn cluster_in_neither_region_is_reported_after_copying_the_others() {
    let account = LocalAws::account();
    let (_, originals) = seed_source(&account).await;
    let clusters = format!("{CLUSTER},typo.example.com");
    let copy = start_copy_with(&account, &[("CLUSTERS", clusters.as_str())]).await;

    let error = expect_incomplete(run_at(&account, &copy, FIRST_RUN).await);

    assert!(error.summary().contains("typo.example.com"), "{error}");
    assert_copied_once(&account, originals.values()).await;
}

/// A denied `DescribeKey` gives `AuthFailure` (capture `copy_data`, `authority-deny-describe`).
#[tokio::test]
async fn refused_copy_names_the_parameter_that_helps() {
    let account = LocalAws::account();
    seed_source(&account).await;
    let copy = start_copy(&account).await;
    for (code, parameter) in [
        ("SnapshotLimitExceeded", "`CopyRetention`"),
        ("AuthFailure", "`KmsKeyArns`"),
    ] {
        account
            .fail_next("CopySnapshot")
            .with_error(code, 400)
            .times(3)
            .await;
        let error = expect_incomplete(run_at(&account, &copy, FIRST_RUN).await);
        assert!(error.summary().contains(parameter), "{error}");
    }
}
