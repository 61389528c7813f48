//! Crashes a restore before its first call and after each mutating call. The restore is then either
//! retried with the same event and undone, or undone immediately. The invariants must hold
//! throughout, and are checked using only the account state and the call log.

use std::iter;
use std::sync::Arc;

use scenarios::resources::RecordedCall;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::policies::{CUSTOM_TAG, tagged_cluster};
use super::*;

/// The call at which a run crashes, and whether the event is retried afterwards.
#[derive(Clone, Copy, Debug)]
pub(super) struct CrashCase {
    /// The number of calls that EC2 executes. The next request is dropped, and the run is killed.
    calls: usize,
    /// Whether the same event is sent again before the undo.
    pub(super) retry: bool,
}

/// An account with a planned restore. The call log is cleared after planning.
pub(super) struct RestoreCrashFixture {
    pub(super) account: LocalAccount,
    pub(super) before: Vec<SimulatedVolume>,
    pub(super) apply: Value,
}

/// Starts the `restore` function with `COPY_LABELS` off, so that it writes custom tags in a
/// separate call after `CreateVolume`.
pub(super) async fn start_restore(account: &LocalAccount) -> RunningFunction {
    TestFunction::named("restore")
        .account(account)
        .env("COPY_LABELS", "off")
        .start()
        .await
}

impl RestoreCrashFixture {
    pub(super) async fn new(account: LocalAccount, fields: Value) -> Self {
        let before = account.volumes().await;
        let event = with_fields(
            &main_event(fields),
            json!({"recovery_point": POINT, "replace": true}),
        );
        let apply = plan_restore(&start_restore(&account).await, event).await;
        account.clear_calls().await;
        Self {
            account,
            before,
            apply,
        }
    }

    /// Plans a rollback of three live members.
    async fn three_members() -> Self {
        let account = LocalAws::account();
        three_member_cluster(&account).await;
        Self::new(account, json!({})).await
    }

    /// Plans a rollback whose members must start in two stages: `c` and `a`, then `b`.
    pub(super) async fn two_stages() -> Self {
        let account = LocalAws::account();
        two_stage_cluster(&account).await;
        Self::new(account, json!({})).await
    }

    /// Plans a rollback of members `b` and `c`, with `a` joining on a blank volume.
    async fn with_empty_member() -> Self {
        let account = LocalAws::account();
        three_member_cluster(&account).await;
        Self::new(account, json!({"members": ["b", "c"], "others": "empty"})).await
    }

    /// Plans the restore of a single member whose volume is lost, so only the new volume records
    /// the restore.
    async fn with_lost_volume() -> Self {
        let account = LocalAws::account();
        tagged_cluster(&account)
            .await
            .destroy_volume("main", "a")
            .await;
        Self::new(account, json!({})).await
    }

    /// Sends `event` and kills the run after the given number of calls.
    pub(super) async fn invoke_and_crash(&self, event: &Value, crash: CrashCase) {
        let earlier = self.account.all_calls().await.len();
        let executed = u32::try_from(crash.calls).unwrap();
        self.account
            .fail_next("*")
            .after(executed)
            .drop_request()
            .always()
            .await;
        let crashing = start_restore(&self.account).await;
        tokio::select! {
            _ = crashing.invoke(event.clone()) => {}
            () = self.account.wait_for_calls_finished(earlier + crash.calls + 1) => crashing.kill(&self.account).await,
        }
        self.account.clear_faults().await;
    }

    /// Runs `event` to completion and returns its AWS calls.
    pub(super) async fn record_calls(&self, event: &Value) -> Vec<RecordedCall> {
        self.account.clear_calls().await;
        start_restore(&self.account)
            .await
            .invoke(event.clone())
            .await
            .unwrap();
        self.account.all_calls().await
    }

    /// Returns the volumes that the restore created, keyed by member.
    pub(super) async fn created_volumes(&self) -> Value {
        let mut created = serde_json::Map::new();
        for call in self.account.calls("CreateVolume").await {
            let member = call.tags()["etcd-backup/lineage"]
                .split_once('/')
                .unwrap()
                .1
                .to_owned();
            if let Some(volume) = call.created_volume {
                let same = created
                    .insert(member.clone(), json!(volume))
                    .is_none_or(|before| before == json!(volume));
                assert!(same, "member {member} should get only one volume");
            }
        }
        Value::Object(created)
    }

    /// Undoes the restore if it created a volume, and checks the invariants over the whole call
    /// log.
    pub(super) async fn undo(&self, restore: &RunningFunction) {
        let created = self.created_volumes().await;
        if created != json!({}) {
            let undone = restore
                .invoke(undo_event(&self.account, created).await)
                .await
                .unwrap();
            assert_eq!(undone["outcome"], "undone");
        }
        self.assert_invariants().await;
    }

    async fn assert_invariants(&self) {
        assert_volumes_unchanged(&self.account, &self.before).await;
        assert_safe_after_each_call(&self.account, &self.before).await;
        for call in self.account.all_calls().await {
            assert!(
                !call.action.starts_with("Delete") || call.action == "DeleteTags",
                "{}",
                call.action
            );
            assert!(
                call.action != "CreateVolume" || call.param("SnapshotId").is_some(),
                "a restore should not create a blank volume"
            );
        }
    }
}

async fn check_apply_crash(crash: CrashCase) {
    let fixture = RestoreCrashFixture::three_members().await;
    fixture.invoke_and_crash(&fixture.apply, crash).await;
    let restore = start_restore(&fixture.account).await;
    if crash.retry {
        let result = finish_restore(&restore, &fixture.apply).await;
        assert_eq!(
            fixture.account.volumes().await.len(),
            6,
            "each member should get one new volume"
        );
        assert_eq!(result["undo"]["volumes"], fixture.created_volumes().await);
        for (volume, old) in member_values(&result, "new_volume")
            .into_iter()
            .zip(&fixture.before)
        {
            let new = fixture.account.volume(volume).await.unwrap();
            assert_eq!(
                new.tags.keys().collect::<Vec<_>>(),
                old.tags.keys().collect::<Vec<_>>()
            );
        }
    }
    fixture.undo(&restore).await;
}

async fn check_crash_with_lost_volume(crash: CrashCase) {
    let fixture = RestoreCrashFixture::with_lost_volume().await;
    fixture.invoke_and_crash(&fixture.apply, crash).await;
    let restore = start_restore(&fixture.account).await;
    let result = finish_restore(&restore, &fixture.apply).await;
    assert_eq!(
        fixture.account.volumes().await.len(),
        fixture.before.len() + 1,
        "the restore should create one volume"
    );
    assert!(
        new_volume(&fixture.account, &result)
            .await
            .tags
            .contains_key(CUSTOM_TAG)
    );
    fixture.undo(&restore).await;
}

async fn check_crash_with_empty_member(crash: CrashCase) {
    let fixture = RestoreCrashFixture::with_empty_member().await;
    fixture.invoke_and_crash(&fixture.apply, crash).await;
    let restore = start_restore(&fixture.account).await;
    if crash.retry {
        finish_restore(&restore, &fixture.apply).await;
        assert!(
            claimants(&fixture.account, "a").await.is_empty(),
            "member a should have no volume, so that it rejoins empty"
        );
    }
    fixture.undo(&restore).await;
}

async fn check_undo_crash(crash: CrashCase) {
    let fixture = RestoreCrashFixture::three_members().await;
    let restore = start_restore(&fixture.account).await;
    let undo = finish_restore(&restore, &fixture.apply).await["undo"].clone();
    fixture.invoke_and_crash(&undo, crash).await;
    match restore.invoke(undo).await {
        Ok(undone) => assert_eq!(undone["outcome"], "undone"),
        Err(error) => assert_eq!(error.error_type, "NothingToUndo", "{error}"),
    }
    fixture.assert_invariants().await;
}

/// Runs a check for every crash point, several at a time. Takes the calls of a complete run and
/// their minimum expected number. Reads change nothing, so crashes are injected only at the start
/// and after writes.
pub(super) async fn for_each_crash_point<F: Future<Output = ()> + Send + 'static>(
    all_calls: &[RecordedCall],
    min_calls: usize,
    retry: &[bool],
    check: fn(CrashCase) -> F,
) {
    let changes: Vec<usize> = (1..=all_calls.len())
        .filter(|n| !all_calls[n - 1].is_read_only())
        .collect();
    assert!(
        all_calls.len() >= min_calls && !changes.is_empty(),
        "a complete run should make changes and reach the minimum call count, got {} calls",
        all_calls.len()
    );
    let semaphore = Arc::new(Semaphore::new(4));
    let mut cases = JoinSet::new();
    for calls in iter::once(0).chain(changes) {
        for &retry in retry {
            let semaphore = Arc::clone(&semaphore);
            cases.spawn(async move {
                let _permit = semaphore.acquire().await.unwrap();
                let crash = CrashCase { calls, retry };
                // The inner task's panic message has the details.
                assert!(tokio::spawn(check(crash)).await.is_ok(), "{crash:?}");
            });
        }
    }
    cases.join_all().await;
}

#[tokio::test]
async fn slow_apply_crash_at_any_call_is_recoverable() {
    let fixture = RestoreCrashFixture::three_members().await;
    for_each_crash_point(
        &fixture.record_calls(&fixture.apply).await,
        25,
        &[true, false],
        check_apply_crash,
    )
    .await;
}

#[tokio::test]
async fn slow_crash_at_any_call_with_empty_member_is_recoverable() {
    let fixture = RestoreCrashFixture::with_empty_member().await;
    for_each_crash_point(
        &fixture.record_calls(&fixture.apply).await,
        20,
        &[true, false],
        check_crash_with_empty_member,
    )
    .await;
}

#[tokio::test]
async fn slow_undo_resumes_after_crash_at_any_call() {
    let fixture = RestoreCrashFixture::three_members().await;
    let result = finish_restore(&start_restore(&fixture.account).await, &fixture.apply).await;
    for_each_crash_point(
        &fixture.record_calls(&result["undo"]).await,
        20,
        &[true],
        check_undo_crash,
    )
    .await;
}

#[tokio::test]
async fn slow_lost_volume_restore_resumes_after_crash_at_any_call() {
    let fixture = RestoreCrashFixture::with_lost_volume().await;
    let calls = fixture.record_calls(&fixture.apply).await;
    let has_label = |call: &&RecordedCall| call.tags().contains_key(CUSTOM_TAG);
    assert_eq!(
        calls.iter().find(has_label).unwrap().action,
        "CreateTags",
        "a separate CreateTags call should write the custom tags"
    );
    for_each_crash_point(&calls, 14, &[true], check_crash_with_lost_volume).await;
}
