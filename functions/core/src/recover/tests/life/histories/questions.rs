//! Checks the question between etcds: that it is asked when it must be, and has every answer.

use std::collections::BTreeSet;

use etcd_backup_contract::restore::Event;
use jiff::{SignedDuration, Timestamp};

use super::History;
use super::ledger::Writes;
use super::operator::Conversation;
use super::storage::UsablePoint;
use super::violation::Fault;
use crate::recover::tests::life::etcds::blank_disk;

const DAY: SignedDuration = SignedDuration::from_hours(24);

impl History {
    /// Returns those of the points by which their etcd had run for more than a day. Only points
    /// that `counts` accepts show that it ran, and any other in between shows that it did not.
    fn after_long_runs(
        &self,
        points: &[UsablePoint],
        counts: impl Fn(&UsablePoint) -> bool,
    ) -> Vec<UsablePoint> {
        let mut found = Vec::new();
        for last in points.iter().filter(|point| counts(point)) {
            let log = self.log(Some(last.last_write));
            let is_own = |point: &UsablePoint| counts(point) && log.contains(&point.last_write);
            let runs = points.windows(2).filter(|pair| pair.iter().all(is_own));
            let times = runs.map(|pair| pair[1].slot.duration_since(pair[0].slot));
            if times.sum::<SignedDuration>() > DAY {
                found.push(last.clone());
            }
        }
        found
    }

    /// Returns whether an etcd without the wanted data has run for more than a day.
    fn has_long_unaccepted_etcd(&self) -> bool {
        let is_unwanted = |it: &UsablePoint| !self.ledger.kept.wanted.contains(&it.last_write);
        // etcd also ran in the points that a member's blank duplicate makes unusable.
        let contents = &self.life.sim.snapshot_contents;
        let with_data = self
            .own_snapshots()
            .filter(|it| contents[&it.id] != blank_disk());
        [self.usable_among(with_data), self.usable_copies()]
            .iter()
            .any(|points| !self.after_long_runs(points, is_unwanted).is_empty())
    }

    /// Returns whether an etcd that did not continue the wanted data has a point up to the given time.
    fn has_new_etcd_by(&self, limit: Option<Timestamp>) -> bool {
        let mut points = self.usable_points_and_copies().into_iter();
        points.any(|it| {
            Some(it.slot) <= limit && self.ledger.ever_unaccepted.contains(&it.last_write)
        })
    }

    /// Returns the verified points by which a new etcd had run for more than a day since the wanted
    /// data ended.
    fn points_of_long_etcds(&self, limit: Option<Timestamp>) -> Vec<UsablePoint> {
        let wanted_until = self.best_point(None).map(|best| best.slot);
        let mut points = self.after_long_runs(&self.usable_points(), |point| {
            self.ledger.kept.unaccepted.contains(&point.last_write)
                && Some(point.slot) > wanted_until
                && limit.is_none_or(|limit| point.started <= limit)
        });
        points.retain(|point| point.is_verified);
        points
    }

    /// Returns whether there is such an etcd that the operator has not left. One that they have left
    /// only adds an answer.
    pub(super) fn is_question_due(&self, limit: Option<Timestamp>) -> bool {
        let mut points = self.points_of_long_etcds(limit).into_iter();
        points.any(|point| !self.ledger.abandoned.contains(&point.last_write))
    }

    /// Checks that a question is needed, and that its times lead to the newest data of each etcd.
    pub(super) fn check_question(
        &self,
        conversation: &Conversation,
        limit: Option<Timestamp>,
    ) -> Option<Fault> {
        if !self.has_long_unaccepted_etcd() && !self.has_new_etcd_by(conversation.given_time) {
            return Some(Fault::NeedlessQuestion);
        }
        let mut answers = BTreeSet::new();
        for event in conversation.answers_by_time().into_values() {
            // The plan may rightly advise a repair, or to put tags back, instead of any restore.
            let rollback = Event {
                replace: Some(true),
                ..event.clone()
            };
            let plans = self.offered_plans(&self.converse(rollback.into()));
            let Some(plan) = plans.first() else {
                return Some(Fault::NoAnswer);
            };
            answers.insert(self.restored_writes(plan));
        }
        let are_distinct = answers.len() == conversation.options.len();
        if let Some(accepted) = &conversation.after_acceptance {
            let Some(plan) = &accepted.plan else {
                return Some(Fault::NoAnswer);
            };
            answers.insert(self.restored_writes(plan));
        }
        let mut needed = self.points_of_long_etcds(limit);
        if limit.is_none() {
            needed.extend(self.best_point(None).filter(|it| it.is_verified));
            needed.extend(self.last_point_left_behind());
        }
        let is_offered =
            |it: &UsablePoint| answers.iter().any(|data| data.contains(&it.last_write));
        let unaccepted = &self.ledger.ever_unaccepted;
        let limit = limit.or(conversation.named_point);
        let is_right = are_distinct
            && needed.iter().all(is_offered)
            && answers.iter().any(|data| !data.is_disjoint(unaccepted))
            && !answers.iter().any(|data| self.has_later_point(data, limit));
        (!is_right).then_some(Fault::WrongAnswer)
    }

    /// Returns whether the data is a new etcd's, of which a verified point has more writes.
    fn has_later_point(&self, data: &Writes, limit: Option<Timestamp>) -> bool {
        let is_new = |write| self.ledger.kept.unaccepted.contains(write);
        let points = self.usable_points_and_copies();
        data.last().is_some_and(is_new)
            && points.iter().any(|point| {
                let log = self.log(Some(point.last_write));
                point.is_verified
                    && limit.is_none_or(|limit| point.started <= limit)
                    && is_new(&point.last_write)
                    && log.len() > data.len()
                    && log.is_superset(data)
            })
    }
}
