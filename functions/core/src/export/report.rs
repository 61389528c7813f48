//! The response after an export.

use etcd_backup_contract::advice::{Remedy, Step, Steps};
use etcd_backup_contract::export::{ExportResult, Outcome};
use etcd_backup_contract::findings::Findings;
use etcd_backup_contract::warning::Warning;
use etcd_backup_contract::{links, text};

use super::request::StoreRestoreRequest;
use super::steps::{PendingBackupCopy, RESTORE_CAVEATS, restart_step, restore_event};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::restores::closing_steps::refresh_clients_step;
use crate::model::snapshot_selection::ReadCandidate;

use crate::model::store::compatibility;

/// Builds the response for a finished export.
#[must_use]
pub fn report(
    candidate: &ReadCandidate,
    findings: &Findings,
    exported: &CompletedExport,
    warnings: Vec<Warning>,
) -> ExportResult {
    let etcd_cluster = &candidate.member_ref.etcd_cluster;
    let behind = unapplied_entries(findings);
    #[expect(
        clippy::cast_precision_loss,
        reason = "milliseconds are far below 2^52"
    )]
    let seconds = exported.duration_ms as f64 / 1000.0;
    ExportResult {
        outcome: Outcome::Exported,
        cluster: etcd_cluster.cluster.to_string(),
        etcd_cluster: etcd_cluster.name.to_string(),
        recovery_point: candidate.slot.time(),
        member: candidate.member_ref.member.to_string(),
        snapshot: candidate.snapshot.to_string(),
        backup: exported.backup.clone(),
        url: exported.url.clone(),
        etcd_version: exported.etcd_version.clone(),
        revision: findings.revision,
        behind,
        db_bytes: exported.db_bytes,
        bytes: exported.bytes,
        seconds,
        next_steps: next_steps(etcd_cluster, exported, behind),
        warnings,
    }
}

/// A finished export.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CompletedExport {
    /// The backup's name, which is its prefix in the store.
    pub backup: String,
    /// The URL of the compressed database.
    pub url: String,
    /// The store's location, as etcd-manager-ctl expects it.
    pub store: String,
    /// Set if the backup went to a separate export store. It must then be copied to etcd-manager's
    /// store before it can be restored.
    pub pending_copy: Option<PendingBackupCopy>,
    /// The etcd version recorded in the backup's metadata.
    pub etcd_version: String,
    /// The database size in bytes.
    pub db_bytes: u64,
    /// The compressed length in bytes.
    pub bytes: u64,
    /// The export's duration in milliseconds.
    pub duration_ms: u64,
}

/// Returns the steps for restoring a backup that was just exported.
pub(super) fn next_steps(
    etcd_cluster: &EtcdClusterId,
    exported: &CompletedExport,
    behind: Option<u64>,
) -> Steps {
    let CompletedExport {
        backup,
        store,
        etcd_version,
        ..
    } = exported;
    let request = StoreRestoreRequest {
        etcd_cluster: etcd_cluster.clone(),
        backup: backup.clone(),
        allow_unknown_etcd_manager: false,
    };
    let mut steps = Vec::new();
    // Pass the backup's etcd version as the spec's version too. The two are equal for all versions
    // where that affects the result.
    if let Some(condition) = compatibility::restore_prerequisite(etcd_version, etcd_version) {
        steps.push(Step::new(condition.description));
    }
    if let Some(behind) = behind
        && behind > 0
    {
        steps.push(Step::new(format!(
            "The member's WAL is ahead of its database (entries: {behind}), so the backup is \
             missing those writes. A volume restore includes them"
        )));
    }
    if let Some(pending_copy) = &exported.pending_copy {
        steps.push(Step::new(pending_copy.instructions(backup)));
    }
    let plan = text![
        "To plan an etcd-manager restore from it, ",
        Remedy::send(restore_event(&request))
    ];
    let manual = text![
        "on a control-plane node (",
        links::RESTORE_WITHOUT_STACK,
        "): etcd-manager-ctl --backup-store={store} restore-backup {backup}. That command runs no \
         checks: if the backup has since been damaged, it destroys a healthy etcd cluster"
    ];
    if compatibility::is_too_old_to_restore(etcd_version) {
        steps.push(Step::new(text![
            "This tool does not ask etcd-manager to restore a backup of etcd {etcd_version}, \
             because that has never been tested. To do it yourself, run ",
            manual
        ]));
    } else {
        steps.push(Step::new(plan).with_details(text!["Or run ", manual]));
    }
    steps.push(restart_step(etcd_cluster));
    steps.push(refresh_clients_step(
        &etcd_cluster.cluster,
        &[&etcd_cluster.name],
    ));
    steps.push(Step::new(RESTORE_CAVEATS));
    steps.into_iter().collect()
}

/// Returns how many entries the member's WAL is ahead of its database, if known.
fn unapplied_entries(findings: &Findings) -> Option<u64> {
    Some(
        findings
            .wal_last_index?
            .saturating_sub(findings.consistent_index?),
    )
}
