//! Validates the fields that select what to restore: a recovery point, one snapshot, or several.

use std::collections::{BTreeMap, BTreeSet};

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::{field, text};
use jiff::Timestamp;

use super::fields::first_present;
use super::validated::{ExplicitSnapshots, RestorePointSelector, SnapshotIdentity, SourceSelector};
use super::values::{parse_members, parse_snapshots};
use crate::model::ec2::fields::{
    PointSelector as NamedPoint, parse_etcd_cluster_or_default, parse_recovery_point, parse_zone,
    with_field_name,
};
use crate::model::ec2::ids::{EtcdCluster, Member, SnapshotId, Zone};
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::tags::Membership;
use crate::model::point::time_limit::parse_time_limit;

/// Parses the event's snapshot selection. When combined with `snapshot` or `recovery_point`, the
/// `snapshots` field is part of the confirmed plan and selects nothing.
pub(super) fn parse_selector(
    event: &Event,
    clusters: &ClusterSet,
    now: Timestamp,
) -> Result<SourceSelector, Text> {
    if let Some(listed) = &event.snapshots
        && event.snapshot.is_none()
        && event.recovery_point.is_none()
    {
        return parse_explicit_snapshots(event, listed, clusters).map(SourceSelector::Set);
    }
    match &event.snapshot {
        Some(id) => parse_single_snapshot(event, id, clusters),
        None => parse_point_selector(event, clusters, now),
    }
}

/// Parses a selection of all or some members of a recovery point.
fn parse_point_selector(
    event: &Event,
    clusters: &ClusterSet,
    now: Timestamp,
) -> Result<SourceSelector, Text> {
    if event.member.is_some() {
        return Err(field_error(
            field!(restore.member),
            text![
                "needs ",
                field!(restore.snapshot),
                ". To restore only some members of a recovery point, list them in ",
                field!(restore.members),
            ],
        ));
    }
    let etcd_cluster = parse_etcd_cluster_or_default(
        event.cluster.as_deref(),
        event.etcd_cluster.as_deref(),
        clusters,
    )?;
    let verified = event.verified.unwrap_or(false);
    let named = parse_recovery_point(event.recovery_point.as_deref())?;
    let at = parse_time_limit(event.at.as_deref(), named, now)?;
    let point = match named {
        NamedPoint::Latest => RestorePointSelector::Latest { verified, at },
        NamedPoint::Slot(_) if verified => {
            return Err(field_error(
                field!(restore.verified),
                "is accepted only with the recovery point `latest`",
            ));
        }
        NamedPoint::Slot(slot) => RestorePointSelector::Slot(slot),
    };
    Ok(SourceSelector::Point {
        etcd_cluster,
        point,
        members: parse_point_members(event)?,
    })
}

/// Parses the members to restore. `None` means all members of the point.
fn parse_point_members(event: &Event) -> Result<Option<BTreeSet<Member>>, Text> {
    if let Some(names) = &event.members {
        if names.is_empty() {
            return Err(field_error(
                field!(restore.members),
                "is empty; omit it to restore all members",
            ));
        }
        return parse_members(field!(restore.members), names).map(Some);
    }

    // In a later stage, take the members from `stages`, which lists those whose volumes have
    // already been created.
    let is_later_stage = event.stage.is_some_and(|stage| stage > 1);
    let staged = event.stages.as_deref().unwrap_or_default().concat();
    if is_later_stage && !staged.is_empty() {
        return parse_members(field!(restore.members), &staged).map(Some);
    }
    Ok(None)
}

/// Parses snapshots that are listed without a recovery point, because they are copies or come from
/// other tools.
fn parse_explicit_snapshots(
    event: &Event,
    listed: &BTreeMap<String, String>,
    clusters: &ClusterSet,
) -> Result<ExplicitSnapshots, Text> {
    let excluded = first_present(
        event,
        &[
            field!(restore.at),
            field!(restore.verified),
            field!(restore.members),
            field!(restore.zone),
            field!(restore.allow_partial),
        ],
    );
    if let Some(invalid_field) = excluded {
        return Err(field_error(
            invalid_field,
            text![
                "cannot be combined with ",
                field!(restore.snapshots),
                ", which lists each member's snapshot. Specify their zones in ",
                field!(restore.zones),
            ],
        ));
    }
    if listed.is_empty() {
        return Err(field_error(
            field!(restore.snapshots),
            "is empty; specify a snapshot for each member",
        ));
    }
    let set = ExplicitSnapshots {
        identity: parse_cluster_names(event, clusters)?,
        snapshots: parse_snapshots(listed)?,
    };
    let zones = parse_zones(event)?;
    if let Some(member) = zones
        .keys()
        .find(|member| !set.snapshots.contains_key(member))
    {
        return Err(field_error(
            field!(restore.zones),
            text![field!(restore.snapshots), " has no member `{member}`"],
        ));
    }
    Ok(set)
}

pub(super) fn parse_zones(event: &Event) -> Result<BTreeMap<Member, Zone>, Text> {
    if event.zone.is_some() && event.zones.is_some() {
        return Err(field_error(
            field!(restore.zones),
            text!["cannot be combined with ", field!(restore.zone)],
        ));
    }
    let mut zones = BTreeMap::new();
    for (member, zone) in event.zones.iter().flatten() {
        let member = with_field_name(field!(restore.zones), Member::parse(member))?;
        zones.insert(member, parse_zone(field!(restore.zones), zone)?);
    }
    Ok(zones)
}

/// Parses the selection of a single snapshot, which any tool may have taken.
fn parse_single_snapshot(
    event: &Event,
    id: &str,
    clusters: &ClusterSet,
) -> Result<SourceSelector, Text> {
    let multi_member_field = first_present(
        event,
        &[
            field!(restore.recovery_point),
            field!(restore.at),
            field!(restore.verified),
            field!(restore.members),
            field!(restore.others),
            field!(restore.allow_partial),
            field!(restore.allow_unattached),
            field!(restore.zones),
            field!(restore.stages),
            field!(restore.stage),
        ],
    );
    if let Some(invalid_field) = multi_member_field {
        return Err(field_error(
            invalid_field,
            text![
                "cannot be combined with ",
                field!(restore.snapshot),
                ", which restores one member"
            ],
        ));
    }
    let snapshot = with_field_name(field!(restore.snapshot), SnapshotId::parse(id))?;
    Ok(SourceSelector::Snapshot(
        snapshot,
        parse_identity(event, clusters)?,
    ))
}

/// Parses the identity that the event gives for a single snapshot. Every field is optional, because
/// the snapshot's tags may supply it.
fn parse_identity(event: &Event, clusters: &ClusterSet) -> Result<SnapshotIdentity, Text> {
    let mut identity = parse_cluster_names(event, clusters)?;
    if let Some(value) = &event.member {
        identity.membership = Some(with_field_name(
            field!(restore.member),
            Membership::parse(value),
        )?);
    }
    Ok(identity)
}

/// Parses the part of the identity that all of the event's snapshots share.
fn parse_cluster_names(event: &Event, clusters: &ClusterSet) -> Result<SnapshotIdentity, Text> {
    let mut identity = SnapshotIdentity::default();
    if let Some(name) = &event.cluster {
        identity.cluster = Some(clusters.resolve(name)?);
    }
    if let Some(name) = &event.etcd_cluster {
        identity.etcd_cluster = Some(with_field_name(
            field!(restore.etcd_cluster),
            EtcdCluster::parse(name),
        )?);
    }
    Ok(identity)
}
