//! Reads a restore's new volumes from EC2.

use etcd_backup_core::contract::restore::{MemberReport, RestoreResult};
use scenarios::Account;
use scenarios::observed::{Snapshot, Volume};

use crate::Demo;
use crate::text::promise;

/// Returns the new volumes, and checks their snapshots. `old` has the volumes before the restore,
/// in the same order.
pub(crate) async fn made(
    account: &Account,
    applied: &RestoreResult,
    old: &[Volume],
) -> Demo<Vec<Volume>> {
    let volumes = account.volumes().await;
    let snapshots = account.snapshots().await;
    let new = |member: &MemberReport| {
        volumes
            .iter()
            .find(|volume| member.new_volume.as_ref() == Some(&volume.id))
            .cloned()
    };
    let new: Vec<Volume> = applied.members.iter().filter_map(new).collect();
    let point = applied.recovery_point.map(|slot| slot.to_string());
    let is_of = |snapshot: &Snapshot, old: &Volume| {
        snapshot.volume == old.id
            && snapshot.tags.get("etcd-backup/recovery-point") == point.as_ref()
    };
    let is_made = |((new, old), member): ((&Volume, &Volume), &MemberReport)| {
        let source = snapshots
            .iter()
            .find(|snapshot| member.snapshot.as_ref() == Some(&snapshot.id));
        new.snapshot == member.snapshot && source.is_some_and(|source| is_of(source, old))
    };
    promise(
        new.len() == old.len() && new.iter().zip(old).zip(&applied.members).all(is_made),
        "EC2 has the new volumes, each made from that point's snapshot of the old one",
    )?;
    Ok(new)
}
