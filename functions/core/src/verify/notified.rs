//! Decides what notifications about our snapshots require. A recovery point is complete when its
//! last snapshot is. The notification of that snapshot makes `verify` examine all snapshots of the
//! point together.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use super::periodic::Periodic;
use super::plan::{Examination, Observed};
use super::planner::{examination, members};
use super::request::{Reads, Settings};
use crate::contract::backup::{Action, MemberReport, PointReport};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::SnapshotId;
use crate::model::ec2::printable;
use crate::model::point::failed_backup::FailedBackup;
use crate::model::point::recovery_point::{RecoveryPoint, group, millis};
use crate::model::raft::verdict;
use crate::model::snapshot::{OurSnapshot, Snapshot};

/// For this long after its reading began, a snapshot is assumed to be read by another run. Reading
/// a point takes seconds, and a message comes again after a quarter of an hour.
const STILL_READ: SignedDuration = SignedDuration::from_mins(5);

/// What was observed around a batch.
pub(super) struct Seen<'a> {
    observed: &'a Observed,
    settings: &'a Settings,
    now: Timestamp,
    pub ours: BTreeMap<SnapshotId, OurSnapshot>,
}

/// Our snapshots, of the clusters that are looked after.
pub(super) fn ours(observed: &Observed, settings: &Settings) -> BTreeMap<SnapshotId, OurSnapshot> {
    let ours = observed.snapshots.iter().filter_map(Snapshot::ours);
    let looked_after = ours.filter(|one| {
        settings
            .clusters
            .contains(&one.lineage.etcd_cluster.cluster)
    });
    looked_after.map(|one| (one.id.clone(), one)).collect()
}

impl<'a> Seen<'a> {
    pub(super) fn new(observed: &'a Observed, settings: &'a Settings, now: Timestamp) -> Self {
        Self {
            observed,
            settings,
            now,
            ours: ours(observed, settings),
        }
    }

    /// The report of a backup whose snapshot failed, or why there is nothing to tell.
    pub(super) fn failed(
        &self,
        ours: &OurSnapshot,
        cause: Option<&str>,
    ) -> Result<FailedBackup, String> {
        backup_failed(ours, &self.point_of(ours), cause, &self.observed.unreadable)
    }

    /// The examinations that completed snapshots of one point require, with warnings, or why there
    /// are none. A notification can come twice: if all its snapshots already have a verdict, none
    /// is read again.
    pub(super) fn completed(
        &self,
        notified: &[&OurSnapshot],
    ) -> Result<(Vec<Examination>, Vec<Warning>), String> {
        let readable: Vec<&OurSnapshot> = notified
            .iter()
            .copied()
            .filter(|ours| self.is_readable(ours))
            .collect();
        let Some(first) = readable.first() else {
            let ids: Vec<&str> = notified.iter().map(|ours| ours.id.as_str()).collect();
            return Err(format!(
                "{}: has failed since, or is in the Recycle Bin or the archive tier",
                ids.join(", ")
            ));
        };
        let point = self.point_of(first);
        let not_now = |why: String| {
            format!(
                "{}, {}, is not read now: {why}",
                first.slot, first.lineage.etcd_cluster
            )
        };
        self.is_due(&point).map_err(not_now)?;
        let (mut list, refusals) = members(self.observed, &point, false);
        let surplus = readable
            .iter()
            .filter(|ours| !list.iter().any(|one| one.snapshot == ours.id));
        let surplus: Vec<Examination> = surplus
            .map(|ours| examination(&point, ours, false))
            .collect();
        list.extend(surplus);
        if list.iter().all(|one| one.was.is_some()) {
            return Err(not_now("it already has a verdict".to_owned()));
        }
        let not_read = refusals.into_iter().map(|one| {
            first
                .lineage
                .etcd_cluster
                .warning(WarningType::NotExamined, one.message)
        });
        Ok((
            list,
            self.observed
                .unreadable
                .iter()
                .cloned()
                .chain(not_read)
                .collect(),
        ))
    }

    fn is_readable(&self, ours: &OurSnapshot) -> bool {
        ours.state.is_good()
            && self
                .observed
                .find(&ours.id)
                .is_some_and(|snapshot| !snapshot.archived)
    }

    /// An error says why the point is not read now.
    fn is_due(&self, point: &RecoveryPoint) -> Result<(), String> {
        let (complete, taken) = (point.chosen(), point.taken());
        let pending = taken
            .keys()
            .filter(|one| !complete.contains_key(*one))
            .map(|one| one.as_str());
        let pending: Vec<&str> = pending.collect();
        if !pending.is_empty() {
            return Err(format!(
                "it is read when all its snapshots are complete; still pending: {}",
                pending.join(", ")
            ));
        }
        let begun = point
            .snapshots
            .iter()
            .filter_map(|one| verdict::begun_at(one.verified.as_deref()?))
            .max();
        if let Some(begun) = begun.filter(|begun| self.now.duration_since(*begun) < STILL_READ) {
            return Err(format!("another run has been reading it since {begun}"));
        }
        match self.settings.reads {
            Reads::Periodic(periodic) => self.is_due_in(periodic, point),
            Reads::All => Ok(()),
            Reads::Off => Err("`VERIFY=off` only reports failed snapshots".to_owned()),
        }
    }

    /// An error says that another point of the period is read, or that none is complete yet.
    fn is_due_in(&self, periodic: Periodic, point: &RecoveryPoint) -> Result<(), String> {
        let etcd_cluster = point.snapshots.first().map(|one| &one.lineage.etcd_cluster);
        let all = self
            .ours
            .values()
            .filter(|one| Some(&one.lineage.etcd_cluster) == etcd_cluster);
        let points = group(all.cloned().collect())
            .into_values()
            .next()
            .unwrap_or_default();
        let told = match periodic.due(&points, point.slot, self.now) {
            Some(due) if due.slot == point.slot => return Ok(()),
            Some(due) => format!("this time it reads that of {}", due.slot),
            None => "none is complete yet".to_owned(),
        };
        let hours = periodic.every.length().as_hours();
        Err(format!(
            "`verify` reads one recovery point every {hours} hours, and {told}"
        ))
    }

    /// The snapshot's point, as far as it was observed.
    fn point_of(&self, ours: &OurSnapshot) -> RecoveryPoint {
        let of_point = self.ours.values().filter(|one| {
            one.lineage.etcd_cluster == ours.lineage.etcd_cluster && one.slot == ours.slot
        });
        RecoveryPoint::new(ours.slot, of_point.cloned().collect())
    }
}

/// The report of a backup that failed in this one member. An error if there is nothing to report:
/// another snapshot of the member for this slot was observed.
pub(super) fn backup_failed(
    failed: &OurSnapshot,
    point: &RecoveryPoint,
    cause: Option<&str>,
    unreadable: &[Warning],
) -> Result<FailedBackup, String> {
    let (id, slot, lineage) = (&failed.id, failed.slot, &failed.lineage);
    if let Some(other) = point.taken().get(&lineage.member) {
        return Err(format!(
            "{id} failed, and {slot} has {} of {lineage}",
            other.id
        ));
    }
    let why = cause
        .or(failed.state_message.as_deref())
        .unwrap_or("EC2 does not say why");
    let error = format!("snapshot {id} failed: {}", printable::sentence(why));
    let failure = format!("slot {slot}: {lineage}: {error}");
    Ok(FailedBackup::new(
        slot,
        vec![reported(point, failed, error)],
        unreadable.to_vec(),
        failure.into(),
    ))
}

fn reported(point: &RecoveryPoint, failed: &OurSnapshot, error: String) -> PointReport {
    let member = MemberReport {
        member: Some(failed.lineage.member.to_string()),
        zone: Some(failed.volume.zone.to_string()),
        volume: Some(failed.volume.id.to_string()),
        snapshot: Some(failed.id.to_string()),
        action: Action::Failed,
        error: Some(error.into()),
    };
    PointReport {
        cluster: failed.lineage.etcd_cluster.cluster.to_string(),
        etcd_cluster: failed.lineage.etcd_cluster.name.to_string(),
        state: point.state(),
        skew_ms: point.skew().map(millis),
        members: vec![member],
    }
}
