//! A restore in two stages that dies at any call of either stage: see [`super::cut`].

use super::cut::{Cut, Scene, each_cut, restore};
use super::*;

/// The event of the second stage. No master runs in this scene, so the event allows unattached
/// volumes.
fn then(first: &Value) -> Value {
    with(&first["then"], json!({"allow_unattached": true}))
}

/// The first stage dies. Then either the same event continues it and the second stage follows, or
/// it is undone at once.
async fn survive_in_the_first_stage(cut: Cut) {
    let scene = Scene::in_stages().await;
    scene.die(&scene.apply, cut).await;
    let restore = restore(&scene.account).await;
    if cut.repeat {
        let first = finishes(&restore, &scene.apply).await;
        assert!(
            claimants(&scene.account, "b").await.is_empty(),
            "b waits for the second stage"
        );
        let second = finishes(&restore, &then(&first)).await;
        assert_eq!(second["undo"]["volumes"], scene.made().await);
    }
    scene.undo(&restore).await;
}

/// The second stage dies. Then either the same event continues it, or it is undone at once.
async fn survive_in_the_second_stage(cut: Cut) {
    let scene = Scene::in_stages().await;
    let restore = restore(&scene.account).await;
    let first = finishes(&restore, &scene.apply).await;
    scene.die(&then(&first), cut).await;
    if cut.repeat {
        finishes(&restore, &then(&first)).await;
    }
    scene.undo(&restore).await;
}

#[tokio::test]
async fn whatever_call_the_first_stage_dies_at_it_goes_on_or_is_undone_and_nothing_is_lost() {
    let whole = Scene::in_stages().await;
    each_cut(
        &whole.calls_of(&whole.apply).await,
        20,
        &[true, false],
        survive_in_the_first_stage,
    )
    .await;
}

#[tokio::test]
async fn whatever_call_the_second_stage_dies_at_it_goes_on_or_is_undone_and_nothing_is_lost() {
    let whole = Scene::in_stages().await;
    let first = finishes(&restore(&whole.account).await, &whole.apply).await;
    each_cut(
        &whole.calls_of(&then(&first)).await,
        8,
        &[true, false],
        survive_in_the_second_stage,
    )
    .await;
}
