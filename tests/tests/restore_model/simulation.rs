//! The account, the function's process, and the state that the model tracks.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use proptest::prelude::TestCaseError;
use scenarios::tags::TagMap;
use scenarios::{KopsCluster, LocalAccount, RunningFunction, TestFunction, clock};
use serde_json::{Value, json};

use super::operations::{MembersToRestore, ModelPlanRequest, PointPositions, RestoreModelSetup};
use super::replay::VolumeStates;
use super::restores::TrackedRestore;
use crate::sequences::{CoverageCounter, pick};

pub(super) const CLUSTER: &str = "k8s.example.com";
pub(super) const MEMBERS: [&str; 3] = ["a", "b", "c"];
/// The slots of the two points, newest first.
pub(super) const POINTS: [&str; 2] = ["2026-11-23T02:00:00Z", "2026-11-23T01:00:00Z"];

pub(super) struct RestoreSimulation<'a> {
    pub(super) account: &'a LocalAccount,
    pub(super) setup: &'a RestoreModelSetup,
    pub(super) function: RunningFunction,
    /// Each member's zone, and the tags that kops gives its volume.
    pub(super) member_specs: BTreeMap<&'static str, (String, TagMap)>,
    /// The initial tags of every volume, including those of the other etcd cluster.
    pub(super) initial_tags: BTreeMap<String, TagMap>,
    pub(super) unrelated_volumes: Vec<String>,
    /// The snapshots of each recovery point by member, with their initial verdicts.
    pub(super) snapshots: [BTreeMap<String, (String, Option<String>)>; 2],
    /// The snapshots whose verdict has changed.
    pub(super) changed_verdicts: BTreeMap<String, &'static str>,
    /// The restores, oldest first.
    pub(super) restores: Vec<TrackedRestore>,
    /// Volumes created by other actors, with their creation times.
    pub(super) foreign: BTreeMap<String, Timestamp>,
    /// Volumes that were lost.
    pub(super) deleted: BTreeSet<String>,
    /// The attachment time of each attached volume.
    pub(super) attached: BTreeMap<String, Timestamp>,
    /// The control-plane node in each member's zone.
    pub(super) nodes: BTreeMap<&'static str, String>,
    pub(super) device_count: u8,
    pub(super) tally: &'a CoverageCounter,
}

impl<'a> RestoreSimulation<'a> {
    pub(super) async fn new(
        account: &'a LocalAccount,
        setup: &'a RestoreModelSetup,
        tally: &'a CoverageCounter,
    ) -> Self {
        let labels: &[(&str, &str)] = if setup.has_custom_tags {
            &[("team", "a"), ("Ünusual +-=._:/@", "ä 1:2;3 ")]
        } else {
            &[]
        };
        let kops = KopsCluster::builder(CLUSTER).cloud_labels(labels.iter().copied());
        let mut cluster = kops.create(account).await;
        let mut snapshots = [BTreeMap::new(), BTreeMap::new()];
        for ((slot, positions), planted) in POINTS.iter().zip(setup.points).zip(&mut snapshots) {
            let point = cluster.past_point("main", slot);
            let ids = match positions {
                PointPositions::AnyOrder => cluster.verified_point("main", slot).await,
                PointPositions::InStages => point.with_staged_start().await,
                PointPositions::Unknown => point.await,
            };
            for (member, id) in ids {
                let verdict = account
                    .snapshot(&id)
                    .await
                    .unwrap()
                    .tags
                    .get("etcd-backup/verified")
                    .cloned();
                planted.insert(member, (id, verdict));
            }
        }
        let member_spec = |member| {
            let volume = cluster.get("main", member);
            (member, (volume.zone.clone(), volume.tags.clone()))
        };
        let member_specs: BTreeMap<_, _> = MEMBERS.map(member_spec).into();
        if let Some(member) = setup.duplicated_member {
            cluster
                .duplicate("main", MEMBERS[usize::from(member)])
                .await;
        }
        for member in setup.lost.iter().collect::<BTreeSet<_>>() {
            cluster
                .destroy_volume("main", MEMBERS[usize::from(*member)])
                .await;
        }
        let volumes = account.volumes().await;
        let initial_tags: BTreeMap<String, TagMap> = volumes
            .into_iter()
            .map(|volume| (volume.id, volume.tags))
            .collect();
        let is_events_volume = |tags: &TagMap| tags.contains_key("k8s.io/etcd/events");
        let unrelated_volumes = initial_tags
            .iter()
            .filter(|(_, tags)| is_events_volume(tags))
            .map(|(id, _)| id.clone())
            .collect();
        account.set_clock_lag(setup.clock_lag_secs).await;
        if let Some(items) = setup.page_size {
            account.set_page_size(items).await;
        }
        Self {
            account,
            setup,
            function: start_restore(account).await,
            member_specs,
            initial_tags,
            unrelated_volumes,
            snapshots,
            changed_verdicts: BTreeMap::new(),
            restores: Vec::new(),
            foreign: BTreeMap::new(),
            deleted: BTreeSet::new(),
            attached: BTreeMap::new(),
            nodes: BTreeMap::new(),
            device_count: 0,
            tally,
        }
    }

    pub(super) async fn current_state(&self) -> VolumeStates {
        VolumeStates::from_volumes(&self.account.volumes().await)
    }

    /// Selects a restore. 0 is the newest one.
    pub(super) fn select_restore(&self, index: u8) -> Option<usize> {
        let newest_first: Vec<usize> = (0..self.restores.len()).rev().collect();
        pick(&newest_first, index).copied()
    }

    /// Returns the restore that created `volume`.
    pub(super) fn find_creator(&self, volume: &str) -> Option<&TrackedRestore> {
        self.restores
            .iter()
            .find(|restore| restore.has_created(volume))
    }

    /// Whether a volume has been attached for at least a minute.
    pub(super) fn is_long_attached(&self, volume: &str) -> bool {
        let since = self.attached.get(volume);
        since.is_some_and(|since| {
            clock::now().duration_since(*since) >= SignedDuration::from_secs(60)
        })
    }

    /// Plans a restore. Checks that planning changes nothing, and that any refusals are justified.
    pub(super) async fn plan(&mut self, request: &ModelPlanRequest) -> Result<(), TestCaseError> {
        let (event, emptied) = plan_event(request);
        let response = self.invoke_read_only(&event).await?;
        let plan = match response {
            Ok(plan) => plan,
            Err(error) => {
                proptest::prop_assert_eq!(
                    &error.error_type,
                    "NoSuchRecoveryPoint",
                    "{}: {}",
                    event,
                    error
                );
                let is_latest = event["recovery_point"] == "latest";
                proptest::prop_assert!(
                    is_latest,
                    "{event} should find its recovery point: {error}"
                );
                return Ok(());
            }
        };
        proptest::prop_assert_eq!(&plan["outcome"], "planned");
        let point = POINTS
            .iter()
            .position(|slot| plan["recovery_point"] == *slot)
            .unwrap_or_default();
        if plan["apply"].is_object()
            && !self
                .restores
                .iter()
                .any(|restore| plan["apply"]["id"] == restore.id)
        {
            let restore = TrackedRestore::from_plan(&plan, point, emptied, request.replace);
            self.check_stages(&restore, request)?;
            self.tally.add(
                if restore.stages.len() > 1 {
                    "planned in stages"
                } else {
                    "planned"
                },
                1,
            );
            self.restores.push(restore);
        } else {
            self.tally.add("plan with refusals", 1);
            self.check_plan_refusals(&plan, &event, &emptied).await?;
        }
        Ok(())
    }

    fn check_stages(
        &self,
        restore: &TrackedRestore,
        request: &ModelPlanRequest,
    ) -> Result<(), TestCaseError> {
        let all_in_stages = request.members == MembersToRestore::All && !request.allow_unordered;
        if all_in_stages && self.setup.points[restore.point] == PointPositions::InStages {
            proptest::prop_assert_eq!(
                json!(restore.stages),
                json!([["c", "a"], ["b"]]),
                "members c and a should be restored before b"
            );
        }
        if self.setup.points[restore.point] == PointPositions::Unknown && restore.members.len() > 1
        {
            let is_expected = request.allow_unordered || restore.is_for_inspection;
            proptest::prop_assert!(
                is_expected,
                "tagging all members at once in an unknown order should require `allow_unordered`"
            );
        }
        Ok(())
    }
}

pub(super) async fn start_restore(account: &LocalAccount) -> RunningFunction {
    TestFunction::named("restore")
        .account(account)
        .start()
        .await
}

/// Builds the plan event, and returns it with the members that join on blank volumes.
fn plan_event(request: &ModelPlanRequest) -> (Value, Vec<&'static str>) {
    let mut event = json!({"cluster": CLUSTER, "etcd_cluster": "main"});
    event["recovery_point"] = json!(["latest", POINTS[0], POINTS[1]][usize::from(request.point)]);
    let mut emptied = Vec::new();
    match request.members {
        MembersToRestore::All => {}
        MembersToRestore::One(member) => {
            event["members"] = json!([MEMBERS[usize::from(member)]]);
            event["allow_rollback"] = json!(true);
        }
        MembersToRestore::AllBut(member) => {
            let excluded = MEMBERS[usize::from(member)];
            event["members"] = json!(
                MEMBERS
                    .iter()
                    .filter(|name| **name != excluded)
                    .collect::<Vec<_>>()
            );
            event["others"] = json!("empty");
            emptied.push(excluded);
        }
        MembersToRestore::ForInspection => event["cut_over"] = json!(false),
    }
    if request.members != MembersToRestore::ForInspection {
        event["replace"] = json!(request.replace);
        event["allow_attached"] = json!(request.allow_attached);
        event["allow_unordered"] = json!(request.allow_unordered);
    }
    (event, emptied)
}
