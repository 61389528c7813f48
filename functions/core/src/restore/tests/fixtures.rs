//! Fixtures for restore tests: resources, requests and result summaries.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use super::super::{
    AllowedRisk, ApplyParams, ConfirmedPlan, ControlPlaneNode, NewVolumeIds, Refusal, RefusalKind,
    RestoreObservation, RestoreOperation, RestorePlan, RestorePointSelector, RestoreRequest,
    SnapshotIdentity, SourceSelector, UndoPlan, UndoRequest, plan_undo,
};
use crate::model::ec2::ids::{InstanceId, Member, MemberRef, SnapshotId, VolumeId, Zone};
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Tags};
use crate::model::ec2::volume::{Volume, VolumeState};
use crate::model::fixtures::{MEMBERS, main_etcd_cluster, point};
use crate::model::point::recovery_point::RecoveryPoint;
use crate::model::restore_tags::id::RestoreId;
use crate::model::restore_tags::retirement::{self, TagChange};
use crate::model::settings::{ForeignSnapshots, RestoreSettings};
use crate::model::snapshot::{Snapshot, SnapshotState};
use crate::model::volume_plan::overrides::VolumeOverrides;
use crate::restore::plan::planner::plan;

pub(super) const SLOT: &str = "2026-11-23T02:00:00Z";
pub(super) const OLDER_SLOT: &str = "2026-11-23T01:00:00Z";
/// The ID of the restore under test, followed by IDs planned just before and after it.
pub(super) const ID: &str = "20261123T021500.041Z-1a2b3c4d";
pub(super) const EARLIER_ID: &str = "20261123T021500.040Z-ffffffff";
pub(super) const LATER_ID: &str = "20261123T021500.042Z-00000000";

/// An empty list of refusal kinds.
pub(super) const NO_REFUSALS: [&str; 0] = [];

pub(super) fn now() -> Timestamp {
    "2026-11-23T02:30:00Z".parse().expect("a time")
}

pub(super) fn id() -> RestoreId {
    restore_id(ID)
}

pub(super) fn restore_id(id: &str) -> RestoreId {
    RestoreId::parse(id).expect("an id")
}

pub(super) fn member(name: &str) -> Member {
    Member::parse(name).expect("a member")
}

pub(super) fn volume_id(id: &str) -> VolumeId {
    VolumeId::parse(id).expect("an id")
}

pub(super) fn member_ref(name: &str) -> MemberRef {
    MemberRef {
        etcd_cluster: main_etcd_cluster(),
        member: member(name),
    }
}

pub(super) fn tag_map<K: Into<String>, V: Into<String>>(
    tags: impl IntoIterator<Item = (K, V)>,
) -> Tags {
    tags.into_iter()
        .map(|(key, value)| (key.into(), value.into()))
        .collect()
}

/// The tags that kops gives to a member's volume.
pub(super) fn kops_tags(member: &str) -> Tags {
    tag_map([
        (
            "Name",
            format!("{member}.etcd-main.k8s.example.com").as_str(),
        ),
        ("KubernetesCluster", "k8s.example.com"),
        (
            "k8s.io/etcd/main",
            &format!("{member}/{}", MEMBERS.join(",")),
        ),
        ("k8s.io/role/master", "1"),
        ("k8s.io/role/control-plane", "1"),
        ("kubernetes.io/cluster/k8s.example.com", "owned"),
    ])
}

/// Returns a member's detached volume in a three-member cluster, with all kops tags.
pub(super) fn old_volume(member: &str) -> Volume {
    let volume = Volume::for_member(member).with_state(VolumeState::Available);
    Volume {
        tags: kops_tags(member),
        ..volume
    }
}

pub(super) fn old_volumes() -> Vec<Volume> {
    MEMBERS.map(old_volume).to_vec()
}

/// Returns `vol-new-<member>` as the given restore creates it: `available`, with restore tags.
pub(super) fn new_volume(member: &str, restore: &str) -> Volume {
    let restore_tags = tag_map([
        (
            "Name",
            format!("{member}.etcd-main.k8s.example.com").as_str(),
        ),
        ("KubernetesCluster", "k8s.example.com"),
        ("etcd-backup/restore", restore),
        ("etcd-backup/lineage", &format!("main/{member}")),
    ]);
    let volume = old_volume(member).with_id(&format!("vol-new-{member}"));
    let created = "2026-11-23T02:20:00Z".parse().expect("a time");
    Volume {
        tags: restore_tags,
        created,
        ..volume.with_source_snapshot(&format!("snap-{member}-{SLOT}"))
    }
}

pub(super) fn new_volumes() -> Vec<Volume> {
    MEMBERS.map(|member| new_volume(member, ID)).to_vec()
}

/// The volume list that is tagged on the new volumes once the first member is cut over.
pub(super) const ALL_NEW_VOLUME_IDS: &str = "vol-new-a,vol-new-b,vol-new-c";

/// Returns the member's new volume after the cutover.
pub(super) fn live_volume(member: &str) -> Volume {
    Volume {
        tags: kops_tags(member),
        ..new_volume(member, ID)
    }
}

/// Returns the member's old volume, retired in favor of its [`new_volume`].
pub(super) fn retired_volume(name: &str) -> Volume {
    old_volume(name).replaced_by(&format!("vol-new-{name}"), ID)
}

/// The complete point of [`SLOT`], whose members can be started in any order.
pub(super) fn verified_point() -> RecoveryPoint {
    point(SLOT, &[SnapshotState::Completed; 3]).verified()
}

/// Returns a verified point whose members must start in stages: c and a, then b.
pub(super) fn staged_point() -> RecoveryPoint {
    verified_point()
        .with_position("a", 584, 584)
        .with_position("b", 528, 524)
        .with_position("c", 648, 645)
}

/// The snapshots of [`verified_point`].
pub(super) fn snapshots() -> Vec<Snapshot> {
    verified_point().to_ec2_snapshots()
}

/// Returns the volume and snapshot of a single-member etcd cluster.
pub(super) fn single_member_cluster() -> (Volume, Snapshot) {
    let volume = old_volume("a").with_tag("k8s.io/etcd/main", "a/a");
    let mut snapshot = snapshots()
        .remove(0)
        .with_backup_tags(&[("etcd-backup/member", "a/a")]);
    let verdict = snapshot
        .tags
        .get_mut("etcd-backup/verified")
        .expect("a verdict");
    *verdict = verdict.replace("voters=3", "voters=1");
    (volume, snapshot)
}

pub(super) fn control_plane_node(
    instance: &str,
    zone: &str,
    group: Option<&str>,
) -> ControlPlaneNode {
    ControlPlaneNode {
        instance: instance_id(instance),
        zone: Zone::parse(zone).expect("a zone"),
        group: group.map(str::to_owned),
        is_terminated: false,
    }
}

pub(super) fn instance_id(id: &str) -> InstanceId {
    InstanceId::parse(id).expect("an id")
}

pub(super) fn settings() -> RestoreSettings {
    RestoreSettings {
        clusters: ClusterSet::ALL,
        max_skew: SignedDuration::from_secs(5),
        foreign: ForeignSnapshots::Off,
        required_tags: Tags::new(),
        copy_custom_tags: true,
    }
}

impl Volume {
    pub(super) fn attached_to(mut self, instance: &str) -> Self {
        self.state = VolumeState::InUse;
        self.attached_to = vec![instance_id(instance)];
        self
    }

    /// Marks the volume as attached for this many seconds at [`now`].
    pub(super) fn attached_for(self, seconds: i64) -> Self {
        let since = Some(now() - SignedDuration::from_secs(seconds));
        Self {
            attached_since: since,
            ..self.attached_to("i-1")
        }
    }

    pub(super) fn with_source_snapshot(mut self, snapshot: &str) -> Self {
        self.snapshot = Some(SnapshotId::parse(snapshot).expect("an id"));
        self
    }

    pub(super) fn created_at(mut self, time: &str) -> Self {
        self.created = time.parse().expect("a time");
        self
    }

    /// Retires the volume as `restore` would, with `new` as its replacement.
    pub(crate) fn replaced_by(self, new: &str, restore: &str) -> Self {
        let retirement = retirement::retire(
            &self,
            Some(&restore_id(restore)),
            Some(&volume_id(new)),
            now(),
        );
        self.with_tag_change(&retirement.expect("the tags should fit"))
    }

    /// Retires the volume without a replacement, as an undo or a withdrawal would.
    pub(super) fn withdrawn(self) -> Self {
        let retirement = retirement::retire(&self, None, None, now()).expect("the tags should fit");
        self.with_tag_change(&retirement)
    }

    /// Applies both the writes and the removals of a tag change.
    pub(super) fn with_tag_change(mut self, change: &TagChange) -> Self {
        assert_eq!(self.id, change.volume);
        self.write_tags(change);
        self.remove_tags(change);
        self
    }

    pub(super) fn write_tags(&mut self, change: &TagChange) {
        self.tags.extend(change.write.clone());
    }

    /// Removes the change's tags. Like EC2, removes a tag only if its value matches.
    pub(super) fn remove_tags(&mut self, change: &TagChange) {
        self.tags
            .retain(|key, value| change.remove.get(key) != Some(value));
    }
}

impl RestoreRequest {
    /// Creates a request for all members of a point, with no risks allowed.
    pub(super) fn for_point(point: RestorePointSelector) -> Self {
        Self {
            source_region: None,
            zones: BTreeMap::new(),
            is_main_implied: false,
            typed_minute: None,
            next_at: None,
            id: id(),
            selector: SourceSelector::Point {
                etcd_cluster: main_etcd_cluster(),
                point,
                members: None,
            },
            zone: None,
            replace: false,
            cut_over: true,
            empty_others: false,
            apply: None,
            allowed: BTreeSet::new(),
            overrides: VolumeOverrides::default(),
        }
    }

    pub(super) fn for_slot(slot: &str) -> Self {
        Self::for_point(RestorePointSelector::Slot(
            Slot::parse(slot).expect("a slot"),
        ))
    }

    pub(super) fn for_latest() -> Self {
        Self::for_point(RestorePointSelector::Latest {
            verified: false,
            at: None,
        })
    }

    pub(super) fn with_members(mut self, names: &[&str]) -> Self {
        let SourceSelector::Point { members, .. } = &mut self.selector else {
            panic!("expected a recovery point selector")
        };
        *members = Some(names.iter().map(|name| member(name)).collect());
        self
    }

    pub(super) fn with_replace(mut self) -> Self {
        self.replace = true;
        self
    }

    pub(super) fn for_inspection(mut self) -> Self {
        self.cut_over = false;
        self
    }

    /// Makes the members that are not restored rejoin empty.
    pub(super) fn with_empty_others(mut self) -> Self {
        self.empty_others = true;
        self
    }

    /// Turns the request into an apply of the given stage.
    pub(super) fn with_apply_stage(mut self, stages: &[&[&str]], stage: usize) -> Self {
        let stages = stages
            .iter()
            .map(|stage| stage.iter().map(|name| member(name)).collect())
            .collect();
        self.apply = Some(ApplyParams {
            stages,
            stage,
            confirmed: ConfirmedPlan::default(),
        });
        self
    }

    pub(super) fn allow(mut self, risk: AllowedRisk) -> Self {
        self.allowed.insert(risk);
        self
    }
}

/// Returns a request that restores the point at [`SLOT`], replacing live volumes.
pub(super) fn replace_request() -> RestoreRequest {
    RestoreRequest::for_slot(SLOT).with_replace()
}

pub(super) fn observation(volumes: Vec<Volume>, snapshots: Vec<Snapshot>) -> RestoreObservation {
    RestoreObservation {
        volumes,
        snapshots: snapshots.into(),
        ..RestoreObservation::default()
    }
}

pub(super) fn try_plan(
    request: &RestoreRequest,
    volumes: Vec<Volume>,
    snapshots: Vec<Snapshot>,
) -> Result<RestorePlan, Refusal> {
    plan(
        &observation(volumes, snapshots),
        request,
        &settings(),
        now(),
    )
}

pub(super) fn plan_restore(
    request: &RestoreRequest,
    volumes: Vec<Volume>,
    snapshots: Vec<Snapshot>,
) -> RestorePlan {
    try_plan(request, volumes, snapshots).expect("a plan")
}

/// Parses a plan's apply event into a request. An event without an ID would get [`LATER_ID`].
pub(super) fn parse_apply_event(plan: &RestorePlan) -> RestoreRequest {
    match RestoreOperation::from_event(plan.apply.clone(), &ClusterSet::ALL, restore_id(LATER_ID)) {
        Ok(RestoreOperation::Apply(request)) => request,
        other => panic!("{other:?}"),
    }
}

/// Returns the kinds of a plan's refusals, in order.
pub(super) fn refusal_kinds(plan: &RestorePlan) -> Vec<&'static str> {
    plan.refusals
        .iter()
        .map(|refusal| refusal.kind.name())
        .collect()
}

/// Plans the restore and returns the kinds of its refusals.
pub(super) fn refusals_for(
    request: &RestoreRequest,
    volumes: Vec<Volume>,
    snapshots: Vec<Snapshot>,
) -> Vec<&'static str> {
    refusal_kinds(&plan_restore(request, volumes, snapshots))
}

/// Plans the restore, asserts that there is exactly one refusal, and returns its kind and message.
pub(super) fn expect_one_refusal(
    request: &RestoreRequest,
    volumes: Vec<Volume>,
    snapshots: Vec<Snapshot>,
) -> String {
    let plan = plan_restore(request, volumes, snapshots);
    let [refusal] = plan.refusals.as_slice() else {
        panic!("{:?}", plan.refusals)
    };
    refusal.to_string()
}

/// Returns the members of each stage, for example `[["c", "a"], ["b"]]`.
pub(super) fn stage_members(plan: &RestorePlan) -> Vec<Vec<&str>> {
    plan.stages
        .iter()
        .map(|stage| stage.iter().map(Member::as_str).collect())
        .collect()
}

/// Returns the IDs that [`new_volume`] gives these members' volumes.
pub(super) fn new_volume_ids(members: &[&str]) -> NewVolumeIds {
    members
        .iter()
        .map(|name| (member(name), volume_id(&format!("vol-new-{name}"))))
        .collect()
}

/// Returns a request to undo these members' new volumes, without listing old volumes.
pub(super) fn undo_request_for(members: &[&str]) -> UndoRequest {
    UndoRequest {
        etcd_cluster: main_etcd_cluster(),
        volumes: new_volume_ids(members),
        old_volumes: None,
    }
}

/// Plans an undo that lists all old volumes.
pub(super) fn try_undo(
    request: &UndoRequest,
    volumes: Vec<Volume>,
) -> Result<UndoPlan, Vec<Refusal>> {
    let request = request.with_old_volumes(&volumes);
    plan_undo(&observation(volumes, Vec::new()), &request)
}

/// Returns the volumes with these tag changes applied.
pub(super) fn apply_changes(
    mut volumes: Vec<Volume>,
    changes: impl IntoIterator<Item = TagChange>,
) -> Vec<Volume> {
    for change in changes {
        let volume = volumes
            .iter_mut()
            .find(|volume| volume.id == change.volume)
            .expect("a listed volume");
        *volume = volume.clone().with_tag_change(&change);
    }
    volumes
}

/// Executes an undo like the `restore` function, and returns the resulting volumes.
pub(super) fn execute_undo(plan: &UndoPlan, volumes: Vec<Volume>) -> Vec<Volume> {
    let retirements = plan
        .retirement_changes(&volumes, now())
        .expect("the tags should fit");
    let volumes = apply_changes(volumes, retirements.into_iter().map(|(_, change)| change));
    let reinstatements = plan
        .reinstatement_changes(&volumes)
        .expect("no volume should conflict");
    apply_changes(
        volumes,
        reinstatements.into_iter().map(|(_, change)| change),
    )
}

/// Returns whether none of the volumes has discovery tags.
pub(super) fn all_undiscoverable(volumes: &[Volume]) -> bool {
    volumes
        .iter()
        .all(|volume| retirement::discovery_tags(&volume.tags).is_empty())
}

impl UndoRequest {
    /// Lists every volume tagged as replaced in `old_volumes`, like the `undo` event in an apply
    /// response.
    pub(super) fn with_old_volumes(&self, volumes: &[Volume]) -> Self {
        let retired = volumes
            .iter()
            .filter(|volume| volume.tags.contains_key(tags::REPLACED_BY));
        Self {
            old_volumes: Some(retired.map(|volume| volume.id.clone()).collect()),
            ..self.clone()
        }
    }
}

/// Asserts that planning fails outright, and returns the refusal's kind and message.
pub(super) fn expect_plan_error(
    request: &RestoreRequest,
    snapshots: Vec<Snapshot>,
) -> (RefusalKind, String) {
    let refusal = try_plan(request, Vec::new(), snapshots).expect_err("planning should fail");
    (refusal.kind, refusal.message.to_string())
}

pub(super) fn snapshot_request(id: &str, identity: SnapshotIdentity) -> RestoreRequest {
    let source = SourceSelector::Snapshot(SnapshotId::parse(id).expect("an id"), identity);
    RestoreRequest {
        selector: source,
        ..RestoreRequest::for_latest()
    }
}
