//! Benchmarks a fleet backup under EC2's rate limits. Compares the run time with the theoretical
//! minimum and counts throttled calls.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Duration;

use scenarios::events;
use stand_in::{AwsStub, BUCKET_CAPACITY, REFILL_RATE, StubFleet, pending_time};
use tokio::time::sleep;

use crate::backup::{LATENCY, skews, slot};
use crate::measurement::{
    Measurement, invoke, milliseconds, print_header, print_targets, start_function, to_f64,
};

/// The volumes of an HA cluster: `main` and `events`, with three members each.
const VOLUMES_PER_CLUSTER: usize = 6;

struct FleetCase {
    name: &'static str,
    /// Number of hourly recovery points that exist before the run. With more than 29, the run
    /// prunes.
    hours: u32,
    /// The fraction of EC2's rate limits that other callers consume.
    competing_share: f64,
    /// The limit on concurrently pending snapshots, if any.
    max_pending: Option<usize>,
}

/// Average time that a snapshot stays pending. If it were a full minute, a run with 300 clusters
/// would exceed Lambda's timeout.
const MEAN_PENDING_TIME: Duration = Duration::from_secs(40);

const CASES: [FleetCase; 4] = [
    FleetCase {
        name: "100 may be pending",
        hours: 30,
        competing_share: 0.0,
        max_pending: Some(100),
    },
    FleetCase {
        name: "30 old slots",
        hours: 30,
        competing_share: 0.0,
        max_pending: None,
    },
    FleetCase {
        name: "new",
        hours: 0,
        competing_share: 0.0,
        max_pending: None,
    },
    FleetCase {
        name: "new, half the rate",
        hours: 0,
        competing_share: 0.5,
        max_pending: None,
    },
];

struct FleetMeasurement {
    measured: Measurement,
    /// The run's time, divided by the shortest time that EC2's limits allow.
    slowdown: f64,
    /// The fraction of calls that EC2 throttled.
    throttled: f64,
    /// The skew of each etcd cluster, shortest first.
    skews: Vec<Duration>,
}

/// Runs the benchmark and returns whether all targets are met. The cases run concurrently, because
/// they mostly wait for EC2. Their starts are staggered so that their long listings, the only
/// CPU-bound part, do not overlap.
pub(crate) async fn bench(binary: &str, clusters: usize) -> Result<bool, String> {
    println!(
        "backup of {clusters} clusters. EC2 takes {BUCKET_CAPACITY} snapshots at once, and then {REFILL_RATE} a \
         second."
    );
    print_header(LATENCY);
    let stagger = Duration::from_millis(100) * u32::try_from(clusters).unwrap_or(u32::MAX);
    let run = |n: u32, case| async move {
        sleep(stagger * n).await;
        run(binary, case, clusters).await
    };
    let [first, second, third, fourth] = &CASES;
    let runs = tokio::try_join!(run(0, first), run(1, second), run(2, third), run(3, fourth))?;
    let runs = <[FleetMeasurement; 4]>::from(runs);
    for (case, run) in CASES.iter().zip(&runs) {
        let [median, worst] =
            [run.skews.len() / 2, run.skews.len() - 1].map(|index| milliseconds(run.skews[index]));
        run.measured.print(
            case.name,
            &format!("skew {median:.1} ms, at worst {worst:.0} ms"),
        );
    }
    Ok(CASES.iter().zip(&runs).fold(true, |all, (case, run)| {
        print!("\n{}", case.name);
        // The function notices that other callers share EC2's rate limits only once it has been
        // throttled. With such callers, 5% of the etcd clusters are therefore allowed to miss the
        // skew target.
        let worst = if case.competing_share > 0.0 {
            run.skews.len() * 95 / 100
        } else {
            run.skews.len() - 1
        };
        all & print_targets(&[
            ("wall/least, %", 115.0, run.slowdown * 100.0),
            ("calls throttled, %", 5.0, run.throttled * 100.0),
            ("skew, ms", 100.0, milliseconds(run.skews[worst])),
            ("peak memory, MiB", 64.0, run.measured.peak_mib),
        ])
    }))
}

async fn run(binary: &str, case: &FleetCase, clusters: usize) -> Result<FleetMeasurement, String> {
    let (volumes, slot) = (clusters * VOLUMES_PER_CLUSTER, slot());
    let fleet = StubFleet::with_clusters(clusters).with_hourly_snapshots(&slot, case.hours);
    let ec2 = match case.max_pending {
        Some(max_pending) => {
            AwsStub::serve_with_pending_limit(fleet, LATENCY, max_pending, MEAN_PENDING_TIME).await
        }
        None => AwsStub::serve_rate_limited(fleet, LATENCY, case.competing_share).await,
    };
    let function = start_function("backup", binary, &ec2, &[("RETENTION", "keep-last=29")]).await;
    invoke(&function, events::scheduled(&slot))
        .await
        .map_err(|reason| format!("{}: {reason}", case.name))?;
    let calls = ec2.calls();
    let count_accepted = |action: &str| {
        calls
            .iter()
            .filter(|call| call.action == action && !call.throttled)
            .count()
    };
    let (created, deleted) = (
        count_accepted("CreateSnapshot"),
        count_accepted("DeleteSnapshot"),
    );
    if (created, deleted) != (volumes, if case.hours > 29 { volumes } else { 0 }) {
        return Err(format!(
            "{}: {created} snapshots and {deleted} deletions",
            case.name
        ));
    }
    let measured = Measurement::collect(&function, &calls, LATENCY)?;
    let throttled = calls.iter().filter(|call| call.throttled).count();
    Ok(FleetMeasurement {
        slowdown: measured.wall.as_secs_f64() / min_duration(case, volumes).as_secs_f64(),
        throttled: to_f64(throttled) / to_f64(calls.len()),
        skews: skews(&calls),
        measured,
    })
}

/// Returns the shortest time in which EC2 can accept a snapshot of each of `volumes` volumes.
fn min_duration(case: &FleetCase, volumes: usize) -> Duration {
    let available_share = 1.0 - case.competing_share;
    let mut complete = BinaryHeap::new();
    let mut now = LATENCY;
    for snapshot in 1..=u32::try_from(volumes).unwrap_or(u32::MAX) {
        let token = (f64::from(snapshot) - BUCKET_CAPACITY * available_share)
            / (REFILL_RATE * available_share);
        now = now.max(Duration::from_secs_f64(token.max(0.0)));
        if case.max_pending == Some(complete.len())
            && let Some(Reverse(free)) = complete.pop()
        {
            now = now.max(free);
        }
        complete.push(Reverse(now + pending_time(snapshot, MEAN_PENDING_TIME)));
    }
    now
}
