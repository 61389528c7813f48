//! Puts the operator's steps in order. The etcd clusters share their nodes, so a restore of several
//! has one list of steps. Each list ends where the operator sends the next event.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, Shell, Step, Text, Tool, join};
use etcd_backup_contract::findings::Layout;
use etcd_backup_contract::humanize::{etcd_clusters, format_list};
use etcd_backup_contract::{links, text};

use super::facts::CutoverFacts;
use super::failover;
use super::nodes::AffectedNodes;
use super::terraform::update_state_step;
use crate::model::ec2::ids::{Member, Region, VolumeId, Zone};
use crate::model::restores::checks::{StartedMembers, check_etcd, check_members};
use crate::model::restores::closing_steps::{
    remove_leases_step, replace_nodes_step, restart_external_clients_step, resume_kops_step,
};
use crate::model::restores::in_progress::WAITING_VOLUMES_CAUTION;
use crate::model::restores::node_steps::with_missing_groups_advice;
use crate::model::store::before_start::prepare_store_step;
use crate::model::volume_plan::member_plan::NewVolumeIds;

/// The cutover of one or more etcd clusters, each with the volumes created for it so far.
pub(crate) struct Cutover<'a> {
    /// Never empty.
    parts: Vec<(&'a CutoverFacts, &'a NewVolumeIds)>,
}

impl<'a> Cutover<'a> {
    pub(crate) fn new(parts: Vec<(&'a CutoverFacts, &'a NewVolumeIds)>) -> Option<Self> {
        (!parts.is_empty()).then_some(Self { parts })
    }

    /// Returns the steps that stop the nodes.
    pub(crate) fn steps_before_apply(&self) -> Vec<Step> {
        let mut steps = vec![self.requirements_step()];
        // These steps tell the operator to plan again, so they come before anything is paused.
        if let Some(source) = self.copied_from() {
            steps.push(failover::stop_source_step(source));
            if !self.first().has_cluster_volumes {
                steps.push(failover::create_cluster_step());
            }
        }
        steps.extend(self.of_each(|part| part.before_stop.clone()));
        steps.push(pause_step());
        // Terraform would apply a changed spec to the old volumes, so it is paused first.
        steps.extend(self.of_each(|part| part.settings.clone()));
        steps.extend(self.nodes().stop_steps(&self.stranded_zones()));
        steps.extend(wait_for_detach_step(
            self.facts().flat_map(|it| &it.detaching),
        ));
        steps.extend(self.of_each(|part| part.stranded.skip_wait.clone()));
        steps
    }

    /// Returns the steps up to the next stage if there is one, and otherwise to the end.
    pub(crate) fn steps_after_apply(&self, has_next_stage: bool) -> Vec<Step> {
        let mut steps = Vec::new();
        // In a later stage, the nodes are already running.
        if !self.facts().any(|part| part.is_later_stage) {
            steps.extend(self.startup_steps());
        }
        for (part, created) in &self.parts {
            steps.extend(
                part.resized
                    .as_ref()
                    .map(|it| it.grow_file_systems_step(created)),
            );
        }
        if has_next_stage {
            steps.push(self.second_stage_step());
        } else {
            steps.extend(self.closing_steps());
        }
        steps
    }

    fn facts(&self) -> impl Iterator<Item = &'a CutoverFacts> + Clone {
        self.parts.iter().map(|(facts, _)| *facts)
    }

    fn first(&self) -> &CutoverFacts {
        self.parts[0].0
    }

    fn nodes(&self) -> AffectedNodes {
        AffectedNodes::union(self.facts().map(|part| &part.nodes))
    }

    fn stranded_zones(&self) -> BTreeSet<&'a Zone> {
        self.facts().flat_map(|part| &part.stranded.zones).collect()
    }

    fn copied_from(&self) -> Option<&Region> {
        self.facts().find_map(|part| part.copied_from.as_ref())
    }

    fn may_have_store(&self) -> bool {
        self.facts()
            .any(|part| part.layout != Some(Layout::Protokube))
    }

    /// Returns each distinct step once, with the names of the etcd clusters that it is for.
    fn of_each<S: IntoIterator<Item = Step>>(
        &self,
        steps_of: impl Fn(&CutoverFacts) -> S,
    ) -> Vec<Step> {
        let mut distinct: Vec<(Step, Vec<&CutoverFacts>)> = Vec::new();
        for part in self.facts() {
            for step in steps_of(part) {
                match distinct.iter_mut().find(|(known, _)| *known == step) {
                    Some((_, parts)) => parts.push(part),
                    None => distinct.push((step, vec![part])),
                }
            }
        }
        let named = distinct.into_iter().map(|(mut step, parts)| {
            if self.parts.len() > 1 {
                step.what = text!["For ", names(parts), ": ", step.what];
            }
            step
        });
        named.collect()
    }

    fn requirements_step(&self) -> Step {
        let mut needed = vec!["a shell on a control-plane node", "kops"];
        if self.may_have_store() {
            needed.insert(0, "write access to etcd-manager's backup store");
        }
        let needed = text!["After the apply, you will need ", format_list(needed)];
        if !self.lacks_groups() {
            return Step::new(needed);
        }
        Step::new(text![
            "No control-plane Auto Scaling group exists. If kops must create the groups, first follow ",
            links::DELETED_CLUSTER,
            ". ",
            needed
        ])
    }

    /// A failover has its own step that creates the groups.
    fn lacks_groups(&self) -> bool {
        self.first().nodes.lacks_groups() && self.copied_from().is_none()
    }

    fn startup_steps(&self) -> Vec<Step> {
        let left_attached = self.facts().flat_map(|part| &part.left_attached);
        let mut steps = Vec::from_iter(self.facts().find_map(|part| part.left_out.clone()));
        steps.extend(wait_for_detach_step(left_attached));
        steps.extend(self.store_step());
        let mut start = self.start_nodes_step();
        if let Some(condition) = self.facts().find_map(|part| part.before_start.clone()) {
            start.what = condition.and(Some(start.what));
        }
        steps.push(start);
        steps.extend(self.of_each(|part| part.stranded.remove_members.clone()));
        steps
    }

    /// Returns the step that checks the store, and saves a newer backup or writes the marker.
    fn store_step(&self) -> Option<Step> {
        let mut layouts = self.facts().map(|part| part.layout);
        let layout = layouts.find(|layout| *layout != Some(Layout::Protokube))?;
        let (mut copied, mut local) = (Vec::new(), Vec::new());
        for part in self.facts() {
            match part.copied_from {
                Some(_) => copied.push(&part.etcd_cluster.name),
                None => local.push(&part.etcd_cluster.name),
            }
        }
        prepare_store_step(&self.first().etcd_cluster.cluster, layout, &copied, &local)
    }

    fn start_nodes_step(&self) -> Step {
        let mut stranded = self.facts().map(|part| &part.stranded);
        if let Some(step) = stranded.find_map(|it| it.start_in_new_zone.clone()) {
            return step;
        }
        let stranded_zones = self.stranded_zones();
        if !stranded_zones.is_empty() {
            self.nodes().start_other_zones_step(&stranded_zones)
        } else if self.copied_from().is_some() {
            failover::start_nodes_step()
        } else if self.lacks_groups() {
            with_missing_groups_advice(self.nodes().start_all_step())
        } else if self.facts().any(|part| part.member_count > 1) {
            self.nodes().start_all_step()
        } else {
            self.nodes().start_single_step()
        }
    }

    /// Returns the step that applies the second stage once the first is healthy.
    fn second_stage_step(&self) -> Step {
        let first_stages = self.started_members(|part| part.stages[0].iter().cloned().collect());
        let step = Step::new(text![
            check_members(self.first().etcdctl, &first_stages),
            ". Only when these first-stage members are healthy, ",
            Remedy::NextStage
        ]);
        step.with_details(text!["{WAITING_VOLUMES_CAUTION}. ", self.undo_advice()])
    }

    fn started_members(
        &self,
        members: impl Fn(&CutoverFacts) -> BTreeSet<Member>,
    ) -> Vec<StartedMembers> {
        let started = self.facts().map(|part| StartedMembers {
            etcd_cluster: part.etcd_cluster.name.clone(),
            members: members(part),
            revision: part.revision,
        });
        started.collect()
    }

    fn undo_advice(&self) -> Text {
        let advice = text![
            "If something is wrong, stop the control-plane nodes again and ",
            Remedy::Undo
        ];
        let has_old_volumes = self.facts().all(|part| !part.retired.is_empty());
        advice.and((!has_old_volumes).then_some("You then need another restore"))
    }

    fn check_step(&self) -> Step {
        let restored = self.started_members(|part| part.stages.concat().into_iter().collect());
        let is_complete = self
            .facts()
            .zip(&restored)
            .all(|(part, it)| it.members.len() == part.member_count);
        let check = if is_complete {
            check_etcd
        } else {
            check_members
        };
        Step::new(check(self.first().etcdctl, &restored)).with_details(self.undo_advice())
    }

    fn closing_steps(&self) -> Vec<Step> {
        let mut steps = vec![self.check_step()];
        steps.extend(self.facts().find_map(|part| part.finish_other.clone()));
        let replace_members = self.of_each(|part| part.replace_members.clone());
        if replace_members.is_empty() {
            steps.extend(self.client_refresh_steps());
            steps.extend(self.kops_handover_steps());
        } else {
            // The steps that refresh etcd's clients replace all nodes, so they come last. Until the
            // members on blank volumes have joined, replacing a control-plane node would cost etcd
            // its quorum.
            steps.extend(self.kops_handover_steps());
            steps.extend(replace_members);
            steps.extend(self.client_refresh_steps());
        }
        if self.copied_from().is_some() {
            steps.push(failover::stop_copying_step());
        }
        steps.extend(keep_retired_volumes_step(
            self.facts().flat_map(|it| &it.retired),
        ));
        steps
    }

    /// Returns the steps for the clients of the etcd clusters that are rolled back.
    fn client_refresh_steps(&self) -> Vec<Step> {
        if !self.facts().any(|part| part.is_rollback) {
            return Vec::new();
        }
        let instruction = match self.copied_from() {
            Some(_) => {
                "If any node has run in this region since before the restore, replace all nodes"
            }
            None => "Replace all nodes, including workers",
        };
        let mut replace = replace_nodes_step(&self.first().etcd_cluster.cluster, instruction);
        for part in self.facts().filter(|part| part.is_rollback) {
            replace.details = replace.details.and(part.lost_revisions.clone());
        }
        let mut steps = vec![replace];
        let is_main = |part: &&CutoverFacts| part.etcd_cluster.is_main() && part.is_rollback;
        if let Some(main) = self.facts().find(is_main) {
            steps.extend(
                main.copied_from
                    .as_ref()
                    .map(failover::remove_source_objects_step),
            );
            steps.push(remove_leases_step(main.etcdctl));
        }
        steps.push(restart_external_clients_step(self.first().etcdctl));
        steps
    }

    /// Returns the steps required before kops or Terraform runs again, followed by the step that
    /// resumes them.
    fn kops_handover_steps(&self) -> Vec<Step> {
        let mut steps = self.of_each(|part| part.stranded.wait_for_zone.clone());
        steps.extend(self.of_each(|part| part.spec_changes.clone()));
        if self.copied_from().is_some() {
            steps.push(failover::restore_group_sizes_step());
        }
        let updates = self
            .parts
            .iter()
            .map(|(part, created)| (&part.terraform, *created));
        steps.push(update_state_step(&updates.collect::<Vec<_>>()));
        let joining_empty = self.facts().flat_map(|part| part.joining_empty.clone());
        let cluster = &self.first().etcd_cluster.cluster;
        steps.push(resume_kops_step(cluster, &joining_empty.collect()));
        steps
    }
}

fn names<'a>(parts: impl IntoIterator<Item = &'a CutoverFacts>) -> String {
    etcd_clusters(parts.into_iter().map(|part| &part.etcd_cluster.name))
}

/// Returns the step that applies the plan, or first creates a new one if this one is refused.
pub(crate) fn apply_step(is_refused: bool) -> Step {
    if !is_refused {
        return Step::new(Remedy::Apply);
    }
    Step::new(text![
        "When the control-plane nodes are stopped, ",
        Remedy::plan_again(),
        ", and apply that plan"
    ])
}

/// Returns the step that checks permissions with EC2. The `plan` function cannot run that check
/// itself, because it has no write permissions.
pub(crate) fn permission_check_step() -> Step {
    Step::new(text![
        "To check whether an AWS policy would deny the restore, ",
        Remedy::AskRestore
    ])
    .with_details("This changes nothing")
}

/// Returns the only step of a plan that EC2 would deny.
pub(crate) fn denied_step() -> Step {
    Step::new(text![
        "Stop no node yet, and fix what EC2 would deny. To check again, ",
        Remedy::AskRestore
    ])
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

fn wait_for_detach_step<'v>(volumes: impl Iterator<Item = &'v VolumeId>) -> Option<Step> {
    let ids: Vec<&str> = volumes.map(VolumeId::as_str).collect();
    if ids.is_empty() {
        return None;
    }
    let call = ["ec2", "wait", "volume-available", "--volume-ids"];
    let wait = Shell::new(Tool::Aws, call.into_iter().chain(ids));
    Some(Step::new(text![
        "Wait until the old volumes are `available`: ",
        wait
    ]))
}

/// Returns the only step that follows the creation of inspection volumes.
pub(crate) fn inspect_step(zones: BTreeSet<&Zone>) -> Step {
    let zones = join(zones);
    Step::new(text![
        "Attach each new volume to an instance in its zone ({zones}) and mount it read-only \
         (`mount -o ro`; ",
        links::INSPECT_VOLUME,
        "). Delete it manually when you are done",
    ])
}

fn keep_retired_volumes_step<'v>(retired: impl Iterator<Item = &'v VolumeId>) -> Option<Step> {
    let retired: BTreeSet<&VolumeId> = retired.collect();
    if retired.is_empty() {
        return None;
    }
    Some(Step::new(format!(
        "Keep the retired volumes while you might still undo the restore or need their newer \
         data. Then delete them manually: {}",
        join(retired)
    )))
}
