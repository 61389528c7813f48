//! Scheduled runs of `backup`.

use scenarios::{KopsCluster, LocalAws, RawVolume, TestFunction, events, tags};
use serde_json::json;

use super::{find_point, hours_ago, member_fields, scheduled_event, start_backup};

#[tokio::test]
async fn first_run_snapshots_members_with_tags_and_settings() {
    let account = LocalAws::account();
    account.keep_snapshots_pending().await;
    // In old clusters, each member has the name of its zone.
    let zones = ["eu-central-1a", "eu-central-1b", "eu-central-1c"];
    let cluster = KopsCluster::builder("k8s.example.com")
        .etcd(["main", "cilium"])
        .members(zones);
    let cluster = cluster
        .cloud_labels([("team", "etcd")])
        .create(&account)
        .await;
    let data =
        RawVolume::in_zone("eu-central-1a").tagged([("KubernetesCluster", "k8s.example.com")]);
    let data = data.create(&account).await;
    let volume = cluster.get("main", "eu-central-1a");
    let key = "arn:aws:kms:eu-central-1:111122223333:key/5e4b8b7c-1f0a-4b7e-9a57-0d3c1a2b3c4d";
    account.change_volumes(&volume.id).encrypted_with(key).await;

    let result = start_backup(&account)
        .await
        .invoke(scheduled_event(1))
        .await
        .unwrap();

    assert_eq!(
        (&result["outcome"], &result["slot"]),
        (&json!("succeeded"), &json!(hours_ago(1)))
    );
    assert_eq!(
        (&result["kept"], &result["pruned"], &result["warnings"]),
        (&json!(2), &json!([]), &json!([]))
    );
    for etcd in ["main", "cilium"] {
        let report = find_point(&result, etcd);
        assert!(
            report["state"] == "pending" && report["skew_ms"].as_i64().unwrap() < 5_000,
            "{report}"
        );
        assert_eq!(
            [
                member_fields(&result, etcd, "member"),
                member_fields(&result, etcd, "zone")
            ],
            [zones; 2]
        );
        assert_eq!(member_fields(&result, etcd, "action"), ["created"; 3]);
    }
    let snapshots = account.snapshots().await;
    assert!(
        snapshots.len() == 6 && snapshots.iter().all(|snapshot| snapshot.volume != data),
        "{snapshots:?}"
    );
    let created = snapshots
        .iter()
        .find(|snapshot| snapshot.volume == volume.id)
        .unwrap();
    let settings = format!(
        "id={} type=gp3 size=20 iops=3000 throughput=125 zone=eu-central-1a encrypted=true \
         kms={key} made=blank",
        volume.id
    );
    assert_eq!(
        created.tags,
        tags::snapshot(&volume.tags, &hours_ago(1), &settings)
    );
    assert_eq!(member_fields(&result, "main", "snapshot")[0], created.id);
}

#[tokio::test]
async fn repeated_scheduled_event_is_idempotent() {
    let account = LocalAws::account();
    account.keep_snapshots_pending().await;
    // Use pages too small to hold all members.
    account.set_page_size(2).await;
    KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await;
    let (backup, slot) = (start_backup(&account).await, hours_ago(1));
    let first = backup.invoke(events::scheduled(&slot)).await.unwrap();
    account.clear_calls().await;

    for event in [
        events::scheduled(&slot),
        events::from_scheduler(&slot),
        events::scheduler_default(&slot),
    ] {
        let again = backup.invoke(event).await.unwrap();
        assert_eq!(
            (&again["outcome"], &again["kept"]),
            (&json!("succeeded"), &first["kept"])
        );
        assert_eq!(member_fields(&again, "main", "action"), ["existing"; 3]);
        assert_eq!(
            member_fields(&again, "main", "snapshot"),
            member_fields(&first, "main", "snapshot")
        );
    }
    assert!(account.writes().await.is_empty());
    let verify = TestFunction::named("verify")
        .account(&account)
        .start()
        .await;
    let response = verify
        .invoke(events::scheduler_default(&slot))
        .await
        .unwrap();
    assert!(response["recovery_points"].is_array(), "{response}");
}

#[tokio::test]
async fn late_event_suggests_manual_backup_and_counts_only_lost_members() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder("k8s.example.com")
        .etcd(["main"])
        .create(&account)
        .await;
    let backup = start_backup(&account).await;
    // The time in AWS's sample scheduled event.
    let late = || backup.invoke(scenarios::events::scheduled("1970-01-01T00:00:00Z"));

    let suggested = late().await.unwrap_err().suggested_event("backup");
    backup.invoke(suggested.unwrap()).await.unwrap();
    for member in ["a", "b", "c"] {
        cluster.destroy_volume("main", member).await;
        late().await.unwrap_err();
    }

    assert_eq!(
        backup.metric("MembersMissing", &[]),
        [0.0, 0.0, 1.0, 2.0, 3.0]
    );
}
