//! Exports to a bucket other than etcd-manager's backup store.

use scenarios::cli::TestShell;
use scenarios::{LocalAws, REGION, events, stack};

use super::*;

const EXPORT_STORE: &str = "s3://exports/etcd/{cluster}/{etcd_cluster}";

#[tokio::test]
async fn export_is_restorable_after_suggested_copy() {
    let account = LocalAws::account();
    seed_three_members(&account).await;
    let (store, exports) = (
        create_store(&account).await,
        account.bucket("exports").await,
    );
    let function = export_function(&account)
        .env("EXPORT_STORE", EXPORT_STORE)
        .env("EXPORT", "all")
        .start()
        .await;
    let send = async |event| function.invoke(event).await.unwrap();
    let listed = async || {
        let list = send(json!({})).await;
        let entries = list["backups"].as_array().unwrap().iter();
        entries
            .filter(|entry| entry["kind"] == "backup")
            .map(|entry| entry["in_export_store"] == true)
            .collect::<Vec<_>>()
    };

    let exported = send(verified_event(POINT)).await;
    assert_eq!(
        exported["etcd_version"], "3.5.16",
        "the etcd version should come from the cluster spec in `Store`"
    );
    assert_eq!(
        send(verified_event(POINT)).await["outcome"],
        "nothing-to-do"
    );
    assert_eq!(backup_keys(&store).await, [""; 0]);
    assert_eq!(listed().await, [true]);

    let restore = main_event(json!({
        "mode": "restore",
        "backup": exported["backup"],
        "allow_unknown_etcd_manager": true,
    }));
    let refused = send(restore.clone()).await;
    let message = refused["refusals"][0]["message"].as_str().unwrap();
    let (_, copy) = message.split_once("aws ").unwrap();
    let aws = stack::python().with_file_name("aws");
    let shell = TestShell::new(&account).env("AWS_DEFAULT_REGION", REGION);
    let copied = shell
        .run_shell(&format!("{} {}", aws.display(), copy.trim_end_matches('`')))
        .await;
    assert_eq!(copied.code, 0, "{copied:?}");
    assert_eq!(listed().await, [false]);

    send(send(restore).await["apply"].take()).await;
    assert_eq!(exports.keys().await.len(), 2);
    let watched = function.invoke(events::scheduled(POINT)).await.unwrap_err();
    assert!(has_warning(
        &watched.result(),
        "StoreEndangersData",
        &["s3://backups/"]
    ));
}
