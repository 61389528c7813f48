//! An operator undeletes an object that changed after the last backup.
//!
//! The volumes are those of a real control plane. A stub then takes the place of its API server,
//! because a hang needs the simulated clock.

use std::future::ready;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::body::Bytes;
use axum::http::{Method, StatusCode, Uri};
use jiff::{SignedDuration, Timestamp};
use scenarios::cli::TestShell;
use scenarios::disk::SparseBlocks;
use scenarios::kubernetes::{KubernetesOptions, LocalKubernetes};
use scenarios::{KopsCluster, LocalAws, clock};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::*;
use crate::etcds::CLUSTER;

const NAMESPACES: &str = "/api/v1/namespaces";
const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
/// The manual grants these for `objects` and `backup`. No other action may be needed.
const DOCUMENTED_ACTIONS: [&str; 5] = [
    "CreateSnapshot",
    "DescribeSnapshots",
    "DescribeVolumes",
    "GetSnapshotBlock",
    "ListSnapshotBlocks",
];

/// A `ConfigMap` that was backed up, changed and deleted.
struct Incident {
    /// etcd's volume at the last backup.
    backed_up: SparseBlocks,
    /// etcd's volume after the deletion.
    current: SparseBlocks,
    /// The namespaces that still exist, by path.
    namespaces: BTreeMap<String, Value>,
}

impl Incident {
    async fn record() -> Self {
        let cluster = LocalKubernetes::start(KubernetesOptions::default()).await;
        let login = format!("{CONFIG_MAPS}/login");
        let with_password =
            |password| json!({"metadata": {"name": "login"}, "data": {"password": password}});
        cluster
            .call(Method::POST, CONFIG_MAPS, &with_password("old"))
            .await;
        let backed_up = cluster.volume().await;
        cluster
            .call(Method::PATCH, &login, &with_password("rotated"))
            .await;
        cluster.call(Method::DELETE, &login, &json!({})).await;
        let current = cluster.volume().await;

        let mut namespaces = BTreeMap::new();
        for name in ["default", "kube-system"] {
            let path = format!("{NAMESPACES}/{name}");
            let namespace = cluster.call(Method::GET, &path, &Value::Null).await;
            namespaces.insert(path, namespace);
        }
        Self {
            backed_up,
            current,
            namespaces,
        }
    }

    /// Starts an API server that records each new `ConfigMap`, and then rejects it. Returns its
    /// kubeconfig.
    async fn serve(&self, created: Arc<Mutex<Vec<Value>>>) -> Value {
        let resource = |plural: &str, kind: &str| {
            let namespaced = kind != "Namespace";
            json!({"name": plural, "singularName": "", "kind": kind, "namespaced": namespaced, "verbs": []})
        };
        let resources = [
            resource("namespaces", "Namespace"),
            resource("configmaps", "ConfigMap"),
        ];
        let mut responses = self.namespaces.clone();
        responses.extend(
            [
                ("/version", json!({"gitVersion": "v1.34.0"})),
                ("/apis", json!({"groups": []})),
                (
                    "/api/v1",
                    json!({"groupVersion": "v1", "resources": resources}),
                ),
                (
                    "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
                    json!({"status": {"allowed": true}}),
                ),
            ]
            .map(|(path, body)| (path.to_owned(), body)),
        );
        let respond = move |method: Method, uri: Uri, body: Bytes| {
            if let Some(response) = responses.get(uri.path()) {
                return (StatusCode::OK, response.to_string());
            }
            let mut code = StatusCode::NOT_FOUND;
            if method == Method::POST && uri.path() == CONFIG_MAPS {
                let object = serde_json::from_slice(&body).unwrap();
                created.lock().unwrap().push(object);
                code = StatusCode::UNPROCESSABLE_ENTITY;
            }
            let status = json!({"kind": "Status", "status": "Failure", "code": code.as_u16()});
            (code, status.to_string())
        };
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = format!("http://{}", listener.local_addr().unwrap());
        let handler =
            move |method: Method, uri: Uri, body: Bytes| ready(respond(method, uri, body));
        tokio::spawn(axum::serve(listener, Router::new().fallback(handler)).into_future());
        json!({
            "current-context": "stub",
            "clusters": [{"name": "stub", "cluster": {"server": server}}],
            "contexts": [{"name": "stub", "context": {"cluster": "stub"}}],
        })
    }

    async fn undelete(&self, fault: Option<Fault<'_>>) -> Attempt {
        let account = LocalAws::account();
        let kops = KopsCluster::builder(CLUSTER).etcd(["main"]).single_node();
        let kops = kops.create(&account).await;
        let slot = format!("{:.0}", clock::now() - SignedDuration::from_hours(1));
        let snapshot = &kops.past_point("main", &slot).await["a"];
        // Upload both disks now, so that the uploads are not among the run's actions.
        account.put_disk(snapshot, &self.current).await;
        account.put_disk(snapshot, &self.backed_up).await;
        account.keep_snapshots_pending().await;

        let created = Arc::new(Mutex::new(Vec::new()));
        let shell = TestShell::new(&account).env("KUBECONFIG", "kubeconfig");
        let kubeconfig = self.serve(Arc::clone(&created)).await;
        std::fs::write(shell.file("kubeconfig"), kubeconfig.to_string()).unwrap();
        let operator = async {
            let output = tokio::select! {
                output = shell.run("undelete -n default --kind cm --name login --yes") => output,
                () = self.complete_snapshots(&account) => unreachable!(),
            };
            let created = created.lock().unwrap();
            let passwords = created.iter().map(|it| it["data"]["password"].to_string());
            Offer {
                data: passwords.map(|it| ("login".to_owned(), it)).collect(),
                summary: output.text(),
                ..Offer::default()
            }
        };
        let attempt = attempt(&account, fault, Box::pin(operator)).await;
        if fault.is_some_and(|fault| !DOCUMENTED_ACTIONS.contains(&fault.action)) {
            assert!(
                !attempt.offer.data.is_empty(),
                "{fault:?}: {:?}",
                attempt.offer
            );
        }
        account.close().await;
        attempt
    }

    /// Gives each new snapshot the current data. Never returns.
    async fn complete_snapshots(&self, account: &LocalAccount) {
        loop {
            clock::sleep(Duration::from_secs(20)).await;
            for snapshot in account.snapshots().await {
                if snapshot.state == "pending" {
                    account.put_disk(&snapshot.id, &self.current).await;
                    let change = account.change_snapshots(&snapshot.id);
                    change.state("completed").await;
                }
            }
        }
    }
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn no_fault_restores_the_state_of_the_last_backup() {
    let incident = Incident::record().await;
    // The API server has dated the deletion, which must be less than a day old.
    clock::start_at(Timestamp::now() + SignedDuration::from_mins(10));
    let offer = fail_each_action(async |fault| Box::pin(incident.undelete(fault)).await).await;
    assert_eq!(offer.data["login"], r#""rotated""#, "{offer:?}");
}
