//! Tests that suggested commands work in the same context as the original: with a profile, through
//! a stack, and with any file name.

use jiff::Unit;
use scenarios::cli::{LambdaApiStub, TestShell};
use scenarios::{TestFunction, clock};
use serde_json::json;

use super::*;

/// Returns the start of the current hour. The functions do not use EC2's clock, so the recovery
/// point must be recent.
fn current_hour() -> String {
    let down = jiff::TimestampRound::new()
        .smallest(Unit::Hour)
        .mode(jiff::RoundMode::Floor);
    clock::now().round(down).unwrap().to_string()
}

#[tokio::test]
async fn suggestions_keep_profile_and_quote_names() {
    let account = LocalAws::account();
    let cluster = create_cluster(&account, &["main"]).await;
    let mut user = Transcript::new(&account).await;
    cluster.verified_point("main", POINT).await;
    let node = cluster.launch_node("eu-central-1a").await;
    account
        .change_instances(&node)
        .tags(&tags::from_pairs([(
            "aws:autoscaling:groupName",
            "it's $(a) group",
        )]))
        .await;
    // Make the flags the only source of the account and region.
    let profile = format!(
        "[night+shift]\naws_access_key_id = {}\naws_secret_access_key = local\n",
        account.id()
    );
    std::fs::write(user.shell.file("credentials"), profile).unwrap();
    let credentials = user.shell.file("credentials").display().to_string();
    user.shell = user
        .shell
        .without_env("AWS_ACCESS")
        .without_env("AWS_SECRET")
        .without_env("AWS_REGION")
        .without_env("AWS_DEFAULT");
    user.shell = user.shell.env("AWS_SHARED_CREDENTIALS_FILE", &credentials);
    let account_flags = "--profile night+shift --region eu-central-1";
    user.run(&format!(
        "plan {account_flags} --volume-tags 'Team=night shift' --save=\"-it's \\$HOME.json\""
    ))
    .await;
    user.run_last_suggestion().await;
    user.run_suggestions("aws ").await;
    assert!(
        user.run_last_suggestion()
            .await
            .stdout
            .starts_with("Restored: ")
    );
    assert_eq!(
        account
            .calls("CreateVolume")
            .await
            .iter()
            .filter(|call| call.tags().contains_key("Team"))
            .count(),
        3
    );
    user.run_suggestions("kops ").await;
    user.run_suggestions("aws ").await;
    user.run_suggestions("etcd-backup undo").await;
    user.skip_suggestions("aws ");
    insta::assert_snapshot!(user.finish());
}

async fn deploy_stack(account: &LocalAccount) -> LambdaApiStub {
    let start = |name: &'static str, function: TestFunction| async move {
        (
            format!("ours-{name}"),
            function
                .with_deployed_name(name)
                .account(account)
                .start()
                .await,
        )
    };
    let mut functions = vec![start("plan", TestFunction::plan()).await];
    for name in ["restore", "backup", "verify", "console"] {
        functions.push(start(name, TestFunction::named(name)).await);
    }
    let (names, functions): (Vec<String>, Vec<_>) = functions.into_iter().unzip();
    LambdaApiStub::serve(names.iter().map(String::as_str).zip(functions), json!({})).await
}

#[tokio::test]
async fn suggestions_work_through_deployed_stack() {
    let account = LocalAws::account();
    let mut cluster = KopsCluster::builder(CLUSTER)
        .etcd(["main"])
        .create(&account)
        .await;
    let mut user = Transcript::new(&account).await;
    user.shell = user
        .shell
        .env("AWS_ENDPOINT_URL_LAMBDA", &deploy_stack(&account).await.url);
    for (member, snapshot) in cluster.past_point("main", &current_hour()).await {
        account
            .put_disk(&snapshot, &DiskFixture::for_member(member).blocks)
            .await;
    }
    // Errors also carry structured advice, so local and remote output must match.
    assert_local_and_remote_errors_match(&user).await;
    for needs_stack in ["verify", "backup --only-prune"] {
        assert_eq!(
            user.run(&format!("{needs_stack} --name-prefix ours"))
                .await
                .code,
            2
        );
        assert_eq!(user.run_last_suggestion().await.code, 0);
    }
    assert!(
        user.run_last_suggestion()
            .await
            .stdout
            .starts_with("Pruned")
    );
    user.run("backup --dry-run --prune --retention keep-last=1000 --name-prefix ours")
        .await;
    assert!(
        user.run_last_suggestion()
            .await
            .stdout
            .starts_with("A backup would take"),
        "the command should first preview the backup with the stack's policy"
    );
    assert!(
        user.run_last_suggestion()
            .await
            .stdout
            .starts_with("Backed up")
    );
    for member in ["a", "b", "c"] {
        cluster.destroy_volume("main", member).await;
    }
    // From here on, the user can only invoke functions.
    let other_account = LocalAws::account();
    user.shell = user.shell.env("AWS_ACCESS_KEY_ID", other_account.id());
    assert!(
        user.run("status --name-prefix ours --invoke")
            .await
            .stdout
            .starts_with("etcd main of k8s.example.com has lost quorum.")
    );
    user.run_shell(&user.find_suggestion("etcd-backup plan"))
        .await;
    // The newest point is unverified, so the operator names the one before it.
    let point = crate::backup::hours_ago(0);
    user.run(&format!(
        "plan --recovery-point {point} --name-prefix ours --invoke --save plan.json"
    ))
    .await;
    let policy_check = user
        .run_shell(&user.find_suggestion("--check-policies"))
        .await;
    assert!(
        policy_check.code == 0 && !policy_check.stdout.contains("--check-policies"),
        "{policy_check:?}"
    );
    // The check keeps the plan's point, and only mentions the unverified backup taken above.
    assert!(
        policy_check.stdout.contains(" is newer, but"),
        "{policy_check:?}"
    );
    assert!(
        user.run_shell(&user.find_suggestion("apply "))
            .await
            .stdout
            .starts_with("Stage 1 of 2 is done")
    );
    let (undo, early) = (
        user.find_suggestion("undo "),
        user.run_last_suggestion().await,
    );
    assert!(
        early.code == 1 && early.text().contains("--allow-unattached"),
        "{early:?}"
    );
    assert!(user.run_shell(&undo).await.stdout.starts_with("Undone: "));
    user.skip_suggestions("apply ");
    user.skip_suggestions("verify ");
    assert!(other_account.writes().await.is_empty());
    user.skip_suggestions("--accept-deletion");
    user.finish();
}

async fn assert_local_and_remote_errors_match(user: &Transcript) {
    for arguments in [
        "plan --cluster k8s.exampel.com",
        "plan --others empty",
        "plan --at 2020-01-01T00:00Z",
    ] {
        let local = user
            .shell
            .run(&format!("{arguments} --name-prefix ours"))
            .await;
        let remote = user
            .shell
            .run(&format!("{arguments} --name-prefix ours --invoke"))
            .await;
        assert!(
            local.code > 0 && local.code == remote.code,
            "{local:?} {remote:?}"
        );
        assert_eq!(
            local.stderr.replace(" --invoke", ""),
            remote.stderr.replace(" --invoke", "")
        );
    }
}

#[tokio::test]
async fn unreadable_response_says_that_versions_differ() {
    let account = LocalAws::account();
    let stack = LambdaApiStub::with_response(json!({"outcome": "unknown"})).await;
    let shell = TestShell::new(&account).env("AWS_ENDPOINT_URL_LAMBDA", &stack.url);

    let output = shell.run("verify --invoke").await;

    // The message may be wrapped.
    let message = output.stderr.replace('\n', " ");
    assert_eq!(output.code, 1, "{output:?}");
    assert!(message.contains("different versions"), "{output:?}");
}
