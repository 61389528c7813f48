//! Decides which snapshots are read for objects of Kubernetes.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;

use crate::contract::advice::{Remedy, Step, Steps, Text, about};
use crate::contract::error::{Refusal, RefusalKind};
use crate::contract::findings::Findings;
use crate::contract::objects::{Event, Mode, Named, Source};
use crate::model::ec2::fields::{self, parsed, recovery_point};
use crate::model::ec2::ids::{EtcdClusterId, SnapshotId};
use crate::model::ec2::scope::ClusterSet;
use crate::model::inventory::own_and_doubtful::OwnAndDoubtful;
use crate::model::point::recovery_point::group;
use crate::model::reading::choose;
use crate::model::reading::{Choice, Observed, WhichSnapshot};
use crate::{field, text};

pub use crate::model::ec2::fields::WhichPoint;

/// An accepted event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// What is asked for.
    pub mode: Mode,
    /// The snapshot to read. `None` if the caller has a file.
    pub from: Option<WhichSnapshot>,
    /// For `diff`: the one to compare with.
    pub to: Option<WhichSnapshot>,
    /// For `find`: only older recovery points.
    pub before: Option<Timestamp>,
}

/// Whether the mode has this field.
#[must_use]
pub fn accepts(mode: Mode, field: &str) -> bool {
    match field {
        "mode" | "cluster" | "etcd_cluster" | "namespace" | "kind" | "name" | "selector"
        | "etcd_prefix" => true,
        "recovery_point" | "snapshot" => mode != Mode::Find,
        "secrets" | "as_stored" => mode == Mode::Get,
        "to" | "to_snapshot" => mode == Mode::Diff,
        _ => mode == Mode::Find,
    }
}

impl Request {
    /// Checks an event. The error names the wrong field and what is accepted. `has_file`,
    /// `has_other_file`: the caller has a database, and one to compare with.
    pub fn accept(
        event: &Event,
        clusters: &ClusterSet,
        (has_file, has_other_file): (bool, bool),
    ) -> Result<Self, Text> {
        let mode = event.mode.unwrap_or(Mode::List);
        if let Some(field) = event.present().find(|field| !accepts(mode, field)) {
            return Err(about(
                field,
                format!("cannot be combined with the mode `{}`", mode.name()),
            ));
        }
        if let Some(field) = event
            .present()
            .find(|field| has_file && ["recovery_point", "snapshot"].contains(field))
        {
            return Err(about(field, "the objects are already read from a file"));
        }
        if let Some(field) = event
            .present()
            .find(|field| has_other_file && ["to", "to_snapshot"].contains(field))
        {
            return Err(about(field, "the objects are already compared with a file"));
        }
        let from = if has_file {
            None
        } else {
            Some(which(
                event,
                clusters,
                (&event.recovery_point, &event.snapshot),
            )?)
        };
        let to = match (mode, &event.to, &event.to_snapshot) {
            (Mode::Diff, None, None) if !has_other_file => {
                return Err(about(
                    field!(objects.to),
                    text![
                        "is missing; name the recovery point to compare with, or a ",
                        field!(objects.to_snapshot)
                    ],
                ));
            }
            (Mode::Diff, to, snapshot) if !has_other_file => {
                Some(which(event, clusters, (to, snapshot))?)
            }
            _ => None,
        };
        if mode == Mode::Find && event.name.is_none() && event.selector.is_none() {
            return Err(about(
                field!(objects.name),
                "is missing; it is the name of the object to find",
            ));
        }
        let before = event.before.as_deref().map(|time| {
            // Without a zone it is UTC, as everywhere here.
            let in_utc = || {
                time.parse::<DateTime>()
                    .ok()?
                    .to_zoned(TimeZone::UTC)
                    .ok()
                    .map(|time| time.timestamp())
            };
            let read = time.parse().ok().or_else(in_utc);
            read.ok_or_else(|| {
                about(
                    field!(objects.before),
                    format!("`{time}` is not a time such as `2026-11-23T14:20:00Z`"),
                )
            })
        });
        Ok(Self {
            mode,
            from,
            to,
            before: before.transpose()?,
        })
    }
}

fn which(
    event: &Event,
    clusters: &ClusterSet,
    (point, snapshot): (&Option<String>, &Option<String>),
) -> Result<WhichSnapshot, Text> {
    if let Some(id) = snapshot {
        return Ok(WhichSnapshot::Snapshot(parsed(
            field!(objects.snapshot),
            SnapshotId::parse(id),
        )?));
    }
    let main = "main".to_owned();
    let named = (
        event.cluster.as_ref(),
        Some(event.etcd_cluster.as_ref().unwrap_or(&main)),
    );
    let etcd_cluster =
        fields::etcd_cluster(named, clusters, "name the kops cluster, or a snapshot")?;
    Ok(WhichSnapshot::Point {
        etcd_cluster,
        point: recovery_point(point.as_deref())?,
        member: None,
    })
}

/// What can be read of the recovery points that are meant, newest first: `latest` means each one
/// before this time. Of each, these are its snapshots, best first, or why it has none. Damage
/// elsewhere in an etcd does not hide its objects.
pub fn backwards<'a>(
    observed: &'a Observed,
    which: &WhichSnapshot,
    before: Option<Timestamp>,
    clusters: &'a ClusterSet,
) -> impl Iterator<Item = Result<Choice, Refusal>> + use<'a> {
    let meant = match which {
        WhichSnapshot::Point {
            etcd_cluster,
            point: WhichPoint::Latest,
            ..
        } => {
            let snapshots: OwnAndDoubtful = observed.snapshots.iter().collect();
            let points = group(snapshots.ours)
                .remove(etcd_cluster)
                .unwrap_or_default();
            let slots = points
                .iter()
                .map(|point| point.slot)
                .filter(|slot| before.is_none_or(|end| slot.time() < end));
            let one = |point| WhichSnapshot::Point {
                etcd_cluster: etcd_cluster.clone(),
                point,
                member: None,
            };
            slots.map(WhichPoint::Slot).map(one).collect()
        }
        named => vec![named.clone()],
    };
    meant
        .into_iter()
        .map(|which| choose(observed, &which, clusters))
}

/// No recovery point has what was looked for. `read`: how many could be read. `skipped`: why the
/// others could not.
#[must_use]
pub fn not_found(
    etcd_cluster: &EtcdClusterId,
    before: Option<Timestamp>,
    read: usize,
    skipped: &[Refusal],
) -> Refusal {
    let others = skipped.first().map(|one| {
        text![
            format!(". {} could not be read, such as ", skipped.len()),
            &one.message
        ]
    });
    let others = others.unwrap_or_default();
    if read == 0 {
        let before = before
            .map(|before| format!(" before {before}"))
            .unwrap_or_default();
        let message = text![
            "{etcd_cluster} has no recovery point{before} that can be read",
            others
        ];
        return Refusal::new(RefusalKind::NoSuchRecoveryPoint, message);
    }
    let (cluster, name) = (
        Some(etcd_cluster.cluster.to_string()),
        Some(etcd_cluster.name.to_string()),
    );
    let list = Event {
        mode: Some(Mode::List),
        cluster,
        etcd_cluster: name,
        ..Event::default()
    };
    let message = text![
        "none of the {read} recovery points of {etcd_cluster} that can be read has this object",
        others,
        ". Check its ",
        field!(objects.kind),
        ", ",
        field!(objects.name),
        " and ",
        field!(objects.namespace),
        ". To see what there is, ",
        Remedy::send(list),
    ];
    Refusal::new(RefusalKind::NoSuchObject, message)
}

/// The steps that give back what `find` has found. Whoever misses a namespace or a definition
/// misses their objects too.
#[must_use]
pub fn steps_to_get(find: &Event, source: &Source, found: &[Named]) -> Steps {
    let recovery_point = Some(source.recovery_point.to_string());
    let get = Event {
        mode: Some(Mode::Get),
        recovery_point,
        before: None,
        ..find.clone()
    };
    let all = Event {
        namespace: None,
        kind: None,
        name: None,
        selector: None,
        ..get.clone()
    };
    let is_namespace = |one: &&Named| one.api_version == "v1" && one.kind == "Namespace";
    let is_definition = |one: &&Named| one.api_version.starts_with("apiextensions.k8s.io/");
    let mut steps = Vec::new();
    for namespace in found.iter().filter(is_namespace) {
        steps.push((
            "the namespace with all that was in it",
            Event {
                namespace: Some(namespace.name.clone()),
                ..all.clone()
            },
        ));
    }
    if !found.iter().all(|one| is_namespace(&one)) {
        steps.push(("it", get));
    }
    for definition in found.iter().filter(is_definition) {
        steps.push((
            "the objects of this definition",
            Event {
                kind: Some(definition.name.clone()),
                ..all.clone()
            },
        ));
    }
    steps
        .into_iter()
        .map(|(what, event)| Step::new(text!["To get {what}, ", Remedy::send(event)]))
        .collect()
}

/// What may be missing from a member's database, by what was found in its data directory.
///
/// The log's last entry counts, and not its `commit`: etcd acknowledges a write before it has
/// stored that the write is committed (raft's `MustSync`).
#[must_use]
pub fn doubts(findings: &Findings) -> Vec<String> {
    let damaged = findings
        .reason
        .as_ref()
        .filter(|_| !findings.verdict.is_restorable());
    let damaged = damaged.map(|why| {
        format!(
            "its objects may be outdated, because it is {}: {why}",
            findings.verdict
        )
    });
    let behind = findings
        .wal_last_index
        .zip(findings.consistent_index)
        .filter(|(last, applied)| last > applied);
    let behind = behind.map(|(last, applied)| {
        format!(
            "the member's log is ahead of its database by {} entries. What was written in its \
             last seconds may be missing",
            last - applied
        )
    });
    damaged.into_iter().chain(behind).collect()
}
