//! Checks whether a foreign, copied or untrusted snapshot may be restored.

use etcd_backup_contract::advice::{Remedy, Text, enabled_flag};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::restore::foreign_snapshot_caution;
use etcd_backup_contract::warning::WarningType;
use etcd_backup_contract::{field, text};

use super::identify::NamedSnapshot;
use super::selected::RestoreSelection;
use crate::model::ec2::shared_warning::{AffectedMembers, SharedWarnings};
use crate::model::ec2::tags;
use crate::model::settings::{ForeignSnapshots, RestoreSettings};
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::provenance::{Provenance, provenance};
use crate::model::volume_plan::source::RestoreSource;
use crate::restore::request::validated::{AllowedRisk, RestoreRequest};

/// The reason why a snapshot cannot be confirmed as this tool's.
#[derive(PartialEq)]
enum UnmanagedOrigin {
    Copy,
    /// The snapshot has backup tags but fails a trust check. The message names the snapshot.
    Untrusted(Text),
    /// Another tool took the snapshot. The string describes the owning account.
    Foreign(String),
}

impl UnmanagedOrigin {
    /// Classifies a snapshot. Returns `None` for this tool's trusted snapshots.
    fn from_snapshot(snapshot: &Snapshot) -> Option<Self> {
        match provenance(snapshot) {
            Provenance::Managed(_) => None,
            Provenance::Copy => Some(Self::Copy),
            Provenance::Untrusted(untrusted) => Some(Self::Untrusted(untrusted.message())),
            Provenance::Foreign => {
                let account = if snapshot.is_owned_by_account {
                    "this account"
                } else {
                    "another account"
                };
                Some(Self::Foreign(format!("{account}, {}", snapshot.owner)))
            }
        }
    }

    fn describe(&self, snapshots: &AffectedMembers) -> Text {
        match self {
            Self::Copy => {
                let is_a_copy = snapshots.pluralize("is a copy of a snapshot", "are copies");
                let original = snapshots.pluralize("original", "originals");
                text![
                    "{snapshots} {is_a_copy}, and this tool cannot tell whether it took the \
                     {original}"
                ]
            }
            Self::Untrusted(message) => message.clone(),
            Self::Foreign(account) => {
                let belongs = snapshots.pluralize("belongs", "belong");
                text!["this tool did not take {snapshots}, which {belongs} to {account}"]
            }
        }
    }
}

/// Checks the origin of each selected snapshot. An unmanaged snapshot must be allowed by both the
/// stack setting and the operator's flag, in which case it gets a warning. Otherwise it gets a
/// refusal.
pub(super) fn check_provenance(
    selection: &mut RestoreSelection<'_>,
    request: &RestoreRequest,
    settings: &RestoreSettings,
) {
    let mut allowed = SharedWarnings::new();
    for source in &selection.sources.members {
        let Some(origin) = UnmanagedOrigin::from_snapshot(source.snapshot) else {
            continue;
        };
        match check_allowed(source, &origin, request, settings) {
            Ok(()) => allowed.add(origin, source.member(), &source.snapshot.id),
            Err(refusal) => selection.refusals.push(refusal),
        }
    }
    let etcd_cluster = &selection.sources.etcd_cluster;
    let kind = WarningType::RefusalOverridden;
    let warnings = allowed.into_warnings(etcd_cluster, kind, |origin, snapshots| {
        let flag = field!(restore.allow_foreign);
        text!["allowed by ", flag, ": ", origin.describe(snapshots)]
    });
    selection.warnings.extend(warnings);
}

fn check_allowed(
    source: &RestoreSource<'_>,
    origin: &UnmanagedOrigin,
    request: &RestoreRequest,
    settings: &RestoreSettings,
) -> Result<(), Refusal> {
    let snapshot = source.snapshot;
    let reason = origin.describe(&AffectedMembers::single(source.member(), &snapshot.id));
    let needed = required_setting(snapshot);
    if settings.foreign < needed {
        let current = settings.foreign.as_str();
        let cause = match missing_backup_tag(snapshot) {
            Some(key) if !matches!(origin, UnmanagedOrigin::Foreign(_)) => {
                format!("It lacks the `{key}` tag, and ")
            }
            _ => String::new(),
        };
        return Err(foreign_refusal(text![
            reason,
            ". {cause}FOREIGN_SNAPSHOTS is `{current}`. To restore the snapshot, ",
            needed.setting(),
            ", and ",
        ]));
    }
    if !request.allows(AllowedRisk::Foreign) {
        return Err(foreign_refusal(text![
            reason,
            ". Whoever created the snapshot controls what the restored cluster contains. If you \
             trust them, "
        ]));
    }
    Ok(())
}

/// Returns the flag and the setting that are still needed for snapshots that are not all trusted.
pub(super) fn missing_consent(
    named: &[NamedSnapshot<'_>],
    request: &RestoreRequest,
    settings: &RestoreSettings,
) -> Option<Text> {
    let mut sentences = Vec::new();
    let needed = named
        .iter()
        .map(|named| required_setting(named.snapshot))
        .max()?;
    if settings.foreign < needed {
        sentences.push(text!["You must also ", needed.setting()]);
    }
    if !request.allows(AllowedRisk::Foreign) {
        sentences.push(text![
            "This tool cannot confirm that it took the snapshots, so add ",
            enabled_flag(field!(restore.allow_foreign))
        ]);
        sentences.push(foreign_snapshot_caution());
    }
    (!sentences.is_empty()).then(|| Text::join(sentences, ". "))
}

/// Returns the strictest `FOREIGN_SNAPSHOTS` that allows the snapshot.
fn required_setting(snapshot: &Snapshot) -> ForeignSnapshots {
    if !snapshot.is_owned_by_account {
        ForeignSnapshots::Any
    } else if missing_backup_tag(snapshot).is_some() {
        ForeignSnapshots::Account
    } else {
        ForeignSnapshots::Off
    }
}

/// Returns the key of a required backup tag that the snapshot lacks. The IAM role may create
/// volumes only from snapshots with these tags, unless the stack allows all of the account's
/// snapshots.
fn missing_backup_tag(snapshot: &Snapshot) -> Option<&'static str> {
    [tags::RECOVERY_POINT, tags::SNAPSHOT_CLUSTER]
        .into_iter()
        .find(|key| !snapshot.tags.contains_key(*key))
}

/// Builds a refusal from `message`, followed by advice to plan again with `allow_foreign`.
fn foreign_refusal(mut message: Text) -> Refusal {
    message.push(Remedy::PlanAgain(enabled_flag(field!(
        restore.allow_foreign
    ))));
    Refusal::new(RefusalKind::Foreign, message)
}
