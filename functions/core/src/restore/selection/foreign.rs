//! Whether a snapshot may be restored although this tool may not have taken it.

use crate::contract::advice::{Remedy, Text, switch};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::tags;
use crate::model::settings::{ForeignSnapshots, RestoreSettings};
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::provenance::{Provenance, provenance};
use crate::restore::request::accepted::{Allow, RestoreRequest};
use crate::{field, text};

/// Lets our own snapshots pass. Any other one needs the stack's setting and the operator's flag: it
/// gets a warning with both, and a refusal without.
pub(super) fn check_provenance(
    snapshot: &Snapshot,
    etcd_cluster: &EtcdClusterId,
    request: &RestoreRequest,
    settings: &RestoreSettings,
) -> Result<Option<Warning>, Refusal> {
    let doubt = match provenance(snapshot) {
        Provenance::Ours(_) => return Ok(None),
        Provenance::Copy => text![format!(
            "{} is a copy of a snapshot, and nothing shows whether this tool took the original",
            snapshot.id
        )],
        Provenance::Doubtful(doubtful) => doubtful.message(),
        Provenance::Foreign => {
            check_owner_is_allowed(snapshot, settings)?;
            not_taken_by_us(snapshot).into()
        }
    };
    if settings.foreign == ForeignSnapshots::Off
        && let Some(key) = missing_mark(snapshot)
    {
        return Err(refusal(text![
            doubt,
            ". It lacks the tag `{key}`, and FOREIGN_SNAPSHOTS is `off`. To restore the \
             snapshot, ",
            ForeignSnapshots::Account.setting(),
            ", and ",
        ]));
    }
    if !request.allows(Allow::Foreign) {
        return Err(refusal(text![
            doubt,
            ". Its author decides what the restored cluster contains. If you trust them, "
        ]));
    }
    let message = text!["allowed by ", field!(restore.allow_foreign), ": ", doubt];
    Ok(Some(
        etcd_cluster.warning(WarningType::RefusalOverridden, message),
    ))
}

/// Refuses a foreign snapshot unless the stack allows those of its owner.
fn check_owner_is_allowed(snapshot: &Snapshot, settings: &RestoreSettings) -> Result<(), Refusal> {
    let needed = if snapshot.is_of_account {
        ForeignSnapshots::Account
    } else {
        ForeignSnapshots::Any
    };
    if settings.foreign >= needed {
        return Ok(());
    }
    Err(refusal(text![
        format!(
            "{}. FOREIGN_SNAPSHOTS is `{}`. To restore the snapshot, ",
            not_taken_by_us(snapshot),
            settings.foreign.word()
        ),
        needed.setting(),
        ", and ",
    ]))
}

fn not_taken_by_us(snapshot: &Snapshot) -> String {
    let Snapshot { id, owner, .. } = snapshot;
    let whose = if snapshot.is_of_account {
        "this account"
    } else {
        "another account"
    };
    format!("this tool did not take {id}, which belongs to {whose}, {owner}")
}

/// A mark without which the role may not make a volume from the snapshot, unless the stack allows
/// all snapshots of the account.
fn missing_mark(snapshot: &Snapshot) -> Option<&'static str> {
    [tags::RECOVERY_POINT, tags::SNAPSHOT_CLUSTER]
        .into_iter()
        .find(|key| !snapshot.tags.contains_key(*key))
}

/// A refusal that begins with these words, and ends with the advice to plan with `allow_foreign`.
fn refusal(mut message: Text) -> Refusal {
    message.push(Remedy::PlanAgain(switch(field!(restore.allow_foreign))));
    Refusal::new(RefusalKind::Foreign, message)
}
