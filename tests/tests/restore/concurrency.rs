//! Tests restores while another restore, kops or an operator changes the same members. A member
//! must never be claimed by more than one volume.

use scenarios::cli::TestShell;
use scenarios::{RawVolume, stack, wait};

use super::*;

/// Creates a single-node cluster and, unless `replace` is set, deletes its `main` volume. Returns
/// all volumes.
async fn setup_single_member(account: &LocalAccount, replace: bool) -> Vec<SimulatedVolume> {
    let mut cluster = single_member_cluster(account).await;
    if !replace {
        cluster.destroy_volume("main", "a").await;
    }
    account.volumes().await
}

/// Plans two restores in sequence and applies them concurrently. Asserts that exactly one succeeds,
/// and that its volume claims the member. Returns whether the winner was planned first, and the
/// loser's error.
async fn race_two_applies(
    account: &LocalAccount,
    replace: bool,
    before: &[SimulatedVolume],
) -> (bool, InvocationError) {
    let (first, second) = (start_restore(account).await, start_restore(account).await);
    let older = plan_restore(&first, main_event(json!({"replace": replace}))).await;
    let newer = plan_restore(&second, main_event(json!({"replace": replace}))).await;
    assert!(older["id"].as_str() < newer["id"].as_str());
    account.clear_calls().await;

    let (winner, loser, is_older) = match tokio::join!(first.invoke(older), second.invoke(newer)) {
        (Ok(winner), Err(loser)) => (winner, loser, true),
        (Err(loser), Ok(winner)) => (winner, loser, false),
        responses => panic!("{responses:#?}"),
    };

    // The loser's volume may briefly keep its `Name` tag, which only kops uses for discovery.
    let accept = &winner["acceptance"];
    assert!(
        accept["protokube"] == "ok" && accept["etcd_manager"] == "ok",
        "{winner:#}"
    );
    assert_eq!(
        claimants(account, "a").await,
        member_values(&winner, "new_volume")
    );
    assert_safe_after_each_call(account, before).await;
    (is_older, loser)
}

#[tokio::test]
async fn exactly_one_concurrent_apply_succeeds() {
    for (replace, delay) in [(false, 0), (true, 0), (false, 50), (true, 50), (true, 150)] {
        let account = LocalAws::account();
        let before = setup_single_member(&account, replace).await;
        account
            .on_next("CreateVolume")
            .delay_response(Duration::from_millis(delay))
            .times(2)
            .await;

        let (_, loser) = race_two_applies(&account, replace, &before).await;

        let expected = [
            "RestoreInterrupted",
            "RestoreInProgress",
            "MemberClaimed",
            "InvalidRequest",
        ];
        assert!(
            expected.contains(&loser.error_type.as_str()),
            "{replace} {delay}: {loser}"
        );
    }
}

#[tokio::test]
async fn earlier_plan_wins_when_applies_detect_each_other() {
    for replace in [false, true] {
        let account = LocalAws::account();
        let before = setup_single_member(&account, replace).await;
        // Delay volume creation, so that neither restore sees the other's volume at its start, but
        // each sees both volumes in its next listing.
        account.keep_volumes_creating().await;
        account
            .on_next("CreateVolume")
            .delay_request(Duration::from_millis(700))
            .times(2)
            .await;
        account.clear_calls().await;

        let ((is_older, loser), ()) =
            tokio::join!(race_two_applies(&account, replace, &before), async {
                account.wait_for_new_volumes(2).await;
                account.settle_volumes().await;
            });

        assert!(is_older, "{loser}");
        assert_eq!(loser.error_type, "RestoreInterrupted");
        assert!(loser.summary().contains("was aborted"), "{loser}");
    }
}

#[tokio::test]
async fn restore_with_late_listed_volume_loses_race() {
    let account = LocalAws::account();
    let before = setup_single_member(&account, false).await;
    let (first, second) = (start_restore(&account).await, start_restore(&account).await);
    let older = plan_restore(&first, main_event(json!({}))).await;
    let newer = plan_restore(&second, main_event(json!({}))).await;
    account
        .on_next("CreateVolume")
        .delay_visibility(Duration::from_secs(6))
        .await;
    account.clear_calls().await;

    let (loser, winner) = tokio::join!(first.invoke(older), async {
        account.wait_for_new_volumes(1).await;
        second.invoke(newer).await.unwrap()
    });

    let loser = loser.unwrap_err();
    assert_eq!(loser.error_type, "RestoreInterrupted");
    for expected in ["now has the tags of member a", "was aborted"] {
        assert!(loser.summary().contains(expected), "{loser}");
    }
    assert_eq!(
        claimants(&account, "a").await,
        member_values(&winner, "new_volume")
    );
    assert_safe_after_each_call(&account, &before).await;
}

#[tokio::test]
async fn duplicate_concurrent_apply_creates_one_volume_per_member() {
    let account = LocalAws::account();
    three_member_cluster(&account).await;
    let before = account.volumes().await;
    let (first, second) = (start_restore(&account).await, start_restore(&account).await);
    let apply = plan_restore(&first, main_event(json!({"replace": true}))).await;
    account.clear_calls().await;

    let (first_result, second_result) =
        tokio::join!(first.invoke(apply.clone()), second.invoke(apply.clone()));

    assert!(
        first_result.is_ok() || second_result.is_ok(),
        "{first_result:?} {second_result:?}"
    );
    let result = finish_restore(&first, &apply).await;
    assert_eq!(account.volumes().await.len(), 6);
    assert_safe_after_each_call(&account, &before).await;
    first.invoke(result["undo"].clone()).await.unwrap();
    assert_volumes_unchanged(&account, &before).await;
}

#[tokio::test]
async fn conflicting_volume_during_creation_aborts_restore() {
    let account = LocalAws::account();
    let cluster = three_member_cluster(&account).await;
    let before = account.volumes().await;
    let restore = start_restore(&account).await;
    let apply = plan_restore(&restore, main_event(json!({"replace": true}))).await;
    account.keep_volumes_creating().await;
    account.clear_calls().await;

    let (response, duplicate) = tokio::join!(restore.invoke(apply.clone()), async {
        account.wait_for_new_volumes(3).await;
        let duplicate = cluster.duplicate("main", "b").await;
        account.settle_volumes().await;
        duplicate
    });

    let error = response.unwrap_err();
    assert_eq!(error.error_type, "RestoreInterrupted");
    for expected in [
        format!("{duplicate} now has the tags of member b").as_str(),
        "was aborted and its new volumes were retired",
    ] {
        assert!(error.summary().contains(expected), "{error}");
    }
    assert_volumes_unchanged(&account, &before).await;
    for volume in member_values(&error.result(), "new_volume") {
        let tags = account.volume(volume).await.unwrap().tags;
        assert!(
            tags.contains_key("etcd-backup/retired-at") && !tags.contains_key("Name"),
            "{tags:?}"
        );
    }
    let message = assert_refused(&account, &restore, &apply, "InvalidRequest").await;
    assert!(
        message.contains("was retired by an undo or an aborted restore")
            && message.contains("plan again"),
        "{message}"
    );
    plan_restore(&restore, main_event(json!({"replace": true}))).await;
}

#[tokio::test]
async fn conflicting_volume_during_tagging_aborts_restore() {
    let account = LocalAws::account();
    setup_single_member(&account, false).await;
    let restore = start_restore(&account).await;
    let apply = plan_restore(&restore, main_event(json!({}))).await;
    account
        .on_next("CreateTags")
        .delay_response(Duration::from_secs(2))
        .await;
    account.clear_calls().await;

    let (response, blank) = tokio::join!(restore.invoke(apply), async {
        account.wait_for_calls("CreateTags", 1).await;
        let tags = tags::kops(CLUSTER, "main", "a", &["a".to_owned()]);
        RawVolume::in_zone("eu-central-1a")
            .tags(&tags)
            .create(&account)
            .await
    });

    let error = response.unwrap_err();
    assert!(
        error
            .summary()
            .contains(&format!("{blank} now has the tags of member a")),
        "{error}"
    );
    assert_eq!(claimants(&account, "a").await, [blank]);
}

#[tokio::test]
async fn volume_attached_during_restore_is_not_tagged() {
    let account = LocalAws::account();
    setup_single_member(&account, false).await;
    let restore = start_restore(&account).await;
    let apply = plan_restore(&restore, main_event(json!({}))).await;
    account.clear_calls().await;
    account
        .on_next("CreateVolume")
        .delay_response(Duration::from_secs(2))
        .await;
    let instance = account.run_instance("eu-central-1a").await;

    let (response, created) = tokio::join!(restore.invoke(apply.clone()), async {
        let created = account.wait_for_new_volumes(1).await.remove(0);
        account.attach(&created, &instance, "/dev/xvdu").await;
        created
    });

    let error = response.unwrap_err();
    assert!(
        error.summary().contains("not `available`: detach it"),
        "{error}"
    );
    assert!(claimants(&account, "a").await.is_empty());
    account.detach(&created).await;
    finish_restore(&restore, &apply).await;
}

/// Delays an apply's `CreateTags` call at index `call`. Meanwhile, undoes the restore like an
/// operator who assumes that it crashed. Returns the apply's error.
async fn undo_during_stalled_apply(account: &LocalAccount, call: u32) -> InvocationError {
    let (first, second) = (start_restore(account).await, start_restore(account).await);
    let apply = plan_restore(&first, main_event(json!({"replace": true}))).await;
    account.clear_calls().await;
    account
        .on_next("CreateTags")
        .after(call)
        .delay_request(Duration::from_secs(4))
        .await;

    let (applied, ()) = tokio::join!(first.invoke(apply), async {
        account
            .wait_for_calls("CreateTags", 1 + call as usize)
            .await;
        let created = account.wait_for_new_volumes(1).await.remove(0);
        second
            .invoke(undo_event(account, json!({"a": created})).await)
            .await
            .unwrap();
    });

    let error = applied.unwrap_err();
    assert!(
        error
            .summary()
            .contains("someone undid this restore while it was running"),
        "{error}"
    );
    error
}

#[tokio::test]
async fn apply_undone_before_saving_tags_retires_nothing() {
    let account = LocalAws::account();
    let before = setup_single_member(&account, true).await;
    let error = undo_during_stalled_apply(&account, 0).await;
    assert_eq!(claimants(&account, "a").await.len(), 1, "{error}");
    // Resending the undo, as the error suggests, removes the tags that were written late.
    start_restore(&account)
        .await
        .invoke(error.result()["undo"].clone())
        .await
        .unwrap();
    assert_volumes_unchanged(&account, &before).await;
}

#[tokio::test]
async fn apply_undone_before_tagging_reverts_its_tags() {
    let account = LocalAws::account();
    let before = setup_single_member(&account, true).await;
    let error = undo_during_stalled_apply(&account, 1).await;
    assert_eq!(claimants(&account, "a").await.len(), 1, "{error}");
    assert_volumes_unchanged(&account, &before).await;
}

#[tokio::test]
async fn command_in_error_puts_back_tags_that_were_removed_after_an_undo() {
    let account = LocalAws::account();
    let before = setup_single_member(&account, true).await;
    let (first, second) = (start_restore(&account).await, start_restore(&account).await);
    let apply = plan_restore(&first, main_event(json!({"replace": true}))).await;
    account.clear_calls().await;
    let removal = account.on_next("DeleteTags").body_lacks("DryRun");
    removal.delay_request(Duration::from_secs(4)).await;

    let (applied, _) = tokio::join!(first.invoke(apply), async {
        let created = account.wait_for_new_volumes(1).await.remove(0);
        wait::until("the apply removes tags", async || {
            let calls = account.calls("DeleteTags").await;
            calls.iter().any(|call| call.param("DryRun").is_none())
        })
        .await;
        let undo = undo_event(&account, json!({"a": created})).await;
        second.invoke(undo).await.unwrap()
    });

    let error = applied.unwrap_err();
    assert!(claimants(&account, "a").await.is_empty(), "{error}");
    let aws = stack::python().with_file_name("aws");
    let code = error.summary().split('`').skip(1).step_by(2);
    for arguments in code.filter_map(|code| code.strip_prefix("aws ")) {
        let command = format!("'{}' {arguments}", aws.display());
        let output = TestShell::new(&account).run_shell(&command).await;
        assert_eq!(output.code, 0, "{command}: {output:?}");
    }
    assert_volumes_unchanged(&account, &before).await;
    assert_eq!(claimants(&account, "a").await.len(), 1, "{error}");
}
