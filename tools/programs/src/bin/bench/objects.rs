//! Benchmarks `objects` reading every key of a 435 MB database from a snapshot.
//!
//! The baseline locates the file as `verify` does, then fetches as many blocks as the file has, at
//! the allowed concurrency. It checks each block's SHA-256, as every EBS client must, and discards
//! the block.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use ring::digest::{SHA256, digest};
use scenarios::disk::{BLOCK_SIZE, LargeDisk};
use serde_json::json;
use stand_in::AwsStub;

use crate::measurement::{
    Measurement, invoke, milliseconds, print_header, print_targets, start_function, to_f64,
};
use crate::verify::{LATENCY, SNAPSHOT, measure_inspection, start_stub};

pub(crate) const FETCH_CONCURRENCY: usize = 16;
const RUNS: usize = 3;

/// Runs the benchmark and returns whether all targets are met.
pub(crate) async fn bench(binary: &str) -> Result<bool, String> {
    let disk = LargeDisk::load("large-3.5");
    println!("objects: counts all keys in a snapshot's database.");
    print_header(LATENCY);
    let inspection = measure_inspection(binary, &disk).await?;
    inspection.print("examining it first", "");
    let bytes = disk.ground_truth["export"]["bytes"]
        .as_u64()
        .and_then(|bytes| usize::try_from(bytes).ok());
    let blocks = bytes
        .ok_or("the fixture's JSON has no `export`")?
        .div_ceil(BLOCK_SIZE);
    let (mut runs, mut fetches) = (Vec::new(), Vec::new());
    for _ in 0..RUNS {
        runs.push(run(binary, &disk).await?);
        fetches.push(
            time_fetch(&disk, blocks)
                .await
                .map_err(|error| error.to_string())?,
        );
    }
    fetches.sort_unstable();
    let (measured, baseline) = (
        Measurement::summarize(runs),
        inspection.wall + fetches[RUNS / 2],
    );
    measured.print("objects", &format!("the db has {blocks} blocks"));
    let latency_floor =
        inspection.wall + LATENCY.mul_f64(to_f64(blocks.div_ceil(FETCH_CONCURRENCY)));
    println!(
        "fetch only: {:.0} ms; latency only: {:.0} ms",
        milliseconds(baseline),
        milliseconds(latency_floor)
    );
    Ok(print_targets(&[
        ("peak memory, MiB", 256.0, measured.peak_mib),
        (
            "percent of the fetch time",
            130.0,
            100.0 * measured.wall.div_duration_f64(baseline),
        ),
    ]))
}

async fn run(binary: &str, disk: &LargeDisk) -> Result<Measurement, String> {
    let ebs = start_stub(disk).await;
    let function = start_function(
        "objects",
        binary,
        &ebs,
        &[("CONCURRENCY", &FETCH_CONCURRENCY.to_string())],
    )
    .await;
    let response = invoke(&function, json!({"mode": "list", "snapshot": SNAPSHOT})).await?;
    if response["objects"][0]["count"]
        .as_u64()
        .is_none_or(|count| count == 0)
    {
        return Err(format!("nothing was found: {response}"));
    }
    Measurement::collect(&function, &ebs.calls(), LATENCY)
}

/// Measures the time to fetch `blocks` blocks from a new EBS stub.
pub(crate) async fn time_fetch(disk: &LargeDisk, blocks: usize) -> io::Result<Duration> {
    time_fetch_from(&start_stub(disk).await, disk, blocks).await
}

/// Measures the time to fetch `blocks` blocks from `ebs`. Uses raw sockets instead of an HTTP
/// library, because the benchmark is built without optimizations.
pub(crate) async fn time_fetch_from(
    ebs: &AwsStub,
    disk: &LargeDisk,
    blocks: usize,
) -> io::Result<Duration> {
    let indexes: Vec<u64> = disk.blocks.keys().copied().take(blocks).collect();
    let address = ebs.url().trim_start_matches("http://").to_owned();
    let timed = move || {
        let started = Instant::now();
        thread::scope(|scope| {
            let parts = indexes.chunks(blocks.div_ceil(FETCH_CONCURRENCY));
            let threads: Vec<_> = parts
                .map(|part| scope.spawn(|| fetch(&address, part)))
                .collect();
            threads.into_iter().try_for_each(|thread| {
                thread
                    .join()
                    .map_err(|_| io::Error::other("a thread panicked"))?
            })
        })?;
        Ok(started.elapsed())
    };
    tokio::task::spawn_blocking(timed).await?
}

fn fetch(address: &str, indexes: &[u64]) -> io::Result<()> {
    let (mut connection, mut block) = (
        BufReader::new(TcpStream::connect(address)?),
        vec![0; BLOCK_SIZE],
    );
    for index in indexes {
        let call =
            format!("GET /snapshots/{SNAPSHOT}/blocks/{index} HTTP/1.1\r\nHost: ebs\r\n\r\n");
        connection.get_mut().write_all(call.as_bytes())?;
        let mut head = String::new();
        while connection.read_line(&mut head)? > "\r\n".len() {}
        connection.read_exact(&mut block)?;
        if !head.contains(&aws_smithy_types::base64::encode(digest(&SHA256, &block))) {
            return Err(io::Error::other(format!(
                "block {index} has the wrong checksum"
            )));
        }
    }
    Ok(())
}
