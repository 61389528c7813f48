//! Tests `undelete` against a real Kubernetes control plane and Helm. `make test-kubernetes`
//! installs both and runs these tests. The tests share one cluster, in which each has its own
//! namespace and uniquely named cluster-scoped objects.

mod applications;
mod connection;
mod crashes;
mod csi;
mod encryption;
mod end_to_end;
mod every_kind;
mod existing;
mod history;
mod input_formats;
mod interceptor;
mod kinds;
mod live_cluster;
mod manifests;
mod old_kubernetes;
mod order;
mod preflight;
mod released;
mod volumes;

use std::collections::BTreeMap;

use axum::http::Method;
use scenarios::cli::{CommandOutput, TestShell};
use scenarios::kubernetes::{KubernetesOptions, LocalKubernetes, poll_until};
use scenarios::{LocalAccount, LocalAws};
use serde_json::{Value, json};
use tokio::sync::OnceCell;

use self::interceptor::ApiInterceptor;
use self::manifests::*;

async fn shared_cluster() -> &'static LocalKubernetes {
    static SHARED: OnceCell<LocalKubernetes> = OnceCell::const_new();
    SHARED
        .get_or_init(|| LocalKubernetes::start(KubernetesOptions::default()))
        .await
}

/// A test's namespace in a Kubernetes cluster, with a shell configured to use it.
struct TestNamespace<'k> {
    name: String,
    cluster: &'k LocalKubernetes,
    account: LocalAccount,
    shell: TestShell,
}

/// The built-in resources that the tests use, by API group path. All other resources are treated as
/// custom resources.
const API_GROUPS: [(&str, &str); 8] = [
    (
        "api/v1",
        "configmaps endpoints limitranges persistentvolumeclaims pods resourcequotas secrets \
         serviceaccounts services",
    ),
    (
        "apis/apps/v1",
        "controllerrevisions deployments replicasets statefulsets",
    ),
    ("apis/autoscaling/v2", "horizontalpodautoscalers"),
    ("apis/batch/v1", "cronjobs jobs"),
    ("apis/discovery.k8s.io/v1", "endpointslices"),
    ("apis/networking.k8s.io/v1", "ingresses"),
    ("apis/policy/v1", "poddisruptionbudgets"),
    ("apis/rbac.authorization.k8s.io/v1", "rolebindings roles"),
];

impl<'k> TestNamespace<'k> {
    async fn new(name: &str) -> TestNamespace<'static> {
        let ns = TestNamespace::connect(shared_cluster().await, name);
        ns.create(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}))
            .await;
        ns.wait_for("serviceaccounts/default", Value::is_object)
            .await;
        ns
    }

    /// Connects to `cluster` without creating the namespace.
    fn connect(cluster: &'k LocalKubernetes, name: &str) -> Self {
        let account = LocalAws::real_time_account();
        let shell = TestShell::new(&account)
            .env("PATH", &cluster.path)
            .env("KUBECONFIG", "kubeconfig");
        let ns = Self {
            name: name.to_owned(),
            cluster,
            account,
            shell,
        };
        ns.write("kubeconfig", &cluster.kubeconfig(name).to_string());
        ns
    }

    fn write(&self, file: &str, text: &str) {
        let path = self.shell.file(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    /// Runs a shell command, asserts that it succeeds and returns its stdout.
    async fn sh(&self, line: &str) -> String {
        let output = self.shell.run_shell(line).await;
        assert_eq!(output.code, 0, "{line}: {output:?}");
        output.stdout
    }

    /// Expands a short path such as `secrets/login` to a full API path. Absolute paths are returned
    /// unchanged.
    fn path(&self, short: &str) -> String {
        let plural = short.split(['/', '?']).next().unwrap();
        let group = API_GROUPS
            .iter()
            .find(|(_, plurals)| plurals.split(' ').any(|name| name == plural))
            .map_or("apis/example.com/v1", |entry| entry.0);
        if plural.is_empty() {
            short.to_owned()
        } else {
            format!("/{group}/namespaces/{}/{short}", self.name)
        }
    }

    async fn get(&self, path: &str) -> Value {
        self.cluster
            .call(Method::GET, &self.path(path), &Value::Null)
            .await
    }

    async fn list(&self, path: &str) -> Vec<Value> {
        self.get(path).await["items"]
            .as_array()
            .cloned()
            .unwrap_or_default()
    }

    async fn patch(&self, path: &str, change: Value) -> Value {
        self.cluster
            .call(Method::PATCH, &self.path(path), &change)
            .await
    }

    /// Creates an object. For a CRD, also waits until its resource is served.
    async fn create(&self, object: Value) -> Value {
        let (version, plural) = (
            object["apiVersion"].as_str().unwrap(),
            plural(object["kind"].as_str().unwrap()),
        );
        let group = format!("/api{}/{version}", if version == "v1" { "" } else { "s" });
        let is_cluster_scoped = [
            "namespaces",
            "nodes",
            "volumesnapshotcontents",
            "persistentvolumes",
            "customresourcedefinitions",
            "priorityclasses",
        ]
        .contains(&&*plural)
            || plural.contains("webhook");
        let path = if is_cluster_scoped {
            format!("{group}/{plural}")
        } else {
            format!("{group}/namespaces/{}/{plural}", self.name)
        };
        let created = self
            .cluster
            .call(Method::POST, &format!("{path}?fieldManager=team"), &object)
            .await;
        if let Some(defined) = object["spec"]["names"]["plural"].as_str() {
            let group = object["spec"]["group"].as_str().unwrap();
            let version = object["spec"]["versions"][0]["name"]
                .as_str()
                .unwrap_or("v1");
            self.wait_for(
                &format!("/apis/{group}/{version}/{defined}"),
                Value::is_object,
            )
            .await;
        }
        created
    }

    async fn wait_for(&self, path: &str, condition: impl Fn(&Value) -> bool) -> Value {
        poll_until(
            &format!("{path} of {} is as expected", self.name),
            async || condition(&self.get(path).await),
        )
        .await;
        self.get(path).await
    }

    async fn wait_for_count(&self, count: usize, path: &str) -> Vec<Value> {
        self.wait_for(path, |list| {
            list["items"].as_array().unwrap().len() == count
        })
        .await;
        self.list(path).await
    }

    /// Deletes an object, and waits until it is gone.
    async fn delete(&self, path: &str) {
        self.cluster
            .call(
                Method::DELETE,
                &self.path(path),
                &json!({"propagationPolicy": "Background"}),
            )
            .await;
        self.wait_for(path, Value::is_null).await;
    }

    /// Saves an etcd snapshot, then deletes these objects in order. This is much faster than
    /// deleting the namespace.
    async fn snapshot_and_delete(&self, paths: &[&str]) {
        self.save_snapshot().await;
        for path in paths {
            self.delete(path).await;
        }
    }

    async fn exists(&self, path: &str) -> bool {
        self.get(path).await.is_object()
    }

    fn namespace_path(&self) -> String {
        format!("/api/v1/namespaces/{}", self.name)
    }

    /// Writes the snapshot file `db`.
    async fn save_snapshot(&self) {
        self.cluster.save(&self.shell.file("db")).await;
    }

    /// Takes a snapshot, and deletes the namespace.
    async fn snapshot_and_delete_namespace(&self) {
        self.save_snapshot().await;
        self.delete(&self.namespace_path()).await;
    }

    /// Returns the arguments that restore the namespace from the snapshot file.
    fn undelete_args(&self) -> String {
        format!("undelete --db db -n {} --yes --json", self.name)
    }

    /// Restores the namespace's objects that `flags` select, and returns the JSON result.
    async fn undelete(&self, flags: &str) -> Value {
        let result = parse_result(
            &self
                .shell
                .run_shell(&format!("etcd-backup {} {flags}", self.undelete_args()))
                .await,
        );
        assert!(
            self.account.all_calls().await.is_empty(),
            "reading a file should make no AWS calls"
        );
        result
    }

    /// Runs `undelete`, asserts that no object failed, and returns the result.
    async fn undelete_ok(&self, flags: &str) -> Value {
        let result = self.undelete(flags).await;
        assert_eq!(result["failed"], json!([]));
        result
    }

    /// Runs a command. If it creates a recovery point, that gets the data that etcd has now.
    async fn with_current_disks<T>(&self, command: impl Future<Output = T>) -> T {
        let (account, disk) = (&self.account, self.cluster.volume().await);
        account.keep_snapshots_pending().await;
        let pending = async || {
            let mut snapshots = account.snapshots().await;
            snapshots.retain(|snapshot| snapshot.state == "pending");
            snapshots
        };
        let complete = async {
            loop {
                for snapshot in pending().await {
                    account.put_disk(&snapshot.id, &disk).await;
                    let change = account.change_snapshots(&snapshot.id);
                    change.state("completed").await;
                }
                tokio::time::sleep(std::time::Duration::from_millis(200)).await;
            }
        };
        tokio::select! {
            output = command => output,
            () = complete => unreachable!(),
        }
    }

    /// Sets the final phase of a Job's Pod as a kubelet would, and waits until the Job has
    /// finished.
    async fn finish_job(&self, name: &str, phase: &str) {
        let pod = &self
            .wait_for_count(1, &format!("pods?labelSelector=job-name={name}"))
            .await[0];
        self.patch(
            &format!("pods/{}/status", metadata_name(pod)),
            json!({"status": {"phase": phase}}),
        )
        .await;
        self.wait_for(&format!("jobs/{name}"), |job| job_outcome(job).is_some())
            .await;
    }

    /// Returns the user-created objects in the namespace, without the fields that change on
    /// recreation. Panics if `undelete` has left a marker on an object. An owner UID is masked only
    /// if that owner exists, so a dangling owner reference makes a comparison of states fail.
    async fn normalized_state(&self, custom: &str) -> BTreeMap<String, Value> {
        let mut all = vec![self.get(&self.namespace_path()).await];
        for plural in API_GROUPS
            .iter()
            .flat_map(|(_, all)| all.split(' '))
            .chain(custom.split_whitespace())
        {
            all.extend(
                self.list(plural)
                    .await
                    .into_iter()
                    .map(|object| merge_patch(object, json!({"kind": plural}))),
            );
        }
        let uids: Vec<Value> = all
            .iter()
            .map(|object| object["metadata"]["uid"].clone())
            .collect();
        let is_automatic = |object: &Value| {
            object["metadata"]["generateName"].is_string()
                || object["metadata"]["labels"]["endpoints.kubernetes.io/managed-by"].is_string()
        };
        all.retain(|object| !is_automatic(object));
        let normalize = |object: Value| {
            let mut text = object.to_string();
            assert!(
                !text.contains("etcd-backup"),
                "no etcd-backup marker should remain: {text}"
            );
            for uid in &uids {
                text = text.replace(uid.as_str().unwrap(), "an id");
            }
            let mut object: Value = serde_json::from_str(&text).unwrap();
            let mut managers = object["metadata"]["managedFields"]
                .as_array()
                .cloned()
                .unwrap_or_default();
            managers.retain(|entry| entry["manager"] != "kube-controller-manager");
            let status = if custom.contains(object["kind"].as_str().unwrap()) {
                object["status"].take()
            } else {
                Value::Null
            };
            let job_labels =
                json!({"batch.kubernetes.io/controller-uid": null, "controller-uid": null});
            let binder_annotations = json!({"pv.kubernetes.io/bound-by-controller": null});
            let metadata = json!({"creationTimestamp": null, "generation": null, "resourceVersion": null, "managedFields": managers, "annotations": binder_annotations, "labels": job_labels});
            let object = merge_patch(
                merge_patch(object, json!({"metadata": metadata, "status": null})),
                json!({"status": status}),
            );
            (
                format!(
                    "{} {}",
                    object["kind"].as_str().unwrap(),
                    metadata_name(&object)
                ),
                object,
            )
        };
        all.into_iter().map(normalize).collect()
    }

    /// Waits for the controllers to reconcile, and asserts that the namespace matches `before`.
    async fn assert_restored(&self, before: &BTreeMap<String, Value>, custom: &str) {
        for _ in 0..600 {
            if self.normalized_state(custom).await == *before {
                return;
            }
            tokio::time::sleep(std::time::Duration::from_millis(500)).await;
        }
        let now = self.normalized_state(custom).await;
        assert_eq!(
            now.keys().collect::<Vec<_>>(),
            before.keys().collect::<Vec<_>>(),
            "{}",
            self.name
        );
        for (name, object) in now {
            assert_eq!(
                object.to_string(),
                before[&name].to_string(),
                "{name} in {} should match the original",
                self.name
            );
        }
    }
}

/// Parses a command's `--json` output, and asserts that it agrees with the exit code and stderr.
fn parse_result(output: &CommandOutput) -> Value {
    let result: Value =
        serde_json::from_str(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    assert_eq!(
        output.code,
        i32::from(result["failed"] != json!([])),
        "{output:?}"
    );
    assert!(
        result["warnings"]
            .as_array()
            .unwrap()
            .iter()
            .all(|warning| output.stderr.contains(warning.as_str().unwrap())),
        "{output:?}"
    );
    result
}

/// Formats each object in one of a result's lists as kind and name, such as `Secret login`.
fn object_names(part: &Value) -> Vec<String> {
    let format_name = |entry: &Value| {
        format!(
            "{} {}",
            entry["kind"].as_str().unwrap(),
            entry["name"].as_str().unwrap()
        )
    };
    part.as_array().unwrap().iter().map(format_name).collect()
}

/// Returns the failure reason of the object called `name`.
fn failure_reason<'r>(result: &'r Value, name: &str) -> &'r str {
    let failed = result["failed"]
        .as_array()
        .unwrap()
        .iter()
        .find(|entry| entry["name"] == name);
    failed.unwrap_or_else(|| panic!("{name} should have failed: {result}"))["why"]
        .as_str()
        .unwrap()
}

/// Returns whether any warning contains both the given text and `object`.
fn has_warning(result: &Value, text: &str, object: &str) -> bool {
    result["warnings"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(Value::as_str)
        .any(|warning| warning.contains(text) && warning.contains(object))
}

fn metadata_name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap()
}

fn job_outcome(job: &Value) -> Option<&str> {
    let conditions = job["status"]["conditions"]
        .as_array()?
        .iter()
        .filter(|condition| condition["status"] == "True");
    conditions
        .filter_map(|condition| condition["type"].as_str())
        .find(|end| ["Complete", "Failed"].contains(end))
}
