//! Reads the fields that the events of several functions have. An error names the wrong field and
//! what is accepted.

use std::fmt::Display;

use super::ids::{EtcdCluster, EtcdClusterId};
use super::scope::ClusterSet;
use super::slot::Slot;
use crate::contract::advice::{Text, about};
use crate::contract::fields::FieldName;
use crate::field;

/// Which recovery point an event names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WhichPoint {
    /// The newest one that the function can use.
    Latest,
    /// The point of this slot.
    Slot(Slot),
}

/// Reads `recovery_point`.
pub(crate) fn recovery_point(time: Option<&str>) -> Result<WhichPoint, Text> {
    match time {
        None => Ok(WhichPoint::Latest),
        Some(word) if word.eq_ignore_ascii_case("latest") => Ok(WhichPoint::Latest),
        Some(time) => Slot::parse(time).map(WhichPoint::Slot).ok_or_else(|| {
            about(
                field!(restore.recovery_point),
                format!("`{time}` is neither `latest` nor a time such as `2026-11-23T02:00:00Z`"),
            )
        }),
    }
}

/// Reads `cluster` and `etcd_cluster`. `otherwise`: what to do if one of them is missing.
pub(crate) fn etcd_cluster(
    (cluster, etcd_cluster): (Option<&String>, Option<&String>),
    clusters: &ClusterSet,
    otherwise: &str,
) -> Result<EtcdClusterId, Text> {
    let missing = |field: FieldName| about(field, format!("is missing; {otherwise}"));
    let cluster = clusters.named(cluster.ok_or_else(|| missing(field!(restore.cluster)))?)?;
    let etcd_cluster = etcd_cluster.ok_or_else(|| missing(field!(restore.etcd_cluster)))?;
    Ok(EtcdClusterId {
        cluster,
        name: parsed(
            field!(restore.etcd_cluster),
            EtcdCluster::parse(etcd_cluster),
        )?,
    })
}

/// Reads `limit`: how many entries of each etcd cluster a list may have.
pub(crate) fn limit(limit: Option<u32>) -> Result<usize, Text> {
    match limit.unwrap_or(10) {
        0 => Err(about(
            field!(restore.limit),
            "0 lists nothing; give a whole number from 1",
        )),
        limit => Ok(limit as usize),
    }
}

/// Adds the field's name to an error.
pub(crate) fn parsed<T, E: Display>(
    field: impl Into<FieldName>,
    parsed: Result<T, E>,
) -> Result<T, Text> {
    parsed.map_err(|error| about(field, error.to_string()))
}
