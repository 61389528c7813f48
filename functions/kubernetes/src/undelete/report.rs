//! The undelete report: each object's actual or expected outcome, and any warnings.

use std::collections::BTreeSet;
use std::fmt;

use etcd_backup_contract::objects::{Moment, Named};
use etcd_backup_contract::printable;
use serde::Serialize;

use super::outcome::{
    ObjectOutcome, UndeleteOutcome, UndeleteSkipReason, UndeleteWarning, UndeleteWarnings,
    WriteBlocker,
};
use crate::kinds::table::KindRule;

/// Maximum number of objects listed in one warning.
const MAX_LISTED_OBJECTS: usize = 50;

/// The result of `undelete`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct UndeleteReport {
    /// Objects that this run created, or finished creating for an earlier run.
    pub created: Vec<Named>,
    /// Objects replaced because of `--overwrite`.
    pub replaced: Vec<Named>,
    /// Objects that already exist and were left unchanged.
    pub existing: Vec<Named>,
    /// Objects that were skipped because they do not need to be restored.
    pub left_out: Vec<UnrestoredObject>,
    /// Objects that could not be restored.
    pub failed: Vec<UnrestoredObject>,
    /// Warnings about anything that is not restored to its original state.
    pub warnings: Vec<String>,
    /// Volumes with the `Delete` reclaim policy that an in-progress deletion would release.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub volumes_at_risk: Vec<String>,
    /// The writes with which this run replaced objects.
    #[serde(skip)]
    pub overwritten: Vec<OverwriteRecord>,
    /// Whether any change in the time range was left unreverted.
    #[serde(skip)]
    pub has_unreverted_changes: bool,
    /// The existing objects that were recreated with different contents.
    #[serde(skip)]
    pub recreated: Vec<Named>,
    /// Whether `--overwrite` can replace any of the `recreated` objects.
    #[serde(skip)]
    pub can_replace_recreated: bool,
}

/// A record of the write that replaced an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OverwriteRecord {
    /// The replaced object.
    pub object: Named,
    /// The etcd revision of the write.
    pub revision: i64,
    /// Our field manager, if it was recorded. The API server records none for a write that only
    /// removes fields.
    pub manager: Option<&'static str>,
}

/// An object that was not restored, with the reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct UnrestoredObject {
    /// The skipped or failed object.
    #[serde(flatten)]
    pub object: Named,
    /// The user-facing reason, with the remedy if there is one.
    pub why: String,
    /// The old version's point in time, if restoring it requires a separate command for this
    /// object.
    #[serde(flatten)]
    pub point_in_time: Option<Moment>,
    /// The arguments of the `kubectl` command that does what `undelete` refuses to do.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kubectl: Vec<String>,
}

impl UndeleteReport {
    /// Builds a report. Each list is sorted in the order that a `kubectl apply` manifest would use.
    pub(super) fn new(
        mut outcomes: Vec<ObjectOutcome>,
        warnings: &UndeleteWarnings,
        volumes_at_risk: &BTreeSet<String>,
    ) -> Self {
        outcomes.sort_by_cached_key(|object| {
            (object.identity.kind.apply_order(), object.identity.clone())
        });
        let mut report = Self {
            volumes_at_risk: volumes_at_risk.iter().cloned().collect(),
            recreated: warnings
                .recreated
                .iter()
                .cloned()
                .map(Named::from)
                .collect(),
            can_replace_recreated: warnings
                .recreated
                .iter()
                .any(|object| !object.kind.has_rule(KindRule::NeverReplaced)),
            ..Self::default()
        };
        for ObjectOutcome { identity, outcome } in outcomes {
            let object = Named::from(identity);
            match outcome {
                UndeleteOutcome::Created => report.created.push(object),
                UndeleteOutcome::Replaced => report.replaced.push(object),
                UndeleteOutcome::Existing => report.existing.push(object),
                UndeleteOutcome::Skipped(
                    reason @ UndeleteSkipReason::CreatedInRange(point_in_time),
                ) => {
                    report.left_out.push(UnrestoredObject {
                        point_in_time,
                        ..UnrestoredObject::new(object, reason)
                    });
                }
                UndeleteOutcome::Skipped(reason) => {
                    report.left_out.push(UnrestoredObject::new(object, reason));
                }
                UndeleteOutcome::Failed(reason) => report.failed.push(UnrestoredObject {
                    point_in_time: reason.old_version_time(),
                    kubectl: match &reason {
                        WriteBlocker::DeletesClaims { kubectl } => kubectl.clone(),
                        _ => Vec::new(),
                    },
                    ..UnrestoredObject::new(object, reason)
                }),
            }
        }
        for (warning, objects) in warnings.iter() {
            report.has_unreverted_changes |= matches!(
                warning,
                UndeleteWarning::UnrevertedFields | UndeleteWarning::ExemptChange
            );
            let names: Vec<String> = objects.iter().map(sanitize).collect();
            let names = printable::join_truncated(&names, MAX_LISTED_OBJECTS, ", ");
            report
                .warnings
                .push(format!("{}: {names}", sanitize(warning)));
        }
        report
    }
}

impl UnrestoredObject {
    fn new(object: Named, reason: impl fmt::Display) -> Self {
        Self {
            object,
            why: sanitize(reason),
            point_in_time: None,
            kubectl: Vec::new(),
        }
    }
}

/// Makes text safe to print. Names and reasons may contain external text, such as a webhook's
/// message.
fn sanitize(text: impl fmt::Display) -> String {
    printable::sentence(&text.to_string()).to_string()
}
