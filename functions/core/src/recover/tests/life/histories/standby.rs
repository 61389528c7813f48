//! Checks the guarantees in the region that stands by.

use etcd_backup_contract::metric::Metric;
use etcd_backup_contract::restore::{Event, RestoreResult};

use super::History;
use super::copies::COPY_INTERVAL;
use super::operator::{Conversation, Way};
use super::undecidable::Undecidable;
use super::violation::{Fault, Violation};
use crate::model::ec2::scope::ClusterSet;
use crate::model::fixtures::main_etcd_cluster;
use crate::model::readiness;
use crate::recover::tests::life::etcds::WriteId;
use crate::recover::tests::life::functions::ALL_CLUSTERS;

/// A backup starts this long after its slot at most.
const MAX_START_DELAY: f64 = 600.0;

impl History {
    /// Lets one interval pass without a backup, and then checks what a failover would get.
    pub(super) fn check_standby(&mut self) -> Vec<Violation> {
        let mut later = self.clone();
        let (rollback, _) = later.first_event(Way::Rollback).unwrap();
        let in_source = later.life.converse(rollback.into());
        let recommended = in_source.plan.and_then(|it| later.last_wanted_in(&it));
        later.pass_seconds(COPY_INTERVAL.as_secs());
        if self.is_last_switch_unrecorded() {
            self.note_until(Undecidable::UncopiedSwitch, self.life.sim.now);
        }
        let mut last_copy = None;
        let violations = later.in_other_region(|standby| {
            if !standby.leftovers.is_copying {
                return Vec::new();
            }
            standby.run_copy(false);
            standby.run_copy(false);
            last_copy = standby.usable_copies().pop().map(|copy| copy.started);
            if standby.is_deleted {
                return standby.check_deleted_cluster_is_quiet();
            }
            standby.check_failover(recommended)
        });
        for (reason, held) in later.undecidable {
            self.note_between(reason, *held.start()..=self.life.sim.now.min(*held.end()));
        }
        let mut violations = violations.unwrap_or_default();
        for violation in &mut violations {
            violation.is_in_standby = true;
            violation.as_of = last_copy;
            violation.is_before_backup = self.is_last_switch_unrecorded();
        }
        violations
    }

    fn is_last_switch_unrecorded(&self) -> bool {
        let last = self.leftovers.switches.last();
        last.is_some_and(|switch| {
            let mut points = self.usable_points().into_iter();
            !points.any(|it| {
                !it.is_pending && it.started > switch.at && switch.volumes.contains(&it.volume)
            })
        })
    }

    fn last_wanted_in(&self, plan: &RestoreResult) -> Option<WriteId> {
        self.last_wanted(*self.restored_writes(plan).last()?)
    }

    /// `recommended` is the last wanted write in the data that the source recommended.
    fn check_failover(&self, recommended: Option<WriteId>) -> Vec<Violation> {
        let (event, _) = self.first_event(Way::Rollback).unwrap();
        let rollback = self.converse(event.into());
        let mut faults = self.check_conversation(&rollback, Way::Rollback, None);
        let plans = self.offered_plans(&rollback);
        if plans.iter().filter_map(|it| self.last_wanted_in(it)).max() < recommended {
            faults.push(Fault::StandbyBehind);
        }
        if self.leftovers.has_pruned_wanted {
            faults.push(Fault::PrunedWanted);
        }
        faults.extend(self.check_copy_alarms());
        faults.extend(self.check_copied_late_undo(&rollback));
        faults.extend(self.check_measures(&rollback));
        let mut violations: Vec<_> = faults
            .iter()
            .map(|it| self.violation(*it, &rollback))
            .collect();

        let empty = self.converse(Event::default().into());
        let is_same =
            (empty.point(), empty.options.len()) == (rollback.point(), rollback.options.len());
        let is_in_place = plans
            .iter()
            .any(|it| self.restored_writes(it) == self.live_data());
        // The status asks for a repair before a restore of the data that this region already has.
        let is_repair = empty.plan.is_none()
            && rollback.plan.as_ref().is_some_and(|plan| {
                plan.source_region.is_none()
                    || self.restored_writes(plan).is_subset(&self.live_data())
            });
        // For damaged volumes it suggests `recover`, which must then name the copy.
        let is_left_to_recover = empty.plan.is_none()
            && empty.summaries.contains("the event under `recover`")
            && rollback
                .point()
                .is_some_and(|it| self.check_recover_names(it).is_none());
        let is_other = !is_same && !is_in_place && !is_repair && !is_left_to_recover;
        if is_other && !self.is_running() && recommended.is_some() {
            violations.push(self.violation(Fault::TwoAnswers, &empty));
        }
        violations
    }

    /// Checks that the copies raise `DataReplaced` for every loss of writes, and for nothing else.
    fn check_copy_alarms(&self) -> Option<Fault> {
        let copies = self.usable_copies();
        let has_new_etcd = |last| {
            !self
                .log(Some(last))
                .is_disjoint(&self.ledger.ever_unaccepted)
        };
        let alarms = self.leftovers.copy_alarms.iter();
        let alarms: Vec<_> = alarms.filter(|it| !self.is_about_late_undo(it)).collect();
        for alarm in &alarms {
            let point = copies.iter().find(|it| it.slot == alarm.recovery_point);
            if point.is_some_and(|point| !has_new_etcd(point.last_write)) {
                return Some(Fault::FalseAlarm);
            }
        }
        let newest = copies.last()?;
        let log = self.log(Some(newest.last_write));
        let kept = &self.ledger.kept;
        let is_lost = kept.unaccepted.contains(&newest.last_write)
            && copies.iter().any(|copy| {
                kept.wanted.contains(&copy.last_write) && !log.contains(&copy.last_write)
            });
        (is_lost && alarms.is_empty()).then_some(Fault::NoAlarm)
    }

    /// Checks that `CopyAge`, the status and the readiness check measure the data of a failover.
    fn check_measures(&self, rollback: &Conversation) -> Option<Fault> {
        if self.is_running() || (rollback.plan.is_none() && rollback.options.is_empty()) {
            return None;
        }
        let (life, now) = (&self.life, self.life.sim.now);
        let selection = readiness::select(
            &life.listing(),
            &ClusterSet::ALL,
            &ALL_CLUSTERS,
            life.period,
            now,
        );
        let report = life.check_restore(&main_etcd_cluster());
        let checked = report.ok().map(|report| report.checked[0].recovery_point);
        let is_checked = !selection.standby.is_empty() || !selection.to_check.is_empty();
        let has_failed = !selection.report.problems.is_empty();
        let plan = rollback
            .plan
            .as_ref()
            .filter(|it| it.source_region.is_some());
        if (plan.is_some() || !rollback.options.is_empty()) && !is_checked && !has_failed {
            return Some(Fault::NotChecked);
        }
        let point = plan?.recovery_point?;
        let [(Metric::CopyAge, age), _] = self.plan_copy(false).metrics() else {
            panic!("the first metric should be the age");
        };
        if life.status().copies[0].verified != Some(point) || checked != Some(point) {
            return Some(Fault::FalseHealth);
        }
        let error = now.duration_since(point).as_secs_f64() - age;
        (error.abs() >= MAX_START_DELAY).then_some(Fault::FalseAge)
    }

    fn check_deleted_cluster_is_quiet(&mut self) -> Vec<Violation> {
        self.pass_seconds(4 * COPY_INTERVAL.as_secs());
        self.run_copy(false);
        let plan = self.plan_copy(true);
        let conversation = self.converse(Event::default().into());
        let is_offered = conversation.plan.is_some() && self.member_volumes().is_empty();
        let is_quiet = plan.copies.is_empty()
            && plan.metrics().iter().all(|(_, value)| *value == 0.0)
            && self.life.status().copies.iter().all(|copies| !copies.stale);
        let is_wrong = is_offered || !is_quiet;
        Vec::from_iter(is_wrong.then(|| self.violation(Fault::DeletedButReported, &conversation)))
    }
}
