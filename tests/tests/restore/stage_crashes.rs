//! Crashes a two-stage restore at each call of either stage. See [`super::crashes`].

use super::crashes::{CrashCase, RestoreCrashFixture, for_each_crash_point, start_restore};
use super::*;

/// Returns the second stage's event. It allows unattached volumes, because this fixture runs no
/// control-plane nodes.
fn second_stage_event(first: &Value) -> Value {
    with_fields(&first["then"], json!({"allow_unattached": true}))
}

/// Crashes the first stage, then either retries it and runs the second stage, or undoes it
/// immediately.
async fn check_first_stage_crash(crash: CrashCase) {
    let fixture = RestoreCrashFixture::two_stages().await;
    fixture.invoke_and_crash(&fixture.apply, crash).await;
    let restore = start_restore(&fixture.account).await;
    if crash.retry {
        let first = finish_restore(&restore, &fixture.apply).await;
        assert!(
            claimants(&fixture.account, "b").await.is_empty(),
            "member b should have no volume until the second stage"
        );
        let second = finish_restore(&restore, &second_stage_event(&first)).await;
        assert_eq!(second["undo"]["volumes"], fixture.created_volumes().await);
    }
    fixture.undo(&restore).await;
}

/// Crashes the second stage, then either retries it or undoes it immediately.
async fn check_second_stage_crash(crash: CrashCase) {
    let fixture = RestoreCrashFixture::two_stages().await;
    let restore = start_restore(&fixture.account).await;
    let first = finish_restore(&restore, &fixture.apply).await;
    fixture
        .invoke_and_crash(&second_stage_event(&first), crash)
        .await;
    if crash.retry {
        finish_restore(&restore, &second_stage_event(&first)).await;
    }
    fixture.undo(&restore).await;
}

#[tokio::test]
async fn slow_first_stage_crash_at_any_call_is_recoverable() {
    let fixture = RestoreCrashFixture::two_stages().await;
    for_each_crash_point(
        &fixture.record_calls(&fixture.apply).await,
        20,
        &[true, false],
        check_first_stage_crash,
    )
    .await;
}

#[tokio::test]
async fn slow_second_stage_crash_at_any_call_is_recoverable() {
    let fixture = RestoreCrashFixture::two_stages().await;
    let first = finish_restore(&start_restore(&fixture.account).await, &fixture.apply).await;
    for_each_crash_point(
        &fixture.record_calls(&second_stage_event(&first)).await,
        8,
        &[true, false],
        check_second_stage_crash,
    )
    .await;
}
