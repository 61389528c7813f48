//! Tests for undoing a manual restore.

use super::*;

#[tokio::test]
async fn undo_restores_all_tags_without_mixing_volumes() {
    let account = LocalAws::account();
    let labels = [("team", "a"), ("Ünusual +-=._:/@", "ä 1:2;3 ")];
    let cluster = KopsCluster::builder(CLUSTER)
        .cloud_labels(labels)
        .create(&account)
        .await;
    cluster.verified_point("main", POINT).await;
    let before = account.volumes().await;
    let restore = start_restore(&account).await;
    account.clear_calls().await;
    let result = plan_and_apply(&restore, main_event(json!({"replace": true}))).await;

    let undone = restore.invoke(result["undo"].clone()).await.unwrap();

    assert_eq!(
        (&undone["outcome"], is_accepted(&undone)),
        (&json!("undone"), true),
        "{undone:#}"
    );
    assert_volumes_unchanged(&account, &before).await;
    assert_safe_after_each_call(&account, &before).await;
    for new in member_values(&result, "new_volume") {
        let keys: Vec<String> = account
            .volume(new)
            .await
            .unwrap()
            .tags
            .into_keys()
            .collect();
        let retired = [
            "etcd-backup/retired-at",
            "etcd-backup/was/1",
            "team",
            "Ünusual +-=._:/@",
        ];
        assert_eq!(keys, retired, "the new volume should be retired");
    }
    assert_refused(&account, &restore, &result["undo"], "NothingToUndo").await;
}

#[tokio::test]
async fn undo_succeeds_when_snapshots_cannot_be_listed() {
    let account = LocalAws::account();
    three_member_cluster(&account).await;
    let before = account.volumes().await;
    let restore = start_restore(&account).await;
    let result = plan_and_apply(&restore, main_event(json!({"replace": true}))).await;
    let listing = account.fail_next("DescribeSnapshots").always();
    listing.with_error("UnauthorizedOperation", 403).await;

    let undone = restore.invoke(result["undo"].clone()).await.unwrap();

    assert!(has_warning(&undone, "AnswerIncomplete", &[]), "{undone:#}");
    assert_volumes_unchanged(&account, &before).await;
}

/// Without a permission check, the restored volumes would lose their tags and the old volumes could
/// not regain theirs.
#[tokio::test]
async fn undo_blocked_by_policy_changes_no_member() {
    let account = LocalAws::account();
    three_member_cluster(&account).await;
    let restore = start_restore(&account).await;
    let result = plan_and_apply(&restore, main_event(json!({"replace": true}))).await;
    account
        .fail_next("CreateTags")
        .body_contains("Key=k8s.io%2Frole")
        .always()
        .with_error("UnauthorizedOperation", 403)
        .await;

    let error = restore.invoke(result["undo"].clone()).await.unwrap_err();

    assert!(
        error
            .summary()
            .contains("this run did not retire any volumes, because EC2 would not allow it"),
        "{error}"
    );
    for (member, new) in MEMBERS.iter().zip(member_values(&result, "new_volume")) {
        assert_eq!(claimants(&account, member).await, [new]);
    }
    account.clear_faults().await;
    assert_eq!(
        restore.invoke(result["undo"].clone()).await.unwrap()["outcome"],
        "undone"
    );
}

#[tokio::test]
async fn attachment_during_undo_never_causes_duplicate_claim() {
    for (call, number, has_tags) in [("CreateTags", 2, true), ("DeleteTags", 1, false)] {
        let account = LocalAws::account();
        single_member_cluster(&account).await;
        let restore = start_restore(&account).await;
        let result = plan_and_apply(&restore, main_event(json!({"replace": true}))).await;
        let new = member_values(&result, "new_volume")[0];
        let instance = account.run_instance("eu-central-1a").await;
        account.clear_calls().await;
        account
            .on_next(call)
            .on_param("ResourceId.1", new)
            .delay_request(Duration::from_secs(2))
            .await;

        let (undone, ()) = tokio::join!(restore.invoke(result["undo"].clone()), async {
            // The first `CreateTags` call restores the old volume's `Name` tag.
            account.wait_for_calls(call, number).await;
            account.attach(new, &instance, "/dev/xvdu").await;
        });

        let error = undone.unwrap_err();
        assert!(
            error.error_type == "RestoreInterrupted" && error.summary().contains(&instance),
            "{error}"
        );
        assert_eq!(
            claimants(&account, "a").await,
            if has_tags { vec![new] } else { vec![] }
        );
        assert_refused(&account, &restore, &result["undo"], "VolumeAttached").await;
        account.detach(new).await;
        let undone = restore.invoke(result["undo"].clone()).await.unwrap();
        assert_eq!(
            undone["outcome"], "undone",
            "resending the event should finish the undo"
        );
    }
}

#[tokio::test]
async fn undo_includes_volume_that_ec2_lists_late() {
    let account = LocalAws::account();
    let mut cluster = three_member_cluster(&account).await;
    cluster.destroy_volume("main", "c").await;
    let restore = start_restore(&account).await;
    let apply = plan_restore(&restore, main_event(json!({"replace": true}))).await;
    let snapshot = apply["snapshots"]["c"].as_str().unwrap();
    account
        .on_next("CreateVolume")
        .on_param("SnapshotId", snapshot)
        .delay_visibility(Duration::from_secs(20))
        .await;
    let interrupted = restore
        .invoke_with_timeout(Duration::from_secs(14), apply.clone())
        .await
        .unwrap_err();
    assert_eq!(
        interrupted.error_type, "RestoreInterrupted",
        "{interrupted}"
    );
    let undo = &interrupted.result()["undo"];
    assert!(undo["volumes"]["c"].is_string(), "{interrupted}");

    let undone = restore.invoke(undo.clone()).await.unwrap();

    assert_eq!(undone["outcome"], "undone");
    for (member, new) in undo["volumes"].as_object().unwrap() {
        let new = account.volume(text(new)).await.unwrap();
        assert!(
            new.tags.contains_key("etcd-backup/retired-at"),
            "the new volume of member {member} should be retired: {new:?}"
        );
    }
}

/// Reproduces kubernetes/kops#7439.
#[tokio::test]
async fn rollback_to_single_member_can_be_undone() {
    let account = LocalAws::account();
    single_member_cluster(&account)
        .await
        .destroy_volume("main", "a")
        .await;
    KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    let (before, restore) = (account.volumes().await, start_restore(&account).await);

    let result = plan_and_apply(
        &restore,
        main_event(json!({"replace": true, "allow_rollback": true})),
    )
    .await;

    let live: Vec<String> = account
        .volumes()
        .await
        .into_iter()
        .filter_map(|mut volume| volume.tags.remove("k8s.io/etcd/main"))
        .collect();
    assert_eq!(live, ["a/a"]);
    assert!(
        is_accepted(&result)
            && has_warning(&result, "MembersChanged", &["kops delete instancegroup"]),
        "{result:#}"
    );
    finish_restore(&restore, &result["undo"]).await;
    assert_volumes_unchanged(&account, &before).await;
}
