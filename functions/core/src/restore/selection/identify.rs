//! Identifies the cluster and member of a snapshot that an event selects by ID.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::{field, links, printable, text};

use super::source_volume::{SourceVolume, source_volume_id};
use crate::model::ec2::ids::{
    Cluster, EtcdCluster, EtcdClusterId, MemberRef, SnapshotId, VolumeId, Zone,
};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::tags::{self, Membership, Tags};
use crate::model::snapshot::Snapshot;
use crate::model::snapshot::backup_tags::ResourceIdentity;
use crate::model::volume_plan::source::{RestoreSource, saved_volume_tags};
use crate::restore::observed::RestoreObservation;
use crate::restore::request::validated::{RestoreRequest, SnapshotIdentity, SourceSelector};

/// A snapshot that an event names, with everything that is known about it.
pub(crate) struct NamedSnapshot<'a> {
    pub snapshot: &'a Snapshot,
    pub identity: SnapshotIdentity,
    /// The zone for the new volume.
    pub zone: Option<Zone>,
    recorded: Option<RecordedVolume>,
    volume_tags: Tags,
    /// The `Name` of the snapshot's volume, if that belonged to a different member.
    pub(super) other_owner: Option<String>,
}

/// Describes each snapshot that the request selects by ID.
pub(super) fn named_snapshots<'a>(
    request: &RestoreRequest,
    observed: &'a RestoreObservation,
) -> Result<Vec<NamedSnapshot<'a>>, Refusal> {
    let mut named = Vec::new();
    match &request.selector {
        SourceSelector::Point { .. } => {}
        SourceSelector::Snapshot(id, identity) => {
            named.push(NamedSnapshot::describe(
                id,
                identity,
                request.zone.as_ref(),
                observed,
            )?);
        }
        SourceSelector::Set(set) => {
            for (member, id) in &set.snapshots {
                let snapshot = NamedSnapshot::describe(
                    id,
                    &set.identity,
                    request.zones.get(member),
                    observed,
                )?;
                if let Some(actual) = snapshot.identity.member()
                    && actual != member
                {
                    let reason = format!("{id} belongs to member {actual}, not {member}");
                    return Err(Refusal::invalid(field_error(
                        field!(restore.snapshots),
                        reason,
                    )));
                }
                named.push(snapshot);
            }
        }
    }
    Ok(named)
}

/// Returns the volumes that could supply what is still unknown about the request's snapshots.
#[must_use]
pub fn unidentified_volumes(
    request: &RestoreRequest,
    observed: &RestoreObservation,
) -> BTreeSet<VolumeId> {
    // The planner reports any refusal.
    let named = named_snapshots(request, observed).unwrap_or_default();
    let incomplete = named.iter().filter(|named| !named.is_complete());
    incomplete
        .filter_map(|named| source_volume_id(named.snapshot).cloned())
        .collect()
}

impl<'a> NamedSnapshot<'a> {
    /// Combines the snapshot's tags with the event's fields. If that leaves a gap, also uses the
    /// snapshot's volume. Otherwise the volume is ignored, because its settings would change the
    /// digests of released versions' plans.
    pub(crate) fn describe(
        id: &SnapshotId,
        given: &SnapshotIdentity,
        zone: Option<&Zone>,
        observed: &'a RestoreObservation,
    ) -> Result<Self, Refusal> {
        let snapshot = find_snapshot(id, &observed.snapshots)?;
        let Some(tagged) = parse_identity(&snapshot.tags) else {
            let reason = format!(
                "{id} has several `{}<name>` tags; remove all but one",
                tags::ETCD_PREFIX
            );
            return Err(Refusal::invalid(field_error(
                field!(restore.snapshot),
                reason,
            )));
        };
        let recorded = snapshot
            .tags
            .get(tags::VOLUME)
            .and_then(|value| RecordedVolume::parse(value));
        let mut named = Self {
            snapshot,
            identity: merge(&tagged, given)?,
            zone: zone
                .or(recorded.as_ref().map(|recorded| &recorded.zone))
                .cloned(),
            recorded,
            volume_tags: saved_volume_tags(snapshot),
            other_owner: None,
        };
        if !named.is_complete()
            && let Some(volume) = SourceVolume::find(snapshot, observed)
        {
            named.fill_gaps(volume);
        }
        Ok(named)
    }

    /// Takes the missing values from the volume, unless it belongs to a different member.
    fn fill_gaps(&mut self, volume: SourceVolume) {
        let found = parse_identity(&volume.tags).unwrap_or_default();
        // Any other snapshot's tags describe the snapshot, and do not belong on a volume.
        let has_copied_tags =
            parse_identity(&self.snapshot.tags).is_some_and(|tagged| tagged.membership.is_some());
        let known = &mut self.identity;
        if conflicts(known.cluster.as_ref(), found.cluster.as_ref())
            || conflicts(known.etcd_cluster.as_ref(), found.etcd_cluster.as_ref())
            || conflicts(known.member(), found.member())
        {
            self.other_owner = volume
                .tags
                .get(tags::NAME)
                .map(|name| printable::value(name).to_string());
            return;
        }
        known.cluster = known.cluster.take().or(found.cluster);
        known.etcd_cluster = known.etcd_cluster.take().or(found.etcd_cluster);
        known.membership = known.membership.take().or(found.membership);
        self.zone
            .get_or_insert_with(|| volume.recorded.zone.clone());
        self.recorded.get_or_insert(volume.recorded);
        if has_copied_tags {
            self.volume_tags.extend(volume.tags);
        } else {
            self.volume_tags = volume.tags;
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.member_ref().is_some() && self.zone.is_some()
    }

    pub(super) fn etcd_cluster(&self) -> Option<EtcdClusterId> {
        self.identity.etcd_cluster_id()
    }

    pub(super) fn member_ref(&self) -> Option<MemberRef> {
        Some(MemberRef {
            etcd_cluster: self.etcd_cluster()?,
            member: self.identity.member()?.clone(),
        })
    }

    /// Returns the source for a restore, or `None` if anything is still unknown.
    pub(super) fn to_source(&self) -> Option<RestoreSource<'a>> {
        self.etcd_cluster()?;
        let membership = self.identity.membership.clone()?;
        // If the snapshot's member tag can be parsed, the new volume's etcd tag gets exactly the
        // same text.
        let etcd_value = match ResourceIdentity::from_tags(&self.snapshot.tags)?.member {
            Some(value) if Membership::parse(value).is_ok() => value.to_owned(),
            _ => membership.to_string(),
        };
        Some(RestoreSource {
            membership,
            etcd_value,
            snapshot: self.snapshot,
            recorded: self.recorded.clone(),
            volume_tags: self.volume_tags.clone(),
            zone: self.zone.clone()?,
        })
    }
}

/// Parses the valid names in the tags. Returns `None` if several etcd tags make them ambiguous.
pub(super) fn parse_identity(tags: &Tags) -> Option<SnapshotIdentity> {
    let tagged = ResourceIdentity::from_tags(tags)?;
    Some(SnapshotIdentity {
        cluster: tagged.cluster.and_then(|name| Cluster::parse(name).ok()),
        etcd_cluster: tagged
            .etcd_cluster
            .and_then(|name| EtcdCluster::parse(name).ok()),
        membership: tagged
            .member
            .and_then(|value| Membership::parse(value).ok()),
    })
}

fn conflicts<T: PartialEq>(known: Option<&T>, found: Option<&T>) -> bool {
    known
        .zip(found)
        .is_some_and(|(known, found)| known != found)
}

/// Finds a snapshot by ID in the listing.
pub(super) fn find_snapshot<'a>(
    id: &SnapshotId,
    snapshots: &'a [Snapshot],
) -> Result<&'a Snapshot, Refusal> {
    if let Some(snapshot) = snapshots.iter().find(|snapshot| snapshot.id == *id) {
        return Ok(snapshot);
    }
    let reason = format!("{id} does not exist in this region, or this account cannot access it");
    Err(Refusal::new(
        RefusalKind::NoSuchRecoveryPoint,
        field_error(field!(restore.snapshot), reason),
    ))
}

/// Combines the identity from the tags with the one from the event.
fn merge(
    from_tags: &SnapshotIdentity,
    from_event: &SnapshotIdentity,
) -> Result<SnapshotIdentity, Refusal> {
    Ok(SnapshotIdentity {
        cluster: merge_field(
            field!(restore.cluster),
            from_tags.cluster.as_ref(),
            from_event.cluster.as_ref(),
        )?,
        etcd_cluster: merge_field(
            field!(restore.etcd_cluster),
            from_tags.etcd_cluster.as_ref(),
            from_event.etcd_cluster.as_ref(),
        )?,
        membership: merge_field(
            field!(restore.member),
            from_tags.membership.as_ref(),
            from_event.membership.as_ref(),
        )?,
    })
}

/// Returns the value from the tag, or else from the event. Fails if they conflict.
fn merge_field<T: PartialEq + Clone + ToString>(
    field: FieldName,
    tagged: Option<&T>,
    given: Option<&T>,
) -> Result<Option<T>, Refusal> {
    match (tagged, given) {
        (Some(tagged), Some(given)) if tagged != given => Err(conflict_refusal(
            field,
            &tagged.to_string(),
            &given.to_string(),
        )),
        _ => Ok(tagged.or(given).cloned()),
    }
}

fn conflict_refusal(field: FieldName, tagged: &str, given: &str) -> Refusal {
    // A volume cannot move to a cluster with another name, because etcd members address each other
    // by names that include the cluster name.
    let alternative = if field == field!(restore.cluster) {
        text![
            ". A volume cannot be restored to a cluster with a different name, but its database \
             can: ",
            links::RENAMED_CLUSTER
        ]
    } else {
        Text::from("; omit it")
    };
    let reason = text![
        "`{given}` contradicts the snapshot's tags, which say `{tagged}`",
        alternative
    ];
    Refusal::invalid(field_error(field, reason))
}
