//! The summary of an export, and of a restore from etcd-manager's store.

use etcd_backup_contract::export::{Listed, Outcome, Response, RestoreResponse};
use etcd_backup_contract::humanize::count;
use etcd_backup_contract::summary::Summary;

pub(crate) fn summarize(response: &Response) -> Summary {
    match response {
        Response::Export(result) => Summary::new(format!(
            "Exported: {} of {}, as of {}, is now backup {} in the store.",
            result.etcd_cluster, result.cluster, result.recovery_point, result.backup
        )),
        Response::Restore(result) => summarize_restore(result),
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
        Response::Nothing(nothing) => Summary::from_no_op(nothing),
    }
}

fn summarize_restore(result: &RestoreResponse) -> Summary {
    let subject = format!(
        "{} of {} from {}",
        result.etcd_cluster, result.cluster, result.backup
    );
    if !result.refusals.is_empty() {
        return Summary::new(format!(
            "Refused: etcd-manager must not restore {subject}. Nothing was changed."
        ));
    }
    if result.outcome == Outcome::Commanded {
        return Summary::new(format!(
            "Command written: etcd-manager will restore {subject}. Follow `next_steps`."
        ));
    }
    Summary::new(format!(
        "Ready: etcd-manager can restore {subject}, which cannot be undone. Read `next_steps` before \
         you send the event under `apply` to this function."
    ))
}
