//! Plans the undo of a restore: it retires the restored volumes, and gives the old ones back every
//! tag that they had.

use std::collections::BTreeSet;
use std::slice;

use etcd_backup_contract::advice::Text;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::warning::WarningType;
use etcd_backup_contract::{printable, text};

use super::blockers::undo_blockers;
use super::member::{is_lost, plan_member};
use super::old_volumes::{
    infer_old_volumes, old_volumes_required_refusal, unlisted_old_volume_warnings,
};
use super::risks::undo_warnings;
use super::steps::describe_empty_etcd;
use super::undo_plan::find_old_volumes;
use super::undo_plan::{MemberUndoPlan, UndoPlan};
use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId, MemberRef, VolumeId};
use crate::model::ec2::volume::Volume;
use crate::model::kops::discovery::volume_etcd_cluster;
use crate::model::kops::spec::spec_step_after_undo;
use crate::model::members::{HealthSignals, MembershipHealth};
use crate::model::restores::joint::{other_undo_events, undo_events_around};
use crate::restore::advice::steps::nodes::AffectedNodes;
use crate::restore::observed::RestoreObservation;
use crate::restore::request::validated::UndoRequest;

/// Plans an undo, or returns all refusals that block it.
pub fn plan_undo(
    observed: &RestoreObservation,
    request: &UndoRequest,
) -> Result<UndoPlan, Vec<Refusal>> {
    let etcd_cluster = &request.etcd_cluster;
    let volumes = &observed.volumes;
    let requested_old = match &request.old_volumes {
        Some(requested) => requested.clone(),
        None => infer_old_volumes(observed, request)
            .ok_or_else(|| vec![old_volumes_required_refusal(volumes, request)])?,
    };

    let PartitionedMembers {
        to_undo: members,
        nothing_to_undo,
        mut refusals,
    } = partition_members(volumes, request, &requested_old);
    let mut nodes = AffectedNodes::all(observed, &[]);
    refusals.extend(undo_blockers(
        volumes,
        request,
        &requested_old,
        &members,
        &nodes,
    ));

    let mut warnings = observed.warnings.clone();
    warnings.extend(unlisted_old_volume_warnings(
        volumes,
        request,
        &requested_old,
    ));
    for message in nothing_to_undo {
        if members.is_empty() {
            refusals.push(Refusal::new(RefusalKind::NothingToUndo, message));
        } else {
            // Other members still need undoing, so only warn. This lets a resent undo continue with
            // the remaining members.
            warnings.push(etcd_cluster.warning(WarningType::NotFound, message));
        }
    }
    if !refusals.is_empty() {
        return Err(refusals);
    }

    warnings.extend(undo_warnings(etcd_cluster, &members, observed));
    let health = assess(observed, etcd_cluster);
    if let Some(groups) = &observed.groups {
        let zones = members.iter().filter_map(|it| it.zones().next()).collect();
        nodes.add_groups(groups, &etcd_cluster.cluster, &zones);
    }
    let switched = members.iter().filter_map(|member| {
        let old = find_old_volumes(slice::from_ref(member), volumes).next()?;
        Some((member.new_volume(volumes)?, old))
    });
    Ok(UndoPlan {
        revert_members: spec_step_after_undo(etcd_cluster, switched),
        layout: health.layout,
        etcdctl: health.etcdctl,
        lost_others: lost_others(observed, etcd_cluster),
        etcd_cluster: etcd_cluster.clone(),
        nodes,
        may_start_empty: describe_empty_etcd(observed, &members),
        other_parts: other_parts(observed, etcd_cluster, &members),
        members,
        requested: request.volumes.clone(),
        requested_old,
        warnings,
    })
}

fn assess<'a>(observed: &'a RestoreObservation, id: &EtcdClusterId) -> MembershipHealth<'a> {
    let signals = HealthSignals::from_volumes(&observed.volumes);
    MembershipHealth::assess(id, signals, observed.snapshots.points(id))
}

fn lost_others(observed: &RestoreObservation, own: &EtcdClusterId) -> Vec<EtcdCluster> {
    let mut others: BTreeSet<_> = observed
        .volumes
        .iter()
        .filter_map(volume_etcd_cluster)
        .collect();
    others.extend(
        observed
            .snapshots
            .classified()
            .etcd_clusters()
            .into_iter()
            .cloned(),
    );
    others.retain(|other| {
        other.cluster == own.cluster && other != own && assess(observed, other).needs_recovery()
    });
    others.into_iter().map(|other| other.name).collect()
}

/// Returns the events that undo the same restore in the other etcd clusters, and any other restore
/// of theirs that may belong to it. The request has no restore ID, so it comes from the tags of an old
/// volume, or of a new one that is still waiting.
fn other_parts(
    observed: &RestoreObservation,
    own: &EtcdClusterId,
    members: &[MemberUndoPlan],
) -> Vec<Event> {
    let (volumes, snapshots) = (&observed.volumes, observed.snapshots.classified());
    let retired_by =
        find_old_volumes(members, volumes).find_map(|old| old.role().as_replaced()?.restore);
    let new = members.iter().filter_map(|it| it.new_volume(volumes));
    let created_by = new
        .clone()
        .find_map(|volume| Some(volume.target_member()?.1.restore));
    let mut events = match retired_by.or(created_by) {
        Some(restore) => other_undo_events(own, restore, volumes, &snapshots.trusted),
        None => Vec::new(),
    };
    if let Some(created) = new.map(|volume| volume.created).min() {
        let (backups, recoveries) = (&snapshots.trusted, &snapshots.recoveries);
        for undo in undo_events_around(own, created, volumes, backups, recoveries) {
            if events.iter().all(|it| it.etcd_cluster != undo.etcd_cluster) {
                events.push(undo);
            }
        }
    }
    events
}

/// The members in an undo request, partitioned by whether they can and need to be undone.
#[derive(Default)]
struct PartitionedMembers {
    to_undo: Vec<MemberUndoPlan>,
    /// An explanation for each member that needs no change.
    nothing_to_undo: Vec<Text>,
    refusals: Vec<Refusal>,
}

/// The two ways to report a restored volume that is gone without a trace.
struct MissingRestoredVolume {
    /// The refusal to use if no other volume in the request is known to come from a restore.
    refusal: Refusal,
    /// The nothing-to-undo message to use if another volume is known to come from a restore.
    message: Text,
}

fn partition_members(
    volumes: &[Volume],
    request: &UndoRequest,
    requested_old: &BTreeSet<VolumeId>,
) -> PartitionedMembers {
    let mut partitioned = PartitionedMembers::default();
    let mut lost = Vec::new();
    for (member, new) in &request.volumes {
        let member_ref = request.member_ref(member);
        match plan_member(volumes, &member_ref, new, requested_old) {
            Ok(undo) if undo.is_noop() => {
                let message = already_retired_message(volumes, &member_ref, new);
                partitioned.nothing_to_undo.push(message);
            }
            Ok(undo) => {
                partitioned.to_undo.push(undo.restored);
                partitioned.to_undo.extend(undo.joining_empty);
            }
            Err(refusal) if is_lost(volumes, &member_ref, new) => {
                lost.push(MissingRestoredVolume {
                    refusal,
                    message: text![
                        "EC2 no longer has ",
                        member_ref.volume_subject(new, &[]),
                        ", and there is no old volume to switch back to"
                    ],
                });
            }
            Err(refusal) => partitioned.refusals.push(refusal),
        }
    }

    // A deleted restored volume does not block the undo if the request's other volumes are known to
    // come from a restore.
    let is_known_restore =
        !partitioned.to_undo.is_empty() || !partitioned.nothing_to_undo.is_empty();
    for volume in lost {
        if is_known_restore {
            partitioned.nothing_to_undo.push(volume.message);
        } else {
            partitioned.refusals.push(volume.refusal);
        }
    }
    partitioned
}

/// Explains why a restored volume is retired already: an undo withdrew it, or a later restore
/// replaced it.
fn already_retired_message(volumes: &[Volume], member_ref: &MemberRef, new: &VolumeId) -> Text {
    let volume = volumes.iter().find(|volume| volume.id == *new);
    let subject = member_ref.volume_subject(new, &[]);
    let Some(later) = volume.and_then(Volume::replacement) else {
        return text!["an earlier undo has already retired ", subject];
    };
    text![
        "a later restore has replaced ",
        subject,
        " with ",
        Text::subject(printable::value(later).to_string()),
        ": undo that restore first"
    ]
}
