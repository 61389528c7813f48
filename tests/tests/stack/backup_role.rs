//! Tests the IAM role of the `backup` function.

use std::collections::BTreeMap;

use scenarios::stack::IamRequest;
use scenarios::tags::{self, TagMap};
use scenarios::{KopsCluster, LocalAccount, LocalAws, TemplateStack, TestFunction, events};
use serde_json::{Value, json};

use super::iam_requests::{
    SNAPSHOT_ARN, VOLUME_ARN, backup_snapshot_tags, etcd_volume_tags, iam_request, merge_tags,
    requests_for_call, with_condition,
};
use super::{CLUSTER, KMS_KEY, OTHER_CLUSTER, assert_least_privilege};
use crate::backup::new_data;

/// Returns the tags of every snapshot and volume in the account, keyed by ID.
async fn all_tags(account: &LocalAccount) -> BTreeMap<String, TagMap> {
    let snapshots = account
        .snapshots()
        .await
        .into_iter()
        .map(|snapshot| (snapshot.id, snapshot.tags));
    let volumes = account
        .volumes()
        .await
        .into_iter()
        .map(|volume| (volume.id, volume.tags));
    snapshots.chain(volumes).collect()
}

/// Returns the IAM requests made by a migration of version 0.1 recovery points.
async fn migration_requests() -> Vec<IamRequest> {
    let account = crate::released::load_account(&crate::released::v0_1_points()).await;
    let tags = all_tags(&account).await;
    account.clear_calls().await;
    let backup = TestFunction::named("backup")
        .account(&account)
        .start()
        .await;
    assert_eq!(
        backup.invoke(json!({"migrate": true})).await.unwrap()["outcome"],
        "migrated"
    );
    account
        .all_calls()
        .await
        .iter()
        .flat_map(|call| requests_for_call(call, |id| tags[id].clone()))
        .collect()
}

/// Returns the IAM requests made by `accept_deletion`.
async fn accept_deletion_requests() -> Vec<IamRequest> {
    let account = LocalAws::account();
    let kops = KopsCluster::builder(CLUSTER).etcd(["main"]).single_node();
    let mut cluster = kops.create(&account).await;
    cluster.past_point("main", "2026-11-20T02:00:00Z").await;
    cluster.destroy_volume("main", "a").await;
    acceptance_requests(
        &account,
        json!({"cluster": CLUSTER, "accept_deletion": true}),
    )
    .await
}

/// Returns the IAM requests made by `accept_data`.
async fn accept_data_requests() -> Vec<IamRequest> {
    let account = LocalAws::account();
    new_data::set_up_replaced_data(&account).await;
    acceptance_requests(&account, new_data::sample_event()).await
}

async fn acceptance_requests(account: &LocalAccount, event: Value) -> Vec<IamRequest> {
    let tags = all_tags(account).await;
    account.clear_calls().await;
    let backup = TestFunction::named("backup").account(account).start().await;
    assert_eq!(backup.invoke(event).await.unwrap()["outcome"], "accepted");
    let calls = account.all_calls().await;
    calls
        .iter()
        .flat_map(|call| requests_for_call(call, |id| tags[id].clone()))
        .collect()
}

#[tokio::test]
async fn backup_role_has_least_privilege() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    cluster
        .seed_hourly_points("main", "2026-11-20T02:00:00Z", 4)
        .await;
    cluster.past_point("events", "2026-11-20T02:00:00Z").await;
    cluster
        .past_point("events", "2026-11-20T01:00:00Z")
        .with_state("a", "error")
        .await;
    let backup = TestFunction::named("backup")
        .account(&account)
        .env("RETENTION", "keep-last=1");
    let backup = backup
        .env("SNAPSHOT_TAGS", "CostCenter=42,team=platform")
        .start()
        .await;
    let tags = all_tags(&account).await;
    account.freeze_clock("2026-11-20T03:00:02Z").await;
    account.clear_calls().await;

    account.fail_next("CreateSnapshot").drop_response().await;
    backup
        .invoke(events::scheduled("2026-11-20T03:00:00Z"))
        .await
        .unwrap();
    cluster.destroy_volume("events", "b").await;
    backup.invoke(json!({"keep": true})).await.unwrap_err();

    let calls = account.all_calls().await;
    let function_calls = calls.iter().filter(|call| call.action != "DeleteVolume");
    let mut requests: Vec<_> = function_calls
        .flat_map(|call| requests_for_call(call, |id| tags[id].clone()))
        .collect();
    requests.extend(migration_requests().await);
    requests.extend(accept_deletion_requests().await);
    requests.extend(accept_data_requests().await);
    assert!(
        requests
            .iter()
            .any(|request| request.action == "ec2:DeleteSnapshot")
    );
    for clusters in ["*", CLUSTER, "other.example.com,k8s.example.com"] {
        let stack =
            TemplateStack::with_parameters(&json!({"Clusters": clusters, "KmsKeyArns": KMS_KEY}));
        assert_least_privilege(&stack.role("BackupRole"), &requests, &[]);
    }
}

fn snapshot_volume(volume: &TagMap) -> IamRequest {
    iam_request(VOLUME_ARN, "ec2:CreateSnapshot", volume, &TagMap::new())
}

fn create_snapshot(request_tags: &TagMap) -> IamRequest {
    iam_request(
        SNAPSHOT_ARN,
        "ec2:CreateSnapshot",
        &TagMap::new(),
        request_tags,
    )
}

fn tag_on_create(action: &str) -> IamRequest {
    let managed = backup_snapshot_tags(CLUSTER);
    let request = iam_request(SNAPSHOT_ARN, "ec2:CreateTags", &TagMap::new(), &managed);
    with_condition(request, "ec2:CreateAction", action)
}

fn delete(snapshot: &TagMap) -> IamRequest {
    iam_request(SNAPSHOT_ARN, "ec2:DeleteSnapshot", snapshot, &TagMap::new())
}

#[test]
fn role_is_limited_to_cluster_volumes_and_unpinned_backups() {
    let unrelated = tags::from_pairs([("Name", "a database")]);
    let (volume, managed) = (etcd_volume_tags(CLUSTER), backup_snapshot_tags(CLUSTER));
    let pin = |value: &str| tags::from_pairs([("etcd-backup/keep", value)]);
    let with_tag = |key: &str| merge_tags(&managed, &tags::from_pairs([(key, "1")]));
    TemplateStack::with_parameters(&json!({"Clusters": CLUSTER}))
        .role("BackupRole")
        .assert_decisions(&[
            (true, "a volume of the cluster", snapshot_volume(&volume)),
            (
                false,
                "a volume of another cluster",
                snapshot_volume(&etcd_volume_tags(OTHER_CLUSTER)),
            ),
            (false, "an unrelated volume", snapshot_volume(&unrelated)),
            (true, "a managed snapshot", create_snapshot(&managed)),
            (false, "an unmanaged snapshot", create_snapshot(&volume)),
            (
                false,
                "create a managed snapshot with the kops tags",
                create_snapshot(&merge_tags(&volume, &managed)),
            ),
            (
                true,
                "create a snapshot with a custom tag",
                create_snapshot(&with_tag("CostCenter")),
            ),
            (
                false,
                "create a snapshot with a tag that grants kops access",
                create_snapshot(&with_tag("kubernetes.io/cluster/k8s.example.com")),
            ),
            (
                false,
                "create a snapshot tagged for another cluster",
                create_snapshot(&backup_snapshot_tags(OTHER_CLUSTER)),
            ),
            (
                true,
                "tag during CreateSnapshot",
                tag_on_create("CreateSnapshot"),
            ),
            (
                false,
                "tag during CopySnapshot",
                tag_on_create("CopySnapshot"),
            ),
            (
                false,
                "tag an unrelated snapshot as managed",
                iam_request(SNAPSHOT_ARN, "ec2:CreateTags", &unrelated, &managed),
            ),
            (
                false,
                "unpin a snapshot",
                iam_request(
                    SNAPSHOT_ARN,
                    "ec2:DeleteTags",
                    &merge_tags(&managed, &pin("true")),
                    &pin("true"),
                ),
            ),
            (
                false,
                "tag a volume",
                iam_request(VOLUME_ARN, "ec2:CreateTags", &volume, &unrelated),
            ),
            (true, "delete a managed snapshot", delete(&managed)),
            (
                false,
                "delete another cluster's snapshot",
                delete(&backup_snapshot_tags(OTHER_CLUSTER)),
            ),
            (false, "delete an unrelated snapshot", delete(&unrelated)),
            (false, "delete another tool's snapshot", delete(&volume)),
            (
                false,
                "delete a pinned snapshot",
                delete(&merge_tags(&managed, &pin("true"))),
            ),
            (
                true,
                "delete an unpinned snapshot",
                delete(&merge_tags(&managed, &pin("false"))),
            ),
        ]);
    TemplateStack::with_defaults()
        .role("BackupRole")
        .assert_decisions(&[
            (
                true,
                "snapshot any cluster's volume if no clusters are configured",
                snapshot_volume(&etcd_volume_tags(OTHER_CLUSTER)),
            ),
            (false, "an unrelated volume", snapshot_volume(&unrelated)),
        ]);
}

#[test]
fn role_can_add_only_acceptance_tags() {
    let accepted = tags::from_pairs([("etcd-backup/deletion-accepted", "2026-11-23T02:00:00Z")]);
    let unpinned = tags::from_pairs([("etcd-backup/keep", "false")]);
    let managed = backup_snapshot_tags(CLUSTER);
    let without_point = tags::from_pairs([("etcd-backup/cluster", CLUSTER)]);
    let write = |snapshot: &TagMap, request_tags: &TagMap| {
        iam_request(SNAPSHOT_ARN, "ec2:CreateTags", snapshot, request_tags)
    };
    let tag_volume = iam_request(VOLUME_ARN, "ec2:CreateTags", &managed, &accepted);
    let removed = iam_request(SNAPSHOT_ARN, "ec2:DeleteTags", &managed, &accepted);
    let role = TemplateStack::with_parameters(&json!({"Clusters": CLUSTER})).role("BackupRole");
    role.assert_decisions(&[
        (true, "the acceptance tag", write(&managed, &accepted)),
        (false, "another tag", write(&managed, &unpinned)),
        (
            false,
            "both tags",
            write(&managed, &merge_tags(&accepted, &unpinned)),
        ),
        (false, "no tags", write(&managed, &TagMap::new())),
        (
            false,
            "on another cluster's snapshot",
            write(&backup_snapshot_tags(OTHER_CLUSTER), &accepted),
        ),
        (
            false,
            "on another tool's snapshot",
            write(&etcd_volume_tags(CLUSTER), &accepted),
        ),
        (
            false,
            "on a snapshot without a recovery point",
            write(&without_point, &accepted),
        ),
        (false, "on a volume", tag_volume),
        (false, "remove the tag", removed),
    ]);
}
