//! Tests restoring a single snapshot by ID, regardless of who created it.

use scenarios::RawSnapshot;
use scenarios::resources::RecordedCall;

use super::*;

#[tokio::test]
async fn shared_snapshot_requires_setting_and_allow_foreign() {
    let account = LocalAws::account();
    let shared = RawSnapshot::new("vol-00000000000000001", POINT).owned_by("999900001111");
    let shared = account.seed_snapshots(&[shared]).await.remove(0);
    let event = main_event(json!({"snapshot": shared, "member": "a/a", "zone": "eu-central-1a"}));
    let allowing_event = with_fields(&event, json!({"allow_foreign": true}));
    let strict = start_restore(&account).await;
    let permissive = TestFunction::named("restore")
        .account(&account)
        .env("FOREIGN_SNAPSHOTS", "any")
        .start()
        .await;
    for (restore, event, expected) in [
        (
            &strict,
            &allowing_event,
            "set the `ForeignSnapshots` stack parameter to `any`",
        ),
        (
            &permissive,
            &event,
            r#"If you trust them, plan again with `"allow_foreign": true`"#,
        ),
    ] {
        let plan = restore.invoke(event.clone()).await.unwrap();
        assert_eq!(
            (refusal_types(&plan), &plan["members"][0]["owner"]),
            (vec!["Foreign"], &json!("999900001111"))
        );
        assert!(
            text(&plan["refusals"][0]["message"]).contains(expected),
            "{plan:#}"
        );
    }

    let result = plan_and_apply(&permissive, allowing_event).await;

    assert!(is_accepted(&result), "{result:#}");
    assert!(
        has_warning(
            &result,
            "RefusalOverridden",
            &["another account, 999900001111"]
        ),
        "{result:#}"
    );
    // Without an owner or snapshot IDs, `DescribeSnapshots` lists all public snapshots (EC2 API
    // reference).
    let is_scoped = |call: &RecordedCall| {
        call.params
            .keys()
            .any(|key| key.starts_with("Owner.") || key.starts_with("SnapshotId."))
    };
    assert!(
        account
            .calls("DescribeSnapshots")
            .await
            .iter()
            .all(is_scoped)
    );
}

#[tokio::test]
async fn missing_or_wrong_cluster_snapshot_is_refused() {
    let account = LocalAws::account();
    let snapshot = single_member_cluster(&account)
        .await
        .past_point("main", "2026-11-23T03:00:00Z")
        .await
        .remove("a")
        .unwrap();
    let restore = start_restore(&account).await;
    // kubernetes/kops#6069: an old cluster's snapshot for a cluster with a new name.
    let renamed = json!({"snapshot": snapshot, "cluster": "new.example.com"});
    let message = assert_refused(&account, &restore, &renamed, "InvalidRequest").await;
    assert!(
        message.contains("docs/other-restores.md#restore-under-a-new-cluster-name"),
        "{message}"
    );
    assert_refused(
        &account,
        &restore,
        &json!({"snapshot": "snap-0123456789abcdef0"}),
        "NoSuchRecoveryPoint",
    )
    .await;
    let other = TestFunction::named("restore")
        .account(&account)
        .env("CLUSTERS", "other.example.com")
        .start()
        .await;
    let message = assert_refused(
        &account,
        &other,
        &json!({"snapshot": snapshot}),
        "InvalidRequest",
    )
    .await;
    assert!(
        message.contains("`k8s.example.com` is not one of CLUSTERS (other.example.com)"),
        "{message}"
    );
}

#[tokio::test]
async fn untagged_snapshot_is_identified_by_its_volume_or_a_backup() {
    for is_backed_up in [true, false] {
        let account = LocalAws::account();
        let mut cluster = KopsCluster::builder(CLUSTER)
            .single_node()
            .cloud_labels([("team", "red")])
            .create(&account)
            .await;
        let old = cluster.get("events", "a").clone();
        account
            .change_volumes(&old.id)
            .performance("io1", 900, None)
            .await;
        let manual = account
            .ec2()
            .create_snapshot()
            .volume_id(&old.id)
            .send()
            .await
            .unwrap();
        if is_backed_up {
            let backup = TestFunction::named("backup")
                .account(&account)
                .start()
                .await;
            backup.invoke(json!({})).await.unwrap();
            cluster.destroy_volume("events", "a").await;
        }
        let restore = TestFunction::named("restore")
            .account(&account)
            .env("FOREIGN_SNAPSHOTS", "account")
            .start()
            .await;

        let refused = restore
            .invoke(json!({"snapshot_id": manual.snapshot_id}))
            .await
            .unwrap();
        let apply = plan_restore(&restore, refused["plan"].clone()).await;
        let result = finish_restore(&restore, &apply).await;

        let new = new_volume(&account, &result).await;
        assert_eq!(
            (new.tags, new.zone, new.iops),
            (old.tags, old.zone, Some(900))
        );
        assert_already_applied(&account, &restore, &apply).await;
    }
}
