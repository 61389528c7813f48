//! Tells the operator what was found in a snapshot that is restored although it is not `ok`.

use crate::contract::advice::Text;
use crate::contract::links;
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{Lineage, SnapshotId};
use crate::model::ec2::printable;
use crate::model::raft::verdict::{Verdict, Verified};
use crate::text;

/// `None` if the snapshot was found `ok`.
pub(crate) fn warning(
    snapshot: &SnapshotId,
    lineage: &Lineage,
    found: &Verified,
) -> Option<Warning> {
    if found.verdict == Verdict::Ok {
        return None;
    }
    let cannot_start = found
        .position
        .as_ref()
        .is_some_and(|position| !position.can_start);
    let message = if cannot_start {
        let member = &lineage.member;
        let etcd_cluster = &lineage.etcd_cluster.name;
        text![
            "etcd-manager cannot start member {member} of {etcd_cluster} from {snapshot}, because \
             its file `state` or its keys are empty or damaged. If the other members are a \
             quorum, they start first, and you replace this one afterwards. Otherwise repair \
             these files on its new node (",
            links::ETCD_MANAGER_DOES_NOT_START_ETCD,
            ")"
        ]
    } else {
        was_found(snapshot, found)
    };
    Some(lineage.warning(WarningType::SnapshotNotOk, message))
}

/// `snap-… was found corrupt: both meta pages are bad`.
pub(crate) fn was_found(snapshot: &SnapshotId, found: &Verified) -> Text {
    let verdict = found.verdict;
    let mut message = text!["{snapshot} was found {verdict}"];
    if let Some(reason) = &found.reason {
        message.push(text![": ", shown_reason(reason)]);
    }
    message
}

/// The reason of a verdict, fit for a message. It may have words from the volume or from a tag.
pub(crate) fn shown_reason(reason: &str) -> Text {
    Text::from_stored(&printable::sentence(reason).to_string())
}
