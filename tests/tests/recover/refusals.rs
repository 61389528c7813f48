//! Tests the conditions under which a recovery refuses to start. A refusal must not modify
//! anything.

use super::*;

/// Asserts that `recover` is refused with type `kind` and changes nothing. Returns the refusal
/// messages as one line.
async fn assert_refused(
    account: &LocalAccount,
    shell: &TestShell,
    flags: &str,
    kind: &str,
) -> String {
    account.clear_calls().await;
    let output = shell.run(&format!("recover {flags} --yes --json")).await;
    let response = expect_outcome(&output, "refused");
    assert_eq!(
        (output.code, &response["refusals"][0]["type"]),
        (1, &json!(kind)),
        "{response}"
    );
    let is_permission_check = |call: &scenarios::resources::RecordedCall| {
        call.action == "UpdateAutoScalingGroup" && call.params.len() == 3
    };
    assert!(
        account.writes().await.iter().all(is_permission_check),
        "{flags}"
    );
    response["refusals"]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| entry["message"].as_str().unwrap())
        .collect::<Vec<_>>()
        .join("; ")
}

#[tokio::test]
async fn slow_irreplaceable_nodes_are_refused_before_any_change() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    for (defect, fix, expected) in [
        (
            json!({"suspended": ["Launch"]}),
            json!({"suspended": ["AZRebalance"]}),
            "--scaling-processes Launch`",
        ),
        (
            json!({"image_is_gone": true}),
            json!({}),
            "no longer exists. Set a different AMI in its launch template",
        ),
        (
            json!({"has_launch_configuration": true}),
            json!({"image_is_gone": false}),
            "its AMI ami-",
        ),
        (
            json!({"template_version": null}),
            json!({"has_launch_configuration": false}),
            "its launch template is gone",
        ),
        (
            json!({}),
            json!({"template_version": 2}),
            "its launch template is gone",
        ),
        (
            json!({"deletes_volumes": true}),
            json!({"deletes_volumes": false}),
            "would delete vol-",
        ),
    ] {
        plane.change_groups("master-b", defect).await;
        let refused = assert_refused(&account, &shell, "--replace", "NodesNotReplaceable").await;
        assert!(refused.contains(expected), "{refused}");
        plane.change_groups("master-b", fix).await;
    }
    let planned = assert_recover_succeeds(&shell, "--replace --dry-run", "planned").await;
    assert!(
        planned["warnings"]
            .to_string()
            .contains("the launch template of master-b.masters.k8s.example.com has changed")
    );
    assert!(
        account.writes().await.is_empty(),
        "a dry run should make no write calls"
    );

    plane
        .add_group(
            "made-by-hand",
            &["k8s.io/role/control-plane"],
            json!({"zones": ["eu-central-1a"], "min": 0, "desired": 0}),
        )
        .await;
    assert!(
        assert_refused(&account, &shell, "--replace", "NodesNotReplaceable")
            .await
            .contains("does not follow the kops naming scheme")
    );
    plane
        .change_groups("made-by-hand", json!({"is_gone": true}))
        .await;
    // The group's node keeps running, like a node managed by Spotinst.
    plane
        .change_groups("master-c", json!({"is_gone": true}))
        .await;
    let refused = assert_refused(&account, &shell, "--replace", "NodesNotReplaceable").await;
    for expected in [
        "which is not in a control-plane Auto Scaling group",
        "for every member in eu-central-1c",
        "To restore main manually",
    ] {
        assert!(refused.contains(expected), "{refused}");
    }
}

#[tokio::test]
async fn slow_invalid_store_of_any_etcd_cluster_is_refused() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["events", "main"]).await;
    let spec = |members: u32, version: &str| {
        json!({"memberCount": members, "etcdVersion": version}).to_string()
    };
    for (etcd, file, wrong, expected) in [
        (
            "events",
            "etcd-cluster-created",
            String::new(),
            "lacks `control/etcd-cluster-created`",
        ),
        (
            "main",
            "etcd-cluster-spec",
            spec(5, "3.5.16"),
            "has 5 members, but the recovery point has 3",
        ),
        (
            "main",
            "etcd-cluster-spec",
            spec(3, "3.4.13"),
            "specifies etcd 3.4.13, but the recovery point has 3.5",
        ),
        (
            "main",
            "etcd-cluster-spec",
            spec(3, "3.7.0"),
            "specifies etcd 3.7.0",
        ),
        (
            "main",
            "etcd-cluster-spec",
            "{".to_owned(),
            "cannot be read",
        ),
    ] {
        let (key, original) = (
            plane.control_key(etcd, file),
            plane
                .state
                .get(&plane.control_key(etcd, file))
                .await
                .unwrap(),
        );
        plane.state.put(&key, wrong).await;
        let refused = assert_refused(&account, &shell, "--replace", "StoreNotEtcdManagers").await;
        assert!(refused.contains(expected), "{refused}");
        plane.state.put(&key, original).await;
    }
    plane
        .state
        .put(
            &plane.control_key("main", "etcd-cluster-spec"),
            spec(3, "3.6.12"),
        )
        .await;
    assert_recover_succeeds(&shell, "--replace --dry-run", "planned").await;
    let elsewhere = "--replace --store s3://nothing/{cluster}/{etcd_cluster}";
    assert!(
        assert_refused(&account, &shell, elsewhere, "StoreNotEtcdManagers")
            .await
            .contains("NoSuchBucket")
    );
    plane
        .state
        .put(&plane.control_key("events", "x/_command.json"), "{}")
        .await;
    assert_refused(&account, &shell, "--replace", "CommandPending").await;
    let shell = shell.without_env("KOPS_");
    assert!(
        assert_refused(&account, &shell, "--replace", "StoreNotEtcdManagers")
            .await
            .contains("KOPS_STATE_STORE")
    );
    assert_recover_succeeds(&shell, "--replace --dry-run --skip-store-check", "planned").await;
}

#[tokio::test]
async fn slow_permissions_are_checked_before_any_change() {
    let account = LocalAws::account();
    let (_plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    for (action, code) in [
        ("DescribeAutoScalingGroups", "AccessDenied"),
        ("ListSnapshotBlocks", "AccessDeniedException"),
        ("CreateVolume", "UnauthorizedOperation"),
        ("CreateTags", "UnauthorizedOperation"),
        ("DeleteTags", "UnauthorizedOperation"),
        ("CreateSnapshot", "UnauthorizedOperation"),
        ("TerminateInstances", "UnauthorizedOperation"),
        ("UpdateAutoScalingGroup", "AccessDenied"),
    ] {
        account
            .fail_next(action)
            .with_error(code, 403)
            .always()
            .await;
        let refused = assert_refused(&account, &shell, "--replace", "NotPermitted").await;
        assert!(
            refused.contains(action) && refused.contains("`plan` and `apply`"),
            "{refused}"
        );
        account.clear_faults().await;
    }
}

#[tokio::test]
async fn slow_recovery_is_refused_when_nothing_is_lost() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["events", "main"]).await;
    assert!(
        assert_refused(&account, &shell, "", "NothingLost")
            .await
            .contains("--cluster k8s.example.com --replace`")
    );
    assert!(
        assert_refused(
            &account,
            &shell,
            "--etcd-cluster cilium",
            "NoSuchRecoveryPoint"
        )
        .await
        .contains("only the etcd clusters events, main")
    );
    assert!(
        assert_refused(
            &account,
            &shell,
            "--cluster k8s.exampel.com",
            "NoSuchRecoveryPoint"
        )
        .await
        .contains(CLUSTER)
    );
    assert!(
        assert_refused(
            &account,
            &shell,
            "--replace --at 2020-01-01T00:00Z",
            "NoSuchRecoveryPoint"
        )
        .await
        .contains("up to 2020")
    );
    assert_refused(&account, &shell, "--undo", "NothingToUndo").await;
    plane.destroy_volumes("main", &["a"]).await;
    assert!(
        assert_refused(&account, &shell, "", "NothingLost")
            .await
            .contains("Do not restore")
    );
    let b = plane.kops.get("main", "b");
    account
        .untag(
            &b.id,
            &b.tags.keys().map(String::as_str).collect::<Vec<_>>(),
        )
        .await;
    assert!(
        assert_refused(&account, &shell, "", "NothingLost")
            .await
            .contains(&format!("only the tags are missing from {}", b.id))
    );
    account.tag(&b.id, &b.tags).await;
    plane.destroy_volumes("events", &ALL_MEMBERS).await;
    assert_refused(
        &account,
        &shell,
        "--etcd-cluster main,events",
        "NothingLost",
    )
    .await;
    let planned = assert_recover_succeeds(&shell, "--dry-run", "planned").await;
    let changes: Vec<_> = planned["etcd_clusters"]
        .as_array()
        .unwrap()
        .iter()
        .map(|cluster| (&cluster["etcd_cluster"], &cluster["change"]))
        .collect();
    assert_eq!(
        json!(changes),
        json!([["events", "restore"], ["main", "restart"]])
    );
}

#[tokio::test]
async fn slow_recovery_in_progress_refuses_different_time_or_etcd_cluster() {
    let account = LocalAws::account();
    let (_plane, shell) = start_backed_up_cluster(&account, &["events", "main"]).await;
    advance_clock(&account, 30).await;
    shell.run_json("backup").await;
    let earlier = (clock::now() + SignedDuration::from_mins(10)).to_string();
    super::interference::kill_at_milestone(
        &account,
        &shell,
        &format!("--replace --at {earlier}"),
        "volumes/",
    )
    .await;
    assert_refused(
        &account,
        &shell,
        "--replace --at 2100-01-01T00:00Z",
        "RestoreInProgress",
    )
    .await;
    assert_refused(
        &account,
        &shell,
        "--replace --etcd-cluster events",
        "RestoreInProgress",
    )
    .await;
    let planned = assert_recover_succeeds(&shell, "--replace --dry-run", "planned").await;
    assert!(
        planned["began"].is_string()
            && planned["etcd_clusters"][0]["recovery_point"].as_str() < Some(&earlier),
        "{planned}"
    );
}

/// etcd-manager replaces the data on the existing volumes if its backup store lacks the marker
/// file.
#[tokio::test]
async fn slow_replaced_data_requires_explicit_time() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    let before = shell.run_json("verify").await["recovery_point"]
        .as_str()
        .unwrap()
        .to_owned();
    for member in ALL_MEMBERS {
        plane
            .overwrite(
                plane.kops.volume("main", member),
                &scenarios::DiskFixture::from_set("3.5-close-0", member).blocks,
            )
            .await;
    }
    advance_clock(&account, 30).await;
    shell.run_json("backup").await;
    for flags in ["", "--replace"] {
        let refused = assert_refused(&account, &shell, flags, "NoSuchRecoveryPoint").await;
        assert!(
            refused.contains(&format!("--at {before} --replace`")),
            "{refused}"
        );
    }
    assert_recover_succeeds(
        &shell,
        &format!("--replace --at {before} --dry-run"),
        "planned",
    )
    .await;
}
