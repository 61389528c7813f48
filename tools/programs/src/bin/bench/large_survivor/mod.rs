//! Benchmarks `recover` from a survivor with a large database. Measures data fetched, memory and
//! API downtime for the CLI, the Lambda function, and the CLI over a slow connection.

mod volumes;

use std::collections::BTreeSet;
use std::fs;
use std::pin::pin;
use std::time::Duration;

use jiff::Timestamp;
use scenarios::control_plane::ControlPlane;
use scenarios::disk::BLOCK_SIZE;
use scenarios::executions::STEP_TIMEOUT;
use scenarios::link::ThrottledLink;
use scenarios::{KopsCluster, LocalAccount, LocalAws, RunningFunction};
use serde_json::{Value, json};
use tokio::time::sleep;

use self::volumes::{MemberImages, SURVIVOR};
use crate::backup::LATENCY;
use crate::measurement::{BenchTarget, function_binary, invoke, peak_kib, print_targets, to_f64};
use crate::recover::{BOOT_SECS, SHUTDOWN_SECS};
use crate::survivor::wait_for_quorum;

/// The database size that the targets assume.
pub(crate) const DEFAULT_DB_MB: u64 = 450;
/// Bandwidth of the slow connection, in bits per second.
const SLOW_BANDWIDTH: u32 = 50_000_000;
/// The function's memory limit. This and the disk limit match `template.yaml`.
const MEMORY_MIB: f64 = 2048.0;
const DISK_MIB: f64 = 10_240.0;

const NO_PROCFS_ERROR: &str = "cannot measure peak memory without /proc";

/// Runs the benchmark and returns whether all targets are met.
pub(crate) async fn bench(binary: &str, megabytes: u64) -> Result<bool, String> {
    println!(
        "large-survivor: two of three volumes are lost. A node shuts down in {SHUTDOWN_SECS} s and \
         boots in {BOOT_SECS} s; a call takes {LATENCY:?}; a snapshot completes at once."
    );
    let volumes =
        |megabytes| MemberImages::with_database_size(megabytes).map_err(|error| error.to_string());
    let mut targets = Box::pin(measure_downtime(binary, &volumes(megabytes)?)).await?;
    targets.extend(Box::pin(measure_planning(binary, &volumes(10 * megabytes)?)).await?);
    Ok(print_targets(&targets))
}

async fn measure_downtime(
    binary: &str,
    volumes: &MemberImages,
) -> Result<Vec<BenchTarget>, String> {
    let unthrottled = async {
        let command = measure_cli(binary, volumes, None).await?;
        Ok((command, measure_lambda(binary, volumes).await?))
    };
    // The throttled run mostly waits, so it runs concurrently with the other two.
    let ((fast, function), slow) = tokio::try_join!(
        unthrottled,
        measure_cli(binary, volumes, Some(SLOW_BANDWIDTH))
    )?;
    for (label, run) in [
        ("the command", &fast),
        ("the function", &function),
        ("the command at 50 Mbit/s", &slow),
    ] {
        println!(
            "  {label:<26} down {:>5.1} s, {:.2} times the function; {} MB fetched, {:.2} times the \
             distinct blocks; {:.0} MiB",
            run.down_seconds,
            run.down_seconds / function.down_seconds,
            run.blocks_fetched * BLOCK_SIZE / 1_000_000,
            run.read_amplification,
            run.peak_mib
        );
    }
    let extra_downtime = function.down_seconds - fast.down_seconds;
    Ok(vec![
        (
            "CLI: percent of the distinct blocks",
            110.0,
            fast.read_amplification.max(slow.read_amplification) * 100.0,
        ),
        (
            "command: peak memory, MiB",
            256.0,
            fast.peak_mib.max(slow.peak_mib),
        ),
        (
            "function: extra downtime over the CLI, s",
            5.0,
            extra_downtime,
        ),
    ])
}

/// Measurements of a recovery until a quorum of new nodes has its volumes. The benchmark stops the
/// recovery there, because no etcd runs on these volumes.
struct RecoveryMeasurement {
    down_seconds: f64,
    peak_mib: f64,
    /// The number of block requests, including repeated requests for the same block.
    blocks_fetched: usize,
    /// The ratio of block requests to distinct blocks.
    read_amplification: f64,
}

impl RecoveryMeasurement {
    async fn collect(
        account: &LocalAccount,
        plane: &ControlPlane<'_>,
        down_seconds: f64,
        peak_mib: f64,
    ) -> Result<Self, String> {
        let survivor = plane.kops.volume("main", SURVIVOR);
        if plane.live_volume("main", SURVIVOR).await.as_deref() != Some(survivor) {
            return Err("the recovery has not continued from the survivor".to_owned());
        }
        let calls = account.calls("GetSnapshotBlock").await;
        let distinct: BTreeSet<_> = calls
            .iter()
            .map(|call| (call.param("SnapshotId"), call.param("BlockIndex")))
            .collect();
        Ok(Self {
            down_seconds,
            peak_mib,
            blocks_fetched: calls.len(),
            read_amplification: to_f64(calls.len()) / to_f64(distinct.len()),
        })
    }
}

async fn set_up_quorum_loss<'a>(
    account: &'a LocalAccount,
    binary: &str,
    volumes: &MemberImages,
) -> ControlPlane<'a> {
    let kops = KopsCluster::builder("k8s.example.com").etcd(["main"]);
    let plane = kops.create(account).await.start().await;
    // Keep the simulated members from starting, because they cannot append to a multi-segment WAL.
    plane
        .set_stalled_members(&["main/a", "main/b", "main/c"])
        .await;
    for (member, image) in &volumes.images {
        account
            .set_volume_image(plane.kops.volume("main", member), image)
            .await;
    }
    plane
        .cli()
        .with_binary(binary.into())
        .run_json("backup")
        .await;
    plane.destroy_volumes("main", &["a", "b"]).await;
    let slow_nodes = json!({"shutdown_seconds": SHUTDOWN_SECS, "boot_seconds": BOOT_SECS});
    plane.change_groups("master-", slow_nodes).await;
    account.on_next("*").always().delay_response(LATENCY).await;
    plane
}

async fn measure_cli(
    binary: &str,
    volumes: &MemberImages,
    bits_per_second: Option<u32>,
) -> Result<RecoveryMeasurement, String> {
    let account = LocalAws::real_time_account();
    let plane = set_up_quorum_loss(&account, binary, volumes).await;
    let link = match bits_per_second {
        Some(bits) => Some(ThrottledLink::start(account.url(), bits).await),
        None => None,
    };
    let endpoint = link.as_ref().map_or(account.url(), ThrottledLink::url);
    let shell = plane
        .cli()
        .with_binary(binary.into())
        .env("AWS_ENDPOINT_URL", endpoint);

    // Keep the command running until its peak memory has been read.
    let mut command = pin!(shell.run_shell("echo $$ > process; exec etcd-backup recover --yes"));
    let down_seconds = tokio::select! {
        seconds = wait_for_quorum(&plane, Timestamp::now()) => seconds,
        output = &mut command => return Err(format!("{output:?}")),
    };
    let pid = fs::read_to_string(shell.file("process")).unwrap_or_default();
    let peak = pid.trim().parse().ok().and_then(peak_kib);
    let peak_mib = to_f64(peak.ok_or(NO_PROCFS_ERROR)?) / 1024.0;
    RecoveryMeasurement::collect(&account, &plane, down_seconds, peak_mib).await
}

/// Measures a recovery by the Lambda function, with the plan confirmed immediately.
async fn measure_lambda(
    binary: &str,
    volumes: &MemberImages,
) -> Result<RecoveryMeasurement, String> {
    let account = LocalAws::real_time_account();
    let plane = set_up_quorum_loss(&account, binary, volumes).await;
    let function = plane
        .recover_function()
        .with_binary(function_binary(binary))
        .start()
        .await;
    let recovery = async {
        let started = invoke(&function, plan(&function).await?).await?;
        if started["outcome"] != "started" {
            return Err(started.to_string());
        }
        Ok(account
            .wait_for_execution()
            .await
            .finish(&function, STEP_TIMEOUT)
            .await)
    };
    let down_seconds = tokio::select! {
        seconds = wait_for_quorum(&plane, Timestamp::now()) => seconds,
        result = recovery => return Err(format!("{result:?}")),
    };
    let peak_mib = mib(function.peak_memory().ok_or(NO_PROCFS_ERROR)?);
    RecoveryMeasurement::collect(&account, &plane, down_seconds, peak_mib).await
}

/// Measures planning, the invocation that reads all of the survivor's data.
async fn measure_planning(
    binary: &str,
    volumes: &MemberImages,
) -> Result<Vec<BenchTarget>, String> {
    let account = LocalAws::real_time_account();
    let plane = set_up_quorum_loss(&account, binary, volumes).await;
    let function = plane
        .recover_function()
        .with_binary(function_binary(binary))
        .start()
        .await;
    let mut planning = pin!(plan(&function));
    let mut peak_disk = 0;
    loop {
        tokio::select! {
            planned = &mut planning => break planned,
            () = sleep(Duration::from_millis(20)) => peak_disk = peak_disk.max(function.temporary_bytes()),
        }
    }?;
    let fetched = account.calls("GetSnapshotBlock").await.len();
    println!(
        "  the function's plan        {} MB fetched",
        fetched * BLOCK_SIZE / 1_000_000
    );
    let peak_mib = mib(function.peak_memory().ok_or(NO_PROCFS_ERROR)?);
    Ok(vec![
        (
            "ten times the size: planning time, s",
            STEP_TIMEOUT.as_secs_f64(),
            function.run_time().as_secs_f64(),
        ),
        ("ten times the size: peak memory, MiB", MEMORY_MIB, peak_mib),
        (
            "ten times the size: peak disk, MiB",
            DISK_MIB,
            mib(peak_disk),
        ),
    ])
}

/// Plans a survivor rebuild and returns the `apply` event.
async fn plan(function: &RunningFunction) -> Result<Value, String> {
    let mut planned = invoke(function, json!({})).await?;
    let uses_survivor = planned["etcd_clusters"][0]["continued_from"] == json!([SURVIVOR]);
    if planned["outcome"] != "planned" || !uses_survivor {
        return Err(format!(
            "no plan that continues from the survivor: {planned:#}"
        ));
    }
    Ok(planned["apply"].take())
}

fn mib(bytes: u64) -> f64 {
    to_f64(usize::try_from(bytes >> 10).unwrap_or(usize::MAX)) / 1024.0
}
