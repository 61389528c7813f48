//! Tests of stored data. `tests/released` records the account state and the files that each release
//! produced (see its README). The current functions must handle all of it.

mod accepted_data;
pub(crate) mod cases;
mod executions;
mod joint;
mod normalization;
mod points;
mod record;
mod recoveries;
mod replacements;
mod resources;
mod restores;
mod saved_files;
mod standby;
mod tampering;
mod verdicts;

use scenarios::{LocalAccount, LocalAws, RunningFunction, TestFunction};
use serde_json::{Value, json};

use cases::{ReleasedCase, cases, first_case};

const CLUSTER: &str = "k8s.example.com";
const MEMBERS: [&str; 3] = ["a", "b", "c"];

/// Returns the recovery points of version 0.1, the only ones that need migration.
pub(crate) fn v0_1_points() -> ReleasedCase {
    first_case("0.1", "points")
}

fn latest_release_points() -> ReleasedCase {
    cases("points").pop().unwrap()
}

/// Creates a simulated account in the state that `case` recorded.
pub(crate) async fn load_account(case: &ReleasedCase) -> LocalAccount {
    load_account_with_volumes(case, &case["account"]["volumes"]).await
}

/// Creates a simulated account in the state that `case` recorded, but with the given volumes.
async fn load_account_with_volumes(case: &ReleasedCase, volumes: &Value) -> LocalAccount {
    let account = LocalAws::account();
    let mut recorded = case["account"].clone();
    recorded["volumes"] = volumes.clone();
    account.load_state(&recorded).await;
    account
}

fn main_event(fields: Value) -> Value {
    scenarios::events::for_etcd_cluster(CLUSTER, "main", fields)
}

/// Starts the `backup` function with default settings, except for a retention of four recovery
/// points.
async fn start_backup(account: &LocalAccount) -> RunningFunction {
    TestFunction::named("backup")
        .account(account)
        .env("RETENTION", "keep-last=4")
        .start()
        .await
}

/// Whether protokube, etcd-manager and kops accept the restored volumes.
fn is_accepted(result: &Value) -> bool {
    result["acceptance"]
        .as_object()
        .is_some_and(|programs| programs.values().all(|accepts| accepts == "ok"))
}

async fn start_restore(account: &LocalAccount) -> RunningFunction {
    TestFunction::named("restore")
        .account(account)
        .start()
        .await
}

/// Migrates any old recovery points, as described in docs/upgrade.md.
async fn migrate(account: &LocalAccount) -> Value {
    start_backup(account)
        .await
        .invoke(json!({"migrate": true}))
        .await
        .unwrap()
}
