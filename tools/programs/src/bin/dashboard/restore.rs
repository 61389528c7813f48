//! Manual restore fixture: a cluster that has lost its volumes, several healthy clusters, and the
//! Lambda functions.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::routing::post;
use jiff::{SignedDuration, Timestamp};
use scenarios::past_points::PastPointBuilder;
use scenarios::{KopsCluster, LocalAccount, TestFunction};

use crate::{DashboardResult, server};

pub(crate) const CLUSTER: &str = "k8s.example.com";
pub(crate) const MEMBERS: [&str; 3] = ["a", "b", "c"];
/// Names of the healthy Kubernetes clusters, which have one etcd cluster each.
const HEALTHY_CLUSTERS: [&str; 7] = [
    "staging", "team-1", "team-2", "team-3", "team-4", "team-5", "team-6",
];
/// Uptime of the control-plane nodes when the restore resumes. The second stage requires at least a
/// minute.
const NODE_UPTIME_SECS: i64 = 90;

/// Sets up the fixture and returns the dashboard's URL.
///
/// With `long_history`, there is one healthy cluster, and a year of retained recovery points.
/// Otherwise there are enough clusters for the dashboard to show a search field.
pub(crate) async fn serve(account: LocalAccount, long_history: bool) -> DashboardResult<String> {
    let mut cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    let mut healthy = Vec::new();
    for name in if long_history {
        &HEALTHY_CLUSTERS[..1]
    } else {
        &HEALTHY_CLUSTERS
    } {
        let new_cluster = KopsCluster::builder(&format!("{name}.example.com"))
            .single_node()
            .etcd(["main"]);
        healthy.push(new_cluster.create(&account).await);
    }
    let now = Timestamp::now();
    for age in point_ages(long_history) {
        let slot = slot(now, age)?;
        for etcd in ["main", "events"] {
            vary_point(cluster.verified_point(etcd, &slot), age).await;
        }
        for other in &healthy {
            other
                .verified_point("main", &slot)
                .with_position("a", log_length(age), log_length(age))
                .await;
        }
    }
    if long_history {
        // Without Auto Scaling groups, the pictures would show deleted clusters.
        for other in healthy {
            other.start().await;
        }
        let plane = cluster.start().await;
        plane.destroy_volumes("main", &MEMBERS).await;
        plane.destroy_volumes("events", &MEMBERS).await;
    } else {
        for member in MEMBERS {
            cluster.destroy_volume("main", member).await;
            cluster.destroy_volume("events", member).await;
        }
        drop((cluster, healthy));
    }
    let functions = [
        ("console", TestFunction::named("console")),
        ("plan", TestFunction::plan()),
        ("restore", TestFunction::named("restore")),
        ("verify", TestFunction::named("verify")),
    ];
    let account = Arc::new(account);
    let controls = Router::new()
        .route("/masters/up", post(start_nodes))
        .route("/masters/down", post(stop_nodes))
        .with_state(Arc::clone(&account));
    server::serve(&account, functions, controls).await
}

/// Starts the control-plane nodes, which attach the volumes that have etcd tags.
async fn start_nodes(State(account): State<Arc<LocalAccount>>) {
    let volumes = account.volumes().await;
    let volumes = volumes.iter().filter(|volume| {
        volume
            .tags
            .keys()
            .any(|key| key.starts_with("k8s.io/etcd/"))
            && volume.instance.is_none()
    });
    let volumes: Vec<&str> = volumes.map(|volume| volume.id.as_str()).collect();
    account.attach_backdated(&volumes, NODE_UPTIME_SECS).await;
}

/// Stops the control-plane nodes, which detaches their volumes.
async fn stop_nodes(State(account): State<Arc<LocalAccount>>) {
    for volume in account
        .volumes()
        .await
        .iter()
        .filter(|volume| volume.instance.is_some())
    {
        account.detach(&volume.id).await;
    }
}

/// Returns the ages of the recovery points, in hours.
fn point_ages(long_history: bool) -> Vec<i64> {
    if !long_history {
        return (0..3).collect();
    }
    let months = (2..12).map(|month| 24 * 30 * month);
    (0..24)
        .chain((1..7).map(|day| 24 * day))
        .chain((1..5).map(|week| 24 * 7 * week))
        .chain(months)
        .collect()
}

/// Returns the Raft log length `age` hours ago. It must grow, because a member whose log does not
/// advance counts as stopped.
fn log_length(age: i64) -> u64 {
    10_000_000 - age.unsigned_abs() * 1_000
}

/// Adds realistic variety: some recovery points need two stages, lack a member, are corrupt, or are
/// pinned.
fn vary_point(builder: PastPointBuilder<'_>, age: i64) -> PastPointBuilder<'_> {
    let builder = builder.with_revision_offset(log_length(age));
    match age {
        0 | 4 | 11 | 17 | 48 => builder.with_staged_start(),
        6 => builder.without_member("b"),
        9 => builder.tagged(
            "etcd-backup/verified",
            "corrupt at=2026-11-23T02:10:00Z reason=both meta pages are bad",
        ),
        72 => builder.pinned(),
        _ => builder,
    }
}

/// Returns the start of the hour `hours` hours before `now`.
pub(crate) fn slot(now: Timestamp, hours: i64) -> DashboardResult<String> {
    let now = now.as_second();
    Ok((Timestamp::from_second(now - now % 3600)? - SignedDuration::from_hours(hours)).to_string())
}
