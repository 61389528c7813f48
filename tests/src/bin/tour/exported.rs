//! Exports the same recovery point for etcd-manager: copies the best member's database into the
//! store in S3, and writes the command that makes etcd-manager restore it.

use std::io::Read;

use etcd_backup_core::contract::export::{ExportResult, ListResult, Listed, RestoreAnswer};
use flate2::read::GzDecoder;
use scenarios::bucket::Bucket;
use scenarios::contract::read;
use scenarios::{Account, Disk, Function, RunningFunction};
use serde_json::json;
use sha2::{Digest, Sha256};

use crate::Demo;
use crate::hours::minute;
use crate::restored::about;
use crate::scene::CLUSTER;
use crate::text::{item, paragraph, promise, spaced, table};

const ETCD: &str = "main";
const BUCKET: &str = "backups";

pub(crate) async fn show(account: &Account) -> Demo {
    let bucket = store(account).await;
    let url = format!("s3://{BUCKET}/{{cluster}}/backups/etcd/{{etcd_cluster}}");
    let export = Function::named("export")
        .beside_this()
        .account(account)
        .env("STORE", &url)
        .start()
        .await;
    paragraph(
        "etcd-manager restores another way: one db for all members, by a command in its store in \
         S3, without stages and without volumes. The store has its spec of the etcd cluster, and \
         no backup. export copies a snapshot's db there:",
    );
    let event = about(ETCD, json!({}));
    paragraph(&spaced(&event));
    println!();
    let exported: ExportResult = read(export.invoke(event.clone()).await?)?;
    check(&bucket, &exported).await?;
    listed(&export).await?;
    restore(account, &export, &bucket, &exported).await?;

    println!();
    let Err(again) = export.invoke(event).await else {
        return Err("the same db was exported twice".into());
    };
    promise(
        again.error_type == "AlreadyExported",
        "if the same export is requested again, it writes nothing and says so",
    )
}

/// Creates the store with the files that etcd-manager keeps there.
async fn store(account: &Account) -> Bucket {
    let bucket = account.bucket(BUCKET).await;
    let spec = "{\n  \"memberCount\": 3,\n  \"etcdVersion\": \"3.5.30\"\n}";
    bucket.put(&key("control/etcd-cluster-spec"), spec).await;
    bucket
        .put(
            &key("control/etcd-cluster-created"),
            "{\"timestamp\":1795686087022186962}",
        )
        .await;
    bucket
}

/// The S3 key of an object in the etcd cluster's store.
fn key(rest: &str) -> String {
    format!("{CLUSTER}/backups/etcd/{ETCD}/{rest}")
}

/// Compares the file with what etcd's own tool says about this member's database.
async fn check(bucket: &Bucket, exported: &ExportResult) -> Demo {
    let (revision, behind) = exported
        .revision
        .zip(exported.behind)
        .ok_or("it does not say how far the db goes")?;
    let kib = |bytes: u64| format!("{} KiB", bytes / 1024);
    table(
        ["what", "is"],
        &[
            [
                "member".to_owned(),
                format!("{}: the best that has a sound db", exported.member),
            ],
            [
                "revision".to_owned(),
                format!("{revision}; the log has {behind} entries more"),
            ],
            [
                "size".to_owned(),
                format!(
                    "{}, compressed {}",
                    kib(exported.db_bytes),
                    kib(exported.bytes)
                ),
            ],
            ["backup".to_owned(), exported.url.clone()],
        ],
    );
    println!();
    let data = bucket
        .get(&key(&format!("{}/etcd.backup.gz", exported.backup)))
        .await
        .ok_or("there is no backup")?;
    let mut file = Vec::new();
    GzDecoder::new(&data[..]).read_to_end(&mut file)?;
    let sha256: String = Sha256::digest(&file)
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect::<Vec<_>>()
        .concat();
    let of_tool = &Disk::fixture(&format!("member-{}", exported.member)).truth["export"];
    promise(
        of_tool["sha256"] == sha256 && of_tool["revision"] == revision,
        "unpacked it is, byte for byte, a file that etcdutl has restored: of the same revision",
    )?;
    let steps = exported.next_steps.sentences();
    let loss = steps.iter().find(|step| step.contains("Leases are lost"));
    item(
        "but",
        loss.ok_or("it does not say what such a restore loses")?,
    );
    Ok(())
}

/// Lists backups and recovery points together.
async fn listed(export: &RunningFunction) -> Demo {
    let event = about(ETCD, json!({ "mode": "list", "limit": 2 }));
    println!();
    paragraph(&format!("Both kinds in one list: {}", spaced(&event)));
    println!();
    let listed: ListResult = read(export.invoke(event).await?)?;
    let row = |one: &Listed| match one {
        Listed::Backup(one) => [
            "backup".to_owned(),
            one.at.map_or("-".to_owned(), minute),
            one.made_by.to_string(),
        ],
        Listed::RecoveryPoint(one) => [
            "recovery-point".to_owned(),
            minute(one.recovery_point),
            one.state.to_string(),
        ],
    };
    let rows: Vec<[String; 3]> = listed.backups.iter().map(row).collect();
    table(["kind", "of (UTC)", "made by, or state"], &rows);
    println!();
    promise(
        rows.iter().any(|[kind, ..]| kind == "backup") && rows.len() == 3,
        "the backup is among the points",
    )
}

/// Plans the restore, which writes nothing, and applies it, which writes the command.
async fn restore(
    account: &Account,
    export: &RunningFunction,
    bucket: &Bucket,
    exported: &ExportResult,
) -> Demo {
    let event = about(
        ETCD,
        json!({ "mode": "restore", "backup": exported.backup }),
    );
    println!();
    paragraph(&format!(
        "What would etcd-manager do with it? {}",
        spaced(&event)
    ));
    println!();
    account.forget_calls().await;
    let plan: RestoreAnswer = read(export.invoke(event).await?)?;
    for warning in &plan.warnings {
        item("!", &warning.message);
    }
    promise(
        plan.refusals.is_empty(),
        "the backup was read back whole, and nothing stands in the way",
    )?;
    promise(account.writes().await.is_empty(), "the plan wrote nothing")?;
    println!();
    paragraph("The event under apply of the plan's response writes the command for etcd-manager:");
    println!();
    let applied: RestoreAnswer = read(export.invoke(json!(plan.apply)).await?)?;
    for step in &applied.next_steps.sentences() {
        item("-", step);
    }
    let commands = bucket
        .keys()
        .await
        .into_iter()
        .filter(|key| key.ends_with("_command.json"))
        .count();
    promise(commands == 1, "the store has this one command")
}
