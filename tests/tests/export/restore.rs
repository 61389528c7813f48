//! Tests the command that makes etcd-manager restore a backup. `export` writes it only for a valid
//! backup, and exactly as planned.

use std::io::Write;
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use scenarios::{DiskFixture, LocalAws};
use sha2::{Digest, Sha256};

use super::*;

const BACKUP_NAME: &str = "2026-11-23T01:45:00Z-000001";
const META: &str = "{\n  \"etcdVersion\": \"3.5.16\",\n  \"timestamp\": \"1795398300\"\n}";

async fn put_backup(bucket: &TestBucket, data: &[u8], meta: &str) {
    bucket
        .put(&format!("{MAIN_PREFIX}/{BACKUP_NAME}/etcd.backup.gz"), data)
        .await;
    bucket
        .put(
            &format!("{MAIN_PREFIX}/{BACKUP_NAME}/_etcd_backup.meta"),
            meta,
        )
        .await;
}

/// Creates a store with a backup named like etcd-manager's own. Its data is copied from an export,
/// which also stays in the store.
async fn create_store_with_backup(account: &LocalAccount) -> (TestBucket, Vec<u8>) {
    let snapshot = seed_single_member(account, &DiskFixture::load("clean-3.5").blocks).await;
    let bucket = create_store(account).await;
    let exported = start_export(account)
        .await
        .invoke(json!({"snapshot": snapshot}))
        .await
        .unwrap();
    let name = exported["backup"].as_str().unwrap();
    let data = bucket
        .get(&format!("{MAIN_PREFIX}/{name}/etcd.backup.gz"))
        .await
        .unwrap();
    put_backup(&bucket, &data, META).await;
    account.clear_calls().await;
    (bucket, data)
}

/// Builds the event that plans a restore. The spec's etcd version does not prove that etcd-manager
/// is recent enough, so the event overrides that check.
fn plan_event() -> Value {
    main_event(
        json!({"mode": "restore", "backup": BACKUP_NAME, "allow_unknown_etcd_manager": true}),
    )
}

async fn command_keys(bucket: &TestBucket) -> Vec<String> {
    bucket
        .keys()
        .await
        .into_iter()
        .filter(|key| key.ends_with("_command.json"))
        .collect()
}

#[tokio::test]
async fn suggested_cli_command_applies_plan() {
    let account = LocalAws::account();
    let (bucket, _) = create_store_with_backup(&account).await;
    let shell = scenarios::cli::TestShell::new(&account);
    let plan = format!(
        "export --store {STORE} --event '{}' --save plan.json",
        plan_event()
    );
    let plan = shell.run_shell(&format!("etcd-backup {plan}")).await;
    let applied = shell.run_shell(plan.next_command()).await;
    assert_eq!(
        (applied.code, command_keys(&bucket).await.len()),
        (0, 1),
        "{applied:?}"
    );
}

#[tokio::test]
async fn apply_writes_planned_etcd_manager_ctl_command() {
    let account = LocalAws::account();
    let (bucket, _) = create_store_with_backup(&account).await;
    let export = start_export(&account).await;
    let refused = export
        .invoke(main_event(
            json!({"mode": "restore", "backup": BACKUP_NAME}),
        ))
        .await
        .unwrap();
    assert_eq!(
        (&refused["refusals"][0]["type"], refused.get("apply")),
        (&json!("EtcdManagerUnknown"), None)
    );
    let plan = export.invoke(plan_event()).await.unwrap();
    assert_eq!(
        (&plan["outcome"], &plan["refusals"]),
        (&json!("planned"), &json!([])),
        "{plan:#}"
    );
    let mut without_override = plan["apply"].clone();
    without_override
        .as_object_mut()
        .unwrap()
        .remove("allow_unknown_etcd_manager");
    assert_eq!(
        export
            .invoke(without_override)
            .await
            .unwrap_err()
            .error_type,
        "EtcdManagerUnknown"
    );
    assert!(
        has_warning(
            &plan,
            "WritesLost",
            &["replaced with the backup", "will be lost"]
        ),
        "{plan:#}"
    );
    assert!(
        account.writes().await.is_empty(),
        "a plan should write nothing"
    );

    let response = export.invoke(plan["apply"].clone()).await.unwrap();

    assert_eq!(response["outcome"], "commanded", "{response:#}");
    let [key] = command_keys(&bucket).await.try_into().unwrap();
    assert_eq!(response["command"], json!(format!("s3://backups/{key}")));
    assert!(
        key.starts_with(&format!("{MAIN_PREFIX}/control/20"))
            && key.ends_with("Z-000000/_command.json"),
        "{key}"
    );
    let command: Value = serde_json::from_slice(&bucket.get(&key).await.unwrap()).unwrap();
    let spec = json!({"memberCount": 3, "etcdVersion": "3.5.16"});
    assert_eq!(
        command["restoreBackup"],
        json!({"backup": BACKUP_NAME, "clusterSpec": spec})
    );

    let again = export.invoke(plan["apply"].clone()).await.unwrap_err();
    assert_eq!(again.error_type, "CommandPending", "{again}");
    assert_eq!(command_keys(&bucket).await.len(), 1);
}

/// etcd-manager deletes a restore command after executing it. If a repeated apply wrote the command
/// again, the second restore would discard all writes made since the first.
#[tokio::test]
async fn repeated_apply_writes_no_second_command() {
    let account = LocalAws::account();
    let (bucket, _) = create_store_with_backup(&account).await;
    let export = start_export(&account).await;
    let planned = export.invoke(plan_event()).await.unwrap();
    account
        .fail_next("PutObject")
        .after(1)
        .drop_response()
        .await;

    let lost = export.invoke(planned["apply"].clone()).await.unwrap_err();

    let [key] = command_keys(&bucket).await.try_into().unwrap();
    assert!(
        lost.summary().contains(&format!(
            "whether the command s3://backups/{key} was written"
        )),
        "{lost}"
    );
    assert!(
        lost.summary().contains("Do not apply this plan again"),
        "{lost}"
    );
    assert_eq!(
        account.calls("PutObject").await.len(),
        2,
        "the marker and the command should each be written once, without SDK retries"
    );
    bucket.delete(&key).await;
    let again = export.invoke(planned["apply"].clone()).await.unwrap_err();
    assert_eq!(again.error_type, "AlreadyApplied", "{again}");
    assert_eq!(command_keys(&bucket).await.len(), 0);
    let replanned = export.invoke(plan_event()).await.unwrap();
    assert_eq!(
        export.invoke(replanned["apply"].clone()).await.unwrap()["outcome"],
        "commanded"
    );
}

#[tokio::test]
async fn denied_write_reports_no_command_written() {
    let account = LocalAws::account();
    let (bucket, _) = create_store_with_backup(&account).await;
    let export = start_export(&account).await;
    let plan = export.invoke(plan_event()).await.unwrap();
    account
        .fail_next("PutObject")
        .after(1)
        .with_error("AccessDenied", 403)
        .await;

    let refused = export.invoke(plan["apply"].clone()).await.unwrap_err();

    assert!(
        refused
            .summary()
            .contains("no command was written. Plan again"),
        "{refused}"
    );
    assert_eq!(command_keys(&bucket).await.len(), 0);
}

/// The first process is delayed after it has checked for pending commands. If both write within the
/// same second, their commands have the same key.
#[tokio::test]
async fn concurrent_applies_write_one_command() {
    let account = LocalAws::account();
    let (bucket, _) = create_store_with_backup(&account).await;
    let (first, second) = (start_export(&account).await, start_export(&account).await);
    let planned = first.invoke(plan_event()).await.unwrap();
    let other_plan = second.invoke(plan_event()).await.unwrap();
    let earlier_writes = account.calls("PutObject").await.len();
    account
        .on_next("PutObject")
        .delay_request(Duration::from_secs(5))
        .await;
    let later = async {
        account
            .wait_for_calls("PutObject", earlier_writes + 1)
            .await;
        second.invoke(other_plan["apply"].clone()).await
    };

    let responses = tokio::join!(first.invoke(planned["apply"].clone()), later);

    let refused: Vec<_> = [responses.0, responses.1]
        .into_iter()
        .filter_map(Result::err)
        .collect();
    assert_eq!(refused.len(), 1, "{refused:?}");
    assert_eq!(refused[0].error_type, "CommandPending", "{refused:?}");
    assert_eq!(command_keys(&bucket).await.len(), 1);
}

#[tokio::test]
async fn unrestorable_backup_is_refused() {
    let account = LocalAws::account();
    let (bucket, valid) = create_store_with_backup(&account).await;
    let export = start_export(&account).await;
    let mut no_db = GzEncoder::new(Vec::new(), Compression::fast());
    let zeros = [0_u8; 8192];
    no_db
        .write_all(&[&zeros[..], &Sha256::digest(zeros)[..]].concat())
        .unwrap();
    for (data, meta, reason) in [
        (
            b"no gzip".to_vec(),
            META,
            "its data: it is not a complete gzip file",
        ),
        (
            no_db.finish().unwrap(),
            META,
            "its db: both meta pages are bad",
        ),
        (
            valid.clone(),
            "{}",
            "its meta file: etcdVersion: is missing",
        ),
        (
            valid,
            "{\"etcdVersion\": \"3.4.13\"}",
            "which an older etcd cannot read",
        ),
    ] {
        put_backup(&bucket, &data, meta).await;
        let plan = export.invoke(plan_event()).await.unwrap();
        assert_eq!(
            (&plan["refusals"][0]["type"], plan.get("apply")),
            (&json!("UnsoundBackup"), None),
            "{plan:#}"
        );
        assert!(
            plan["refusals"][0]["message"]
                .as_str()
                .unwrap()
                .contains(reason),
            "{reason}: {plan:#}"
        );
        let apply =
            main_event(json!({"mode": "apply", "backup": BACKUP_NAME, "plan": "0".repeat(32)}));
        assert_eq!(
            export.invoke(apply).await.unwrap_err().error_type,
            "UnsoundBackup"
        );
    }
    assert_eq!(command_keys(&bucket).await.len(), 0);
}

#[tokio::test]
async fn changed_spec_or_path_traversal_writes_no_command() {
    let account = LocalAws::account();
    let (bucket, _) = create_store_with_backup(&account).await;
    let export = start_export(&account).await;
    let plan = export.invoke(plan_event()).await.unwrap();
    bucket
        .put(
            &format!("{MAIN_PREFIX}/control/etcd-cluster-spec"),
            SPEC.replace('3', "1"),
        )
        .await;
    let traversal = main_event(json!({"mode": "restore", "backup": "../main/x"}));
    for (event, error_type) in [
        (plan["apply"].clone(), "PlanChanged"),
        (traversal, "InvalidRequest"),
    ] {
        assert_eq!(
            export.invoke(event).await.unwrap_err().error_type,
            error_type
        );
    }
    assert_eq!(command_keys(&bucket).await.len(), 0);
}

#[tokio::test]
async fn backup_replaced_after_plan_writes_no_command() {
    let account = LocalAws::account();
    let (bucket, data) = create_store_with_backup(&account).await;
    let export = start_export(&account).await;
    let plan = export.invoke(plan_event()).await.unwrap();

    let other_data = std::fs::read(scenarios::disk::objects_db_path()).unwrap();
    let other_meta = META.replace("1795398300", "1795398301");
    for (data, meta) in [(other_data, META), (data, other_meta.as_str())] {
        put_backup(&bucket, &data, meta).await;
        let error = export.invoke(plan["apply"].clone()).await.unwrap_err();
        assert_eq!(error.error_type, "PlanChanged", "{error}");
    }
    assert_eq!(command_keys(&bucket).await.len(), 0);
}
