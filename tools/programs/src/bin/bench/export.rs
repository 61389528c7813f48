//! Benchmarks `export` as it reads, checks, compresses and uploads a 435 MB database.
//!
//! The baseline measures only the unavoidable call latency and CPU time. It inspects the snapshot,
//! and then runs three tasks concurrently on as many blocks as `export` handles: one fetches
//! blocks, one compresses them, and one hashes and stores them.

use std::fs::File;
use std::io::{self, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use flate2::Compression;
use flate2::write::GzEncoder;
use ring::digest::{Context, SHA256};
use scenarios::disk::LargeDisk;
use serde_json::{Value, json};
use tokio::task::spawn_blocking;

use crate::measurement::{
    Measurement, invoke, milliseconds, print_header, print_targets, start_function,
};
use crate::objects::{FETCH_CONCURRENCY, time_fetch_from};
use crate::verify::{LATENCY, SNAPSHOT, start_stub};

const STORE: &str = "s3://backups/{cluster}/backups/etcd/{etcd_cluster}";
const RUNS: usize = 3;
const MIB: f64 = 1024.0 * 1024.0;

/// Runs the benchmark and returns whether all targets are met. `disk` is the path of an optional
/// disk image outside the repository.
pub(crate) async fn bench(binary: &str, disk: Option<&str>) -> Result<bool, String> {
    let disk = disk.map_or_else(|| LargeDisk::load("large-3.5"), LargeDisk::from_path);
    println!("export: a snapshot's database.");
    print_header(LATENCY);
    let (mut runs, mut inspections, mut response) = (Vec::new(), Vec::new(), json!(null));
    for _ in 0..RUNS {
        let run = run(binary, &disk).await?;
        runs.push(run.export);
        inspections.push(run.inspection);
        response = run.response;
    }
    let (measured, inspection) = (
        Measurement::summarize(runs),
        Measurement::summarize(inspections),
    );
    let mib = |bytes: &str| response[bytes].as_f64().unwrap_or_default() / MIB;
    let (db, compressed) = (mib("db_bytes"), mib("bytes"));
    let blocks =
        measured.call_count("GetSnapshotBlock") - inspection.call_count("GetSnapshotBlock");
    let mut copies = Vec::new();
    for _ in 0..RUNS {
        let copy = time_baseline_copy(&disk, blocks).await;
        copies.push(copy.map_err(|error| error.to_string())?);
    }
    copies.sort_unstable();
    let baseline = inspection.wall + copies[RUNS / 2];
    inspection.print("examining it first", "");
    measured.print(
        "export",
        &format!("db {db:.0} MiB, compressed {compressed:.0} MiB"),
    );
    println!("the bare work: {:.0} ms", milliseconds(baseline));
    let percent_of_baseline = 100.0 * measured.wall.div_duration_f64(baseline);
    Ok(print_targets(&[
        ("peak memory, MiB", 256.0, measured.peak_mib),
        ("percent of the baseline", 130.0, percent_of_baseline),
    ]))
}

struct ExportMeasurement {
    export: Measurement,
    /// The cost of inspection alone, measured by exporting the snapshot a second time. The function
    /// inspects the snapshot and then refuses, because the store already has the export.
    inspection: Measurement,
    response: Value,
}

async fn run(binary: &str, disk: &LargeDisk) -> Result<ExportMeasurement, String> {
    let aws = start_stub(disk).await;
    let concurrency = FETCH_CONCURRENCY.to_string();
    let function = start_function(
        "export",
        binary,
        &aws,
        &[("STORE", STORE), ("CONCURRENCY", &concurrency)],
    )
    .await;
    let event = json!({"snapshot": SNAPSHOT, "allow_degraded": true});
    let response = invoke(&function, event.clone()).await?;
    if response["revision"] != disk.ground_truth["revision"] {
        return Err(format!(
            "expected revision {}, got {}",
            disk.ground_truth["revision"], response["revision"]
        ));
    }
    let first = aws.calls();
    let export = Measurement::collect(&function, &first, LATENCY)?;
    let again = function.invoke(event).await;
    if again
        .err()
        .is_none_or(|refused| refused.error_type != "AlreadyExported")
    {
        return Err("the same snapshot was exported twice".to_owned());
    }
    let inspection = Measurement::collect(&function, &aws.calls()[first.len()..], LATENCY)?;
    Ok(ExportMeasurement {
        export,
        inspection,
        response,
    })
}

/// Measures the time to fetch `blocks` blocks while two threads process as many blocks from memory.
/// One thread compresses them, and the other hashes them and writes them to a file.
async fn time_baseline_copy(disk: &LargeDisk, blocks: usize) -> io::Result<Duration> {
    let in_memory: Arc<[_]> = disk.blocks.values().take(blocks).cloned().collect();
    let ebs = start_stub(disk).await;
    let path = std::env::temp_dir().join(format!("bench-export-{}", std::process::id()));
    let mut file = File::create(&path)?;
    std::fs::remove_file(path)?;

    let started = Instant::now();
    let to_compress = Arc::clone(&in_memory);
    let compressing = spawn_blocking(move || {
        let mut gzip = GzEncoder::new(io::sink(), Compression::new(1));
        for block in to_compress.iter() {
            gzip.write_all(block)?;
        }
        gzip.finish().map(drop)
    });
    let storing = spawn_blocking(move || {
        let mut hash = Context::new(&SHA256);
        for block in in_memory.iter() {
            hash.update(block);
            file.write_all(block)?;
        }
        file.write_all(hash.finish().as_ref())?;
        io::Result::Ok(file)
    });
    time_fetch_from(&ebs, disk, blocks).await?;
    compressing.await??;
    let _file_closed_after_timing = storing.await??;
    Ok(started.elapsed())
}
