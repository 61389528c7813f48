//! Selects snapshots by ID: either a single one, or one per member.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{field_error, join};
use etcd_backup_contract::error::Refusal;
use etcd_backup_contract::{field, text};
use jiff::SignedDuration;

use super::foreign::check_provenance;
use super::identify::{IdentifiedSnapshot, RequestedZone, find_snapshot, identify};
use super::selected::RestoreSelection;
use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags;
use crate::model::raft::startup::{PositionUnknown, StartupAssessment};
use crate::model::raft::{RaftPosition, quorum};
use crate::model::settings::RestoreSettings;
use crate::model::snapshot::Snapshot;
use crate::model::volume_plan::source::{RestoreSource, RestoreSources};
use crate::restore::request::validated::{ExplicitSnapshots, RestoreRequest, SnapshotIdentity};

/// Selects a single snapshot.
pub(super) fn select_snapshot<'a>(
    request: &RestoreRequest,
    snapshot: &'a Snapshot,
    identity: &SnapshotIdentity,
    settings: &RestoreSettings,
) -> Result<RestoreSelection<'a>, Refusal> {
    let zone = RequestedZone::Single(request.zone.as_ref());
    let IdentifiedSnapshot {
        etcd_cluster,
        source,
    } = identify(snapshot, identity, zone, &settings.clusters)?;
    let expected = source.membership.members.clone();
    let mut selection =
        RestoreSelection::new(RestoreSources::new(etcd_cluster, expected, vec![source]));
    selection.slot = snapshot
        .tags
        .get(tags::RECOVERY_POINT)
        .and_then(|slot| Slot::parse(slot));
    selection.skew = Some(SignedDuration::ZERO);
    check_provenance(&mut selection, request, settings);
    Ok(selection)
}

/// Selects the snapshots of several members. They have no slot and no skew, because EC2 does not
/// record when the original of a copy was taken.
pub(super) fn select_explicit<'a>(
    request: &RestoreRequest,
    set: &ExplicitSnapshots,
    snapshots: &'a [Snapshot],
    settings: &RestoreSettings,
) -> Result<RestoreSelection<'a>, Refusal> {
    let etcd_cluster = explicit_etcd_cluster(set, snapshots, &settings.clusters)?;
    let members = identify_members(set, &etcd_cluster, snapshots, settings)?;
    let expected: BTreeSet<Member> = members
        .iter()
        .flat_map(|source| source.membership.members.clone())
        .collect();
    let mut sources = RestoreSources::new(etcd_cluster, expected, members);

    let quorum = quorum(sources.expected.len());
    let has_quorum = sources.members.len() >= quorum;
    if request.empty_others {
        if !has_quorum {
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
        let requested: BTreeSet<Member> = set.snapshots.keys().cloned().collect();
        sources.joining_empty = &sources.expected - &requested;
    }

    let mut selection = RestoreSelection::new(sources);
    if has_quorum {
        let RestoreSources {
            expected, members, ..
        } = &selection.sources;
        let positions = members
            .iter()
            .map(|source| (source.member(), position(source)));
        selection.start_order = Some(StartupAssessment::assess(expected.len(), positions));
    }
    check_provenance(&mut selection, request, settings);
    Ok(selection)
}

/// Returns the etcd cluster of the listed snapshots, from the event or the first snapshot's tags.
pub(super) fn explicit_etcd_cluster(
    set: &ExplicitSnapshots,
    snapshots: &[Snapshot],
    clusters: &ClusterSet,
) -> Result<EtcdClusterId, Refusal> {
    if let (Some(cluster), Some(name)) = (&set.identity.cluster, &set.identity.etcd_cluster) {
        return Ok(EtcdClusterId {
            cluster: cluster.clone(),
            name: name.clone(),
        });
    }
    let Some((member, id)) = set.snapshots.first_key_value() else {
        return Err(Refusal::invalid(field_error(
            field!(restore.snapshots),
            "is empty",
        )));
    };
    let snapshot = find_snapshot(id, snapshots)?;
    let zone = RequestedZone::PerMember(set.zones.get(member));
    Ok(identify(snapshot, &set.identity, zone, clusters)?.etcd_cluster)
}

/// Returns the source for each listed member. Fails if a snapshot belongs to a different member.
fn identify_members<'a>(
    set: &ExplicitSnapshots,
    etcd_cluster: &EtcdClusterId,
    snapshots: &'a [Snapshot],
    settings: &RestoreSettings,
) -> Result<Vec<RestoreSource<'a>>, Refusal> {
    let mut sources = Vec::new();
    for (member, id) in &set.snapshots {
        let snapshot = find_snapshot(id, snapshots)?;
        let zone = RequestedZone::PerMember(set.zones.get(member));
        let identified = identify(snapshot, &set.identity, zone, &settings.clusters)?;
        if identified.etcd_cluster != *etcd_cluster {
            let reason = format!(
                "{id} belongs to {}, not {etcd_cluster}",
                identified.etcd_cluster
            );
            return Err(Refusal::invalid(field_error(
                field!(restore.snapshots),
                reason,
            )));
        }
        let source = identified.source;
        if source.member() != member {
            let reason = format!("{id} belongs to member {}, not {member}", source.member());
            return Err(Refusal::invalid(field_error(
                field!(restore.snapshots),
                reason,
            )));
        }
        sources.push(source);
    }
    Ok(sources)
}

/// Returns the Raft position from the snapshot's verdict tag. This also works for a copied
/// snapshot, if all of the original's tags were copied.
fn position(source: &RestoreSource<'_>) -> Result<RaftPosition, PositionUnknown> {
    source
        .verification()
        .and_then(|verification| verification.position)
        .ok_or_else(|| PositionUnknown::Unverified(source.snapshot.id.clone()))
}
