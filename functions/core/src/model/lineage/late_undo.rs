//! Finds the writes that an undo has left behind on restored volumes that ran for more than a day.
//!
//! Snapshots cannot tell an undo from an old volume that returns by accident, as when Terraform puts
//! its tags back. So either is reported, and the recommendation follows the volumes in use.

use std::collections::BTreeMap;
use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, Text};
use etcd_backup_contract::notification::DataReplaced;
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};
use jiff::Timestamp;

use super::MAX_IGNORED_RUN;
use super::branch::{LongRun, long_run};
use super::{Branch, LineId, Lineage, Origin};
use crate::model::ec2::ids::{EtcdClusterId, VolumeId};
use crate::model::ec2::slot::Slot;
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::point::retention::REPLACEMENT_RETENTION;

/// A return to the volumes from before a restore, more than a day after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LateUndo {
    /// The points that it has left behind.
    pub left: LongRun,
    /// The first verified point since.
    pub after: Option<Slot>,
    /// Whether a restore would also discard a new etcd, about which the operator must be asked.
    has_rival: bool,
    /// Whether a quorum is intact. Otherwise `replace` could discard a survivor without a question.
    is_intact: bool,
    /// The line that etcd left, and when.
    from: LineId,
    at: Timestamp,
}

/// Writes that stay wanted although a late undo has left them behind, because it returned to a new
/// etcd. Discarding them would leave only that etcd, which may be empty, and older points of the
/// same data.
#[derive(Debug, Clone, Copy)]
pub(super) struct SparedRun {
    /// The line that counts as having replaced these writes, instead of its parent's.
    new_etcd: LineId,
    line: LineId,
    undone_at: Timestamp,
}

impl Lineage {
    /// Returns the late undos of the last 30 days, oldest first, unless a restore has brought their
    /// data back.
    pub(crate) fn late_undos(&self) -> Vec<LateUndo> {
        let mut undos = Vec::new();
        for (&(_, from), &(time, to)) in self.moves.iter().zip(self.moves.iter().skip(1)) {
            let fork = self.first_undone_fork(from, to);
            let Some(left) = fork.and_then(|fork| Branch::new(self, from, None).run_since(fork))
            else {
                continue;
            };
            let mut later = self.points.range(left.last..).skip(1);
            let newest = self.points.keys().next_back();
            let is_old = newest.is_some_and(|it| it.since(left.last) >= REPLACEMENT_RETENTION);
            let is_spared = self.spared_run.is_some_and(|it| it.undone_at == time);
            if !is_old && (is_spared || !self.has_writes_from(left.first.time())) {
                let after = later.find(|(_, it)| it.started >= time && it.position.is_some());
                let after = after.map(|(slot, _)| *slot);
                undos.push(LateUndo {
                    left,
                    after,
                    has_rival: self.branch(None).rival().is_some(),
                    is_intact: self.is_intact,
                    from,
                    at: time,
                });
            }
        }
        undos
    }

    /// Finds the run to spare. With a rival there is none, because the operator is then asked.
    pub(super) fn find_spared_run(&self) -> Option<SparedRun> {
        let branch = self.branch(None);
        let new_etcd = branch.new_etcds().last()?.root();
        let undo = self.late_undos().pop()?;
        let left = Branch::new(self, undo.from, None);
        let mut points = self.points.iter();
        let lacks_wanted_point = points.any(|(&slot, point)| {
            point.has_quorum
                && branch.continuity(slot).is_wanted()
                && !left.includes(point.line, slot.time())
        });
        if lacks_wanted_point || left.root() != branch.root() || branch.rival().is_some() {
            return None;
        }
        Some(SparedRun {
            new_etcd,
            line: left.wanted_line(),
            undone_at: undo.at,
        })
    }

    /// Returns the line of the spared run, if this new etcd had replaced it by then.
    pub(super) fn spared_line(&self, new_etcd: LineId, as_of: Option<Timestamp>) -> Option<LineId> {
        let spared = self.spared_run.filter(|it| it.new_etcd == new_etcd)?;
        let is_undone = as_of.is_none_or(|as_of| as_of >= spared.undone_at);
        is_undone.then_some(spared.line)
    }

    /// Returns the line of the earliest restore that a move has undone.
    fn first_undone_fork(&self, from: LineId, to: LineId) -> Option<LineId> {
        let (mut line, mut fork) = (from, None);
        while line > to {
            line = match self.lines[line].origin {
                Origin::Fork { replaced, .. } => {
                    fork = Some(line);
                    replaced
                }
                Origin::Cut { parent, .. } => parent,
                Origin::Start => return None,
            };
        }
        fork.filter(|_| line == to)
    }

    /// Warns that an undo will raise the `DataReplaced` alarm, if etcd has run on the `restored`
    /// volumes for more than a day.
    pub(crate) fn undo_alarm_warning(
        &self,
        id: &EtcdClusterId,
        points: &[RecoveryPoint],
        restored: &BTreeSet<&VolumeId>,
    ) -> Option<Warning> {
        let mut oldest_first = points.iter().rev();
        let first = oldest_first.find(|point| !point.source_volumes().is_disjoint(restored))?;
        let fork = self.points.get(&first.slot)?.line;
        // A member that was restored beside running peers begins no line.
        let is_rollback = matches!(self.lines[fork].origin, Origin::Fork { .. })
            && self.lines[fork].first_point == Some(first.slot);
        if !is_rollback {
            return None;
        }
        let long_run = self.branch(None).run_since(fork)?;
        let last = long_run.last.readable();
        let message = format!(
            "the restored volumes of {id} ran for more than a day, so expect the `DataReplaced` \
             alarm once, after the next verified backup. Recovery point {last} has their data"
        );
        Some(id.warning(WarningType::LateUndo, message))
    }
}

impl Branch<'_> {
    /// Returns the runs of more than a day that etcd had left for earlier data by the branch's time,
    /// each with its first point: those of late undos, and of rivals.
    pub(crate) fn left_behind(&self) -> Vec<(Slot, Self)> {
        let lineage = self.lineage;
        let is_past = |time| self.as_of.is_none_or(|as_of| as_of >= time);
        let mut runs = Vec::new();
        for undo in lineage.late_undos() {
            if is_past(undo.at) {
                runs.push((undo.left.first, Self::new(lineage, undo.from, self.as_of)));
            }
        }
        for (&(_, from), &(time, to)) in lineage.moves.iter().zip(lineage.moves.iter().skip(1)) {
            if to < from && is_past(time) {
                let left = Self::new(lineage, from, self.as_of);
                runs.extend(
                    left.rivals()
                        .filter_map(|it| Some((it.first_of_new_etcd()?, it))),
                );
            }
        }
        runs
    }

    /// Returns the branch's points since the restore that began this line, if they span over a day.
    /// The last is offered for a restore, so those with duplicate volumes do not count.
    fn run_since(&self, fork: LineId) -> Option<LongRun> {
        let points = self.lineage.points.iter();
        let points = points.filter(|(_, point)| !point.has_duplicates);
        let points = points.map(|(slot, point)| (*slot, point));
        long_run(points.filter(|(slot, it)| it.line >= fork && self.includes(it.line, slot.time())))
    }
}

impl LateUndo {
    /// Names the last point that was left behind, without a final period.
    pub(crate) fn finding(&self) -> Text {
        let last = self.left.last.readable();
        text![
            "an undo has left behind more than a day of writes, which end at ",
            Text::subject(last)
        ]
    }

    /// Returns whether another etcd cluster's volumes returned after the same run. The members share
    /// their nodes, so one replacement of those brings back all old volumes.
    pub(crate) fn has_same_cause(&self, other: &Self) -> bool {
        !self.has_rival
            && !other.has_rival
            && self.left.last.since(other.left.last).abs() <= MAX_IGNORED_RUN
    }

    /// Returns the event that plans the restore of the writes that were left behind.
    pub(crate) fn plan_event(&self, id: &EtcdClusterId) -> Event {
        Event {
            recovery_point: (!self.has_rival).then(|| self.left.last.to_string()),
            replace: (self.is_intact && !self.has_rival).then_some(true),
            ..id.event(Mode::Plan)
        }
    }

    fn message(&self, id: &EtcdClusterId, plan: Event) -> Text {
        let purpose = if self.has_rival {
            "To choose between those writes and the new etcd,"
        } else {
            "To plan the restore of those writes,"
        };
        let first = self.left.first.readable();
        let details = text![
            "{id} ran on restored volumes from {first}, and then returned to the old ones. If you \
             undid that restore, there is nothing to do. Otherwise something has tagged the old \
             volumes again, as Terraform does without an import. {purpose} ",
            Remedy::send(plan)
        ];
        Text::from_steps([self.finding(), details])
    }

    pub(crate) fn warning(&self, id: &EtcdClusterId) -> Warning {
        id.warning(WarningType::LateUndo, self.message(id, self.plan_event(id)))
    }

    /// Builds the detail of the `Etcd Data Replaced` event, once a later point is verified.
    pub(crate) fn notification(&self, id: &EtcdClusterId) -> Option<DataReplaced> {
        Some(DataReplaced {
            cluster: id.cluster.to_string(),
            etcd_cluster: id.name.to_string(),
            recovery_point: self.after?.time(),
            last_before: self.left.last.time(),
            message: self.message(id, self.plan_event(id)),
        })
    }
}

/// Returns a warning for each undo. Those with the same cause have one event for all.
pub(crate) fn late_undo_warnings(undos: &[(&EtcdClusterId, LateUndo)]) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for (id, undo) in undos {
        let mut parts = BTreeMap::from([(id.main_first(), undo.plan_event(id))]);
        for (other, its_undo) in undos {
            if other.cluster == id.cluster && its_undo.has_same_cause(undo) {
                parts
                    .entry(other.main_first())
                    .or_insert(its_undo.plan_event(other));
            }
        }
        let plan = Event::join(parts.into_values()).unwrap_or_default();
        warnings.push(id.warning(WarningType::LateUndo, undo.message(id, plan)));
    }
    warnings
}
