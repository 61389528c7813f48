//! Labels the buttons that plan a restore or verify a point, with all that their events decide.

use etcd_backup_contract::advice::fields;
use etcd_backup_contract::humanize::{format_list, format_utc};
use etcd_backup_contract::recover::Recover;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::{defaults, field, verify};
use jiff::Timestamp;

const DISCARDS: &str = "that discards the volumes' data";

/// Returns the label for a `plan` event. `shown` are the parts of the page's own event, if it is a plan.
pub(super) fn plan_label(event: &Event, shown: &[Event]) -> String {
    let parts = event.parts();
    let replaced: Vec<&Event> = parts.iter().filter(|it| it.replace == Some(true)).collect();
    let points: Vec<Option<Timestamp>> = parts.iter().map(|it| point(it, shown)).collect();
    let kind = match points[0] {
        None => "manual restore",
        Some(_) if replaced.is_empty() => "restore",
        Some(_) => "rollback",
    };
    let mut label = if points.iter().all(|it| *it == points[0]) {
        format!("Plan a {kind} of {}{}", names(&parts), to(points[0]))
    } else {
        let each = parts.iter().zip(points);
        let each = each.map(|(part, point)| format!("{}{}", names([part]), to(point)));
        format!("Plan a {kind} of {}", format_list(each))
    };
    if let Some(region) = &event.source_region {
        label = format!("{label} from {region}");
    }
    let added = added_options(event, shown);
    if !added.is_empty() {
        label = format!("{label} with {}", format_list(added));
    }
    if replaced.is_empty() {
        return label;
    }
    if replaced.len() < parts.len() {
        return format!("{label} {DISCARDS} of {}", names(replaced));
    }
    format!("{label} {DISCARDS}")
}

/// Returns the label for a `recover` event that plans a recovery or a rollback.
pub(super) fn recovery_label(flags: &Recover) -> String {
    let implied = flags.replace.then_some(defaults::ETCD_CLUSTER);
    let names = flags.etcd_cluster.as_deref().or(implied);
    let names = names.map(|list| format!(" {}", format_list(list.split(','))));
    // A time without seconds is the operator's, and may be that of no point.
    let point = flags
        .time()
        .filter(|time| flags.at == Some(time.to_string()));
    let target = format!("{}{}", names.unwrap_or_default(), to(point));
    if flags.replace {
        format!("Roll back{target}, which discards the volumes' data")
    } else {
        format!("Recover{target}")
    }
}

/// Returns the label for a verification other than the one that a page leads to.
pub(super) fn verify_label(event: &verify::Event) -> String {
    let name = event
        .etcd_cluster
        .as_deref()
        .unwrap_or(defaults::ETCD_CLUSTER);
    match event
        .recovery_point
        .as_ref()
        .and_then(|point| point.parse().ok())
    {
        Some(point) => format!("Verify {name} at {}", format_utc(point)),
        None => format!("Verify {name}"),
    }
}

fn names<'a>(parts: impl IntoIterator<Item = &'a Event>) -> String {
    let name = |part: &'a Event| {
        part.etcd_cluster
            .as_deref()
            .unwrap_or(defaults::ETCD_CLUSTER)
    };
    format_list(parts.into_iter().map(name))
}

fn to(point: Option<Timestamp>) -> String {
    point.map_or_else(String::new, |point| format!(" to {}", format_utc(point)))
}

/// Returns the point that the part names. A time that the operator gave may be that of none.
fn point(part: &Event, shown: &[Event]) -> Option<Timestamp> {
    let parse = |time: &Option<String>| time.as_ref()?.parse::<Timestamp>().ok();
    let is_given = |time: &Timestamp| {
        let mut given = shown.iter().flat_map(|it| [&it.at, &it.next_at]);
        given.any(|given| parse(given) == Some(*time))
    };
    parse(&part.recovery_point).or(parse(&part.at).filter(|time| !is_given(time)))
}

/// Returns the fields that the page's event lacks, and that the label does not otherwise describe.
fn added_options(event: &Event, shown: &[Event]) -> Vec<String> {
    let described = [
        field!(restore.mode),
        field!(restore.cluster),
        field!(restore.etcd_cluster),
        field!(restore.recovery_point),
        field!(restore.at),
        field!(restore.next_at),
        field!(restore.source_region),
        field!(restore.replace),
        field!(restore.also),
    ];
    let known = shown.first().map(fields).unwrap_or_default();
    let mut added = fields(event).0;
    added.retain(|name, _| {
        !known.0.contains_key(name) && described.iter().all(|it| it.as_str() != name)
    });
    added.into_iter().map(|(name, _)| name).collect()
}
