//! Parses event fields that several functions share. Errors name the invalid field and its accepted
//! values.

use std::fmt::Display;

use etcd_backup_contract::advice::{Text, field_error};
use etcd_backup_contract::fields::FieldName;
use etcd_backup_contract::{defaults, field};

use super::ids::{EtcdClusterId, Region, Zone};
use super::scope::{ClusterSet, parse_etcd_cluster};
use super::slot::Slot;

/// The recovery point that an event requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PointSelector {
    /// The latest point that the function can use.
    Latest,
    /// The point for the given slot.
    Slot(Slot),
}

/// Parses an event's recovery point field.
pub(crate) fn parse_recovery_point(time: Option<&str>) -> Result<PointSelector, Text> {
    let time = time.unwrap_or(defaults::LATEST);
    if time.eq_ignore_ascii_case(defaults::LATEST) {
        return Ok(PointSelector::Latest);
    }
    let Some(slot) = Slot::parse(time) else {
        let reason =
            format!("`{time}` is neither `latest` nor a time such as `2026-11-23T02:00:00Z`");
        return Err(field_error(field!(restore.recovery_point), reason));
    };
    Ok(PointSelector::Slot(slot))
}

/// Parses `cluster` and `etcd_cluster`. `missing_hint` is the advice to show if either is missing.
pub(crate) fn parse_etcd_cluster_id(
    cluster: Option<&str>,
    etcd_cluster: Option<&str>,
    clusters: &ClusterSet,
    missing_hint: &str,
) -> Result<EtcdClusterId, Text> {
    let missing = |field: FieldName| field_error(field, format!("is missing; {missing_hint}"));
    let Some(cluster) = cluster else {
        return Err(missing(field!(restore.cluster)));
    };
    let cluster = clusters.resolve(cluster)?;
    let Some(name) = etcd_cluster else {
        return Err(missing(field!(restore.etcd_cluster)));
    };
    let name = parse_etcd_cluster(name)?;
    Ok(EtcdClusterId { cluster, name })
}

/// Parses `cluster` and `etcd_cluster`, which defaults to `main`.
pub(crate) fn parse_etcd_cluster_or_default(
    cluster: Option<&str>,
    etcd_cluster: Option<&str>,
    clusters: &ClusterSet,
) -> Result<EtcdClusterId, Text> {
    let etcd_cluster = etcd_cluster.unwrap_or(defaults::ETCD_CLUSTER);
    parse_etcd_cluster_id(
        cluster,
        Some(etcd_cluster),
        clusters,
        "specify the kops cluster or a snapshot",
    )
}

/// Parses an event's `source_region`.
pub(crate) fn parse_source_region(region: Option<&str>) -> Result<Option<Region>, Text> {
    let parse = |region| with_field_name(field!(restore.source_region), Region::parse(region));
    region.map(parse).transpose()
}

/// Parses an Availability Zone.
pub(crate) fn parse_zone(field: FieldName, zone: &str) -> Result<Zone, Text> {
    if let Ok(region) = Region::parse(zone) {
        let reason = format!("`{region}` is a region; specify a zone in it, such as `{region}a`");
        return Err(field_error(field, reason));
    }
    if let Some((region, letter)) = zone.rsplit_once('-')
        && letter.len() == 1
        && Region::parse(region).is_ok()
    {
        let reason = format!("`{zone}` is not a zone; did you mean `{region}{letter}`?");
        return Err(field_error(field, reason));
    }
    with_field_name(field, Zone::parse(zone))
}

/// Parses the maximum number of entries to list per etcd cluster.
pub(crate) fn limit(limit: Option<u32>) -> Result<usize, Text> {
    match limit.unwrap_or(defaults::LIMIT) {
        0 => Err(field_error(
            field!(restore.limit),
            "0 lists nothing; specify 1 or more",
        )),
        limit => Ok(limit as usize),
    }
}

/// Adds the field's name to an error.
pub(crate) fn with_field_name<T, E: Display>(
    field: FieldName,
    parsed: Result<T, E>,
) -> Result<T, Text> {
    parsed.map_err(|error| field_error(field, error.to_string()))
}
