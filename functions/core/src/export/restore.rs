//! Checks whether etcd-manager may be told to restore a backup. etcd-manager moves the live data
//! aside before reading the backup, so restoring a damaged one destroys a healthy etcd cluster. The
//! backup is therefore verified first.

use etcd_backup_contract::advice::{Remedy, Shell, Step, Steps, Text, Tool, field_error};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::export::{Event, Mode, Outcome, RestoreResponse};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, links, printable, text};
use jiff::{SignedDuration, Timestamp};

use super::request::StoreRestoreRequest;
use super::steps::{PendingBackupCopy, RESTORE_CAVEATS, restart_step, restore_event};
use crate::model::ec2::digest::DigestBuilder;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::restores::closing_steps::refresh_clients_step;
use crate::model::store::after_restore::check_and_back_up_step;
use crate::model::store::compatibility::{self, RestorePrerequisite};
use crate::model::store::contents::{StoreContents, StoredSpec, UnreadableStore};

/// How long after its creation a plan can be applied. The S3 object that marks a plan as applied
/// cannot expire within this time, because S3 lifecycle rules count in days.
const MAX_PLAN_AGE: SignedDuration = SignedDuration::from_hours(1);

/// The result of reading a store backup in full.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BackupIntegrity {
    /// etcd-manager could restore the backup.
    Intact {
        /// The etcd version in the backup's metadata file.
        etcd_version: String,
        /// The database's revision.
        revision: i64,
        /// The database size in bytes.
        db_bytes: u64,
        /// A digest of the contents: equal for two backups if, and only if, they have the same
        /// contents.
        fingerprint: String,
    },
    /// etcd-manager could not restore the backup, for the given reason.
    Damaged(String),
}

/// A plan for etcd-manager to restore a backup from its store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoreRestorePlan {
    /// The request being planned.
    pub request: StoreRestoreRequest,
    /// Problems that block the restore.
    pub refusals: Vec<Refusal>,
    /// Warnings for the operator.
    pub warnings: Vec<Warning>,
    /// A summary of the backup, if it is intact.
    contents: Option<BackupSummary>,
    /// The plan ID, made of the plan's time and a digest of its inputs. `None` unless the backup is
    /// intact.
    id: Option<String>,
}

/// The details of an intact backup that the response reports.
#[derive(Debug, Clone, PartialEq, Eq)]
struct BackupSummary {
    etcd_version: String,
    revision: i64,
    db_bytes: u64,
}

/// The backup store state needed to plan a restore.
#[derive(Debug)]
pub struct ObservedStore<'a> {
    /// The store's listing.
    pub store: &'a StoreContents,
    /// The etcd cluster's spec, or the read error. The spec is embedded in the restore command.
    pub spec: Result<Option<StoredSpec<'a>>, UnreadableStore>,
    /// The result of verifying the backup, or `None` if the store has no complete backup of that
    /// name.
    pub backup: Option<BackupIntegrity>,
    /// Set if the backup exists only in a separate export store. It must then be copied to
    /// etcd-manager's store before it can be restored.
    pub pending_copy: Option<PendingBackupCopy>,
}

/// Plans a restore by etcd-manager. For an apply, `plan_id` is the ID of the confirmed plan, made
/// of its time and a digest of its inputs.
#[must_use]
pub fn plan_restore(
    request: &StoreRestoreRequest,
    observed: ObservedStore<'_>,
    plan_id: Option<&str>,
    now: Timestamp,
) -> StoreRestorePlan {
    let StoreRestoreRequest {
        etcd_cluster,
        backup,
        ..
    } = request;
    let mut plan = StoreRestorePlan {
        request: request.clone(),
        refusals: Vec::new(),
        warnings: Vec::new(),
        contents: None,
        id: None,
    };
    plan.refusals.extend(pending_command(observed.store));
    let spec = match required_spec(observed.spec) {
        Ok(spec) => Some(spec),
        Err(refusal) => {
            plan.refusals.push(refusal);
            None
        }
    };
    match observed.backup {
        None => plan
            .refusals
            .push(no_such_backup(request, observed.pending_copy)),
        Some(BackupIntegrity::Damaged(reason)) => {
            plan.refusals.push(damaged_backup_refusal(request, &reason));
        }
        Some(BackupIntegrity::Intact {
            etcd_version,
            revision,
            db_bytes,
            fingerprint,
        }) => {
            // After a recovery, the backup can be newer than the live data.
            let message = format!(
                "the data of {etcd_cluster} will be replaced with the backup at revision \
                 {revision}, and all writes that are not in the backup will be lost"
            );
            plan.warn(WarningType::WritesLost, message);
            if let Some(spec) = spec {
                plan.check_etcd_manager(&etcd_version, spec);
            }
            let digest = plan_digest(
                etcd_cluster,
                backup,
                &fingerprint,
                spec.unwrap_or_default().bytes,
            );
            // An apply reuses its plan's time, so that the IDs match if nothing has changed.
            let planned_at = plan_id.and_then(plan_time).unwrap_or(now);
            let id = format!("{planned_at}-{digest}");
            if plan_id.is_some_and(|plan_id| plan_id != id) {
                plan.refusals.push(stale_plan_refusal(
                    "the backup or the etcd cluster's spec has changed since the plan",
                ));
            } else if now.duration_since(planned_at) > MAX_PLAN_AGE {
                plan.refusals
                    .push(stale_plan_refusal("the plan is older than an hour"));
            }
            plan.contents = Some(BackupSummary {
                etcd_version,
                revision,
                db_bytes,
            });
            plan.id = Some(id);
        }
    }
    if !observed.store.control.has_created_marker {
        plan.warn(
            WarningType::EtcdManagerNeeds,
            "the store has no `control/etcd-cluster-created`, so etcd-manager assumes that the \
             etcd cluster does not exist yet. Write the command before the control-plane nodes \
             start; otherwise they create a new, empty etcd cluster",
        );
    }
    plan
}

/// The spec, or the refusal if the store has none that can be read.
fn required_spec(
    spec: Result<Option<StoredSpec<'_>>, UnreadableStore>,
) -> Result<StoredSpec<'_>, Refusal> {
    let reason = match spec {
        Ok(Some(spec)) => return Ok(spec),
        Ok(None) => {
            "the store has no `control/etcd-cluster-spec`. Is it the store of this etcd cluster?"
                .to_owned()
        }
        Err(reason) => format!("the store's `control/etcd-cluster-spec` cannot be read: {reason}."),
    };
    let message = format!(
        "{reason} Every restore command needs this file. To create it, run `kops update cluster \
         --yes` and start etcd-manager"
    );
    Err(Refusal::new(RefusalKind::StoreNotEtcdManagers, message))
}

fn no_such_backup(
    request: &StoreRestoreRequest,
    pending_copy: Option<PendingBackupCopy>,
) -> Refusal {
    let backup = &request.backup;
    if let Some(pending_copy) = pending_copy {
        return Refusal::new(RefusalKind::NoSuchBackup, pending_copy.instructions(backup));
    }
    let message = text![
        "the store has no complete backup `{backup}`. To see all backups, ",
        Remedy::send(list_event(&request.etcd_cluster))
    ];
    Refusal::new(
        RefusalKind::NoSuchBackup,
        field_error(field!(export.backup), message),
    )
}

fn damaged_backup_refusal(request: &StoreRestoreRequest, reason: &str) -> Refusal {
    let backup = &request.backup;
    let message = text![
        "{backup}: {reason}. If etcd-manager tried to restore it, it would move the live etcd \
         cluster's data away before it noticed. Choose another backup. To list them, ",
        Remedy::send(list_event(&request.etcd_cluster))
    ];
    Refusal::new(RefusalKind::UnsoundBackup, message)
}

/// Builds the refusal for an apply whose plan is out of date.
fn stale_plan_refusal(reason: &str) -> Refusal {
    Refusal::new(
        RefusalKind::PlanChanged,
        text!["{reason}: ", Remedy::plan_again()],
    )
}

/// The event that lists the etcd cluster's backups.
fn list_event(etcd_cluster: &EtcdClusterId) -> Event {
    Event {
        mode: Some(Mode::List),
        cluster: Some(etcd_cluster.cluster.to_string()),
        etcd_cluster: Some(etcd_cluster.name.to_string()),
        ..Event::default()
    }
}

/// Builds a refusal that explains how to check whether etcd-manager can restore the backup, and how
/// to proceed.
fn unknown_etcd_manager(request: &StoreRestoreRequest, condition: &RestorePrerequisite) -> Refusal {
    let RestorePrerequisite {
        description,
        expected_output,
    } = condition;
    let command = compatibility::version_check_command(&request.etcd_cluster.name);
    let allowed = restore_event(&StoreRestoreRequest {
        allow_unknown_etcd_manager: true,
        ..request.clone()
    });
    let message = text![
        "{description}. The store does not show which etcd-manager you have. Run this on each \
         control-plane node, as root: {command}. It must print {expected_output}. If it does not, restore \
         volumes instead: ",
        links::RESTORE_STEPS,
        ". If it does, ",
        Remedy::send(allowed)
    ];
    Refusal::new(RefusalKind::EtcdManagerUnknown, message)
}

/// Extracts the timestamp from a plan ID.
fn plan_time(plan: &str) -> Option<Timestamp> {
    plan.rsplit_once('-')?.0.parse().ok()
}

/// Returns a refusal if the store already has a pending command. Call this again immediately before
/// writing one.
#[must_use]
pub fn pending_command(store: &StoreContents) -> Option<Refusal> {
    let command = printable::sentence(store.control.commands.first()?);
    let message = text![
        "etcd-manager has not executed the command {command} yet. Wait until it has, or delete \
         the command; then ",
        Remedy::plan_again(),
    ];
    Some(Refusal::new(RefusalKind::CommandPending, message))
}

/// A digest of all that must stay the same between a plan and its apply.
fn plan_digest(
    etcd_cluster: &EtcdClusterId,
    backup: &str,
    fingerprint: &str,
    spec: &[u8],
) -> String {
    let mut digest = DigestBuilder::new();
    for part in [
        etcd_cluster.to_string().as_bytes(),
        backup.as_bytes(),
        fingerprint.as_bytes(),
        spec,
    ] {
        digest.write_bytes(part);
    }
    digest.finish()
}

impl StoreRestorePlan {
    fn warn(&mut self, kind: WarningType, message: impl Into<Text>) {
        self.warnings
            .push(self.request.etcd_cluster.warning(kind, message));
    }

    /// Adds a refusal unless the store shows that etcd-manager can restore a backup of this etcd
    /// version. If the operator has overridden the check, adds a warning instead.
    fn check_etcd_manager(&mut self, backup_version: &str, spec: StoredSpec<'_>) {
        let Some(condition) =
            compatibility::restore_prerequisite(backup_version, spec.etcd_version)
        else {
            return;
        };
        if self.request.allow_unknown_etcd_manager {
            let needs = &condition.description;
            let message = text![
                "allowed by ",
                field!(export.allow_unknown_etcd_manager),
                ": {needs}"
            ];
            self.warn(WarningType::RefusalOverridden, message);
        } else {
            self.refusals
                .push(unknown_etcd_manager(&self.request, &condition));
        }
    }

    /// Converts the plan into a response. `command` is the URL of the restore command, if it was
    /// written.
    #[must_use]
    pub fn into_response(self, command: Option<String>) -> RestoreResponse {
        let next_steps = self.next_steps(command.as_deref());
        let outcome = if command.is_some() {
            Outcome::Commanded
        } else {
            Outcome::Planned
        };
        let apply = if self.refusals.is_empty() && command.is_none() {
            Some(Event {
                mode: Some(Mode::Apply),
                plan: self.id,
                ..restore_event(&self.request)
            })
        } else {
            None
        };
        let contents = self.contents.as_ref();
        RestoreResponse {
            outcome,
            cluster: self.request.etcd_cluster.cluster.to_string(),
            etcd_cluster: self.request.etcd_cluster.name.to_string(),
            backup: self.request.backup,
            etcd_version: contents.map(|contents| contents.etcd_version.clone()),
            revision: contents.map(|contents| contents.revision),
            db_bytes: contents.map(|contents| contents.db_bytes),
            command,
            next_steps,
            apply,
            refusals: self.refusals,
            warnings: self.warnings,
        }
    }

    /// Returns the steps that follow the plan or the written command. A refused plan has none.
    fn next_steps(&self, command: Option<&str>) -> Steps {
        if !self.refusals.is_empty() {
            return Steps::default();
        }
        let restart = restart_step(&self.request.etcd_cluster);

        let steps = if let Some(command) = command {
            let remove = Shell::new(Tool::Aws, ["s3", "rm", command]);
            let cancel = text![
                "To cancel the command before etcd-manager reads it: ",
                remove
            ];
            let id = &self.request.etcd_cluster;
            vec![
                restart,
                check_and_back_up_step(&id.cluster),
                refresh_clients_step(&id.cluster, &[&id.name]),
                Step::new(cancel),
            ]
        } else {
            let write = text![
                "To write the command for etcd-manager, ",
                Remedy::WriteCommand
            ];
            vec![Step::new(RESTORE_CAVEATS), Step::new(write), restart]
        };
        steps.into_iter().collect()
    }
}
