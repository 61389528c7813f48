//! Benchmarks `recover` after two of three volumes are lost. Compares a survivor rebuild with a
//! rollback to the recovery point, and measures the memory needed to read a large survivor.

use std::time::Duration;

use jiff::Timestamp;
use scenarios::cli::TestShell;
use scenarios::control_plane::ControlPlane;
use scenarios::disk::{LargeDisk, SparseBlocks};
use scenarios::{KopsCluster, LocalAccount, LocalAws};
use serde_json::json;

use crate::backup::LATENCY;
use crate::measurement::print_targets;
use crate::recover::{BOOT_SECS, SHUTDOWN_SECS};

/// A Python script that runs its arguments as a command and prints the peak memory in KiB.
const PEAK_MEMORY_SCRIPT: &str = "import resource, subprocess, sys
subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL, check=True)
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)";

/// Runs the benchmark and returns whether all targets are met.
pub(crate) async fn bench(binary: &str) -> Result<bool, String> {
    println!(
        "survivor: two of three volumes are lost. A node shuts down in {SHUTDOWN_SECS} s and boots in \
         {BOOT_SECS} s; a call takes {LATENCY:?}; a snapshot completes at once."
    );
    let rebuild_secs = seconds_until_quorum(binary, false).await?;
    let rollback_secs = seconds_until_quorum(binary, true).await?;
    println!("from the survivor {rebuild_secs:.1} s, rollback {rollback_secs:.1} s");
    let peak_mib = large_survivor_peak_mib(binary).await?;
    Ok(print_targets(&[
        (
            "percent of a rollback's time",
            110.0,
            rebuild_secs / rollback_secs * 100.0,
        ),
        ("peak memory with a db of 450 MB, MiB", 256.0, peak_mib),
    ]))
}

/// Backs up a new cluster, then destroys members a and b. Member c has the longest log in the
/// recovery point.
async fn set_up_single_survivor<'a>(
    account: &'a LocalAccount,
    binary: &str,
) -> (ControlPlane<'a>, TestShell) {
    let kops = KopsCluster::builder("k8s.example.com").etcd(["main"]);
    let plane = kops.create(account).await.start().await;
    let shell = plane.cli().with_binary(binary.into());
    shell.run_json("backup").await;
    plane.destroy_volumes("main", &["a", "b"]).await;
    (plane, shell)
}

/// Runs `recover` and returns the seconds until a quorum of new nodes has its volumes.
async fn seconds_until_quorum(binary: &str, roll_back: bool) -> Result<f64, String> {
    let account = LocalAws::real_time_account();
    let (plane, shell) = set_up_single_survivor(&account, binary).await;
    let slow_nodes = json!({"shutdown_seconds": SHUTDOWN_SECS, "boot_seconds": BOOT_SECS});
    plane.change_groups("master-", slow_nodes).await;
    account.on_next("*").always().delay_response(LATENCY).await;

    let start = Timestamp::now();
    let mut arguments = "recover --yes --json".to_owned();
    if roll_back {
        arguments = format!("{arguments} --at {start}");
    }
    let watch = async { Ok(wait_for_quorum(&plane, start).await) };
    let run = async {
        let output = shell.run(&arguments).await;
        let response: serde_json::Value = serde_json::from_str(&output.stdout).unwrap_or_default();
        let did_roll_back = response["etcd_clusters"][0]["continued_from"] == json!([]);
        if output.code != 0 || did_roll_back != roll_back {
            return Err(format!("{arguments}: {output:?}"));
        }
        Ok(())
    };
    Ok(tokio::try_join!(watch, run)?.0)
}

/// Waits until a quorum of new nodes has its volumes, and returns the seconds since `start`.
pub(crate) async fn wait_for_quorum(plane: &ControlPlane<'_>, start: Timestamp) -> f64 {
    let start = start.as_duration().as_secs_f64();
    loop {
        let outages = plane.groups().await.outages;
        let mut ends = outages.into_iter().filter_map(|(_, up)| up);
        if let Some(up) = ends.find(|up| *up > start) {
            return up - start;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Measures peak memory with a large survivor. The survivor's disk comes from a different etcd
/// cluster, so the recovery reads the whole disk, rejects the survivor, and rolls back to the
/// recovery point.
async fn large_survivor_peak_mib(binary: &str) -> Result<f64, String> {
    let account = LocalAws::real_time_account();
    let (plane, shell) = set_up_single_survivor(&account, binary).await;
    let blocks = LargeDisk::load("large-3.5").blocks.into_iter();
    let disk: SparseBlocks = blocks
        .filter_map(|(index, block)| Some((usize::try_from(index).ok()?, block.to_vec())))
        .collect();
    plane.overwrite(plane.kops.volume("main", "c"), &disk).await;

    let python = scenarios::local_aws::python();
    let wrapper = format!("'{}' -c '{PEAK_MEMORY_SCRIPT}'", python.display());
    let output = shell
        .run_shell(&format!("{wrapper} etcd-backup recover --yes"))
        .await;
    let blocks_read = account.calls("GetSnapshotBlock").await.len();
    println!("with a large survivor: {blocks_read} blocks read");
    let peak_kib: f64 = output
        .stdout
        .trim()
        .parse()
        .map_err(|_| format!("{output:?}"))?;
    Ok(peak_kib / 1024.0)
}
