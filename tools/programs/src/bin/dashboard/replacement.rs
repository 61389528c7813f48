//! Member replacement fixture: a simulated etcd cluster loses one of three volumes, in a stack with
//! `Recover=on`.

use axum::Router;
use scenarios::control_plane::Joining;
use scenarios::executions::STEP_TIMEOUT;
use scenarios::{KopsCluster, LocalAccount, TestFunction, browser};

use crate::restore::CLUSTER;
use crate::{DashboardResult, server};

pub(crate) async fn replace_in_browser(account: &LocalAccount, directory: &str) -> DashboardResult {
    let cluster = KopsCluster::builder(CLUSTER).etcd(["main"]);
    let plane = cluster.create(account).await.start().await;
    plane.enable_member_replacement(Joining::Automatic).await;
    // These calls stand in for the stack's schedule.
    let back_up_and_verify = async || {
        plane.cli().run_json("backup").await;
        plane.cli().run_json("verify").await;
    };
    back_up_and_verify().await;
    plane.destroy_volumes("main", &["b"]).await;

    let functions = [
        ("console", TestFunction::console_with_recover()),
        ("recover", plane.recover_function()),
    ];
    let url = server::serve(account, functions, Router::new()).await?;
    let function = plane.recover_function().start().await;
    let stack = async {
        let mut execution = account.wait_for_execution().await;
        let result = execution.finish(&function, STEP_TIMEOUT).await;
        assert_eq!(result["outcome"], "recovered", "{result}");
        back_up_and_verify().await;
        Ok(())
    };
    let arguments = [url.as_str(), directory, "replaceMember"];
    tokio::try_join!(browser::run("recovery.mjs", &arguments), stack)?;
    println!("ok  replaced a lost member, which is backed up again");
    Ok(())
}
