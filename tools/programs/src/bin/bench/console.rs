//! Benchmarks the `console` function's views of one cluster and of a fleet.

use scenarios::events;
use serde_json::json;
use stand_in::{AwsStub, StubFleet};

use crate::backup::{LATENCY, slot};
use crate::measurement::{
    Measurement, invoke, milliseconds, print_header, print_targets, start_function, to_f64,
};

/// Recovery points per etcd cluster, roughly what the default retention keeps.
const POINTS: u32 = 48;

/// Runs the benchmark and returns whether all targets are met.
pub(crate) async fn bench(binary: &str) -> Result<bool, String> {
    println!("console: {POINTS} recovery points per etcd cluster.");
    print_header(LATENCY);
    let mut targets = Vec::new();
    for (view, clusters, mut event, max_ms) in [
        ("one cluster", 1, json!({}), 500.0),
        ("200 clusters", 200, json!({}), 15_000.0),
        (
            "an etcd cluster",
            1,
            json!({"cluster": "k8s-000.example.com", "etcd_cluster": "main"}),
            500.0,
        ),
    ] {
        let ec2 = AwsStub::serve(
            StubFleet::with_clusters(clusters).with_hourly_snapshots(&slot(), POINTS),
            LATENCY,
        )
        .await;
        let function = start_function("console", binary, &ec2, &[]).await;
        event["widgetContext"] = json!({"theme": "light"});
        let bytes = invoke(&function, event)
            .await?
            .as_str()
            .ok_or("the response should be a string")?
            .len();
        let measured = Measurement::collect(&function, &ec2.calls(), LATENCY)?;
        measured.print(view, &format!("{bytes} bytes"));
        targets.extend([
            (view, max_ms, milliseconds(measured.wall)),
            ("its bytes", 600_000.0, to_f64(bytes)),
        ]);
    }
    for clusters in [1, 40] {
        let fleet = StubFleet::with_clusters(clusters).with_hourly_snapshots(&slot(), POINTS);
        let ec2 = AwsStub::serve(fleet, LATENCY).await;
        let function = start_function("console", binary, &ec2, &[]).await;
        invoke(&function, events::scheduled(&slot())).await?;
        if function.metric("QuorumsLost", &[]).is_empty() {
            return Err("the scheduled run emitted no metric".to_owned());
        }
        Measurement::collect(&function, &ec2.calls(), LATENCY)?
            .print("scheduled", &format!("clusters: {clusters}"));
    }
    Ok(print_targets(&targets))
}
