//! Measures how long etcd is down when the `recover` function has to wait for slow nodes, snapshots
//! and volumes. The delays are assumptions, and were not measured on AWS.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use scenarios::control_plane::ControlPlane;
use scenarios::executions::STEP_TIMEOUT;
use scenarios::{KopsCluster, LocalAccount, LocalAws, RunningFunction};
use serde_json::{Value, json};

use crate::backup::LATENCY;
use crate::measurement::{function_binary, invoke};

/// Each member's boot time in seconds. Member c has the longest log, so every recovery has to wait
/// for the slowest node.
const BOOT_SECS: [(&str, u32); 3] = [("a", 60), ("b", 150), ("c", 260)];
const SHUTDOWN_SECS: u32 = 45;
const SNAPSHOT_TIME: Duration = Duration::from_secs(90);
const VOLUME_TIME: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// What happens to the three members of `main` and `events`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Incident {
    OneSurvivor,
    TotalLoss,
    Rollback,
}

impl Incident {
    fn lost_members(self) -> &'static [&'static str] {
        match self {
            Self::OneSurvivor => &["a", "b"],
            Self::TotalLoss => &["a", "b", "c"],
            Self::Rollback => &[],
        }
    }
}

/// Runs the benchmark. It has no target, and fails only if a recovery does.
pub(crate) async fn bench(binary: &str) -> Result<bool, String> {
    println!(
        "rto: nodes shut down in {SHUTDOWN_SECS} s and boot in {:?} s. A snapshot takes \
         {SNAPSHOT_TIME:?}, a volume {VOLUME_TIME:?}, and a call {LATENCY:?}.",
        BOOT_SECS.map(|(_, seconds)| seconds)
    );
    // The recoveries mostly wait, so they run concurrently.
    tokio::try_join!(
        measure(binary, Incident::OneSurvivor),
        measure(binary, Incident::TotalLoss),
        measure(binary, Incident::Rollback)
    )?;
    Ok(true)
}

/// Recovers from an incident, and prints how long `main` had no quorum after the first invocation.
async fn measure(binary: &str, incident: Incident) -> Result<(), String> {
    let account = LocalAws::real_time_account();
    let plane = set_up_incident(&account, binary, incident).await;
    let function = plane
        .recover_function()
        .with_binary(function_binary(binary))
        .start()
        .await;

    let start = Timestamp::now().as_duration().as_secs_f64();
    let response = tokio::select! {
        response = recover(&account, &function, incident) => response?,
        never = finish_pending_resources(&account) => match never {},
    };
    let total = Timestamp::now().as_duration().as_secs_f64() - start;

    let used_survivor = response["etcd_clusters"][0]["continued_from"] == json!(["c"]);
    if response["outcome"] != "recovered" || used_survivor != (incident == Incident::OneSurvivor) {
        return Err(format!("{incident:?}: unexpected result: {response:#}"));
    }
    let Some((nodes_stopped, Some(quorum_regained))) = plane.groups().await.outages.pop() else {
        return Err(format!("{incident:?}: etcd still has no quorum"));
    };
    // The simulation records only the nodes' outages. Without its volumes, etcd was down all along.
    let downtime = match incident {
        Incident::Rollback => quorum_regained - nodes_stopped,
        Incident::OneSurvivor | Incident::TotalLoss => quorum_regained - start,
    };
    println!("{incident:?}: etcd was down for {downtime:.0} s, and the recovery took {total:.0} s");
    Ok(())
}

async fn set_up_incident<'a>(
    account: &'a LocalAccount,
    binary: &str,
    incident: Incident,
) -> ControlPlane<'a> {
    let kops = KopsCluster::builder("k8s.example.com");
    let plane = kops.create(account).await.start().await;
    let shell = plane.cli().with_binary(binary.into());
    shell.run_json("backup").await;
    for etcd in ["main", "events"] {
        plane.destroy_volumes(etcd, incident.lost_members()).await;
    }

    for (member, boot_secs) in BOOT_SECS {
        let group = format!("master-{member}");
        let delays = json!({"shutdown_seconds": SHUTDOWN_SECS, "boot_seconds": boot_secs});
        plane.change_groups(&group, delays).await;
    }
    account.keep_snapshots_pending().await;
    account.keep_volumes_creating().await;
    account.on_next("*").always().delay_response(LATENCY).await;
    plane
}

/// Plans a recovery, confirms it at once, and returns the execution's last response.
async fn recover(
    account: &LocalAccount,
    function: &RunningFunction,
    incident: Incident,
) -> Result<Value, String> {
    let request = json!({"replace": incident == Incident::Rollback});
    let mut planned = invoke(function, request.clone()).await?;
    while planned["outcome"] == "waiting" {
        planned = invoke(function, request.clone()).await?;
    }
    if planned["outcome"] != "planned" {
        return Err(format!("{incident:?}: no plan: {planned:#}"));
    }
    let started = invoke(function, planned["apply"].take()).await?;
    if started["outcome"] != "started" {
        return Err(format!("{incident:?}: not started: {started:#}"));
    }
    let mut execution = account.wait_for_execution().await;
    Ok(execution.finish(function, STEP_TIMEOUT).await)
}

/// Completes each new snapshot and volume after its delay.
async fn finish_pending_resources(account: &LocalAccount) -> Infallible {
    let mut first_seen = BTreeMap::new();
    let mut age = |id: &str| {
        let seen = first_seen.entry(id.to_owned()).or_insert_with(Instant::now);
        seen.elapsed()
    };
    loop {
        for snapshot in account.snapshots().await {
            if snapshot.state == "pending" && age(&snapshot.id) >= SNAPSHOT_TIME {
                let change = account.change_snapshots(&snapshot.id);
                change.state("completed").await;
            }
        }
        for volume in account.volumes().await {
            if volume.state == "creating" && age(&volume.id) >= VOLUME_TIME {
                account.change_volumes(&volume.id).state("available").await;
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
