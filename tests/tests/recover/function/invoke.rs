//! Tests of `recover --invoke` for an operator who can call only Lambda.

use scenarios::cli::LambdaApiStub;
use scenarios::control_plane::Joining;

use super::*;
use crate::recover::replacement::second_failure::damage_peer_during_execution;
use crate::recover::replacement::{REPLACE_FLAG, assert_replaced, setup_lost_member};

async fn lambda_only_shell(plane: &ControlPlane<'_>) -> TestShell {
    let function = plane.recover_function().start().await;
    let deployed =
        LambdaApiStub::serve([("etcd-volume-backup-recover", function)], json!({})).await;
    plane.cli().env("AWS_ENDPOINT_URL", &deployed.url)
}

#[tokio::test]
async fn invoke_requires_confirmation_and_follows_to_completion() {
    let account = LocalAws::account();
    let (plane, _, _) = setup_single_survivor(&account).await;
    let shell = lambda_only_shell(&plane).await;
    account.clear_calls().await;
    assert_eq!(shell.run("recover --invoke --dry-run").await.code, 0);
    let unconfirmed = shell.run("recover --invoke").await;
    assert!(unconfirmed.code == 1 && write_actions(&account).await.is_empty());
    let python = scenarios::local_aws::python();
    let declined = shell
        .run_shell(&format!(
            r#"echo yes | '{}' -c 'import pty; pty.spawn(["etcd-backup", "recover", "--invoke"])'"#,
            python.display()
        ))
        .await;
    assert_eq!(
        write_actions(&account).await,
        ["CreateSnapshot"],
        "{declined:?}"
    );
    assert!(account.executions().await.is_empty());

    let function = plane.recover_function().start().await;
    let state_machine = async {
        account
            .wait_for_execution()
            .await
            .finish(&function, STEP_TIMEOUT)
            .await
    };
    let command = format!("{} --json", unconfirmed.next_command());
    let cli = async {
        let output = shell.run_shell(&command).await;
        assert_eq!(output.code, 0, "{output:?}");
        expect_outcome(&output, "recovered")
    };
    let (followed, end) = tokio::join!(cli, state_machine);
    assert_eq!(followed["etcd_clusters"], end["etcd_clusters"]);
    assert_eq!(check_final_state(&account, &plane).await, 1);
}

#[tokio::test]
async fn ctrl_c_only_stops_following() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    let shell = lambda_only_shell(&plane).await;
    let has_followed = async {
        account.wait_for_execution().await;
        account.wait_for_calls("DescribeExecution", 3).await
    };
    let output = shell
        .run_and_interrupt("recover --replace --invoke --yes --json", has_followed)
        .await;
    let execution = &account.executions().await[0];
    assert_eq!(
        expect_outcome(&output, "running")["execution"]["arn"],
        execution["executionArn"]
    );
    assert!(output.code == 1 && execution["status"] == "RUNNING");
}

#[tokio::test]
async fn second_command_follows_running_execution() {
    let account = LocalAws::account();
    let (plane, _) = start_backed_up_cluster(&account, &["main"]).await;
    let shell = lambda_only_shell(&plane).await;
    let function = plane.recover_function().start().await;
    let mut execution = start_execution(&account, &function, json!({"replace": true})).await;
    execution.step(&function, STEP_TIMEOUT).await;
    account.clear_calls().await;

    let state_machine = async {
        account.wait_for_calls("DescribeExecution", 2).await;
        execution.finish(&function, STEP_TIMEOUT).await
    };
    let (output, _) = tokio::join!(shell.run("recover --invoke --yes --json"), state_machine);
    expect_outcome(&output, "recovered");
    assert_eq!((output.code, account.executions().await.len()), (0, 1));
}

#[tokio::test]
async fn invoke_replaces_member_only_when_confirmed() {
    let account = LocalAws::account();
    let (plane, _) = setup_lost_member(&account, Joining::Automatic).await;
    let shell = lambda_only_shell(&plane).await;
    account.clear_calls().await;
    let unconfirmed = shell.run(&format!("recover {REPLACE_FLAG} --invoke")).await;
    assert_eq!(unconfirmed.code, 1, "{unconfirmed:?}");
    assert!(write_actions(&account).await.is_empty());

    let function = plane.recover_function().start().await;
    let state_machine = async {
        let mut execution = account.wait_for_execution().await;
        execution.finish(&function, STEP_TIMEOUT).await
    };
    let command = format!("{} --json", unconfirmed.next_command());
    let cli = async {
        let output = shell.run_shell(&command).await;
        assert_eq!(output.code, 0, "{output:?}");
        expect_outcome(&output, "recovered")
    };
    let (followed, end) = tokio::join!(cli, state_machine);

    assert_eq!(followed["replacement"], end["replacement"]);
    assert_replaced(&account, &plane, &["main"]).await;
}

#[tokio::test]
async fn invoke_reports_outage_during_replacement() {
    let account = LocalAws::account();
    let (plane, _) = setup_lost_member(&account, Joining::AfterRemoval).await;
    let shell = lambda_only_shell(&plane).await;
    let function = plane.recover_function().start().await;
    let command = format!("recover {REPLACE_FLAG} --invoke --yes");

    let (output, _) = tokio::join!(
        shell.run(&command),
        damage_peer_during_execution(&account, &plane, &function)
    );

    assert_eq!(output.code, 1);
    for expected in [
        "etcd main is DOWN without members b, c",
        "--invoke",
        "terraform import",
    ] {
        assert!(output.text().contains(expected), "{expected}: {output:?}");
    }
}
