//! Benchmarks `verify` on a 20 GiB volume with a 450 MB database. The volume was copied under load,
//! so its journal has to be replayed.

use std::time::Duration;

use scenarios::disk::{BLOCK_SIZE, LargeDisk};
use serde_json::{Value, json};
use stand_in::{AwsStub, StubFleet};

use crate::measurement::{
    Measurement, invoke, print_header, print_targets, start_function, to_f64,
};

/// Approximate in-region latency of an EBS block read or an S3 part upload.
pub(crate) const LATENCY: Duration = Duration::from_millis(20);
/// The ID of the AWS stub's first snapshot.
pub(crate) const SNAPSHOT: &str = "snap-00000000000000001";

/// Starts an AWS stub with one slot of snapshots, all backed by `disk`.
pub(crate) async fn start_stub(disk: &LargeDisk) -> AwsStub {
    let fleet = StubFleet::with_clusters(1).with_hourly_snapshots("2026-11-23T03:00:00Z", 1);
    AwsStub::serve_disk(fleet, disk, LATENCY).await
}

struct VerifyCase {
    name: &'static str,
    deep: bool,
    concurrency: &'static str,
    runs: usize,
}

const CASES: [VerifyCase; 4] = [
    VerifyCase {
        name: "16 calls at once",
        deep: false,
        concurrency: "16",
        runs: 5,
    },
    VerifyCase {
        name: "unlimited calls",
        deep: false,
        concurrency: "256",
        runs: 5,
    },
    VerifyCase {
        name: "one call at a time",
        deep: false,
        concurrency: "1",
        runs: 1,
    },
    VerifyCase {
        name: "deep, 16 at once",
        deep: true,
        concurrency: "16",
        runs: 1,
    },
];

/// Runs the benchmark and returns whether all targets are met.
pub(crate) async fn bench(binary: &str) -> Result<bool, String> {
    let disk = LargeDisk::load("large-3.5");
    println!(
        "verify: a volume of {} GiB, {} blocks in use.",
        disk.volume_gib,
        disk.blocks.len()
    );
    print_header(LATENCY);
    let volume = to_f64(usize::try_from(disk.volume_gib << 30).unwrap_or(usize::MAX) / BLOCK_SIZE);
    let percent_of_volume =
        |measured: &Measurement| to_f64(measured.call_count("GetSnapshotBlock")) * 100.0 / volume;
    let mut summaries = Vec::new();
    for case in CASES {
        let mut runs = Vec::new();
        for _ in 0..case.runs {
            runs.push(
                run(binary, &disk, &case)
                    .await
                    .map_err(|reason| format!("{}: {reason}", case.name))?,
            );
        }
        let summary = Measurement::summarize(runs);
        summary.print(
            case.name,
            &format!("{:.2} % of the volume", percent_of_volume(&summary)),
        );
        summaries.push(summary);
    }
    let usual = &summaries[0];
    let peak = summaries
        .iter()
        .map(|measured| measured.peak_mib)
        .fold(0.0, f64::max);
    Ok(print_targets(&[
        (
            "shallow, percent of the volume",
            2.0,
            percent_of_volume(usual),
        ),
        ("highest peak memory, MiB", 256.0, peak),
        // Finding the files takes ten sequential round trips, and replaying the ext4 journal takes
        // ten more. The remaining round trips read 155 blocks, 16 at a time.
        ("rounds, 16 at once", 30.0, to_f64(usual.rounds)),
        (
            "wall time / round-trip time",
            2.0,
            usual.latency_ratio() / to_f64(usual.rounds),
        ),
    ]))
}

/// Measures the default shallow inspection of `disk`, which other operations also start with.
pub(crate) async fn measure_inspection(
    binary: &str,
    disk: &LargeDisk,
) -> Result<Measurement, String> {
    run(binary, disk, &CASES[0]).await
}

async fn run(binary: &str, disk: &LargeDisk, case: &VerifyCase) -> Result<Measurement, String> {
    let ebs = start_stub(disk).await;
    let function =
        start_function("verify", binary, &ebs, &[("CONCURRENCY", case.concurrency)]).await;
    let result = invoke(&function, json!({"snapshot": SNAPSHOT, "deep": case.deep})).await?;
    check_findings(&result["members"][0], &disk.ground_truth)?;
    Measurement::collect(&function, &ebs.calls(), LATENCY)
}

/// Compares the findings with those of etcd's own tools.
fn check_findings(actual: &Value, truth: &Value) -> Result<(), String> {
    for (field, expected) in [
        ("verdict", &truth["expected"]["verdict"]),
        ("revision", &truth["revision"]),
        ("consistent_index", &truth["consistent_index"]),
        ("wal_last_index", &truth["wal_last_index"]),
        ("cluster_id", &truth["cluster_id"]),
    ] {
        if actual[field] != *expected {
            return Err(format!("{field} should be {expected}, got {actual}"));
        }
    }
    Ok(())
}
