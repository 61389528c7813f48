//! Runs a Lambda function against the AWS stub and measures it.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use scenarios::{RunningFunction, TestFunction};
use serde_json::Value;
use stand_in::{AwsStub, StubCall};

/// The `backup` function's timeout in `template.yaml`, one minute below Lambda's maximum.
const INVOCATION_TIMEOUT: Duration = Duration::from_mins(14);

/// Returns the functions' binary that was built next to this CLI.
pub(crate) fn function_binary(cli: &str) -> PathBuf {
    format!("{cli}-bootstrap").into()
}

/// Starts `binary` as a Lambda function with the given environment, pointed at the AWS stub.
pub(crate) async fn start_function(
    name: &str,
    binary: &str,
    aws: &AwsStub,
    env: &[(&str, &str)],
) -> RunningFunction {
    let function = TestFunction::named(name)
        .with_binary(function_binary(binary))
        .with_deployed_name(name)
        .endpoint(aws.url(), "111122223333");
    let function = env.iter().fold(function, |function, (name, value)| {
        function.env(name, value)
    });
    function.env("EVENT_BUS", "").start().await
}

/// Invokes the function and returns its response, or its error and logs.
pub(crate) async fn invoke(function: &RunningFunction, event: Value) -> Result<Value, String> {
    let response = function
        .invoke_with_timeout(INVOCATION_TIMEOUT, event)
        .await;
    response.map_err(|error| format!("{error}\n{}", function.logs().join("\n")))
}

/// Measurements of one run, or a summary of several: the median wall time and the worst of
/// everything else.
#[derive(Clone)]
pub(crate) struct Measurement {
    /// How long each call takes.
    latency: Duration,
    pub(crate) wall: Duration,
    pub(crate) rounds: usize,
    pub(crate) init: Duration,
    pub(crate) peak_mib: f64,
    calls: BTreeMap<String, usize>,
}

impl Measurement {
    /// Collects the measurements of a function that has handled one invocation.
    pub(crate) fn collect(
        function: &RunningFunction,
        received: &[StubCall],
        latency: Duration,
    ) -> Result<Self, String> {
        let mut calls = BTreeMap::new();
        for call in received {
            *calls.entry(call.action.clone()).or_insert(0) += 1;
        }
        let peak = function
            .peak_memory()
            .ok_or("cannot measure peak memory without /proc")?;
        let kib =
            u32::try_from(peak / 1024).map_err(|_| format!("a peak memory of {peak} bytes"))?;
        let (wall, init, peak_mib) = (
            function.run_time(),
            function.init_time(),
            f64::from(kib) / 1024.0,
        );
        Ok(Self {
            latency,
            wall,
            rounds: count_rounds(received, latency),
            init,
            peak_mib,
            calls,
        })
    }

    pub(crate) fn summarize(mut runs: Vec<Self>) -> Self {
        runs.sort_by_key(|run| run.wall);
        let median = runs[runs.len() / 2].clone();
        runs.into_iter().fold(median, |worst, run| Self {
            rounds: worst.rounds.max(run.rounds),
            init: worst.init.max(run.init),
            peak_mib: worst.peak_mib.max(run.peak_mib),
            ..worst
        })
    }

    pub(crate) fn call_count(&self, action: &str) -> usize {
        self.calls.get(action).copied().unwrap_or_default()
    }

    /// Returns the wall time as a multiple of the call latency.
    pub(crate) fn latency_ratio(&self) -> f64 {
        self.wall.div_duration_f64(self.latency)
    }

    /// Prints a row of the table started by [`print_header`], followed by the call counts.
    pub(crate) fn print(&self, case: &str, note: &str) {
        let (wall, init) = (milliseconds(self.wall), milliseconds(self.init));
        let (latency_ratio, rounds, peak) = (self.latency_ratio(), self.rounds, self.peak_mib);
        println!(
            "{case:<24}{wall:>9.0}{latency_ratio:>14.2}{rounds:>8}{init:>9.1}{peak:>10.1}  {note}"
        );
        let calls: Vec<String> = self
            .calls
            .iter()
            .map(|(action, count)| format!("{action} {count}"))
            .collect();
        println!("  {}", calls.join(", "));
    }
}

pub(crate) fn print_header(latency: Duration) {
    println!("Each call takes {} ms.\n", latency.as_millis());
    println!("case                      wall ms  wall/latency  rounds  init ms  peak MiB");
}

/// Counts sequential round trips. A call's round is one higher than the highest round among the
/// calls that had completed when it arrived.
fn count_rounds(calls: &[StubCall], latency: Duration) -> usize {
    let mut rounds: Vec<usize> = Vec::new();
    for call in calls {
        let completed = calls
            .iter()
            .zip(&rounds)
            .filter(|(earlier, _)| earlier.received_at + latency <= call.received_at);
        rounds.push(1 + completed.map(|(_, round)| *round).max().unwrap_or_default());
    }
    rounds.into_iter().max().unwrap_or_default()
}

/// A benchmark target: its name, upper limit and measured value.
pub(crate) type BenchTarget = (&'static str, f64, f64);

/// Prints a table of the targets and returns whether all are met.
pub(crate) fn print_targets(targets: &[BenchTarget]) -> bool {
    println!("\n{:<44}{:>10}{:>10}", "target", "at most", "is");
    for (name, limit, actual) in targets {
        let verdict = if actual <= limit { "ok" } else { "missed" };
        println!("{name:<44}{limit:>10.0}{actual:>10.1}  {verdict}");
    }
    println!();
    targets.iter().all(|(_, limit, actual)| actual <= limit)
}

pub(crate) fn milliseconds(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e3
}

pub(crate) fn to_f64(count: usize) -> f64 {
    u32::try_from(count).map_or(f64::MAX, f64::from)
}

/// Returns the peak resident memory of a running process, in KiB.
pub(crate) fn peak_kib(pid: u32) -> Option<usize> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    status
        .split_once("VmHWM:")?
        .1
        .split_whitespace()
        .next()?
        .parse()
        .ok()
}
