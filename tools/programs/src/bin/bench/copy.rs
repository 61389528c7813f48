//! Benchmarks `copy` for a fleet under EC2's quota of concurrent copies. It runs against simulated
//! AWS, because the stub has only one region.

use std::time::Duration;

use scenarios::{KopsCluster, LocalAccount, LocalAws, RunningFunction, TestFunction, events};

use crate::backup::slot;
use crate::measurement::{function_binary, invoke, print_targets, to_f64};

const CLUSTERS: usize = 40;
/// Each cluster has `main` and `events`, with three members each.
const COPIES: usize = CLUSTERS * 6;
const QUOTA: usize = 20;
/// The benchmark runs in real time, and takes eleven times as long as this.
const COPY_DURATION: Duration = Duration::from_secs(20);

/// Runs the benchmark and returns whether all targets are met.
pub(crate) async fn bench(binary: &str) -> Result<bool, String> {
    println!(
        "copy of {CLUSTERS} clusters. EC2 makes {QUOTA} copies at once, and each takes {} s.\n",
        COPY_DURATION.as_secs()
    );
    let account = LocalAws::real_time_account();
    account.set_copy_duration(COPY_DURATION).await;
    let slot = slot();
    for number in 0..CLUSTERS {
        let name = format!("k8s-{number}.example.com");
        let cluster = KopsCluster::builder(&name).create(&account).await;
        for etcd in ["main", "events"] {
            cluster.past_point(etcd, &slot).await;
        }
    }

    let busy = run(binary, &account, "all due").await?;
    let mut copies = account.calls("CopySnapshot").await;
    copies.retain(|call| call.error.is_none());
    if copies.len() != COPIES {
        return Err(format!("{} copies instead of {COPIES}", copies.len()));
    }
    let idle = run(binary, &account, "nothing due").await?;

    // A run ends when its last copy has started.
    let least = COPY_DURATION.mul_f64(to_f64(COPIES.div_ceil(QUOTA) - 1));
    let slowdown = busy.run_time().div_duration_f64(least);
    let (peak, writes) = (
        peak_mib(&busy)?.max(peak_mib(&idle)?),
        account.writes().await,
    );
    Ok(print_targets(&[
        ("wall/least, %", 120.0, slowdown * 100.0),
        ("peak memory, MiB", 64.0, peak),
        ("writes with nothing due", 0.0, to_f64(writes.len())),
    ]))
}

/// Runs a fresh process once, and prints its measurements.
async fn run(binary: &str, account: &LocalAccount, case: &str) -> Result<RunningFunction, String> {
    let function = TestFunction::named("copy")
        .with_binary(function_binary(binary))
        .in_standby()
        .account(account)
        .start()
        .await;
    account.clear_calls().await;
    let now = jiff::Timestamp::now().to_string();
    invoke(&function, events::scheduled(&now)).await?;
    let calls = account.all_calls().await.len();
    println!(
        "{case:<24}{:>7.1} s{calls:>6} calls{:>7.1} MiB",
        function.run_time().as_secs_f64(),
        peak_mib(&function)?
    );
    Ok(function)
}

fn peak_mib(function: &RunningFunction) -> Result<f64, String> {
    let bytes = function
        .peak_memory()
        .ok_or("cannot measure peak memory without /proc")?;
    let kib = u32::try_from(bytes / 1024).map_err(|_| format!("a peak memory of {bytes} bytes"))?;
    Ok(f64::from(kib) / 1024.0)
}
