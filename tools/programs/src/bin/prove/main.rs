//! Proves that restored etcds start. We clone the volumes of real etcds at different moments while
//! clients write to them. `backup`, `verify` and `restore` process each set of clones. Then real
//! etcds start on these volumes: once as planned, and once all members at the same time.
//!
//! `prove TOOLS WORK [sets=N]` needs root and its own namespaces, so `tools/prove/make` starts it.
//! The proof fails if an etcd cluster that starts as planned is not whole. It also fails if
//! `verify` judged a set safe in any order, but the etcd cluster is not whole after all members
//! start at once.

#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command line tool prints"
)]

mod empty;
mod lab;
mod point;
mod restored;
mod tally;
mod trial;

use std::error::Error;
use std::panic;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Instant;

use lab::{ClonedSet, Lab};
use scenarios::LocalAws;
use tally::{Tally, Tried};

/// The error is a sentence that says why the proof cannot continue.
type Prove<T = ()> = Result<T, Box<dyn Error>>;

/// Writes per second, to all members together.
const RATES: [u32; 2] = [20, 200];
/// Seconds between the first and the last member's clone.
const SKEWS: [f64; 3] = [0.02, 2.0, 60.0];

#[tokio::main]
async fn main() -> ExitCode {
    // The harness reports errors by panicking. Viewers do not need the source location.
    panic::set_hook(Box::new(|why| {
        eprintln!(
            "\nThe proof failed: {}",
            why.payload_as_str().unwrap_or("a panic")
        );
    }));
    match Box::pin(prove()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("\nThe proof failed: {why}");
            ExitCode::FAILURE
        }
    }
}

async fn prove() -> Prove {
    let began = Instant::now();
    let (tools, work, sets) = options()?;
    let mut lab = Lab::open(&tools, &work)?;
    let mut tally = Tally::default();
    let mut last = None;
    for rate in RATES {
        let load = lab.load(rate, &SKEWS, sets).await?;
        let (etcd, reached, sets) = (&load.etcd, load.reached, load.sets.len());
        println!("\netcd {etcd}, {reached:.0} writes a second through three members; {sets} sets");
        for set in load.sets {
            let tried = tried(&mut lab, &set).await?;
            tried.print(&set);
            tally.add(rate, &set, tried);
            // We keep the last set for the corrupt member.
            if let Some(done) = last.replace(set) {
                lab.drop(&done).await?;
            }
        }
    }
    println!();
    tally.print();
    println!(
        "\nOne member's snapshot is corrupt: the other two are restored, and it joins empty\n"
    );
    empty::prove(&mut lab, &last.ok_or("there is no set")?).await?;
    println!("\nIt took {:.0} min.", began.elapsed().as_secs_f64() / 60.0);
    tally.verdict()
}

/// Starts a set as planned, and then all its members at once.
async fn tried(lab: &mut Lab, set: &ClonedSet) -> Prove<Tried> {
    let account = LocalAws::account_in_real_time();
    let planned = trial::as_planned(lab, &account, set).await?;
    account.forget_disks().await;
    let at_once = trial::at_once(lab, set).await?;
    Ok(Tried { planned, at_once })
}

/// The folder with etcd's binaries, an empty folder for the volumes, and the number of sets for
/// each rate and skew.
fn options() -> Prove<(PathBuf, PathBuf, u32)> {
    const USAGE: &str = "prove TOOLS WORK [sets=N]";
    let mut given = std::env::args().skip(1);
    let (tools, work) = (given.next().ok_or(USAGE)?, given.next().ok_or(USAGE)?);
    let sets = given
        .next()
        .map_or(Some(10), |said| said.strip_prefix("sets=")?.parse().ok());
    Ok((
        tools.into(),
        work.into(),
        sets.filter(|sets| *sets > 0).ok_or(USAGE)?,
    ))
}
