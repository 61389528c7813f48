//! Checks that membership is consistent after a restore.
//!
//! Raft is unsafe if a member that kept running communicates with one that was rolled back. Members
//! may also have been added, removed or renamed since the snapshots were taken. After a restore,
//! all live volumes must list exactly the members of the restored etcd.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Text, field_value, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::warning::Warning;
use etcd_backup_contract::{field, links, printable, text};

use super::source::RestoreSources;
use crate::model::ec2::ids::Member;
use crate::model::ec2::tags::Tags;
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::{
    claimed_members, contains_member, listed_members, live_member_volumes,
};
use crate::model::restore_tags::id::RestoreId;
use crate::model::restore_tags::retirement::decode_saved_tags;
use crate::model::restores::in_progress::restores_in_progress;

/// Returns a volume's original tags, or `None` if this restore did not retire it.
pub(super) fn tags_before_retirement(volume: &Volume, id: &RestoreId) -> Option<Tags> {
    volume.role().replaced_by_restore(id.as_str())?;
    decode_saved_tags(&volume.tags)
}

/// Returns the members that are not part of the restored etcd but have a volume, whether it is
/// live, retired by this restore, or being created by another restore.
pub(crate) fn unknown_members(
    volumes: &[Volume],
    id: &RestoreId,
    sources: &RestoreSources<'_>,
) -> BTreeSet<Member> {
    let etcd_cluster = &sources.etcd_cluster;
    let mut with_volume = BTreeSet::new();
    for (_, name) in live_member_volumes(volumes, etcd_cluster) {
        with_volume.extend(Member::parse(name).ok());
    }
    for tags in volumes
        .iter()
        .filter_map(|volume| tags_before_retirement(volume, id))
    {
        if let Some(name) = claimed_members(&tags, etcd_cluster).next() {
            with_volume.extend(Member::parse(name).ok());
        }
    }
    for restore in restores_in_progress(volumes) {
        if restore.etcd_cluster == *etcd_cluster {
            with_volume.extend(restore.waiting.into_keys());
        }
    }
    &with_volume - &sources.expected
}

/// Returns a warning about leftover volumes of members that are not part of the restored etcd.
pub(crate) fn omitted_members_warning(
    volumes: &[Volume],
    sources: &RestoreSources<'_>,
) -> Option<Warning> {
    let mut member_list = sources.member_list(volumes);
    member_list
        .leftover
        .retain(|(member, _)| !sources.expected.contains(member));
    let consequence =
        "The restore skips them and retires their volumes so that no node attaches one";
    member_list.leftover_warning(&sources.etcd_cluster, consequence)
}

/// Returns whether the member list in the volume's etcd tag differs from that of the restored etcd.
fn has_different_members(volume: &Volume, sources: &RestoreSources<'_>) -> bool {
    listed_members(&volume.tags, &sources.etcd_cluster)
        .is_some_and(|listed| sources.corrections.self_listed.complete(listed) != sources.expected)
}

/// Refuses a restore that has a [`rollback_risk`].
pub(crate) fn rollback_refusal(
    volumes: &[Volume],
    sources: &RestoreSources<'_>,
) -> Option<Refusal> {
    let message = text![
        rollback_risk(volumes, sources)?,
        ". To restore anyway, set ",
        field!(restore.allow_rollback)
    ];
    Some(Refusal::new(RefusalKind::MemberRollback, message))
}

/// Explains why the restore is unsafe, if it rolls back only some members or brings back an earlier
/// membership.
pub(crate) fn rollback_risk(volumes: &[Volume], sources: &RestoreSources<'_>) -> Option<Text> {
    if sources.covers_all_members() {
        membership_change_risk(volumes, sources)
    } else {
        Some(partial_rollback_risk(sources))
    }
}

fn partial_rollback_risk(sources: &RestoreSources<'_>) -> Text {
    let restored: BTreeSet<&Member> = sources.restored_members().collect();
    text![
        format!(
            "{} has members {}, but only {} would be rolled back. A member that loses \
             acknowledged writes can break the etcd cluster. If the others are running, do not \
             restore: ",
            sources.etcd_cluster,
            join(&sources.expected),
            join(restored)
        ),
        links::ONE_MEMBER_LOST,
        ". If the restored members form a quorum, ",
        field_value(field!(restore.others), "empty"),
        " replaces the other members with blank ones",
    ]
}

/// Describes the risk if the members listed by the live volumes differ from those in the snapshots.
fn membership_change_risk(volumes: &[Volume], sources: &RestoreSources<'_>) -> Option<Text> {
    let etcd_cluster = &sources.etcd_cluster;
    let member_list = sources.member_list(volumes);
    let current = &member_list.members;
    if *current == sources.expected {
        return None;
    }
    let (example, _) = live_member_volumes(volumes, etcd_cluster).find(|(volume, _)| {
        !member_list.is_leftover(&volume.id) && has_different_members(volume, sources)
    })?;
    Some(Text::from(format!(
        "{etcd_cluster} had members {} at this recovery point, but the tags on its live volumes \
         (for example {}) list {}. The restore would bring back the former members and retire the \
         volumes of all others",
        join(&sources.expected),
        example.id,
        join(current)
    )))
}

/// Returns a refusal for each volume that would stay live with an invalid member name, or with a
/// member list that differs from the restored one. No `allow_…` field overrides these.
pub(crate) fn live_volume_refusals(
    volumes: &[Volume],
    sources: &RestoreSources<'_>,
) -> Vec<Refusal> {
    let RestoreSources {
        etcd_cluster,
        expected,
        ..
    } = sources;
    let mut refusals = Vec::new();
    for (volume, name) in live_member_volumes(volumes, etcd_cluster) {
        if Member::parse(name).is_err() {
            let message = format!(
                "a control-plane node would use {} for {etcd_cluster}, but its etcd tag has no \
                 valid member name: `{}`. Fix or remove that tag",
                volume.id,
                printable::value(name)
            );
            refusals.push(Refusal::new(RefusalKind::MemberClaimed, message));
            continue;
        }
        // A whole-cluster restore also retires the volumes of members that are not part of the
        // restored etcd.
        let is_retired = sources.covers_all_members()
            || sources
                .restored_members()
                .any(|member| member.as_str() == name);
        let disagrees = has_different_members(volume, sources) || !contains_member(expected, name);
        if !is_retired && disagrees {
            let message = format!(
                "{} of member {name} would stay live, but its member list differs from that of \
                 the restored volumes: {}. Restore the whole etcd cluster, or choose a recovery \
                 point with the current members",
                volume.id,
                join(expected)
            );
            refusals.push(Refusal::new(RefusalKind::MemberRollback, message));
        }
    }
    refusals
}
