//! Whether etcd-manager may be told to restore a backup. A command for a damaged backup destroys a
//! healthy etcd cluster, because etcd-manager moves the data away before it reads the backup. So
//! this function reads the backup first.

use etcd_backup_contract::advice::{Remedy, Shell, Step, Steps, Text, Tool, about};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::export::{Event, Mode, Outcome, RestoreResponse};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, links, printable, text};
use jiff::{SignedDuration, Timestamp};

use super::request::RestoreRequest;
use super::steps::{OnlyExported, WHAT_IS_LOST, restart_step, restore_event};
use crate::model::ec2::digest::Digest;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::store::after_restore::check_and_take_a_point;
use crate::model::store::contents::{Spec, Store, UnreadableStore};
use crate::model::store::restorers::{self, Condition};

/// A plan can be applied for this long. The mark that it was applied stays longer: a lifecycle rule
/// counts in days.
const APPLICABLE: SignedDuration = SignedDuration::from_hours(1);

/// What was found in a backup that was read completely.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Soundness {
    /// etcd-manager could restore it.
    Sound {
        /// The version that its meta file names.
        etcd_version: String,
        /// The db's revision.
        revision: i64,
        /// The db's length in bytes.
        db_bytes: u64,
        /// A digest of the contents: equal for two backups if, and only if, they have the same
        /// contents.
        fingerprint: String,
    },
    /// etcd-manager could not restore it, for this reason.
    Unsound(String),
}

/// What a restore would do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestorePlan {
    /// What was asked for.
    pub request: RestoreRequest,
    /// The reasons against it.
    pub refusals: Vec<Refusal>,
    /// What the operator should know.
    pub warnings: Vec<Warning>,
    /// What the backup contains, if it is sound.
    contents: Option<Contents>,
    /// The plan's time, and a digest of what it shows. Only a sound backup has a plan.
    id: Option<String>,
}

/// What the response says about a sound backup.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Contents {
    etcd_version: String,
    revision: i64,
    db_bytes: u64,
}

/// What was read in the store for a restore.
#[derive(Debug)]
pub struct ObservedStore<'a> {
    /// Its listing.
    pub store: &'a Store,
    /// The etcd cluster's spec, or why it cannot be read. It becomes a part of the command.
    pub spec: Result<Option<Spec<'a>>, UnreadableStore>,
    /// What was found in the backup. `None` if the store has no complete backup of that name.
    pub backup: Option<Soundness>,
    /// Set if only a separate export store has the backup.
    pub only_exported: Option<OnlyExported>,
}

/// Decides about a restore by etcd-manager. `shown` is the plan that an apply names: its time, and
/// a digest of what it showed.
#[must_use]
pub fn plan_restore(
    request: &RestoreRequest,
    observed: ObservedStore<'_>,
    shown: Option<&str>,
    now: Timestamp,
) -> RestorePlan {
    let RestoreRequest {
        etcd_cluster,
        backup,
        ..
    } = request;
    let mut plan = RestorePlan {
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
            .push(no_such_backup(request, observed.only_exported)),
        Some(Soundness::Unsound(why)) => plan.refusals.push(unsound_backup(request, &why)),
        Some(Soundness::Sound {
            etcd_version,
            revision,
            db_bytes,
            fingerprint,
        }) => {
            let message = format!(
                "{etcd_cluster} will be rolled back to revision {revision}, and all later writes \
                 will be lost"
            );
            plan.warn(WarningType::WritesLost, message);
            if let Some(spec) = spec {
                plan.check_etcd_manager(&etcd_version, spec);
            }
            let digest = digest_of(
                etcd_cluster,
                backup,
                &fingerprint,
                spec.unwrap_or_default().bytes,
            );
            // An apply keeps the time of its plan, so that the ids are equal if nothing has
            // changed.
            let planned_at = shown.and_then(time_of).unwrap_or(now);
            let id = format!("{planned_at}-{digest}");
            if shown.is_some_and(|shown| shown != id) {
                plan.refusals.push(outdated(
                    "the backup or the etcd cluster's spec has changed since the plan",
                ));
            } else if now.duration_since(planned_at) > APPLICABLE {
                plan.refusals
                    .push(outdated("the plan is older than an hour"));
            }
            plan.contents = Some(Contents {
                etcd_version,
                revision,
                db_bytes,
            });
            plan.id = Some(id);
        }
    }
    if !observed.store.control.has_created {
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
fn required_spec(spec: Result<Option<Spec<'_>>, UnreadableStore>) -> Result<Spec<'_>, Refusal> {
    let why = match spec {
        Ok(Some(spec)) => return Ok(spec),
        Ok(None) => {
            "the store has no `control/etcd-cluster-spec`. Is it the store of this etcd cluster?"
                .to_owned()
        }
        Err(why) => format!("the store's `control/etcd-cluster-spec` cannot be read: {why}."),
    };
    let message = format!(
        "{why} Every restore command needs this file. To create it, run `kops update cluster \
         --yes` and start etcd-manager"
    );
    Err(Refusal::new(RefusalKind::StoreNotEtcdManagers, message))
}

fn no_such_backup(request: &RestoreRequest, only_exported: Option<OnlyExported>) -> Refusal {
    let backup = &request.backup;
    if let Some(only_exported) = only_exported {
        return Refusal::new(RefusalKind::NoSuchBackup, only_exported.how_to_copy(backup));
    }
    let message = text![
        "the store has no complete backup `{backup}`. To see all backups, ",
        Remedy::send(list_event(&request.etcd_cluster))
    ];
    Refusal::new(
        RefusalKind::NoSuchBackup,
        about(field!(export.backup), message),
    )
}

fn unsound_backup(request: &RestoreRequest, why: &str) -> Refusal {
    let backup = &request.backup;
    let message = text![
        "{backup}: {why}. If etcd-manager tried to restore it, it would move the live etcd \
         cluster's data away before it noticed. Choose another backup. To list them, ",
        Remedy::send(list_event(&request.etcd_cluster))
    ];
    Refusal::new(RefusalKind::UnsoundBackup, message)
}

/// The refusal of an apply whose plan no longer holds.
fn outdated(why: &str) -> Refusal {
    Refusal::new(
        RefusalKind::PlanChanged,
        text!["{why}: ", Remedy::plan_again()],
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

/// How to find out whether etcd-manager can restore a backup, and what to do then.
fn unknown_etcd_manager(request: &RestoreRequest, condition: &Condition) -> Refusal {
    let Condition { needs, shows } = condition;
    let command = restorers::command_to_check(&request.etcd_cluster.name);
    let allowed = restore_event(&RestoreRequest {
        allow_unknown_etcd_manager: true,
        ..request.clone()
    });
    let message = text![
        "{needs}. The store does not show which etcd-manager you have. Run this on each \
         control-plane node, as root: {command}. It must print {shows}. If it does not, restore \
         volumes instead: ",
        links::STEPS_OF_A_RESTORE,
        ". If it does, ",
        Remedy::send(allowed)
    ];
    Refusal::new(RefusalKind::EtcdManagerUnknown, message)
}

/// The time of a plan.
fn time_of(plan: &str) -> Option<Timestamp> {
    plan.rsplit_once('-')?.0.parse().ok()
}

/// Refuses a second command. Call this again directly before you write a command.
#[must_use]
pub fn pending_command(store: &Store) -> Option<Refusal> {
    let command = printable::sentence(store.control.commands.first()?);
    let message = text![
        "etcd-manager has not executed the command {command} yet. Wait until it has, or delete \
         the command; then ",
        Remedy::plan_again(),
    ];
    Some(Refusal::new(RefusalKind::CommandPending, message))
}

/// A digest of all that must stay the same between a plan and its apply.
fn digest_of(etcd_cluster: &EtcdClusterId, backup: &str, fingerprint: &str, spec: &[u8]) -> String {
    let mut digest = Digest::new();
    for part in [
        etcd_cluster.to_string().as_bytes(),
        backup.as_bytes(),
        fingerprint.as_bytes(),
        spec,
    ] {
        digest.bytes(part);
    }
    digest.finish()
}

impl RestorePlan {
    fn warn(&mut self, kind: WarningType, message: impl Into<Text>) {
        self.warnings
            .push(self.request.etcd_cluster.warning(kind, message));
    }

    /// Refuses if the store does not show that etcd-manager can restore a backup with this label.
    /// If the operator says that it can, this only warns.
    fn check_etcd_manager(&mut self, label: &str, spec: Spec<'_>) {
        let Some(condition) = restorers::condition(label, spec.etcd_version) else {
            return;
        };
        if self.request.allow_unknown_etcd_manager {
            let needs = &condition.needs;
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

    /// The response. `command` is the place of the command, if it was written.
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

    /// What to do after the plan, or after the command was written. A refused plan has no steps.
    fn next_steps(&self, command: Option<&str>) -> Steps {
        if !self.refusals.is_empty() {
            return Steps::default();
        }
        let restart = restart_step(&self.request.etcd_cluster);
        let what_is_lost = Step::new(WHAT_IS_LOST);
        let steps = if let Some(command) = command {
            let remove = Shell::new(Tool::Aws, ["s3", "rm", command]);
            let cancel = text![
                "To cancel the command before etcd-manager reads it: ",
                remove
            ];
            let take_a_point = check_and_take_a_point(&self.request.etcd_cluster.cluster);
            vec![restart, take_a_point, what_is_lost, Step::new(cancel)]
        } else {
            let write = text![
                "To write the command for etcd-manager, ",
                Remedy::WriteCommand
            ];
            vec![what_is_lost, Step::new(write), restart]
        };
        steps.into_iter().collect()
    }
}
