//! What the operator's steps need to know about one etcd cluster's restore.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Step, Text, join};
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::humanize::etcd_clusters_at_start;
use etcd_backup_contract::text;

use super::nodes::AffectedNodes;
use super::resize::{ResizedMembers, update_spec_step};
use super::stranded::{StrandedSteps, StrandedVolumes};
use super::terraform::TerraformStateUpdate;
use crate::model::ec2::ids::{EtcdClusterId, Member, Region, VolumeId, Zone};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::volume_etcd_cluster;
use crate::model::members::replacement::{ManualReplacement, MemberResources};
use crate::model::raft::etcdctl::EtcdctlVersion;
use crate::model::raft::quorum;
use crate::model::raft::verdict::common_layout;
use crate::model::restores::started::StartedRestore;
use crate::model::snapshot::ManagedSnapshot;
use crate::model::volume_plan::changed_members::ChangedMembers;
use crate::model::volume_plan::member_plan::MemberRestorePlans;
use crate::model::volume_plan::source::{RestoreSource, RestoreSources};
use crate::model::volume_plan::stages::Stages;
use crate::restore::advice::other_clusters::OtherEtcdClusters;
use crate::restore::observed::RestoreObservation;
use crate::restore::request::validated::AllowedRisk;
use crate::restore::selection::selected::{RestoreSelection, RevisionRollback};
use crate::restore::situation::Situation;

/// One etcd cluster's share of the steps around a cutover.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CutoverFacts {
    pub(super) etcd_cluster: EtcdClusterId,
    pub(super) etcdctl: EtcdctlVersion,
    pub(super) layout: Option<Layout>,
    pub(super) member_count: usize,
    pub(super) stages: Vec<Vec<Member>>,
    pub(super) is_later_stage: bool,
    pub(super) copied_from: Option<Region>,
    /// Whether any etcd cluster of the cluster has a volume in this region.
    pub(super) has_cluster_volumes: bool,
    pub(super) nodes: AffectedNodes,
    /// The old volumes that must detach before the apply.
    pub(super) detaching: Vec<VolumeId>,
    /// The old volumes that the apply does not wait for, so that etcd may still be running on them.
    pub(super) left_attached: Vec<VolumeId>,
    pub(super) stranded: StrandedSteps,
    /// The steps that must come before the nodes can be stopped safely.
    pub(super) before_stop: Vec<Step>,
    /// The steps about the new volumes' settings, which the planner adds.
    pub(crate) settings: Vec<Step>,
    /// The step that names the etcd clusters that an interrupted attempt may have covered too.
    pub(super) left_out: Option<Step>,
    /// The condition for starting the nodes, if another etcd cluster is not ready.
    pub(super) before_start: Option<Text>,
    /// The step that finishes another restore, which waits for its second stage.
    pub(super) finish_other: Option<Step>,
    /// The changes to the cluster spec that kops needs before it runs again.
    pub(super) spec_changes: Vec<Step>,
    pub(super) resized: Option<ResizedMembers>,
    /// Whether etcd goes back, which it does not if less than a quorum is restored.
    pub(super) is_rollback: bool,
    /// How many revisions that loses, if a newer point shows it.
    pub(super) lost_revisions: Option<String>,
    /// The highest revision among the first stage's snapshots, if it is known.
    pub(super) revision: Option<i64>,
    pub(super) terraform: TerraformStateUpdate,
    pub(super) joining_empty: BTreeSet<Member>,
    /// The step that rejoins those members on blank volumes.
    pub(super) replace_members: Option<Step>,
    pub(super) retired: Vec<VolumeId>,
}

impl CutoverFacts {
    /// Returns whether the operator has yet to stop a node before the apply.
    pub(crate) fn has_running_node(&self) -> bool {
        !self.is_later_stage
            && (!self.detaching.is_empty() || self.nodes.is_any_running(&self.stranded.zones))
    }

    /// Returns whether etcd-manager may have backed up this etcd cluster in this region.
    pub(crate) fn may_have_local_store(&self) -> bool {
        self.layout != Some(Layout::Protokube) && self.copied_from.is_none()
    }

    pub(crate) fn new(
        situation: &Situation<'_>,
        selection: &RestoreSelection<'_>,
        plans: &MemberRestorePlans,
        stages: &Stages,
        others: &OtherEtcdClusters,
    ) -> Self {
        let (observed, request) = (situation.observed, situation.request);
        let (volumes, sources) = (&observed.volumes, &selection.sources);
        let id = &sources.etcd_cluster;
        let zones: BTreeSet<&Zone> = plans.restored.iter().map(|it| &it.new.zone).collect();
        let only_zones = (!sources.covers_all_members()).then_some(&zones);
        let attached = attached_among(volumes, plans.volumes_to_retire());
        let mut nodes = match only_zones {
            Some(zones) => AffectedNodes::in_zones(observed, zones, &attached),
            None => AffectedNodes::all(observed, &attached),
        };
        if let Some(groups) = &observed.groups {
            nodes.add_groups(groups, &id.cluster, &zones);
        }
        let stranded = StrandedVolumes::find(volumes, request, plans);
        // EC2 may be unable to detach a stranded volume.
        let detachable = |attached: &[&Volume]| {
            let detachable = attached.iter().filter(|volume| !stranded.contains(volume));
            detachable.map(|volume| volume.id.clone()).collect()
        };
        let mut left_attached = Vec::new();
        if request.allows(AllowedRisk::Attached) {
            left_attached = detachable(&attached_among(volumes, plans.all_old_volumes()));
        }

        let changed = ChangedMembers::find(volumes, &request.id, sources);
        let resized = ResizedMembers::find(&plans.restored, sources, volumes);
        let mut before_stop =
            Vec::from_iter(changed.as_ref().and_then(ChangedMembers::step_before));
        if let Some(diagnosis) = &situation.diagnosis {
            let safeguards = diagnosis.nodes.steps_before_restore(only_zones);
            before_stop.extend(safeguards.into_iter().map(Step::new));
        }
        let mut spec_changes = Vec::from_iter(changed.as_ref().map(ChangedMembers::step_after));
        let managed = &situation.evidence.snapshots.trusted;
        spec_changes.extend(update_spec_step(&plans.restored, sources, volumes, managed));

        let restore = StartedRestore {
            etcd_cluster: id,
            id: &request.id,
            volumes,
            managed,
        };
        let layout = cluster_layout(observed, sources);
        let mut with_volumes = volumes.iter().filter_map(volume_etcd_cluster);
        Self {
            etcd_cluster: id.clone(),
            etcdctl: sources.etcdctl(),
            layout,
            member_count: sources.expected.len(),
            stages: stages.0.clone(),
            is_later_stage: request.is_later_stage(),
            copied_from: selection.copied_from().cloned(),
            has_cluster_volumes: with_volumes.any(|other| other.cluster == id.cluster),
            nodes,
            detaching: detachable(&attached),
            left_attached,
            stranded: stranded.steps(&id.cluster),
            before_stop,
            settings: Vec::new(),
            left_out: restore.left_out_step(&others.intact),
            before_start: others.before_start(),
            finish_other: others.finish_step(),
            spec_changes,
            resized,
            is_rollback: sources.members.len() >= quorum(sources.expected.len()),
            lost_revisions: selection.rollback.map(|it| describe_rollback(id, it)),
            revision: first_stage_revision(sources, stages),
            terraform: TerraformStateUpdate::new(plans, volumes),
            joining_empty: sources.joining_empty.clone(),
            replace_members: replace_members_step(layout, sources),
            retired: plans.all_old_volumes().cloned().collect(),
        }
    }
}

fn attached_among<'v, 'i>(
    volumes: &'v [Volume],
    ids: impl Iterator<Item = &'i VolumeId>,
) -> Vec<&'v Volume> {
    let ids: BTreeSet<&VolumeId> = ids.collect();
    let attached = volumes.iter().filter(|volume| volume.is_attached());
    attached.filter(|volume| ids.contains(&volume.id)).collect()
}

/// Returns the program that will run the restored etcd. It is unknown unless the latest snapshots
/// agree with the restored ones, because the cluster may have moved to etcd-manager in between.
fn cluster_layout(observed: &RestoreObservation, sources: &RestoreSources<'_>) -> Option<Layout> {
    let points = observed.snapshots.points(&sources.etcd_cluster);
    let latest = points.first()?.snapshots.iter();
    let restored = sources.members.iter().map(RestoreSource::verification);
    common_layout(restored.chain(latest.map(ManagedSnapshot::verification_for_display)))
}

fn describe_rollback(id: &EtcdClusterId, rollback: RevisionRollback) -> String {
    let RevisionRollback { to, newest, from } = rollback;
    let (name, lost, newest) = (
        etcd_clusters_at_start([&id.name]),
        from - to,
        newest.readable(),
    );
    let revisions = if lost == 1 { "revision" } else { "revisions" };
    format!(
        "{name} rolls back by at least {lost} {revisions}, from {from} at {newest} to about {to}"
    )
}

fn first_stage_revision(sources: &RestoreSources<'_>, stages: &Stages) -> Option<i64> {
    let revision = |member| sources.find(member)?.verification()?.position?.revision;
    stages.0.first()?.iter().filter_map(revision).max()
}

fn replace_members_step(layout: Option<Layout>, sources: &RestoreSources<'_>) -> Option<Step> {
    if sources.joining_empty.is_empty() {
        return None;
    }
    let names = join(&sources.joining_empty);
    let replacement = ManualReplacement {
        etcd_cluster: &sources.etcd_cluster,
        members: &sources.joining_empty,
        resources: &MemberResources::for_layout(layout),
        etcdctl: sources.etcdctl(),
    };
    Some(Step::new(text![
        "When the other members of every etcd cluster are healthy, replace {names}. ",
        Text::from_steps(replacement.steps().into_unchecked_steps())
    ]))
}
