//! Runs the dashboard locally, with a browser, a page that imitates CloudWatch, the real function
//! binaries and simulated AWS.
//!
//! `dashboard clicks FOLDER` clicks through a restore of lost volumes, its undo, a recovery of
//! real etcd members, a member replacement and a restore in a standby region, and fails if any of
//! them goes wrong. `dashboard pictures FOLDER` takes the manual's screenshots. Run both through
//! the Makefile.

#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command line tool prints"
)]

mod recovery;
mod replacement;
mod restore;
mod server;
mod standby;

use std::error::Error;
use std::panic;
use std::process::ExitCode;

use recovery::LostQuorumFixture;
use scenarios::{LocalAws, browser};

/// A result whose error is a user-facing message.
type DashboardResult<T = ()> = Result<T, Box<dyn Error>>;

#[tokio::main]
async fn main() -> ExitCode {
    // The harness reports errors by panicking. Print only the message, without the source location.
    panic::set_hook(Box::new(|info| {
        eprintln!(
            "\nThe dashboard failed: {}",
            info.payload_as_str().unwrap_or("a panic")
        );
    }));
    match run().await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("\nThe dashboard failed: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run() -> DashboardResult {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [script @ ("clicks" | "pictures"), directory] =
        arguments.iter().map(String::as_str).collect::<Vec<_>>()[..]
    else {
        return Err("run: make test-console, or: make pictures".into());
    };
    std::fs::create_dir_all(directory)?;
    let takes_screenshots = script == "pictures";
    let url = restore::serve(LocalAws::real_time_account(), takes_screenshots).await?;
    browser::run(&format!("{script}.mjs"), &[&url, directory]).await?;

    let account = LocalAws::real_time_account();
    let lost_quorum = LostQuorumFixture::set_up(&account).await?;
    let result = if takes_screenshots {
        lost_quorum.run_browser_task("pictures", directory).await
    } else {
        // A replacement mostly waits between snapshots, so it runs beside the others.
        let other_account = LocalAws::real_time_account();
        let standby_account = LocalAws::real_time_account();
        tokio::try_join!(
            Box::pin(lost_quorum.recover_in_browser(directory)),
            Box::pin(replacement::replace_in_browser(&other_account, directory)),
            Box::pin(standby::restore_in_browser(&standby_account, directory))
        )
        .map(drop)
    };
    account.close().await;
    result
}
