//! Tests restoring several members from snapshots that do not form a local recovery point: copies
//! of this tool's snapshots, or those of other tools. A function that finds no recovery point
//! suggests an event for them.

use std::collections::BTreeMap;

use scenarios::RawSnapshot;
use scenarios::resources::SimulatedSnapshot;
use scenarios::tags::TagMap;

use super::*;

/// Returns the event that the function suggests for the existing snapshots when it cannot plan,
/// with the members' zones added.
async fn suggested_event(restore: &RunningFunction) -> Value {
    let error = restore.invoke(main_event(json!({}))).await.unwrap_err();
    let text = &error.summary()[error
        .summary()
        .find("{\"mode\"")
        .expect("an event should be quoted")..];
    let event: Value = serde_json::Deserializer::from_str(text)
        .into_iter()
        .next()
        .expect("the event should be complete")
        .unwrap();
    assert_eq!(
        event["snapshots"].as_object().map(serde_json::Map::len),
        Some(3),
        "{error}"
    );
    with_fields(
        &event,
        json!({"zones": {"a": "eu-central-1a", "b": "eu-central-1b", "c": "eu-central-1c"}}),
    )
}

/// Creates an account that contains only snapshots, derived by `change` from a recovery point in
/// another account.
async fn account_with_snapshot_copies(
    point: impl AsyncFnOnce(&KopsCluster<'_>),
    change: impl Fn(&SimulatedSnapshot, &TagMap) -> RawSnapshot,
) -> LocalAccount {
    let (origin, account) = (LocalAws::account(), LocalAws::account());
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&origin)
        .await;
    point(&cluster).await;
    let volumes = origin.volumes().await;
    let tags = |snapshot: &SimulatedSnapshot| {
        volumes
            .iter()
            .find(|volume| volume.id == snapshot.volume)
            .unwrap()
            .tags
            .clone()
    };
    let copies: Vec<RawSnapshot> = origin
        .snapshots()
        .await
        .iter()
        .map(|snapshot| change(snapshot, &tags(snapshot)))
        .collect();
    account.seed_snapshots(&copies).await;
    account
}

/// A copy has the volume ID `vol-ffffffff`, and keeps tags if the caller specifies them
/// (`CopySnapshot` in the EC2 API reference).
#[tokio::test]
async fn cross_region_copies_are_restored_in_stage_order() {
    let point = async |cluster: &KopsCluster<'_>| {
        drop(cluster.past_point("main", POINT).with_staged_start().await);
    };
    let account = account_with_snapshot_copies(point, |snapshot, _| {
        let change_region = |value: &String| value.replace("zone=eu-central-1", "zone=us-east-1");
        let tags: BTreeMap<_, _> = snapshot
            .tags
            .iter()
            .map(|(key, value)| (key.clone(), change_region(value)))
            .collect();
        RawSnapshot::new("vol-ffffffff", &snapshot.start_time.to_string())
            .tags(&tags)
            .description("Copied for DestinationSnapshotId")
    })
    .await;
    let restore = start_restore(&account).await;

    let plan = restore
        .invoke(suggested_event(&restore).await)
        .await
        .unwrap();

    assert_eq!(
        (&plan["stages"], plan.get("refusals")),
        (&json!([["c", "a"], ["b"]]), None),
        "{plan:#}"
    );
    let first = restore.invoke(plan["apply"].clone()).await.unwrap();
    assert_eq!(
        (&first["outcome"], &first["stage"], &first["of_stages"]),
        (&json!("applied"), &json!(1), &json!(2))
    );
    let second = with_fields(&first["then"], json!({"allow_unattached": true}));
    let done = restore.invoke(second).await.unwrap();
    assert_eq!(done["acceptance"]["etcd_manager"], "ok", "{done:#}");
}

/// AWS Backup and DLM can be configured to copy the volume's tags. Reserved `aws:` tags cannot be
/// set on a new volume.
async fn account_with_dlm_snapshots() -> LocalAccount {
    account_with_snapshot_copies(
        async |cluster: &KopsCluster<'_>| drop(cluster.past_point("main", POINT).await),
        |snapshot, volume_tags| {
            let copied = RawSnapshot::new(&snapshot.volume, &snapshot.start_time.to_string())
                .tags(volume_tags);
            copied
                .tagged([
                    ("aws:dlm:lifecycle-policy-id", "policy-1"),
                    ("dlm:managed", "true"),
                ])
                .description("by another tool")
        },
    )
    .await
}

#[tokio::test]
async fn foreign_snapshot_set_requires_allow_unordered() {
    let account = account_with_dlm_snapshots().await;
    let strict = start_restore(&account).await;
    let event = suggested_event(&strict).await;
    assert_eq!(
        refusal_types(&strict.invoke(event.clone()).await.unwrap())[0],
        "Foreign",
        "the plan should be refused when ForeignSnapshots is off"
    );

    let permissive = TestFunction::named("restore")
        .account(&account)
        .env("FOREIGN_SNAPSHOTS", "account")
        .start()
        .await;
    assert_eq!(
        refusal_types(&permissive.invoke(event.clone()).await.unwrap()),
        ["PositionUnknown"]
    );
    assert!(is_accepted(
        &plan_and_apply(
            &permissive,
            with_fields(&event, json!({"allow_unordered": true}))
        )
        .await
    ));
    for volume in account.volumes().await {
        assert!(!volume.tags.contains_key("dlm:managed"), "{volume:?}");
    }
}
