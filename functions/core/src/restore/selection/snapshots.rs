//! Finds the snapshots that a request is about.

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;

use super::point::of_point;
use super::source::{Source, Sources};
use crate::contract::advice::{Remedy, Text, about, join, switch, valued};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::warning::{Warning, WarningType};
use crate::model::ec2::ids::{
    Cluster, EtcdCluster, EtcdClusterId, Lineage, Member, SnapshotId, Zone,
};
use crate::model::ec2::recorded_volume::RecordedVolume;
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::slot::Slot;
use crate::model::ec2::tags::{self, Membership};
use crate::model::raft::set::{PositionUnknown, Set};
use crate::model::raft::verdict::{Verdict, Verified};
use crate::model::raft::{Position, quorum};
use crate::model::settings::{ForeignSnapshots, RestoreSettings};
use crate::model::snapshot::marks::Named;
use crate::model::snapshot::provenance::{Provenance, provenance};
use crate::model::snapshot::{Snapshot, not_ok};
use crate::restore::request::accepted::{
    Allow, Described, NamedSet, RestoreRequest, WhichSnapshots,
};
use crate::{field, text};

/// The etcd cluster that a request is about. A snapshot's tags name it, or else the event must.
pub fn subject(
    request: &RestoreRequest,
    snapshots: &[Snapshot],
    clusters: &ClusterSet,
) -> Result<EtcdClusterId, Refusal> {
    match &request.which {
        WhichSnapshots::Point { etcd_cluster, .. } => Ok(etcd_cluster.clone()),
        WhichSnapshots::Snapshot(id, described) => {
            identify(find(id, snapshots)?, described, zone_of(request), clusters)
                .map(|(etcd_cluster, _)| etcd_cluster)
        }
        WhichSnapshots::Set(set) => Ok(set.etcd_cluster.clone()),
    }
}

pub(crate) fn sources<'a>(
    request: &RestoreRequest,
    snapshots: &'a [Snapshot],
    settings: &RestoreSettings,
) -> Result<Sources<'a>, Refusal> {
    let mut sources = match &request.which {
        WhichSnapshots::Point {
            etcd_cluster,
            point,
            members,
        } => of_point(request, snapshots, (etcd_cluster, *point, members.as_ref()))?,
        WhichSnapshots::Set(set) => of_set(request, snapshots, set, settings)?,
        WhichSnapshots::Snapshot(id, described) => {
            let snapshot = find(id, snapshots)?;
            let (etcd_cluster, source) =
                identify(snapshot, described, zone_of(request), &settings.clusters)?;
            let (refusals, warnings) = match judge(&etcd_cluster, snapshot, request, settings) {
                Ok(warning) => (Vec::new(), warning.into_iter().collect()),
                Err(refusal) => (vec![refusal], Vec::new()),
            };
            let slot = snapshot
                .tags
                .get(tags::RECOVERY_POINT)
                .and_then(|slot| Slot::parse(slot));
            let expected = source.membership.members.clone();
            let skew = Some(SignedDuration::ZERO);
            Sources {
                etcd_cluster,
                slot,
                skew,
                expected,
                emptied: BTreeSet::new(),
                members: vec![source],
                set: None,
                roll_back: None,
                with_data: BTreeMap::new(),
                lost: None,
                unread: None,
                full: None,
                supplanted: None,
                refusals,
                warnings,
            }
        }
    };
    // kops changes the volumes' lists one after the other, and a backup may have come between.
    for source in sources
        .members
        .iter_mut()
        .filter(|source| source.membership.members != sources.expected)
    {
        let message = format!(
            "when {} was taken, its volume had only the members {}, and the others have {}. The \
             new volume gets all of them. If the snapshots are not of one moment, take others",
            source.snapshot.id,
            join(&source.membership.members),
            join(&sources.expected)
        );
        sources.warnings.push(
            sources
                .etcd_cluster
                .warning(WarningType::MembersChanged, message),
        );
        source.membership.members.clone_from(&sources.expected);
        source.etcd_value = source.membership.to_string();
    }
    let unusable: Vec<Refusal> = sources
        .members
        .iter()
        .filter_map(|source| unusable(source, request))
        .collect();
    sources.refusals.extend(unusable);
    let doubts: Vec<Warning> = sources
        .members
        .iter()
        .filter_map(|source| doubt(&sources.etcd_cluster, source))
        .collect();
    sources.warnings.extend(doubts);
    Ok(sources)
}

pub(crate) fn find<'a>(
    id: &SnapshotId,
    snapshots: &'a [Snapshot],
) -> Result<&'a Snapshot, Refusal> {
    snapshots
        .iter()
        .find(|snapshot| snapshot.id == *id)
        .ok_or_else(|| {
            let message = about(
                field!(restore.snapshot),
                format!("there is no {id} that this account may see in this region"),
            );
            Refusal::new(RefusalKind::NoSuchRecoveryPoint, message)
        })
}

fn unusable(source: &Source<'_>, request: &RestoreRequest) -> Option<Refusal> {
    if let Some(refusal) = source.snapshot.unready() {
        return Some(refusal);
    }
    let Snapshot { id, tags, .. } = source.snapshot;
    let found = Verified::parse_to_show(tags.get(tags::VERIFIED)?)?;
    (found.verdict == Verdict::Corrupt && !request.allows(Allow::Corrupt)).then(|| {
        let instead = match request.which {
            WhichSnapshots::Snapshot(..) | WhichSnapshots::Set(_) => "Take another snapshot".into(),
            WhichSnapshots::Point { .. } => {
                text![
                    "Take another point; or name the other members in ",
                    field!(restore.members),
                    ", at least a quorum, with ",
                    valued(field!(restore.others), "empty"),
                    ", and replace this member afterwards",
                ]
            }
        };
        let message = text![
            not_ok::was_found(id, &found),
            ". ",
            instead,
            "; or set ",
            field!(restore.allow_corrupt)
        ];
        Refusal::new(RefusalKind::CorruptSnapshot, message)
    })
}

/// What `verify` found, if it is not `ok`. This is also reported for a refused snapshot, because a
/// restore that has begun continues with it.
fn doubt(etcd_cluster: &EtcdClusterId, source: &Source<'_>) -> Option<Warning> {
    let Snapshot { id, tags, .. } = source.snapshot;
    let found = Verified::parse_to_show(tags.get(tags::VERIFIED)?)?;
    let lineage = Lineage {
        etcd_cluster: etcd_cluster.clone(),
        member: source.membership.member.clone(),
    };
    not_ok::warning(id, &lineage, &found)
}

pub(crate) fn of_set<'a>(
    request: &RestoreRequest,
    snapshots: &'a [Snapshot],
    set: &NamedSet,
    settings: &RestoreSettings,
) -> Result<Sources<'a>, Refusal> {
    let NamedSet {
        etcd_cluster,
        snapshots: named,
        zones,
    } = set;
    let described = Described {
        cluster: Some(etcd_cluster.cluster.clone()),
        etcd_cluster: Some(etcd_cluster.name.clone()),
        membership: None,
    };
    let (mut members, mut refusals, mut warnings) = (Vec::new(), Vec::new(), Vec::new());
    for (member, id) in named {
        let snapshot = find(id, snapshots)?;
        let zone = (
            zones.get(member),
            text!["the zone of each member, in ", field!(restore.zones)],
        );
        let (_, source) = identify(snapshot, &described, zone, &settings.clusters)?;
        if source.membership.member != *member {
            let message = about(
                field!(restore.snapshots),
                format!(
                    "{id} is of member {}, not of {member}",
                    source.membership.member
                ),
            );
            return Err(Refusal::invalid(message));
        }
        match judge(etcd_cluster, snapshot, request, settings) {
            Ok(warning) => warnings.extend(warning),
            Err(refusal) => refusals.push(refusal),
        }
        members.push(source);
    }
    let expected: BTreeSet<Member> = members
        .iter()
        .flat_map(|source| source.membership.members.clone())
        .collect();
    let quorum = quorum(expected.len());
    if request.empty_others && members.len() < quorum {
        let message = about(
            field!(restore.others),
            text![
                "`empty` needs at least a quorum in ",
                field!(restore.snapshots),
                format!(", {quorum} of {}", join(&expected)),
            ],
        );
        return Err(Refusal::invalid(message));
    }
    let positions = members
        .iter()
        .map(|source| (&source.membership.member, position(source.snapshot)));
    let order = (members.len() >= quorum).then(|| Set::of(expected.len(), positions));
    let emptied = expected
        .iter()
        .filter(|member| request.empty_others && !named.contains_key(*member));
    Ok(Sources {
        etcd_cluster: etcd_cluster.clone(),
        // EC2 does not record when the original of a copy was taken.
        slot: None,
        skew: None,
        emptied: emptied.cloned().collect(),
        set: order,
        roll_back: None,
        with_data: BTreeMap::new(),
        lost: None,
        unread: None,
        full: None,
        supplanted: None,
        expected,
        members,
        refusals,
        warnings,
    })
}

/// What `verify` found in the original, if the copy has all its tags.
fn position(snapshot: &Snapshot) -> Result<Position, PositionUnknown> {
    let found = snapshot
        .tags
        .get(tags::VERIFIED)
        .and_then(|verified| Verified::parse(verified));
    found
        .and_then(|found| found.position)
        .ok_or_else(|| PositionUnknown::Unread(snapshot.id.clone()))
}

/// The zone that the request names for a single snapshot, and how it could name one.
fn zone_of(request: &RestoreRequest) -> (Option<&Zone>, Text) {
    (request.zone.as_ref(), field!(restore.zone).into())
}

/// The member that a snapshot belongs to. The event must provide what the tags lack.
pub(crate) fn identify<'a>(
    snapshot: &'a Snapshot,
    described: &Described,
    (zone, how_to_name_zone): (Option<&Zone>, Text),
    clusters: &ClusterSet,
) -> Result<(EtcdClusterId, Source<'a>), Refusal> {
    let tagged = Named::by(&snapshot.tags).ok_or_else(|| {
        let prefix = tags::ETCD_PREFIX;
        Refusal::invalid(about(
            field!(restore.snapshot),
            format!(
                "{} has several tags `{prefix}<name>`; remove all but one",
                snapshot.id
            ),
        ))
    })?;
    let cluster = tagged.cluster.and_then(|name| Cluster::parse(name).ok());
    let etcd_cluster = tagged
        .etcd_cluster
        .and_then(|name| EtcdCluster::parse(name).ok());
    let membership = tagged
        .member
        .and_then(|value| Membership::parse(value).ok());
    let etcd_value = tagged
        .member
        .filter(|_| membership.is_some())
        .map(str::to_owned);
    let recorded = snapshot
        .tags
        .get(tags::VOLUME)
        .and_then(|recorded| RecordedVolume::parse(recorded));
    let zone = zone
        .cloned()
        .or_else(|| recorded.as_ref().map(|recorded| recorded.zone.clone()));
    let cluster = agreed("cluster", cluster, described.cluster.clone())?;
    let etcd_cluster = agreed("etcd_cluster", etcd_cluster, described.etcd_cluster.clone())?;
    let membership = agreed("member", membership, described.membership.clone())?;
    let (Some(cluster), Some(etcd_cluster), Some(membership), Some(zone)) =
        (&cluster, &etcd_cluster, &membership, &zone)
    else {
        let missing = [
            (field!(restore.cluster).into(), cluster.is_none()),
            (field!(restore.etcd_cluster).into(), etcd_cluster.is_none()),
            (
                text![
                    field!(restore.member),
                    " (`<member>/<all members>`, e.g. `a/a,b,c`)"
                ],
                membership.is_none(),
            ),
            (how_to_name_zone, zone.is_none()),
        ];
        let missing = missing
            .into_iter()
            .filter(|(_, missing)| *missing)
            .map(|(field, _)| field);
        let id = &snapshot.id;
        let message = text![
            "the tags of {id} lack something that a restore needs. Add ",
            Text::join(missing, ", ")
        ];
        return Err(Refusal::new(RefusalKind::NotOurs, message));
    };
    clusters.named(cluster.as_str()).map_err(Refusal::invalid)?;
    let source = Source {
        etcd_value: etcd_value.unwrap_or_else(|| membership.to_string()),
        membership: membership.clone(),
        snapshot,
        recorded,
        zone: zone.clone(),
    };
    Ok((
        EtcdClusterId {
            cluster: cluster.clone(),
            name: etcd_cluster.clone(),
        },
        source,
    ))
}

/// The value of the tag, or else of the event. The two must not contradict each other.
fn agreed<T: PartialEq + ToString>(
    field: &'static str,
    tagged: Option<T>,
    given: Option<T>,
) -> Result<Option<T>, Refusal> {
    match (tagged, given) {
        (Some(tagged), Some(given)) if tagged != given => {
            // etcd's members know each other by the cluster's name.
            let instead = if field == "cluster" {
                ". A volume cannot be restored for a cluster with another name. Its database can: \
                 docs/restore.md#the-cluster-has-a-new-name"
            } else {
                "; omit it"
            };
            Err(Refusal::invalid(about(
                field,
                format!(
                    "`{}` contradicts the snapshot's tags, which say `{}`{instead}",
                    given.to_string(),
                    tagged.to_string()
                ),
            )))
        }
        (tagged, given) => Ok(tagged.or(given)),
    }
}

/// A refusal, or a warning for the operator.
pub(crate) fn judge(
    etcd_cluster: &EtcdClusterId,
    snapshot: &Snapshot,
    request: &RestoreRequest,
    settings: &RestoreSettings,
) -> Result<Option<Warning>, Refusal> {
    let Snapshot { id, owner, .. } = snapshot;
    let refused = |message: Text| Err(Refusal::new(RefusalKind::Foreign, message));
    let what = match provenance(snapshot) {
        Provenance::Ours(_) => return Ok(None),
        Provenance::Copy => {
            format!(
                "{id} is a copy of a snapshot, and nothing shows whether this tool took the \
                 original"
            )
        }
        Provenance::Doubtful(doubtful) => doubtful.to_string(),
        Provenance::Foreign => {
            let needed = if snapshot.is_of_account {
                ForeignSnapshots::Account
            } else {
                ForeignSnapshots::Any
            };
            let whose = if snapshot.is_of_account {
                "this account"
            } else {
                "another account"
            };
            if settings.foreign < needed {
                return refused(text![
                    format!(
                        "this tool did not take {id}, which belongs to {whose}, {owner}. \
                         FOREIGN_SNAPSHOTS is `{}`. To restore the snapshot, ",
                        settings.foreign.word()
                    ),
                    needed.setting(),
                    ", and ",
                    Remedy::PlanAgain(switch(field!(restore.allow_foreign))),
                ]);
            }
            format!("this tool did not take {id}, which belongs to {whose}, {owner}")
        }
    };
    // Without these marks the role may not make a volume from it, unless the stack allows all
    // snapshots of the account.
    let lacks = [tags::RECOVERY_POINT, tags::SNAPSHOT_CLUSTER]
        .into_iter()
        .find(|key| !snapshot.tags.contains_key(*key));
    if let Some(key) = lacks.filter(|_| settings.foreign == ForeignSnapshots::Off) {
        return refused(text![
            "{what}. It lacks the tag `{key}`, and FOREIGN_SNAPSHOTS is `off`. To restore the \
             snapshot, ",
            ForeignSnapshots::Account.setting(),
            ", and ",
            Remedy::PlanAgain(switch(field!(restore.allow_foreign))),
        ]);
    }
    if request.allows(Allow::Foreign) {
        let message = text!["allowed by ", field!(restore.allow_foreign), ": {what}"];
        return Ok(Some(
            etcd_cluster.warning(WarningType::RefusalOverridden, message),
        ));
    }
    refused(text![
        "{what}. Its author decides what the restored cluster contains. If you trust them, ",
        Remedy::PlanAgain(switch(field!(restore.allow_foreign))),
    ])
}
