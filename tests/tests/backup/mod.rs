//! End-to-end tests of the `backup` function. Its rules are unit tested in
//! `functions/core/src/backup/tests`.

mod bad_input;
mod deletion;
mod discovery;
mod effectively_once;
mod failures;
mod manual;
mod metrics_and_events;
pub(crate) mod new_data;
mod policies;
mod prune;
mod schedule;

use scenarios::contract::has_warning;
use scenarios::{LocalAccount, RunningFunction, TestFunction, clock, events};
use serde_json::Value;

/// Starts the `backup` function with default settings.
async fn start_backup(account: &LocalAccount) -> RunningFunction {
    TestFunction::named("backup").account(account).start().await
}

/// Starts the `backup` function with one environment variable set.
async fn start_backup_with(account: &LocalAccount, name: &str, value: &str) -> RunningFunction {
    TestFunction::named("backup")
        .account(account)
        .env(name, value)
        .start()
        .await
}

/// Returns the start of the hour `hours` hours before the scenario started.
pub(crate) fn hours_ago(hours: i64) -> String {
    let start = clock::start_time().as_second();
    jiff::Timestamp::from_second(start - start % 3600 - hours * 3600)
        .unwrap()
        .to_string()
}

/// Builds the scheduled event for the slot `hours` hours ago.
pub(crate) fn scheduled_event(hours: i64) -> Value {
    events::scheduled(&hours_ago(hours))
}

/// Returns an etcd cluster's recovery point from a backup result.
fn find_point<'a>(result: &'a Value, etcd_cluster: &str) -> &'a Value {
    let mut points = result["recovery_points"].as_array().unwrap().iter();
    points
        .find(|point| point["etcd_cluster"] == etcd_cluster)
        .unwrap_or_else(|| panic!("{etcd_cluster} should have a recovery point: {result}"))
}

/// Returns `field` for each member of an etcd cluster in a backup result, in member order.
fn member_fields<'a>(result: &'a Value, etcd_cluster: &str, field: &str) -> Vec<&'a str> {
    let members = find_point(result, etcd_cluster)["members"]
        .as_array()
        .unwrap();
    members
        .iter()
        .map(|member| member[field].as_str().unwrap_or("null"))
        .collect()
}

/// Returns `field` for each pruned snapshot in a backup result, oldest first.
fn pruned_fields<'a>(result: &'a Value, field: &str) -> Vec<&'a str> {
    result["pruned"]
        .as_array()
        .unwrap()
        .iter()
        .map(|pruned| pruned[field].as_str().unwrap())
        .collect()
}
