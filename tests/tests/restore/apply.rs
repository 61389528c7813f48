//! Tests that an apply either performs its plan exactly once or does nothing. The order of its
//! steps keeps old members from connecting to new ones.

use jiff::SignedDuration;

use super::*;

#[tokio::test]
async fn rollback_never_mixes_old_and_new_volumes() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    let point = cluster.verified_point("main", POINT).await;
    let before = account.volumes().await;
    let restore = start_restore(&account).await;
    let apply = plan_restore(
        &restore,
        main_event(json!({"recovery_point": POINT, "replace": true})),
    )
    .await;
    account.clear_calls().await;

    let result = finish_restore(&restore, &apply).await;

    assert_safe_after_each_call(&account, &before).await;
    for (n, member) in MEMBERS.iter().enumerate() {
        let new = account
            .volume(member_values(&result, "new_volume")[n])
            .await
            .unwrap();
        assert_eq!(new.snapshot.as_ref(), Some(&point[*member]));
        assert_eq!(
            new.tags,
            cluster.get("main", member).tags,
            "the new volume should have only the kops tags"
        );
        let old = account
            .volume(cluster.volume("main", member))
            .await
            .unwrap();
        assert_eq!(old.tags["etcd-backup/replaced-by"], new.id);
    }
    let is_events_volume =
        |volume: &SimulatedVolume| volume.tags.contains_key("k8s.io/etcd/events");
    assert_volumes_unchanged(
        &account,
        &before
            .into_iter()
            .filter(is_events_volume)
            .collect::<Vec<_>>(),
    )
    .await;

    // Start the control-plane nodes, then deliver the event a second time.
    for volume in member_values(&result, "new_volume") {
        let zone = account.volume(volume).await.unwrap().zone;
        account
            .attach(volume, &account.run_instance(&zone).await, "/dev/xvdu")
            .await;
    }
    let again = assert_already_applied(&account, &restore, &apply).await;
    for field in ["undo", "members", "recovery_point"] {
        assert_eq!(again[field], result[field]);
    }
}

/// With no old volume to tag, the restore can recognize its new volume only by the source snapshot
/// and creation time. That must work even if EC2's clock lags slightly.
#[tokio::test]
async fn lost_volume_restore_is_idempotent_and_undoable() {
    let account = LocalAws::account();
    let mut cluster = single_member_cluster(&account).await;
    cluster.destroy_volume("main", "a").await;
    let restore = start_restore(&account).await;
    // Even with `replace`, a redelivered apply must not replace the volume that the first delivery
    // created.
    let apply = plan_restore(&restore, main_event(json!({"replace": true}))).await;
    account.set_clock_lag(3).await;

    let result = finish_restore(&restore, &apply).await;

    assert_eq!(
        steps(&result),
        [
            "create a done",
            "wait a done",
            "tag a done",
            "accept - done"
        ],
        "no volume should be retired"
    );
    assert_eq!(
        assert_already_applied(&account, &restore, &apply).await["undo"],
        result["undo"]
    );
    let undone = restore.invoke(result["undo"].clone()).await.unwrap();
    assert_eq!(steps(&undone), ["retire a done", "accept - done"]);
    assert!(claimants(&account, "a").await.is_empty());
}

#[tokio::test]
async fn restore_without_cutover_only_creates_one_volume() {
    let account = LocalAws::account();
    three_member_cluster(&account).await;
    let restore = start_restore(&account).await;
    let apply = plan_restore(
        &restore,
        main_event(json!({"members": ["b"], "cut_over": false})),
    )
    .await;
    account.clear_calls().await;

    restore.invoke(apply.clone()).await.unwrap();
    restore.invoke(apply).await.unwrap();

    let writes: Vec<String> = account
        .writes()
        .await
        .into_iter()
        .map(|call| call.action)
        .collect();
    assert_eq!(writes, ["CreateVolume"]);
}

#[tokio::test]
async fn apply_is_refused_after_snapshots_or_volumes_change() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    cluster
        .verified_point("main", POINT)
        .with_delay("b", SignedDuration::from_secs(2))
        .await;
    let restore = start_restore(&account).await;
    let event = main_event(json!({"replace": true}));

    let apply = plan_restore(&restore, event.clone()).await;
    cluster.verified_point("main", POINT).await;
    let message = assert_refused(&account, &restore, &apply, "PlanChanged").await;
    assert!(
        message.contains("would now be restored from snap-")
            && message.contains("the plan showed snap-"),
        "{message}"
    );

    let apply = plan_restore(&restore, event.clone()).await;
    let blank = cluster.duplicate("main", "a").await;
    let message = assert_refused(&account, &restore, &apply, "PlanChanged").await;
    assert!(
        message.contains(&format!("{blank} would be retired too")),
        "{message}"
    );

    assert!(is_accepted(&plan_and_apply(&restore, event).await));
}
