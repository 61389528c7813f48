//! The summary of an export, and of a restore from etcd-manager's store.

use etcd_backup_contract::export::{Listed, Outcome, Response, RestoreResponse};
use etcd_backup_contract::summary::Summary;
use etcd_backup_contract::words::count;

use super::nothing_to_do;

pub(crate) fn of(response: &Response) -> Summary {
    match response {
        Response::Export(result) => Summary::new(format!(
            "Exported: {} of {}, as of {}, is now backup {} in the store.",
            result.etcd_cluster, result.cluster, result.recovery_point, result.backup
        )),
        Response::Restore(result) => of_restore(result),
        Response::List(result) => {
            let is_backup = |entry: &&Listed| matches!(entry, Listed::Backup(_));
            let backups = result.backups.iter().filter(is_backup).count();
            Summary::new(format!(
                "Listed {} in the store, and {}.",
                count(backups, "backup"),
                count(result.backups.len() - backups, "recovery point")
            ))
        }
        Response::Watch(result) => {
            Summary::new(format!("Checked {}.", count(result.stores.len(), "store")))
        }
        Response::Nothing(nothing) => nothing_to_do(nothing),
    }
}

fn of_restore(result: &RestoreResponse) -> Summary {
    let what = format!(
        "{} of {} from {}",
        result.etcd_cluster, result.cluster, result.backup
    );
    if !result.refusals.is_empty() {
        return Summary::new(format!(
            "Refused: etcd-manager must not restore {what}. Nothing was changed."
        ));
    }
    if result.outcome == Outcome::Commanded {
        return Summary::new(format!(
            "Command written: etcd-manager will restore {what}. Follow `next_steps`."
        ));
    }
    Summary::new(format!(
        "Ready: etcd-manager can restore {what}, which cannot be undone. Read `next_steps` before \
         you send the event under `apply` to this function."
    ))
}
