//! Scenarios for an operator who uses only the Lambda console's Test tab.

mod cases;
mod copied_volumes;
mod current_settings;
mod documented_events;
mod incident;
mod journeys;
mod late_start;
mod late_undo;
mod midnight;
mod named_time;
mod new_etcd;
mod next_steps;
mod one_member;
pub(crate) mod operator;
mod pasting;
mod questions;
mod real_commands;
mod real_etcd;
mod recommended_data;
pub(crate) mod single_node;
mod summary_model;
mod typed_input;
mod typed_minute;
mod whole_cluster;
mod zone_outages;
mod zones;

use scenarios::{KopsCluster, LocalAccount, RunningFunction, TestFunction};
use serde_json::Value;

use crate::backup::hours_ago;
use crate::etcds::CLUSTER;

/// The number of response lines that an operator is assumed to read.
const VISIBLE_LINES: usize = 40;

/// The stack's functions.
struct LambdaConsole {
    backup: RunningFunction,
    verify: RunningFunction,
    plan: RunningFunction,
    restore: RunningFunction,
}

impl LambdaConsole {
    async fn start(account: &LocalAccount) -> Self {
        let start = |function: TestFunction| function.account(account).start();
        Self {
            backup: start(TestFunction::named("backup")).await,
            verify: start(TestFunction::named("verify")).await,
            plan: start(TestFunction::plan()).await,
            restore: start(TestFunction::named("restore")).await,
        }
    }
}

/// Copies an event, with its key, from the first lines of the function's last response.
#[track_caller]
fn copy_event(function: &RunningFunction, key: &str) -> Value {
    let output = function.console_output();
    let first_lines: Vec<&str> = output.lines().take(VISIBLE_LINES).collect();
    let first_lines = first_lines.join("\n");
    let event = first_lines
        .split_once(&format!("\n  \"{key}\": {{"))
        .and_then(|(_, rest)| rest.split_once("\n  }"));
    let Some((fields, _)) = event else {
        panic!("`{key}` does not end within these lines:\n{first_lines}")
    };
    serde_json::from_str(&format!("{{\"{key}\": {{{fields}}}}}")).unwrap()
}

/// Creates a three-member cluster with a verified recovery point, then deletes the volumes of
/// `members`.
async fn cluster_with_lost_members<'a>(
    account: &'a LocalAccount,
    members: &[&str],
) -> KopsCluster<'a> {
    let mut cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(account)
        .await;
    cluster
        .past_point("main", &hours_ago(1))
        .with_staged_start()
        .await;
    for member in members {
        cluster.destroy_volume("main", member).await;
    }
    cluster
}

/// Attaches the members' volumes to new nodes, backdated by more than a minute.
async fn start_nodes(account: &LocalAccount) {
    let mut volumes = account.volumes().await;
    volumes.retain(|volume| {
        volume
            .tags
            .keys()
            .any(|key| key.starts_with("k8s.io/etcd/"))
    });
    let ids: Vec<&str> = volumes.iter().map(|volume| volume.id.as_str()).collect();
    account.attach_backdated(&ids, 90).await;
}

async fn stop_nodes(account: &LocalAccount) {
    for volume in account.volumes().await {
        if volume
            .tags
            .keys()
            .any(|key| key.starts_with("k8s.io/etcd/"))
            && volume.instance.is_some()
        {
            account.detach(&volume.id).await;
        }
    }
}
