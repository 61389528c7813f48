//! Whether etcd-manager may be told to restore a backup. A command for a damaged backup destroys a
//! healthy etcd cluster, because etcd-manager moves the data away before it reads the backup. So
//! this function reads the backup first.

use jiff::{SignedDuration, Timestamp};

use super::report::{LOSES, restore_event, when};
use super::request::RestoreRequest;
use super::versions::{self, Condition};
use crate::contract::advice::{Remedy, Shell, Step, Text, Tool, about};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::export::{Event, Mode, Outcome, RestoreAnswer};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::digest::Digest;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::printable;
use crate::model::store::contents::{Spec, Store};
use crate::{field, text};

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
    found: Option<(String, i64, u64)>,
    id: Option<String>,
}

/// Decides about a restore by etcd-manager. `spec` is the etcd cluster's spec that the store
/// contains, or why it cannot be read. It becomes a part of the command. `shown` is the plan that
/// an apply names: its time, and a digest of what it showed.
#[must_use]
pub fn plan_restore(
    request: &RestoreRequest,
    (store, spec): (&Store, Result<Option<Spec<'_>>, String>),
    found: Option<Soundness>,
    shown: Option<&str>,
    now: Timestamp,
) -> RestorePlan {
    let RestoreRequest {
        etcd_cluster,
        backup,
        ..
    } = request;
    let mut refusals: Vec<Refusal> = pending(store).into_iter().collect();
    let mut refuse = |kind, message: Text| refusals.push(Refusal::new(kind, message));
    let (cluster, name) = (
        Some(etcd_cluster.cluster.to_string()),
        Some(etcd_cluster.name.to_string()),
    );
    let list = Remedy::send(Event {
        mode: Some(Mode::List),
        cluster,
        etcd_cluster: name,
        ..Event::default()
    });
    let has_spec = matches!(spec, Ok(Some(_)));
    let no_spec = match &spec {
        Ok(Some(_)) => None,
        Ok(None) => Some(
            "the store has no `control/etcd-cluster-spec`. Is it the store of this etcd cluster?"
                .to_owned(),
        ),
        Err(why) => Some(format!(
            "the store's `control/etcd-cluster-spec` cannot be read: {why}."
        )),
    };
    if let Some(why) = no_spec {
        let needed = "Every restore command needs this file. `kops update cluster --yes` and a \
                      start of etcd-manager write it";
        refuse(RefusalKind::StoreNotEtcdManagers, text!["{why} {needed}"]);
    }
    let (mut warnings, mut facts, mut id) = (Vec::new(), None, None);
    match found {
        None => refuse(
            RefusalKind::NoSuchBackup,
            about(
                field!(export.backup),
                text![
                    "the store has no complete backup `{backup}`. To see all backups, ",
                    list
                ],
            ),
        ),
        Some(Soundness::Unsound(why)) => refuse(
            RefusalKind::UnsoundBackup,
            text![
                "{backup}: {why}. If etcd-manager tried to restore it, it would move the live \
                 etcd cluster's data away before it noticed. Take another backup. To see them, ",
                list,
            ],
        ),
        Some(Soundness::Sound {
            etcd_version,
            revision,
            db_bytes,
            fingerprint,
        }) => {
            let message = format!(
                "{etcd_cluster} goes back to revision {revision}: what was written since is lost"
            );
            warnings.push(etcd_cluster.warning(WarningType::WritesLost, message));
            let spec = spec.ok().flatten().unwrap_or_default();
            if let Some(condition) =
                versions::condition(&etcd_version, spec.etcd_version).filter(|_| has_spec)
            {
                if request.allow_unknown_etcd_manager {
                    let message = text![
                        "allowed by ",
                        field!(export.allow_unknown_etcd_manager),
                        format!(": {}", condition.needs)
                    ];
                    warnings.push(etcd_cluster.warning(WarningType::RefusalOverridden, message));
                } else {
                    refuse(
                        RefusalKind::EtcdManagerUnknown,
                        unknown(request, &condition),
                    );
                }
            }
            let planned = shown.and_then(time_of).unwrap_or(now);
            let found = format!(
                "{planned}-{}",
                digest_of(etcd_cluster, backup, &fingerprint, spec.bytes)
            );
            if shown.is_some_and(|shown| shown != found) {
                refuse(
                    RefusalKind::PlanChanged,
                    text![
                        "the backup or the etcd cluster's spec has changed since the plan: ",
                        Remedy::plan_again()
                    ],
                );
            } else if now.duration_since(planned) > APPLICABLE {
                refuse(
                    RefusalKind::PlanChanged,
                    text!["the plan is older than an hour: ", Remedy::plan_again()],
                );
            }
            (facts, id) = (Some((etcd_version, revision, db_bytes)), Some(found));
        }
    }
    if !store.control.has_created {
        warnings.push(etcd_cluster.warning(
            WarningType::EtcdManagerNeeds,
            "the store has no `control/etcd-cluster-created`, so etcd-manager assumes that the \
             etcd cluster does not exist yet. Write the command before the control-plane nodes \
             start; otherwise they create a new, empty etcd cluster",
        ));
    }
    RestorePlan {
        request: request.clone(),
        refusals,
        warnings,
        found: facts,
        id,
    }
}

/// How to find out whether etcd-manager can restore a backup, and what to do then.
fn unknown(request: &RestoreRequest, condition: &Condition) -> Text {
    let EtcdClusterId { name, .. } = &request.etcd_cluster;
    let Condition { needs, shows } = condition;
    let event = restore_event(&RestoreRequest {
        allow_unknown_etcd_manager: true,
        ..request.clone()
    });
    text![
        format!(
            "{needs}. The store does not show which one you have. Run this on each control-plane \
             node, as root: {}. It must print {shows}. If it does not, restore volumes instead: \
             docs/restore.md#the-steps. If it does, ",
            versions::look(name)
        ),
        Remedy::send(event),
    ]
}

/// The time of a plan.
fn time_of(plan: &str) -> Option<Timestamp> {
    plan.rsplit_once('-')?.0.parse().ok()
}

/// Refuses a second command. Call this again directly before you write a command.
#[must_use]
pub fn pending(store: &Store) -> Option<Refusal> {
    let command = printable::sentence(store.control.commands.first()?);
    let message = text![
        "etcd-manager has not executed the command {command} yet. Wait until it has, or delete \
         the command; then ",
        Remedy::plan_again(),
    ];
    Some(Refusal::new(RefusalKind::CommandPending, message))
}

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
    /// The answer. `command` is the place of the command, if it was written.
    #[must_use]
    pub fn answer(self, command: Option<String>) -> RestoreAnswer {
        let EtcdClusterId {
            cluster,
            name: etcd_cluster,
        } = &self.request.etcd_cluster;
        let is_commanded = command.is_some();
        let apply = Event {
            mode: Some(Mode::Apply),
            plan: self.id,
            ..restore_event(&self.request)
        };
        let (when, loses) = (when(&self.request.etcd_cluster), Step::new(LOSES));
        let next_steps = match &command {
            _ if !self.refusals.is_empty() => Vec::new(),
            Some(command) => {
                let cancel = Shell::new(Tool::Aws, ["s3", "rm", command]);
                vec![
                    when,
                    loses,
                    Step::new(text![
                        "To cancel the command before etcd-manager reads it: ",
                        cancel
                    ]),
                ]
            }
            None => {
                vec![
                    loses,
                    Step::new(text![
                        "To write the command for etcd-manager, ",
                        Remedy::WriteCommand
                    ]),
                    when,
                ]
            }
        };
        let (etcd_version, revision, db_bytes) = self
            .found
            .map_or((None, None, None), |(version, revision, bytes)| {
                (Some(version), Some(revision), Some(bytes))
            });
        RestoreAnswer {
            outcome: if is_commanded {
                Outcome::Commanded
            } else {
                Outcome::Planned
            },
            cluster: cluster.to_string(),
            etcd_cluster: etcd_cluster.to_string(),
            backup: self.request.backup,
            etcd_version,
            revision,
            db_bytes,
            command,
            next_steps: next_steps.into_iter().collect(),
            apply: (self.refusals.is_empty() && !is_commanded).then_some(apply),
            refusals: self.refusals,
            warnings: self.warnings,
        }
    }
}
