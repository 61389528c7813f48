//! Compares the steps of an apply with those that a colleague finds in the status and on the overview.

use scenarios::dashboard::Dashboard;
use scenarios::{
    KopsCluster, LocalAccount, LocalAws, RunningFunction, STANDBY_REGION, TestFunction, clock, tags,
};
use serde_json::{Value, json};

use super::journey::Journey;
use super::second_looks::{backed_up_node, rollback};
use super::test_tab::{BOTH, three_nodes, total_loss};
use crate::copy::regions::seed_standby;
use crate::copy::standby_function;
use crate::etcds::CLUSTER;
use crate::lambda_console::operator::{Invocation, MAX_INVOCATIONS};

/// The beginnings of an apply's sentences that the status words differently, and its own words.
const REWORDED: [(&str, &str); 8] = [
    (
        "Start all control-plane nodes",
        "Start the control-plane nodes together",
    ),
    (
        "Only when these first-stage members",
        "once the first-stage members are healthy",
    ),
    ("Replace all nodes, including workers", "Replace all nodes"),
    ("If any node has run in this region", "Replace all nodes"),
    // During a zone outage.
    (
        "Start the control-plane nodes outside",
        "start no other node in its zone",
    ),
    (
        "Set each group back",
        "start each Auto Scaling group that is at 0",
    ),
    (
        "As soon as the restored members respond",
        "etcdctl member remove",
    ),
    (
        "Keep kops paused, and the group in",
        "Keep kops paused until",
    ),
];

/// The beginnings of an apply's sentences that the status may lack, as SEMANTICS.md says.
const MAY_BE_MISSING: [&str; 15] = [
    // The etcd cluster's page has the undo, for as long as the old volumes exist.
    "If something is wrong",
    "You then need another restore",
    "Keep the retired volumes",
    "Then delete them manually",
    // The status has the commands that this checks.
    "Afterwards, `terraform plan`",
    // Only kops before 1.21 needs this.
    "With kops older than 1.21",
    "etcd then starts automatically",
    "The new volumes are",
    "With newer kops versions",
    // A failover has its own procedure in the manual.
    "Delete the Nodes and VolumeAttachments",
    "Start the workers only after",
    "Put the instance groups' sizes back",
    "Otherwise kops stops the control plane",
    "When every etcd cluster is restored and backed up",
    "Nothing prunes the copies then",
];

/// While a member's old node may run, the status is about that node. These come only after its
/// replacement, or not at all.
const MAY_BE_MISSING_IN_ZONE_OUTAGE: [&str; 5] = [
    "If you may want a newer backup",
    "First stop any that was already running",
    "Otherwise its old etcd joins them",
    "Check the health of",
    "Expect a `revision`",
];

/// The beginnings of an apply's sentences that the overview must have too, because it shows only the
/// next action.
const CAUTIONS: [&str; 2] = ["Keep kops paused", "The restore of"];
const START_COMMAND: &str = "--desired-capacity 1";
const STORE_CHECK: &str = "etcd-cluster-created";

fn steps_of(parent: &Value) -> impl Iterator<Item = &str> {
    let steps = parent["next_steps"].as_array().into_iter().flatten();
    steps.map(|step| step.as_str().unwrap())
}

/// The status lists each etcd cluster's steps separately, and so needs no "For main:".
fn sentences_of(applied: &Value) -> impl Iterator<Item = &str> {
    let steps = steps_of(applied).map(|step| match step.split_once(": ") {
        Some((subject, rest)) if subject.starts_with("For ") => rest,
        _ => step,
    });
    steps.flat_map(|step| step.split(". "))
}

/// Returns the apply's sentences that the status lacks, and that neither list explains.
async fn lost_in_status(plan: &RunningFunction, applied: &Value) -> Vec<String> {
    let status = plan.invoke(json!({})).await.unwrap();
    let statuses = status["etcd_clusters"].as_array().unwrap().iter();
    let repeated = statuses.flat_map(steps_of).collect::<Vec<_>>().join("\n");
    let is_lost = |sentence: &&str| {
        let has_other_words =
            |(applys, own): &(&str, &str)| sentence.starts_with(applys) && repeated.contains(own);
        !repeated.contains(sentence)
            && !REWORDED.iter().any(has_other_words)
            && !MAY_BE_MISSING.iter().any(|it| sentence.starts_with(it))
    };
    let lost = sentences_of(applied).filter(is_lost);
    lost.map(str::to_owned).collect()
}

/// Returns what the overview lacks of the apply's cautions and its first action.
async fn lost_on_overview(account: &LocalAccount, applied: &Value) -> Vec<String> {
    let dashboard = Dashboard::start(account).await;
    let overview = dashboard.invoke("console", &json!({})).await.text();
    let mut expected = CAUTIONS.to_vec();
    expected.retain(|words| sentences_of(applied).any(|it| it.starts_with(words)));
    // An overview that says to keep kops paused leads to the other steps, and need not start a node.
    let starts_nodes = steps_of(applied).any(|it| it.contains(START_COMMAND));
    let is_paused = expected.contains(&"Keep kops paused");
    if starts_nodes && (!is_paused || overview.contains(START_COMMAND)) {
        expected.extend([STORE_CHECK, START_COMMAND]);
    }
    expected.retain(|words| !overview.contains(words));
    expected
        .iter()
        .map(|it| format!("overview: {it}"))
        .collect()
}

async fn lost_after_reload(account: &LocalAccount, applied: &Value) -> Vec<String> {
    assert_eq!(applied["outcome"], "applied");
    let plan = TestFunction::in_default_stack("plan").account(account);
    let mut lost = lost_in_status(&plan.start().await, applied).await;
    lost.extend(lost_on_overview(account, applied).await);
    lost
}

async fn stop_and_apply(journey: &mut Journey<'_>, event: &Value) -> Value {
    journey.stop_nodes().await;
    let planned = journey.send("plan", event).await;
    assert!(planned["apply"].is_object(), "{}", journey.transcript());
    journey.send("restore", &planned["apply"]).await
}

async fn two_stages() -> Vec<String> {
    let account = LocalAws::account();
    let (mut journey, _) = total_loss(&account).await;
    let first = stop_and_apply(&mut journey, &rollback("main,events")).await;
    let mut lost = lost_after_reload(&account, &first).await;
    journey.start_nodes().await;
    let second = journey.send("restore", &first["then"]).await;
    journey.wait_for_attachments().await;
    lost.extend(lost_after_reload(&account, &second).await);
    lost
}

async fn only_main_to_larger_volume() -> Vec<String> {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    let mut event = rollback("main");
    event["size"] = json!(40);
    let applied = stop_and_apply(&mut journey, &event).await;
    lost_after_reload(&account, &applied).await
}

/// Adds two members. Returns the event that rolls back to before that.
async fn grow(account: &LocalAccount, journey: &Journey<'_>) -> Value {
    let added = KopsCluster::builder(CLUSTER).zones(["eu-central-1b", "eu-central-1c"]);
    let added = added.create(account).await;
    let members = ["a", "b", "c"].map(str::to_owned);
    for volume in journey.plane.kops.volumes().chain(added.volumes()) {
        let grown = tags::kops(CLUSTER, &volume.etcd, &volume.member, &members);
        account.tag(&volume.id, &grown).await;
    }
    let mut event = rollback("main,events");
    event["at"] = json!(clock::now().to_string());
    event["allow_rollback"] = json!(true);
    event
}

async fn across_growth() -> Vec<String> {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    let event = grow(&account, &journey).await;
    journey.scheduled_backup().await;

    let applied = stop_and_apply(&mut journey, &event).await;

    assert!(steps_of(&applied).any(|it| it.contains("etcdMembers")));
    let mut lost = lost_after_reload(&account, &applied).await;
    journey.start_nodes().await;
    let status = journey.send("plan", &json!({})).await;
    if !status["etcd_clusters"].to_string().contains("etcdMembers") {
        lost.push("etcdMembers, once the node runs".to_owned());
    }
    let dashboard = Dashboard::start(&account).await;
    let overview = dashboard.invoke("console", &json!({})).await.text();
    assert!(overview.contains("Keep kops paused"), "{overview}");
    lost
}

async fn zone_outage() -> Vec<String> {
    let account = LocalAws::account();
    let mut journey = three_nodes(&account).await;
    journey.scheduled_backup().await;
    journey.plane.set_zone_down("a", true).await;
    let stopped = json!({"min": 0, "desired": 0, "hook_seconds": 0, "shutdown_seconds": 0});
    journey.plane.change_groups("master-", stopped).await;
    journey.plane.groups().await;
    clock::sleep(std::time::Duration::from_secs(90)).await;
    let event = json!({"cluster": CLUSTER, "etcd_cluster": BOTH, "replace": true,
        "members": ["b", "c"], "others": "empty", "allow_attached": true});
    let planned = journey.send("plan", &event).await;
    let mut applied = journey.send("restore", &planned["apply"]).await;
    // The steps from Terraform's import on wait until the old node has terminated.
    let import = steps_of(&applied).position(|it| it.contains("terraform import"));
    let steps = applied["next_steps"].as_array_mut().unwrap();
    steps.truncate(import.unwrap());

    let mut lost = lost_after_reload(&account, &applied).await;
    let may_be_missing = |it: &str| {
        MAY_BE_MISSING_IN_ZONE_OUTAGE
            .iter()
            .any(|words| it.starts_with(words))
    };
    lost.retain(|it| !may_be_missing(it));
    lost
}

async fn failover() -> Vec<String> {
    let source = LocalAws::account();
    let standby = source.in_region(STANDBY_REGION);
    let cluster = KopsCluster::builder(CLUSTER).single_node();
    seed_standby(&source, &standby, cluster).await;
    let plan = TestFunction::plan().in_standby().account(&standby);
    let plan = plan.start().await;
    let mut response = plan.invoke(json!({})).await.unwrap();
    let mut sent = 1;
    while response["apply"].is_null() {
        assert!(sent < MAX_INVOCATIONS, "{response:#}");
        sent += 1;
        let next = Invocation::named_in(&response).unwrap();
        response = plan.invoke(next.event).await.unwrap();
    }
    let restore = standby_function("restore", &standby).start().await;
    let applied = restore.invoke(response["apply"].take()).await.unwrap();
    lost_in_status(&plan, &applied).await
}

#[tokio::test]
async fn status_and_overview_repeat_the_steps_of_an_apply() {
    let mut lost = vec![
        ("two stages", two_stages().await),
        ("only main", only_main_to_larger_volume().await),
        ("growth", across_growth().await),
        ("zone outage", zone_outage().await),
        ("failover", failover().await),
    ];

    lost.retain(|(_, sentences)| !sentences.is_empty());
    assert!(lost.is_empty(), "{lost:#?}");
}

#[tokio::test]
async fn undo_across_growth_puts_the_members_back_in_the_spec_and_in_terraform() {
    let account = LocalAws::account();
    let mut journey = backed_up_node(&account).await;
    let event = grow(&account, &journey).await;
    let applied = stop_and_apply(&mut journey, &event).await;

    let undone = journey.send("restore", &applied["undo"]).await;
    let status = journey.send("plan", &json!({})).await;

    for steps in [&undone["next_steps"], &status["etcd_clusters"]] {
        for words in ["`main`: a, b, c", "import aws_ebs_volume.c-etcd-main"] {
            let is_repeated = steps.to_string().contains(words);
            assert!(is_repeated, "{words}: {}", journey.transcript());
        }
    }
}
