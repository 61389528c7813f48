//! Planning must create nothing except temporary snapshots.

use super::*;
use crate::backup::hours_ago;
use crate::recover::damage::{skip_recheck_delay, start_damaged_cluster};

#[tokio::test]
async fn temp_snapshot_is_reused_then_deleted_when_stale() {
    let account = LocalAws::account();
    let (plane, shell, _) = setup_single_survivor(&account).await;
    let function = plane.recover_function().start().await;
    account.clear_calls().await;

    let dry_run = invoke_expecting(&function, &json!({"dry_run": true}), "planned").await;
    assert_eq!(
        scenarios::contract::without_summary(&dry_run),
        shell.run_json("recover --dry-run").await
    );
    assert!(dry_run.get("apply").is_none() && write_actions(&account).await.is_empty());

    let first = invoke_expecting(&function, &json!({}), "planned").await;
    let second = invoke_expecting(&function, &json!({}), "planned").await;
    assert_eq!(first["probes"], second["probes"]);
    let without_store = plane.recover_function().env("STORE", "").start().await;
    invoke_expecting(&without_store, &json!({}), "refused").await;
    assert_eq!(write_actions(&account).await, ["CreateSnapshot"]);

    advance_clock(&account, 62).await;
    let third = invoke_expecting(&function, &json!({}), "planned").await;
    assert_eq!(third["probes"].as_array().unwrap().len(), 1);
    for (plan, exists) in [(first, false), (third, true)] {
        let temp_snapshot = account.snapshot(plan["probes"][0].as_str().unwrap()).await;
        assert_eq!(temp_snapshot.is_some(), exists);
    }
}

#[tokio::test]
async fn pending_temp_snapshot_times_out_across_invocations() {
    let account = LocalAws::account();
    let (plane, _, _) = setup_single_survivor(&account).await;
    let function = plane.recover_function().start().await;
    account.keep_snapshots_pending().await;
    account.clear_calls().await;

    let waiting = invoke_expecting(&function, &json!({}), "waiting").await;
    assert!(waiting.get("apply").is_none());
    let without_survivor =
        invoke_expecting(&function, &last_suggested_event(&waiting), "planned").await;
    assert_eq!(
        without_survivor["etcd_clusters"][0]["continued_from"],
        json!([])
    );

    advance_clock(&account, 21).await;
    assert_eq!(
        refusal_type(&function, &json!({})).await,
        "SnapshotNotCompleted"
    );
    account.settle_snapshots().await;
    let plan = invoke_expecting(&function, &json!({}), "planned").await;
    assert_eq!(plan["etcd_clusters"][0]["continued_from"], json!(["c"]));
    assert_eq!(write_actions(&account).await, ["CreateSnapshot"]);
}

#[tokio::test]
async fn plan_timeout_suggests_working_cli_command() {
    let account = LocalAws::account();
    let (plane, shell, _) = setup_single_survivor(&account).await;
    let function = plane.recover_function().start().await;
    account
        .on_next("GetSnapshotBlock")
        .delay_response(Duration::from_secs(20))
        .always()
        .await;
    let response = function
        .invoke_with_timeout(SHORT_STEP_TIMEOUT * 2, json!({"cluster": CLUSTER}))
        .await
        .unwrap();
    let refusal = &response["refusals"][0];
    assert_eq!(refusal["type"], "TooLittleTime");
    assert!(!has_milestone(&account, "intent").await);

    account.clear_faults().await;
    let command = refusal["message"]
        .as_str()
        .unwrap()
        .split('`')
        .nth(1)
        .unwrap();
    let output = shell.run_shell(&format!("{command} --dry-run")).await;
    assert_eq!(output.code, 0, "{output:?}");
}

#[tokio::test]
async fn damaged_members_are_rebuilt_from_survivor() {
    let account = LocalAws::account();
    let (plane, _) = start_damaged_cluster(&account).await;
    let function = plane.recover_function().start().await;
    let until_planned = wait::with_timeout("the plan has stopped waiting", async {
        while function.invoke(json!({})).await.unwrap()["outcome"] == "waiting" {}
    });
    skip_recheck_delay(&account, until_planned).await;
    account.reset_clock().await;
    let end = start_execution(&account, &function, json!({}))
        .await
        .finish(&function, STEP_TIMEOUT)
        .await;
    assert_finished(&end, "recovered", false);
    assert_eq!(end["etcd_clusters"][0]["continued_from"], json!(["c"]));
}

#[tokio::test]
async fn invalid_event_names_field_and_makes_no_calls() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    let function = plane
        .recover_function()
        .env("CLUSTERS", CLUSTER)
        .start()
        .await;
    let as_typed = json!({"cluster": format!(" {CLUSTER} "), "etcd_cluster": "main ", "replace": true, "at": "Now", "undo": false});
    let plan = invoke_expecting(&function, &as_typed, "planned").await;
    let edited = |field: &str, value: Value| {
        let mut apply = plan["apply"].clone();
        apply[field] = value;
        apply
    };
    let known = plan["apply"]["known"].as_str().unwrap();
    account.clear_calls().await;
    for (field, event) in [
        ("cluster", json!({"cluster": "other.example.com"})),
        ("etcd_cluster", json!({"etcd_cluster": "main,,"})),
        ("at", json!({"at": "12/11 19:00"})),
        ("initialization_rate", json!({"initialization_rate": 99})),
        ("replace", json!({"undo": true, "replace": true})),
        (
            "follow",
            json!({"follow": "arn:aws:states:eu-central-1:123456789012:execution:other:x"}),
        ),
        ("undo", json!({"follow": "x", "undo": true})),
        ("undo", json!({"cluster": CLUSTER, "undo": "yes"})),
        ("dry_run", edited("dry_run", json!(true))),
        ("id", edited("id", Value::Null)),
        ("known", edited("known", json!(known[4..]))),
        ("step", edited("step", json!("1"))),
    ] {
        let error = function.invoke(event).await.unwrap_err();
        assert!(
            error.error_type == "InvalidRequest"
                && error.summary().starts_with(&format!("{field}: ")),
            "{field}: {error}"
        );
    }
    let whole_response = function.invoke(plan.clone()).await.unwrap_err();
    assert!(whole_response.error_message.contains(known));
    assert!(account.all_calls().await.is_empty());
    invoke_expecting(&function, &json!({"apply": plan["apply"]}), "started").await;
}

#[tokio::test]
async fn plan_requires_store_and_unambiguous_cluster() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    plane.destroy_volumes("main", &ALL_MEMBERS).await;
    let function = plane.recover_function().env("STORE", "").start().await;
    assert_eq!(
        refusal_type(&function, &json!({})).await,
        "StoreNotEtcdManagers"
    );
    let apply = plan_recovery(&function, json!({"skip_store_check": true})).await;

    KopsCluster::builder("other.example.com")
        .create(&account)
        .await;
    assert_eq!(
        function.invoke(json!({})).await.unwrap_err().error_type,
        "InvalidRequest"
    );
    assert_eq!(
        refusal_type(&function, &json!({"cluster": "k8s.example.org"})).await,
        "NoSuchRecoveryPoint"
    );
    invoke_expecting(&function, &apply, "started").await;
}

#[tokio::test]
async fn unnamed_cluster_suggests_lost_and_ignores_deleted() {
    const OTHER: &str = "test.example.com";
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let mut other = KopsCluster::builder(OTHER)
        .single_node()
        .etcd(["main"])
        .create(&account)
        .await;
    other.verified_point("main", &hours_ago(1)).await;
    other.destroy_volume("main", "a").await;
    let function = plane.recover_function().start().await;
    let error = function.invoke(json!({})).await.unwrap_err();
    assert!(
        error
            .summary()
            .contains(r#"{"cluster": "test.example.com"}"#),
        "{error}"
    );
    assert_eq!(error.summary().matches('{').count(), 1, "{error}");

    shell
        .run_json(&format!("backup --cluster {OTHER} --accept-deletion"))
        .await;
    assert_eq!(
        plan_recovery(&function, json!({"replace": true})).await["cluster"],
        CLUSTER
    );
}

#[tokio::test]
async fn denied_encryption_default_warns() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    for volume in account.volumes().await {
        let volume = account.change_volumes(volume.id.as_str());
        volume.encrypted_with(None).await;
    }
    let plane = cluster.start().await;
    plane.cli().run_json("backup").await;
    let fault = account.fail_next("GetEbsEncryptionByDefault");
    fault
        .with_error("UnauthorizedOperation", 403)
        .always()
        .await;
    let function = plane.recover_function().start().await;

    let plan = invoke_expecting(&function, &json!({"replace": true}), "planned").await;

    assert!(
        plan["warnings"]
            .to_string()
            .contains("GetEbsEncryptionByDefault"),
        "{plan}"
    );
}

#[tokio::test]
async fn summary_says_that_a_rolled_back_upgrade_would_be_repeated() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    let spec = r#"{"memberCount": 3, "etcdVersion": "3.6.11"}"#;
    let key = plane.control_key("main", "etcd-cluster-spec");
    plane.state.put(&key, spec).await;
    let function = plane.recover_function().start().await;

    let plan = invoke_expecting(&function, &json!({"replace": true}), "planned").await;

    let summary = plan["summary"].as_str().unwrap();
    assert!(
        summary.contains("#roll-back-a-failed-etcd-upgrade"),
        "{summary}"
    );
}
