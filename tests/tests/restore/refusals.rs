//! Tests that a refused plan changes nothing. The plan lists each refusal, and an apply is refused
//! for the same reason. An `allow_…` field overrides the refusal if it concerns a risk that an
//! operator may accept.

use scenarios::{RawVolume, clock};

use super::*;

/// Asserts that plan and apply are refused with type `kind` and change nothing, and that they
/// succeed with the override fields, if any are given.
async fn assert_refused_unless(
    account: &LocalAccount,
    event: Value,
    kind: &str,
    expected: &str,
    overrides: Option<Value>,
) {
    let restore = start_restore(account).await;
    let before = account.volumes().await;
    account.clear_calls().await;

    let plan = restore.invoke(event.clone()).await.unwrap();

    assert_eq!(
        (&plan["outcome"], plan.get("apply")),
        (&json!("planned"), None),
        "{plan:#}"
    );
    assert_eq!(refusal_types(&plan)[0], kind, "{plan:#}");
    assert!(
        text(&plan["refusals"][0]["message"]).contains(expected),
        "{plan:#}"
    );
    assert!(account.writes().await.is_empty());
    let message = assert_refused(account, &restore, &forge_apply_event(&event), kind).await;
    assert!(
        message.contains(expected) && message.contains("Nothing was changed"),
        "{message}"
    );
    assert_eq!(account.volumes().await, before);

    if let Some(overrides) = overrides {
        plan_and_apply(&restore, with_fields(&event, overrides)).await;
    }
}

/// Converts a plan request into an `apply` event, as if a plan had returned it.
fn forge_apply_event(event: &Value) -> Value {
    let id = clock::now()
        .strftime("%Y%m%dT%H%M%S%.3fZ-1a2b3c4d")
        .to_string();
    let empty_plan =
        json!({"snapshots": {}, "retire": [], "plan": "00000000000000000000000000000000"});
    let event = with_fields(
        &with_fields(event, json!({"mode": "apply", "id": id})),
        empty_plan,
    );
    if event.get("snapshot").is_some() {
        event
    } else {
        with_fields(&event, json!({"recovery_point": POINT}))
    }
}

#[tokio::test]
async fn retiring_attached_volume_requires_allow_attached() {
    let account = LocalAws::account();
    let cluster = single_member_cluster(&account).await;
    let restore = TestFunction::named("restore")
        .account(&account)
        .start()
        .await;
    let apply = plan_restore(&restore, main_event(json!({"replace": true}))).await;
    let instance = cluster.attach("main", "a").await;

    let message = assert_refused(&account, &restore, &apply, "VolumeAttached").await;

    assert!(message.contains(&instance), "{message}");
    let allowed = main_event(json!({"replace": true, "allow_attached": true}));
    plan_and_apply(&restore, allowed).await;
}

#[tokio::test]
async fn stale_apply_does_not_ask_to_stop_the_nodes() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(&account)
        .await;
    for etcd in ["main", "events"] {
        cluster.verified_point(etcd, POINT).await;
    }
    let restore = TestFunction::named("restore")
        .account(&account)
        .start()
        .await;
    let rollback = main_event(json!({"etcd_cluster": "main,events", "replace": true}));
    let apply = plan_restore(&restore, rollback).await;
    cluster.replace("events", "a").await;
    let mut nodes = Vec::new();
    for etcd in ["main", "events"] {
        nodes.push(cluster.attach(etcd, "a").await);
    }

    let message = assert_refused(&account, &restore, &apply, "PlanChanged").await;

    assert!(
        !nodes.iter().any(|node| message.contains(node)),
        "{message}"
    );
}

#[tokio::test]
async fn other_zone_volume_without_cluster_tag_claims_member() {
    let account = LocalAws::account();
    let mut cluster = single_member_cluster(&account).await;
    let claimant = RawVolume::in_zone("eu-central-1c")
        .tags(&cluster.get("main", "a").tags)
        .create(&account)
        .await;
    account.untag(&claimant, &["KubernetesCluster"]).await;
    cluster.destroy_volume("main", "a").await;
    // The function's role cannot modify a volume that lacks the cluster tag.
    assert_refused_unless(
        &account,
        main_event(json!({"replace": true})),
        "MemberClaimed",
        &claimant,
        None,
    )
    .await;
}

#[tokio::test]
async fn failed_or_archived_snapshot_is_refused_with_reason() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(&account)
        .await;
    let failed = cluster
        .past_point("main", POINT)
        .with_state("a", "error")
        .await
        .remove("a")
        .unwrap();
    account
        .change_snapshots(&failed)
        .state_message("no key")
        .await;
    let archived = cluster
        .past_point("main", "2026-11-23T03:00:00Z")
        .await
        .remove("a")
        .unwrap();
    account
        .change_snapshots(&archived)
        .storage_tier("archive")
        .await;
    cluster.destroy_volume("main", "a").await;
    for (snapshot, kind, expected) in [
        (failed, "SnapshotNotCompleted", "failed (no key)"),
        (archived, "SnapshotArchived", "is in the archive tier"),
    ] {
        assert_refused_unless(
            &account,
            json!({"snapshot": snapshot}),
            kind,
            expected,
            None,
        )
        .await;
    }
}
