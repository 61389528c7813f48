//! Tests the `export` function, which is deployed only with a backup store, and its IAM role.

use std::collections::BTreeMap;

use scenarios::bucket::TestBucket;
use scenarios::contract::has_warning;
use scenarios::stack::IamRequest;
use scenarios::tags::TagMap;
use scenarios::{DiskFixture, KopsCluster, LocalAws, TemplateStack, TestFunction, events};
use serde_json::{Value, json};

use super::iam_requests::{
    SNAPSHOT_ARN, backup_snapshot_tags, etcd_volume_tags, iam_request, list_bucket_request,
    requests_for_call, s3_request, untagged_request, with_condition,
};
use super::{
    CLUSTER, KMS_KEY, OTHER_CLUSTER, STORE, STORE_KMS_KEY, assert_least_privilege, stack_with_store,
};

/// The key prefix of the `main` etcd cluster's backup store.
const MAIN_PREFIX: &str = "pre/k8s.example.com/backups/etcd/main";

/// [EBS](https://docs.aws.amazon.com/ebs/latest/userguide/ebsapi-permissions.html#ebsapi-kms-permissions)
/// and
/// [S3](https://docs.aws.amazon.com/AmazonS3/latest/userguide/mpuoverview.html#mpuAndPermissions)
/// use the KMS key with the caller's permissions.
const IMPLICIT_ACTIONS: [&str; 3] = ["kms:Decrypt", "kms:DescribeKey", "kms:GenerateDataKey"];

#[test]
fn export_rule_requires_export_setting_and_local_bus() {
    let arn = "arn:aws:events:eu-central-1:999999999999:event-bus/central";
    for (parameters, state, bus) in [
        (json!({}), "DISABLED", "default"),
        (json!({"Export": "daily"}), "ENABLED", "default"),
        (
            json!({"Export": "all", "EventBus": ""}),
            "DISABLED",
            "default",
        ),
        (
            json!({"Export": "all", "EventBus": arn}),
            "DISABLED",
            "default",
        ),
        (
            json!({"Export": "all", "EventBus": "ops"}),
            "ENABLED",
            "ops",
        ),
    ] {
        let stack = stack_with_store(parameters);
        let rule = stack.properties("ExportFunctionVerified");
        assert_eq!(
            (&rule["State"], &rule["EventBusName"]),
            (&json!(state), &json!(bus))
        );
    }
}

/// Uses real events from the `verify` function.
#[tokio::test]
async fn only_own_verified_event_triggers_export() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(&account)
        .await;
    let verify = TestFunction::named("verify")
        .account(&account)
        .start()
        .await;
    let intact = DiskFixture::load("clean-3.5");
    let corrupt = DiskFixture::load("clean-3.5").without_meta_pages();
    for (point, disk) in [
        ("2026-11-23T01:00:00Z", intact),
        ("2026-11-23T02:00:00Z", corrupt),
    ] {
        let snapshot = cluster.past_point("main", point).await.remove("a").unwrap();
        account.put_disk(&snapshot, &disk.blocks).await;
        verify.invoke(json!({"snapshot": snapshot})).await.unwrap();
    }
    let [verified, corrupt] =
        <[Value; 2]>::try_from(super::events::delivered_events(&account).await).unwrap();
    let mut foreign = verified.clone();
    foreign["account"] = json!("999999999999");
    let mut unrelated = verified.clone();
    unrelated["source"] = json!("aws.ec2");
    let stack = stack_with_store(json!({"Export": "all"}));
    let pattern = &stack.properties("ExportFunctionVerified")["EventPattern"];
    let pairs = [&verified, &corrupt, &foreign, &unrelated].map(|event| (pattern, event));
    assert_eq!(
        scenarios::stack::matches(&pairs),
        [true, false, false, false]
    );

    account.bucket("state-store").await;
    let export = TestFunction::named("export")
        .account(&account)
        .env("STORE", STORE)
        .env("EXPORT", "all")
        .start()
        .await;
    assert_eq!(
        export.invoke(verified).await.unwrap()["outcome"],
        "exported",
        "the event should trigger an export as delivered"
    );
}

/// Writes the cluster spec at the key `spec`, and an etcd-manager backup that is not valid gzip.
async fn put_spec_and_corrupt_backup(bucket: &TestBucket, spec: &str) {
    let prefix = format!("{MAIN_PREFIX}/2026-11-23T01:45:00Z-000001");
    for (key, bytes) in [
        (
            spec.to_owned(),
            "{\"memberCount\": 1, \"etcdVersion\": \"3.5.30\"}",
        ),
        (format!("{prefix}/etcd.backup.gz"), "no gzip"),
        (
            format!("{prefix}/_etcd_backup.meta"),
            "{\"etcdVersion\": \"3.5.16\"}",
        ),
    ] {
        bucket.put(&key, bytes).await;
    }
}

/// Checks that the scenario has reached the calls that `export` seldom makes. `spec` is the key of
/// the cluster's spec.
fn assert_rare_calls_were_made(requests: &[IamRequest], spec: &str) {
    for (action, needle) in [
        ("s3:PutObject", "/_command.json"),
        // After a lost response, `export` makes this call to check whether the plan was marked as
        // applied.
        ("s3:GetObject", "/etcd-volume-backup-applied/"),
        // `export` makes this call to check whether the spec exists.
        ("s3:ListBucket", spec),
        ("s3:AbortMultipartUpload", "/etcd.backup.gz"),
    ] {
        let is_match = |request: &IamRequest| {
            request.action == action && format!("{request:?}").contains(needle)
        };
        assert!(
            requests.iter().any(is_match),
            "a request should need {action} on {needle}"
        );
    }
}

#[tokio::test]
async fn export_role_has_least_privilege() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .create(&account)
        .await;
    let mut tags = BTreeMap::new();
    for point in ["2026-11-23T01:00:00Z", "2026-11-23T02:00:00Z"] {
        let snapshot = cluster.past_point("main", point).await.remove("a").unwrap();
        account
            .put_disk(&snapshot, &DiskFixture::load("clean-3.5").blocks)
            .await;
        tags.insert(
            snapshot.clone(),
            account.snapshot(&snapshot).await.unwrap().tags,
        );
    }
    let bucket = account.bucket("state-store").await;
    let spec = format!("{MAIN_PREFIX}/control/etcd-cluster-spec");
    put_spec_and_corrupt_backup(&bucket, &spec).await;
    account.clear_calls().await;
    let export = TestFunction::named("export")
        .account(&account)
        .env("STORE", STORE)
        .env("EXPORT", "all")
        .start()
        .await;
    let restore_event = |backup: &Value| {
        events::for_etcd_cluster(
            CLUSTER,
            "main",
            json!({"mode": "restore", "backup": backup}),
        )
    };

    let verified = json!({"source": "etcd-volume-backup", "detail-type": "Etcd Snapshot Verified",
        "detail": {"cluster": CLUSTER, "etcd_cluster": "main", "recovery_point": "2026-11-23T02:00:00Z"}});
    account.fail_next("PutObject").drop_response().await;
    let exported = export.invoke(verified).await.unwrap();
    assert_eq!(exported["outcome"], "exported", "{exported:#}");
    export.invoke(json!({})).await.unwrap();
    let plan = export
        .invoke(restore_event(&exported["backup"]))
        .await
        .unwrap();
    account.fail_next("PutObject").drop_response().await;
    assert_eq!(
        export.invoke(plan["apply"].clone()).await.unwrap()["outcome"],
        "commanded"
    );
    let missing = export
        .invoke(restore_event(&json!("2026-01-01T00:00:00Z-000001")))
        .await
        .unwrap();
    assert_eq!(
        missing["refusals"][0]["type"], "CommandPending",
        "{missing:#}"
    );
    // The restore command is still pending, so the store check fails, but only after making all its
    // calls.
    let store_check = export
        .invoke(events::scheduled("2026-11-23T03:15:00Z"))
        .await
        .unwrap_err()
        .result();
    assert!(
        has_warning(
            &store_check,
            "StoreBackupUnsound",
            &["not a complete gzip file"]
        ),
        "{store_check:#}"
    );
    let manual_event = events::for_etcd_cluster(
        CLUSTER,
        "main",
        json!({"recovery_point": "2026-11-23T01:00:00Z"}),
    );
    account
        .fail_next("UploadPart")
        .with_error("AccessDenied", 403)
        .always()
        .await;
    export.invoke(manual_event.clone()).await.unwrap_err();
    account.clear_faults().await;
    let calls = account.all_calls().await;
    bucket.delete(&spec).await;
    account.clear_calls().await;
    export.invoke(manual_event).await.unwrap();

    let calls = calls.into_iter().chain(account.all_calls().await);
    let requests: Vec<_> = calls
        .flat_map(|call| requests_for_call(&call, |id| tags[id].clone()))
        .collect();
    assert_rare_calls_were_made(&requests, &spec);
    for clusters in ["*", CLUSTER] {
        let stack = stack_with_store(
            json!({"Clusters": clusters, "KmsKeyArns": KMS_KEY, "StoreKmsKeyArn": STORE_KMS_KEY}),
        );
        assert_least_privilege(&stack.role("ExportRole"), &requests, &IMPLICIT_ACTIONS);
    }
}

fn read(snapshot: &TagMap) -> IamRequest {
    iam_request(
        SNAPSHOT_ARN,
        "ebs:GetSnapshotBlock",
        snapshot,
        &TagMap::new(),
    )
}

fn get(object: &str) -> IamRequest {
    s3_request("s3:GetObject", object)
}

fn put(key: &str) -> IamRequest {
    s3_request("s3:PutObject", &format!("state-store/{MAIN_PREFIX}/{key}"))
}

fn abort_upload(key: &str) -> IamRequest {
    s3_request(
        "s3:AbortMultipartUpload",
        &format!("state-store/{MAIN_PREFIX}/{key}"),
    )
}

#[test]
fn role_reads_backups_and_writes_only_exports_and_commands() {
    let list = |prefix: Option<&str>| list_bucket_request("state-store", prefix);
    let export_name = "etcd-volume-backup-2026-11-23T02:00:01Z-730737";
    let (export_data, export_meta) = (
        format!("{export_name}/etcd.backup.gz"),
        format!("{export_name}/_etcd_backup.meta"),
    );
    let (data, meta) = (
        "2026-11-23T01:45:00Z-000001/etcd.backup.gz",
        "2026-11-23T01:45:00Z-000001/_etcd_backup.meta",
    );
    stack_with_store(json!({"Clusters": CLUSTER}))
        .role("ExportRole")
        .assert_decisions(&[
            (
                true,
                "read a managed snapshot",
                read(&backup_snapshot_tags(CLUSTER)),
            ),
            (
                false,
                "read another cluster's snapshot",
                read(&backup_snapshot_tags(OTHER_CLUSTER)),
            ),
            (false, "no backup tags", read(&etcd_volume_tags(CLUSTER))),
            (true, "write an export", put(&export_data)),
            (true, "write an export's meta file", put(&export_meta)),
            (true, "abort an export", abort_upload(&export_data)),
            (
                true,
                "write a restore command",
                put("control/2026-11-23T03:00:00Z-000000/_command.json"),
            ),
            (false, "overwrite etcd-manager's backup", put(data)),
            (false, "overwrite etcd-manager's meta file", put(meta)),
            (false, "another file", put(&format!("{export_name}/other"))),
            (
                false,
                "write the cluster spec",
                put("control/etcd-cluster-spec"),
            ),
            (
                false,
                "write the cluster-created marker",
                put("control/etcd-cluster-created"),
            ),
            (false, "abort etcd-manager's upload", abort_upload(data)),
            (
                true,
                "read etcd-manager's backup",
                get(&format!("state-store/{MAIN_PREFIX}/{data}")),
            ),
            (
                true,
                "read the cluster spec",
                get(&format!(
                    "state-store/{MAIN_PREFIX}/control/etcd-cluster-spec"
                )),
            ),
            (
                false,
                "read a kops private key",
                get("state-store/pre/k8s.example.com/pki/private/ca/key.pem"),
            ),
            (
                false,
                "read a backup outside the store",
                get("state-store/pre/k8s.example.com/backups/other/x/etcd.backup.gz"),
            ),
            (
                false,
                "read from another bucket",
                get(&format!("payments/{MAIN_PREFIX}/{data}")),
            ),
            (
                false,
                "write to a bucket with the same name prefix",
                s3_request(
                    "s3:PutObject",
                    &format!("state-store-2/{MAIN_PREFIX}/{export_data}"),
                ),
            ),
            (true, "list a store", list(Some(&format!("{MAIN_PREFIX}/")))),
            (false, "list without a prefix", list(None)),
            (false, "list with an empty prefix", list(Some(""))),
            (
                false,
                "list the kops keys",
                list(Some("pre/k8s.example.com/pki/")),
            ),
            (
                false,
                "list another bucket",
                list_bucket_request("payments", Some(&format!("{MAIN_PREFIX}/"))),
            ),
        ]);
}

#[test]
fn role_lists_only_cluster_and_etcd_cluster_prefixes() {
    let store = "s3://state-store/{cluster}/backups/etcd/{etcd_cluster}";
    let list = |prefix: &str| super::iam_requests::list_prefixes_request("state-store", prefix);
    TemplateStack::with_parameters(&json!({"Store": store}))
        .role("ExportRole")
        .assert_decisions(&[
            (true, "list the clusters", list("")),
            (true, "list stores", list("k8s.example.com/backups/etcd/")),
            (false, "list a cluster's files", list("k8s.example.com/")),
            (false, "list a cluster's keys", list("k8s.example.com/pki/")),
            (
                false,
                "list all files",
                list_bucket_request("state-store", Some("")),
            ),
        ]);
}

/// For listings, the role does not constrain the path segments between the first one and the
/// placeholders. For reads and writes, the full path must match.
#[test]
fn role_is_limited_to_store_for_any_layout() {
    for (store, inside, outside) in [
        (
            "s3://bucket/{cluster}/{etcd_cluster}",
            "k8s.example.com/main",
            "main",
        ),
        (
            "s3://bucket/x-{etcd_cluster}-y/of/{cluster}-y",
            "x-main-y/of/k8s.example.com-y",
            "x-main/of/k8s",
        ),
        (
            "s3://bucket/a/b/c/{cluster}/{etcd_cluster}/d",
            "a/b/c/k8s.example.com/main/d",
            "x/b/c/k8s.example.com/main/d",
        ),
    ] {
        let role = TemplateStack::with_parameters(&json!({"Store": store})).role("ExportRole");
        let kops_keys = [
            "k8s.example.com/pki/private/ca/key.pem",
            "k8s.example.com/config",
            "a/b/c/k8s/pki/main/d/x/y",
        ];
        assert_eq!(
            role.allows(&kops_keys.map(|key| s3_request("s3:GetObject", &format!("bucket/{key}")))),
            [false; 3]
        );
        let meta = format!("{inside}/2026-11-23T01:45:00Z-000001/_etcd_backup.meta");
        assert_eq!(
            role.allows(&[list_bucket_request("bucket", Some(&meta))]),
            [true],
            "{store}: the role should be able to detect that {meta} is missing"
        );
        let written = "etcd-volume-backup-2026-11-23T02:00:01Z-730737/etcd.backup.gz";
        for (prefix, is_inside) in [(inside, true), (outside, false)] {
            let key = format!("bucket/{prefix}/{written}");
            let requests = [
                s3_request("s3:PutObject", &key),
                s3_request("s3:GetObject", &key),
                s3_request(
                    "s3:GetObject",
                    &format!("bucket/{prefix}/control/etcd-cluster-spec"),
                ),
                list_bucket_request("bucket", Some(&format!("{prefix}/"))),
            ];
            assert_eq!(role.allows(&requests), [is_inside; 4], "{store}: {prefix}");
        }
    }
}

#[tokio::test]
async fn separate_export_store_allows_only_exports_and_regional_key() {
    let separate = "s3://exports/etcd/{cluster}/{etcd_cluster}";
    let key = "arn:aws:kms:us-west-2:123456789012:key/exports";
    let account = LocalAws::account();
    crate::etcds::seed_three_members(&account).await;
    account.bucket("state-store").await;
    account.bucket("exports").await;
    let export = TestFunction::named("export")
        .account(&account)
        .env("STORE", STORE)
        .env("EXPORT_STORE", separate)
        .start()
        .await;
    account.clear_calls().await;
    let exported = export
        .invoke(events::for_etcd_cluster(CLUSTER, "main", json!({})))
        .await
        .unwrap();
    export.invoke(json!({})).await.unwrap();
    for backup in [&exported["backup"], &json!("2026-01-01T00:00:00Z-000001")] {
        let restore = json!({"mode": "restore", "backup": backup});
        export
            .invoke(events::for_etcd_cluster(CLUSTER, "main", restore))
            .await
            .unwrap();
    }

    let calls = account.all_calls().await;
    let requests = calls
        .iter()
        .flat_map(|call| requests_for_call(call, |_| backup_snapshot_tags(CLUSTER)));
    let mut table: Vec<_> = requests
        .map(|request| (true, "a recorded call", request))
        .collect();
    let via_service = |service| {
        with_condition(
            untagged_request(key, "kms:GenerateDataKey"),
            "kms:ViaService",
            service,
        )
    };
    table.extend([
        (
            true,
            "the key's region",
            via_service("s3.us-west-2.amazonaws.com"),
        ),
        (
            false,
            "the stack's region",
            via_service("s3.eu-central-1.amazonaws.com"),
        ),
        (
            false,
            "write a restore command",
            s3_request(
                "s3:PutObject",
                "exports/etcd/k8s/main/control/1/_command.json",
            ),
        ),
    ]);
    stack_with_store(json!({"ExportStore": separate, "ExportStoreKmsKeyArn": key}))
        .role("ExportRole")
        .assert_decisions(&table);
}
