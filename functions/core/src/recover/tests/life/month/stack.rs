//! Runs the stack's schedules on simulated clusters, and collects the metrics.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use etcd_backup_contract::metric::{Metric, Unit};
use jiff::Timestamp;

use super::cloudwatch::{self, AlarmDefinition, DAY, HOUR, MetricSeries};
use crate::backup::{
    self, BackupPlan, BackupTrigger, DeletionOutcome, EtcdClusterBackupPlan, EtcdClusterOutcome,
    MemberBackupOutcome, SlotSnapshot, UnhealthyClusters,
};
use crate::export::{self, Maker, StoreToWatch};
use crate::model::ec2::ids::{Cluster, EtcdClusterId};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::slot::SlotInterval;
use crate::model::ec2::volume::Volume;
use crate::model::fixtures::etcd_cluster;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::settings::BackupSettings;
use crate::model::snapshot::Snapshot;
use crate::model::store::contents::{StoreAddress, StoreContents, StoreControlState, StoredBackup};
use crate::recover::tests::life::functions::{ALL_CLUSTERS, settings};
use crate::recover::tests::life::{ClusterLifecycle, ONLY_MAIN};
use crate::recover::tests::simulation::CLUSTER;
use crate::verify::{self, VerifyPolicy, VerifySchedule};

/// A fault outside the cluster. The end-to-end scenarios confirm that the functions publish the
/// metrics assumed here.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum StackFault {
    BackupNeverRuns,
    ExportNeverRuns,
    QuorumCheckDenied,
    DailyChecksCrash,
    StoreBackupsUnsound,
    // The others affect only the cluster that has them.
    VerifyNeverRuns,
    SnapshotsDenied,
    DeletionsDenied,
}

#[derive(Clone)]
pub(super) struct SimulatedCluster {
    pub lifecycle: ClusterLifecycle,
    pub faults: BTreeSet<StackFault>,
    /// When etcd-manager last wrote a backup to its store.
    stored_at: Timestamp,
}

#[derive(Clone)]
pub(super) struct SimulatedStack {
    pub clusters: Vec<SimulatedCluster>,
    /// What `Clusters`, `ExcludeClusters` and `ParkedClusters` select.
    pub scope: Scope,
    pub period: SlotInterval,
    /// The line in which the last backup has named the unhealthy clusters.
    pub unhealthy: String,
    alarms: Vec<AlarmDefinition>,
    verify: VerifyPolicy,
    metrics: MetricSeries,
}

fn count(items: usize) -> f64 {
    u32::try_from(items).unwrap().into()
}

fn verify_policy(verify: &str, slot: SlotInterval) -> VerifyPolicy {
    let every = match verify {
        "off" => return VerifyPolicy::Off,
        "all" => return VerifyPolicy::All,
        "daily" => SlotInterval::DAY,
        hours => SlotInterval::new(hours.parse().unwrap()).unwrap(),
    };
    VerifyPolicy::Periodic(VerifySchedule { every, slot })
}

impl SimulatedCluster {
    pub(super) fn name(&self) -> &Cluster {
        &self.lifecycle.sim.aws.cluster
    }

    /// Advances to `time`, unless the cluster is already past it.
    pub(super) fn advance_to(&mut self, time: i64) {
        let sim = &mut self.lifecycle.sim;
        sim.advance_seconds((time - sim.now.as_second()).max(0));
        if sim.aws.volumes.iter().any(Volume::is_attached) {
            self.stored_at = sim.now;
        }
    }

    /// Executes this etcd cluster's part of the plan.
    fn back_up(&mut self, plan: &BackupPlan, part: &EtcdClusterBackupPlan) -> EtcdClusterOutcome {
        let mut outcome = EtcdClusterOutcome::not_executed(part);
        if self.faults.contains(&StackFault::SnapshotsDenied) {
            let denied = MemberBackupOutcome::Failed("denied".into());
            outcome.members.fill(denied);
            outcome.deletions.fill(DeletionOutcome::Skipped);
            return outcome;
        }
        let mut executed = part.clone();
        if self.faults.contains(&StackFault::DeletionsDenied) {
            executed.prune.deletions.clear();
        } else {
            outcome.deletions.fill(DeletionOutcome::Deleted);
        }
        self.lifecycle.execute_backup(&BackupPlan {
            etcd_clusters: vec![executed],
            ..plan.clone()
        });
        for (member, outcome) in part.members.iter().zip(&mut outcome.members) {
            let mut snapshots = self.lifecycle.sim.aws.snapshots.iter();
            if let Some(new) =
                snapshots.rfind(|snapshot| Some(&snapshot.volume) == member.volume.as_ref())
            {
                *outcome =
                    MemberBackupOutcome::Created(SlotSnapshot::from(&new.to_managed().unwrap()));
            }
        }
        outcome
    }

    fn store(&self, is_parked: bool) -> (EtcdClusterId, StoreToWatch) {
        let newest = StoredBackup {
            name: self.stored_at.to_string(),
            taken_at: Some(self.stored_at),
            creator: Maker::EtcdManager,
            bytes: 1,
            is_complete: true,
        };
        let now = self.lifecycle.sim.now;
        let store = StoreToWatch {
            location: StoreAddress::default(),
            store: Ok(StoreContents {
                backups: vec![newest],
                control: StoreControlState::default(),
            }),
            points: now..=now,
            is_parked,
        };
        (etcd_cluster(self.name().as_str(), "main"), store)
    }
}

impl SimulatedStack {
    /// A new stack with these `Slot` and `Verify` parameters, for a cluster that is a year old.
    pub(super) fn new(slot: &str, verify: &str) -> Self {
        Self::with_clusters(slot, verify, &[CLUSTER])
    }

    pub(super) fn with_clusters(slot: &str, verify: &str, names: &[&str]) -> Self {
        let period = SlotInterval::new(slot.parse().unwrap()).unwrap();
        let mut stack = Self {
            clusters: Vec::new(),
            scope: ALL_CLUSTERS,
            period,
            unhealthy: String::new(),
            alarms: cloudwatch::alarms(slot, verify, None),
            verify: verify_policy(verify, period),
            metrics: MetricSeries::new(),
        };
        for name in names {
            let lifecycle = &mut stack.add_cluster(name).lifecycle;
            lifecycle.create_cluster_with_size(3);
            lifecycle.sim.advance_seconds(365 * DAY);
        }
        stack
    }

    /// Adds a cluster that kops has not created yet.
    pub(super) fn add_cluster(&mut self, name: &str) -> &mut SimulatedCluster {
        let mut lifecycle = ClusterLifecycle::new(ONLY_MAIN);
        lifecycle.period = self.period;
        lifecycle.sim.aws.cluster = Cluster::parse(name).unwrap();
        self.clusters.push(SimulatedCluster {
            stored_at: lifecycle.sim.now,
            lifecycle,
            faults: BTreeSet::new(),
        });
        self.clusters.last_mut().unwrap()
    }

    /// Leaves out the alarms that only a stack with `Store` or `Recover=on` has.
    pub(super) fn with_default_alarms(mut self) -> Self {
        self.alarms.retain(AlarmDefinition::is_in_default_stack);
        self
    }

    pub(super) fn first(&mut self) -> &mut SimulatedCluster {
        &mut self.clusters[0]
    }

    pub(super) fn now(&self) -> i64 {
        let times = self.clusters.iter().map(|it| it.lifecycle.sim.now);
        times.max().unwrap().as_second()
    }

    pub(super) fn volumes(&self) -> Vec<Volume> {
        let all = self.clusters.iter();
        all.flat_map(|it| it.lifecycle.sim.aws.volumes.clone())
            .collect()
    }

    pub(super) fn snapshots(&self) -> Vec<Snapshot> {
        let all = self.clusters.iter();
        all.flat_map(|it| it.lifecycle.sim.aws.snapshots.to_vec())
            .collect()
    }

    /// The time and the alarm of each ALARM email, if the alarms were created at `created`.
    pub(super) fn timed_emails(&self, created: i64) -> BTreeSet<(i64, &str)> {
        let mut emails = BTreeSet::new();
        for alarm in &self.alarms {
            let times = alarm.email_times(&self.metrics, created, self.now());
            emails.extend(times.into_iter().map(|time| (time, alarm.name())));
        }
        emails
    }

    /// How many ALARM emails each alarm has sent after `since`, if it was created at `created`.
    pub(super) fn emails(&self, created: i64, since: i64) -> BTreeMap<String, usize> {
        let mut emails = BTreeMap::new();
        for (time, alarm) in self.timed_emails(created) {
            if time >= since {
                *emails.entry(alarm.to_owned()).or_default() += 1;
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
            self.advance_to(hour);
            if hour % self.period.length().as_secs() == 0
                && !self.has_fault(StackFault::BackupNeverRuns)
            {
                self.run_backup(hour);
            }
            self.advance_to(hour + 300);
            self.run_verify(self.now());
            if !self.has_fault(StackFault::QuorumCheckDenied) {
                self.run_quorum_checks(hour);
            }
            if hour % DAY / HOUR == 9 {
                self.run_daily_checks(hour);
            }
            if !self.has_fault(StackFault::ExportNeverRuns) {
                self.watch_stores(hour);
            }
        }
    }

    fn advance_to(&mut self, time: i64) {
        for cluster in &mut self.clusters {
            cluster.advance_to(time);
        }
    }

    fn has_fault(&self, fault: StackFault) -> bool {
        self.clusters.iter().any(|it| it.faults.contains(&fault))
    }

    /// Sums the counts of one run, and takes the maximum of its other values.
    fn publish(&mut self, metric: Metric, scheduled: i64, value: f64) {
        let total = self.data_point(metric, scheduled);
        if metric.unit() == Unit::Count {
            *total += value;
        } else {
            *total = total.max(value);
        }
    }

    fn data_point(&mut self, metric: impl Display, scheduled: i64) -> &mut f64 {
        // EventBridge starts a run within the minute, and runs differ in length.
        let delay = scheduled / 60 * 37 % 101;
        let series = self.metrics.entry(metric.to_string()).or_default();
        series.entry(scheduled + delay).or_default()
    }

    fn run_backup(&mut self, time: i64) {
        let now = Timestamp::from_second(time).unwrap();
        let settings = BackupSettings {
            interval: self.period,
            verification_lag: self.verify.lag(),
            ..settings()
        };
        let trigger = BackupTrigger::Schedule(now);
        let request = backup::BackupRunRequest {
            prune: true,
            ..backup::BackupRunRequest::new("schedule", trigger, self.scope.clone())
        };
        let listing = Ec2Listing {
            volumes: self.volumes(),
            snapshots: self.snapshots().iter().collect(),
            ..Ec2Listing::default()
        };
        let plan = backup::plan(listing, &request, &settings, now);
        let mut outcomes = Vec::new();
        for part in &plan.etcd_clusters {
            let mut clusters = self.clusters.iter_mut();
            let cluster = clusters.find(|it| *it.name() == part.etcd_cluster.cluster);
            outcomes.push(cluster.unwrap().back_up(&plan, part));
        }

        let report = backup::report(&plan, &outcomes, settings.max_skew, now);
        for (metric, value) in report
            .metrics
            .iter()
            .flat_map(backup::EtcdClusterMetrics::aggregate_values)
        {
            self.publish(metric, time, value);
        }
        let unhealthy = UnhealthyClusters::find(&report, &settings);
        self.unhealthy = unhealthy.to_string();
        self.publish(Metric::ClustersUnhealthy, time, count(unhealthy.count()));
        self.publish(Metric::SnapshotsDoubtful, time, count(report.untrusted));
        *self.data_point("Errors backup", time) = report.failure.is_some().into();
    }

    fn run_verify(&mut self, time: i64) {
        let mut values = Vec::new();
        for cluster in &mut self.clusters {
            if self.verify == VerifyPolicy::Off
                || cluster.faults.contains(&StackFault::VerifyNeverRuns)
            {
                continue;
            }
            let (lifecycle, sweep) = (&mut cluster.lifecycle, verify::VerifyRequest::Sweep);
            let report = lifecycle.write_verdicts(&sweep, self.verify).unwrap();
            values.extend(
                report
                    .metrics
                    .iter()
                    .flat_map(verify::VerifyMetrics::counts),
            );
            let replaced = std::mem::take(&mut lifecycle.data_alarms);
            values.push((Metric::DataReplaced, replaced.len()));
        }
        for (metric, value) in values {
            self.publish(metric, time, count(value));
        }
    }

    /// The clusters change only once an hour.
    fn run_quorum_checks(&mut self, hour: i64) {
        let mut lost = 0;
        for cluster in &self.clusters {
            let assessment = cluster.lifecycle.scoped_assessment(&self.scope);
            lost += assessment.lost_quorums().count();
        }
        for minute in (1..60).step_by(2) {
            *self.data_point(Metric::QuorumsLost, hour + minute * 60) = count(lost);
        }
    }

    fn run_daily_checks(&mut self, hour: i64) {
        let (restore_at, recover_at) = (hour + 20 * 60, hour + 35 * 60);
        if self.has_fault(StackFault::DailyChecksCrash) {
            *self.data_point("Errors restore", restore_at) = 1.0;
            *self.data_point("Errors recover:check", recover_at) = 1.0;
            return;
        }
        let clusters = self.clusters.iter();
        let reports: Vec<_> = clusters
            .map(|it| it.lifecycle.readiness(&self.scope))
            .collect();
        for [restore, recover] in reports {
            self.publish(Metric::NotReady, restore_at, count(restore.problems.len()));
            self.publish(Metric::NotReady, recover_at, count(recover.problems.len()));
        }
    }

    fn watch_stores(&mut self, hour: i64) {
        let mut stores = BTreeMap::new();
        for cluster in &self.clusters {
            let (id, store) = cluster.store(self.scope.clusters.is_parked(cluster.name()));
            if self.scope.contains(&id) && !cluster.lifecycle.sim.aws.snapshots.is_empty() {
                stores.insert(id, store);
            }
        }
        let time = hour + 50 * 60;
        let now = Timestamp::from_second(time).unwrap();
        let age = export::watch(&stores, now, now).max_age().unwrap();
        let age = i32::try_from(age).unwrap();
        self.publish(Metric::StoreBackupAge, time, age.into());
        let is_unsound = hour % DAY / HOUR == 3 && self.has_fault(StackFault::StoreBackupsUnsound);
        self.publish(Metric::StoreBackupsUnsound, time, is_unsound.into());
    }
}
