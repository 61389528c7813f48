//! Tests that `undelete` reaches the same final state when it is killed, loses responses or runs
//! twice concurrently.

use std::cell::Cell;
use std::future::pending;

use axum::body::Bytes;
use axum::http::Response;
use futures::{StreamExt, stream};
use tokio::sync::Notify;

use super::interceptor::{InterceptedCall, error_response, webhook_denial};
use super::*;

/// Creates an application whose restore needs every kind of write, and returns its state.
pub(super) async fn create_application(ns: &TestNamespace<'_>) -> BTreeMap<String, Value> {
    ns.patch(
        "serviceaccounts/default",
        json!({"automountServiceAccountToken": false}),
    )
    .await;
    let shop = ns.create(custom_resource("Shop", "a")).await;
    ns.patch("shops/a/status", json!({"status": {"id": 7}}))
        .await;
    let set = json!({"spec": {"updateStrategy": {"rollingUpdate": {"partition": 1}}}});
    for manifest in [
        object("ConfigMap", "empty", json!({})),
        with_owner(secret("login", "first"), &shop),
        volume(&ns.name, "Retain"),
        claim("data", &ns.name),
        job("once"),
        merge_patch(workload("StatefulSet", "db", 1), set),
    ] {
        ns.create(manifest).await;
    }
    ns.finish_job("once", "Succeeded").await;
    ns.wait_for("statefulsets/db", |set| set["status"]["replicas"] == 1)
        .await;
    ns.patch(
        "statefulsets/db",
        json!({"spec": {"template": {"spec": containers(2)}}}),
    )
    .await;
    ns.wait_for("statefulsets/db", |set| {
        set["status"]["observedGeneration"] == 2
    })
    .await;
    ns.wait_for("persistentvolumeclaims/data", is_bound).await;
    ns.normalized_state("shops").await
}

pub(super) async fn assert_application_restored(
    ns: &TestNamespace<'_>,
    before: &BTreeMap<String, Value>,
) {
    ns.wait_for("persistentvolumeclaims/data", is_bound).await;
    let pods = ns.wait_for_count(1, "pods").await;
    assert_eq!(
        (
            metadata_name(&pods[0]),
            &pods[0]["spec"]["containers"][0]["image"]
        ),
        ("db-0", &json!("images.invalid/app:1"))
    );
    assert_eq!(job_outcome(&ns.get("jobs/once").await), Some("Complete"));
    ns.assert_restored(before, "shops").await;
}

/// Kills the CLI once the API server has executed `after` of its writes. Returns whether it reached
/// that count.
pub(super) async fn kill_after_writes(
    ns: &TestNamespace<'_>,
    arguments: &str,
    after: usize,
) -> bool {
    kill_with_handler(ns, arguments, after, async |call| call.forward(ns).await).await
}

/// Kills the CLI once `server` has handled `after` of its writes, including rejected ones. Returns
/// whether it reached that count.
async fn kill_with_handler(
    ns: &TestNamespace<'_>,
    arguments: &str,
    after: usize,
    server: impl AsyncFn(InterceptedCall) -> Response<Bytes>,
) -> bool {
    let (interceptor, writes, done) = (ApiInterceptor::start(ns).await, Cell::new(0), Cell::new(0));
    let (arguments, trigger) = (format!("{arguments} {}", interceptor.flag), Notify::new());
    let serve = interceptor.serve(async |call| {
        let is_write = call.is_write();
        writes.set(writes.get() + usize::from(is_write));
        let index = writes.get();
        if index > after {
            return pending().await;
        }
        let response = server(call).await;
        done.set(done.get() + usize::from(is_write));
        if done.get() == after {
            trigger.notify_one();
            return pending().await;
        }
        response
    });
    ns.shell
        .run_and_kill(&arguments, async {
            tokio::select! { () = serve => {}, () = trigger.notified() => {} }
        })
        .await;
    done.get() == after
}

/// An upper bound on the number of writes needed to restore the application.
const MAX_WRITES: usize = 30;

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn rerun_completes_after_kill_at_any_write() {
    TestNamespace::new("deaths").await.create(crd("Shop")).await;
    let set_up = async |name: String| {
        let ns = TestNamespace::new(&name).await;
        let before = create_application(&ns).await;
        (ns, before)
    };
    let names = (1..=MAX_WRITES)
        .map(|index| format!("crash-{index}"))
        .chain(["faults".into(), "twice".into()]);
    let namespaces: Vec<_> = stream::iter(names).map(set_up).buffered(8).collect().await;
    futures::future::join_all(
        namespaces
            .iter()
            .map(|(ns, _)| ns.snapshot_and_delete_namespace()),
    )
    .await;
    let kill_and_rerun = async |((ns, before), after): (&(TestNamespace<'_>, _), usize)| {
        let was_killed = kill_after_writes(ns, &ns.undelete_args(), after).await;
        ns.undelete_ok("").await;
        assert_application_restored(ns, before).await;
        was_killed
    };
    let killed: Vec<bool> = stream::iter(namespaces.iter().zip(1..=MAX_WRITES))
        .map(kill_and_rerun)
        .buffered(4)
        .collect()
        .await;
    assert!(killed[20] && !killed[MAX_WRITES - 1], "{killed:?}");

    // Of every three calls, one fails transiently. Another, if it is a write, is executed but loses
    // its response.
    let ((ns, before), calls) = (&namespaces[MAX_WRITES], Cell::new(0_usize));
    let inject_faults = async |call: InterceptedCall| {
        let index = calls.replace(calls.get() + 1);
        match index % 3 {
            0 => error_response([429, 500, 503][index / 3 % 3], "try again later"),
            1 if call.is_write() => error_response(504, call.forward(ns).await.status().as_str()),
            _ => call.forward(ns).await,
        }
    };
    let result = parse_result(&ApiInterceptor::run(ns, &ns.undelete_args(), inject_faults).await);
    assert_eq!(
        (&result["failed"], &result["warnings"]),
        (&json!([]), &json!([]))
    );
    assert_application_restored(ns, before).await;

    let (ns, before) = &namespaces[MAX_WRITES + 1];
    tokio::join!(ns.undelete_ok(""), ns.undelete_ok(""));
    assert_application_restored(ns, before).await;
}

/// The command selects only the CRD, so each rerun must find the remaining work by looking at the
/// objects that the killed run left unfinished.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn crd_restore_covers_all_namespaces_despite_repeated_kills() {
    let namespaces = [
        TestNamespace::new("defined-a").await,
        TestNamespace::new("defined-b").await,
    ];
    namespaces[0].create(crd("Ticket")).await;
    let mut states = Vec::new();
    for ns in &namespaces {
        let ticket = ns.create(custom_resource("Ticket", "a")).await;
        ns.patch("tickets/a/status", json!({"status": {"id": 7}}))
            .await;
        ns.create(with_owner(secret("a", "first"), &ticket)).await;
        states.push(ns.normalized_state("tickets").await);
    }
    let [ns, other] = &namespaces;
    ns.save_snapshot().await;
    ns.delete("secrets/a").await;
    ns.delete(&crd_path("Ticket")).await;
    other.delete(&other.namespace_path()).await;
    ns.wait_for("/apis/example.com/v1", |served| {
        !served.to_string().contains("\"tickets\"")
    })
    .await;
    let mut kills = 0;
    while kill_after_writes(
        ns,
        "undelete --db db --kind crd --name tickets.example.com --yes",
        1,
    )
    .await
    {
        kills += 1;
        assert!(kills < 40, "undelete should finish within 40 runs");
    }
    assert!(
        kills > 12
            && !ns
                .get(&crd_path("Ticket"))
                .await
                .to_string()
                .contains("etcd-backup")
    );
    for (ns, before) in namespaces.iter().zip(&states) {
        ns.assert_restored(before, "tickets").await;
    }
}

/// An application whose objects depend on each other in ways that their kinds do not show.
struct InterdependentApp {
    ns: TestNamespace<'static>,
    before: BTreeMap<String, Value>,
}

impl InterdependentApp {
    const CLAIM: &str = "persistentvolumeclaims/files-store-0";

    /// Creates the application, saves a snapshot, deletes its objects and scales its StatefulSet to
    /// zero.
    async fn create_and_delete(name: &str) -> Self {
        let ns = TestNamespace::new(name).await;
        let gauge = ns.create(custom_resource("Gauge", "load")).await;
        for object in [
            with_owner(secret("key", "first"), &gauge),
            with_owner(autoscaler("load"), &gauge),
            suspended_cron_job("issuer"),
            volume(name, "Retain"),
            stateful_set_with_pvc_cleanup("store", 1, name),
        ] {
            ns.create(object).await;
        }
        csi::import_snapshot(&ns, "copy").await;
        ns.wait_for(Self::CLAIM, is_bound).await;
        ns.wait_for_count(1, "pods").await;
        let before = ns.normalized_state("gauges").await;

        ns.snapshot_and_delete(&[
            "secrets/key",
            "horizontalpodautoscalers/load",
            "gauges/load",
            "cronjobs/issuer",
            &csi::volume_snapshot_path(&ns, "copy"),
        ])
        .await;
        ns.patch("statefulsets/store", json!({"spec": {"replicas": 0}}))
            .await;
        ns.wait_for(Self::CLAIM, Value::is_null).await;
        Self { ns, before }
    }

    /// Rejects the Secret until the `CronJob` exists. Also asserts that no run, fresh or resumed,
    /// writes an object before its dependencies.
    async fn admit(&self, call: InterceptedCall) -> Response<Bytes> {
        let ns = &self.ns;
        if call.creates("secrets") && !ns.exists("cronjobs/issuer").await {
            return webhook_denial("its issuer does not exist");
        }
        if call.creates("gauges") {
            assert!(
                ns.exists("secrets/key").await,
                "{}: the Secret should be created before its owner",
                ns.name
            );
        }
        if call.creates("horizontalpodautoscalers") {
            assert!(
                ns.exists("gauges/load").await,
                "{}: the autoscaler should be created after its owner",
                ns.name
            );
        }
        if call.is_write() && call.path().ends_with("/statefulsets/store") {
            assert!(
                ns.exists(Self::CLAIM).await,
                "{}: the claim should exist before the StatefulSet scales up",
                ns.name
            );
        }
        call.forward(ns).await
    }

    /// Kills a run after the given number of writes, and reruns it to completion. Returns whether
    /// the first run was killed.
    async fn kill_and_rerun(&self, after: usize) -> bool {
        let ns = &self.ns;
        let arguments = format!("{} --overwrite", ns.undelete_args());
        let admit = async |call| self.admit(call).await;
        let was_killed = kill_with_handler(ns, &arguments, after, &admit).await;
        let second_run = parse_result(&ApiInterceptor::run(ns, &arguments, &admit).await);
        assert_eq!(second_run["failed"], json!([]), "{}", ns.name);
        was_killed
    }

    async fn assert_restored(mut self) {
        let ns = &self.ns;
        let claim = ns.get(Self::CLAIM).await;
        assert_eq!(claim["spec"]["volumeName"], ns.name);
        ns.wait_for(Self::CLAIM, is_bound).await;
        let volume = ns.get(&pv_path(&ns.name)).await;
        assert!(
            !volume.to_string().contains("etcd-backup"),
            "no etcd-backup marker should remain: {volume}"
        );
        csi::assert_snapshot_rebound(ns, "copy").await;

        // Compare only the StatefulSet's spec. It was scaled rather than deleted, so its field
        // managers may differ from before.
        let key = "statefulsets store";
        let replaced = ns.normalized_state("gauges").await.remove(key).unwrap();
        assert_eq!(replaced["spec"], self.before[key]["spec"], "{}", ns.name);
        self.before.insert(key.to_owned(), replaced);
        ns.assert_restored(&self.before, "gauges").await;
    }
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn rerun_completes_deferred_writes_after_any_kill() {
    /// The number of applications tested concurrently.
    const CONCURRENCY: usize = 4;
    /// Each of the application's lost objects needs at least one write.
    const MIN_WRITES: usize = 8;
    const MAX_TOTAL_WRITES: usize = 60;

    TestNamespace::new("entangled")
        .await
        .create(crd("Gauge"))
        .await;
    let worker = async |first: usize| {
        for after in (first..=MAX_TOTAL_WRITES).step_by(CONCURRENCY) {
            let application = Box::pin(InterdependentApp::create_and_delete(&format!(
                "entangled-{after}"
            )))
            .await;
            let was_killed = Box::pin(application.kill_and_rerun(after)).await;
            Box::pin(application.assert_restored()).await;
            if !was_killed {
                assert!(
                    after > MIN_WRITES,
                    "the run should need at least {after} writes"
                );
                return;
            }
        }
        panic!("a run should finish within {MAX_TOTAL_WRITES} writes");
    };
    futures::future::join_all((1..=CONCURRENCY).map(worker)).await;
}
