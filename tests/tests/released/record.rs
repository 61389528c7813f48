//! Records the account state that a release's functions produce. Run by `make record`.

use std::collections::BTreeMap;

use scenarios::cli::TestShell;
use scenarios::{
    DiskFixture, KopsCluster, LocalAccount, LocalAws, RunningFunction, TestFunction, events,
};
use serde_json::{Value, json};

use super::cases::{ReleasedCase, add, cases, find_equivalent, first_case};
use super::{
    CLUSTER, MEMBERS, accepted_data, executions, joint, load_account, main_event, recoveries,
    replacements, standby, v0_1_points,
};

const DAY: &str = "2026-11-22T";

async fn start_function(name: &str, account: &LocalAccount) -> RunningFunction {
    TestFunction::named(name).account(account).start().await
}

/// Creates twelve hourly recovery points, verifies the latest and pins the third. The members' data
/// comes from `set`, a fixture set of real volumes.
async fn create_hourly_points(account: &LocalAccount, set: &str) {
    account.freeze_clock("2026-11-21T12:00:00Z").await;
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .cloud_labels([("team", "platform")])
        .create(account)
        .await;
    let backup = start_function("backup", account).await;
    for hour in 0..12 {
        let slot = format!("{DAY}{hour:02}:00:00Z");
        account
            .freeze_clock(&format!("{DAY}{hour:02}:00:02Z"))
            .await;
        backup.invoke(events::scheduled(&slot)).await.unwrap();
    }
    for snapshot in account.snapshots().await {
        let slot = &snapshot.tags["etcd-backup/recovery-point"];
        if *slot == format!("{DAY}02:00:00Z") {
            account
                .tag(
                    &snapshot.id,
                    &scenarios::tags::from_pairs([("etcd-backup/keep", "true")]),
                )
                .await;
        }
        let member = MEMBERS
            .into_iter()
            .find(|member| cluster.volume("main", member) == snapshot.volume)
            .unwrap();
        account
            .put_disk(&snapshot.id, &DiskFixture::from_set(set, member).blocks)
            .await;
    }
    let verify = start_function("verify", account).await;
    verify
        .invoke(main_event(
            json!({"recovery_point": format!("{DAY}11:00:00Z")}),
        ))
        .await
        .unwrap();
}

/// Plans a restore that replaces all volumes, and returns its `apply` event.
async fn plan_rollback(restore: &RunningFunction) -> Value {
    let event = main_event(
        json!({"mode": "plan", "recovery_point": format!("{DAY}11:00:00Z"), "replace": true}),
    );
    let plan = restore.invoke(event).await.unwrap();
    assert!(plan["apply"].is_object(), "{plan:#}");
    plan["apply"].clone()
}

#[tokio::test]
#[ignore = "writes files"]
async fn record() {
    let account = LocalAws::account();
    create_hourly_points(&account, "3.5-close-0").await;
    let recording = json!({"account": account.dump_state().await});
    add("points", [recording.clone()]);
    // The recorded restores refer to snapshots by ID, so they must start from the stored copy of
    // these points.
    let points = find_equivalent("points", &recording);

    add("restored", [record_finished_restore(&points).await]);
    add("stopped", [record_stopped_restores().await]);
    add("between", [record_between_stages().await]);
    add("migrated", [record_migration().await]);
    add("saved", [record_saved_files().await]);
    joint::record().await;
    standby::record().await;
    recoveries::record().await;
    executions::record().await;
    replacements::record().await;
    accepted_data::record().await;
    record_source_cases();
}

/// Adds the cases printed by the scripts in `tools/stack`. Each line is a JSON object that maps
/// kinds to cases.
fn record_source_cases() {
    let path = std::env::var_os("SOURCE_CASES").expect("`make record` should set SOURCE_CASES");
    let printed = std::fs::read_to_string(path).unwrap();
    for line in printed.lines() {
        let kinds: BTreeMap<String, Vec<Value>> = serde_json::from_str(line).unwrap();
        for (kind, values) in kinds {
            add(&kind, values);
        }
    }
}

/// Records the volumes after a restore, along with its `apply` and `undo` events.
async fn record_finished_restore(points: &ReleasedCase) -> Value {
    let account = load_account(points).await;
    let restore = start_function("restore", &account).await;
    let event = plan_rollback(&restore).await;
    let result = restore.invoke(event.clone()).await.unwrap();
    let volumes = account.dump_state().await["volumes"].take();
    json!({"points": points.version, "apply": event, "undo": result["undo"], "volumes": volumes})
}

/// Records the recovery points of version 0.1 after this release has migrated them.
async fn record_migration() -> Value {
    let account = load_account(&v0_1_points()).await;
    start_function("backup", &account)
        .await
        .invoke(json!({"migrate": true}))
        .await
        .unwrap();
    json!({"account": account.dump_state().await})
}

/// Records the files that `--save` writes during a two-stage restore, each with the volumes at that
/// time.
async fn record_saved_files() -> Value {
    let account = LocalAws::account();
    create_hourly_points(&account, "3.5-skewed-1").await;
    let shell = TestShell::new(&account);
    let mut recorded = json!({"account": account.dump_state().await});
    let plan = format!("plan --cluster {CLUSTER} --etcd-cluster main --replace");
    for (name, command) in [
        ("plan", plan.as_str()),
        ("first", "apply plan"),
        ("second", "apply first --allow-unattached"),
    ] {
        shell.run_json(&format!("{command} --save {name}")).await;
        let file = std::fs::read_to_string(shell.file(name)).unwrap();
        recorded[name] = json!({"file": file, "volumes": account.dump_state().await["volumes"]});
    }
    recorded
}

/// Records the account between the two stages of a restore, and the events in the first stage's
/// response.
async fn record_between_stages() -> Value {
    let account = LocalAws::account();
    create_hourly_points(&account, "3.5-skewed-1").await;
    let restore = start_function("restore", &account).await;
    let first = restore.invoke(plan_rollback(&restore).await).await.unwrap();
    assert!(first["then"].is_object(), "{first:#}");
    json!({"account": account.dump_state().await, "then": first["then"], "undo": first["undo"]})
}

/// Records interrupted restores. They are slow to replay, so they reuse the recovery points of the
/// previous case, and count as new only if the restore itself has changed.
async fn record_stopped_restores() -> Value {
    let previous = cases("stopped").pop().unwrap();
    let points = first_case(previous.text("points"), "points");
    let states = record_crashed_applies(&points["account"]).await;
    json!({"points": points.version, "states": states})
}

/// Crashes an apply at each call in turn, and records the event and the resulting volumes. Calls
/// that change nothing are skipped.
async fn record_crashed_applies(points: &Value) -> Value {
    let (mut stopped, mut last) = (Vec::new(), points["volumes"].clone());
    for calls in 0.. {
        let account = LocalAws::account();
        account.load_state(points).await;
        let restore = start_function("restore", &account).await;
        let event = plan_rollback(&restore).await;
        account.clear_calls().await;
        account
            .fail_next("*")
            .after(calls)
            .drop_request()
            .always()
            .await;
        let has_finished = tokio::select! {
            _ = restore.invoke(event.clone()) => true,
            () = account.wait_for_calls_finished(calls as usize + 1) => {
                restore.kill(&account).await;
                false
            }
        };
        if has_finished {
            break;
        }
        account.clear_faults().await;
        let volumes = account.dump_state().await["volumes"].clone();
        // Compare only tag keys, because each plan has a different ID.
        let keys = |volumes: &Value| {
            let keys = |volume: &Value| {
                volume["tags"]
                    .as_object()
                    .unwrap()
                    .keys()
                    .cloned()
                    .collect::<Vec<String>>()
            };
            volumes
                .as_array()
                .unwrap()
                .iter()
                .map(keys)
                .collect::<Vec<_>>()
        };
        if keys(&volumes) != keys(&last) {
            stopped.push(json!({"apply": event, "volumes": volumes}));
        }
        last = volumes;
    }
    json!(stopped)
}
