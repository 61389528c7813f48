//! Benchmarks. `make bench` runs most of them, and `bench` without arguments lists them all.
//!
//! A fixed-latency stub replaces EC2 and EBS, so that only the function is measured: its sequential
//! round trips, the skew between an etcd cluster's snapshots, its startup time, its memory use, and
//! how much of a volume it reads.

#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command-line tool prints, and exits if a measurement is invalid"
)]

mod backup;
mod console;
mod copy;
mod export;
mod fleet;
mod history;
mod large_survivor;
mod many_objects;
mod measurement;
mod objects;
mod readiness;
mod recover;
mod restore;
mod rto;
mod survivor;
mod synthetic;
mod undelete;
mod verify;

use std::process::ExitCode;
use std::time::Duration;

#[tokio::main]
async fn main() -> ExitCode {
    // A recovery with real boot times takes longer than any test.
    scenarios::wait::set_hang_timeout(Duration::from_hours(1));
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let targets_met = match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["backup", binary] => backup::bench(binary).await,
        ["console", binary] => console::bench(binary).await,
        ["copy", binary] => Box::pin(copy::bench(binary)).await,
        ["fleet", binary, clusters] => match clusters.parse() {
            Ok(clusters) if clusters > 16 => fleet::bench(binary, clusters).await,
            _ => Err("fleet: expected more than 16 clusters, to reach EC2's limits".to_owned()),
        },
        ["objects", binary] => objects::bench(binary).await,
        ["history", binary] => history::bench(binary, history::DEFAULT_NODES).await,
        ["history", binary, nodes] => match nodes.parse() {
            Ok(nodes @ 1..) => history::bench(binary, nodes).await,
            _ => Err("history: expected a number of nodes".to_owned()),
        },
        ["many", binary, ref before @ ..] if before.len() <= 1 => {
            many_objects::bench(binary, before.first().copied()).map_err(|error| error.to_string())
        }
        ["recover", binary, ref before @ ..] if before.len() <= 1 => {
            Box::pin(recover::bench(binary, before.first().copied())).await
        }
        ["readiness", binary] => Box::pin(readiness::bench(binary)).await,
        ["restore", binary] => Box::pin(restore::bench(binary)).await,
        ["rto", binary] => Box::pin(rto::bench(binary)).await,
        ["survivor", binary] => Box::pin(survivor::bench(binary)).await,
        ["large-survivor", binary] => {
            Box::pin(large_survivor::bench(binary, large_survivor::DEFAULT_DB_MB)).await
        }
        ["large-survivor", binary, megabytes] => match megabytes.parse() {
            Ok(megabytes @ 1..) => Box::pin(large_survivor::bench(binary, megabytes)).await,
            _ => Err("large-survivor: expected a database size in MB".to_owned()),
        },
        ["undelete", binary] => undelete::bench(binary)
            .await
            .map_err(|error| error.to_string()),
        ["verify", binary] => verify::bench(binary).await,
        ["export", binary] => export::bench(binary, None).await,
        ["export", binary, disk] => export::bench(binary, Some(disk)).await,
        _ => Err(
            "usage: bench backup|console|copy|objects|readiness|restore|rto|survivor|undelete|verify|\
             export PROGRAM, bench fleet PROGRAM CLUSTERS, bench history PROGRAM [NODES], bench \
             many|recover PROGRAM [OTHER], bench large-survivor PROGRAM [MB], or bench export \
             PROGRAM DISK, with a larger disk"
                .to_owned(),
        ),
    };
    match targets_met {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(reason) => {
            eprintln!("{reason}");
            ExitCode::FAILURE
        }
    }
}
