//! Advice on replacing the worker nodes after a recovery or undo.

use etcd_backup_contract::advice::{Shell, Step};
use etcd_backup_contract::recover::{Way, is_watched_by_workers};
use etcd_backup_contract::text;
use jiff::Timestamp;

use crate::model::ec2::ids::InstanceId;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::{commands, tags};
use crate::model::recovery::record::{Milestone, RecoveryRecord, RestoredEtcdCluster};
use crate::recover::observed::ObservedCluster;
use crate::recover::observed::instances::{Instance, InstanceState};

/// Returns the steps for replacing worker nodes. A restore lowers etcd's revision, so clients
/// watching from a later revision miss changes (kubernetes#107457).
pub(super) fn worker_replacement_steps(
    observed: &ObservedCluster,
    record: &RecoveryRecord,
) -> Vec<Step> {
    let rolling_update = commands::replace_workers(&record.cluster);
    let Some(known_until) = restored_data_time(record) else {
        return Vec::from_iter(stale_survivors_step(record, rolling_update));
    };
    let mut steps = Vec::new();
    let unknown = unknown_workers(observed, record, known_until);
    if !unknown.is_empty() {
        steps.push(Step::new(text![
            "Terminate the nodes that are newer than the restored data. Kubernetes has no record \
             of them, and their Auto Scaling groups will replace them: ",
            commands::terminate(unknown)
        ]));
    }
    steps.push(Step::new(text![
        "Replace the worker nodes. They have cached etcd revisions that no longer apply, and \
         would miss changes: ",
        rolling_update
    ]));
    steps
}

/// Returns the step that tells the operator when to replace the workers after a survivor rebuild.
/// If a survivor was running until quorum was lost, etcd's revision does not decrease and the
/// workers can stay. Only the operator can know whether that was the case.
fn stale_survivors_step(record: &RecoveryRecord, rolling_update: Shell) -> Option<Step> {
    let ends: Vec<Option<Timestamp>> = watched_clusters(record)
        .map(RestoredEtcdCluster::data_end)
        .collect();
    let when = match ends.into_iter().min()? {
        Some(end) => format!("after {}", Slot::at(end)),
        None => "while the survivors were down".to_owned(),
    };
    Some(Step::new(text![
        "The worker nodes can stay, unless the Kubernetes API accepted writes {when}. In that \
         case they would miss changes, so replace them: ",
        rolling_update
    ]))
}

/// The restored etcd clusters that the workers watch.
fn watched_clusters(record: &RecoveryRecord) -> impl Iterator<Item = &RestoredEtcdCluster> {
    let all = record.intent.etcd.iter();
    all.filter(|(name, _)| is_watched_by_workers(name.as_str()))
        .map(|(_, restored)| restored)
}

/// Returns the time of the data that etcd now runs on, or `None` if no etcd cluster that the
/// workers watch is known to have been rolled back.
fn restored_data_time(record: &RecoveryRecord) -> Option<Timestamp> {
    let is_rolled_back = |restored: &&RestoredEtcdCluster| {
        restored.rebuild.is_none() || restored.newer_backup.is_some()
    };
    let rolled_back = watched_clusters(record).filter(is_rolled_back);
    let end = rolled_back
        .filter_map(RestoredEtcdCluster::data_end)
        .min()?;
    match record.direction() {
        Way::Forward => Some(end),
        // The old volumes contain every write made before the recovery stopped the nodes.
        Way::Back => record
            .reached_at(Way::Forward, Milestone::Down)
            .or(Some(end)),
    }
}

/// Returns the workers launched between `known_until` and the API outage. A kubelet registers only
/// at startup, so a node missing from the restored data stays unregistered and blocks rolling
/// updates.
fn unknown_workers<'o>(
    observed: &'o ObservedCluster,
    record: &RecoveryRecord,
    known_until: Timestamp,
) -> Vec<&'o InstanceId> {
    let Some(down) = record.reached_at(record.direction(), Milestone::Down) else {
        return Vec::new();
    };
    let is_worker = |instance: &Instance| {
        observed
            .groups
            .iter()
            .any(|group| instance.belongs_to(group) && group.tags.contains_key(tags::ROLE_NODE))
    };
    let is_unknown = |instance: &Instance| {
        instance.launched >= known_until && instance.launched.as_second() <= down.as_second()
    };
    observed
        .instances
        .iter()
        .filter(|instance| {
            instance.state == InstanceState::Alive && is_worker(instance) && is_unknown(instance)
        })
        .map(|instance| &instance.id)
        .collect()
}
