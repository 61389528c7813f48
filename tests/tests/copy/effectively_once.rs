//! Each member ends with exactly one copy, although `CopySnapshot` has no client token.

use std::time::Duration;

use scenarios::clock;

use super::*;

const SETTINGS: [(&str, &str); 2] = [KEEP_ONE, NO_VERIFY];

/// Returns the number of calls in an undisturbed run that copies and prunes.
async fn count_calls() -> u32 {
    let account = LocalAws::account();
    seed_copies_and_due_point(&account).await;
    let copy = start_copy_with(&account, &SETTINGS).await;
    account.clear_calls().await;
    run_at(&account, &copy, FIRST_RUN).await.unwrap();
    assert_eq!(account.writes().await.len(), 6);
    u32::try_from(account.all_calls().await.len()).unwrap()
}

async fn assert_later_runs_converge(account: &LocalAccount, originals: &BTreeMap<String, String>) {
    account.clear_faults().await;
    let copy = start_copy_with(account, &SETTINGS).await;
    for time in [SECOND_RUN, THREE_HOURS_LATER] {
        run_at(account, &copy, time).await.unwrap();
    }
    assert_copied_once(account, originals.values()).await;
}

#[tokio::test]
async fn slow_crash_at_any_call_leaves_one_copy_per_member() {
    let delay = Duration::from_secs(5);
    for call in 0..count_calls().await {
        let account = LocalAws::account();
        let originals = seed_copies_and_due_point(&account).await;
        let copy = start_copy_with(&account, &SETTINGS).await;
        account.clear_calls().await;
        account.on_next("*").after(call).delay_response(delay).await;

        let calls = usize::try_from(call).unwrap() + 1;
        tokio::select! {
            run = run_at(&account, &copy, FIRST_RUN) => panic!("call {call}: {run:?}"),
            () = account.wait_for_calls_started(calls) => copy.kill(&account).await,
        }
        clock::sleep(delay * 2).await;

        assert_later_runs_converge(&account, &originals).await;
        assert_eq!(account.calls("CopySnapshot").await.len(), 3, "call {call}");
    }
}

#[tokio::test]
async fn lost_response_to_any_call_leaves_one_copy_per_member() {
    for call in 0..count_calls().await {
        let account = LocalAws::account();
        let originals = seed_copies_and_due_point(&account).await;
        let copy = start_copy_with(&account, &SETTINGS).await;
        account.clear_calls().await;
        account.fail_next("*").after(call).drop_response().await;

        let run = run_at(&account, &copy, FIRST_RUN).await;

        let copies = account.calls("CopySnapshot").await;
        if copies.iter().any(|call| call.status.is_none()) {
            expect_incomplete(run);
        }
        assert_later_runs_converge(&account, &originals).await;
        assert_eq!(account.calls("CopySnapshot").await.len(), 3, "call {call}");
    }
}

#[tokio::test]
async fn server_error_is_not_retried_before_next_listing() {
    let account = LocalAws::account();
    let (_, originals) = seed_source(&account).await;
    account.fail_next("CopySnapshot").execute_then_fail().await;
    account.fail_next("CopySnapshot").drop_request().await;
    let copy = start_copy(&account).await;

    let error = expect_incomplete(run_at(&account, &copy, FIRST_RUN).await);

    assert_eq!(actions(&error.result()), ["failed", "failed", "started"]);
    assert_eq!(account.calls("CopySnapshot").await.len(), 3);
    assert_later_runs_converge(&account, &originals).await;
    assert_eq!(account.calls("CopySnapshot").await.len(), 4);
}

#[tokio::test]
async fn surplus_copies_of_concurrent_runs_are_pruned() {
    let account = LocalAws::account();
    let (_, originals) = seed_source(&account).await;
    let (first, second) = (start_copy(&account).await, start_copy(&account).await);
    // Both runs finish listing before either one's first copy exists.
    account
        .on_next("CopySnapshot")
        .times(2)
        .delay_request(Duration::from_secs(5))
        .await;

    let runs = tokio::join!(
        run_at(&account, &first, FIRST_RUN),
        run_at(&account, &second, FIRST_RUN)
    );

    assert!(runs.0.is_ok() && runs.1.is_ok(), "{runs:?}");
    assert_eq!(standby_snapshots(&account).await.len(), 6);
    assert_later_runs_converge(&account, &originals).await;
}
