//! The scene in which one member loses its volume and is replaced.

use std::convert::Infallible;
use std::time::Duration;

use jiff::Timestamp;
use scenarios::control_plane::ControlPlane;
use scenarios::executions::STEP_TIMEOUT;
use scenarios::{LocalAccount, clock};
use serde_json::json;

use crate::output::{DemoFunction, print_email};

/// Longer than a replacement waits between two rounds of snapshots.
const CLOCK_JUMP: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Plays the scene with the account's clock set to `start`, and leaves that clock frozen.
pub(crate) async fn replace_member(
    account: &LocalAccount,
    cluster: &ControlPlane<'_>,
    start: Timestamp,
) {
    let recover = DemoFunction::start("recover", cluster.recover_function(), account).await;
    println!(
        "# One of three members loses its volume. You replace it, and get the result by email."
    );
    account.freeze_clock(&start.to_string()).await;
    cluster.destroy_volumes("main", &["b"]).await;
    let replacement = async {
        let planned = recover.send(json!({"replace_member": "b"})).await;
        println!("\n> recover (the event under `apply`)");
        let started = recover.function.invoke(planned["apply"].clone()).await;
        started.unwrap_or_else(|error| panic!("{error}"));
        let mut execution = account.wait_for_execution().await;
        execution.finish(&recover.function, STEP_TIMEOUT).await
    };
    let result = tokio::select! {
        result = replacement => result,
        never = skip_waits(account, start) => match never {},
    };
    print_email(&result["mail"]);
    assert!(result["failed"] == false, "the replacement should succeed");
}

/// Advances the account's clock after each round of snapshots, which saves the viewer a minute.
async fn skip_waits(account: &LocalAccount, mut now: Timestamp) -> Infallible {
    let mut seen = 0;
    loop {
        clock::sleep(POLL_INTERVAL).await;
        let snapshots = account.calls("CreateSnapshot").await.len();
        now += if snapshots > seen {
            CLOCK_JUMP
        } else {
            POLL_INTERVAL
        };
        seen = snapshots;
        account.freeze_clock(&now.to_string()).await;
    }
}
