//! Repeats the last steps of a manual restore or undo for a day,
//! for an operator who has lost its response.

use etcd_backup_contract::advice::Step;
use etcd_backup_contract::humanize::etcd_clusters;
use etcd_backup_contract::humanize::format_utc;
use etcd_backup_contract::status::Need;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::health_report::HealthReport;
use super::restart::Restart;
use crate::model::ec2::ids::MemberRef;
use crate::model::inventory::listing::Ec2Listing;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::kops::spec::{increased_size, update_volume_size_step};
use crate::model::kops::terraform::import_advice;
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
use crate::model::snapshot::ManagedSnapshot;
use crate::model::store::before_start::check_store_step;

/// Returns the last steps of a recent manual restore or undo.
pub(super) fn closing_steps(
    report: &HealthReport,
    state: &EtcdClusterState<'_>,
    diagnosis: &EtcdClusterDiagnosis<'_>,
    siblings: &[&EtcdClusterDiagnosis<'_>],
    backups: &[ManagedSnapshot],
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
        let later = Step::new(text![
            "The volumes were restored at ",
            format_utc(created),
            ". Check the status again after the replacement, for that restore's last steps"
        ]);
        return vec![import_step(diagnosis, siblings, now), later];
    }
    if is_blocked {
        return Vec::new();
    }
    if let Some(other) = siblings.iter().find(|other| lacks_members(other)) {
        let mut steps = vec![wait_step(other)];
        if other.need == Some(Need::Rejoin) {
            // Replacing a member runs kops or Terraform.
            steps.insert(0, import_step(diagnosis, siblings, now));
        }
        return steps;
    }
    let is_rollback = restored.len() >= quorum(report.member_count);
    restore_steps(report, diagnosis, siblings, is_rollback, backups, now)
}

/// Returns whether the etcd cluster needs more than its nodes and its first backup.
fn has_other_problem(report: &HealthReport, diagnosis: &EtcdClusterDiagnosis<'_>) -> bool {
    let is_stopped = matches!(report.need, Need::Start | Need::Attach);
    let is_running = matches!(report.need, Need::Nothing | Need::Backup | Need::Verify);
    report.lost.is_some()
        || report.has_fresh_wipe
        || diagnosis.wait.is_some()
        || !(is_stopped || is_running)
}

fn restore_steps(
    report: &HealthReport,
    diagnosis: &EtcdClusterDiagnosis<'_>,
    siblings: &[&EtcdClusterDiagnosis<'_>],
    is_rollback: bool,
    backups: &[ManagedSnapshot],
    now: Timestamp,
) -> Vec<Step> {
    let (id, etcdctl) = (&report.etcd_cluster, report.etcdctl);
    let mut steps = Vec::new();
    let mut all: Vec<_> = siblings
        .iter()
        .chain([&diagnosis])
        .map(|it| it.health)
        .collect();
    all.retain(|health| !recently_restored(&health.member_list, now).is_empty());
    all.sort_by_key(|health| health.etcd_cluster.main_first());
    let started: Vec<_> = all
        .iter()
        .map(|it| StartedMembers::with_volumes(it, backups))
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
    for MembershipHealth {
        etcd_cluster,
        signals,
        ..
    } in all
    {
        let size = increased_size(etcd_cluster, signals.volumes, backups);
        steps.extend(size.map(|size| update_volume_size_step(etcd_cluster, size)));
    }
    steps.push(import_step(diagnosis, siblings, now));
    steps.push(resume_kops_step(&id.cluster, &[].into()));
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
    let (mut started, mut members) = (Vec::new(), Vec::new());
    for health in all {
        let undone = recently_undone(health, now);
        if !undone.is_empty() {
            // No backup shows how far the old volumes had got.
            started.push(StartedMembers::with_volumes(health, &[]));
        }
        members.extend(undone);
    }
    let revert_imports =
        revert_imports_step(members.iter().map(|it| (&it.member_ref, Some(&it.old.id))));
    let cluster = &report.etcd_cluster.cluster;
    steps_after_start(cluster, report.etcdctl, &started, revert_imports).into()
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

/// Terraform must know the new volumes of all etcd clusters before it runs again.
fn import_step(
    diagnosis: &EtcdClusterDiagnosis<'_>,
    siblings: &[&EtcdClusterDiagnosis<'_>],
    now: Timestamp,
) -> Step {
    let mut imports = Vec::new();
    for EtcdClusterDiagnosis { health, .. } in [diagnosis].iter().chain(siblings) {
        for (member, volume) in recently_restored(&health.member_list, now) {
            let member_ref = MemberRef {
                etcd_cluster: health.etcd_cluster.clone(),
                member,
            };
            imports.push((member_ref, volume.id.as_str()));
        }
    }
    imports.sort();
    import_volumes_step(import_advice(imports.into_iter()))
}
