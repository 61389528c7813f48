//! Tests the emails that a standby region's stack sends.

use std::collections::BTreeSet;

use etcd_backup_contract::metric::Metric;
use jiff::{SignedDuration, Timestamp};

use super::HOURS_PER_MONTH;
use super::cloudwatch::{self, MetricSeries};
use crate::backup::{self, BackupRunRequest, BackupTrigger};
use crate::copy::tests::{Fate, Regions};
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::fixtures::main_etcd_cluster;
use crate::model::readiness;
use crate::model::settings::BackupSettings;
use crate::recover::tests::life::functions::settings;
use crate::status;

/// A standby stack that names its cluster, and has no `Store`.
pub(super) struct Standby {
    pub regions: Regions,
    interval: &'static str,
    metrics: MetricSeries,
    /// The errors and warnings of `copy`, as the dashboard shows them.
    pub log: BTreeSet<String>,
}

impl Standby {
    pub(super) fn new(interval: &'static str) -> Self {
        let mut regions = Regions::new(interval);
        regions.clusters = ClusterSet::listed([main_etcd_cluster().cluster].into());
        Self {
            regions,
            interval,
            metrics: MetricSeries::new(),
            log: BTreeSet::new(),
        }
    }

    fn publish(&mut self, metric: impl Into<String>, value: f64) {
        let series = self.metrics.entry(metric.into()).or_default();
        series.insert(self.regions.now.as_second(), value);
    }

    /// Runs the stack, and returns the alarms that fire after its first hour.
    fn alarms_within(&mut self, hours: i64) -> Vec<String> {
        let from = self.regions.now.as_second() + cloudwatch::HOUR;
        self.run_quarter_hours(hours * 4);
        self.alarms_since(from)
    }

    /// Runs the stack for an hour, with the first run at this time.
    pub(super) fn run_hour_from(&mut self, time: Timestamp) {
        self.regions.now = time - SignedDuration::from_mins(15);
        self.run_quarter_hours(4);
    }

    fn run_quarter_hours(&mut self, count: i64) {
        for _ in 0..count {
            let (plan, report) = self.regions.run_quarter_hour();
            for (metric, value) in plan.metrics() {
                self.publish(metric.to_string(), value);
            }
            self.publish("Errors copy", report.failure.is_some().into());
            let warnings = report.response.warnings.into_iter();
            let messages = warnings
                .map(|warning| warning.message)
                .chain(report.failure);
            self.log
                .extend(messages.map(|text| text.as_str().to_owned()));
            // The scenarios confirm that these are published in a standby.
            self.publish(Metric::RecoveryPointAge.to_string(), 0.0);
            self.publish(Metric::QuorumsLost.to_string(), 0.0);
            let time_of_day = self.regions.now.as_second() % cloudwatch::DAY;
            if time_of_day / (cloudwatch::HOUR / 4) == 9 * 4 {
                self.run_other_functions();
            }
        }
    }

    pub(super) fn alarms_since(&self, from: i64) -> Vec<String> {
        let until = self.regions.now.as_second();
        let mut alarms = cloudwatch::alarms("1h", "all", Some(self.interval));
        alarms.retain(|alarm| !alarm.name().starts_with("store-"));
        alarms.retain(|alarm| !alarm.email_times(&self.metrics, from, until).is_empty());
        alarms.iter().map(|alarm| alarm.name().to_owned()).collect()
    }

    fn run_other_functions(&mut self) {
        let (listing, now) = (self.regions.standby(), self.regions.now);
        let scope = Scope {
            clusters: self.regions.clusters.clone(),
            etcd_cluster: None,
        };
        let settings = BackupSettings {
            is_standby: true,
            ..settings()
        };
        let check = readiness::select(&listing, &scope.clusters, &scope, settings.interval, now);
        let is_not_ready = !check.report.problems.is_empty();
        self.publish(Metric::NotReady.to_string(), is_not_ready.into());
        let assessment = status::assess(&listing, &scope, &settings, now);
        let has_lost_quorum = assessment.lost_quorums().next().is_some();
        self.publish(Metric::QuorumsLost.to_string(), has_lost_quorum.into());
        let request = BackupRunRequest::new("schedule", BackupTrigger::Schedule(now), scope);
        let plan = backup::plan(listing, &request, &settings, now);
        let report = backup::report(&plan, &[], settings.max_skew, now);
        self.publish("Errors backup", report.failure.is_some().into());
    }

    fn has_logged(&self, words: &str) -> bool {
        self.log.iter().any(|message| message.contains(words))
    }
}

#[test]
fn slow_healthy_standby_sends_no_email() {
    for (interval, hours) in [("6h", HOURS_PER_MONTH), ("1h", 30), ("24h", 5 * 24)] {
        let mut standby = Standby::new(interval);
        assert_eq!(standby.alarms_within(hours), [""; 0], "{interval}");
        assert_eq!(standby.log, [].into());
    }
}

#[test]
fn slow_each_fault_raises_an_alarm_that_leads_to_its_cause() {
    type Fault = fn(&mut Regions);
    let both = ["copy-failed", "copy-too-old"];
    let faults: [(Fault, &[&str], &str); 4] = [
        (
            |regions| regions.is_source_dark = true,
            &both,
            "could not be listed",
        ),
        (
            |regions| regions.fate = Fate::Fail,
            &both,
            "key ID is not accessible",
        ),
        (|regions| regions.fate = Fate::Hang, &both, "pending since"),
        (
            |regions| regions.is_backed_up = false,
            &both[1..],
            "Check the backups",
        ),
    ];
    for (cause_fault, alarms, cause) in faults {
        let mut standby = Standby::new("6h");
        standby.alarms_within(6);
        cause_fault(&mut standby.regions);
        assert_eq!(standby.alarms_within(19), alarms, "{cause}");
        assert!(standby.has_logged(cause), "{:?}", standby.log);
    }
}

#[test]
fn slow_wrong_region_and_missing_first_copy_raise_alarms() {
    let mut wrong_region = Standby::new("6h");
    wrong_region.regions.volumes.clear();
    wrong_region.regions.is_backed_up = false;
    assert_eq!(wrong_region.alarms_within(2), ["copy-failed"]);
    assert!(wrong_region.has_logged("COPY_FROM_REGION"));

    let mut unread = Standby::new("6h");
    unread.regions.fate = Fate::Unread;
    assert_eq!(unread.alarms_within(17), [""; 0]);
    assert_eq!(unread.alarms_within(3), ["copy-missing"]);
}

/// While the source is dark, the copies of a long-deleted cluster count again.
#[test]
fn slow_one_failed_listing_raises_no_alarm() {
    let mut standby = Standby::new("6h");
    standby.alarms_within(6);
    standby.regions.now += SignedDuration::from_mins(1);
    standby.publish(Metric::CopyAge.to_string(), 1e7);
    standby.publish("Errors copy", 1.0);
    assert_eq!(standby.alarms_within(7), [""; 0]);
}
