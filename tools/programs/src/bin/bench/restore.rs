//! Compares a joint apply with one etcd cluster's, on simulated AWS where a volume takes its time.

use std::time::Duration;

use scenarios::{KopsCluster, LocalAws, TestFunction};
use serde_json::json;

use crate::backup::slot;
use crate::measurement::{function_binary, print_targets};

const CLUSTER: &str = "k8s.example.com";
const MEMBERS: usize = 3;
const VOLUME_DURATION: Duration = Duration::from_secs(10);

/// Runs the benchmark and returns whether its target is met.
pub(crate) async fn bench(binary: &str) -> Result<bool, String> {
    println!(
        "restore: a rollback of {MEMBERS} members. A volume takes {} s.\n",
        VOLUME_DURATION.as_secs()
    );
    let single = apply_time(binary, &["main"]).await?;
    let joint = apply_time(binary, &["main", "events"]).await?;
    let ratio = joint.div_duration_f64(single);
    Ok(print_targets(&[("joint/single, %", 130.0, ratio * 100.0)]))
}

async fn apply_time(binary: &str, etcd_clusters: &[&str]) -> Result<Duration, String> {
    let account = LocalAws::real_time_account();
    let cluster = KopsCluster::builder(CLUSTER).create(&account).await;
    for etcd in etcd_clusters {
        cluster.verified_point(etcd, &slot()).await;
    }
    let function = TestFunction::named("restore").with_binary(function_binary(binary));
    let function = function.account(&account).start().await;
    let names = etcd_clusters.join(",");
    let event = json!({"cluster": CLUSTER, "etcd_cluster": names, "replace": true});
    let plan = function
        .invoke(event)
        .await
        .map_err(|error| error.to_string())?;

    account.keep_volumes_creating().await;
    let finish_volumes = async {
        // The time starts with the last volume, so creating them one after another would show.
        account
            .wait_for_new_volumes(MEMBERS * etcd_clusters.len())
            .await;
        tokio::time::sleep(VOLUME_DURATION).await;
        account.settle_volumes().await;
    };
    let (applied, ()) = tokio::join!(function.invoke(plan["apply"].clone()), finish_volumes);
    applied.map_err(|error| error.to_string())?;
    println!("{names:<24}{:>7.1} s", function.run_time().as_secs_f64());
    Ok(function.run_time())
}
