//! The account, the function's processes, and the state that the model tracks.

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;
use scenarios::resources::SimulatedSnapshot;
use scenarios::tags::TagMap;
use scenarios::{FaultInjection, KopsCluster, LocalAccount, RunningFunction, TestFunction, clock};
use serde_json::Value;

use super::operations::{BackupModelSetup, InitialPoint, SecondCluster};
use super::points::{ModelClusterKey, PointsByCluster, group_points, slot_name};
use super::verdicts;
use crate::sequences::{CoverageCounter, pick};

pub(super) const CLUSTER: &str = "k8s.example.com";
pub(super) const SECOND_CLUSTER: &str = "other.example.com";
const HOUR: i64 = 3600;
/// The age of the first slot, in seconds. Six days leaves time for a sequence, and keeps the latest
/// point under a week old.
const FIRST_SLOT_AGE: i64 = 6 * 24 * HOUR;

/// A member, and its volume if it has one.
pub(super) struct ModelMember {
    pub(super) etcd_cluster: ModelClusterKey,
    pub(super) member: String,
    pub(super) zone: String,
    pub(super) tags: TagMap,
    pub(super) volume: Option<String>,
}

/// A scheduled event, kept so that it can be redelivered.
#[derive(Clone)]
pub(super) struct ScheduledDelivery {
    pub(super) slot: i64,
    pub(super) event: Value,
    pub(super) request: String,
}

pub(super) struct BackupModel<'a> {
    pub(super) account: &'a LocalAccount,
    pub(super) setup: &'a BackupModelSetup,
    pub(super) functions: [RunningFunction; 2],
    pub(super) members: Vec<ModelMember>,
    /// The newest slot.
    pub(super) slot: i64,
    /// Every slot that was delivered, in order.
    pub(super) slots: Vec<i64>,
    pub(super) last_delivery: Option<ScheduledDelivery>,
    /// Snapshots that must not change.
    pub(super) foreign: Vec<SimulatedSnapshot>,
    /// Pending snapshots that never settle.
    pub(super) stuck: BTreeSet<String>,
    /// How many additional snapshots each member may have for a slot.
    pub(super) surplus: BTreeMap<i64, usize>,
    pub(super) requests: u32,
    /// The random faults to inject until the convergence check.
    pub(super) fault_injection: Option<FaultInjection>,
    pub(super) tally: &'a CoverageCounter,
}

impl<'a> BackupModel<'a> {
    pub(super) async fn new(
        account: &'a LocalAccount,
        setup: &'a BackupModelSetup,
        tally: &'a CoverageCounter,
    ) -> Self {
        if !setup.instant_snapshots {
            account.keep_snapshots_pending().await;
        }
        let now = clock::now().as_second();
        let slot = now - now % HOUR - FIRST_SLOT_AGE;
        account
            .freeze_clock(&slot_name(past_slot(setup, slot, setup.past.len())))
            .await;
        let mut members = Vec::new();
        let mut out_of_scope = Vec::new();
        for (name, zones) in [
            (
                CLUSTER,
                &["eu-central-1a", "eu-central-1b", "eu-central-1c"][..],
            ),
            (SECOND_CLUSTER, &["eu-central-1b"]),
        ] {
            if name == SECOND_CLUSTER && setup.second_cluster == SecondCluster::None {
                continue;
            }
            let mut cluster = KopsCluster::builder(name)
                .zones(zones.iter().copied())
                .etcd(["main"])
                .create(account)
                .await;
            let seeded = seed_points(account, &mut cluster, setup, slot).await;
            cluster.attach_all().await;
            if name == SECOND_CLUSTER && setup.second_cluster == SecondCluster::OutOfScope {
                out_of_scope = seeded;
                continue;
            }
            members.extend(cluster.volumes().map(|volume| ModelMember {
                etcd_cluster: (name.to_owned(), volume.etcd.clone()),
                member: volume.member.clone(),
                zone: volume.zone.clone(),
                tags: volume.tags.clone(),
                volume: Some(volume.id.clone()),
            }));
        }
        if let Some(items) = setup.page_size {
            account.set_page_size(items).await;
        }
        let mut foreign = account.snapshots().await;
        foreign.retain(|snapshot| out_of_scope.contains(&snapshot.id));
        let functions = [
            backup_function(account, setup).start().await,
            backup_function(account, setup).start().await,
        ];
        let duplicated = setup
            .past
            .iter()
            .enumerate()
            .filter(|(_, past)| matches!(past, InitialPoint::Duplicated));
        Self {
            account,
            setup,
            functions,
            members,
            slot,
            slots: Vec::new(),
            last_delivery: None,
            foreign,
            stuck: BTreeSet::new(),
            surplus: duplicated
                .map(|(n, _)| (past_slot(setup, slot, n), 1))
                .collect(),
            requests: 0,
            fault_injection: setup.fault_injection,
            tally,
        }
    }

    /// Returns the cluster that `CLUSTERS` names, or `None` if all clusters are in scope.
    pub(super) fn configured_cluster(&self) -> Option<&'static str> {
        (self.setup.second_cluster == SecondCluster::OutOfScope).then_some(CLUSTER)
    }

    /// Returns the current recovery points of the clusters in scope, and all snapshots.
    pub(super) async fn observe(&self) -> (PointsByCluster, Vec<SimulatedSnapshot>) {
        let snapshots = self.account.snapshots().await;
        let mut points = group_points(self.account.id(), &snapshots);
        points.retain(|(cluster, _), _| {
            self.configured_cluster()
                .is_none_or(|named| named == cluster)
        });
        (points, snapshots)
    }

    /// Returns the expected members of each etcd cluster in scope that has volumes or recovery
    /// points.
    pub(super) fn expected_members(
        &self,
        before: &PointsByCluster,
    ) -> BTreeMap<ModelClusterKey, Vec<String>> {
        let known = |entry: &&ModelMember| {
            let alive = self
                .members
                .iter()
                .any(|other| other.etcd_cluster == entry.etcd_cluster && other.volume.is_some());
            alive || before.contains_key(&entry.etcd_cluster)
        };
        let mut expected: BTreeMap<ModelClusterKey, Vec<String>> = BTreeMap::new();
        for entry in self.members.iter().filter(known) {
            expected
                .entry(entry.etcd_cluster.clone())
                .or_default()
                .push(entry.member.clone());
        }
        expected
    }

    /// Selects one of the existing volumes.
    pub(super) fn pick_volume(&self, choice: u8) -> Option<&str> {
        let volumes: Vec<&str> = self
            .members
            .iter()
            .filter_map(|place| place.volume.as_deref())
            .collect();
        pick(&volumes, choice).copied()
    }

    pub(super) fn next_request_id(&mut self) -> String {
        self.requests += 1;
        format!("7d3c1f00-0000-4000-8000-{:012x}", self.requests)
    }
}

pub(super) fn backup_function(account: &LocalAccount, setup: &BackupModelSetup) -> TestFunction {
    let function = TestFunction::named("backup")
        .account(account)
        .env("RETENTION", &setup.rules.to_string())
        .env("MAX_PRUNE", &setup.max_prune.to_string())
        .env("CONCURRENCY", &setup.concurrency.to_string())
        .env("EVENT_BUS", if setup.event_bus { "default" } else { "" });
    if setup.second_cluster == SecondCluster::OutOfScope {
        function.env("CLUSTERS", CLUSTER)
    } else {
        function
    }
}

/// Seeds a cluster's initial recovery points, oldest first, and returns the snapshot IDs.
async fn seed_points(
    account: &LocalAccount,
    cluster: &mut KopsCluster<'_>,
    setup: &BackupModelSetup,
    before: i64,
) -> Vec<String> {
    let mut ids = Vec::new();
    for (n, past) in setup.past.iter().enumerate().rev() {
        let slot = slot_name(past_slot(setup, before, n));
        let point = cluster.past_point("main", &slot);
        let point = match past {
            InitialPoint::Complete | InitialPoint::Duplicated | InitialPoint::Replaced => point,
            InitialPoint::Skewed => point.with_delay("a", SignedDuration::from_secs(7)),
            InitialPoint::Partial => point.without_member("b"),
            InitialPoint::Failed => point.with_state("b", "error"),
            InitialPoint::Pinned => point.pinned(),
        };
        let point = match setup.verdicts.get(n) {
            Some(written) => point.tagged(verdicts::TAG, written.value()),
            None => point,
        };
        ids.extend(point.await.into_values());
        if matches!(past, InitialPoint::Duplicated) {
            let mut again = cluster.past_point("main", &slot);
            for (member, seconds) in [("a", 3), ("b", 6), ("c", 9)] {
                again = again.with_delay(member, SignedDuration::from_secs(seconds));
            }
            ids.extend(again.await.into_values());
        }
        if matches!(past, InitialPoint::Replaced) {
            account
                .freeze_clock(&slot_name(past_slot(setup, before, n) + HOUR / 2))
                .await;
            cluster.replace("main", "b").await;
        }
    }
    ids
}

fn past_slot(setup: &BackupModelSetup, before: i64, n: usize) -> i64 {
    before - i64::try_from(n + 1).unwrap() * setup.step_hours * HOUR
}
