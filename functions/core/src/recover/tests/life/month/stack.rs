//! Runs the stack's schedules on a simulated cluster, and collects the metrics.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use etcd_backup_contract::metric::Metric;

use super::cloudwatch::{self, AlarmDefinition, DAY, HOUR, MetricSeries};
use crate::backup::{
    self, BackupTrigger, DeletionOutcome, EtcdClusterOutcome, MemberBackupOutcome, SlotSnapshot,
};
use crate::model::ec2::slot::SlotInterval;
use crate::model::settings::BackupSettings;
use crate::recover::tests::life::functions::{ALL_CLUSTERS, settings};
use crate::recover::tests::life::{ClusterLifecycle, ONLY_MAIN};
use crate::verify::{self, VerifyPolicy, VerifySchedule};

/// A fault outside the cluster. The end-to-end scenarios confirm that the functions publish the
/// metrics assumed here.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StackFault {
    BackupNeverRuns,
    VerifyNeverRuns,
    ExportNeverRuns,
    QuorumCheckDenied,
    DeletionsDenied,
    DailyChecksCrash,
    StoreBackupsUnsound,
}

#[derive(Clone)]
pub(super) struct SimulatedStack {
    pub lifecycle: ClusterLifecycle,
    pub faults: BTreeSet<StackFault>,
    alarms: Vec<AlarmDefinition>,
    verify: &'static str,
    metrics: MetricSeries,
}

fn count(items: usize) -> f64 {
    u32::try_from(items).unwrap().into()
}

impl SimulatedStack {
    /// A new stack with these `Slot` and `Verify` parameters, for a cluster that is a year old.
    pub(super) fn new(slot: &'static str, verify: &'static str) -> Self {
        let mut lifecycle = ClusterLifecycle::new(ONLY_MAIN);
        lifecycle.period = SlotInterval::new(slot.parse().unwrap()).unwrap();
        lifecycle.create_cluster_with_size(3);
        lifecycle.sim.advance_seconds(365 * DAY);
        Self {
            lifecycle,
            faults: BTreeSet::new(),
            alarms: cloudwatch::alarms(slot, verify, None),
            verify,
            metrics: MetricSeries::new(),
        }
    }

    pub(super) fn now(&self) -> i64 {
        self.lifecycle.sim.now.as_second()
    }

    /// How many ALARM emails each alarm has sent after `since`, if it was created at `created`.
    pub(super) fn emails(&self, created: i64, since: i64) -> BTreeMap<String, usize> {
        let mut emails = BTreeMap::new();
        for alarm in &self.alarms {
            for time in alarm.email_times(&self.metrics, created, self.now()) {
                if time >= since {
                    *emails.entry(alarm.name().to_owned()).or_default() += 1;
                }
            }
        }
        emails
    }

    pub(super) fn has_fired_since(&self, name: &str, since: i64) -> bool {
        let alarm = self
            .alarms
            .iter()
            .find(|alarm| alarm.name() == name)
            .unwrap();
        !alarm
            .email_times(&self.metrics, since, self.now())
            .is_empty()
    }

    pub(super) fn run_hours(&mut self, hours: i64) {
        for _ in 0..hours {
            let hour = (self.now() / HOUR + 1) * HOUR;
            let hour_of_day = hour % DAY / HOUR;
            self.lifecycle.sim.advance_seconds(hour - self.now());
            if hour % self.lifecycle.period.length().as_secs() == 0
                && !self.has_fault(StackFault::BackupNeverRuns)
            {
                self.run_backup(hour);
            }
            self.lifecycle.sim.advance_seconds(300);
            if !self.has_fault(StackFault::VerifyNeverRuns) {
                self.run_verify(self.now());
            }
            if !self.has_fault(StackFault::QuorumCheckDenied) {
                // The cluster changes only once an hour.
                let lost = count(self.lifecycle.assessment().lost_quorums().count());
                for minute in (1..60).step_by(2) {
                    self.publish(Metric::QuorumsLost, hour + minute * 60, lost);
                }
            }
            if hour_of_day == 9 {
                self.run_daily_checks(hour);
            }
            if !self.has_fault(StackFault::ExportNeverRuns) {
                let is_unsound =
                    hour_of_day == 3 && self.has_fault(StackFault::StoreBackupsUnsound);
                self.publish(Metric::StoreBackupAge, hour + 50 * 60, 900.0);
                self.publish(
                    Metric::StoreBackupsUnsound,
                    hour + 50 * 60,
                    is_unsound.into(),
                );
            }
        }
    }

    fn has_fault(&self, fault: StackFault) -> bool {
        self.faults.contains(&fault)
    }

    fn publish(&mut self, metric: impl Display, scheduled: i64, value: f64) {
        // EventBridge starts a run within the minute, and runs differ in length.
        let delay = scheduled / 60 * 37 % 101;
        self.metrics
            .entry(metric.to_string())
            .or_default()
            .insert(scheduled + delay, value);
    }

    fn run_backup(&mut self, time: i64) {
        let now = self.lifecycle.sim.now;
        let settings = BackupSettings {
            interval: self.lifecycle.period,
            ..settings()
        };
        let request = backup::BackupRunRequest {
            prune: true,
            ..backup::BackupRunRequest::new("schedule", BackupTrigger::Schedule(now), ALL_CLUSTERS)
        };
        let plan = backup::plan(self.lifecycle.listing(), &request, &settings, now);
        let mut outcome = EtcdClusterOutcome::not_executed(&plan.etcd_clusters[0]);
        let mut executed = plan.clone();
        if self.has_fault(StackFault::DeletionsDenied) {
            executed.etcd_clusters[0].prune.deletions.clear();
        } else {
            outcome.deletions.fill(DeletionOutcome::Deleted);
        }
        self.lifecycle.execute_backup(&executed);
        for (member, outcome) in plan.etcd_clusters[0]
            .members
            .iter()
            .zip(&mut outcome.members)
        {
            let mut snapshots = self.lifecycle.sim.aws.snapshots.iter();
            if let Some(new) =
                snapshots.rfind(|snapshot| Some(&snapshot.volume) == member.volume.as_ref())
            {
                *outcome =
                    MemberBackupOutcome::Created(SlotSnapshot::from(&new.to_managed().unwrap()));
            }
        }

        let report = backup::report(&plan, &[outcome], settings.max_skew, now);
        for (metric, value) in report
            .metrics
            .iter()
            .flat_map(backup::EtcdClusterMetrics::aggregate_values)
        {
            self.publish(metric, time, value);
        }
        self.publish(Metric::SnapshotsDoubtful, time, count(report.untrusted));
        self.publish("Errors backup", time, report.failure.is_some().into());
    }

    fn run_verify(&mut self, time: i64) {
        let slot = self.lifecycle.period;
        let reads = match self.verify {
            "off" => return,
            "all" => VerifyPolicy::All,
            "daily" => VerifyPolicy::Periodic(VerifySchedule {
                every: SlotInterval::DAY,
                slot,
            }),
            hours => VerifyPolicy::Periodic(VerifySchedule {
                every: SlotInterval::new(hours.parse().unwrap()).unwrap(),
                slot,
            }),
        };
        let sweep = verify::VerifyRequest::Sweep;
        let report = self.lifecycle.write_verdicts(&sweep, reads).unwrap();
        let replaced = std::mem::take(&mut self.lifecycle.data_alarms);
        for metrics in report.metrics {
            for (metric, value) in metrics.counts() {
                self.publish(metric, time, count(value));
            }
            self.publish(Metric::DataReplaced, time, count(replaced.len()));
        }
    }

    fn run_daily_checks(&mut self, hour: i64) {
        let (restore_at, recover_at) = (hour + 20 * 60, hour + 35 * 60);
        if self.has_fault(StackFault::DailyChecksCrash) {
            self.publish("Errors restore", restore_at, 1.0);
            self.publish("Errors recover:check", recover_at, 1.0);
            return;
        }
        let [restore_fails, recover_fails] = self
            .lifecycle
            .readiness(&ALL_CLUSTERS)
            .map(|report| !report.problems.is_empty());
        self.publish(Metric::NotReady, restore_at, restore_fails.into());
        self.publish(Metric::NotReady, recover_at, recover_fails.into());
    }
}
