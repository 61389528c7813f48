//! Benchmarks a fleet's readiness check, which must fit within one invocation and EC2's rate
//! limits.

use std::collections::BTreeMap;

use scenarios::executions::STEP_TIMEOUT;
use scenarios::resources::RecordedCall;
use scenarios::{KopsCluster, LocalAws, TestFunction};
use serde_json::json;

use crate::backup::LATENCY;
use crate::measurement::{function_binary, print_targets, to_f64};

const CLUSTERS: usize = 40;
/// EC2's token buckets for these calls hold 100 tokens ("Request throttling for the Amazon EC2
/// API").
const BUCKET_CAPACITY: f64 = 100.0;

/// Runs the benchmark and returns whether all targets are met.
pub(crate) async fn bench(binary: &str) -> Result<bool, String> {
    println!("readiness: {CLUSTERS} clusters of six volumes; a call takes at least {LATENCY:?}.");
    let account = LocalAws::real_time_account();
    let mut planes = Vec::new();
    for index in 0..CLUSTERS {
        let kops = KopsCluster::builder(&format!("k8s-{index:02}.example.com"))
            .create(&account)
            .await;
        planes.push(kops.start().await);
    }
    planes[0]
        .cli()
        .with_binary(binary.into())
        .run_json("backup --snapshot-rate 999/999")
        .await;
    account.on_next("*").always().delay_response(LATENCY).await;

    let mut targets_met = true;
    for (function, memory) in [
        (TestFunction::named("restore").account(&account), 512.0),
        (planes[0].recover_function(), 2048.0),
    ] {
        let name = function.name().to_owned();
        let function = function.with_binary(function_binary(binary)).start().await;
        account.clear_calls().await;
        let response = function
            .invoke_with_timeout(STEP_TIMEOUT, json!({"check": true}))
            .await
            .map_err(|error| format!("{error:?}"))?;
        if response["outcome"] != "ready"
            || response["checked"].as_array().map(Vec::len) != Some(2 * CLUSTERS)
        {
            return Err(format!("{response:#}"));
        }
        let calls = account.all_calls().await;
        let peak = function
            .peak_memory()
            .and_then(|bytes| usize::try_from(bytes >> 20).ok());
        println!("{name}: {} calls", calls.len());
        targets_met &= print_targets(&[
            (
                "seconds",
                STEP_TIMEOUT.as_secs_f64(),
                function.run_time().as_secs_f64(),
            ),
            ("MiB", memory, to_f64(peak.ok_or("the memory is unknown")?)),
            (
                "peak EC2 request tokens in use",
                BUCKET_CAPACITY,
                peak_tokens_used(&calls),
            ),
        ]);
    }
    Ok(targets_met)
}

/// Replays the calls against EC2's token buckets and returns the peak usage of any bucket. All
/// `Describe` calls share one bucket here, which is stricter than EC2.
fn peak_tokens_used(calls: &[RecordedCall]) -> f64 {
    let mut buckets: BTreeMap<&str, (f64, f64)> = BTreeMap::new();
    let mut peak = 0.0_f64;
    for call in calls {
        let (bucket, refill_per_second) = match call.action.as_str() {
            action @ ("CreateSnapshot" | "CreateVolume" | "TerminateInstances") => (action, 5.0),
            action @ ("CreateTags" | "DeleteTags") => (action, 10.0),
            action if action.starts_with("Describe") || action.starts_with("GetEbs") => {
                ("Describe", 20.0)
            }
            _ => continue,
        };
        let (used, since) = buckets.entry(bucket).or_insert((0.0, call.started));
        *used = (*used - (call.started - *since) * refill_per_second).max(0.0) + 1.0;
        *since = call.started;
        peak = peak.max(*used);
    }
    peak
}
