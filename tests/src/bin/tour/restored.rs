//! Sends events to `restore`.

use etcd_backup_core::contract::restore::{Outcome, RestoreResult};
use scenarios::contract::read;
use scenarios::{RunningFunction, events};
use serde::Serialize;
use serde_json::{Value, json};

use crate::Demo;
use crate::scene::CLUSTER;

/// An event about one of the cluster's etcd clusters, with these fields.
pub(crate) fn about(etcd: &str, fields: Value) -> Value {
    events::about(CLUSTER, etcd, fields)
}

/// Plans, applies or undoes, and checks the outcome.
pub(crate) async fn invoke(
    restore: &RunningFunction,
    event: &impl Serialize,
    outcome: Outcome,
) -> Demo<RestoreResult> {
    let result: RestoreResult = read(restore.invoke(json!(event)).await?)?;
    if result.outcome != outcome {
        return Err(format!("restore answers {} instead of {outcome}", result.outcome).into());
    }
    Ok(result)
}
