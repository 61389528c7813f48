//! Checks that leaving behind more than a day of writes is never silent.

use etcd_backup_contract::humanize::format_utc;
use etcd_backup_contract::notification::DataReplaced;
use jiff::{SignedDuration, Timestamp};

use super::History;
use super::ledger::Writes;
use super::operator::Conversation;
use super::storage::{Switch, UsablePoint, slot};
use super::violation::Fault;
use crate::model::ec2::tags;

const DAY: SignedDuration = SignedDuration::from_hours(24);
const NAMED_FOR: SignedDuration = SignedDuration::from_hours(30 * 24);

/// An undo of restored volumes whose points span more than a day.
#[derive(Clone)]
pub(super) struct LateUndo {
    at: Timestamp,
    /// The points of the restored volumes, oldest first.
    left: Vec<Timestamp>,
    /// The writes that only those points have.
    writes: Writes,
    is_reported: bool,
    /// Whether no failover has followed.
    pub is_in_this_region: bool,
}

impl LateUndo {
    fn is_subject_of(&self, alarm: &DataReplaced) -> bool {
        self.left.contains(&alarm.last_before) && alarm.recovery_point > self.at
    }

    /// Returns whether the returned volumes have been in use ever since.
    fn is_last_of(&self, switches: &[Switch]) -> bool {
        switches.last().is_some_and(|last| last.at == self.at)
    }
}

fn spans_a_day(slots: &[Timestamp]) -> bool {
    let ends = slots.first().zip(slots.last());
    ends.is_some_and(|(first, last)| last.duration_since(*first) > DAY)
}

impl History {
    /// Notes the undo of all but the first `remaining` restores, before the ledger records it.
    pub(super) fn note_late_undo(&mut self, remaining: usize) {
        let Some(restored_at) = self.leftovers.restore_times.get(remaining) else {
            return;
        };
        let (kept, returned) = (self.ledger.undiscarded(), self.live_data());
        let mut left: Vec<&UsablePoint> = self.leftovers.taken.values().collect();
        left.retain(|point| point.started > *restored_at && kept.contains(&point.last_write));
        let slots: Vec<Timestamp> = left.iter().map(|point| point.slot).collect();
        if spans_a_day(&slots) {
            let writes: Writes = left.iter().map(|point| point.last_write).collect();
            self.ledger.late_undos.push(LateUndo {
                at: self.life.sim.now,
                left: slots,
                writes: &writes - &returned,
                is_reported: false,
                is_in_this_region: true,
            });
        }
    }

    /// Returns the last late undo, if it is recent, and its writes are still left behind.
    fn open_late_undo(&self) -> Option<&LateUndo> {
        let undo = self.ledger.late_undos.last()?;
        let is_recent = self.life.sim.now.duration_since(*undo.left.last()?) < NAMED_FOR;
        let is_left =
            !undo.writes.is_empty() && undo.writes.is_disjoint(&self.ledger.undiscarded());
        (is_recent && is_left && undo.is_in_this_region).then_some(undo)
    }

    /// Returns the last of this region's verified points that a late undo has left behind.
    pub(super) fn last_point_left_behind(&self) -> Option<UsablePoint> {
        let undo = self.open_late_undo()?;
        let last = undo.left.last()?;
        let mut points = self.usable_points().into_iter();
        points.find(|point| point.slot == *last && point.is_verified)
    }

    /// Returns the writes that a late undo has left behind, if a new etcd has run since, and no point
    /// has more of the wanted data than they do.
    pub(super) fn spared_writes(&self) -> Writes {
        let Some(undo) = self.open_late_undo() else {
            return Writes::new();
        };
        let mut spared = Writes::new();
        let points = self.usable_points_and_copies();
        let mut with_wanted_data = points
            .iter()
            .map(|point| point.last_write)
            .collect::<Writes>();
        with_wanted_data.retain(|write| self.ledger.kept.wanted.contains(write));
        if !self.ledger.kept.unaccepted.is_empty() {
            let logs = undo.writes.iter().map(|write| self.log(Some(*write)));
            spared.extend(
                logs.filter(|log| log.is_superset(&with_wanted_data))
                    .flatten(),
            );
        }
        spared
    }

    pub(super) fn is_about_late_undo(&self, alarm: &DataReplaced) -> bool {
        let mut undos = self.ledger.late_undos.iter();
        undos.any(|undo| undo.is_subject_of(alarm))
    }

    /// Checks that exactly one alarm follows, once a point is verified.
    pub(super) fn check_late_undo_alarm(&mut self, has_verified: bool) -> Option<Fault> {
        let alarms = self.life.data_alarms.clone();
        for undo in &mut self.ledger.late_undos {
            let own = alarms.iter().filter(|alarm| undo.is_subject_of(alarm));
            let has_wrong_point = own
                .clone()
                .any(|it| undo.left.last() != Some(&it.last_before));
            let is_repeated = own.count() + usize::from(undo.is_reported) > 1;
            // A wipe of the returned volumes raises the alarm in its place.
            undo.is_reported |= !alarms.is_empty();
            if has_wrong_point || is_repeated {
                return Some(Fault::FalseAlarm);
            }
        }
        let undo = self.open_late_undo()?;
        let is_due = has_verified && undo.is_last_of(&self.leftovers.switches);
        (is_due && !undo.is_reported).then_some(Fault::NoUndoAlarm)
    }

    /// Checks that the summary of `{}`, or of a plan, names the last point that was left behind.
    pub(super) fn check_late_undo_is_named(&self, conversation: &Conversation) -> Option<Fault> {
        let undo = self.open_late_undo()?;
        // Otherwise, no backup shows more than a restore, whose plan has named the point.
        let mut switches = self.leftovers.switches.iter();
        let is_visible = undo.is_last_of(&self.leftovers.switches)
            || switches.any(|switch| switch.at == undo.at && self.is_backed_up(switch));
        let last = undo.left.last().filter(|_| is_visible)?;
        // Nothing shows that a later point of those volumes is damaged until it is verified.
        let volume = &self.leftovers.taken[last].volume;
        let unverified = self
            .own_snapshots()
            .filter(|it| it.volume == *volume && !it.tags.contains_key(tags::VERIFIED));
        let later = unverified.filter_map(slot).filter(|slot| slot > last);
        let is_named = later.chain([*last]).any(|point| {
            conversation.summaries.contains(&format_utc(point))
                || conversation.point() == Some(point)
        });
        (!is_named).then_some(Fault::SilentUndo)
    }

    /// Checks the same in the standby, if its copies show the undo.
    pub(super) fn check_copied_late_undo(&self, rollback: &Conversation) -> Option<Fault> {
        let undo = self.open_late_undo()?;
        let alarms = &self.leftovers.copy_alarms;
        if alarms.iter().filter(|it| undo.is_subject_of(it)).count() > 1 {
            return Some(Fault::FalseAlarm);
        }
        let mut copied: Vec<Timestamp> = self.usable_copies().iter().map(|it| it.slot).collect();
        let has_later_copy = copied.last().is_some_and(|last| *last > undo.at);
        copied.retain(|slot| undo.left.contains(slot));
        let source = &self.other.as_ref()?.leftovers;
        if !has_later_copy || !spans_a_day(&copied) || !undo.is_last_of(&source.switches) {
            return None;
        }
        if !alarms.iter().any(|alarm| alarm.recovery_point > undo.at) {
            return Some(Fault::NoUndoAlarm);
        }
        let is_of_copies = rollback.plan.as_ref()?.source_region.is_some();
        let is_named = rollback.summaries.contains(&format_utc(*copied.last()?));
        (is_of_copies && !is_named).then_some(Fault::SilentUndo)
    }
}
