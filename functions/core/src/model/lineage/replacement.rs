//! Describes how etcd lost its data without a restore, for the alarm, the status and the plans.

use etcd_backup_contract::advice::{Precondition, Remedy, Text};
use etcd_backup_contract::notification::DataReplaced;
use etcd_backup_contract::restore::Mode;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{links, text};

use super::{Branch, Continuity, Lineage, Origin};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::Slot;
use crate::model::point::advice::{accept_data, accept_deletion};
use crate::model::point::retention::REPLACEMENT_RETENTION;
use crate::model::raft::RaftPosition;

/// A replacement of an etcd cluster's data between two recovery points.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the bools are independent")]
pub struct DataReplacement {
    /// The last verified point with the wanted data.
    pub before: Slot,
    /// The first verified point with the new data.
    pub after: Slot,
    /// The unverified points between `before` and `after` that may have either, newest first.
    pub(crate) unverified: Vec<Slot>,
    /// Whether `accept_data` has confirmed the replacement. A node could forge this, so retention
    /// and the alarm must not depend on it.
    pub(crate) is_accepted: bool,
    /// Whether the new data is on different volumes, as in a recreated cluster.
    is_on_new_volumes: bool,
    /// Whether the operator must choose between `before` and a new etcd that ran for over a day.
    has_rival: bool,
    /// Whether etcd still runs on the new data.
    pub(crate) is_current: bool,
    /// A description of how the new data differs from the old.
    difference: String,
}

impl Lineage {
    /// Returns the replacement that brought in the current etcd, unless an operator has accepted it.
    pub(crate) fn unaccepted_replacement(&self) -> Option<DataReplacement> {
        self.replacement(None).filter(|it| !it.is_accepted)
    }

    /// Returns whether that replacement is so recent that a restore comes before any repair.
    pub(crate) fn has_fresh_wipe(&self) -> bool {
        !self.has_run_long(self.current_line()) && self.unaccepted_replacement().is_some()
    }

    /// Returns the replacement that brought in this point's etcd, or else the current one, if that
    /// was less than 30 days earlier. A restore or a repair ends it.
    pub(crate) fn replacement(&self, point: Option<Slot>) -> Option<DataReplacement> {
        let line = point.map_or(self.current_line(), |slot| self.line_at(slot.time()));
        let Origin::Cut {
            parent,
            is_on_new_volumes,
        } = self.lines[line].origin
        else {
            return None;
        };
        let newest = point.or(self.points.keys().next_back().copied())?;
        if newest.since(self.lines[line].first_point?) >= REPLACEMENT_RETENTION {
            return None;
        }
        let mut new_points = self.points_on(line);
        let (after, new) = new_points.find_map(|(slot, it)| Some((slot, it.position.as_ref()?)))?;

        let earlier = Branch::new(self, parent, None);
        let copy = earlier.restored_copy();
        let mut before = copy.and_then(|it| Some((it.slot, it.position.as_ref()?)));
        let mut unverified = Vec::new();
        for (slot, point) in earlier.points_before(after) {
            let is_wanted = earlier.continuity(slot) != Continuity::Replaced;
            if let Some(old) = point.position.as_deref().filter(|_| is_wanted) {
                before = Some((slot, old));
                break;
            }
            let is_in_doubt = matches!(point.link, Continuity::Unproven(_));
            if point.awaits_verdict() && (is_wanted || is_in_doubt) {
                unverified.push(slot);
            }
        }
        let (before, old) = before?;
        Some(DataReplacement {
            before,
            after,
            unverified,
            is_accepted: self.lines[line].is_accepted,
            is_on_new_volumes,
            has_rival: Branch::new(self, line, None).rival().is_some(),
            is_current: line == self.current_line(),
            difference: describe_differences(old, new),
        })
    }
}

fn describe_interval(before: Slot, after: Slot) -> String {
    format!("between {} and {}", before.readable(), after.readable())
}

/// Describes how two positions differ, such as `revision 4 instead of 9000`.
fn describe_differences(old: &RaftPosition, new: &RaftPosition) -> String {
    let mut differences = Vec::new();
    if let (Some(old), Some(new)) = (old.cluster, new.cluster)
        && old != new
    {
        differences.push(format!("cluster id {new:x} instead of {old:x}"));
    }
    if let (Some(old), Some(new)) = (old.revision, new.revision)
        && old != new
    {
        differences.push(format!("revision {new} instead of {old}"));
    }
    if differences.is_empty() {
        differences.push(format!("log position {} instead of {}", new.last, old.last));
    }
    differences.join(", ")
}

impl DataReplacement {
    /// Returns whether both replacements may have happened at the same time.
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        self.before < other.after && other.before < self.after
    }

    /// Describes the replacement, and what to do if it was intended or not.
    pub(crate) fn explanation(&self, etcd_cluster: &EtcdClusterId) -> Text {
        let Self {
            before,
            after,
            difference,
            ..
        } = self;
        let interval = describe_interval(*before, *after);
        let mut message = text![
            "the data of {etcd_cluster} was replaced {interval}, and no restore or \
             undo explains that: {difference}. "
        ];
        if self.is_on_new_volumes {
            message.push(text![
                Precondition::DeletedOnPurpose,
                " and created it again, ",
                accept_deletion(&etcd_cluster.cluster, None),
                ". "
            ]);
        }
        message.push(text![
            Precondition::DataReplacedOnPurpose,
            ", such as by an etcd-manager restore, ",
            accept_data(etcd_cluster),
            ". ",
            Precondition::DataReplacedByMistake,
            ", follow ",
            links::EMPTY_OR_STALE_ETCD
        ]);
        message
    }

    fn message(&self, etcd_cluster: &EtcdClusterId) -> Text {
        let mut plan = etcd_cluster.event(Mode::Plan);
        if !self.is_current {
            // If an unverified point turns out to hold the new etcd, its plan falls back.
            let last = self.unverified.first().unwrap_or(&self.before);
            plan.recovery_point = Some(last.to_string());
        } else if !self.has_rival && etcd_cluster.is_main() {
            // Whatever wipes one etcd cluster usually wipes all. This plan offers all that need it.
            plan.etcd_cluster = None;
        }
        let purpose = if self.has_rival && self.is_current {
            "To choose between the new data and"
        } else {
            "To plan the restore of"
        };
        let message = self.explanation(etcd_cluster);
        text![
            message,
            ". {purpose} the last point before the change, which is kept for 30 days, ",
            Remedy::send(plan)
        ]
    }

    /// Returns the `DataReplaced` warning for this replacement.
    #[must_use]
    pub fn warning(&self, etcd_cluster: &EtcdClusterId) -> Warning {
        let Self { before, after, .. } = self;
        let message = if self.is_accepted {
            let (interval, before) = (describe_interval(*before, *after), before.readable());
            text![
                "the data of {etcd_cluster} was replaced {interval}, and that was \
                 accepted as intended. The last recovery point with the earlier data is {before}"
            ]
        } else {
            self.message(etcd_cluster)
        };
        etcd_cluster.warning(WarningType::DataReplaced, message)
    }

    /// Returns that warning for a plan, which offers the earlier data itself.
    pub(crate) fn finding(&self, etcd_cluster: &EtcdClusterId) -> Warning {
        if self.is_accepted {
            return self.warning(etcd_cluster);
        }
        etcd_cluster.warning(WarningType::DataReplaced, self.explanation(etcd_cluster))
    }

    /// Builds the detail of the `Etcd Data Replaced` event.
    #[must_use]
    pub fn notification(&self, etcd_cluster: &EtcdClusterId) -> DataReplaced {
        DataReplaced {
            cluster: etcd_cluster.cluster.to_string(),
            etcd_cluster: etcd_cluster.name.to_string(),
            recovery_point: self.after.time(),
            last_before: self.before.time(),
            message: self.message(etcd_cluster),
        }
    }
}
