//! An experiment that checks that restored etcd clusters start.
//!
//! The volumes of real etcd members are cloned at different times under write load. `backup`,
//! `verify` and `restore` process each set of clones. Real etcd then starts on these volumes twice:
//! in the planned stages, and with all members together.
//!
//! `prove TOOLS WORK [sets=N]` needs root and its own namespaces, so run it with
//! `tools/prove/make`. It fails if a cluster is unhealthy after the planned start, or after a
//! simultaneous start that `verify` reported as safe.

#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command line tool prints"
)]

mod corrupt_member;
mod lab;
mod point;
mod restored_cluster;
mod tally;
mod trial;

use std::error::Error;
use std::panic;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use lab::{ClonedSet, EtcdLab};
use scenarios::{LocalAws, wait};
use tally::{ExperimentResults, SetResults};

/// A result whose error is a user-facing message.
type ProveResult<T = ()> = Result<T, Box<dyn Error>>;

/// Write rates to test, in writes per second across all members.
const WRITE_RATES: [u32; 2] = [20, 200];
/// Seconds between the first and the last member's clone.
const SKEWS: [f64; 3] = [0.02, 2.0, 60.0];

#[tokio::main]
async fn main() -> ExitCode {
    // The harness reports errors by panicking. Print only the message, without the source location.
    panic::set_hook(Box::new(|info| {
        eprintln!(
            "\nThe proof failed: {}",
            info.payload_as_str().unwrap_or("a panic")
        );
    }));
    // An experiment with real etcd takes longer than any test.
    wait::set_hang_timeout(Duration::from_hours(1));
    match Box::pin(prove()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("\nThe proof failed: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn prove() -> ProveResult {
    let started_at = Instant::now();
    let (tools, work, sets) = parse_args()?;
    let mut lab = EtcdLab::open(&tools, &work)?;
    let mut tally = ExperimentResults::default();
    let mut last = None;
    for rate in WRITE_RATES {
        let load = lab.run_load(rate, &SKEWS, sets).await?;
        let (version, achieved_rate, sets) =
            (&load.etcd_version, load.achieved_rate, load.sets.len());
        println!(
            "\netcd {version}, {achieved_rate:.0} writes a second through three members; {sets} sets"
        );
        for set in load.sets {
            let results = Box::pin(run_trials(&mut lab, &set)).await?;
            results.print(&set);
            tally.record(rate, &set, results);
            // Keep the last set for the corrupt member experiment.
            if let Some(previous) = last.replace(set) {
                lab.delete_clones(&previous).await?;
            }
        }
    }
    println!();
    tally.print();
    println!(
        "\nOne member's snapshot is corrupt: the other two are restored, and it joins empty\n"
    );
    corrupt_member::prove(&mut lab, &last.ok_or("there is no set")?).await?;
    println!(
        "\nIt took {:.0} min.",
        started_at.elapsed().as_secs_f64() / 60.0
    );
    tally.check()
}

/// Starts a set of clones in the planned stages, and then with all members together.
async fn run_trials(lab: &mut EtcdLab, set: &ClonedSet) -> ProveResult<SetResults> {
    let account = LocalAws::real_time_account();
    let planned = Box::pin(trial::start_as_planned(lab, &account, set)).await?;
    account.clear_disks().await;
    let simultaneous = trial::start_simultaneously(lab, set).await?;
    Ok(SetResults {
        planned,
        simultaneous,
    })
}

/// Parses the arguments: the etcd binary directory, an empty directory for the volumes, and the
/// number of sets per rate and skew.
fn parse_args() -> ProveResult<(PathBuf, PathBuf, u32)> {
    const USAGE: &str = "prove TOOLS WORK [sets=N]";
    let mut args = std::env::args().skip(1);
    let (tools, work) = (args.next().ok_or(USAGE)?, args.next().ok_or(USAGE)?);
    let sets = args
        .next()
        .map_or(Some(10), |arg| arg.strip_prefix("sets=")?.parse().ok());
    Ok((
        tools.into(),
        work.into(),
        sets.filter(|sets| *sets > 0).ok_or(USAGE)?,
    ))
}
