//! Tests restores under organization policies that require a custom tag in `CreateVolume`, reject
//! one, or deny the call entirely.

use scenarios::cli::TestShell;

use super::*;

pub(super) const CUSTOM_TAG: &str = "CostCenter";

/// Creates a single-node cluster whose volume has the custom tag, with one recovery point of
/// `main`.
pub(super) async fn tagged_cluster(account: &LocalAccount) -> KopsCluster<'_> {
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .etcd(["main"])
        .cloud_labels([(CUSTOM_TAG, "42"), ("team", "x")]);
    let cluster = cluster.create(account).await;
    cluster.verified_point("main", POINT).await;
    cluster
}

/// Creates a tagged cluster, and returns it with the function and the event that rolls its member
/// back.
async fn setup_planned_rollback(
    account: &LocalAccount,
) -> (KopsCluster<'_>, RunningFunction, Value) {
    let cluster = tagged_cluster(account).await;
    let restore = start_restore(account).await;
    let apply = plan_restore(&restore, main_event(json!({"replace": true}))).await;
    (cluster, restore, apply)
}

/// Checks that the old volume has all its tags.
async fn assert_not_retired(account: &LocalAccount, cluster: &KopsCluster<'_>) {
    let old = account.volume(cluster.volume("main", "a")).await.unwrap();
    assert_eq!(old.tags, cluster.get("main", "a").tags);
}

#[tokio::test]
async fn create_volume_includes_tag_required_by_policy() {
    let account = LocalAws::account();
    tagged_cluster(&account).await;
    let policy = account
        .fail_next("CreateVolume")
        .body_lacks(CUSTOM_TAG)
        .always();
    policy.with_error("UnauthorizedOperation", 403).await;
    let restore = start_restore(&account).await;
    for fields in [json!({"replace": true}), json!({"cut_over": false})] {
        let result = plan_and_apply(&restore, main_event(fields)).await;
        assert!(
            new_volume(&account, &result)
                .await
                .tags
                .contains_key(CUSTOM_TAG)
        );
    }
}

#[tokio::test]
async fn rejected_custom_tag_does_not_block_restore() {
    let account = LocalAws::account();
    let cluster = tagged_cluster(&account).await;
    for action in ["CreateVolume", "CreateTags"] {
        account
            .fail_next(action)
            .body_contains(CUSTOM_TAG)
            .always()
            .with_error("TagPolicyViolation", 400)
            .await;
    }
    let restore = start_restore(&account).await;
    let apply = plan_restore(&restore, main_event(json!({"replace": true}))).await;

    let result = finish_restore(&restore, &apply).await;

    assert!(
        has_warning(
            &result,
            "LabelsRefused",
            &["member a", "lacks custom tags", "TagPolicyViolation"]
        ),
        "{result:#}"
    );
    let mut expected = cluster.get("main", "a").tags.clone();
    expected.retain(|key, _| ![CUSTOM_TAG, "team"].contains(&key.as_str()));
    assert_eq!(
        new_volume(&account, &result).await.tags,
        expected,
        "the new volume should have the tags that kops expects and no etcd-backup tags"
    );
    assert_already_applied(&account, &restore, &apply).await;
}

#[tokio::test]
async fn crash_during_tag_fallback_creates_one_volume() {
    let account = LocalAws::account();
    tagged_cluster(&account).await;
    account
        .fail_next("CreateVolume")
        .body_contains(CUSTOM_TAG)
        .always()
        .with_error("TagPolicyViolation", 400)
        .await;
    account
        .fail_next("CreateVolume")
        .body_lacks(CUSTOM_TAG)
        .drop_response()
        .await;
    account
        .fail_next("CreateVolume")
        .body_lacks(CUSTOM_TAG)
        .drop_request()
        .always()
        .await;
    let crashing = start_restore(&account).await;
    let event = plan_restore(&crashing, main_event(json!({"replace": true}))).await;
    tokio::select! {
        response = crashing.invoke(event.clone()) => panic!("{response:?}"),
        _ = account.wait_for_new_volumes(1) => crashing.kill(&account).await,
    }
    account.clear_faults().await;
    account
        .fail_next("CreateVolume")
        .body_contains(CUSTOM_TAG)
        .always()
        .with_error("TagPolicyViolation", 400)
        .await;

    finish_restore(&start_restore(&account).await, &event).await;

    let restored = account
        .volumes()
        .await
        .into_iter()
        .filter(|volume| volume.snapshot.is_some());
    assert_eq!(restored.count(), 1);
}

#[tokio::test]
async fn retry_advice_distinguishes_permanent_from_transient_errors() {
    for (code, status, is_permanent, advice) in [
        (
            "UnauthorizedOperation",
            403,
            true,
            "If you change `VolumeTags`, create a new plan. After any other fix, send",
        ),
        (
            "VolumeLimitExceeded",
            400,
            true,
            "fix that first, then send the same event again",
        ),
        (
            "InsufficientVolumeCapacity",
            503,
            false,
            "; send the same event again",
        ),
    ] {
        let account = LocalAws::account();
        let cluster = tagged_cluster(&account).await;
        account
            .fail_next("CreateVolume")
            .always()
            .with_error(code, status)
            .await;
        let restore = start_restore(&account).await;
        let plan = restore
            .invoke(main_event(json!({"replace": true})))
            .await
            .unwrap();
        let expected = ["EC2 would refuse to create a volume for member a", code];
        assert_eq!(
            has_warning(&plan, "ApplyWouldFail", &expected),
            is_permanent,
            "{plan:#}"
        );

        let error = restore.invoke(plan["apply"].clone()).await.unwrap_err();

        assert_eq!(error.error_type, "RestoreInterrupted", "{error}");
        assert_eq!(
            error.summary().contains("fix this before retrying"),
            is_permanent,
            "{error}"
        );
        assert!(error.summary().contains(advice), "{error}");
        assert_not_retired(&account, &cluster).await;
        account.clear_faults().await;
        finish_restore(&restore, &plan["apply"]).await;
    }
}

#[tokio::test]
async fn missing_snapshot_or_zone_suggests_new_plan() {
    for code in ["InvalidSnapshot.NotFound", "InvalidZone.NotFound"] {
        let account = LocalAws::account();
        let (_, restore, apply) = setup_planned_rollback(&account).await;
        account
            .fail_next("CreateVolume")
            .always()
            .with_error(code, 400)
            .await;
        let error = restore.invoke(apply).await.unwrap_err();
        assert!(
            error.summary().ends_with("; plan again") && !error.summary().contains("same event"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn plan_warns_of_denied_untagging_while_nodes_run() {
    let account = LocalAws::account();
    let cluster = tagged_cluster(&account).await;
    cluster.attach("main", "a").await;
    account
        .fail_next("DeleteTags")
        .always()
        .with_error("UnauthorizedOperation", 403)
        .await;

    let plan = start_restore(&account)
        .await
        .invoke(main_event(json!({"replace": true})))
        .await
        .unwrap();

    assert_eq!(refusal_types(&plan), ["VolumeAttached"]);
    let expected = format!(
        "would not allow {} (member a of main) to be retired",
        cluster.volume("main", "a")
    );
    assert!(
        has_warning(
            &plan,
            "ApplyWouldFail",
            &["member a", &expected, "Unauthorized"]
        ),
        "{plan:#}"
    );
}

#[tokio::test]
async fn denied_dry_run_fails_a_script_that_checks_the_exit_code() {
    let account = LocalAws::account();
    tagged_cluster(&account).await;
    let shell = TestShell::new(&account);
    let plan = "plan --replace --exit-code";
    assert_eq!(shell.run(plan).await.code, 0);

    let creation = account.fail_next("CreateVolume").always();
    creation.with_error("UnauthorizedOperation", 403).await;
    assert_eq!(shell.run(plan).await.code, 1);
}

#[tokio::test]
async fn denied_kops_tags_retire_no_volume() {
    let account = LocalAws::account();
    let (cluster, restore, apply) = setup_planned_rollback(&account).await;
    // Match the tag only where it appears as a key, because the old volume's tags are also saved
    // inside the values of other tags.
    account
        .fail_next("CreateTags")
        .body_contains("Key=k8s.io%2Frole")
        .always()
        .with_error("UnauthorizedOperation", 403)
        .await;

    let error = restore.invoke(apply.clone()).await.unwrap_err();

    assert!(
        error
            .summary()
            .contains("this run did not retire any volumes, because EC2 would not allow it"),
        "{error}"
    );
    assert_not_retired(&account, &cluster).await;
    account.clear_faults().await;
    finish_restore(&restore, &apply).await;
}

#[tokio::test]
async fn inconclusive_permission_check_warns_and_retires_no_volume() {
    let account = LocalAws::account();
    let (cluster, restore, apply) = setup_planned_rollback(&account).await;
    account
        .fail_next("DeleteTags")
        .body_contains("DryRun=true")
        .always()
        .with_error("RequestLimitExceeded", 503)
        .await;

    let error = restore.invoke(apply.clone()).await.unwrap_err();

    assert!(
        error
            .summary()
            .contains("EC2 did not confirm that it would allow it"),
        "{error}"
    );
    assert!(
        error.summary().contains("; send the same event again"),
        "{error}"
    );
    assert_not_retired(&account, &cluster).await;
    let plan = restore
        .invoke(main_event(json!({"replace": true, "id": apply["id"]})))
        .await
        .unwrap();
    assert!(
        has_warning(
            &plan,
            "AnswerIncomplete",
            &["EC2 did not confirm", "plan again before you stop"]
        ),
        "{plan:#}"
    );
    account.clear_faults().await;
    finish_restore(&restore, &apply).await;
}

#[tokio::test]
async fn terraform_tag_makes_state_import_step_unconditional() {
    let account = LocalAws::account();
    let labels = [("ManagedBy", "Terraform")];
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .etcd(["main"])
        .cloud_labels(labels)
        .create(&account)
        .await;
    cluster.verified_point("main", POINT).await;
    let restore = start_restore(&account).await;
    let plan = restore
        .invoke(main_event(json!({"replace": true})))
        .await
        .unwrap();
    let applied = restore.invoke(plan["apply"].clone()).await.unwrap();
    assert!(
        any_contains_all(
            &applied["next_steps"],
            &["Terraform still tracks the old volumes", "terraform import"]
        ),
        "{applied:#}"
    );
}
