//! Validates an `objects` event and converts it into a request.

use std::collections::BTreeSet;
use std::fmt::Display;

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::objects::{Event, Mode};
use etcd_backup_contract::{defaults, field, text};
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;

use crate::model::ec2::fields::{self, parse_recovery_point, with_field_name};
use crate::model::ec2::ids::SnapshotId;
use crate::model::ec2::scope::ClusterSet;
use crate::model::snapshot_selection::RequestedSnapshot;

const COMMON_FIELDS: [FieldName; 10] = [
    field!(objects.mode),
    field!(objects.cluster),
    field!(objects.etcd_cluster),
    field!(objects.namespace),
    field!(objects.namespaces),
    field!(objects.kind),
    field!(objects.name),
    field!(objects.selector),
    field!(objects.exclude),
    field!(objects.etcd_prefix),
];
/// The fields that select a recovery point or snapshot to read.
const SOURCE_FIELDS: [FieldName; 2] = [field!(objects.recovery_point), field!(objects.snapshot)];
/// The fields that select a point in time to read.
const POINT_IN_TIME_FIELDS: [FieldName; 2] = [field!(objects.as_of), field!(objects.revision)];
/// The fields that select the second side of a `diff`.
const DIFF_TARGET_FIELDS: [FieldName; 4] = [
    field!(objects.to),
    field!(objects.to_snapshot),
    field!(objects.to_as_of),
    field!(objects.to_revision),
];
const GET_ONLY_FIELDS: [FieldName; 2] = [field!(objects.secrets), field!(objects.as_stored)];

/// A validated request to read Kubernetes objects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectsRequest {
    /// The operation to perform.
    pub mode: Mode,
    /// The snapshot to read. `None` if the caller has a file.
    pub from: Option<RequestedSnapshot>,
    /// The point in time to read. If set, `from` only identifies the etcd cluster.
    pub as_of: Option<PointInTimeSelector>,
    /// The snapshot that `diff` compares with.
    pub to: Option<RequestedSnapshot>,
    /// The point in time that `diff` compares with. If the source is a file, this refers to the
    /// file's history.
    pub to_as_of: Option<PointInTimeSelector>,
    /// The start of the time range for `log`.
    pub since: Option<Timestamp>,
    /// The end of the time range for `log`.
    pub until: Option<Timestamp>,
    /// Limits `find` to recovery points before this time.
    pub before: Option<Timestamp>,
    /// The namespaces to include. Empty means all.
    pub namespaces: BTreeSet<String>,
}

/// A point in etcd's history, with the event field that specified it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PointInTimeSelector {
    /// A time, with one-second resolution.
    Time(Timestamp, FieldName),
    /// An etcd revision in the latest history.
    Revision(i64, FieldName),
}

/// Indicates which databases come from local files instead of snapshots.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct FileInputs {
    /// Whether the source database is a file.
    pub has_source: bool,
    /// Whether the database to compare with is a file.
    pub has_diff_target: bool,
}

/// Returns whether the mode accepts this event field.
#[must_use]
pub fn accepts_field(mode: Mode, field: &str) -> bool {
    let is_among = |fields: &[FieldName]| fields.iter().any(|name| name.as_str() == field);
    if is_among(&COMMON_FIELDS) {
        true
    } else if is_among(&SOURCE_FIELDS) || is_among(&POINT_IN_TIME_FIELDS) {
        mode != Mode::Find && mode != Mode::Log
    } else if is_among(&[
        field!(objects.since),
        field!(objects.until),
        field!(objects.changed_by),
    ]) {
        mode == Mode::Log
    } else if is_among(&GET_ONLY_FIELDS) {
        mode == Mode::Get
    } else if is_among(&DIFF_TARGET_FIELDS) {
        mode == Mode::Diff
    } else {
        mode == Mode::Find
    }
}

impl ObjectsRequest {
    /// Validates an event. An error names the invalid field and the accepted values.
    pub fn from_event(
        event: &Event,
        clusters: &ClusterSet,
        files: FileInputs,
    ) -> Result<Self, Text> {
        let mode = event.mode.unwrap_or(Mode::List);
        if let Some(field) = first_field(event, |field| !accepts_field(mode, field.as_str())) {
            let reason = format!("cannot be combined with mode `{}`", mode.name());
            return Err(field_error(field, reason));
        }
        if files.has_source
            && let Some(field) = first_field(event, |field| SOURCE_FIELDS.contains(field))
        {
            return Err(field_error(
                field,
                "the objects are already read from a file",
            ));
        }
        if files.has_diff_target
            && let Some(field) = first_field(event, |field| DIFF_TARGET_FIELDS.contains(field))
        {
            return Err(field_error(
                field,
                "the objects are already compared with a file",
            ));
        }
        check_mutually_exclusive(
            event,
            &[&SOURCE_FIELDS[..], &POINT_IN_TIME_FIELDS].concat(),
            &POINT_IN_TIME_FIELDS,
        )?;
        check_mutually_exclusive(event, &DIFF_TARGET_FIELDS, &DIFF_TARGET_FIELDS[2..])?;
        let as_of =
            parse_point_in_time(event.as_of.as_deref(), event.revision, POINT_IN_TIME_FIELDS)?;
        let to_fields = [field!(objects.to_as_of), field!(objects.to_revision)];
        let to_as_of =
            parse_point_in_time(event.to_as_of.as_deref(), event.to_revision, to_fields)?;
        let from = if files.has_source {
            None
        } else {
            Some(source(event, clusters)?)
        };
        let to = if mode != Mode::Diff || files.has_diff_target {
            None
        } else if to_as_of.is_none() {
            Some(diff_target(event, clusters)?)
        } else if files.has_source {
            None
        } else {
            Some(parse_point(event, None, clusters)?)
        };
        if mode == Mode::Find && event.name.is_none() && event.selector.is_none() {
            return Err(field_error(
                field!(objects.name),
                "is missing; specify the name of the object to find",
            ));
        }
        let before = parse_time(field!(objects.before), event.before.as_deref())?;
        let since = parse_time(field!(objects.since), event.since.as_deref())?;
        let until = parse_time(field!(objects.until), event.until.as_deref())?;
        check_order(
            (since, field!(objects.since)),
            (until, field!(objects.until)),
        )?;
        Ok(Self {
            mode,
            from,
            as_of,
            to,
            to_as_of,
            since,
            until,
            before,
            namespaces: namespaces(event)?,
        })
    }
}

/// Rejects a time range that ends before it starts.
pub fn check_order<T: PartialOrd + Display>(
    (since, since_field): (Option<T>, FieldName),
    (until, until_field): (Option<T>, FieldName),
) -> Result<(), Text> {
    match (since, until) {
        (Some(since), Some(until)) if until < since => {
            let reason = text!["{until} is before ", since_field, ", which is {since}"];
            Err(field_error(until_field, reason))
        }
        _ => Ok(()),
    }
}

/// Rejects a point-in-time field that is combined with any other of `fields`.
fn check_mutually_exclusive(
    event: &Event,
    fields: &[FieldName],
    time_fields: &[FieldName],
) -> Result<(), Text> {
    let Some(time_field) = first_field(event, |field| time_fields.contains(field)) else {
        return Ok(());
    };
    match first_field(event, |field| {
        fields.contains(field) && *field != time_field
    }) {
        Some(other) => Err(field_error(
            time_field,
            text!["cannot be combined with ", other],
        )),
        None => Ok(()),
    }
}

/// Parses a point in time from a time field or a revision field.
fn parse_point_in_time(
    time: Option<&str>,
    revision: Option<u64>,
    [time_field, revision_field]: [FieldName; 2],
) -> Result<Option<PointInTimeSelector>, Text> {
    if let Some(time) = parse_time(time_field, time)? {
        return Ok(Some(PointInTimeSelector::Time(time, time_field)));
    }
    let Some(revision) = revision else {
        return Ok(None);
    };
    match i64::try_from(revision) {
        Ok(revision @ 1..) => Ok(Some(PointInTimeSelector::Revision(
            revision,
            revision_field,
        ))),
        _ => Err(field_error(
            revision_field,
            "is not an etcd revision: revisions start at 1",
        )),
    }
}

/// The names in `namespace` or in `namespaces`, in lower case, as Kubernetes has them.
fn namespaces(event: &Event) -> Result<BTreeSet<String>, Text> {
    let (field, names) = match (&event.namespace, &event.namespaces) {
        (None, None) => return Ok(BTreeSet::new()),
        (Some(name), None) => (field!(objects.namespace), std::slice::from_ref(name)),
        (None, Some(names)) => (field!(objects.namespaces), names.as_slice()),
        (Some(_), Some(_)) => {
            let reason = text!["cannot be combined with ", field!(objects.namespace)];
            return Err(field_error(field!(objects.namespaces), reason));
        }
    };
    // Reject an empty list, which would otherwise select all namespaces.
    if names.is_empty() {
        return Err(field_error(
            field,
            "is empty. Omit it to select all namespaces",
        ));
    }
    if names.iter().any(|name| name.contains(',')) {
        let reason = text![
            "a name cannot contain a comma. For several names, give a list in ",
            field!(objects.namespaces)
        ];
        return Err(field_error(field, reason));
    }
    Ok(names
        .iter()
        .map(|name| name.trim().to_lowercase())
        .collect())
}

/// The first field that the event has, and for which the condition holds.
fn first_field(event: &Event, condition: impl Fn(&FieldName) -> bool) -> Option<FieldName> {
    event.present().find(condition)
}

/// The snapshot to read.
fn source(event: &Event, clusters: &ClusterSet) -> Result<RequestedSnapshot, Text> {
    match &event.snapshot {
        Some(id) => parse_snapshot(id),
        None => parse_point(event, event.recovery_point.as_deref(), clusters),
    }
}

/// The snapshot that `diff` compares with.
fn diff_target(event: &Event, clusters: &ClusterSet) -> Result<RequestedSnapshot, Text> {
    if let Some(id) = &event.to_snapshot {
        return parse_snapshot(id);
    }
    if event.to.is_none() {
        let reason = text![
            "is missing; specify the recovery point to compare with, or use ",
            field!(objects.to_snapshot),
            ", ",
            field!(objects.to_as_of),
            " or ",
            field!(objects.to_revision)
        ];
        return Err(field_error(field!(objects.to), reason));
    }
    parse_point(event, event.to.as_deref(), clusters)
}

fn parse_snapshot(id: &str) -> Result<RequestedSnapshot, Text> {
    let id = with_field_name(field!(objects.snapshot), SnapshotId::parse(id))?;
    Ok(RequestedSnapshot::Snapshot(id))
}

/// Selects the recovery point at `time` in the event's etcd cluster, which defaults to `main`.
fn parse_point(
    event: &Event,
    time: Option<&str>,
    clusters: &ClusterSet,
) -> Result<RequestedSnapshot, Text> {
    let name = event
        .etcd_cluster
        .as_deref()
        .unwrap_or(defaults::ETCD_CLUSTER);
    let etcd_cluster = fields::parse_etcd_cluster_id(
        event.cluster.as_deref(),
        Some(name),
        clusters,
        "specify the kops cluster or a snapshot",
    )?;
    Ok(RequestedSnapshot::Point {
        etcd_cluster,
        point: parse_recovery_point(time)?,
        member: None,
    })
}

/// Parses a time, assuming UTC if it has no time zone.
fn parse_time(field: FieldName, time: Option<&str>) -> Result<Option<Timestamp>, Text> {
    let Some(time) = time.map(str::trim) else {
        return Ok(None);
    };
    if let Ok(with_zone) = time.parse() {
        return Ok(Some(with_zone));
    }
    if let Ok(without_zone) = time.parse::<DateTime>()
        && let Ok(in_utc) = without_zone.to_zoned(TimeZone::UTC)
    {
        return Ok(Some(in_utc.timestamp()));
    }
    let reason = format!("`{time}` is not a time such as `2026-11-23T14:20:00Z`");
    Err(field_error(field, reason))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn parse_namespaces(event: Value) -> Result<Vec<String>, String> {
        let event = serde_json::from_value(event).unwrap();
        let names = namespaces(&event).map_err(|reason| reason.to_string())?;
        Ok(names.into_iter().collect())
    }

    #[test]
    fn invalid_point_in_time_fields_are_rejected() {
        let time = "2026-11-23T14:20:05Z";
        for (mut event, expected) in [
            (
                json!({"as_of": time, "revision": 7}),
                "as_of: cannot be combined with `revision`",
            ),
            (
                json!({"revision": 7, "recovery_point": "latest"}),
                "with `recovery_point`",
            ),
            (
                json!({"mode": "diff", "to": "latest", "to_revision": 7}),
                "with `to`",
            ),
            (json!({"revision": 0}), "start at 1"),
            (json!({"as_of": "noon"}), "as_of: `noon` is not a time"),
            (json!({"mode": "log", "revision": 7}), "with mode `log`"),
        ] {
            event["cluster"] = "k8s.example.com".into();
            let event = serde_json::from_value(event).unwrap();
            let accepted =
                ObjectsRequest::from_event(&event, &ClusterSet::ALL, FileInputs::default());
            let reason = accepted.unwrap_err().to_string();
            assert!(reason.contains(expected), "{reason}");
        }
    }

    #[test]
    fn namespaces_are_normalized_and_validated() {
        let listed = json!({"namespaces": [" Shop", "payments", "shop"]});
        assert_eq!(parse_namespaces(listed).unwrap(), ["payments", "shop"]);
        for (event, expected) in [
            (json!({"namespace": "a,b"}), "a list in `namespaces`"),
            (json!({"namespaces": []}), "is empty"),
            (json!({"namespace": "a", "namespaces": ["b"]}), "combined"),
        ] {
            let reason = parse_namespaces(event).unwrap_err();
            assert!(reason.contains(expected), "{reason}");
        }
    }
}
