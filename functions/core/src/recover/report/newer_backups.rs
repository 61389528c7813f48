//! Follow-up steps for restoring etcd-manager backups that are newer than the recovered data.

use etcd_backup_contract::advice::{Part, Remedy, Step, Text};
use etcd_backup_contract::{export, field, links, text, variable};

use crate::model::ec2::ids::EtcdCluster;
use crate::model::recovery::record::{NewerBackup, RecoveryRecord};
use crate::model::restores::closing_steps::refresh_clients_step;
use crate::model::store::{after_restore, compatibility};
use crate::recover::observed::ObservedCluster;

/// Returns one restore step per backup, followed by a single node restart. The etcd clusters share
/// nodes, so all restore commands for etcd-manager must be written before that restart. A command
/// written afterward would stay queued, and would discard all later writes when it eventually ran.
pub(super) fn newer_backup_steps(observed: &ObservedCluster, record: &RecoveryRecord) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut offered = Vec::new();
    for (name, restored) in &record.intent.etcd {
        let (Some(backup), Some(data_end)) = (&restored.newer_backup, restored.data_end()) else {
            continue;
        };
        let Some(stored) = name_in_store(observed, name, backup) else {
            steps.push(Step::new(format!(
                "The newer backup {} of {name} is no longer in etcd-manager's store",
                backup.name
            )));
            continue;
        };
        let copy = backup.copy_name();
        let if_deleted = if stored == copy {
            String::new()
        } else {
            format!("If the backup is gone by then, specify your copy, {copy}. ")
        };
        let minutes = backup.minutes_after(data_end);
        steps.push(Step::new(text![
            "Decide now whether to restore etcd-manager's backup of {name}, which has {minutes} \
             min of additional writes. That drops etcd's leases and everything written in the \
             meantime, and cannot be undone. ",
            if_deleted,
            restore_command_instructions(observed, name, &stored)
        ]));
        offered.push(name);
    }
    if !offered.is_empty() {
        steps.push(Step::new(text![
            "If you are not restoring a backup, skip this step and the next two. Once the \
             restore commands for all the backups you want are written, ",
            after_restore::restart_in_place_advice(&offered)
        ]));
        steps.push(after_restore::check_and_back_up_step(&record.cluster));
        steps.push(refresh_clients_step(&record.cluster, &offered));
    }
    steps
}

fn restore_command_instructions(
    observed: &ObservedCluster,
    name: &EtcdCluster,
    backup: &str,
) -> Text {
    let store = observed
        .stores
        .get(name)
        .and_then(|store| store.as_ref().ok());
    let mut instructions = Text::default();
    // A recovery does not read the backup, so assume that it has the etcd version in the cluster
    // spec. The two differ only during an upgrade.
    if let Some(Ok(spec)) = store.map(|store| &store.spec) {
        let version = &spec.etcd_version;
        if compatibility::is_too_old_to_restore(version) {
            return text![
                "`export` does not restore backups of an etcd version this old, because that has \
                 never been tested. You can write the restore command for {backup} yourself (",
                links::RESTORE_WITHOUT_STACK,
                "), but do not restart anything yet"
            ];
        }
        if compatibility::restore_prerequisite(version, version).is_some() {
            instructions.push(text![
                "Not every etcd-manager can restore this backup, so the plan is refused at first \
                 and explains what to check before you add ",
                field!(export.allow_unknown_etcd_manager),
                ". "
            ]);
        }
    }
    instructions.push("If you apply the plan, do not restart anything yet. For the plan, ");
    // `export` does not take the store from `KOPS_STATE_STORE`.
    if let Some(template) = store.and_then(|store| store.template.as_ref()) {
        let setting = Part::Setting {
            name: variable::STORE.name.to_owned(),
            value: template.clone(),
        };
        instructions.push(text![setting, " and "]);
    }
    instructions.push(Remedy::send(export::Event {
        mode: Some(export::Mode::Restore),
        cluster: Some(observed.cluster.to_string()),
        etcd_cluster: Some(name.to_string()),
        backup: Some(backup.to_owned()),
        ..export::Event::default()
    }));
    instructions
}

/// Returns the name of the backup if it still exists, or else of its copy. If the store could not
/// be listed, the check is left to `export`.
fn name_in_store(
    observed: &ObservedCluster,
    name: &EtcdCluster,
    backup: &NewerBackup,
) -> Option<String> {
    let Some(Ok(store)) = observed.backups.get(name) else {
        return Some(backup.name.clone());
    };
    let complete = store.newest_first();
    [backup.name.clone(), backup.copy_name()]
        .into_iter()
        .find(|wanted| complete.iter().any(|found| found.name == *wanted))
}
