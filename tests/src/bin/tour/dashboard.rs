//! Writes a file that shows the demo's account as the dashboard would.

use std::path::PathBuf;

use etcd_backup_core::console::whole_file;
use etcd_backup_core::contract::restore::{ListResult, ListedPoint};
use scenarios::contract::read;
use scenarios::{Account, Function};
use serde_json::{Value, json};

use crate::Demo;
use crate::hours::RETENTION;

/// Writes all views of the account, as `console` returns them to a browser. Returns the file's
/// path.
pub(crate) async fn write(account: &Account) -> Demo<PathBuf> {
    let console = Function::named("console")
        .beside_this()
        .account(account)
        .env("RETENTION", RETENTION)
        .start()
        .await;
    let mut views = Vec::new();
    for event in events(account).await? {
        views.push(read::<String>(console.invoke(event).await?)?);
    }
    let folder = std::env::current_exe()?.with_file_name("../console");
    std::fs::create_dir_all(&folder)?;
    let file = folder.canonicalize()?.join("demo.html");
    std::fs::write(&file, whole_file(&views))?;
    Ok(file)
}

/// The events for all views: the overview, each etcd cluster, and each of its points. The views
/// link to each other.
async fn events(account: &Account) -> Demo<Vec<Value>> {
    let plan = Function::named("restore")
        .beside_this()
        .account(account)
        .env("MODES", "look")
        .start()
        .await;
    let listed: ListResult = read(plan.invoke(json!({"mode": "list", "limit": 1000})).await?)?;
    let mut events = vec![json!({})];
    for ListedPoint {
        cluster,
        etcd_cluster,
        recovery_point,
        ..
    } in &listed.recovery_points
    {
        let etcd_cluster = json!({"cluster": cluster, "etcd_cluster": etcd_cluster});
        if !events.contains(&etcd_cluster) {
            events.push(etcd_cluster.clone());
        }
        let mut point = etcd_cluster;
        point["recovery_point"] = json!(recovery_point);
        events.push(point);
    }
    Ok(events)
}
