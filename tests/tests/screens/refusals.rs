//! Tests the output for refused plans, applies and undos, and for invalid arguments. Refusals of
//! `export` and `objects` are tested with those commands.

use scenarios::RawSnapshot;

use super::*;

/// The first words of a plan that cannot be applied.
const BLOCKED: [&str; 3] = ["Refused: ", "Not ready yet: ", "Not recommended: "];

/// Runs a command and asserts that it is refused, fits on one screen and ends with a suggested
/// command.
async fn assert_refused(user: &mut Transcript, arguments: &str) {
    let output = user.run(arguments).await;
    let screen = format!("{}{}", output.stdout, output.stderr);
    let verdict = screen
        .lines()
        .find(|line| !line.starts_with("--at is read in"));
    assert!(
        verdict.is_some_and(|line| BLOCKED.iter().any(|it| line.starts_with(it)))
            && height(&screen) <= 30,
        "{output:?}"
    );
    assert!(!output.next_command().is_empty());
}

#[tokio::test]
async fn invalid_arguments_show_accepted_values() {
    let account = LocalAws::account();
    let cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    cluster.verified_point("main", POINT).await;
    account.clear_calls().await;
    for arguments in [
        "plan --at 03/04/2026",
        "plan --at noon",
        "plan --recovery-point '2026-11-23 02:00'",
        "plan --at 02:00 --recovery-point latest",
        "plan --others empty",
        "plan --members a,z --replace",
        "plan --volume-type gp9",
        "backup --retention forever",
        "apply nothing.json",
        "stauts",
        "restore",
    ] {
        assert_eq!(user.run(arguments).await.code, 2, "{arguments}");
    }
    for arguments in [
        "plan --cluster k8s.exampel.com",
        "verify --etcd-cluster mian --at 02:00",
        "list --cluster K8s.example.com",
        "plan --recovery-point 2026-11-23T02:15:00Z",
        "plan --at 'yesterday 14:00'",
    ] {
        assert_refused(&mut user, arguments).await;
    }
    user.skip_suggestions("etcd-backup verify");
    assert!(account.writes().await.is_empty());
    cluster.attach_all().await;
    assert_eq!(user.run("status --cluster k8s").await.code, 1);
    user.run("list --etcd-cluster mian").await;
    for command in ["status", "backup --dry-run --exit-code"] {
        assert_eq!(
            user.run(&format!(
                "{command} --clusters k8s.example.com,gone.invalid"
            ))
            .await
            .code,
            1
        );
    }
    user.skip_suggestions("etcd-backup backup");
    user.note("With a second cluster:");
    let other = KopsCluster::builder("other.example.com").etcd(["main"]);
    let other = other.create(&account).await;
    other.verified_point("main", POINT).await;
    other.attach_all().await;
    account.clear_calls().await;
    assert_eq!(user.run("plan --replace").await.code, 2);
    assert_eq!(user.run("status").await.code, 0);
    for (variable, arguments, cluster) in [
        ("other.example.com", "plan", "other.example.com"),
        (
            "other.example.com",
            "plan --cluster k8s.example.com",
            CLUSTER,
        ),
        (
            "other.example.com",
            r#"plan --event {"cluster":"k8s.example.com"}"#,
            CLUSTER,
        ),
    ] {
        assert_eq!(
            user.shell
                .clone()
                .env("KOPS_CLUSTER_NAME", variable)
                .run_json(arguments)
                .await["cluster"],
            cluster
        );
    }
    let both = user
        .shell
        .clone()
        .env("KOPS_CLUSTER_NAME", CLUSTER)
        .run_json("list")
        .await;
    assert_eq!(
        both["recovery_points"].as_array().unwrap().len(),
        2,
        "`list` should cover both clusters without --cluster"
    );
    assert!(account.writes().await.is_empty());
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn at_flag_uses_local_time_zone() {
    let account = LocalAws::account();
    let cluster = create_cluster(&account, &["main"]).await;
    cluster.seed_hourly_points("main", POINT, 8).await;
    let shell = Transcript::new(&account).await.shell;
    for (zone, point) in [
        ("UTC0", "2026-11-23T01:00:00Z"),
        ("CET-1", "2026-11-23T00:00:00Z"),
        ("IST-5:30", "2026-11-22T19:00:00Z"),
    ] {
        assert_eq!(
            shell
                .clone()
                .env("TZ", zone)
                .run_json("plan --at 01:20")
                .await["recovery_point"],
            point,
            "{zone}"
        );
    }
    let in_berlin = shell
        .clone()
        .env("TZ", "CET-1")
        .run("plan --at 01:20")
        .await;
    let note = "--at is read in your time zone (CET). That is 2026-11-23 00:20 UTC";
    assert!(in_berlin.stderr.starts_with(note), "{in_berlin:?}");
    let unknown = shell.env("TZ", "Mars/Olympus").run("plan --at 01:20").await;
    assert!(
        unknown.code == 2 && unknown.text().contains("your time zone is not known"),
        "{unknown:?}"
    );
}

#[tokio::test]
async fn unusable_recovery_points_are_refused() {
    let account = LocalAws::account();
    let cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    let slot = |hour: u8| format!("2026-11-22T{hour}:00:00Z");
    let plan = |hour| format!("plan --replace --recovery-point {}", slot(hour));
    cluster
        .verified_point("main", &slot(10))
        .without_member("b")
        .await;
    cluster
        .verified_point("main", &slot(11))
        .with_state("b", "pending")
        .await;
    let archived = cluster.verified_point("main", &slot(12)).await;
    account
        .change_snapshots(&archived["b"])
        .storage_tier("archive")
        .await;
    let corrupt = cluster.verified_point("main", &slot(13)).await;
    account
        .tag(
            &corrupt["b"],
            &tags::from_pairs([("etcd-backup/verified", "corrupt at=2026-11-22T13:10:00Z")]),
        )
        .await;
    let mismatched = cluster.verified_point("main", &slot(14)).await;
    let verdict = account.snapshot(&mismatched["c"]).await.unwrap().tags["etcd-backup/verified"]
        .replace("cluster=c1", "cluster=c2");
    account
        .tag(
            &mismatched["c"],
            &tags::from_pairs([("etcd-backup/verified", &*verdict)]),
        )
        .await;
    for (member, snapshot) in cluster.past_point("main", &slot(15)).await {
        account
            .put_disk(&snapshot, &DiskFixture::for_member(member).blocks)
            .await;
    }
    for hour in 10..=15 {
        assert_refused(&mut user, &plan(hour)).await;
    }
    assert_eq!(user.run_last_suggestion().await.code, 0);
    assert!(user.shell.run_json(&plan(15)).await["apply"].is_object());
    assert_refused(&mut user, &format!("{} --members a", plan(15))).await;
    user.skip_suggestions("etcd-backup backup");
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn manual_snapshots_are_restorable_through_suggestions() {
    let account = LocalAws::account();
    let mut cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    let manual = cluster.volumes().zip(0..).map(|(volume, n)| {
        RawSnapshot::new(&volume.id, &format!("2026-11-23T02:00:0{n}Z")).tags(&volume.tags)
    });
    let untagged = RawSnapshot::new(cluster.volume("main", "a"), POINT);
    let ids = account
        .seed_snapshots(&manual.chain([untagged]).collect::<Vec<_>>())
        .await;
    for member in ["a", "b", "c"] {
        cluster.destroy_volume("main", member).await;
    }
    assert_refused(&mut user, &format!("plan --snapshot {}", ids[3])).await;
    assert!(height(&user.run("status").await.stdout) <= 12);
    assert_refused(&mut user, "plan").await;
    let without_zones = user.find_suggestion("--snapshots");
    user.run_shell(&without_zones).await;
    let with_zones = format!(
        "{without_zones} --zones a=eu-central-1a,b=eu-central-1b,c=eu-central-1c --allow-unordered"
    );
    user.run_shell(&with_zones.replace(" --foreign-snapshots account", ""))
        .await;
    assert!(
        user.run_last_suggestion()
            .await
            .stdout
            .starts_with("Ready: ")
    );
    assert!(
        user.shell
            .run_shell(&user.find_suggestion("apply "))
            .await
            .stdout
            .starts_with("Restored: ")
    );
    user.skip_suggestions("apply ");
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn blocked_restore_shows_cause_and_remedy() {
    let account = LocalAws::account();
    let mut cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    cluster.past_point("main", POINT).with_staged_start().await;
    let labels: tags::TagMap = (cluster.get("main", "b").tags.len()..50)
        .map(|n| (format!("label-{n}"), "x".into()))
        .collect();
    account.tag(cluster.volume("main", "b"), &labels).await;
    assert_refused(&mut user, "plan --replace --save refused.json").await;
    assert_eq!(user.run("apply refused.json").await.code, 2);
    account
        .untag(
            cluster.volume("main", "b"),
            &labels.keys().map(String::as_str).collect::<Vec<_>>(),
        )
        .await;

    user.shell.run("plan --replace --save old.json").await;
    user.note("After the plan, kops makes another volume for a member.");
    cluster.replace("main", "a").await;
    assert_eq!(user.run("apply old.json").await.code, 1);
    let new = user
        .shell
        .run_shell(&user.find_suggestion("etcd-backup plan"))
        .await;
    assert_eq!(user.shell.run_shell(new.next_command()).await.code, 0);
    user.note("Its first stage is applied. Somebody else plans too.");
    user.run("plan --replace").await;
    user.run_suggestions("etcd-backup undo").await;
    user.skip_suggestions("apply ");
    assert_refused(&mut user, "undo plan-main-k8s.example.com.applied.json").await;
    insta::assert_snapshot!(user.finish());
}

/// Attaches each volume of the cluster to a control-plane node.
async fn attach_all(account: &LocalAccount, cluster: &KopsCluster<'_>) {
    for volume in cluster.volumes() {
        let node = cluster.launch_node(&volume.zone).await;
        account.attach(&volume.id, &node, "/dev/xvdu").await;
    }
}

#[tokio::test]
async fn many_reasons_and_warnings_fit_one_screen() {
    let account = LocalAws::account();
    let cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    attach_all(&account, &cluster).await;
    let point = cluster
        .verified_point("main", POINT)
        .with_state("c", "pending")
        .await;
    account
        .change_snapshots(&point["a"])
        .storage_tier("archive")
        .await;
    let corrupt = tags::from_pairs([("etcd-backup/verified", "corrupt at=2026-11-23T02:10:00Z")]);
    account.tag(&point["b"], &corrupt).await;

    let plan = format!("plan --recovery-point {POINT} --size 30 --kms-key alias/other");
    assert_refused(&mut user, &plan).await;
    assert_refused(&mut user, &format!("{plan} --allow-attached")).await;
    user.skip_suggestions("");
    insta::assert_snapshot!(user.finish());
}

/// Warnings must be shown together with the steps for stopping the nodes. A warning shown only
/// after the operator has stopped the control plane would be too late.
#[tokio::test]
async fn node_shutdown_steps_never_hide_warnings() {
    let account = LocalAws::account();
    let cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    attach_all(&account, &cluster).await;
    cluster.verified_point("main", EARLIER_POINT).await;
    cluster
        .verified_point("main", POINT)
        .without_member("b")
        .without_member("c")
        .await;

    assert_refused(
        &mut user,
        "plan --replace --size 30 --kms-key alias/other --volume-type io2 --iops 4000",
    )
    .await;
    let verbose = user
        .shell
        .run_shell(&user.find_suggestion("--verbose"))
        .await;
    assert!(
        verbose.stdout.contains("--desired-capacity 0"),
        "{verbose:?}"
    );
    insta::assert_snapshot!(user.finish());
}

#[tokio::test]
async fn warning_shared_by_members_is_printed_once() {
    let account = LocalAws::account();
    let cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    attach_all(&account, &cluster).await;
    cluster.verified_point("main", POINT).await;

    let output = user.run("plan --allow-attached").await;
    assert_eq!(output.stdout.matches("Warning: ").count(), 1, "{output:?}");
    for volume in cluster.volumes() {
        assert!(
            output.text().contains(&format!("{} (on i-", volume.id)),
            "{output:?}"
        );
    }
    assert!(height(&output.stdout) <= 30, "{output:?}");

    let ready = user.shell.run("plan --replace --allow-attached").await;
    let warning = "Stop that etcd before a restored member starts";
    assert_eq!(ready.code, 0, "{ready:?}");
    assert_eq!(ready.text().matches(warning).count(), 1, "{ready:?}");

    // The JSON output keeps one warning per member, because scripts have relied on that since
    // version 0.4.
    let plan = user.shell.run_json("plan --allow-attached").await;
    let warnings = plan["warnings"].as_array().unwrap();
    let members: Vec<_> = warnings.iter().map(|warning| &warning["member"]).collect();
    assert_eq!(members, ["a", "b", "c"]);
    insta::assert_snapshot!(user.finish());
}
