//! Repeats a manual restore's last steps for a day, for an operator who has lost its response.

use etcd_backup_contract::advice::Step;
use etcd_backup_contract::humanize::format_utc;
use etcd_backup_contract::status::Need;
use etcd_backup_contract::text;
use jiff::Timestamp;

use super::health_report::HealthReport;
use crate::model::ec2::ids::MemberRef;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::kops::terraform::import_advice;
use crate::model::members::diagnosis::EtcdClusterDiagnosis;
use crate::model::raft::quorum;
use crate::model::restores::checks::{StartedMembers, check_etcd};
use crate::model::restores::closing_steps::{
    import_volumes_step, recently_restored, remove_leases_step, replace_nodes_step,
    restart_external_clients_step, resume_kops_step,
};
use crate::model::snapshot::ManagedSnapshot;
use crate::model::store::before_start::check_store_step;

/// Returns the steps to add to the report's. There are none while the etcd cluster needs anything
/// but its nodes, a member or its first backup, or if a recovery has made the volumes.
pub(super) fn closing_steps(
    report: &HealthReport,
    state: &EtcdClusterState<'_>,
    diagnosis: &EtcdClusterDiagnosis<'_>,
    siblings: &[&EtcdClusterDiagnosis<'_>],
    backups: &[ManagedSnapshot],
    now: Timestamp,
) -> Vec<Step> {
    let is_stopped = matches!(report.need, Need::Start | Need::Attach);
    let is_running = matches!(report.need, Need::Nothing | Need::Backup | Need::Verify);
    let mut restored = recently_restored(&diagnosis.health.member_list, now);
    restored.retain(|(_, volume)| !state.is_from_recovery(&volume.id));
    let is_blocked =
        report.lost.is_some() || diagnosis.wait.is_some() || !(is_stopped || is_running);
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

    // These steps start and replace the shared nodes, and let kops create volumes.
    let lacks_members = |other: &&&EtcdClusterDiagnosis<'_>| {
        matches!(
            other.need,
            Some(Need::FinishRestore | Need::Restore | Need::Outage | Need::Rejoin)
        )
    };
    if let Some(other) = siblings.iter().find(lacks_members) {
        let id = &other.health.etcd_cluster;
        let mut steps = vec![Step::new(text![
            "Follow the steps for {id} first. Until it has all its members, replace a node or run \
             kops only where they say so. This restore's last steps will then appear here"
        ])];
        if other.need == Some(Need::Rejoin) {
            // Replacing a member runs kops or Terraform.
            steps.insert(0, import_step(diagnosis, siblings, now));
        }
        return steps;
    }

    let (id, etcdctl) = (&report.etcd_cluster, report.etcdctl);
    let mut steps = Vec::new();
    if is_running && diagnosis.nodes.has_detached_restored_volume() {
        steps.extend(check_store_step(&id.cluster, diagnosis.health.layout));
        steps.push(Step::new(
            "Start any control-plane node that is still stopped",
        ));
    }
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
    steps.push(Step::new(text![
        "The volumes were restored at ",
        format_utc(created),
        ". Skip any of the following steps that you have done since. ",
        check_etcd(etcdctl, &started)
    ]));
    if restored.len() >= quorum(report.member_count) {
        steps.push(replace_nodes_step(
            &id.cluster,
            "Replace all nodes, once for all etcd clusters",
        ));
        steps.extend(id.is_main().then(|| remove_leases_step(etcdctl)));
        steps.push(restart_external_clients_step(etcdctl));
    }
    steps.push(import_step(diagnosis, siblings, now));
    steps.push(resume_kops_step(&id.cluster, &[].into()));
    steps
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
