//! A standby in which kops has created the cluster's blank volumes.

use super::*;

/// Copies a verified point of one member, and then creates that cluster in the standby.
async fn create_in_standby<'a>(
    account: &LocalAccount,
    standby: &'a LocalAccount,
    is_source_deleted: bool,
) -> KopsCluster<'a> {
    account.freeze_clock(CREATED).await;
    let builder = || KopsCluster::builder(CLUSTER).single_node().etcd(["main"]);
    let mut source = builder().create(account).await;
    source.verified_point("main", POINT).await;
    let copy = start_copy(account).await;
    run_at(account, &copy, FIRST_RUN).await.unwrap();
    if is_source_deleted {
        source.destroy_volume("main", "a").await;
        let backup = TestFunction::named("backup").account(account).start().await;
        let accept = json!({"cluster": CLUSTER, "accept_deletion": true});
        backup.invoke(accept).await.unwrap();
        run_at(account, &copy, SECOND_RUN).await.unwrap();
    }
    let verdict = account.snapshots().await.remove(0).tags[VERIFIED].clone();
    for copy in standby_snapshots(account).await {
        let tags = scenarios::tags::from_pairs([(VERIFIED, verdict.as_str())]);
        standby.tag(&copy.id, &tags).await;
    }
    account.freeze_clock(THREE_HOURS_LATER).await;
    builder().zones(["eu-west-1a"]).create(standby).await
}

async fn status(account: &LocalAccount) -> Value {
    let plan = TestFunction::plan().in_standby().account(account);
    plan.start().await.invoke(json!({})).await.unwrap()
}

#[tokio::test]
async fn planned_move_gets_the_copies_of_a_deleted_source() {
    let account = LocalAws::account();
    let standby = account.in_region(STANDBY_REGION);
    create_in_standby(&account, &standby, true).await;

    let status = status(&account).await;

    assert_eq!(status["plan"]["source_region"], REGION, "{status:#}");
    assert_eq!(status["plan"]["recovery_point"], POINT);
}

#[tokio::test]
async fn etcd_that_has_started_empty_is_not_reported_as_backed_up() {
    let account = LocalAws::account();
    let standby = account.in_region(STANDBY_REGION);
    let cluster = create_in_standby(&account, &standby, false).await;
    cluster.attach("main", "a").await;
    let empty = "ok revision=9 index=9 term=2 last=2.9 commit=9 cluster=c2 member=a1";
    let point = cluster.past_point("main", &crate::backup::hours_ago(1));
    point.tagged(VERIFIED, empty).await;

    let status = status(&account).await;

    let main = &status["etcd_clusters"][0];
    assert_eq!(main["finding"], "copies-not-restored", "{status:#}");
    assert!(main["next_steps"][0].as_str().unwrap().contains(REGION));
}
