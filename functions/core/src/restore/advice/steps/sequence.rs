//! Puts the operator's steps in order.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, Shell, Step, Text, Tool, join};
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::{links, text};

use super::clients::client_refresh_steps;
use super::common::{check_store_step, resume_kops_step};
use super::failover;
use super::nodes::AffectedNodes;
use super::planned::PlannedStep;
use super::resize::ResizedMembers;
use super::stranded::StrandedVolumes;
use super::terraform::TerraformStateUpdate;
use crate::model::ec2::ids::{EtcdClusterId, VolumeId, Zone};
use crate::model::ec2::volume::Volume;
use crate::model::inventory::account::volume_etcd_cluster;
use crate::model::members::replacement::{ManualReplacement, MemberResources};
use crate::model::raft::verdict::common_layout;
use crate::model::snapshot::ManagedSnapshot;
use crate::model::volume_plan::changed_members::ChangedMembers;
use crate::model::volume_plan::member_plan::MemberRestorePlans;
use crate::model::volume_plan::point::RecoveryPoints;
use crate::model::volume_plan::source::{RestoreSource, RestoreSources};
use crate::model::volume_plan::stages::Stages;
use crate::restore::advice::other_clusters::OtherEtcdClusters;
use crate::restore::observed::RestoreObservation;
use crate::restore::request::validated::{AllowedRisk, RestoreRequest};
use crate::restore::selection::selected::RestoreSelection;
use crate::restore::situation::Situation;

/// The operator's steps around an apply, each list in order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct OperatorSteps {
    /// The steps up to and including the apply.
    pub before: Vec<PlannedStep>,
    pub after: Vec<PlannedStep>,
    /// The steps after the apply as a plan shows them.
    pub outline: Vec<PlannedStep>,
}

/// Builds the operator's steps for a restore of these members.
pub(crate) fn operator_steps(
    situation: &Situation<'_>,
    selection: &RestoreSelection<'_>,
    plans: &MemberRestorePlans,
    stages: &Stages,
    others: &OtherEtcdClusters,
) -> OperatorSteps {
    let (observed, request) = (situation.observed, situation.request);
    let zones: BTreeSet<&Zone> = plans
        .restored
        .iter()
        .map(|member| &member.new.zone)
        .collect();
    if !request.cut_over {
        let after = vec![PlannedStep::Rendered(inspect_step(zones))];
        return OperatorSteps {
            before: vec![PlannedStep::Apply],
            outline: after.clone(),
            after,
        };
    }
    let volumes = &observed.volumes;
    let sources = &selection.sources;
    let attached: Vec<&Volume> = volumes
        .iter()
        .filter(|volume| {
            volume.is_attached() && plans.volumes_to_retire().any(|old| *old == volume.id)
        })
        .collect();
    let nodes = if sources.covers_all_members() {
        AffectedNodes::all(observed, &attached)
    } else {
        AffectedNodes::in_zones(observed, &zones, &attached)
    };
    let only_zones = (!sources.covers_all_members()).then_some(&zones);
    let builder = CutoverStepBuilder {
        volumes,
        request,
        selection,
        plans,
        stages,
        attached,
        nodes,
        shared_node_steps: situation
            .diagnosis
            .as_ref()
            .map(|diagnosis| diagnosis.nodes.steps_before_restore(only_zones))
            .unwrap_or_default(),
        others,
        layout: cluster_layout(observed, sources),
        stranded: StrandedVolumes::find(volumes, request, plans),
        changed_members: ChangedMembers::find(volumes, &request.id, sources),
        resized: ResizedMembers::find(&plans.restored, sources, volumes),
    };
    OperatorSteps {
        before: builder.steps_before_apply(),
        after: builder.steps_after_apply(),
        outline: builder.outline(),
    }
}

/// Returns the program that will run the restored etcd. It is unknown unless the latest snapshots
/// agree with the restored ones, because the cluster may have moved to etcd-manager in between.
fn cluster_layout(observed: &RestoreObservation, sources: &RestoreSources<'_>) -> Option<Layout> {
    let points = RecoveryPoints::new(&sources.etcd_cluster, &observed.snapshots);
    let latest = points.newest_first.first()?.snapshots.iter();
    let restored = sources.members.iter().map(RestoreSource::verification);
    common_layout(restored.chain(latest.map(ManagedSnapshot::verification_for_display)))
}

/// The inputs for building the operator steps of a restore with a cutover.
struct CutoverStepBuilder<'a> {
    volumes: &'a [Volume],
    request: &'a RestoreRequest,
    selection: &'a RestoreSelection<'a>,
    plans: &'a MemberRestorePlans,
    stages: &'a Stages,
    /// The old volumes that are attached, and still to be retired.
    attached: Vec<&'a Volume>,
    nodes: AffectedNodes<'a>,
    /// Steps needed for the other etcd clusters before the nodes can be stopped safely.
    shared_node_steps: Vec<Text>,
    others: &'a OtherEtcdClusters,
    layout: Option<Layout>,
    stranded: StrandedVolumes<'a>,
    changed_members: Option<ChangedMembers<'a>>,
    resized: Option<ResizedMembers>,
}

impl CutoverStepBuilder<'_> {
    fn etcd_cluster(&self) -> &EtcdClusterId {
        &self.selection.sources.etcd_cluster
    }

    fn has_cluster_volumes(&self) -> bool {
        let mut etcd_clusters = self.volumes.iter().filter_map(volume_etcd_cluster);
        etcd_clusters.any(|id| id.cluster == self.etcd_cluster().cluster)
    }

    fn steps_before_apply(&self) -> Vec<PlannedStep> {
        let mut steps = Vec::new();
        // These steps tell the operator to plan again, so they come before anything is paused.
        if let Some(source) = self.selection.copied_from() {
            steps.push(PlannedStep::Rendered(failover::stop_source_step(source)));
            if !self.has_cluster_volumes() {
                steps.push(PlannedStep::Rendered(failover::create_cluster_step()));
            }
        }
        if let Some(changed) = &self.changed_members {
            steps.extend(into_planned_steps(changed.step_before()));
        }
        steps.extend(into_planned_steps(
            self.shared_node_steps.iter().map(Step::new),
        ));
        steps.push(PlannedStep::Rendered(pause_step()));
        steps.extend(into_planned_steps(self.nodes.stop_steps()));
        steps.extend(into_planned_steps(
            self.wait_for_detach_step(&self.attached),
        ));
        steps.extend(into_planned_steps(self.stranded.skip_wait_step()));
        steps.push(PlannedStep::Apply);
        steps
    }

    /// Returns all attached old volumes, including those retired by an earlier attempt.
    fn all_attached(&self) -> Vec<&Volume> {
        let is_old = |volume: &Volume| self.plans.all_old_volumes().any(|old| *old == volume.id);
        self.volumes
            .iter()
            .filter(|volume| volume.is_attached() && is_old(volume))
            .collect()
    }

    /// Returns the step that waits for these old volumes to detach, excluding stranded ones that
    /// EC2 may be unable to detach.
    fn wait_for_detach_step(&self, attached: &[&Volume]) -> Option<Step> {
        let detaching: Vec<&str> = attached
            .iter()
            .filter(|volume| !self.stranded.contains(volume))
            .map(|volume| volume.id.as_str())
            .collect();
        if detaching.is_empty() {
            return None;
        }
        let call = ["ec2", "wait", "volume-available", "--volume-ids"];
        let wait = Shell::new(Tool::Aws, call.into_iter().chain(detaching));
        Some(Step::new(text![
            "Wait until the old volumes are `available`: ",
            wait
        ]))
    }

    /// Returns the steps after the apply, with the routine ones that follow etcd's startup reduced
    /// to a link. Their commands need the new volumes' IDs, and come with the apply's response.
    fn outline(&self) -> Vec<PlannedStep> {
        let sources = &self.selection.sources;
        let is_routine = sources.members.len() == sources.expected.len()
            && self.changed_members.is_none()
            && self.resized.is_none()
            && self.selection.copied_from().is_none();
        if !is_routine {
            return self.steps_after_apply();
        }
        let mut steps = self.etcd_startup_steps();
        steps.push(PlannedStep::Rendered(Step::new(text![
            "Finish with the steps that the apply returns: check etcd, replace all nodes, restart \
             etcd's other clients, and update any Terraform state before you resume kops (",
            links::RESTORE_STEPS,
            ")"
        ])));
        steps
    }

    fn steps_after_apply(&self) -> Vec<PlannedStep> {
        let mut steps = self.etcd_startup_steps();
        steps.push(PlannedStep::Rendered(check_etcd_step(
            &self.selection.sources,
        )));
        steps.extend(into_planned_steps(self.others.finish_step()));
        let joining_empty = &self.selection.sources.joining_empty;
        let clients = into_planned_steps(client_refresh_steps(self.selection));
        if joining_empty.is_empty() {
            steps.extend(clients);
            steps.extend(self.kops_handover_steps());
        } else {
            // The steps that refresh etcd's clients replace all nodes, so they come last. Until the
            // members on blank volumes have joined, replacing a control-plane node would cost etcd
            // its quorum.
            steps.extend(self.kops_handover_steps());
            steps.push(PlannedStep::Rendered(replace_members_step(
                self.layout,
                &self.selection.sources,
            )));
            steps.extend(clients);
        }
        if self.selection.copied_from().is_some() {
            steps.push(PlannedStep::Rendered(failover::stop_copying_step()));
        }
        steps.extend(into_planned_steps(keep_retired_volumes_step(self.plans)));
        steps
    }

    /// Returns the steps that start all restored members. In a later stage, the nodes are
    /// already running.
    fn etcd_startup_steps(&self) -> Vec<PlannedStep> {
        let is_first_stage = !self.request.is_later_stage();
        let mut steps = Vec::new();
        if is_first_stage {
            // The apply did not wait for these volumes to detach, so etcd may still be running on
            // them.
            if self.request.allows(AllowedRisk::Attached) {
                steps.extend(into_planned_steps(
                    self.wait_for_detach_step(&self.all_attached()),
                ));
            }
            if self.layout != Some(Layout::Protokube) {
                steps.push(PlannedStep::Rendered(match self.selection.copied_from() {
                    Some(_) => failover::write_marker_step(),
                    None => prepare_store_step(),
                }));
            }
            steps.push(PlannedStep::Rendered(self.start_nodes_step()));
            steps.extend(into_planned_steps(self.stranded.remove_members_step()));
        }
        if let Some(resized) = &self.resized {
            steps.push(PlannedStep::Grow(resized.clone()));
        }
        if is_first_stage {
            steps.extend(into_planned_steps(second_stage_step(
                self.stages,
                &self.selection.sources,
            )));
        }

        steps
    }

    fn start_nodes_step(&self) -> Step {
        if let Some(step) = self
            .stranded
            .start_in_new_zone_step(&self.etcd_cluster().cluster)
        {
            return step;
        }
        let stranded_zones = self.stranded.zones();
        let mut step = if !stranded_zones.is_empty() {
            self.nodes.start_other_zones_step(&stranded_zones)
        } else if self.selection.copied_from().is_some() {
            failover::start_nodes_step()
        } else if self.selection.sources.expected.len() > 1 {
            self.nodes.start_all_step()
        } else {
            self.nodes.start_single_step()
        };
        step.what = self.others.before_start().and(Some(step.what));
        step
    }

    /// Returns the steps required before kops or Terraform runs again, followed by the step that
    /// resumes them.
    fn kops_handover_steps(&self) -> Vec<PlannedStep> {
        let etcd_cluster = self.etcd_cluster();
        let mut steps = Vec::new();
        steps.extend(into_planned_steps(self.stranded.wait_for_zone_step()));
        if let Some(changed) = &self.changed_members {
            steps.push(PlannedStep::Rendered(changed.step_after()));
        }
        if let Some(resized) = &self.resized {
            steps.push(PlannedStep::Rendered(
                resized.update_spec_step(etcd_cluster),
            ));
        }
        if self.selection.copied_from().is_some() {
            steps.push(PlannedStep::Rendered(failover::restore_group_sizes_step()));
        }
        steps.push(PlannedStep::Terraform(TerraformStateUpdate::new(
            self.plans,
            self.volumes,
        )));
        let resume = resume_kops_step(&etcd_cluster.cluster, &self.selection.sources.joining_empty);
        steps.push(PlannedStep::Rendered(resume));
        steps
    }
}

fn into_planned_steps(steps: impl IntoIterator<Item = Step>) -> impl Iterator<Item = PlannedStep> {
    steps.into_iter().map(PlannedStep::Rendered)
}

/// Returns the step that pauses kops and Terraform. It includes `kops reconcile cluster`, which the
/// kops release notes recommend since 1.31, and which also updates and rolls the cluster.
fn pause_step() -> Step {
    Step::new(
        "Pause everything that runs `kops update cluster`, `kops reconcile cluster` or `terraform \
         apply` until the restore is finished",
    )
    .with_details(
        "During the restore, these commands could fail, remove tags, or tag a volume too early",
    )
}

/// Returns the only step that follows the creation of inspection volumes.
fn inspect_step(zones: BTreeSet<&Zone>) -> Step {
    let zones = join(zones);
    Step::new(text![
        "Attach each new volume to an instance in its zone ({zones}) and mount it read-only \
         (`mount -o ro`; ",
        links::INSPECT_VOLUME,
        "). Delete it manually when you are done",
    ])
}

/// Returns the step that applies the second stage once the first is healthy, if there are two.
fn second_stage_step(stages: &Stages, sources: &RestoreSources<'_>) -> Option<Step> {
    let [first, second, ..] = stages.0.as_slice() else {
        return None;
    };
    let (first, second) = (join(first), join(second));
    let step = Step::new(text![
        "Wait until the first-stage members are healthy: {first}. Check that ",
        sources
            .etcdctl()
            .health_instructions(&sources.etcd_cluster.name),
        ". Only then, to tag the other members' volumes ({second}), ",
        Remedy::NextStage
    ]);
    Some(step.with_details(
        "This is refused until the first-stage volumes have been attached for a minute. Do not add \
         the tags manually: a member that starts too early can make another hang with no error",
    ))
}

/// Returns the step that checks the store and saves a newer backup. For backups over an hour old,
/// etcd-manager keeps only the first of each hour (`pkg/backupcontroller/cleanup.go`). The store's
/// location is unknown here, so the command has placeholders.
fn prepare_store_step() -> Step {
    let copy = [
        "s3",
        "cp",
        "--recursive",
        "s3://STORE/BACKUP/",
        "s3://STORE/saved-BACKUP/",
    ];
    let mut step = check_store_step();
    step.what.push(text![
        ". If you may want a backup that is newer than this point, copy it now, \
         because etcd-manager may delete it on startup (",
        links::NEWER_STORE_BACKUP,
        "): ",
        Shell::new(Tool::Aws, copy)
    ]);
    step
}

fn check_etcd_step(sources: &RestoreSources<'_>) -> Step {
    Step::new(text![
        sources
            .etcdctl()
            .consistency_check_step(&sources.etcd_cluster.name),
        ". Then run `kubectl get nodes`"
    ])
    .with_details(text![
        "If something is wrong, stop the control-plane nodes again and ",
        Remedy::Undo
    ])
}

/// Returns the step that rejoins the unrestored members on blank volumes.
fn replace_members_step(layout: Option<Layout>, sources: &RestoreSources<'_>) -> Step {
    let names = join(&sources.joining_empty);
    let replacement = ManualReplacement {
        etcd_cluster: &sources.etcd_cluster,
        members: &sources.joining_empty,
        resources: &MemberResources::for_layout(layout),
        etcdctl: sources.etcdctl(),
    };
    Step::new(text![
        "When the other members of every etcd cluster are healthy, replace {names}. ",
        Text::from_steps(replacement.steps().into_unchecked_steps())
    ])
}

fn keep_retired_volumes_step(plans: &MemberRestorePlans) -> Option<Step> {
    let retired: BTreeSet<&VolumeId> = plans.all_old_volumes().collect();
    if retired.is_empty() {
        return None;
    }
    Some(Step::new(format!(
        "Keep the retired volumes while you might still undo the restore or need their newer \
         data. Then delete them manually: {}",
        join(retired)
    )))
}
