//! Repeats the last steps of a manual restore or undo for a day,
//! for an operator who has lost its response.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Shell, Step};
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::humanize::format_utc;
use etcd_backup_contract::status::Need;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::health_report::HealthReport;
use super::restart::Restart;
use crate::model::ec2::ids::{Member, MemberRef};
use crate::model::ec2::volume::Volume;
use crate::model::inventory::classified::ClassifiedSnapshots;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::kops::spec::{
    increased_size, previous_member_lists, spec_step_after_undo, spec_step_for_members,
    update_volume_size_step,
};
use crate::model::kops::terraform::{pre_apply_advice, reimport_commands, state_rm_command};
use crate::model::members::MembershipHealth;
use crate::model::members::diagnosis::EtcdClusterDiagnosis;
use crate::model::raft::quorum;
use crate::model::restores::checks::{StartedMembers, check_etcd};
use crate::model::restores::closing_steps::{
    import_volumes_step, recently_restored, remove_leases_step, replace_nodes_step,
    restart_external_clients_step, resume_kops_step,
};
use crate::model::restores::joint::undo_events_around;
use crate::model::restores::undone::{
    other_parts_step, recently_undone, revert_imports_step, steps_after_start,
};
use crate::model::store::before_start::check_store_step;

/// Returns the last steps of a recent manual restore or undo.
pub(super) fn closing_steps(
    report: &HealthReport,
    state: &EtcdClusterState<'_>,
    diagnosis: &EtcdClusterDiagnosis<'_>,
    siblings: &[&EtcdClusterDiagnosis<'_>],
    snapshots: &ClassifiedSnapshots,
    now: Timestamp,
) -> Vec<Step> {
    let is_blocked = has_other_problem(report, diagnosis);
    let mut undone = recently_undone(diagnosis.health, now);
    undone.retain(|member| !state.is_from_recovery(&member.withdrawn.id));
    if !undone.is_empty() {
        if is_blocked {
            return Vec::new();
        }
        return undo_steps(report, diagnosis, siblings, now);
    }

    let mut restored = recently_restored(&diagnosis.health.member_list, now);
    restored.retain(|(_, volume)| !state.is_from_recovery(&volume.id));
    let Some(created) = restored.iter().map(|(_, volume)| volume.created).max() else {
        return Vec::new();
    };
    if report.need == Need::Rejoin && diagnosis.wait.is_none() {
        // Replacing a member runs kops or Terraform.
        let mut steps = steps_before_kops(diagnosis, siblings, snapshots, now);
        steps.push(Step::new(text![
            "The volumes were restored at ",
            format_utc(created),
            ". Check the status again after the replacement, for that restore's last steps"
        ]));
        return steps;
    }
    if is_blocked {
        return Vec::new();
    }
    if let Some(other) = siblings.iter().find(|other| lacks_members(other)) {
        let mut steps = Vec::new();
        if other.need == Some(Need::Rejoin) {
            // Replacing a member runs kops or Terraform.
            steps = steps_before_kops(diagnosis, siblings, snapshots, now);
        }
        steps.push(wait_step(other));
        return steps;
    }
    let is_rollback = restored.len() >= quorum(report.member_count);
    restore_steps(report, diagnosis, siblings, is_rollback, snapshots, now)
}

/// Returns whether the etcd cluster needs more than its nodes and its first backup.
fn has_other_problem(report: &HealthReport, diagnosis: &EtcdClusterDiagnosis<'_>) -> bool {
    let is_stopped = matches!(report.need, Need::Start | Need::Attach);
    let is_running = matches!(report.need, Need::Nothing | Need::Backup | Need::Verify);
    // A restore across a change of members has a step of its own that confirms them.
    let has_fewer_members = report.need == Need::Mend && report.has_unlisted_members;
    report.lost.is_some()
        || report.has_fresh_wipe
        || diagnosis.wait.is_some()
        || !(is_stopped || is_running || has_fewer_members)
}

fn restore_steps(
    report: &HealthReport,
    diagnosis: &EtcdClusterDiagnosis<'_>,
    siblings: &[&EtcdClusterDiagnosis<'_>],
    is_rollback: bool,
    snapshots: &ClassifiedSnapshots,
    now: Timestamp,
) -> Vec<Step> {
    let (id, etcdctl) = (&report.etcd_cluster, report.etcdctl);
    let mut steps = Vec::new();
    let all = restored_etcd_clusters(diagnosis, siblings, now);
    let started: Vec<_> = all
        .iter()
        .map(|it| StartedMembers::with_volumes(it, &snapshots.trusted, &snapshots.copies))
        .collect();
    steps.push(Step::new(check_etcd(etcdctl, &started)));
    if is_rollback {
        steps.push(replace_nodes_step(
            &id.cluster,
            "Replace all nodes, once for all etcd clusters",
        ));
        steps.extend(id.is_main().then(|| remove_leases_step(etcdctl)));
        steps.push(restart_external_clients_step(etcdctl));
    }
    steps.extend(steps_before_kops(diagnosis, siblings, snapshots, now));
    steps.push(resume_kops_step(&id.cluster, &[].into()));
    steps
}

/// Returns the etcd clusters on these nodes that were recently restored, `main` first.
fn restored_etcd_clusters<'a>(
    diagnosis: &EtcdClusterDiagnosis<'a>,
    siblings: &[&EtcdClusterDiagnosis<'a>],
    now: Timestamp,
) -> Vec<&'a MembershipHealth<'a>> {
    let mut all: Vec<_> = siblings.iter().map(|it| it.health).collect();
    all.push(diagnosis.health);
    all.retain(|health| !recently_restored(&health.member_list, now).is_empty());
    all.sort_by_key(|health| health.etcd_cluster.main_first());
    all
}

/// Returns the steps that make the cluster spec and Terraform's state match the restored volumes.
fn steps_before_kops(
    diagnosis: &EtcdClusterDiagnosis<'_>,
    siblings: &[&EtcdClusterDiagnosis<'_>],
    snapshots: &ClassifiedSnapshots,
    now: Timestamp,
) -> Vec<Step> {
    let backups = &snapshots.trusted;
    let (mut steps, mut terraform) = (Vec::new(), Vec::new());
    for health in restored_etcd_clusters(diagnosis, siblings, now) {
        let (id, volumes) = (&health.etcd_cluster, health.signals.volumes);
        let restored = recently_restored(&health.member_list, now);
        let restored: Vec<&Volume> = restored.into_iter().map(|(_, volume)| volume).collect();
        let previous = previous_member_lists(id, &restored, volumes, backups);
        let members = &health.member_list.members;
        if previous.iter().any(|list| list != members) {
            steps.push(spec_step_for_members(id, members, &previous));
        }
        let size = increased_size(id, volumes, backups);
        steps.extend(size.map(|size| update_volume_size_step(id, size)));
        terraform.extend(terraform_commands(health, &previous, now));
    }
    steps.push(import_volumes_step(pre_apply_advice(terraform.into_iter())));
    steps
}

fn undo_steps(
    report: &HealthReport,
    diagnosis: &EtcdClusterDiagnosis<'_>,
    siblings: &[&EtcdClusterDiagnosis<'_>],
    now: Timestamp,
) -> Vec<Step> {
    if let Some(other) = siblings.iter().find(|other| lacks_members(other)) {
        return vec![wait_step(other)];
    }
    let mut all: Vec<_> = siblings
        .iter()
        .chain([&diagnosis])
        .map(|it| it.health)
        .collect();
    all.sort_by_key(|health| health.etcd_cluster.main_first());
    let (mut started, mut revert_members, mut imports) = (Vec::new(), Vec::new(), Vec::new());
    for health in all {
        let undone = recently_undone(health, now);
        if undone.is_empty() {
            continue;
        }
        // No backup shows how far the old volumes had got.
        started.push(StartedMembers::with_volumes(health, &[], &[]));
        let switched = undone.iter().map(|member| (member.withdrawn, member.old));
        revert_members.extend(spec_step_after_undo(&health.etcd_cluster, switched));
        // Terraform was also told to forget the members that got no restored volume.
        for (member, volume) in &health.member_list.volumes {
            imports.push((member_ref(health, member), &volume.id));
        }
    }
    let revert_imports =
        revert_imports_step(imports.iter().map(|(member, id)| (member, Some(*id))));
    let cluster = &report.etcd_cluster.cluster;
    steps_after_start(
        cluster,
        report.etcdctl,
        &started,
        revert_members,
        revert_imports,
    )
}

fn member_ref(health: &MembershipHealth<'_>, member: &Member) -> MemberRef {
    MemberRef {
        etcd_cluster: health.etcd_cluster.clone(),
        member: member.clone(),
    }
}

/// The closing steps start and replace the shared nodes, and let kops create volumes.
pub(super) fn lacks_members(other: &EtcdClusterDiagnosis<'_>) -> bool {
    matches!(
        other.need,
        Some(Need::FinishRestore | Need::Restore | Need::Outage | Need::Rejoin)
    )
}

fn wait_step(other: &EtcdClusterDiagnosis<'_>) -> Step {
    let id = &other.health.etcd_cluster;
    Step::new(text![
        "Follow the steps for {id} first. Until it has all its members, replace a node or run kops \
         only where they say so. The remaining steps will then appear here"
    ])
}

/// Returns the step for the etcd clusters that an undo of this one has left on restored volumes,
/// until the nodes start.
pub(super) fn partial_undo_step(
    health: &MembershipHealth<'_>,
    listing: &Ec2Listing,
    now: Timestamp,
) -> Option<Step> {
    let undone = recently_undone(health, now);
    let member = undone.iter().find(|member| !member.old.is_attached())?;
    let (id, snapshots) = (&health.etcd_cluster, &listing.snapshots);
    let others = undo_events_around(
        id,
        member.withdrawn.created,
        &listing.volumes,
        &snapshots.trusted,
        &snapshots.recoveries,
    );
    let mut step = other_parts_step(others)?;
    let name = etcd_clusters([&id.name]);
    step.what = text!["The restore of {name} was undone. ", step.what];
    Some(step)
}

/// Begins the report's steps with what has happened, and with what comes before any node starts.
pub(super) fn introduce_steps(
    report: &mut HealthReport,
    diagnosis: &EtcdClusterDiagnosis<'_>,
    restart: &Restart,
    now: Timestamp,
) {
    let before_start = steps_before_start(report, diagnosis, restart);
    report.steps.splice(0..0, before_start);

    let undone = recently_undone(diagnosis.health, now);
    let restored = recently_restored(&diagnosis.health.member_list, now);
    let undone_at = undone.iter().map(|member| member.undone_at).max();
    let restored_at = restored.iter().map(|(_, volume)| volume.created).max();
    let event = match (undone_at, restored_at) {
        (Some(time), _) => text!["A restore was undone at ", format_utc(time)],
        (None, Some(time)) => text!["The volumes were restored at ", format_utc(time)],
        (None, None) => return,
    };
    if let Some(first) = report.steps.first_mut() {
        first.what = text![
            event,
            ". Skip any of the following steps that you have done since. ",
            &first.what
        ];
    }
}

/// Returns the steps that come before any node starts on the restored or the old volumes.
fn steps_before_start(
    report: &HealthReport,
    diagnosis: &EtcdClusterDiagnosis<'_>,
    restart: &Restart,
) -> Vec<Step> {
    let health = diagnosis.health;
    if health.detached().is_empty() && !diagnosis.nodes.has_detached_restored_volume() {
        return Vec::new();
    }
    if !report.need.is_urgent() {
        return restart.steps.clone();
    }
    // The repair's steps already start the nodes. They also check the store, except for old volumes
    // that need more than their nodes.
    if restart.is_sufficient || diagnosis.nodes.has_detached_restored_volume() {
        return Vec::new();
    }
    Vec::from_iter(check_store_step(
        &health.etcd_cluster.cluster,
        health.layout,
    ))
}

/// Returns the commands that give Terraform the restored volumes, and make it forget those of the
/// `previous` members that now have none. It would otherwise tag their retired volumes again.
fn terraform_commands(
    health: &MembershipHealth<'_>,
    previous: &BTreeSet<BTreeSet<Member>>,
    now: Timestamp,
) -> Vec<Shell> {
    let mut commands = Vec::new();
    let mut restored = recently_restored(&health.member_list, now);
    restored.sort_by(|(left, _), (right, _)| left.cmp(right));
    for (member, volume) in &restored {
        commands.extend(reimport_commands(
            &member_ref(health, member),
            volume.id.as_str(),
        ));
    }
    let mut without_volume: BTreeSet<&Member> = previous.iter().flatten().collect();
    for (member, _) in &health.member_list.volumes {
        without_volume.remove(member);
    }
    commands.extend(
        without_volume
            .into_iter()
            .map(|it| state_rm_command(&member_ref(health, it))),
    );
    commands
}
