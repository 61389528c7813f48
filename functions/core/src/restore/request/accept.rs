//! Turns an event into a request. The error names the wrong field and what is accepted.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use super::accepted::{
    Allow, Apply, Described, NamedSet, Pins, Request, RestoreRequest, UndoRequest, WhichPoint,
    WhichSnapshots,
};
use crate::contract::advice::{Text, about, valued};
use crate::contract::restore::{Event, Mode};
use crate::model::ec2::fields::{self, parsed, recovery_point};
use crate::model::ec2::ids::{EtcdCluster, EtcdClusterId, Member, SnapshotId, VolumeId, Zone};
use crate::model::ec2::scope::ClusterSet;
use crate::model::ec2::tags::Membership;
use crate::model::ec2::volume::INITIALIZATION_RATES;
use crate::model::restoration::overrides::Overrides;
use crate::model::restore_marks::id::RestoreId;
use crate::{field, text};

/// The volume types that EC2 has.
const VOLUME_TYPES: [&str; 7] = ["gp3", "gp2", "io1", "io2", "st1", "sc1", "standard"];

/// The fields of a stage.
const OF_STAGES: [&str; 2] = ["stages", "stage"];
/// The fields that only a plan's answer can name.
const OF_APPLY: [&str; 5] = ["stages", "stage", "snapshots", "retire", "plan"];
/// The fields that are about several members.
const OF_POINT: [&str; 10] = [
    "recovery_point",
    "zones",
    "members",
    "verified",
    "allow_unordered",
    "allow_unattached",
    "others",
    "stages",
    "stage",
    "allow_partial",
];

/// How to get an apply event.
pub(crate) const PLAN_FIRST: &str = "plan first, and apply what the plan returns";

/// How far apart the clocks of two Lambdas may be.
const LAMBDAS_DIFFER: SignedDuration = SignedDuration::from_mins(5);

/// Whether an event of this mode can have the field.
#[must_use]
pub fn accepts(mode: Mode, field: &str) -> bool {
    match mode {
        Mode::List => ["mode", "cluster", "etcd_cluster", "limit"].contains(&field),
        Mode::Undo => {
            ["mode", "cluster", "etcd_cluster", "volumes", "old_volumes"].contains(&field)
        }
        Mode::Plan if field != "snapshots" && OF_APPLY.contains(&field) => false,
        Mode::Plan | Mode::Apply => !["limit", "volumes", "old_volumes"].contains(&field),
    }
}

impl Request {
    /// Checks an event. `fresh` is the id for a plan whose event names none. The error names the
    /// wrong field and what is accepted.
    pub fn accept(event: Event, clusters: &ClusterSet, fresh: RestoreId) -> Result<Self, Text> {
        let mode = event.mode.unwrap_or(if event == Event::default() {
            Mode::List
        } else {
            Mode::Plan
        });
        let fits =
            |field: &&str| accepts(mode, field) || (mode == Mode::Plan && OF_APPLY.contains(field));
        if let Some(wrong) = event.present().find(|field| !fits(field)) {
            let implied = if event.mode.is_none() {
                ", which an event without `mode` has"
            } else {
                ""
            };
            return Err(about(
                wrong,
                format!(
                    "cannot be combined with the mode `{}`{implied}",
                    mode.name()
                ),
            ));
        }
        match mode {
            Mode::List => list(&event, clusters),
            Mode::Plan => Ok(Self::Plan(restore(
                event,
                clusters,
                fresh.planned(),
                Some(fresh),
            )?)),
            Mode::Apply => Ok(Self::Apply(restore(
                event,
                clusters,
                fresh.planned(),
                None,
            )?)),
            Mode::Undo => undo(&event, clusters),
        }
    }
}

fn list(event: &Event, clusters: &ClusterSet) -> Result<Request, Text> {
    let scope = clusters.narrowed(event.cluster.as_deref(), event.etcd_cluster.as_deref())?;
    Ok(Request::List(scope, fields::limit(event.limit)?))
}

fn undo(event: &Event, clusters: &ClusterSet) -> Result<Request, Text> {
    let etcd_cluster = etcd_cluster(event, clusters)?;
    let named = event.volumes.iter().flatten();
    let volumes: BTreeMap<Member, VolumeId> = named
        .map(|(member, volume)| {
            Ok((
                parsed(field!(restore.volumes), Member::parse(member))?,
                parsed(field!(restore.volumes), VolumeId::parse(volume))?,
            ))
        })
        .collect::<Result<_, Text>>()?;
    if volumes.is_empty() {
        return Err(about(
            field!(restore.volumes),
            "is missing; name the volumes that the restore made, or undo with what its apply \
             returned",
        ));
    }
    let old_volumes = event
        .old_volumes
        .as_deref()
        .map(|ids| volume_ids("old_volumes", ids))
        .transpose()?;
    Ok(Request::Undo(UndoRequest {
        etcd_cluster,
        volumes,
        old_volumes,
    }))
}

fn restore(
    event: Event,
    clusters: &ClusterSet,
    now: Timestamp,
    fresh: Option<RestoreId>,
) -> Result<RestoreRequest, Text> {
    let id = match (&event.id, fresh) {
        (Some(id), _) => {
            let id = RestoreId::parse(id)
                .map_err(|error| about(field!(restore.id), format!("{error}; {PLAN_FIRST}")))?;
            if id.planned().duration_since(now) > LAMBDAS_DIFFER {
                return Err(about(
                    field!(restore.id),
                    format!("`{id}` is of a plan made in the future; {PLAN_FIRST}"),
                ));
            }
            id
        }
        (None, Some(fresh)) => fresh,
        (None, None) => {
            return Err(about(
                field!(restore.id),
                format!("is missing; {PLAN_FIRST}"),
            ));
        }
    };
    let is_apply = event.mode == Some(Mode::Apply);
    let which = match (&event.snapshot, &event.snapshots) {
        (Some(id), _) => snapshot(&event, id, clusters)?,
        (None, Some(named)) if event.recovery_point.is_none() => set(&event, named, clusters)?,
        (None, _) => point(&event, clusters)?,
    };
    let is_set = matches!(which, WhichSnapshots::Set(_));
    if event.zones.is_some() && !is_set {
        return Err(about(
            field!(restore.zones),
            text![
                "needs ",
                field!(restore.snapshots),
                " without a ",
                field!(restore.recovery_point),
                "; ",
                field!(restore.zone),
                " moves a single member",
            ],
        ));
    }
    if is_apply
        && matches!(
            which,
            WhichSnapshots::Point {
                point: WhichPoint::Latest { .. },
                ..
            }
        )
    {
        return Err(about(
            field!(restore.recovery_point),
            format!("`latest` may have changed since the plan; {PLAN_FIRST}"),
        ));
    }
    let cut_over = event.cut_over.unwrap_or(true);
    let replace = event.replace.unwrap_or(false);
    let empty_others = empty_others(&event)?;
    let apply = is_apply.then(|| apply(&event)).transpose()?;
    if let Some(wrong) = event
        .present()
        .find(|field| OF_APPLY.contains(field) && !is_apply && (*field != "snapshots" || !is_set))
    {
        return Err(about(
            wrong,
            "is accepted only in an apply, which gets it from its plan",
        ));
    }
    if let Some(wrong) = event
        .present()
        .find(|field| OF_STAGES.contains(field) && !cut_over)
    {
        return Err(about(
            wrong,
            text![
                "cannot be combined with ",
                valued(field!(restore.cut_over), false),
                ", which tags nothing"
            ],
        ));
    }
    let is_later = apply.as_ref().is_some_and(Apply::is_later);
    for (wrong, present) in [("replace", replace), ("others", empty_others)] {
        if present && (!cut_over || is_later) {
            let where_none_is = if is_later {
                Text::from("the second stage")
            } else {
                valued(field!(restore.cut_over), false).into()
            };
            return Err(about(
                wrong,
                text![
                    "cannot be combined with ",
                    where_none_is,
                    ", which retires nothing"
                ],
            ));
        }
    }
    let allowed = [
        (Allow::Partial, event.allow_partial),
        (Allow::Attached, event.allow_attached),
        (Allow::Rollback, event.allow_rollback),
        (Allow::Corrupt, event.allow_corrupt),
        (Allow::Unordered, event.allow_unordered),
        (Allow::Unattached, event.allow_unattached),
        (Allow::Foreign, event.allow_foreign),
    ];
    let zone = event
        .zone
        .as_deref()
        .map(|zone| parsed(field!(restore.zone), Zone::parse(zone)))
        .transpose()?;
    Ok(RestoreRequest {
        id,
        which,
        zone,
        replace,
        cut_over,
        empty_others,
        apply,
        allowed: allowed
            .into_iter()
            .filter(|(_, given)| *given == Some(true))
            .map(|(allow, _)| allow)
            .collect(),
        overrides: overrides(event)?,
    })
}

fn empty_others(event: &Event) -> Result<bool, Text> {
    match event.others.as_deref() {
        None => Ok(false),
        Some("empty") if event.members.is_some() || event.snapshots.is_some() => Ok(true),
        Some("empty") => Err(about(
            field!(restore.others),
            text![
                "needs ",
                field!(restore.members),
                ", which names the members to restore"
            ],
        )),
        Some(other) => Err(about(
            field!(restore.others),
            text![
                "`{other}` is not accepted. The only value is `empty`: it retires the volumes of \
                 the members that ",
                field!(restore.members),
                " does not name",
            ],
        )),
    }
}

/// The stages that the event names, and the one to apply.
fn apply(event: &Event) -> Result<Apply, Text> {
    let stages = event
        .stages
        .iter()
        .flatten()
        .map(|stage| members("stages", stage));
    let stages: Vec<BTreeSet<Member>> = stages.collect::<Result<_, _>>()?;
    let (every, once) = (
        stages.iter().map(BTreeSet::len).sum::<usize>(),
        stages.iter().flatten().collect::<BTreeSet<_>>(),
    );
    if stages.len() > 2 || every != once.len() || stages.iter().any(BTreeSet::is_empty) {
        return Err(about(
            field!(restore.stages),
            "give one or two lists of members, and each member in only one of them",
        ));
    }
    let stage = event.stage.map_or(1, |stage| stage as usize);
    if stage == 0 || stage > stages.len().max(1) {
        return Err(about(
            field!(restore.stage),
            format!(
                "{stage} does not exist; `stages` lists {}",
                stages.len().max(1)
            ),
        ));
    }
    Ok(Apply {
        stages,
        stage,
        pins: pins(event, stage)?,
    })
}

/// What the plan showed. Without it, an apply could do something else.
fn pins(event: &Event, stage: usize) -> Result<Pins, Text> {
    let missing = |wrong: &'static str| match stage {
        1 => about(wrong, format!("is missing; {PLAN_FIRST}")),
        _ => about(
            wrong,
            "is missing; use the `then` that the first stage returned",
        ),
    };
    if stage == 1 && event.snapshots.is_none() && event.retire.is_none() && event.plan.is_none() {
        return Ok(Pins {
            are_missing: true,
            ..Pins::default()
        });
    }
    let named = event
        .snapshots
        .as_ref()
        .ok_or_else(|| missing("snapshots"))?;
    let snapshots = snapshots(named)?;
    let retire = volume_ids(
        "retire",
        event.retire.as_ref().ok_or_else(|| missing("retire"))?,
    )?;
    let digest = match (stage, &event.plan) {
        (1, None) => return Err(missing("plan")),
        (1, digest) => digest.clone(),
        (_, None) => None,
        (_, Some(_)) => {
            return Err(about(
                field!(restore.plan),
                "cannot be combined with `stage` 2, which makes and retires nothing",
            ));
        }
    };
    Ok(Pins {
        snapshots,
        retire,
        digest,
        are_missing: false,
    })
}

fn volume_ids(field: &'static str, ids: &[String]) -> Result<BTreeSet<VolumeId>, Text> {
    ids.iter()
        .map(|id| parsed(field, VolumeId::parse(id)))
        .collect()
}

fn members(field: &'static str, names: &[String]) -> Result<BTreeSet<Member>, Text> {
    names
        .iter()
        .map(|name| parsed(field, Member::parse(name)))
        .collect()
}

fn point(event: &Event, clusters: &ClusterSet) -> Result<WhichSnapshots, Text> {
    if event.member.is_some() {
        return Err(about(
            field!(restore.member),
            text![
                "needs ",
                field!(restore.snapshot),
                ". To restore only some members of a recovery point, name them in ",
                field!(restore.members),
            ],
        ));
    }
    let etcd_cluster = etcd_cluster(event, clusters)?;
    let verified = event.verified.unwrap_or(false);
    let point = match recovery_point(event.recovery_point.as_deref())? {
        fields::WhichPoint::Latest => WhichPoint::Latest { verified },
        fields::WhichPoint::Slot(_) if verified => {
            return Err(about(
                field!(restore.verified),
                "is accepted only with the recovery point `latest`",
            ));
        }
        fields::WhichPoint::Slot(slot) => WhichPoint::Slot(slot),
    };
    // A later stage is about the members whose volumes have been made.
    let later = event
        .stages
        .iter()
        .flatten()
        .flatten()
        .filter(|_| event.stage.is_some_and(|stage| stage > 1));
    let later: Option<Vec<String>> =
        Some(later.cloned().collect()).filter(|members: &Vec<String>| !members.is_empty());
    let members = event
        .members
        .clone()
        .or(later)
        .map(|names| match members("members", &names)? {
            members if members.is_empty() => Err(about(
                field!(restore.members),
                "is empty; omit it to restore all members",
            )),
            members => Ok(members),
        });
    Ok(WhichSnapshots::Point {
        etcd_cluster,
        point,
        members: members.transpose()?,
    })
}

/// Snapshots that are named without a recovery point, because they are copies or those of other
/// tools.
fn set(
    event: &Event,
    named: &BTreeMap<String, String>,
    clusters: &ClusterSet,
) -> Result<WhichSnapshots, Text> {
    if let Some(wrong) = event
        .present()
        .find(|field| ["members", "verified", "zone", "allow_partial"].contains(field))
    {
        return Err(about(
            wrong,
            text![
                "cannot be combined with ",
                field!(restore.snapshots),
                ", which names each member's snapshot. Their zones go into ",
                field!(restore.zones),
            ],
        ));
    }
    if named.is_empty() {
        return Err(about(
            field!(restore.snapshots),
            "is empty; name a snapshot for each member",
        ));
    }
    let zones = event.zones.iter().flatten().map(|(member, zone)| {
        let member = parsed(field!(restore.zones), Member::parse(member))?;
        if !named.contains_key(member.as_str()) {
            return Err(about(
                field!(restore.zones),
                text![field!(restore.snapshots), " has no member `{member}`"],
            ));
        }
        Ok((member, parsed(field!(restore.zones), Zone::parse(zone))?))
    });
    Ok(WhichSnapshots::Set(NamedSet {
        etcd_cluster: etcd_cluster(event, clusters)?,
        snapshots: snapshots(named)?,
        zones: zones.collect::<Result<_, Text>>()?,
    }))
}

fn snapshots(named: &BTreeMap<String, String>) -> Result<BTreeMap<Member, SnapshotId>, Text> {
    let parsed = |(member, snapshot): (&String, &String)| {
        Ok((
            parsed(field!(restore.snapshots), Member::parse(member))?,
            parsed(field!(restore.snapshots), SnapshotId::parse(snapshot))?,
        ))
    };
    named.iter().map(parsed).collect()
}

fn snapshot(event: &Event, id: &str, clusters: &ClusterSet) -> Result<WhichSnapshots, Text> {
    if let Some(wrong) = event.present().find(|field| OF_POINT.contains(field)) {
        return Err(about(
            wrong,
            text![
                "cannot be combined with ",
                field!(restore.snapshot),
                ", which restores one member"
            ],
        ));
    }
    let snapshot = parsed(field!(restore.snapshot), SnapshotId::parse(id))?;
    let cluster = event
        .cluster
        .as_deref()
        .map(|name| clusters.named(name))
        .transpose()?;
    let etcd_cluster = event
        .etcd_cluster
        .as_deref()
        .map(|name| parsed(field!(restore.etcd_cluster), EtcdCluster::parse(name)));
    let membership = event
        .member
        .as_deref()
        .map(|value| parsed(field!(restore.member), Membership::parse(value)))
        .transpose()?;
    Ok(WhichSnapshots::Snapshot(
        snapshot,
        Described {
            cluster,
            etcd_cluster: etcd_cluster.transpose()?,
            membership,
        },
    ))
}

fn overrides(event: Event) -> Result<Overrides, Text> {
    if let Some(kind) = event
        .volume_type
        .as_deref()
        .filter(|kind| !VOLUME_TYPES.contains(kind))
    {
        return Err(about(
            field!(restore.volume_type),
            format!("`{kind}` is not one of {}", VOLUME_TYPES.join(", ")),
        ));
    }
    for (wrong, value) in [("iops", event.iops), ("throughput", event.throughput)] {
        if value.is_some_and(|value| i32::try_from(value).is_err() || value == 0) {
            return Err(about(wrong, "is not a whole number from 1"));
        }
    }
    if event
        .initialization_rate
        .is_some_and(|rate| !INITIALIZATION_RATES.contains(&rate))
    {
        let (least, most) = INITIALIZATION_RATES.into_inner();
        return Err(about(
            field!(restore.initialization_rate),
            format!("is not a whole number of MiB/s from {least} to {most}"),
        ));
    }
    if event.kms_key.as_deref() == Some("") {
        return Err(about(
            field!(restore.kms_key),
            "is empty; omit it to use the snapshot's own key",
        ));
    }
    Ok(Overrides {
        volume_type: event.volume_type,
        size: event.size,
        iops: event.iops,
        throughput: event.throughput,
        kms_key: event.kms_key,
        initialization_rate: event.initialization_rate,
    })
}

fn etcd_cluster(event: &Event, clusters: &ClusterSet) -> Result<EtcdClusterId, Text> {
    let named = (event.cluster.as_ref(), event.etcd_cluster.as_ref());
    fields::etcd_cluster(
        named,
        clusters,
        "name the kops cluster and the etcd cluster, e.g. `main`",
    )
}
