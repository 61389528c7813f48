//! The properties of a new volume.

use scenarios::DiskFixture;
use scenarios::cli::TestShell;

use super::*;
use crate::etcds::seed_single_member;

const CUSTOMER_KMS_KEY: &str = "arn:aws:kms:eu-central-1:111122223333:key/own";

/// Creates a single-node cluster that has lost its volume, which was encrypted with `key`. Returns
/// the event that plans the restore.
async fn setup_lost_volume(account: &LocalAccount, key: Option<&str>) -> Value {
    let mut cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .etcd(["main"])
        .create(account)
        .await;
    account
        .change_volumes(cluster.volume("main", "a"))
        .encrypted_with(key)
        .await;
    cluster.verified_point("main", POINT).await;
    cluster.destroy_volume("main", "a").await;
    main_event(json!({}))
}

#[tokio::test]
async fn create_volume_uses_recorded_settings_unless_overridden() {
    let key = "arn:aws:kms:eu-central-1:111122223333:key/1b1f5b8e-0000-4000-8000-000000000001";
    let overrides = json!({"size": 30, "iops": 6000, "throughput": 250, "initialization_rate": 200, "kms_key": key});
    for (old_key, fields, settings, new_key) in [
        (None, json!({}), ["20", "3000", "125", "-", "-", "-"], None),
        // EC2 defaults to the snapshot's KMS key.
        (
            Some(CUSTOMER_KMS_KEY),
            json!({}),
            ["20", "3000", "125", "-", "-", "-"],
            Some(CUSTOMER_KMS_KEY),
        ),
        (
            None,
            overrides,
            ["30", "6000", "250", "200", "true", key],
            Some(key),
        ),
    ] {
        let account = LocalAws::account();
        let event = with_fields(&setup_lost_volume(&account, old_key).await, fields);

        let result = plan_and_apply(&start_restore(&account).await, event).await;

        let call = account.calls("CreateVolume").await.pop().unwrap();
        let names = [
            "Size",
            "Iops",
            "Throughput",
            "VolumeInitializationRate",
            "Encrypted",
            "KmsKeyId",
        ];
        assert_eq!(names.map(|name| call.param(name).unwrap_or("-")), settings);
        assert_eq!(
            new_volume(&account, &result).await.kms_key.as_deref(),
            new_key
        );
    }
}

#[tokio::test]
async fn encryption_defaults_are_read_only_if_they_matter() {
    for (key, needs_setting) in [(None, true), (Some(CUSTOMER_KMS_KEY), false)] {
        let account = LocalAws::account();
        let event = setup_lost_volume(&account, key).await;

        plan_and_apply(&start_restore(&account).await, event).await;

        let setting_calls = account.calls("GetEbsEncryptionByDefault").await;
        assert_eq!(!setting_calls.is_empty(), needs_setting);
        assert!(account.calls("GetEbsDefaultKmsKeyId").await.is_empty());
    }
}

/// Both volume types accept IOPS, and gp3a also accepts throughput (`CreateVolume` in the EC2 model
/// of botocore 1.45.8).
#[tokio::test]
async fn adaptive_volume_keeps_iops_and_throughput() {
    for (volume_type, throughput) in [("gp3a", Some(400)), ("io2a", None)] {
        let account = LocalAws::account();
        let single = KopsCluster::builder(CLUSTER).single_node().etcd(["main"]);
        let mut cluster = single.create(&account).await;
        let volume = account.change_volumes(cluster.volume("main", "a"));
        volume.performance(volume_type, 9000, throughput).await;
        TestShell::new(&account).run_json("backup").await;
        cluster.destroy_volume("main", "a").await;

        let result = plan_and_apply(&start_restore(&account).await, main_event(json!({}))).await;

        let created = new_volume(&account, &result).await;
        assert_eq!(
            (
                created.volume_type.as_str(),
                created.iops,
                created.throughput
            ),
            (volume_type, Some(9000), throughput)
        );
    }
}

#[tokio::test]
async fn default_encryption_needs_a_spec_change_before_the_apply() {
    let account = LocalAws::account();
    let event = setup_lost_volume(&account, None).await;
    account
        .ec2()
        .enable_ebs_encryption_by_default()
        .send()
        .await
        .unwrap();
    let restore = start_restore(&account).await;

    let plan = restore.invoke(event).await.unwrap();
    let result = restore.invoke(plan["apply"].clone()).await.unwrap();

    let steps = plan["next_steps"].to_string();
    assert!(steps.contains("encryptedVolume: true"), "{plan:#}");
    assert!(
        text(&result["acceptance"]["kops"]).contains("Field cannot be changed: Encrypted"),
        "{result:#}"
    );
    let (new, settings) = (
        new_volume(&account, &result).await,
        &plan["steps"][0]["settings"],
    );
    assert_eq!(settings["kms_key"], "alias/aws/ebs");
    assert!(new.encrypted);
}

/// Uses 40 custom tags to reach EC2's limit of 50: kops writes six tags, and retiring a volume adds
/// four more.
#[tokio::test]
async fn restore_and_undo_succeed_at_tag_limit() {
    let account = LocalAws::account();
    let labels: Vec<String> = (0..40).map(|n| format!("label-{n:02}")).collect();
    let labels = labels.iter().map(|label| (label.as_str(), "x"));
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .etcd(["main"])
        .cloud_labels(labels)
        .create(&account)
        .await;
    cluster.verified_point("main", POINT).await;
    let before = account.volumes().await;
    let restore = start_restore(&account).await;

    let result = plan_and_apply(&restore, main_event(json!({"replace": true}))).await;

    assert!(is_accepted(&result), "{result:#}");
    restore.invoke(result["undo"].clone()).await.unwrap();
    assert_volumes_unchanged(&account, &before).await;
}

/// Uses a snapshot of a volume that a real etcd filled up.
#[tokio::test]
async fn full_volume_is_restored_with_larger_size() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &DiskFixture::load("full-3.5").blocks).await;
    let verify = TestFunction::named("verify")
        .account(&account)
        .start()
        .await;
    verify.invoke(json!({"snapshot": snapshot})).await.unwrap();

    let event = main_event(json!({"recovery_point": POINT, "replace": true}));
    let plan = start_restore(&account).await.invoke(event).await.unwrap();

    assert!(
        has_warning(
            &plan,
            "SnapshotNotOk",
            &["the volume is full: 0 MB free, etcd needs 81"]
        ),
        "{plan:#}"
    );
    assert_eq!(plan["apply"]["size"], 40, "{plan:#}");
}
