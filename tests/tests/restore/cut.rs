//! A run can die at any moment: after each call that changes something, and before the first one.
//! Then the same event is sent again and undone, or the restore is undone at once. The promises
//! must hold at every moment. Only the account's state and call log are used to check them.

use std::iter;
use std::sync::Arc;

use scenarios::observed::Call;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::policies::{LABEL, labelled};
use super::*;

/// The call at which a run dies, and the events that follow.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cut {
    /// EC2 carries out this many calls. The next one is lost, and then the run is killed.
    calls: usize,
    /// The same event is sent again before the undo.
    pub(super) repeat: bool,
}

/// A planned restore. The call log begins with it.
pub(super) struct Scene {
    pub(super) account: Account,
    before: Vec<Volume>,
    pub(super) apply: Value,
}

/// With `COPY_LABELS` off, the function does not write the labels in the create call, but in a
/// separate one.
pub(super) async fn restore(account: &Account) -> RunningFunction {
    Function::named("restore")
        .account(account)
        .env("COPY_LABELS", "off")
        .start()
        .await
}

impl Scene {
    async fn of(account: Account, fields: Value) -> Self {
        let before = account.volumes().await;
        let event = with(
            &main(fields),
            json!({"recovery_point": POINT, "replace": true}),
        );
        let apply = planned(&restore(&account).await, event).await;
        account.forget_calls().await;
        Self {
            account,
            before,
            apply,
        }
    }

    /// Three live members that are to be rolled back.
    async fn set() -> Self {
        let account = LocalAws::account();
        three(&account).await;
        Self::of(account, json!({})).await
    }

    /// The same, but the members must start in stages: c and a, then b.
    pub(super) async fn in_stages() -> Self {
        let account = LocalAws::account();
        three_in_stages(&account).await;
        Self::of(account, json!({})).await
    }

    /// The same, but only b and c are rolled back, and a joins empty.
    async fn with_one_that_joins_empty() -> Self {
        let account = LocalAws::account();
        three(&account).await;
        Self::of(account, json!({"members": ["b", "c"], "others": "empty"})).await
    }

    /// The only member's volume was lost. Only the new volume shows the restore.
    async fn of_a_lost_volume() -> Self {
        let account = LocalAws::account();
        labelled(&account).await.lose("main", "a").await;
        Self::of(account, json!({})).await
    }

    /// Sends the event, and kills the run at the cut.
    pub(super) async fn die(&self, event: &Value, cut: Cut) {
        let earlier = self.account.all_calls().await.len();
        let carried_out = u32::try_from(cut.calls).unwrap();
        self.account
            .fail_next("*")
            .after(carried_out)
            .losing_the_request()
            .always()
            .await;
        let dying = restore(&self.account).await;
        tokio::select! {
            _ = dying.invoke(event.clone()) => {}
            () = self.account.until_ended(earlier + cut.calls + 1) => dying.kill(&self.account).await,
        }
        self.account.clear_faults().await;
    }

    /// The calls of a complete run.
    pub(super) async fn calls_of(&self, event: &Value) -> Vec<Call> {
        self.account.forget_calls().await;
        restore(&self.account)
            .await
            .invoke(event.clone())
            .await
            .unwrap();
        self.account.all_calls().await
    }

    /// The volumes that the restore has made, by member.
    pub(super) async fn made(&self) -> Value {
        let mut made = serde_json::Map::new();
        for call in self.account.calls("CreateVolume").await {
            let member = call.tags()["etcd-backup/lineage"]
                .split_once('/')
                .unwrap()
                .1
                .to_owned();
            if let Some(volume) = call.made {
                let same = made
                    .insert(member.clone(), json!(volume))
                    .is_none_or(|before| before == json!(volume));
                assert!(same, "member {member} has two volumes");
            }
        }
        Value::Object(made)
    }

    /// Undoes the restore, if it has made a volume, and checks the whole history.
    pub(super) async fn undo(&self, restore: &RunningFunction) {
        let made = self.made().await;
        if made != json!({}) {
            let undone = restore
                .invoke(undo_of(&self.account, made).await)
                .await
                .unwrap();
            assert_eq!(undone["outcome"], "undone");
        }
        self.check().await;
    }

    async fn check(&self) {
        check_as_before(&self.account, &self.before).await;
        check_every_moment(&self.account, &self.before).await;
        for call in self.account.all_calls().await {
            assert!(
                !call.action.starts_with("Delete") || call.action == "DeleteTags",
                "{}",
                call.action
            );
            assert!(
                call.action != "CreateVolume" || call.param("SnapshotId").is_some(),
                "a blank volume"
            );
        }
    }
}

async fn survive(cut: Cut) {
    let scene = Scene::set().await;
    scene.die(&scene.apply, cut).await;
    let restore = restore(&scene.account).await;
    if cut.repeat {
        let result = finishes(&restore, &scene.apply).await;
        assert_eq!(
            scene.account.volumes().await.len(),
            6,
            "one new volume a member"
        );
        assert_eq!(result["undo"]["volumes"], scene.made().await);
        for (volume, old) in each(&result, "new_volume").into_iter().zip(&scene.before) {
            let new = scene.account.volume(volume).await.unwrap();
            assert_eq!(
                new.tags.keys().collect::<Vec<_>>(),
                old.tags.keys().collect::<Vec<_>>()
            );
        }
    }
    scene.undo(&restore).await;
}

async fn survive_without_old(cut: Cut) {
    let scene = Scene::of_a_lost_volume().await;
    scene.die(&scene.apply, cut).await;
    let restore = restore(&scene.account).await;
    let result = finishes(&restore, &scene.apply).await;
    assert_eq!(
        scene.account.volumes().await.len(),
        scene.before.len() + 1,
        "one new volume"
    );
    assert!(
        new_volume(&scene.account, &result)
            .await
            .tags
            .contains_key(LABEL)
    );
    scene.undo(&restore).await;
}

async fn survive_with_one_that_joins_empty(cut: Cut) {
    let scene = Scene::with_one_that_joins_empty().await;
    scene.die(&scene.apply, cut).await;
    let restore = restore(&scene.account).await;
    if cut.repeat {
        finishes(&restore, &scene.apply).await;
        assert!(
            claimants(&scene.account, "a").await.is_empty(),
            "a joins empty"
        );
    }
    scene.undo(&restore).await;
}

async fn survive_in_undo(cut: Cut) {
    let scene = Scene::set().await;
    let restore = restore(&scene.account).await;
    let undo = finishes(&restore, &scene.apply).await["undo"].clone();
    scene.die(&undo, cut).await;
    match restore.invoke(undo).await {
        Ok(undone) => assert_eq!(undone["outcome"], "undone"),
        Err(error) => assert_eq!(error.error_type, "NothingToUndo", "{error}"),
    }
    scene.check().await;
}

/// Tries every cut of a run, several at a time. `whole` has the calls of a complete run, which are
/// at least `at_least`. A read changes nothing, so we only cut after calls that write.
pub(super) async fn each_cut<F: Future<Output = ()> + Send + 'static>(
    whole: &[Call],
    at_least: usize,
    repeat: &[bool],
    survive: fn(Cut) -> F,
) {
    let changes: Vec<usize> = (1..=whole.len())
        .filter(|n| !whole[n - 1].is_question())
        .collect();
    assert!(
        whole.len() >= at_least && !changes.is_empty(),
        "{} calls: is that a whole run?",
        whole.len()
    );
    let at_once = Arc::new(Semaphore::new(4));
    let mut cases = JoinSet::new();
    for calls in iter::once(0).chain(changes) {
        for &repeat in repeat {
            let at_once = Arc::clone(&at_once);
            cases.spawn(async move {
                let _turn = at_once.acquire().await.unwrap();
                let cut = Cut { calls, repeat };
                // The panic of the inner task says what went wrong.
                assert!(tokio::spawn(survive(cut)).await.is_ok(), "{cut:?}");
            });
        }
    }
    cases.join_all().await;
}

#[tokio::test]
async fn whatever_call_an_apply_dies_at_it_goes_on_or_is_undone_and_nothing_is_lost() {
    let whole = Scene::set().await;
    each_cut(
        &whole.calls_of(&whole.apply).await,
        25,
        &[true, false],
        survive,
    )
    .await;
}

#[tokio::test]
async fn whatever_call_it_dies_at_while_one_is_to_join_empty_it_goes_on_or_is_undone_and_nothing_is_lost()
 {
    let whole = Scene::with_one_that_joins_empty().await;
    each_cut(
        &whole.calls_of(&whole.apply).await,
        20,
        &[true, false],
        survive_with_one_that_joins_empty,
    )
    .await;
}

#[tokio::test]
async fn whatever_call_an_undo_dies_at_it_goes_on_and_nothing_is_lost() {
    let whole = Scene::set().await;
    let result = finishes(&restore(&whole.account).await, &whole.apply).await;
    each_cut(
        &whole.calls_of(&result["undo"]).await,
        20,
        &[true],
        survive_in_undo,
    )
    .await;
}

#[tokio::test]
async fn whatever_call_a_restore_of_a_lost_volume_dies_at_it_goes_on() {
    let whole = Scene::of_a_lost_volume().await;
    let calls = whole.calls_of(&whole.apply).await;
    let has_label = |call: &&Call| call.tags().contains_key(LABEL);
    assert_eq!(
        calls.iter().find(has_label).unwrap().action,
        "CreateTags",
        "a call of its own writes the labels"
    );
    each_cut(&calls, 14, &[true], survive_without_old).await;
}
