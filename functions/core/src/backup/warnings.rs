//! Warning messages for backup plans.

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::left_out::LeftOutCluster;
use etcd_backup_contract::status::FindingKind;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{printable, text};

use super::failure::CHECK_STATUS_HINT;
use crate::model::ec2::ids::{EtcdClusterId, MemberRef, SnapshotId};
use crate::model::ec2::scope::Scope;
use crate::model::ec2::tags;
use crate::model::inventory::account::AccountInventory;
use crate::model::inventory::ignored::NotFoundHints;
use crate::model::inventory::member::{MemberState, ReplacedVolume};
use crate::model::inventory::new_snapshot::PreparedSnapshot;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::inventory::unmigrated::migration_warnings;
use crate::model::point::advice::{accept_members, verify_newest};
use crate::model::point::symptom::MemberSymptom;
use crate::model::snapshot::provenance::UntrustedSnapshot;
use crate::model::snapshot::{ManagedSnapshot, SnapshotState};

/// The maximum number of untrusted snapshots that get an individual warning.
const MAX_UNTRUSTED_WARNINGS: usize = 10;

/// Returns the warnings that do not depend on the run's actions: snapshots first, then volume tags,
/// then unfinished recoveries and restores.
pub(super) fn for_inventory(inventory: &AccountInventory<'_>, scope: &Scope) -> Vec<Warning> {
    let mut warnings = migration_warnings(&inventory.untrusted.unmigrated, |etcd_cluster| {
        scope.contains(etcd_cluster)
    });
    warnings.extend(untrusted_snapshots(&inventory.untrusted.in_scope));
    for snapshot in &inventory.trusted {
        if snapshot.state == SnapshotState::Error {
            warnings.push(failed_snapshot(snapshot));
        }
    }
    warnings.extend_from_slice(&inventory.discovery.warnings);
    for (etcd_cluster, recovery) in &inventory.recoveries {
        warnings.push(recovery.warning(etcd_cluster));
    }
    for restore in &inventory.restores {
        if restore.is_manual(&inventory.recoveries) {
            warnings.push(restore.warning(inventory.volumes, &inventory.trusted));
        }
    }
    warnings
}

fn untrusted_snapshots(untrusted: &[UntrustedSnapshot]) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for snapshot in untrusted.iter().take(MAX_UNTRUSTED_WARNINGS) {
        let message = text![
            snapshot.message(),
            ". CloudTrail shows who created or changed it: look for CreateSnapshot, CreateTags \
             and DeleteTags"
        ];
        warnings.push(Warning {
            message,
            ..snapshot.warning()
        });
    }
    if untrusted.len() > MAX_UNTRUSTED_WARNINGS {
        let more = untrusted.len() - MAX_UNTRUSTED_WARNINGS;
        let message = format!("additional untrusted snapshots: {more}");
        warnings.push(Warning::new(WarningType::SnapshotDoubtful, message));
    }
    warnings
}

fn failed_snapshot(snapshot: &ManagedSnapshot) -> Warning {
    let ManagedSnapshot {
        id,
        member_ref,
        slot,
        state_message,
        ..
    } = snapshot;
    let reason = printable::sentence(state_message.as_deref().unwrap_or("EC2 gave no reason"));
    let message = format!(
        "snapshot {id} ({member_ref}, {slot}) failed: {reason}. It counts towards EC2's limit on \
         concurrent snapshots of a volume: if EC2 refuses new ones, delete it"
    );
    member_ref.warning(WarningType::SnapshotFailed, message)
}

/// Warnings about named clusters for which nothing was found.
pub(super) fn not_found(
    found: &[EtcdClusterState<'_>],
    existing: &NotFoundHints,
    scope: &Scope,
) -> Vec<Warning> {
    let found = found.iter().map(|state| &state.etcd_cluster).collect();
    let mut warnings = Vec::new();
    for missing in scope.missing_scopes(&found) {
        let (subject, tag) = match &missing.etcd_cluster {
            Some(_) => (
                "volumes for etcd cluster",
                format!("{}<name>", tags::ETCD_PREFIX),
            ),
            None => ("etcd volumes for cluster", tags::CLUSTER.to_owned()),
        };
        let message = text!["there are no {subject} {missing}. Use the name from the `{tag}` tag"];
        let message = message.and(existing.suggest_names(&missing));
        warnings.push(missing.warning(WarningType::NotFound, message));
    }
    warnings
}

pub(super) fn nothing_to_back_up(left_out: &[LeftOutCluster]) -> Warning {
    if !left_out.is_empty() {
        return Warning::new(WarningType::NotFound, "every cluster is left out");
    }
    let message = format!(
        "no volume has both a `{}` tag and a `{}<name>` tag: there is nothing to back up",
        tags::CLUSTER,
        tags::ETCD_PREFIX
    );
    Warning::new(WarningType::NotFound, message)
}

pub(super) fn paused_by_untrusted_snapshots(etcd_cluster: &EtcdClusterId) -> Warning {
    let message = format!(
        "{etcd_cluster}: nothing is pruned, because ignored snapshots may still be real backups \
         of this etcd cluster. Revert the changes listed in the warnings. If a migration was \
         interrupted, run it again. Delete a snapshot only if you are sure that it is not one of \
         your backups"
    );
    etcd_cluster.warning(WarningType::PruningPaused, message)
}

/// Warns that the member's volume was replaced. If its data is lost, the warning says what to do.
pub(super) fn replaced_volume(
    state: &EtcdClusterState<'_>,
    member: &MemberState<'_>,
) -> Option<Warning> {
    let ReplacedVolume {
        volume: before,
        point,
    } = member.replaced.as_ref()?;
    let current = &member.volume?.id;
    let member_ref = MemberRef {
        etcd_cluster: state.etcd_cluster.clone(),
        member: member.member.clone()?,
    };
    let lost = state.lost.as_ref();
    let lost = lost.filter(|lost| lost.members.contains(&member_ref.member));
    // If an undo leaves behind more than a day of writes, `verify` raises the alarm.
    if lost.is_none() && state.members.iter().all(|member| is_undone(state, member)) {
        return None;
    }
    let origin = match &member.volume?.snapshot {
        _ if has_returned(state, member) => "The member has used that volume before".to_owned(),
        Some(source) => format!("It was created from {source}"),
        None if member.volume?.cloned_from.is_some() => "It is a clone".to_owned(),
        None => "kops creates a blank volume when it finds none".to_owned(),
    };
    let mut message = Text::from(format!(
        "{member_ref}: volume {before} was replaced by {current}. {origin}, so check that the new \
         one has etcd's data. Recovery point {point} is kept for 30 days"
    ));
    if let Some(lost) = lost {
        if lost.may_have_joined() {
            message.push(text![
                ". If you have just replaced this member, do not replace it again. To see whether \
                 it has joined, wait until the new recovery point is complete, and ",
                verify_newest(&state.etcd_cluster)
            ]);
        } else if state.health.finding_kind() == Some(FindingKind::UnreadVolumes) {
            message.push(text![
                ". To see whether it does, wait until the new recovery point is complete, and ",
                verify_newest(&state.etcd_cluster)
            ]);
        } else {
            message.push(text![". ", CHECK_STATUS_HINT]);
        }
    }
    Some(member_ref.warning(WarningType::VolumeReplaced, message))
}

/// Returns whether the member is back on a volume that it had before its last one.
fn has_returned(state: &EtcdClusterState<'_>, member: &MemberState<'_>) -> bool {
    let (Some(last), Some(current)) = (&member.replaced, member.volume) else {
        return false;
    };
    let earlier = state.points.iter().filter(|point| point.slot < last.point);
    let mut backups = earlier.flat_map(|point| &point.snapshots);
    backups.any(|backup| backup.volume.id == current.id)
}

/// Returns whether the member has returned from a restored volume, as all do in an undo.
fn is_undone(state: &EtcdClusterState<'_>, member: &MemberState<'_>) -> bool {
    let Some(last) = &member.replaced else {
        return false;
    };
    let mut backups = state.points.iter().flat_map(|point| &point.snapshots);
    let was_restored = backups.any(|it| it.volume.id == last.volume && it.volume.source.is_some());
    was_restored && has_returned(state, member)
}

/// Returns a warning for each member whose Raft log has stopped advancing.
pub(super) fn stalled_members(state: &EtcdClusterState<'_>) -> Vec<Warning> {
    let mut warnings = Vec::new();
    for problem in state.health.faults() {
        if let Some(symptom @ MemberSymptom::Stalled { .. }) = problem.symptom {
            let member_ref = MemberRef {
                etcd_cluster: state.etcd_cluster.clone(),
                member: problem.member.clone(),
            };
            let message = format!("{member_ref}: {symptom}. The dashboard says what to do");
            warnings.push(member_ref.warning(WarningType::MemberStalled, message));
        }
    }
    warnings
}

pub(super) fn paused_by_fewer_members(etcd_cluster: &EtcdClusterId) -> Warning {
    let message = text![
        "{etcd_cluster} has fewer volumes than before, so nothing is pruned for 7 days. To resume \
         pruning now, ",
        accept_members(&etcd_cluster.cluster)
    ];
    etcd_cluster.warning(WarningType::PruningPaused, message)
}

/// Warns that a snapshot was not pinned as requested, because another run created it.
pub(super) fn not_pinned(member_ref: &MemberRef, snapshot: &SnapshotId) -> Warning {
    let message = format!(
        "snapshot {snapshot} already existed for this slot and is not pinned. To pin it, add the \
         `{}` tag",
        tags::KEEP
    );
    member_ref.warning(WarningType::SnapshotNotPinned, message)
}

/// Returns warnings about custom tags that exceed the snapshot's tag limit.
pub(super) fn omitted_custom_tags(prepared: &PreparedSnapshot) -> Vec<Warning> {
    let member_ref = &prepared.snapshot.member_ref;
    let mut warnings = Vec::new();
    for (custom_tags, consequence) in [
        (&prepared.uncopied_tags, "not copied to the snapshot"),
        (&prepared.dropped_tags, "not copied back by a restore"),
    ] {
        if !custom_tags.is_empty() {
            let custom_tags = printable::list(custom_tags);
            let message = format!(
                "{member_ref}: there are too many tags. These custom tags are {consequence}: {custom_tags}"
            );
            warnings.push(member_ref.warning(WarningType::LabelsLeftOut, message));
        }
    }
    warnings
}
