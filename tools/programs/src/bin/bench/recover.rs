//! Benchmarks API downtime during a rollback by `recover`, compared with the scripted runbook and
//! with another build.

use std::time::Duration;

use scenarios::{KopsCluster, LocalAws, REGION};
use serde_json::json;

use crate::backup::LATENCY;
use crate::measurement::print_targets;

/// How long a node takes to shut down, in seconds.
pub(crate) const SHUTDOWN_SECS: f64 = 20.0;
/// How long a node takes to boot, in seconds.
pub(crate) const BOOT_SECS: f64 = 20.0;

/// Steps 2 to 7 of docs/restore.md as a script, with no time spent reading or typing.
const RUNBOOK: &str = r#"set -e
resize() { for member in a b c; do
    aws autoscaling update-auto-scaling-group --auto-scaling-group-name "master-$member.masters.k8s.example.com" \
        --min-size "$1" --desired-capacity "$1"
done; }
etcd-backup verify
etcd-backup plan --replace
resize 0
aws ec2 wait volume-available --volume-ids $OLD
etcd-backup plan --replace --save plan.json
etcd-backup apply plan.json --save applied.json
aws s3 ls --recursive "$KOPS_STATE_STORE/k8s.example.com/backups/etcd/main/control/"
resize 1
"#;

/// The polling interval of `recover` in seconds. Two runs of the same build can differ by this
/// much.
const POLL_INTERVAL_SECS: f64 = 1.0;

/// Runs the benchmark and returns whether all targets are met. `other` is an optional other build,
/// which must not be faster.
pub(crate) async fn bench(binary: &str, other: Option<&str>) -> Result<bool, String> {
    println!(
        "recover: a rollback of three members. A node shuts down in {SHUTDOWN_SECS} s and boots in \
         {BOOT_SECS} s; a call takes {LATENCY:?}."
    );
    let recover = "etcd-backup recover --replace --yes";
    let measure_other = async |hook_seconds| match other {
        Some(other) => measure_downtime(other, recover, hook_seconds)
            .await
            .map(Some),
        None => Ok(None),
    };
    // The runs mostly wait, so they execute concurrently.
    let (current, script, baseline, current_with_hook, script_with_hook, baseline_with_hook) = tokio::try_join!(
        measure_downtime(binary, recover, 0),
        measure_downtime(binary, RUNBOOK, 0),
        measure_other(0),
        measure_downtime(binary, recover, 300),
        measure_downtime(binary, RUNBOOK, 300),
        measure_other(300)
    )?;
    for (label, current, script) in [
        ("no lifecycle hook", current, script),
        (
            "lifecycle hook (kops 1.28+)",
            current_with_hook,
            script_with_hook,
        ),
    ] {
        println!(
            "{label:<30} recover {current:>5.1} s, runbook {script:>5.1} s: {:.2} times as long",
            script / current
        );
    }
    let overhead = current.max(current_with_hook) - SHUTDOWN_SECS - BOOT_SECS;
    let mut targets = vec![(
        "downtime beyond node delays, ms",
        15_000.0,
        overhead * 1000.0,
    )];
    if let Some((baseline, baseline_with_hook)) = baseline.zip(baseline_with_hook) {
        println!(
            "{:<30} recover {baseline:>5.1} s, and {baseline_with_hook:.1} s with the hook",
            "the other version"
        );
        let regression = (current - baseline).max(current_with_hook - baseline_with_hook);
        targets.push((
            "extra downtime over the other version, ms",
            POLL_INTERVAL_SECS * 1000.0,
            regression * 1000.0,
        ));
    }
    Ok(print_targets(&targets))
}

/// Runs `commands` and returns the seconds from when a quorum of nodes shuts down until a quorum of
/// new nodes has its volumes. Time in a lifecycle hook is excluded, because the API is still
/// available then.
async fn measure_downtime(binary: &str, commands: &str, hook_seconds: u32) -> Result<f64, String> {
    let account = LocalAws::real_time_account();
    let plane = KopsCluster::builder("k8s.example.com")
        .create(&account)
        .await
        .start()
        .await;
    let old: Vec<&str> = plane
        .kops
        .volumes()
        .filter(|volume| volume.etcd == "main")
        .map(|volume| volume.id.as_str())
        .collect();
    let aws = scenarios::stack::python().with_file_name("");
    let path = format!(
        "{}:{}",
        aws.display(),
        std::env::var("PATH").unwrap_or_default()
    );
    let shell = plane
        .cli()
        .with_binary(binary.into())
        .env("PATH", &path)
        .env("AWS_DEFAULT_REGION", REGION)
        .env("OLD", &old.join(" "));
    shell.run_json("backup").await;
    plane
        .change_groups(
            "master-",
            json!({"hook_seconds": hook_seconds, "shutdown_seconds": SHUTDOWN_SECS, "boot_seconds": BOOT_SECS}),
        )
        .await;
    account.on_next("*").always().delay_response(LATENCY).await;
    let before = plane.groups().await.outages.len();
    let watch = async {
        loop {
            if let Some((down, Some(up))) = plane.groups().await.outages.get(before) {
                return Ok(up - down);
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let run = async {
        let output = shell.run_shell(commands).await;
        if output.code == 0 {
            Ok(())
        } else {
            Err(format!("{commands}: {output:?}"))
        }
    };
    Ok(tokio::try_join!(watch, run)?.0)
}
