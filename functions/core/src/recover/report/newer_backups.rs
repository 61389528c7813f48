//! The steps that make etcd-manager restore its backups of newer data than a recovery brought back.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Part, Remedy, Step, Text};
use etcd_backup_contract::{export, field, links, text, variable};

use crate::model::ec2::commands;
use crate::model::ec2::ids::{EtcdCluster, InstanceId};
use crate::model::recovery::record::Record;
use crate::model::store::{after_restore, restorers};
use crate::recover::observed::Observed;

/// One step for each backup, and then one restart for all. The etcd clusters share their nodes, so
/// a command that is written after that restart would wait, and discard all later writes one day.
pub(super) fn restore_newer_backups(observed: &Observed, record: &Record) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut names = Vec::new();
    for (name, restored) in &record.intent.etcd {
        let (Some(backup), Some(data_end)) = (&restored.newer_backup, restored.data_end()) else {
            continue;
        };
        let minutes = backup.minutes_after(data_end);
        steps.push(Step::new(text![
            "Decide now whether etcd-manager shall restore its backup of {name}, which has \
             {minutes} min more of writes. That drops etcd's leases and all that is written \
             meanwhile, and cannot be undone. ",
            how_to_write_the_command(observed, name, &backup.name)
        ]));
        names.push(name);
    }
    if !names.is_empty() {
        steps.push(restart_once(observed, &names));
        steps.push(after_restore::check_and_take_a_point(&record.cluster));
    }
    steps
}

fn how_to_write_the_command(observed: &Observed, name: &EtcdCluster, backup: &str) -> Text {
    let store = observed
        .stores
        .get(name)
        .and_then(|store| store.as_ref().ok());
    let mut how = Text::default();
    // A recovery does not read the backup. Outside an upgrade, that has the version of the spec.
    if let Some(Ok(spec)) = store.map(|store| &store.spec) {
        let version = &spec.etcd_version;
        if restorers::is_older_than_restorers(version) {
            return text![
                "`export` does not restore a backup of so old an etcd, because that has never \
                 been tested. You can write the restore command for {backup} yourself (",
                links::WITHOUT_THIS_STACK,
                "), but restart nothing yet"
            ];
        }
        if restorers::condition(version, version).is_some() {
            how.push(text![
                "Not every etcd-manager can restore this backup. So the plan is refused at first, \
                 and says what to check before you add ",
                field!(export.allow_unknown_etcd_manager),
                ". "
            ]);
        }
    }
    how.push("If you apply the plan, restart nothing yet. For the plan, ");
    // `export` does not take the store from `KOPS_STATE_STORE`.
    if let Some(store) = store {
        let setting = Part::Setting {
            name: variable::STORE.name.to_owned(),
            value: store.template.clone(),
        };
        how.push(text![setting, " and "]);
    }
    how.push(Remedy::send(export::Event {
        mode: Some(export::Mode::Restore),
        cluster: Some(observed.cluster.to_string()),
        etcd_cluster: Some(name.to_string()),
        backup: Some(backup.to_owned()),
        ..export::Event::default()
    }));
    how
}

fn restart_once(observed: &Observed, names: &[&EtcdCluster]) -> Step {
    let leaders: Option<BTreeSet<&InstanceId>> = names
        .iter()
        .map(|name| node_of_leader(observed, name))
        .collect();
    let restart = match leaders {
        Some(nodes) if nodes.len() == 1 => text![
            "terminate the node of etcd-manager's leader. No other restart is needed: ",
            commands::terminate(nodes)
        ],
        _ => text!["reboot all control-plane nodes at the same time"],
    };
    Step::new(text![
        "If you restore no backup, skip this step and the next. When the commands for all backups \
         that you want are written, ",
        restart
    ])
}

/// etcd-manager reads the commands when it becomes the leader. The peer with the lowest name leads
/// (`pkg/controller/controller.go`, and `privateapi/leadership.go`).
fn node_of_leader<'o>(observed: &'o Observed, name: &EtcdCluster) -> Option<&'o InstanceId> {
    let first = observed
        .live(name)
        .into_iter()
        .min_by_key(|live| live.member)?;
    first.volume.attached_to.first()
}
