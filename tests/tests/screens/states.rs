//! `status`, `list`, `backup` and `verify`, in each state that an etcd cluster can have.

use super::*;

/// Runs `status`, asserts that its output fits on half a screen, and returns the exit code.
async fn run_status(user: &mut Transcript) -> i32 {
    let output = user.run("status").await;
    assert!(height(&output.stdout) <= 12, "{}", output.stdout);
    output.code
}

#[tokio::test]
async fn suggestions_lead_to_first_verified_backup() {
    let account = LocalAws::account();
    let mut user = Transcript::new(&account).await;
    assert_eq!(run_status(&mut user).await, 1);
    user.run("list").await;
    assert_eq!(user.run("backup --dry-run --exit-code").await.code, 1);
    user.note("kops makes a cluster.");
    let cluster = create_cluster(&account, &["main"]).await;
    assert_eq!(user.run("backup --dry-run --exit-code").await.code, 0);
    user.skip_suggestions("etcd-backup backup");
    assert_eq!(user.run("list --cluster k8s.example.com").await.code, 1);
    assert_eq!(run_status(&mut user).await, 1);
    user.run_last_suggestion().await;
    user.note("A plan needs a point that was read.");
    assert!(
        user.run("plan --replace")
            .await
            .next_command()
            .starts_with("etcd-backup verify ")
    );
    user.skip_suggestions("--recovery-point");
    for snapshot in account.snapshots().await {
        let (member, _) = snapshot.tags["etcd-backup/member"].split_once('/').unwrap();
        account
            .put_disk(&snapshot.id, &DiskFixture::for_member(member).blocks)
            .await;
    }
    cluster.attach_all().await;
    assert_eq!(run_status(&mut user).await, 1);
    user.run_last_suggestion().await;
    assert_eq!(user.run_last_suggestion().await.code, 0);
    user.run_last_suggestion().await;
    account.freeze_clock("2026-11-23T02:35:00Z").await;
    user.run("backup --dry-run --keep").await;
    assert_eq!(
        user.shell
            .run_shell(&user.find_suggestion("--keep"))
            .await
            .code,
        0
    );
    user.skip_suggestions("--keep");
    assert_eq!(
        account
            .snapshots()
            .await
            .iter()
            .filter(|snapshot| snapshot.tags.contains_key("etcd-backup/keep"))
            .count(),
        3
    );
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn list_reports_all_problems() {
    let account = LocalAws::account();
    let mut cluster = create_cluster(&account, &["events", "main"]).await;
    cluster.attach_all().await;
    let mut user = Transcript::new(&account).await;
    cluster
        .seed_hourly_points("main", "2026-11-22T22:00:00Z", 9)
        .await;
    cluster
        .verified_point("main", "2026-11-22T23:00:00Z")
        .pinned()
        .await;
    let mismatched = cluster.verified_point("main", "2026-11-23T00:00:00Z").await;
    let verdict =
        account.snapshot(&mismatched["c"]).await.unwrap().tags["etcd-backup/verified"].clone();
    account
        .tag(
            &mismatched["c"],
            &tags::from_pairs([(
                "etcd-backup/verified",
                &*verdict.replace("cluster=c1", "cluster=c2"),
            )]),
        )
        .await;
    cluster
        .past_point("main", EARLIER_POINT)
        .without_member("b")
        .await;
    cluster.verified_point("main", POINT).await;
    cluster.verified_point("events", POINT).await;
    assert_eq!(run_status(&mut user).await, 0);
    user.run("list").await;
    user.run("backup --dry-run --prune --retention keep-last=2 --etcd-cluster main --verbose")
        .await;
    // Another test runs this command against a deployed stack.
    user.skip_suggestions("--invoke");
    user.note("Three days later, no backup has run.");
    account.freeze_clock("2026-11-26T02:30:10Z").await;
    assert_eq!(run_status(&mut user).await, 1);
    user.run("list --limit 1").await;
    user.skip_suggestions("etcd-backup backup");
    user.note("Somebody deletes the volumes of main.");
    for member in ["a", "b", "c"] {
        cluster.destroy_volume("main", member).await;
    }
    assert_eq!(run_status(&mut user).await, 1);
    user.run("list --limit 1").await;
    assert_eq!(user.run("backup --dry-run --exit-code").await.code, 1);
    user.note("A month later.");
    account.freeze_clock("2026-12-26T02:30:10Z").await;
    user.run("list --limit 1 --etcd-cluster main").await;
    assert!(
        user.run("status")
            .await
            .stdout
            .starts_with("etcd main of k8s.example.com has lost quorum.")
    );
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn status_reports_lost_member() {
    let account = LocalAws::account();
    let mut cluster = create_cluster(&account, &["events", "main"]).await;
    let mut user = Transcript::new(&account).await;
    cluster.verified_point("main", POINT).await;
    cluster.verified_point("events", POINT).await;
    cluster.destroy_volume("main", "c").await;
    assert_eq!(run_status(&mut user).await, 1);
    user.run_last_suggestion().await;
    user.run_suggestions("kops ").await;
    // These commands apply only after the member has joined, and this cluster has no nodes.
    user.skip_suggestions("etcd-backup backup");
    user.skip_suggestions("etcd-backup verify");
    assert!(height(&user.run("plan").await.stdout) <= 30);
    assert_eq!(user.run("backup").await.code, 1);
    user.note("events loses all volumes. kops would make blank ones for it too.");
    for member in ["a", "b", "c"] {
        cluster.destroy_volume("events", member).await;
    }
    assert!(!user.run("status --verbose").await.stdout.contains("--yes"));
    let accept = user.find_suggestion("--accept-deletion");
    assert_eq!(user.run_shell(&accept).await.code, 0);
    user.run_last_suggestion().await;
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn status_suggests_fix_for_missing_tag() {
    let account = LocalAws::account();
    let cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    cluster.verified_point("main", POINT).await;
    cluster.attach_all().await;
    account
        .untag(cluster.volume("main", "b"), &["KubernetesCluster"])
        .await;
    assert_eq!(run_status(&mut user).await, 1);
    user.run_last_suggestion().await;
    assert_eq!(run_status(&mut user).await, 0);
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn status_reports_replaced_data() {
    let account = LocalAws::account();
    let cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    cluster.verified_point("main", EARLIER_POINT).await;
    for snapshot in cluster.verified_point("main", POINT).await.values() {
        let verdict = account.snapshot(snapshot).await.unwrap().tags["etcd-backup/verified"]
            .replace("cluster=c1", "cluster=c2");
        account
            .tag(
                snapshot,
                &tags::from_pairs([("etcd-backup/verified", &*verdict)]),
            )
            .await;
    }
    assert_eq!(run_status(&mut user).await, 1);
    let plan = user.run_last_suggestion().await;
    assert!(
        plan.stdout
            .starts_with("Ready: main of k8s.example.com can be restored to 2026-11-23 01:00")
    );
    user.run("status --verbose").await;
    for command in ["--accept-data", "etcd-backup apply", "--replace"] {
        user.skip_suggestions(command);
    }
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn verify_reports_damaged_snapshot() {
    let account = LocalAws::account();
    let cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    for (member, snapshot) in cluster.past_point("main", POINT).await {
        let disk = DiskFixture::for_member(&member);
        account
            .put_disk(
                &snapshot,
                &if member == "b" {
                    disk.without_meta_pages()
                } else {
                    disk
                }
                .blocks,
            )
            .await;
    }
    assert_eq!(user.run("verify --exit-code").await.code, 1);
    user.run_last_suggestion().await;
    user.skip_suggestions("etcd-backup backup");
    insta::assert_snapshot!(user.finish());
}

/// `status` requests the settings, the time and all listings concurrently, so their latencies do
/// not add up.
#[tokio::test]
async fn status_sends_all_listings_concurrently() {
    let account = LocalAws::account();
    let cluster = create_cluster(&account, &["main"]).await;
    cluster.verified_point("main", POINT).await;
    cluster.attach_all().await;
    let shell = Transcript::new(&account).await.shell;
    account.clear_calls().await;
    let describe_calls = || async {
        account
            .all_calls()
            .await
            .into_iter()
            .filter(|call| call.action.starts_with("Describe"))
            // Status checks take the IDs from the listing.
            .filter(|call| !call.action.ends_with("Status"))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        shell.run_json("status").await["etcd_clusters"][0]["need"],
        "nothing"
    );
    let calls = describe_calls().await;
    assert!(account.writes().await.is_empty());
    // All calls must be sent even though none gets a response and Lambda accepts no connection.
    for call in &calls {
        account
            .on_next(&call.action)
            .delay_response(std::time::Duration::from_mins(10))
            .always()
            .await;
    }
    account.clear_calls().await;
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let shell = shell.env(
        "AWS_ENDPOINT_URL_LAMBDA",
        &format!("http://{}", silent.local_addr().unwrap()),
    );
    shell
        .env("AWS_MAX_ATTEMPTS", "1")
        .run_and_kill("status", account.wait_for_calls_started(calls.len()))
        .await;
    let actions = |calls: Vec<scenarios::resources::RecordedCall>| {
        calls
            .into_iter()
            .map(|call| call.action)
            .collect::<std::collections::BTreeSet<_>>()
    };
    assert_eq!(actions(describe_calls().await), actions(calls));
}
