//! Selects snapshots by ID: either a single one, or one per member.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{field_error, join};
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, text};
use jiff::SignedDuration;

use super::foreign::check_provenance;
use super::identify::{NamedSnapshot, find_snapshot, named_snapshots, parse_identity};
use super::latest::earlier_damage_warning;
use super::missing::missing_fields_refusal;
use super::point::find_revision_rollback;
use super::selected::RestoreSelection;
use super::source_volume::SourceVolume;
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::tags::Tags;
use crate::model::inventory::ignored_backup::IgnoredBackup;
use crate::model::kops::discovery::live_member_volumes;
use crate::model::raft::startup::{PositionUnknown, StartupAssessment};
use crate::model::raft::{RaftPosition, quorum};
use crate::model::settings::RestoreSettings;
use crate::model::snapshot::ManagedSnapshot;
use crate::model::volume_plan::point::RecoveryPoints;
use crate::model::volume_plan::source::{RestoreSource, RestoreSources};
use crate::restore::observed::RestoreObservation;
use crate::restore::request::validated::{RestoreRequest, SourceSelector};

/// Returns the etcd cluster of the snapshots that the request names. Fails if they have several.
pub(super) fn named_etcd_cluster(
    request: &RestoreRequest,
    observed: &RestoreObservation,
    settings: &RestoreSettings,
) -> Result<EtcdClusterId, Refusal> {
    let named = named_snapshots(request, observed)?;
    let Some(etcd_cluster) = named.iter().find_map(NamedSnapshot::etcd_cluster) else {
        return Err(missing_fields_refusal(&named, request, observed, settings));
    };
    settings
        .clusters
        .resolve(etcd_cluster.cluster.as_str())
        .map_err(Refusal::invalid)?;
    for other in &named {
        if let Some(actual) = other.etcd_cluster()
            && actual != etcd_cluster
        {
            let reason = format!(
                "{} belongs to {actual}, not {etcd_cluster}",
                other.snapshot.id
            );
            return Err(Refusal::invalid(field_error(
                field!(restore.snapshots),
                reason,
            )));
        }
    }
    Ok(etcd_cluster)
}

/// Selects the snapshots that the request names. Several snapshots have no slot and no skew,
/// because EC2 does not record when the original of a copy was taken.
pub(super) fn select_by_id<'a>(
    request: &RestoreRequest,
    observed: &'a RestoreObservation,
    settings: &RestoreSettings,
) -> Result<RestoreSelection<'a>, Refusal> {
    let etcd_cluster = named_etcd_cluster(request, observed, settings)?;
    let named = named_snapshots(request, observed)?;
    let Some(members) = named.iter().map(NamedSnapshot::to_source).collect() else {
        return Err(missing_fields_refusal(&named, request, observed, settings));
    };
    let points = RecoveryPoints::new(&etcd_cluster, &observed.snapshots);
    let mut selection = select_within_points(members, &points, observed, request);
    if let SourceSelector::Snapshot(..) = &request.selector {
        selection.slot = selection
            .sources
            .members
            .first()
            .and_then(RestoreSource::tagged_slot);
        selection.skew = Some(SignedDuration::ZERO);
    }

    let sources = &mut selection.sources;
    let quorum = quorum(sources.expected.len());
    if sources.members.len() >= quorum {
        let positions = sources
            .members
            .iter()
            .map(|source| (source.member(), position(source)));
        selection.start_order = Some(StartupAssessment::assess(sources.expected.len(), positions));
    } else if request.empty_others {
        let reason = text![
            "`empty` needs at least a quorum in ",
            field!(restore.snapshots),
            format!(", {quorum} of {}", join(&sources.expected)),
        ];
        return Err(Refusal::invalid(field_error(
            field!(restore.others),
            reason,
        )));
    }
    if request.empty_others {
        let restored: BTreeSet<Member> = sources.restored_members().cloned().collect();
        sources.joining_empty = &sources.expected - &restored;
    }
    check_provenance(&mut selection, request, settings);
    Ok(selection)
}

/// Adds what the snapshots' recovery points show: the other members, and the points' warnings.
fn select_within_points<'a>(
    members: Vec<RestoreSource<'a>>,
    points: &RecoveryPoints<'a>,
    observed: &RestoreObservation,
    request: &RestoreRequest,
) -> RestoreSelection<'a> {
    let mut expected = BTreeSet::new();
    let mut trusted: Vec<&ManagedSnapshot> = Vec::new();
    let mut warnings = BTreeSet::new();
    for source in &members {
        let id = &source.snapshot.id;
        expected.extend(source.membership.members.iter().cloned());
        warnings.extend(unused_volume_warning(
            source,
            &points.etcd_cluster,
            observed,
        ));
        if let Some(point) = points.containing(id) {
            expected.extend(point.expected_members().into_iter().cloned());
            trusted.extend(point.all_snapshots().find(|snapshot| snapshot.id == *id));
            warnings.extend(earlier_damage_warning(point, points, request));
        } else if source.membership.members.len() == 1 {
            expected.extend(unlisted_peers(source, points, observed));
        }
    }
    let newest = trusted.iter().map(|snapshot| snapshot.slot).max();
    let sources = RestoreSources::new(points.etcd_cluster.clone(), expected, members);
    RestoreSelection {
        rollback: newest
            .and_then(|slot| find_revision_rollback(&trusted, points.newest_first, slot)),
        warnings: warnings.into_iter().collect(),
        ..RestoreSelection::new(points.with_history(sources, &trusted))
    }
}

/// Warns if the snapshot's volume is known, but the event left no gap for it to fill.
fn unused_volume_warning(
    source: &RestoreSource<'_>,
    etcd_cluster: &EtcdClusterId,
    observed: &RestoreObservation,
) -> Option<Warning> {
    if source.recorded.is_some() {
        return None;
    }
    let volume = SourceVolume::find(source.snapshot, observed)?.recorded;
    let remedy = if volume.zone == source.zone {
        "To use them, name only the snapshot, without its member and zone"
    } else {
        "That volume is from another zone. Specify any settings that you need"
    };
    let message = format!(
        "the new volume does not take the settings and tags of {}. {remedy}",
        volume.id
    );
    Some(etcd_cluster.warning(WarningType::NewVolumeDiffers, message))
}

/// Returns the members of a copied or foreign snapshot's etcd cluster, if its volumes each
/// [listed only themselves](crate::model::point::self_listed).
fn unlisted_peers(
    source: &RestoreSource<'_>,
    points: &RecoveryPoints<'_>,
    observed: &RestoreObservation,
) -> Vec<Member> {
    if let Some(volume) = SourceVolume::find(source.snapshot, observed)
        && let Some(point) = volume.backup.and_then(|id| points.containing(&id))
        && (point.is_self_listed || only_listed_member(&volume.tags).is_some())
    {
        return point.expected_members().into_iter().cloned().collect();
    }
    let backups = IgnoredBackup::find(observed.snapshots.classified(), &points.etcd_cluster);
    let backed_up_together = backups
        .iter()
        .map(|backup| &backup.0)
        .filter(|backup| {
            backup
                .iter()
                .any(|entry| *entry.snapshot == source.snapshot.id)
        })
        .flatten()
        .filter_map(|entry| find_snapshot(entry.snapshot, &observed.snapshots).ok())
        .map(|snapshot| &snapshot.tags);
    let existed_together = live_member_volumes(&observed.volumes, &points.etcd_cluster)
        .filter(|(volume, _)| {
            !source.snapshot.is_copy() && volume.created <= source.snapshot.started
        })
        .map(|(volume, _)| &volume.tags);
    backed_up_together
        .chain(existed_together)
        .filter_map(only_listed_member)
        .collect()
}

fn only_listed_member(tags: &Tags) -> Option<Member> {
    let membership = parse_identity(tags)?.membership?;
    (membership.members.len() == 1).then_some(membership.member)
}

/// Returns the Raft position from the snapshot's verdict tag. This also works for a copied
/// snapshot, if all of the original's tags were copied.
fn position(source: &RestoreSource<'_>) -> Result<RaftPosition, PositionUnknown> {
    source
        .verification()
        .and_then(|verification| verification.position)
        .ok_or_else(|| PositionUnknown::Unverified(source.snapshot.id.clone()))
}
