//! Advice on etcd-manager restores, shared by the export and restore responses.

use etcd_backup_contract::advice::{Shell, Step, Text, Tool};
use etcd_backup_contract::export::{Event, Mode};
use etcd_backup_contract::text;

use super::request::StoreRestoreRequest;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::store::after_restore::restart_in_place_advice;

/// Describes the side effects of every etcd-manager restore.
pub(super) const RESTORE_CAVEATS: &str = "etcd-manager restores the backup key by key into a new \
                                       etcd cluster. Leases are lost, so keys that had a lease \
                                       never expire";

/// The source and destination for copying a backup from the export store to etcd-manager's store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingBackupCopy {
    /// The etcd cluster's URL prefix in the export store.
    pub from: String,
    /// The etcd cluster's URL prefix in etcd-manager's store.
    pub to: String,
}

impl PendingBackupCopy {
    pub(super) fn instructions(&self, backup: &str) -> Text {
        let [from, to] = [&self.from, &self.to].map(|store| format!("{store}/{backup}/"));
        text![
            "etcd-manager cannot read the export store. To restore this backup, first copy it: ",
            Shell::new(Tool::Aws, ["s3", "cp", "--recursive", &from, &to])
        ]
    }
}

/// The event that plans a restore of a backup.
pub(super) fn restore_event(request: &StoreRestoreRequest) -> Event {
    let mut event = Event {
        mode: Some(Mode::Restore),
        cluster: Some(request.etcd_cluster.cluster.to_string()),
        etcd_cluster: Some(request.etcd_cluster.name.to_string()),
        backup: Some(request.backup.clone()),
        ..Event::default()
    };
    if request.allow_unknown_etcd_manager {
        event.allow_unknown_etcd_manager = Some(true);
    }
    event
}

/// The step that makes etcd-manager read a command (measured with v3.0.20260707).
pub(super) fn restart_step(etcd_cluster: &EtcdClusterId) -> Step {
    Step::new(text![
        "If you restore other etcd clusters too, write their commands first. Then ",
        restart_in_place_advice(&[&etcd_cluster.name])
    ])
    .with_details(format!(
        "etcd-manager reads the command when it starts, or while {} has no quorum. A small \
         database is then restored within a minute",
        etcd_cluster.name
    ))
}
