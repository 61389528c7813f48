//! Manual exports and their results.

use std::io::Read;

use flate2::read::GzDecoder;
use scenarios::{DiskFixture, LocalAws, TestFunction};
use sha2::{Digest, Sha256};

use super::*;

#[tokio::test]
async fn best_member_is_exported_once_in_etcd_manager_format() {
    let account = LocalAws::account();
    let (_cluster, snapshots) = seed_three_members(&account).await;
    let bucket = create_store(&account).await;
    TestFunction::named("verify")
        .account(&account)
        .start()
        .await
        .invoke(main_event(json!({})))
        .await
        .unwrap();
    let truth = DiskFixture::for_member("c").ground_truth;
    let export = start_export(&account).await;

    let response = export.invoke(main_event(json!({}))).await.unwrap();

    assert_eq!(
        (&response["outcome"], &response["snapshot"]),
        (&json!("exported"), &json!(snapshots["c"])),
        "{response:#}"
    );
    let behind =
        truth["wal_last_index"].as_u64().unwrap() - truth["consistent_index"].as_u64().unwrap();
    assert_eq!(
        (&response["revision"], &response["behind"]),
        (&truth["revision"], &json!(behind))
    );
    let name = response["backup"].as_str().unwrap();
    assert!(
        name.starts_with("etcd-volume-backup-2026-11-23T02:00:0"),
        "{name}"
    );
    let [meta, data] = backup_keys(&bucket).await.try_into().unwrap();
    assert_eq!(meta, format!("{MAIN_PREFIX}/{name}/_etcd_backup.meta"));
    assert_eq!(data, format!("{MAIN_PREFIX}/{name}/etcd.backup.gz"));
    assert_eq!(response["url"], json!(format!("s3://backups/{data}")));

    let compressed = bucket.get(&data).await.unwrap();
    let mut file = Vec::new();
    GzDecoder::new(&compressed[..])
        .read_to_end(&mut file)
        .unwrap();
    let hash: Vec<String> = Sha256::digest(&file)
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect();
    assert_eq!(
        truth["export"]["sha256"],
        json!(hash.concat()),
        "the export should match the file that etcdutl accepted"
    );
    assert_eq!(
        (&response["bytes"], &response["db_bytes"]),
        (&json!(compressed.len()), &json!(file.len() - 32))
    );
    let meta: Value = serde_json::from_slice(&bucket.get(&meta).await.unwrap()).unwrap();
    assert_eq!(
        meta["etcdVersion"], "3.5.16",
        "the patch version should come from the cluster spec"
    );
    assert_eq!(
        meta["clusterSpec"],
        json!({"memberCount": 3, "etcdVersion": "3.5.16"})
    );
    assert!(
        any_mentions(
            &response["next_steps"],
            &["etcd-manager-ctl", "restore-backup", name]
        ),
        "{response:#}"
    );
    assert!(any_mentions(&response["next_steps"], &["Leases are lost"]));

    account.clear_calls().await;
    let again = export.invoke(main_event(json!({}))).await.unwrap_err();
    assert_eq!(again.error_type, "AlreadyExported", "{again}");
    assert!(again.error_message.contains(name), "{again}");
    assert_eq!(
        (account.writes().await.len(), bucket.open_uploads().await),
        (0, 0)
    );
}

#[tokio::test]
async fn degraded_snapshot_requires_allow_degraded() {
    let account = LocalAws::account();
    let snapshot = seed_single_member(&account, &DiskFixture::load("nospace-3.5").blocks).await;
    create_store(&account).await;
    let export = start_export(&account).await;
    let refused = export
        .invoke(json!({"snapshot": snapshot}))
        .await
        .unwrap_err();
    assert_eq!(refused.error_type, "DegradedSnapshot", "{refused}");
    let response = export
        .invoke(json!({"snapshot": snapshot, "allow_degraded": true}))
        .await
        .unwrap();
    assert!(
        has_warning(&response, "RefusalOverridden", &["degraded", "NOSPACE"]),
        "{response:#}"
    );
}

/// Without a cluster spec, `export` must know which etcd patch version etcd-manager bundles. It
/// knows this for etcd 3.5, but not for 3.7.
#[tokio::test]
async fn export_requires_version_known_to_etcd_manager() {
    let [etcd_3_5, etcd_3_7] = ["clean-3.5", "3.7-purged-crash"].map(DiskFixture::load);
    let unversioned = etcd_3_5.clone().without_version();
    let broken = "{\"memberCount\": 3}";
    let unreadable = "`control/etcd-cluster-spec` cannot be read: etcdVersion: is missing";
    for (disk, spec, outcome, expected) in [
        (&etcd_3_5, None, "exported", "\"3.5.30\""),
        (&etcd_3_5, Some(broken), "exported", unreadable),
        (
            &etcd_3_7,
            None,
            "StoreNotEtcdManagers",
            "has no `control/etcd-cluster-spec` for 3.7",
        ),
        (&etcd_3_7, Some(broken), "StoreNotEtcdManagers", unreadable),
        (
            &unversioned,
            Some(SPEC),
            "UnsupportedSnapshot",
            "in the first seconds of a new etcd cluster",
        ),
    ] {
        let account = LocalAws::account();
        let snapshot = seed_single_member(&account, &disk.blocks).await;
        let bucket = account.bucket("backups").await;
        if let Some(spec) = spec {
            bucket
                .put(&format!("{MAIN_PREFIX}/control/etcd-cluster-spec"), spec)
                .await;
        }

        let (actual, message) = match start_export(&account)
            .await
            .invoke(json!({"snapshot": snapshot}))
            .await
        {
            Ok(response) => ("exported".to_owned(), response.to_string()),
            Err(refused) => (refused.error_type, refused.error_message),
        };

        assert!(
            actual == outcome && message.contains(expected),
            "{actual}: {message}"
        );
        assert_eq!(
            backup_keys(&bucket).await.len(),
            if outcome == "exported" { 2 } else { 0 }
        );
    }
}

#[tokio::test]
async fn invalid_input_names_field_and_makes_no_calls() {
    let account = LocalAws::account();
    let refused = start_export(&account)
        .await
        .invoke(main_event(json!({"mode": "copy"})))
        .await
        .unwrap_err();
    assert_eq!(refused.error_type, "InvalidRequest", "{refused}");
    assert!(
        refused
            .error_message
            .starts_with("mode: unknown variant `copy`"),
        "{refused}"
    );
    assert!(refused.error_message.contains("`restore`"), "{refused}");
    let unset = TestFunction::named("export")
        .account(&account)
        .start()
        .await;
    let refused = unset.invoke(json!({})).await.unwrap_err();
    assert_eq!(refused.error_type, "InvalidConfiguration", "{refused}");
    assert!(
        refused
            .error_message
            .contains("STORE: is not set; give s3://"),
        "{refused}"
    );
    assert!(account.all_calls().await.is_empty());
}
