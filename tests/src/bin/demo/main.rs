//! Demonstrates the main job, the optional recoveries, and a restore in a standby region. The
//! functions run behind the Lambda runtime API, against simulated AWS.

#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command line tool prints"
)]
#![allow(
    clippy::expect_used,
    reason = "the demo fails by panicking, like the test harness"
)]

mod main_job;
mod output;
mod recoveries;
mod replacement;
mod standby;
mod whole_cluster;

use std::panic;
use std::process::ExitCode;

use jiff::{RoundMode, TimestampRound, Unit};
use scenarios::{LocalAws, clock};

const CLUSTER: &str = "k8s.example.com";

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    // The harness reports errors by panicking. Print only the message, without the source location.
    panic::set_hook(Box::new(|info| {
        eprintln!(
            "\nThe demo failed: {}",
            info.payload_as_str().unwrap_or("a panic")
        );
    }));
    tokio::spawn(demo())
        .await
        .map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
}

async fn demo() {
    // The test of this demo passes `--simulated-clock`. It is not the default, because the
    // simulated clock requires Linux.
    let new_account = if std::env::args().any(|argument| argument == "--simulated-clock") {
        LocalAws::account
    } else {
        LocalAws::real_time_account
    };
    // The first account starts the simulated clock.
    let first_account = new_account();
    let this_hour = TimestampRound::new()
        .smallest(Unit::Hour)
        .mode(RoundMode::Floor);
    let this_hour = clock::now()
        .round(this_hour)
        .expect("the time should be in range");
    main_job::show(&first_account, this_hour).await;
    whole_cluster::show(&new_account(), this_hour).await;
    recoveries::show(&new_account(), this_hour).await;
    standby::show(&new_account(), this_hour).await;
}
