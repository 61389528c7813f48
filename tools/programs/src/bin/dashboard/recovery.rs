//! Recovery fixture: a real etcd cluster loses two of three volumes during writes, in a stack with
//! `Recover=on`.

use std::path::PathBuf;
use std::sync::Arc;

use axum::Router;
use axum::routing::post;
use jiff::Timestamp;
use scenarios::control_plane::ControlPlane;
use scenarios::executions::STEP_TIMEOUT;
use scenarios::{KopsCluster, LocalAccount, TestFunction, browser};
use serde_json::json;
use tokio::process::Command;
use tokio::sync::Notify;

use crate::restore::{CLUSTER, MEMBERS};
use crate::{DashboardResult, server};

const SURVIVOR: &str = "b";
const KEYS_BEFORE_BACKUP: u32 = 30;
const KEYS_AFTER_BACKUP: u32 = 5;

pub(crate) struct LostQuorumFixture<'a> {
    account: &'a LocalAccount,
    plane: ControlPlane<'a>,
    /// The number of writes that the survivor acknowledged while the other members were being
    /// destroyed.
    acknowledged: u64,
    /// Signals that the etcd members may start. The browser script sends the signal once it has
    /// checked the dashboard's in-progress view.
    start_signal: Arc<Notify>,
    url: String,
}

impl<'a> LostQuorumFixture<'a> {
    pub(crate) async fn set_up(account: &'a LocalAccount) -> DashboardResult<Self> {
        let plane = start_real_cluster(account).await?;
        plane.write("main", "before", KEYS_BEFORE_BACKUP).await;
        plane.cli().run_json("backup").await;
        plane.write("main", "after", KEYS_AFTER_BACKUP).await;
        renew_lease(&plane).await;
        plane.start_writing("main", SURVIVOR, "during").await;
        plane.destroy_volumes("main", &["a", "c"]).await;
        let acknowledged = plane.stop_writing().await;

        let start_signal = Arc::new(Notify::new());
        let signal = Arc::clone(&start_signal);
        let controls = Router::new().route(
            "/members/start",
            post(|| async move { signal.notify_one() }),
        );
        let functions = [
            ("console", TestFunction::console_with_recover()),
            ("recover", plane.recover_function()),
        ];
        let url = server::serve(account, functions, controls).await?;
        Ok(Self {
            account,
            plane,
            acknowledged,
            start_signal,
            url,
        })
    }

    /// Runs a task from `recovery.mjs` in the browser.
    pub(crate) async fn run_browser_task(&self, task: &str, directory: &str) -> DashboardResult {
        Ok(browser::run("recovery.mjs", &[&self.url, directory, task]).await?)
    }

    pub(crate) async fn recover_in_browser(&self, directory: &str) -> DashboardResult {
        self.run_browser_task("mistype", directory).await?;
        let executions = self.account.executions().await;
        assert!(
            executions.is_empty(),
            "a wrong name should start nothing: {executions:?}"
        );

        // Run the state machine's steps in a separate process of the `recover` function, as Lambda
        // would.
        let function = self.plane.recover_function().start().await;
        let state_machine = async {
            let mut execution = self.account.wait_for_execution().await;
            Ok(execution.finish(&function, STEP_TIMEOUT).await)
        };
        self.plane.set_stalled_members(&["main/a", "main/c"]).await;
        let members = async {
            self.start_signal.notified().await;
            self.plane.set_stalled_members(&[]).await;
            Ok(())
        };
        tokio::try_join!(
            self.run_browser_task("recover", directory),
            state_machine,
            members
        )?;
        self.assert_no_writes_lost().await;
        println!("ok  a wrong name started nothing; recovered, with every write of the survivor");
        Ok(())
    }

    async fn assert_no_writes_lost(&self) {
        let state = self
            .plane
            .etcd_state("main", &["before", "after", "during"])
            .await;
        // The last write may have reached the survivor without being acknowledged.
        let expected = [self.acknowledged, self.acknowledged + 1]
            .map(|during| json!([KEYS_BEFORE_BACKUP, KEYS_AFTER_BACKUP, during]));
        for member in MEMBERS {
            assert!(
                expected.contains(&state["keys"][member]),
                "{expected:?}: {state}"
            );
            assert_eq!(state["hashes"][member], state["hashes"][SURVIVOR]);
        }
    }
}

async fn start_real_cluster(account: &LocalAccount) -> DashboardResult<ControlPlane<'_>> {
    let etcd = PathBuf::from(std::env::var_os("ETCD").ok_or("ETCD must name the program etcd")?);
    let output = Command::new(&etcd).arg("--version").output().await?;
    let output = String::from_utf8(output.stdout)?;
    let version = output
        .split_whitespace()
        .nth(2)
        .ok_or("etcd has printed no version")?;
    let cluster = KopsCluster::builder(CLUSTER).create(account).await;
    let plane = cluster.start_real(&etcd, version, &[]).await;
    plane
        .change_groups("master-", json!({"shutdown_seconds": 1}))
        .await;
    // Wait until all members accept writes.
    for name in ["main", "events"] {
        plane.etcd_state(name, &[]).await;
    }
    Ok(plane)
}

/// Renews a Lease, which the plan uses to determine how recent the survivor's data is.
async fn renew_lease(plane: &ControlPlane<'_>) {
    let lease = json!({
        "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": "kube-scheduler", "namespace": "kube-system"},
        "spec": {"renewTime": Timestamp::now().strftime("%FT%TZ").to_string()},
    });
    let key = "/registry/leases/kube-system/kube-scheduler";
    plane.put("main", key, &lease).await;
}
