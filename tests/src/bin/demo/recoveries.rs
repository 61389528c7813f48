//! The optional `recover` function repairs a cluster that loses one and then two of three volumes.

use jiff::{SignedDuration, Timestamp};
use scenarios::control_plane::{ControlPlane, Joining};
use scenarios::executions::STEP_TIMEOUT;
use scenarios::{KopsCluster, LocalAccount, TestFunction, events};
use serde_json::json;

use crate::CLUSTER;
use crate::output::{DemoFunction, print_email};
use crate::replacement::replace_member;

pub(crate) async fn show(account: &LocalAccount, this_hour: Timestamp) {
    println!(
        "\n# That was the main job. With `Recover=on`, the stack can also handle the nodes for you."
    );
    let last_hour = (this_hour - SignedDuration::from_hours(1)).to_string();
    account.freeze_clock(&last_hour).await;
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(account)
        .await
        .start()
        .await;
    cluster.enable_member_replacement(Joining::Automatic).await;
    back_up_silently(account, &last_hour).await;

    replace_member(account, &cluster, this_hour - SignedDuration::from_mins(50)).await;
    back_up_silently(account, &this_hour.to_string()).await;
    account.reset_clock().await;
    recover(account, &cluster).await;
}

/// Takes and verifies an hourly backup.
async fn back_up_silently(account: &LocalAccount, hour: &str) {
    account.freeze_clock(hour).await;
    for (name, event) in [
        ("backup", events::scheduled(hour)),
        (
            "verify",
            json!({"cluster": CLUSTER, "etcd_cluster": "main"}),
        ),
    ] {
        let function = TestFunction::named(name).account(account).start().await;
        let response = function.invoke(event).await;
        response.unwrap_or_else(|error| panic!("{error}"));
    }
}

async fn recover(account: &LocalAccount, cluster: &ControlPlane<'_>) {
    let recover = DemoFunction::start("recover", cluster.recover_function(), account).await;
    println!("\n# Two of the three volumes are deleted. You recover from the surviving member.");
    cluster.destroy_volumes("main", &["a", "b"]).await;
    let planned = recover.send(json!({})).await;
    recover
        .send_labeled("(the event under `apply`)", planned["apply"].clone())
        .await;

    let mut execution = account.wait_for_execution().await;
    let result = execution.finish(&recover.function, STEP_TIMEOUT).await;
    print_email(&result["mail"]);
    assert!(result["failed"] == false, "the recovery should succeed");
}
