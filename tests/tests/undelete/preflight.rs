//! Tests the checks that run before the first write.

use std::future::pending;

use scenarios::kubernetes::TOKENS;
use tokio::sync::Notify;

use super::*;

/// Creates a namespace from which a `ConfigMap` and a Secret were deleted after the snapshot.
async fn namespace_with_deletions(name: &str) -> TestNamespace<'static> {
    let ns = TestNamespace::new(name).await;
    ns.create(config_map("a")).await;
    ns.create(secret("a", "first")).await;
    ns.save_snapshot().await;
    ns.delete("configmaps/a").await;
    ns.delete("secrets/a").await;
    ns
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn dry_run_unconfirmed_run_and_damaged_file_write_nothing() {
    let ns = namespace_with_deletions("careful").await;
    let mut bytes = std::fs::read(ns.shell.file("db")).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    std::fs::write(ns.shell.file("damaged"), bytes).unwrap();
    for (flags, code, expected_message) in [
        ("--db db -n careful --dry-run", 0, "creates 2 objects"),
        ("--db db -n careful --dry-run --yes", 0, "Secret careful a"),
        ("--db db -n careful", 1, "cannot ask for confirmation"),
        (
            "--db db -n carefull --yes",
            1,
            "does not have such an object",
        ),
        ("--db db -n carefull --yes", 1, "objects log --db db"),
        (
            "--db damaged -n careful --yes",
            2,
            "its SHA-256 does not match",
        ),
    ] {
        let read_only = async |call: interceptor::InterceptedCall| {
            assert!(!call.is_write(), "{flags}: {}", call.path());
            call.forward(&ns).await
        };
        let output = ApiInterceptor::run(&ns, &format!("undelete {flags}"), read_only).await;
        assert!(
            output.code == code && output.text().contains(expected_message),
            "{flags}: {output:?}"
        );
    }
    let dry = ns
        .shell
        .run("undelete --db db -n careful --kind secret --dry-run")
        .await;
    ns.sh(&format!("{} --yes", dry.next_command())).await;
    assert!(ns.get("secrets/a").await.is_object() && ns.get("configmaps/a").await.is_null());
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn missing_permission_is_reported_before_first_write() {
    let ns = namespace_with_deletions("guests").await;
    ns.write(
        "guest",
        &ns.cluster
            .kubeconfig("guests")
            .to_string()
            .replace(TOKENS[0], TOKENS[1]),
    );
    let run = async || {
        ns.shell
            .run(&format!("{} --kubeconfig guest", ns.undelete_args()))
            .await
    };
    let denied = run().await;
    assert!(
        denied.code == 1 && denied.text().contains("cannot get resource 'namespaces'"),
        "{denied:?}"
    );
    let grant = |role: &str, rules: &str| {
        format!(
            "kubectl create clusterrole {role} {rules} && kubectl create clusterrolebinding \
             {role} --clusterrole {role} --user guest"
        )
    };
    ns.sh(&grant("guest-reads", "--verb get --resource ns,cm,secret"))
        .await;
    ns.sh(&grant("guest-writes", "--verb create,patch --resource cm"))
        .await;
    poll_until("the RBAC roles take effect", async || {
        ns.shell
            .run_shell("kubectl auth can-i patch cm --as guest")
            .await
            .code
            == 0
    })
    .await;
    let output = run().await;
    assert!(
        output.code == 1
            && output
                .text()
                .contains("cluster: create secrets in guests, patch secrets in guests.")
            && output.text().contains("kops export kubeconfig --admin"),
        "{output:?}"
    );
    assert!(ns.get("configmaps/a").await.is_null());
    ns.undelete_ok("--kind cm --kubeconfig guest").await;
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn ctrl_c_reports_whether_anything_was_written() {
    let ns = namespace_with_deletions("interrupted").await;
    for (stops_at_write, expected_message) in
        [(false, "nothing was changed"), (true, "may be partly done")]
    {
        let interceptor = ApiInterceptor::start(&ns).await;
        let arguments = format!("undelete --db db -n interrupted --yes {}", interceptor.flag);
        let trigger = Notify::new();
        let serve = interceptor.serve(async |call| {
            if call.is_write() || !stops_at_write {
                trigger.notify_one();
                return pending().await;
            }
            call.forward(&ns).await
        });
        let output = tokio::select! {
            output = ns.shell.run_and_interrupt(&arguments, trigger.notified()) => output,
            () = serve => unreachable!("the server loop never returns"),
        };
        assert!(
            output.code == 1 && output.text().contains(expected_message),
            "{output:?}"
        );
    }
}
