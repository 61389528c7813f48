//! The function `export`. Its event is sent by hand, by a schedule, or by `verify` when a recovery
//! point is sound.

use etcd_backup_core::contract::advice::{Text, about};
use etcd_backup_core::contract::export::Answer;
use etcd_backup_core::contract::notification::{DetailType, SOURCE};
use etcd_backup_core::export::{Event, Exports, Request, Settings};
use etcd_backup_core::model::ec2::ids::{Cluster, EtcdCluster, EtcdClusterId};
use etcd_backup_core::model::ec2::slot::Slot;
use etcd_backup_core::model::trial;
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use super::event::{accepted, is_scheduled, read};
use super::run::{Call, Function};
use crate::aws::fit::answer;
use crate::operations::export::Export;
use crate::operations::{Operation, Stopped};

/// The used fields of the event that `verify` sends.
#[derive(Deserialize)]
struct Announced {
    cluster: String,
    etcd_cluster: String,
    recovery_point: String,
}

impl Function for Export {
    const UNTOUCHED: &str = ". No backup and no command was written";

    fn accepted(&self) -> String {
        accepted(
            Event::FIELDS,
            "; from EventBridge: `Etcd Snapshot Verified`, or a scheduled event",
        )
    }

    async fn handle(&self, event: Value, Call { run, .. }: Call<'_>) -> Result<Value, Stopped> {
        let request = if is_scheduled(&event) {
            let time = event["time"]
                .as_str()
                .and_then(|time| time.parse::<Timestamp>().ok());
            time.map(Request::Watch)
                .ok_or_else(|| about("time", "is missing or not a time"))
        } else if event["source"] == SOURCE
            && event["detail-type"] == DetailType::SnapshotVerified.name()
        {
            verified(event["detail"].clone(), &self.config.settings).map_err(Text::from)
        } else {
            self.accept(read(event)?, run)
        };
        let answered = self.run(request.map_err(Stopped::invalid)?, run).await?;
        let warnings = match &answered {
            Answer::Export(result) => &result.warnings,
            Answer::Restore(result) => &result.warnings,
            Answer::List(result) => &result.warnings,
            Answer::Watch(result) => &result.warnings,
            Answer::Nothing(result) => &result.warnings,
        };
        for warning in warnings {
            tracing::warn!("{warning}");
        }
        Ok(answer(&answered))
    }
}

fn verified(detail: Value, settings: &Settings) -> Result<Request, String> {
    if settings.exports == Exports::Off {
        return Ok(Request::Other(
            "`EXPORT` is `off`: snapshots are exported only by hand".to_owned(),
        ));
    }
    let announced: Announced =
        serde_json::from_value(detail).map_err(|error| format!("detail: {error}"))?;
    let etcd_cluster = Cluster::parse(&announced.cluster).and_then(|cluster| {
        Ok(EtcdClusterId {
            cluster,
            name: EtcdCluster::parse(&announced.etcd_cluster)?,
        })
    });
    let (Ok(etcd_cluster), Some(slot)) = (etcd_cluster, Slot::parse(&announced.recovery_point))
    else {
        return Err("detail: names no recovery point".to_owned());
    };
    Ok(if trial::is_cluster(&announced.cluster) {
        Request::Other(format!(
            "{} belongs to a trial, which leaves nothing in the store",
            etcd_cluster.cluster
        ))
    } else if settings.clusters.contains(&etcd_cluster.cluster) {
        Request::Verified(etcd_cluster, slot)
    } else {
        Request::Other(format!("{} is not one of CLUSTERS", etcd_cluster.cluster))
    })
}
