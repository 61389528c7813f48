//! Benchmarks `objects log` and `objects get --as-of` replaying an hour between two snapshots. The
//! baseline only fetches the blocks of both databases and the WAL.

mod volumes;
mod workload;

use std::io;
use std::process::Stdio;
use std::time::{Duration, Instant};

use jiff::{SignedDuration, Timestamp};
use scenarios::REGION;
use scenarios::disk::BLOCK_SIZE;
use serde_json::Value;
use stand_in::{AwsStub, StubFleet};
use tokio::process::Command;
use tokio::time::sleep;

use self::volumes::HistoryVolumes;
use self::workload::{CONFIG_MAP_UPDATES, DELETED_NAMESPACE, INCIDENT_SECOND, SimulatedHour};
use crate::measurement::{milliseconds, peak_kib, print_targets, to_f64};
use crate::objects::{FETCH_CONCURRENCY, time_fetch};
use crate::synthetic::object::{CONFIG_MAPS_PER_NAMESPACE, namespace_name};
use crate::verify::LATENCY;

/// The cluster size that the targets assume.
pub(crate) const DEFAULT_NODES: u64 = 100;
const RUNS: usize = 3;
/// The assumed terminal width.
const TERMINAL_COLUMNS: usize = 80;
/// The name of the AWS stub's first cluster.
const CLUSTER: &str = "k8s-000.example.com";
/// How often peak memory is sampled while the process runs. The value cannot be read once the
/// process has exited.
const MEMORY_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Measurements of one command run, or the median time and peak memory of several.
#[derive(Clone, Copy)]
struct CommandMeasurement {
    wall: Duration,
    peak_mb: f64,
    blocks: usize,
    /// Number of terminal lines in the output, after wrapping.
    lines: usize,
}

/// The measurements for one simulated hour.
struct HistoryMeasurements {
    fetch_baseline: Duration,
    log: CommandMeasurement,
    log_text: CommandMeasurement,
    get: CommandMeasurement,
}

#[derive(Clone, Copy)]
enum BenchQuery {
    Log,
    /// `objects log` with human-readable output.
    LogText,
    Get,
}

/// Runs the benchmark and returns whether all targets are met.
pub(crate) async fn bench(binary: &str, nodes: u64) -> Result<bool, String> {
    println!(
        "history: an hour of {nodes} nodes. Each call takes {} ms.\n",
        LATENCY.as_millis()
    );
    let now = Timestamp::now().as_second();
    let this_hour = Timestamp::from_second(now - now % 3600).map_err(|error| error.to_string())?;
    let usual_hour = SimulatedHour {
        start: this_hour - SignedDuration::from_hours(2),
        nodes,
        load_factor: 1,
    };
    let busy_hour = SimulatedHour {
        load_factor: 10,
        ..usual_hour
    };
    let usual = measure(binary, usual_hour)
        .await
        .map_err(|error| error.to_string())?;
    let busy = measure(binary, busy_hour)
        .await
        .map_err(|error| error.to_string())?;

    let percent_of_baseline =
        |run: CommandMeasurement| 100.0 * run.wall.div_duration_f64(usual.fetch_baseline);
    let growth = |busy: CommandMeasurement, usual: CommandMeasurement| {
        busy.wall.div_duration_f64(usual.wall)
    };
    Ok(print_targets(&[
        (
            "log, percent of the fetch time",
            150.0,
            percent_of_baseline(usual.log),
        ),
        (
            "get, percent of the fetch time",
            200.0,
            percent_of_baseline(usual.get),
        ),
        ("log, peak memory, MB", 250.0, usual.log.peak_mb),
        ("log, lines of output", 40.0, to_f64(usual.log_text.lines)),
        ("get, peak memory, MB", 200.0, usual.get.peak_mb),
        (
            "log, time ratio with ten times the WAL",
            12.0,
            growth(busy.log, usual.log),
        ),
        (
            "get, time ratio with ten times the WAL",
            12.0,
            growth(busy.get, usual.get),
        ),
    ]))
}

async fn measure(binary: &str, hour: SimulatedHour) -> io::Result<HistoryMeasurements> {
    let HistoryVolumes {
        earlier,
        later,
        sizes,
    } = HistoryVolumes::build(hour)?;
    let block_count =
        |bytes: u64| usize::try_from(bytes.div_ceil(BLOCK_SIZE as u64)).map_err(io::Error::other);
    let earlier_blocks = block_count(sizes.earlier_db)?;
    let later_blocks = block_count(sizes.later_db + sizes.wal)?;
    println!(
        "{} MB of WAL, between databases of {} and {} MB",
        sizes.wal / 1_000_000,
        sizes.earlier_db / 1_000_000,
        sizes.later_db / 1_000_000
    );

    let after_both_points = hour.start + SignedDuration::from_hours(2);
    let fleet =
        StubFleet::with_clusters(1).with_hourly_snapshots(&after_both_points.to_string(), 2);
    let aws = AwsStub::serve_two_disks(fleet, &earlier, &later, LATENCY).await;
    let mut baselines = Vec::new();
    let mut logs = Vec::new();
    let mut gets = Vec::new();
    // Interleave the runs, so that machine noise affects them equally.
    for _ in 0..RUNS {
        baselines.push(
            time_fetch(&earlier, earlier_blocks).await? + time_fetch(&later, later_blocks).await?,
        );
        logs.push(BenchQuery::Log.run(binary, &aws, hour).await?);
        gets.push(BenchQuery::Get.run(binary, &aws, hour).await?);
    }
    baselines.sort_unstable();
    let case = HistoryMeasurements {
        fetch_baseline: baselines[RUNS / 2],
        log: CommandMeasurement::summarize(logs),
        log_text: BenchQuery::LogText.run(binary, &aws, hour).await?,
        get: CommandMeasurement::summarize(gets),
    };
    println!(
        "  fetch only   {:>8.0} ms, {} blocks",
        milliseconds(case.fetch_baseline),
        earlier_blocks + later_blocks
    );
    case.log.print("objects log");
    case.get.print("objects get");
    Ok(case)
}

impl CommandMeasurement {
    fn summarize(mut runs: Vec<Self>) -> Self {
        runs.sort_by_key(|run| run.wall);
        Self {
            peak_mb: runs.iter().map(|run| run.peak_mb).fold(0.0, f64::max),
            ..runs[runs.len() / 2]
        }
    }

    fn print(self, name: &str) {
        println!(
            "  {name:<13}{:>8.0} ms, {} blocks, {:.0} MB of memory",
            milliseconds(self.wall),
            self.blocks,
            self.peak_mb
        );
    }
}

impl BenchQuery {
    fn arguments(self, hour: SimulatedHour) -> String {
        match self {
            Self::Log => "objects log --json".to_owned(),
            Self::LogText => "objects log".to_owned(),
            Self::Get => format!(
                "objects get -n {} --as-of {} --json",
                namespace_name(DELETED_NAMESPACE),
                hour.time(INCIDENT_SECOND - 10)
            ),
        }
    }

    /// Returns whether `output` lists the deleted namespace's `ConfigMap`s. The output of
    /// `objects log` must also include every change, and no other deletion.
    fn is_correct_output(self, output: &str, hour: SimulatedHour) -> bool {
        let response: Value = serde_json::from_str(output).unwrap_or_default();
        let changes = response["changes"].as_array().map_or(0, Vec::len) as u64;
        let is_complete_log = response["deletions"][1].is_null()
            && changes == CONFIG_MAP_UPDATES * hour.nodes * hour.load_factor;
        let objects = match self {
            Self::LogText => return output.starts_with("1 deletion and "),
            Self::Log if !is_complete_log => return false,
            Self::Log => &response["deletions"][0]["objects"],
            Self::Get => &response["items"],
        };
        let objects = objects.as_array().into_iter().flatten();
        let config_maps = objects.filter(|object| object["kind"] == "ConfigMap");
        config_maps.count() as u64 == CONFIG_MAPS_PER_NAMESPACE
    }

    async fn run(
        self,
        binary: &str,
        aws: &AwsStub,
        hour: SimulatedHour,
    ) -> io::Result<CommandMeasurement> {
        let arguments = self.arguments(hour);
        let blocks_before = blocks_sent(aws);
        let started = Instant::now();
        let program = Command::new(binary)
            .args(arguments.split(' '))
            .args(["--cluster", CLUSTER])
            .env_clear()
            .env("AWS_ENDPOINT_URL", aws.url())
            .env("AWS_EC2_METADATA_DISABLED", "true")
            .env("AWS_ACCESS_KEY_ID", "local")
            .env("AWS_SECRET_ACCESS_KEY", "local")
            .env("AWS_REGION", REGION)
            .env("CONCURRENCY", FETCH_CONCURRENCY.to_string())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        let pid = program.id();
        let mut exited = std::pin::pin!(program.wait_with_output());
        let mut kib = 0;
        let output = loop {
            tokio::select! {
                output = &mut exited => break output?,
                () = sleep(MEMORY_POLL_INTERVAL) => kib = pid.and_then(peak_kib).unwrap_or(kib),
            }
        };
        let wall = started.elapsed();

        let stdout = String::from_utf8_lossy(&output.stdout);
        if !output.status.success() || !self.is_correct_output(&stdout, hour) {
            let stderr = String::from_utf8_lossy(&output.stderr);
            return Err(io::Error::other(format!(
                "{arguments} returned unexpected output: {stderr}"
            )));
        }
        Ok(CommandMeasurement {
            wall,
            peak_mb: to_f64(kib) * 1024.0 / 1e6,
            blocks: blocks_sent(aws) - blocks_before,
            lines: stdout
                .lines()
                .map(|line| line.len().div_ceil(TERMINAL_COLUMNS).max(1))
                .sum(),
        })
    }
}

fn blocks_sent(aws: &AwsStub) -> usize {
    let calls = aws.calls();
    let is_block = |call: &&stand_in::StubCall| call.action == "GetSnapshotBlock";
    calls.iter().filter(is_block).count()
}
