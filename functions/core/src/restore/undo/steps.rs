//! The operator's steps after an undo.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Step, Steps, Text, join};
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::undo_plan::{MemberUndoPlan, UndoPlan};
use crate::model::ec2::volume::is_blank;
use crate::model::lineage::{Lineage, LineageSources};
use crate::model::raft::quorum;
use crate::model::restores::checks::StartedMembers;
use crate::model::restores::undone::{
    self, other_parts_step, revert_imports_step, steps_after_start,
};
use crate::model::snapshot::Snapshot;
use crate::model::store::before_start::check_store_step;
use crate::restore::observed::RestoreObservation;

/// Returns the operator's steps after the undo of one or several etcd clusters, assuming that the
/// control-plane nodes were stopped for it.
pub(crate) fn steps_after_undo(plans: &[&UndoPlan]) -> Steps {
    let Some(first) = plans.first() else {
        return Steps::default();
    };
    let cluster = &first.etcd_cluster.cluster;
    let members: Vec<&MemberUndoPlan> = plans.iter().flat_map(|plan| &plan.members).collect();
    let restored = join(members.iter().filter_map(|member| member.new.as_ref()));
    let old_volumes = members
        .iter()
        .map(|member| (&member.member_ref, member.volumes_after().next()));
    let revert_imports = revert_imports_step(old_volumes);
    let mut steps = Vec::from_iter(other_parts_step(left_out_parts(plans)));
    for plan in plans {
        let Some(reason) = plan.may_start_empty else {
            continue;
        };
        let name = etcd_clusters([&plan.etcd_cluster.name]);
        let step = Step::new(format!(
            "Unless you want what {name} has written to the old volumes, keep kops paused \
                 and the control-plane nodes stopped, and plan another restore instead of the next \
                 steps"
        ));
        steps.push(step.with_details(reason));
    }
    if members
        .iter()
        .any(|member| member.volumes_after().next().is_none())
    {
        steps.push(Step::new(
            "Keep kops paused and the control-plane nodes stopped, because kops would create \
             blank volumes for the members that have none. Check the cluster's status for the \
             next steps",
        ));
        steps.push(revert_imports);
    } else {
        steps.extend(check_store_step(cluster, first.layout));
        let mut start = if plans.iter().any(|plan| plan.members.len() > 1) {
            first.nodes.start_all_step()
        } else {
            first.nodes.start_single_step()
        };
        if let Some(condition) = lost_others_condition(plans) {
            start.what = condition.and(Some(start.what));
        }
        steps.push(start);
        let reinstated: Vec<_> = plans.iter().map(|plan| reinstated_members(plan)).collect();
        steps.extend(steps_after_start(
            cluster,
            first.etcdctl,
            &reinstated,
            plans
                .iter()
                .filter_map(|it| it.revert_members.clone())
                .collect(),
            revert_imports,
        ));
    }
    steps.push(Step::new(format!(
        "The restored volumes are retired, not deleted: {restored}"
    )));
    steps.into_iter().collect()
}

/// The nodes start all etcd clusters at once.
fn lost_others_condition(plans: &[&UndoPlan]) -> Option<Text> {
    let mut lost = plans.first()?.lost_others.clone();
    lost.retain(|name| plans.iter().all(|plan| plan.etcd_cluster.name != *name));
    if lost.is_empty() {
        return None;
    }
    let names = etcd_clusters(&lost);
    Some(text![
        "If {names} should exist, restore that first, because too few volumes remain"
    ])
}

/// No backup shows how far the old volumes had got, so there is no revision to expect.
fn reinstated_members(plan: &UndoPlan) -> StartedMembers {
    let members = plan.members.iter().map(|it| it.member_ref.member.clone());
    StartedMembers {
        etcd_cluster: plan.etcd_cluster.name.clone(),
        members: members.collect(),
        revision: None,
    }
}

/// Returns the events for the etcd clusters that stay on restored volumes after this undo.
fn left_out_parts(plans: &[&UndoPlan]) -> Vec<Event> {
    let mut left_out: Vec<Event> = Vec::new();
    for other in plans.iter().flat_map(|plan| &plan.other_parts) {
        let undone = plans.iter().map(|plan| plan.etcd_cluster.name.as_str());
        let mut covered = undone.chain(left_out.iter().map(Event::part_name));
        if !covered.any(|name| name == other.part_name()) {
            left_out.push(other.clone());
        }
    }
    left_out
}

/// Names the etcd clusters that stay on restored volumes after this undo, if there are any.
pub(crate) fn describe_left_out(plans: &[&UndoPlan]) -> Option<Text> {
    undone::describe_left_out(&left_out_parts(plans))
}

/// Says why the old volumes may not have the data that the operator wants, if there is a reason.
pub(super) fn describe_empty_etcd(
    observed: &RestoreObservation,
    members: &[MemberUndoPlan],
) -> Option<&'static str> {
    if may_old_quorum_be_blank(observed, members) {
        return Some(
            "A quorum of them may have been created blank after the backup, so etcd may start empty",
        );
    }
    let id = &members.first()?.member_ref.etcd_cluster;
    let points = observed.snapshots.points(id);
    let old = members
        .iter()
        .flat_map(MemberUndoPlan::volumes_after)
        .collect();
    Lineage::without_volumes(points, LineageSources::default())
        .has_new_etcd_on(points, &old)
        .then_some("Their data was replaced before the restore, so etcd may start empty")
}

/// Returns whether most old volumes may have been created blank after the restored snapshots were
/// taken, as kops does in a failover or after a loss. They could then outvote the members with data.
fn may_old_quorum_be_blank(observed: &RestoreObservation, members: &[MemberUndoPlan]) -> bool {
    let is_source = |snapshot: &&Snapshot| {
        let mut origins = members.iter().filter_map(|member| member.origin.as_ref());
        origins.any(|origin| origin.snapshot == snapshot.id)
    };
    let sources = observed.snapshots.iter().filter(is_source);
    let sources = sources.map(Snapshot::in_original_place);
    let oldest = sources.map(|snapshot| snapshot.started).min();
    // If the snapshots are gone, any volume that was created blank may be newer.
    let backed_up = oldest.unwrap_or(Timestamp::MIN);
    let old: BTreeSet<_> = members
        .iter()
        .flat_map(MemberUndoPlan::volumes_after)
        .collect();
    let volumes = observed.volumes.iter();
    let blank = volumes.filter(|volume| old.contains(&volume.id) && is_blank(volume, backed_up));
    blank.count() >= quorum(members.len())
}

#[cfg(test)]
impl UndoPlan {
    pub(crate) fn render_steps(&self) -> Vec<String> {
        steps_after_undo(&[self]).to_strings()
    }
}
