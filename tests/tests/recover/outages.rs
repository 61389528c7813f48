//! How `status` and `recover` use EC2 status checks.

use scenarios::{TestFunction, events};

use super::*;

const STATUS_ACTIONS: [&str; 2] = ["DescribeVolumeStatus", "DescribeInstanceStatus"];

#[tokio::test]
async fn recover_refuses_during_zone_outage() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    plane.set_zone_down("a", true).await;
    account.clear_calls().await;
    for flags in ["--dry-run", "--yes"] {
        let output = shell
            .run(&format!("recover --replace {flags} --json"))
            .await;
        let refusal = &expect_outcome(&output, "refused")["refusals"][0];
        assert!(
            output.code == 1 && refusal["type"] == "ZoneImpaired",
            "{output:?}"
        );
        assert!(
            refusal["message"]
                .as_str()
                .unwrap()
                .contains("eu-central-1a"),
            "{refusal}"
        );
    }
    assert!(account.writes().await.is_empty());

    plane.set_zone_down("a", false).await;
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
}

#[tokio::test]
async fn status_reports_zone_outage_of_single_member() {
    let account = LocalAws::account();
    let plane = KopsCluster::builder(CLUSTER)
        .members(["a"])
        .create(&account)
        .await
        .start()
        .await;
    let shell = plane.cli();
    shell.run_json("backup").await;
    plane.set_zone_down("a", true).await;
    let output = shell.run("status").await;
    assert!(
        output.code == 1 && output.text().contains("eu-central-1a may be down"),
        "{output:?}"
    );
    assert!(!output.text().contains("is backed up"), "{output:?}");
}

#[tokio::test]
async fn suggested_command_reenables_volume_io() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["events", "main"]).await;
    plane
        .fail_status_check(&plane.live_volume("main", "b").await.unwrap(), "io-enabled")
        .await;
    let impaired = async || {
        let status: Value = serde_json::from_str(&shell.run("status --json").await.stdout).unwrap();
        let problems = status["etcd_clusters"]
            .as_array()
            .unwrap()
            .iter()
            .filter_map(|entry| entry["troubles"].as_array());
        problems.flatten().cloned().collect::<Vec<Value>>()
    };
    assert_eq!(
        impaired().await,
        [json!({"member": "b", "zone": "eu-central-1b", "trouble": "impaired"})]
    );

    let output = shell.run("status --verbose").await;
    let enable = output
        .stdout
        .lines()
        .map(str::trim)
        .find(|line| line.starts_with("aws ec2 enable-volume-io"));
    let aws = scenarios::stack::python().with_file_name("");
    let with_aws = shell
        .clone()
        .env("PATH", aws.to_str().unwrap())
        .env("AWS_DEFAULT_REGION", scenarios::REGION);
    assert_eq!(
        with_aws
            .run_shell(enable.unwrap_or_else(|| panic!("{output:?}")))
            .await
            .code,
        0
    );
    assert_eq!(impaired().await, Vec::<Value>::new());
}

#[tokio::test]
async fn denied_status_checks_only_warn() {
    let account = LocalAws::account();
    let (_plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    shell.run_json("verify").await;
    for call in STATUS_ACTIONS {
        account
            .fail_next(call)
            .with_error("UnauthorizedOperation", 403)
            .always()
            .await;
    }
    let output = shell.run("status").await;
    assert!(
        output.code == 0 && output.text().contains("Allow ec2:DescribeVolumeStatus"),
        "{output:?}"
    );
    let proposed = shell.run("recover --replace --dry-run").await;
    assert!(
        proposed.code == 0 && proposed.text().contains("Allow ec2:DescribeVolumeStatus"),
        "{proposed:?}"
    );
    assert_recover_succeeds(&shell, "--replace", "recovered").await;
}

#[tokio::test]
async fn stopped_nodes_are_reported_without_quorum_loss() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main"]).await;
    for group in ["master-a", "master-b"] {
        let stop = json!({"suspended": ["HealthCheck"], "node_state": "stopped"});
        plane.change_groups(group, stop).await;
    }
    let volume = account
        .volume(plane.kops.volume("main", "a"))
        .await
        .unwrap();
    let start = format!(
        "start-instances --instance-ids {}",
        volume.instance.unwrap()
    );
    for command in ["status", "recover --dry-run"] {
        let output = shell.run(command).await;
        assert!(
            output.code == 1 && output.text().contains(&start),
            "{output:?}"
        );
    }
    let console = TestFunction::named("console")
        .account(&account)
        .start()
        .await;
    let view = console.invoke(json!({})).await.unwrap();
    assert!(view.as_str().unwrap().contains(&start), "{view}");

    console
        .invoke(events::scheduled("2026-11-23T02:01:00Z"))
        .await
        .unwrap();
    assert_eq!(console.metric("QuorumsLost", &[]), [0.0]);
}

#[tokio::test]
async fn events_repair_never_stops_node_that_main_needs() {
    let account = LocalAws::account();
    let (plane, shell) = start_backed_up_cluster(&account, &["main", "events"]).await;
    shell.run_json("verify --etcd-cluster events").await;
    plane.destroy_volumes("main", &["b"]).await;
    plane.destroy_volumes("events", &["a"]).await;
    let terminate = async |etcd, member| {
        let volume = account
            .volume(plane.kops.volume(etcd, member))
            .await
            .unwrap();
        format!(
            "terminate-instances --instance-ids {}",
            volume.instance.unwrap()
        )
    };
    let (needed, spare) = (terminate("main", "a").await, terminate("events", "b").await);
    for command in ["status", "recover --dry-run", "plan --etcd-cluster events"] {
        let out = shell.run(&format!("{command} --json")).await.stdout;
        assert!(out.contains(&spare) && !out.contains(&needed), "{out}");
    }
}
