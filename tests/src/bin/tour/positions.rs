//! `verify` reads snapshots of a real etcd's volumes. It finds each member's raft position, and the
//! order in which the members can start.

use etcd_backup_core::contract::restore::RestoreResult;
use etcd_backup_core::contract::verify::{MemberReport, VerifyResult};
use jiff::{SignedDuration, Timestamp};
use scenarios::{Account, Disk, Function, contract};

use crate::Demo;
use crate::restored::about;
use crate::text::{paragraph, promise, table};

/// Puts the volumes of a real etcd with three members, which were copied two seconds apart, into
/// the snapshots of this point. Returns the answer of `verify` about them.
pub(crate) async fn read(account: &Account, etcd: &str, slot: Timestamp) -> Demo<VerifyResult> {
    let slot_name = slot.to_string();
    let of_point = |tags: &scenarios::tags::Tags| {
        let is = |key: &str, value: &str| tags.get(key).is_some_and(|found| found == value);
        is("etcd-backup/recovery-point", &slot_name) && is("etcd-backup/etcd-cluster", etcd)
    };
    for snapshot in account
        .snapshots()
        .await
        .iter()
        .filter(|snapshot| of_point(&snapshot.tags))
    {
        let (member, _) = snapshot.tags["etcd-backup/member"]
            .split_once('/')
            .ok_or("a member without its list")?;
        account
            .put_disk(
                &snapshot.id,
                &Disk::fixture(&format!("member-{member}")).bytes,
            )
            .await;
    }
    let verify = Function::named("verify")
        .beside_this()
        .account(account)
        .start()
        .await;
    let event = about(
        etcd,
        serde_json::json!({ "recovery_point": slot.to_string() }),
    );
    Ok(contract::read(verify.invoke(event).await?)?)
}

/// Shows the findings for a set that must start in stages.
pub(crate) fn show(found: &VerifyResult) -> Demo {
    paragraph(
        "Its snapshots contain the volumes of a real etcd, copied two seconds apart while clients \
         wrote to it. verify has read each member's position in raft's log:",
    );
    println!();
    let row = |one: &MemberReport| {
        let [last, commit] = [one.found.wal_last_index, one.found.commit]
            .map(|index| index.unwrap_or_default().to_string());
        [
            one.member.clone(),
            one.found.verdict.to_string(),
            last,
            commit,
        ]
    };
    table(
        ["member", "verdict", "last entry", "committed"],
        &found.members.iter().map(row).collect::<Vec<_>>(),
    );
    println!();
    let set = found
        .set
        .set
        .as_ref()
        .ok_or("verify does not know in which order they can start")?;
    paragraph(&format!(
        "If all members started at once, they could get stuck: {}.",
        set.why
    ));
    println!();
    promise(!set.any_order, "verify says that this set needs an order")
}

/// Attaches the volumes of the first stage to the masters, as if that had happened two minutes ago.
pub(crate) async fn start(
    account: &Account,
    applied: &RestoreResult,
    masters: &[(String, String)],
) -> Demo {
    account
        .clock(&(Timestamp::now() - SignedDuration::from_mins(2)).to_string())
        .await;
    for member in applied
        .members
        .iter()
        .filter(|member| member.stage == Some(1))
    {
        let volume = member
            .new_volume
            .as_ref()
            .ok_or("a member has no new volume")?;
        let master = masters
            .iter()
            .find(|(of, _)| *of == member.member)
            .ok_or("a member has no control-plane node")?;
        account.attach(volume, &master.1, "/dev/xvdu").await;
    }
    account.real_clock().await;
    Ok(())
}
