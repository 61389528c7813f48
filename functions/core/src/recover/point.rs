//! Chooses the recovery point of an etcd cluster. What counts is what this run has read in it.

use jiff::Timestamp;

use super::observed::Observed;
use super::propose::{Halt, by_hand_for};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::findings::Findings;
use crate::contract::warning::{Warning, WarningType};
use crate::ec2::ids::{EtcdCluster, EtcdClusterId};
use crate::ec2::slot::Slot;
use crate::ec2::{printable, tags};
use crate::point::recovery_point::{RecoveryPoint, group};
use crate::point::replaced_data::{self, KEPT_FOR, Replacement};
use crate::raft::verdict::{self, Verdict};
use crate::snapshot::{OurSnapshot, Snapshot};
use crate::text;

/// The snapshots as if `verify` had tagged them with what was read. It tags none, because a stack's function would then
/// skip them, and raise no alarm.
pub(super) fn as_read(observed: &Observed, now: Timestamp) -> Vec<Snapshot> {
    let mut snapshots = observed.snapshots.clone();
    for snapshot in &mut snapshots {
        let is_corrupt =
            snapshot.tags.get(tags::VERIFIED).and_then(|value| verdict::read(value)) == Some(Verdict::Corrupt);
        if let Some(found) = observed.found.get(&snapshot.id).filter(|_| !is_corrupt) {
            snapshot.tags.insert(tags::VERIFIED.to_owned(), found.verified(now).to_string());
        }
    }
    snapshots
}

/// The recovery points of one etcd cluster, newest first.
pub(super) struct Points<'a> {
    pub observed: &'a Observed,
    pub etcd_cluster: EtcdClusterId,
    pub all: Vec<RecoveryPoint>,
}

impl<'a> Points<'a> {
    pub(super) fn of(observed: &'a Observed, snapshots: &[Snapshot], name: &EtcdCluster) -> Self {
        let etcd_cluster = observed.id_of(name);
        let all =
            group(snapshots.iter().filter_map(Snapshot::ours).collect()).remove(&etcd_cluster).unwrap_or_default();
        Self { observed, etcd_cluster, all }
    }

    /// Those that count, and have nothing from after this time. A slot's own time means that slot.
    pub(super) fn up_to(&self, at: Option<Timestamp>) -> impl Iterator<Item = &RecoveryPoint> {
        let is_before = move |point: &&RecoveryPoint| {
            let is_taken = |at| point.slot.time() < at && point.chosen().values().all(|one| one.started <= at);
            at.is_none_or(|at| point.slot.time() == at || is_taken(at))
        };
        self.all.iter().filter(is_before).filter(|point| point.counts())
    }

    /// The newest of these in which each member has an etcd, and whose members can start in a known order.
    pub(super) fn restorable(&self, at: Option<Timestamp>) -> Result<Option<&RecoveryPoint>, Halt> {
        let is_archived = |one: &&OurSnapshot| self.observed.snapshot(&one.id).is_some_and(|it| it.archived);
        for point in self.up_to(at).filter(|point| !point.chosen().values().any(is_archived)) {
            self.read(point)?;
            if point.chosen().values().all(|one| one.position().is_some()) && point.set().order().is_some() {
                return Ok(Some(point));
            }
        }
        Ok(None)
    }

    fn read(&self, point: &RecoveryPoint) -> Result<(), Halt> {
        let ids = point.chosen().into_values().map(|one| one.id.clone());
        let unread: Vec<_> = ids.filter(|id| !self.observed.found.contains_key(id)).collect();
        if unread.is_empty() { Ok(()) } else { Err(Halt::Read(unread)) }
    }

    pub(super) fn chosen(&self, at: Option<Timestamp>) -> Result<&RecoveryPoint, Halt> {
        self.restorable(at)?.ok_or_else(|| {
            let until = at.map(|at| format!(" up to {}", Slot::at(at))).unwrap_or_default();
            let newest = self.up_to(at).next().map(RecoveryPoint::chosen).unwrap_or_default();
            let why = newest.iter().filter(|(_, one)| one.position().is_none()).find_map(|(member, one)| {
                let Findings { verdict, reason, .. } = self.observed.found.get(&one.id)?;
                let reason = reason.as_ref().map(|it| format!(": {}", printable::sentence(it.trim_end_matches('.'))));
                Some(format!(
                    "In the newest, member {member} has the verdict {verdict}{}. ",
                    reason.unwrap_or_default()
                ))
            });
            let message = text![
                format!("{} has no complete recovery point{until} in which all members can start. ", self.etcd_cluster),
                why.unwrap_or_default(),
                by_hand_for(&self.etcd_cluster, None),
            ];
            Refusal::new(RefusalKind::NoSuchRecoveryPoint, message).into()
        })
    }

    /// The replacement, if this point has other data than the points before. A new etcd on blank volumes is as sound as any
    /// other, so the last point of the volumes before is read too.
    pub(super) fn replacement(&self, point: &RecoveryPoint) -> Result<Option<Replacement>, Halt> {
        let own = point.chosen();
        let is_replaced = |one: &&&OurSnapshot| {
            own.get(&one.lineage.member).is_some_and(|now| now.volume.made_blank && now.volume.id != one.volume.id)
        };
        let older = self.up_to(None).filter(|older| older.slot < point.slot && point.slot.since(older.slot) < KEPT_FOR);
        let mut older = older.filter(|older| older.chosen().values().filter(is_replaced).count() * 2 > own.len());
        older.next().map_or(Ok(()), |before| self.read(before))?;
        Ok(replaced_data::recent(&self.all, point))
    }

    /// The warning that newer points were asked for, and cannot be restored.
    pub(super) fn passed_over(&self, chosen: &RecoveryPoint, at: Option<Timestamp>) -> Option<Warning> {
        let is_newer = |point: &&RecoveryPoint| point.slot > chosen.slot && at.is_none_or(|at| point.slot.time() <= at);
        let newer = self.all.iter().filter(is_newer).count();
        let (name, points) = (&self.etcd_cluster.name, if newer == 1 { "point" } else { "points" });
        let message = format!(
            "{name} has {newer} newer recovery {points}, which cannot be used: incomplete, damaged, or of blank volumes"
        );
        (newer > 0).then(|| self.etcd_cluster.warning(WarningType::NewerPointPassedOver, message))
    }
}
