//! Shows what `verify` finds in two recovery points: one contains a real etcd's volume, and the
//! next one contains the same volume with damage.

use etcd_backup_core::contract::point::Verdict;
use etcd_backup_core::contract::restore::RestoreResult;
use etcd_backup_core::contract::verify::{SweepResult, VerifyResult};
use scenarios::contract::read;
use scenarios::{Account, Disk, Function, Kops, LocalAws, events};
use serde_json::json;

use crate::Demo;
use crate::text::{paragraph, promise, spaced, table};

const CLUSTER: &str = "small.example.com";
const SOUND: &str = "2026-11-23T02:00:00Z";
const DAMAGED: &str = "2026-11-23T03:00:00Z";

pub(crate) async fn show() -> Demo {
    let account = LocalAws::account();
    let disk = Disk::fixture("clean-3.5");
    set(&account, &disk).await?;
    paragraph(
        "The snapshots of another cluster, with a single control-plane node, contain what a real \
         etcd 3.5 wrote onto a real ext4. In the newer one, both meta pages of the database are \
         destroyed. Nobody has read either snapshot. The hourly sweep now reads them block by \
         block, through the EBS direct APIs, without any volume:",
    );
    println!();
    let verify = Function::named("verify")
        .beside_this()
        .env("VERIFY", "all")
        .account(&account)
        .start()
        .await;
    let swept: SweepResult = read(
        verify
            .invoke(events::scheduled("2026-11-23T03:30:00Z"))
            .await?,
    )?;
    let row = |point: &VerifyResult| {
        let member = &point.members[0];
        let revision = member
            .found
            .revision
            .map_or("null".to_owned(), |revision| revision.to_string());
        [
            point.recovery_point.to_string(),
            member.found.verdict.to_string(),
            revision,
            member.blocks_read.to_string(),
        ]
    };
    let rows: Vec<[String; 4]> = swept.recovery_points.iter().map(row).collect();
    table(["point (UTC)", "verdict", "revision", "blocks read"], &rows);
    println!();
    let (damaged, sound) = (
        &swept.recovery_points[0].members[0],
        &swept.recovery_points[1].members[0],
    );
    paragraph(&format!(
        "Why: {}.",
        damaged.found.reason.as_deref().unwrap_or_default()
    ));
    println!();
    promise(
        sound.found.verdict == Verdict::Ok && disk.truth["revision"] == json!(sound.found.revision),
        &format!(
            "etcd's own tool reports revision {} for the sound one",
            disk.truth["revision"]
        ),
    )?;
    promise(
        damaged.found.verdict == Verdict::Corrupt,
        "the damaged one is found corrupt",
    )?;
    latest(&account).await
}

/// Creates a cluster with two recovery points.
async fn set(account: &Account, disk: &Disk) -> Demo {
    let cluster = Kops::cluster(CLUSTER)
        .single_master()
        .etcd(["main"])
        .create(account)
        .await;
    for (slot, disk) in [
        (SOUND, disk.clone()),
        (DAMAGED, disk.clone().without_meta_pages()),
    ] {
        let snapshots = cluster.past_point("main", slot).await;
        let snapshot = snapshots.get("a").ok_or("the local AWS lost a snapshot")?;
        account.put_disk(snapshot, &disk.bytes).await;
    }
    Ok(())
}

/// Shows that a restore of only verified points skips the damaged one.
async fn latest(account: &Account) -> Demo {
    let restore = Function::named("restore")
        .beside_this()
        .account(account)
        .start()
        .await;
    let event =
        json!({"cluster": CLUSTER, "etcd_cluster": "main", "replace": true, "verified": true});
    let plan: RestoreResult = read(restore.invoke(event.clone()).await?)?;
    let taken = plan.recovery_point.map(|point| point.to_string());
    promise(
        taken.as_deref() == Some(SOUND),
        &format!("a restore of {} takes the point of {SOUND}", spaced(&event)),
    )
}
