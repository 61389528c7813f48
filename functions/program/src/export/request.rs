//! The event: sent by hand, by a schedule, or by `verify` when a recovery point is sound.

use etcd_backup_core::contract::notification::{DetailType, SOURCE};
use etcd_backup_core::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId};
use etcd_backup_core::ec2::slot::Slot;
use etcd_backup_core::export::{Event, Exports, Request, Settings};
use etcd_backup_core::trial;
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use crate::lambda::FunctionError;
use crate::lambda::event::{accepted, invalid, is_scheduled, read};

/// What AWS sends.
const FROM_AWS: &str = "; from EventBridge: `Etcd Snapshot Verified`, or a scheduled event";

/// The used fields of the event that `verify` sends.
#[derive(Deserialize)]
struct Announced {
    cluster: String,
    etcd_cluster: String,
    recovery_point: String,
}

/// Reads an event.
pub(crate) fn parse(event: Value, settings: &Settings) -> Result<Request, FunctionError> {
    let accepted = &accepted(Event::FIELDS, FROM_AWS);
    let is = |source: &str, detail_type: &str| event["source"] == source && event["detail-type"] == detail_type;
    if is_scheduled(&event) {
        let time = event["time"].as_str().and_then(|time| time.parse::<Timestamp>().ok());
        return time.map(Request::Watch).ok_or_else(|| invalid("time: is missing or not a time", accepted));
    }
    if is(SOURCE, DetailType::SnapshotVerified.name()) {
        return verified(event["detail"].clone(), settings).map_err(|why| invalid(why, accepted));
    }
    let event: Event = read(event, accepted)?;
    Request::accept(&event, &settings.clusters).map_err(|why| invalid(why, accepted))
}

fn verified(detail: Value, settings: &Settings) -> Result<Request, String> {
    if settings.exports == Exports::Off {
        return Ok(Request::Other("`EXPORT` is `off`: snapshots are exported only by hand".to_owned()));
    }
    let announced: Announced = serde_json::from_value(detail).map_err(|error| format!("detail: {error}"))?;
    let etcd_cluster = Cluster::parse(&announced.cluster)
        .and_then(|cluster| Ok(EtcdClusterId { cluster, name: EtcdCluster::parse(&announced.etcd_cluster)? }));
    let (Ok(etcd_cluster), Some(slot)) = (etcd_cluster, Slot::parse(&announced.recovery_point)) else {
        return Err("detail: names no recovery point".to_owned());
    };
    Ok(if trial::is_cluster(&announced.cluster) {
        Request::Other(format!("{} belongs to a trial, which leaves nothing in the store", etcd_cluster.cluster))
    } else if settings.clusters.contains(&etcd_cluster.cluster) {
        Request::Verified(etcd_cluster, slot)
    } else {
        Request::Other(format!("{} is not one of CLUSTERS", etcd_cluster.cluster))
    })
}
