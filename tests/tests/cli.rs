//! Tests the CLI from a first dry run through to a restore, mostly without a deployed stack.

use scenarios::cli::{LambdaApiStub, TestShell, save};
use scenarios::contract::without_summary;
use scenarios::{KopsCluster, LocalAccount, LocalAws, TestFunction, events};
use serde_json::{Value, json};

const CLUSTER: &str = "k8s.example.com";
const MAIN_FLAGS: &str = "--cluster k8s.example.com --etcd-cluster main";
const POINT: &str = "2026-11-23T02:00:00Z";

#[tokio::test]
async fn cli_backs_up_restores_and_undoes() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    let shell = TestShell::new(&account);

    let dry_run = shell.run("backup --dry-run").await;
    assert_eq!((dry_run.code, dry_run.stderr.as_str()), (0, ""));
    assert!(
        dry_run
            .stdout
            .starts_with("A backup would take 3 snapshots"),
        "{dry_run:?}"
    );
    assert!(
        account.snapshots().await.is_empty() && !dry_run.stdout.contains("partial"),
        "{dry_run:?}"
    );
    assert_eq!(
        shell.run_json("backup --keep").await["outcome"],
        "succeeded"
    );
    assert_eq!(account.snapshots().await.len(), 3);

    cluster.past_point("main", POINT).with_staged_start().await;
    let listed = shell.run(&format!("list {MAIN_FLAGS}")).await;
    assert!(
        listed.stdout.contains(POINT) && listed.stdout.contains("complete"),
        "{listed:?}"
    );
    let before = account.volumes().await;
    let without_region = shell.clone().without_env("AWS_REGION");
    let plan = format!(
        "plan {MAIN_FLAGS} --recovery-point {POINT} --replace --save plan.json --region eu-central-1"
    );
    let plan = without_region.run(&plan).await;
    assert_eq!(account.volumes().await, before);

    let first = without_region.run_shell(plan.next_command()).await;
    assert!(
        first.code == 0 && first.next_command().contains("apply plan.applied.json"),
        "{first:?}"
    );
    let early = shell.run("apply plan.applied.json").await;
    assert!(
        early.code == 1 && early.text().contains("--allow-unattached"),
        "{early:?}"
    );
    assert_eq!(
        shell
            .run_json("apply plan.applied.json --allow-unattached")
            .await["stage"],
        2
    );
    assert_eq!(
        shell.run_json("undo plan.applied.json").await["outcome"],
        "undone"
    );
    let after = account.volumes().await;
    assert!(before.iter().all(|old| after.contains(old)));
    let again = shell
        .run(&format!(
            "plan {MAIN_FLAGS} --recovery-point {POINT} --replace --save plan.json"
        ))
        .await;
    assert!(
        again.next_command().ends_with("--save plan.applied-2.json"),
        "the command should not overwrite the file with the `undo` event: {again:?}"
    );
}

/// Redirection in `PowerShell` 5 writes UTF-16, and Notepad adds a byte order mark and CRLF line
/// endings.
#[tokio::test]
async fn apply_accepts_utf16_bom_and_crlf_plans() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    cluster.verified_point("main", POINT).await;
    let shell = TestShell::new(&account);
    let plan = shell
        .run_json(&format!("plan {MAIN_FLAGS} --replace"))
        .await;
    let plan = serde_json::to_string_pretty(&plan)
        .unwrap()
        .replace('\n', "\r\n");
    let encoders: [fn(&str) -> Vec<u8>; 2] = [
        |text| {
            [0xfeff]
                .into_iter()
                .chain(text.encode_utf16())
                .flat_map(u16::to_le_bytes)
                .collect()
        },
        |text| format!("\u{feff}{text}").into_bytes(),
    ];
    for encode in encoders {
        save(&shell.file("plan.json"), &plan, encode);
        assert_eq!(
            shell.run_json("apply plan.json").await["outcome"],
            "applied",
            "the same plan should apply in either encoding"
        );
    }
}

/// Returns test cases of arguments, exit code and expected message fragment. The order matters: a
/// later case reads a file that an earlier one must not have written.
fn invalid_argument_cases() -> Vec<(&'static str, i32, &'static str)> {
    vec![
        (
            "plan --cluster K8s.example.com --etcd-cluster main",
            1,
            "plan --cluster k8s.example.com",
        ),
        (
            "list --cluster k8s.exampel.com",
            1,
            "k8s.exampel.com has no recovery points",
        ),
        (
            "backup --dry-run --cluster k8s.exampel.com",
            1,
            "no etcd volumes for cluster k8s.exampel.com",
        ),
        (
            "backup --clusters other.example.com --cluster k8s.example.com",
            2,
            "is not one of CLUSTERS",
        ),
        ("backup --retention forever", 2, "RETENTION: "),
        ("backup --prune", 2, "add --invoke"),
        ("backup --only-prune", 2, "add --invoke"),
        (r#"backup --event {"prune":true}"#, 2, "add --invoke"),
        (
            "backup --event scheduled.json --dry-run",
            2,
            "unknown field `account`",
        ),
        (
            "backup --invoke --retention keep-last=1",
            2,
            "--retention: ",
        ),
        (
            "list --save no/such/folder.json",
            2,
            "no/such/folder.json: ",
        ),
        ("bakcup", 2, "'backup'"),
        ("list --limit few", 2, "--limit"),
        ("apply nothing.json", 2, "nothing.json: No such file"),
        (
            "plan --cluster no.example.com --etcd-cluster main --save failed.json",
            1,
            "no.example.com",
        ),
        ("apply failed.json", 2, "failed.json: No such file"),
        (
            "apply latin.json",
            2,
            "latin.json: is neither UTF-8 nor UTF-16",
        ),
    ]
}

#[tokio::test]
async fn errors_identify_missing_or_invalid_input() {
    let account = LocalAws::account();
    KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await
        .past_point("main", POINT)
        .await;
    let shell = TestShell::new(&account);
    account.clear_calls().await;
    save(
        &shell.file("scheduled.json"),
        &events::scheduled(POINT).to_string(),
        |text| text.as_bytes().to_vec(),
    );
    save(&shell.file("latin.json"), "", |_| {
        b"{\"cluster\": \"b\xfccher\"}".to_vec()
    });
    let no_credentials = shell
        .clone()
        .without_env("AWS_ACCESS")
        .without_env("AWS_SECRET");
    let profile = "[profile console]\nlogin_session = arn:aws:iam::111122223333:user/x\n";
    save(&shell.file("config"), profile, |text| {
        text.as_bytes().to_vec()
    });
    let with_profile = shell.clone().env("AWS_CONFIG_FILE", "config");
    let no_region = shell.clone().without_env("AWS_REGION");
    let mut cases = vec![
        (&with_profile, "list --profile console", 1, "aws login"),
        (&no_credentials, "list", 1, "No AWS credentials were found"),
        (&no_region, "list", 1, "No region is configured"),
        (&no_credentials, "list --profile nobody", 1, "nobody"),
    ];
    for (arguments, code, expected) in invalid_argument_cases() {
        cases.push((&shell, arguments, code, expected));
    }
    let mut mismatches = Vec::new();
    for (shell, arguments, code, expected) in cases {
        let output = shell.run(arguments).await;
        assert_eq!(
            (output.code, output.stdout.as_str()),
            (code, ""),
            "{arguments}: {output:?}"
        );
        if !output.text().contains(expected) {
            mismatches.push(format!("{arguments}: {}", output.text()));
        }
    }
    assert!(mismatches.is_empty(), "{mismatches:#?}");
    assert!(account.writes().await.is_empty());
}

/// Serves the functions of a stack whose retention keeps only the newest point.
async fn deploy_keeping_one_point(account: &LocalAccount) -> LambdaApiStub {
    let plan = TestFunction::plan()
        .with_deployed_name("plan")
        .account(account)
        .start()
        .await;
    let restore = TestFunction::named("restore")
        .with_deployed_name("restore")
        .account(account)
        .start()
        .await;
    let backup = TestFunction::named("backup")
        .with_deployed_name("backup")
        .account(account)
        .env("RETENTION", "keep-last=1");
    let functions = [
        ("etcd-volume-backup-plan", plan),
        ("etcd-volume-backup-restore", restore),
        ("etcd-volume-backup-backup", backup.start().await),
        (
            "etcd-volume-backup-verify",
            TestFunction::named("verify").account(account).start().await,
        ),
    ];
    LambdaApiStub::serve(
        functions,
        json!({"RETENTION": "keep-last=1", "PRUNE": "on"}),
    )
    .await
}

#[tokio::test]
async fn cli_matches_deployed_functions_and_uses_their_settings() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    cluster.past_point("main", POINT).await;
    let deployed = deploy_keeping_one_point(&account).await;
    let shell = TestShell::new(&account).env("AWS_ENDPOINT_URL_LAMBDA", &deployed.url);

    let without_age = |mut listed: Value| {
        listed["recovery_points"][0]["age_seconds"] = json!(0);
        listed
    };
    let local = without_age(shell.run_json("list").await);
    assert_eq!(local["recovery_points"].as_array().unwrap().len(), 1);
    let invoked = without_summary(&shell.run_json("list --invoke").await);
    assert_eq!(without_age(invoked), local);
    let refused = shell
        .run("plan --cluster no.example.com --etcd-cluster main --invoke")
        .await;
    assert!(
        refused.code == 1 && refused.stderr.contains("no.example.com"),
        "{refused:?}"
    );
    let wrong_prefix = shell.run("list --invoke --name-prefix other").await;
    assert!(
        wrong_prefix.code == 1
            && wrong_prefix
                .stderr
                .contains("There is no function other-plan"),
        "{wrong_prefix:?}"
    );

    let local_verify = shell.run(&format!("verify {MAIN_FLAGS}")).await;
    assert!(
        local_verify.code == 2 && local_verify.stderr.contains("add --invoke"),
        "a local verify bypasses the stack's alarms and should be refused: {local_verify:?}"
    );

    cluster.seed_hourly_points("main", POINT, 3).await;
    let pruned = |response: Value| response["pruned"].as_array().unwrap().len();
    assert_eq!(
        pruned(shell.run_json("backup --dry-run --prune").await),
        9,
        "the stack's retention policy should keep one recovery point"
    );
    assert_eq!(
        pruned(
            shell
                .run_json("backup --dry-run --prune --retention keep-last=3")
                .await
        ),
        3
    );
    assert_eq!(
        pruned(
            shell
                .clone()
                .env("PRUNE", "off")
                .run_json("backup --dry-run --prune")
                .await
        ),
        0
    );
    assert_eq!(
        pruned(shell.run_json("backup --only-prune --invoke").await),
        9
    );

    cluster.verified_point("main", "2026-11-23T03:00:00Z").await;
    let plan = shell
        .run_json(&format!(
            "plan {MAIN_FLAGS} --replace --invoke --save plan.json"
        ))
        .await;
    assert_eq!(
        plan["members"],
        shell
            .run_json(&format!("plan {MAIN_FLAGS} --replace"))
            .await["members"]
    );
    assert_eq!(
        shell
            .run_json("apply plan.json --invoke --save applied.json")
            .await["outcome"],
        "applied"
    );
    assert_eq!(
        shell.run_json("undo applied.json --invoke").await["outcome"],
        "undone"
    );
}

/// The clock matters because a volume counts as lost only after EC2 has had time to list it, and
/// because a plan ID contains its creation time and expires after a day.
#[tokio::test]
async fn skewed_local_clock_has_no_effect() {
    let account = LocalAws::account();
    let cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    cluster.verified_point("main", POINT).await;
    // Set EC2's clock a month behind the local clock.
    account.freeze_clock("2026-11-23T05:00:00Z").await;
    let shell = TestShell::new(&account);
    let plan = shell
        .run_json(&format!("plan {MAIN_FLAGS} --replace --save plan.json"))
        .await;
    assert!(
        plan["apply"]["id"]
            .as_str()
            .unwrap()
            .starts_with("20261123T05"),
        "{plan:#}"
    );
    assert_eq!(
        shell.run_json("apply plan.json").await["outcome"],
        "applied"
    );
    let backup = shell.run_json("backup").await;
    assert!(
        backup["slot"]
            .as_str()
            .unwrap()
            .starts_with("2026-11-23T05"),
        "{backup:#}"
    );
}

#[tokio::test]
async fn disabled_metadata_service_is_not_queried() {
    let account = LocalAws::account();
    let service = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", service.local_addr().unwrap());
    let shell = TestShell::new(&account)
        .without_env("AWS_ACCESS")
        .without_env("AWS_SECRET")
        .without_env("AWS_REGION");
    let shell = shell.env("AWS_EC2_METADATA_SERVICE_ENDPOINT", &address);
    tokio::select! {
        output = shell.run("list") => assert!(output.code == 1 && output.stderr.contains("No AWS credentials"), "{output:?}"),
        _ = service.accept() => panic!("the CLI should not contact the instance metadata service"),
    }
}

#[tokio::test]
async fn time_flag_reaches_an_etcd_cluster_that_was_lost_later() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder("k8s.example.com")
        .single_node()
        .create(&account)
        .await;
    for etcd in ["main", "events"] {
        cluster.verified_point(etcd, "2026-11-23T01:00:00Z").await;
    }
    cluster.destroy_volume("main", "a").await;
    cluster
        .verified_point("events", "2026-11-23T02:00:00Z")
        .await;
    cluster.destroy_volume("events", "a").await;
    let shell = TestShell::new(&account);

    let plan = shell.run_json("plan --at 2026-11-23T01:30:00Z").await;
    let applied = shell.run(&format!("apply {}", plan["apply"])).await;

    let next = applied.next_command().trim_start_matches("etcd-backup ");
    let next = shell.run_json(next).await;
    assert_eq!(next["etcd_cluster"], "events");
    assert_eq!(next["recovery_point"], "2026-11-23T01:00:00Z");
}
