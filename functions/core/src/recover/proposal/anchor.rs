//! Selects the anchor: the snapshot whose tags store a new recovery record.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::{Remedy, Shell, Text, Tool};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::text;
use serde_json::{Value, json};

use super::proposer::Proposer;
use crate::model::ec2::tags;
use crate::model::recovery::record::{RecoveryIntent, RecoveryRecord};
use crate::model::snapshot::Snapshot;

/// Creates a record on the restored snapshot with the fewest tags. The undo's tags must fit too,
/// because a recovery that cannot be undone must not start.
pub(super) fn create_record(
    proposer: &Proposer<'_>,
    intent: RecoveryIntent,
) -> Result<RecoveryRecord, Refusal> {
    let observed = proposer.observed;
    let members = intent
        .etcd
        .values()
        .flat_map(|restored| restored.members.values());
    let anchor = members
        .filter_map(|member| observed.snapshot(&member.snapshot))
        .min_by_key(|snapshot| tags::count(snapshot.tags.keys()));
    let Some(anchor) = anchor else {
        return Err(Refusal::new(
            RefusalKind::NoSuchRecoveryPoint,
            "the recovery point has no snapshot",
        ));
    };
    let record = RecoveryRecord {
        id: proposer.id.clone(),
        cluster: observed.cluster.clone(),
        anchor: anchor.id.clone(),
        intent,
        created_volumes: None,
        undo: None,
        milestones: BTreeMap::new(),
    };
    let needed = tags::count(anchor.tags.keys()) + record.max_tags();
    if needed > tags::MAX_TAGS {
        return Err(too_many_tags_refusal(anchor, needed - tags::MAX_TAGS));
    }
    Ok(record)
}

/// Builds the refusal, including a command that removes the excess tags from the snapshot.
fn too_many_tags_refusal(anchor: &Snapshot, excess: usize) -> Refusal {
    let id = &anchor.id;
    let problem = text!["{id} has too many tags to hold the recovery record"];
    Refusal::new(
        RefusalKind::TooManyTags,
        text![problem, ". ", removal_advice(anchor, excess)],
    )
}

fn removal_advice(anchor: &Snapshot, excess: usize) -> Text {
    // Remove custom tags first: the backup tags contain a copy, so a restore does not need them.
    // A pin may be typed in another case, and must stay.
    let is_custom_tag =
        |key: &&String| !tags::resembles_tool_key(key) && !key.starts_with(tags::AWS_PREFIX);
    let mut removable: Vec<&String> = anchor.tags.keys().filter(is_custom_tag).collect();
    let which = if excess <= removable.len() {
        " that are not needed for a restore"
    } else {
        ", including those of an earlier recovery, which you can then no longer undo"
    };
    let keys = anchor.tags.keys();
    removable.extend(keys.filter(|key| key.starts_with(tags::RECOVERY_PREFIX)));
    // Without any key, `delete-tags` would remove all tags (API reference, `DeleteTags`).
    let Some(removed) = removable.get(..excess) else {
        let cluster = anchor.tags.get(tags::SNAPSHOT_CLUSTER).cloned();
        let plan = Remedy::send(Event {
            cluster,
            ..Event::default()
        });
        return text!["A manual restore needs no record. To start one, ", plan];
    };
    let keys: Value = removed.iter().map(|key| json!({"Key": key})).collect();

    let id = &anchor.id;
    let remove = [
        "ec2",
        "delete-tags",
        "--resources",
        id.as_str(),
        "--tags",
        &keys.to_string(),
    ];
    text![
        "Remove {excess} tags{which}: ",
        Shell::new(Tool::Aws, remove)
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::fixtures::managed_snapshot;
    use crate::model::snapshot::SnapshotState;

    #[test]
    fn command_never_removes_a_pin_or_all_tags() {
        const PIN: &str = "Etcd-Backup/Keep";
        let backup = managed_snapshot("2026-11-23T02:00:00Z", "a", SnapshotState::Completed);
        let mut anchor = backup.to_ec2_snapshot();
        anchor
            .tags
            .retain(|key, _| key.starts_with(tags::TOOL_PREFIX));
        let anchor = anchor.with_tag(PIN, "true").with_tag("team", "etcd");
        let advice = |excess| removal_advice(&anchor, excess).to_string();

        assert!(
            advice(1).contains(r#"--tags '[{"Key":"team"}]'"#),
            "{}",
            advice(1)
        );
        assert!(!advice(2).contains("delete-tags"), "{}", advice(2));
    }
}
