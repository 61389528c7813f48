//! Tests `VOLUME_TAGS` in an account whose policies require tags in the `CreateVolume` call.

use scenarios::contract::has_warning;

use super::*;

const REQUIRED_TAG_PARAM: &str = "Key=CostCenter";

/// Creates a single-node cluster whose volumes lack a tag that an organization policy requires.
async fn setup_required_tag_policy(account: &LocalAccount) -> KopsCluster<'_> {
    let cluster = KopsCluster::builder(CLUSTER)
        .single_node()
        .etcd(["main"])
        .cloud_labels([("team", "etcd")]);
    let cluster = cluster.create(account).await;
    cluster.verified_point("main", POINT).await;
    account
        .fail_next("CreateVolume")
        .body_lacks(REQUIRED_TAG_PARAM)
        .always()
        .with_error("UnauthorizedOperation", 403)
        .await;
    cluster
}

async fn start_with_volume_tags(account: &LocalAccount, volume_tags: &str) -> RunningFunction {
    TestFunction::named("restore")
        .account(account)
        .env("VOLUME_TAGS", volume_tags)
        .start()
        .await
}

async fn start_with_required_tags(account: &LocalAccount) -> RunningFunction {
    start_with_volume_tags(account, "CostCenter=42,team=platform").await
}

#[tokio::test]
async fn plan_warns_until_volume_tags_satisfy_policy() {
    let account = LocalAws::account();
    let cluster = setup_required_tag_policy(&account).await;
    let untagged_plan = start_restore(&account)
        .await
        .invoke(main_event(json!({"replace": true})))
        .await
        .unwrap();
    assert!(
        has_warning(
            &untagged_plan,
            "ApplyWouldFail",
            &["EC2 would refuse to create a volume", "`VolumeTags`"]
        ),
        "{untagged_plan:#}"
    );
    let restore = start_with_required_tags(&account).await;
    let message = assert_refused(&account, &restore, &untagged_plan["apply"], "PlanChanged").await;
    assert!(message.contains("tags"), "{message}");

    let plan = restore
        .invoke(main_event(json!({"replace": true})))
        .await
        .unwrap();
    let result = finish_restore(&restore, &plan["apply"]).await;

    assert!(
        !has_warning(&plan, "ApplyWouldFail", &["EC2 would refuse to create"]),
        "{plan:#}"
    );
    assert_eq!(
        plan["steps"][0]["tags"],
        json!({"CostCenter": "42", "team": "platform"})
    );
    let new = new_volume(&account, &result).await;
    assert_eq!(
        new.tags,
        cluster.get("main", "a").tags,
        "the new volume should have the kops tags, including its original custom tag"
    );
}

#[tokio::test]
async fn inspection_volume_keeps_required_tags() {
    let account = LocalAws::account();
    setup_required_tag_policy(&account).await;
    let result = plan_and_apply(
        &start_with_required_tags(&account).await,
        main_event(json!({"cut_over": false})),
    )
    .await;
    let new = new_volume(&account, &result).await;
    assert_eq!(
        (new.tags["CostCenter"].as_str(), new.tags["team"].as_str()),
        ("42", "platform")
    );
}

#[tokio::test]
async fn undeletable_required_tag_remains_with_warning() {
    let account = LocalAws::account();
    setup_required_tag_policy(&account).await;
    account
        .fail_next("DeleteTags")
        .body_contains(REQUIRED_TAG_PARAM)
        .always()
        .with_error("UnauthorizedOperation", 403)
        .await;

    let result = plan_and_apply(
        &start_with_required_tags(&account).await,
        main_event(json!({"replace": true})),
    )
    .await;

    assert!(is_accepted(&result), "{result:#}");
    assert!(
        has_warning(
            &result,
            "LabelsRefused",
            &["member a", "still has the `VOLUME_TAGS` tags"]
        ),
        "{result:#}"
    );
    let new = new_volume(&account, &result).await;
    assert_eq!(new.tags["CostCenter"], "42");
    assert!(
        !new.tags.keys().any(|key| key.starts_with("etcd-backup/")),
        "{:?}",
        new.tags
    );
}

#[tokio::test]
async fn excess_required_tags_do_not_block_restore() {
    let account = LocalAws::account();
    single_member_cluster(&account).await;
    let required: Vec<String> = (0..48).map(|n| format!("required-{n}=x")).collect();
    let restore = start_with_volume_tags(&account, &required.join(",")).await;
    let plan = restore
        .invoke(main_event(json!({"replace": true})))
        .await
        .unwrap();
    assert!(has_warning(&plan, "SettingIgnored", &[]), "{plan}");
    assert!(refusal_types(&plan).is_empty(), "{plan}");
}
