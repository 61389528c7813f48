//! A simulated account: volumes with kops' tags, and the snapshots that `backup` plans for them.

use etcd_backup_contract::restore::RestoreResult;
use etcd_backup_contract::warning::Warning;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use crate::backup::{self, BackupRunRequest, BackupTrigger};
use crate::console::ViewContext;
use crate::model::ec2::ids::SnapshotId;
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::Volume;
use crate::model::fixtures::{MEMBERS, managed_snapshot, ok_verdict_tag};
use crate::model::groups::ScalingGroup;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::inventory::new_snapshot::PlannedSnapshot;
use crate::model::restore_tags::id::RestoreId;
use crate::model::settings::{BackupSettings, ForeignSnapshots, RestoreSettings};
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::restore;
use crate::status::{Assessment, EtcdClusterDetails, assess};

pub(super) const ARN: &str =
    "arn:aws:lambda:eu-central-1:123456789012:function:etcd-volume-backup-console";

pub(super) fn now() -> Timestamp {
    "2026-11-23T02:30:00Z".parse().expect("a time")
}

/// Creates the dashboard context for this theme and event.
pub(super) fn viewer(theme: &str, event: &Value) -> ViewContext {
    let mut event = event.clone();
    event["widgetContext"] = json!({"theme": theme});
    ViewContext::extract(&mut event, ARN, now()).expect("a dashboard event")
}

#[derive(Default)]
pub(super) struct DashboardFixture {
    pub(super) volumes: Vec<Volume>,
    pub(super) snapshots: Vec<Snapshot>,
    pub(super) unreadable: Vec<Warning>,
    pub(super) groups: Vec<ScalingGroup>,
    pub(super) is_recover_off: bool,
}

impl DashboardFixture {
    /// Adds the volumes of the cluster's `main` etcd cluster.
    pub(super) fn with_cluster(mut self, cluster: &str) -> Self {
        for member in MEMBERS {
            let volume = Volume::for_member(member)
                .with_id(&format!("vol-{:016x}", self.volumes.len() + 0x0a1b_2c3d));
            let created = "2025-01-01T00:00:00Z".parse().expect("a time");
            let volume = Volume {
                created,
                tags: Tags::new(),
                ..volume
            }
            .with_tag(tags::NAME, &format!("{member}.etcd-main.{cluster}"))
            .with_tag(tags::CLUSTER, cluster)
            .with_tag("k8s.io/etcd/main", &format!("{member}/a,b,c"))
            .with_tag(&format!("{}{cluster}", tags::OWNED_PREFIX), tags::OWNED)
            .with_tag(tags::ROLE_MASTER, tags::ROLE_VALUE)
            .with_tag(tags::ROLE_CONTROL_PLANE, tags::ROLE_VALUE);
            self.volumes.push(volume);
        }
        self
    }

    /// Backs up everything at this time, and adds `verify`'s verdicts. Member `a` is ahead of the
    /// others by `ahead` entries.
    pub(super) fn with_backup(mut self, time: &str, ahead: u64) -> Self {
        let time: Timestamp = time.parse().expect("a time");
        let request = BackupRunRequest::new(
            format!("run-{time}"),
            BackupTrigger::Schedule(time),
            all_clusters(),
        );
        let plan = backup::plan(self.listing(), &request, &settings(), time);
        for planned in &plan.etcd_clusters {
            for (_, new) in planned.new_snapshots() {
                let id = format!("snap-{:017x}", self.snapshots.len() + 0x0f00_0000);
                self.snapshots
                    .push(verified_snapshot(new, &id, time, ahead));
            }
        }
        self
    }

    /// Removes the volumes of these members.
    pub(super) fn without_volumes(mut self, members: &[&str]) -> Self {
        self.volumes
            .retain(|volume| !members.contains(&&volume.tags[tags::NAME][..1]));
        self
    }

    fn listing(&self) -> Ec2Listing {
        Ec2Listing {
            volumes: self.volumes.clone(),
            snapshots: self.snapshots.iter().collect(),
            parse_warnings: self.unreadable.clone(),
            groups: self.groups.clone(),
            is_recover_off: self.is_recover_off,
            ..Ec2Listing::default()
        }
    }

    pub(super) fn assessment(&self) -> Assessment {
        assess(&self.listing(), &all_clusters(), &settings(), now())
    }

    /// Returns the details of the only etcd cluster, and panics unless there is exactly one.
    pub(super) fn only_etcd_cluster(&self) -> EtcdClusterDetails {
        let [details] = self
            .assessment()
            .etcd_clusters
            .try_into()
            .expect("one etcd cluster");
        details
    }

    /// Returns the `plan` function's response to the event.
    pub(super) fn plan_restore(&self, event: &Value) -> RestoreResult {
        let event = serde_json::from_value(event.clone()).expect("an event");
        let request = restore::RestoreOperation::from_event(
            event,
            &ClusterSet::ALL,
            RestoreId::new(now(), 0x1a2b_3c4d),
        );
        let Ok(
            restore::RestoreOperation::Plan(request) | restore::RestoreOperation::Apply(request),
        ) = request
        else {
            panic!("{request:?}")
        };
        let observed = restore::RestoreObservation {
            volumes: self.volumes.clone(),
            snapshots: self.snapshots.clone().into(),
            ..restore::RestoreObservation::default()
        };
        let settings = RestoreSettings {
            clusters: ClusterSet::ALL,
            max_skew: SignedDuration::from_secs(5),
            foreign: ForeignSnapshots::Off,
            required_tags: Tags::new(),
            copy_custom_tags: true,
        };
        restore::report_plan(
            &restore::plan(&observed, &request, &settings, now()).expect("a plan"),
            &self.volumes,
        )
    }
}

/// Returns the stack's default backup settings.
fn settings() -> BackupSettings {
    BackupSettings::from_retention(
        "keep-last=3,keep-hourly=24,keep-daily=7,keep-weekly=4,keep-monthly=12",
    )
    .with_max_prune(30)
}

fn all_clusters() -> Scope {
    Scope {
        clusters: ClusterSet::ALL,
        etcd_cluster: None,
    }
}

fn verified_snapshot(new: &PlannedSnapshot, id: &str, started: Timestamp, ahead: u64) -> Snapshot {
    let member = new.member_ref.member.as_str();
    let last = 100 + if member == "a" { ahead } else { 0 };
    let snapshot = Snapshot {
        id: SnapshotId::parse(id).expect("an id"),
        volume: new.volume.clone(),
        started,
        description: new.description.to_string(),
        tags: new.tags.clone(),
        ..managed_snapshot("2026-11-23T02:00:00Z", "a", SnapshotState::Completed).to_ec2_snapshot()
    };
    snapshot.with_tag(tags::VERIFIED, &ok_verdict_tag(member, last, last))
}
