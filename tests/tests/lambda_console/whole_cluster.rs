//! A restore of a whole cluster is short to follow, and losing a response loses no step.

use regex_lite::Regex;
use scenarios::{LocalAws, clock};
use serde_json::json;

use super::operator::{Invocation, MAX_INVOCATIONS, parts, summary};
use super::*;
use crate::failing_actions::OPTIONAL_ACTIONS;
use crate::recover::ALL_MEMBERS;

const BOTH: [&str; 2] = ["main", "events"];
const STORE_CHECK: &str = "etcd-cluster-created";
const CLOSING_COMMANDS: [&str; 4] = [
    "endpoint status",
    "rolling-update",
    "masterleases",
    "terraform import",
];

/// Creates a cluster with a verified point and stopped nodes, and deletes all its volumes. Returns
/// one of `main`'s snapshots.
async fn lose_cluster(
    account: &LocalAccount,
    members: &[&str],
    etcds: &[&str],
    layout: &str,
) -> String {
    let builder = KopsCluster::builder(CLUSTER).members(members.iter().copied());
    let mut cluster = builder.etcd(etcds.iter().copied()).create(account).await;
    let mut snapshots = Vec::new();
    for etcd in etcds {
        let mut point = cluster.verified_point(etcd, &hours_ago(1));
        if members.len() > 1 {
            point = point.with_staged_start();
        }
        snapshots.extend(point.await.into_values());
        for member in members {
            cluster.destroy_volume(etcd, member).await;
        }
    }
    for snapshot in account.snapshots().await {
        let verdict = format!("{} layout={layout}", snapshot.tags["etcd-backup/verified"]);
        let tags = scenarios::tags::from_pairs([("etcd-backup/verified", verdict.as_str())]);
        account.tag(&snapshot.id, &tags).await;
    }
    snapshots.remove(0)
}

async fn attach_all(account: &LocalAccount) {
    let mut volumes = account.volumes().await;
    volumes.retain(|it| {
        it.instance.is_none() && it.tags.keys().any(|key| key.starts_with("k8s.io/etcd/"))
    });
    let ids: Vec<&str> = volumes.iter().map(|volume| volume.id.as_str()).collect();
    account.attach_backdated(&ids, 90).await;
}

/// Follows the summaries, and returns all responses.
async fn follow(account: &LocalAccount, first: Value) -> Vec<Value> {
    let console = LambdaConsole::start(account).await;
    let mut responses = vec![console.plan.invoke(first).await.unwrap()];
    while let Some(next) = Invocation::named_in(responses.last().unwrap()) {
        assert!(responses.len() < MAX_INVOCATIONS, "{responses:#?}");
        if summary(responses.last().unwrap()).contains("to start the nodes") {
            attach_all(account).await;
        }
        let function = if next.function == "plan" {
            &console.plan
        } else {
            &console.restore
        };
        responses.push(function.invoke(next.event).await.unwrap());
    }
    responses
}

fn steps(response: &Value) -> Vec<&str> {
    let steps = response["next_steps"].as_array().into_iter().flatten();
    steps.map(|step| step.as_str().unwrap()).collect()
}

#[tokio::test]
async fn ordinary_restores_stay_within_their_budgets() {
    let command = Regex::new("`(aws|kops|etcdctl|terraform|kubectl) [^`]* [^`]*`").unwrap();
    let (three, one) = (&ALL_MEMBERS[..], &ALL_MEMBERS[..1]);
    for (members, etcds, layout, names_snapshot, budget) in [
        (three, &BOTH[..], "etcd-manager", false, [4, 14, 600]),
        (three, &BOTH[..], "etcd-manager", true, [4, 14, 600]),
        (one, &BOTH[..], "etcd-manager", false, [3, 13, 450]),
        (one, &BOTH[..1], "protokube", true, [2, 12, 375]),
    ] {
        let account = LocalAws::account();
        let snapshot = lose_cluster(&account, members, etcds, layout).await;
        let first = if names_snapshot {
            json!({"snapshot_id": snapshot})
        } else {
            json!({})
        };

        let responses = follow(&account, first).await;

        let steps: Vec<&str> = responses.iter().flat_map(steps).collect();
        let words = command
            .replace_all(&steps.join(" "), "")
            .split_whitespace()
            .count();
        let used = [responses.len(), steps.len(), words];
        eprintln!("{} members of {etcds:?}: {used:?}", members.len());
        assert!(
            used.iter().zip(budget).all(|(used, limit)| *used <= limit),
            "{used:?}: {steps:#?}"
        );
        for response in &responses {
            assert!(
                summary(response).split_whitespace().count() <= 80,
                "{response:#}"
            );
        }
        let mut volumes = account.volumes().await;
        volumes.retain(|it| it.tags.contains_key("KubernetesCluster"));
        assert_eq!(volumes.len(), members.len() * etcds.len());
        assert!(volumes.iter().all(|it| it.snapshot.is_some()));
    }
}

#[tokio::test]
async fn six_lost_volumes_take_four_events_without_any_optional_lookup() {
    let account = LocalAws::account();
    lose_cluster(&account, &ALL_MEMBERS, &BOTH, "etcd-manager").await;
    for action in OPTIONAL_ACTIONS
        .into_iter()
        .chain(["DescribeAvailabilityZones"])
    {
        let denial = account.fail_next(action).always();
        denial.with_error("UnauthorizedOperation", 403).await;
    }

    let responses = follow(&account, json!({})).await;

    assert_eq!(responses.len(), 4, "{responses:#?}");
    let volumes = account.volumes().await.into_iter();
    let restored = volumes.filter(|it| it.snapshot.is_some());
    let live = restored.filter(|it| it.tags.contains_key("KubernetesCluster"));
    assert_eq!(live.count(), 6);
}

#[tokio::test]
async fn each_warning_that_protects_data_precedes_its_action() {
    let account = LocalAws::account();
    lose_cluster(&account, &ALL_MEMBERS, &BOTH, "etcd-manager").await;

    let responses = follow(&account, json!({})).await;

    let all: Vec<&str> = responses.iter().flat_map(steps).collect();
    let mut rest = all.join("\n");
    for phrase in [
        "Pause everything",
        "no control-plane node is running",
        "under `apply`",
        STORE_CHECK,
        "saved-BACKUP",
        "Start all control-plane nodes together",
        "endpoint health",
        "first-stage members are healthy",
        "under `then`",
        "hashkv",
        "rolling-update",
        "terraform import",
        "Allow `kops update cluster`",
    ] {
        let index = rest
            .find(phrase)
            .unwrap_or_else(|| panic!("{phrase}: {all:#?}"));
        rest = rest.split_off(index);
    }
    let imports = all.concat().matches("terraform import").count();
    assert_eq!(imports, 6);
}

/// Returns the steps of each etcd cluster in the dashboard's status, as one text.
async fn status_steps(console: &RunningFunction) -> Vec<String> {
    let status = console.invoke(json!({"status": true})).await.unwrap();
    let etcd_clusters = status["etcd_clusters"].as_array().unwrap().iter();
    etcd_clusters
        .map(|status| steps(status).join("\n"))
        .collect()
}

#[tokio::test]
async fn status_after_a_one_stage_restore_has_the_remaining_steps() {
    let account = LocalAws::account();
    lose_cluster(&account, &["a"], &BOTH, "etcd-manager").await;
    follow(&account, json!({})).await;
    let console = TestFunction::named("console")
        .account(&account)
        .start()
        .await;

    for steps in status_steps(&console).await {
        assert!(
            steps.lines().next().unwrap().contains(STORE_CHECK),
            "{steps}"
        );
    }
    attach_all(&account).await;
    let running = status_steps(&console).await.concat();
    assert!(!running.contains(STORE_CHECK), "{running}");
    assert!(
        CLOSING_COMMANDS.iter().all(|it| running.contains(it)),
        "{running}"
    );

    clock::skip(std::time::Duration::from_hours(25));
    let later = status_steps(&console).await.concat();
    assert!(
        !CLOSING_COMMANDS.iter().any(|it| later.contains(it)),
        "{later}"
    );
}

#[tokio::test]
async fn status_starts_no_node_while_another_etcd_cluster_is_lost() {
    for members in [&ALL_MEMBERS[..1], &ALL_MEMBERS] {
        let account = LocalAws::account();
        lose_cluster(&account, members, &BOTH, "etcd-manager").await;
        let LambdaConsole { plan, restore, .. } = LambdaConsole::start(&account).await;
        let planned = plan.invoke(json!({"cluster": CLUSTER})).await.unwrap();
        restore.invoke(planned["apply"].clone()).await.unwrap();
        let console = TestFunction::named("console").account(&account);

        let steps = status_steps(&console.start().await).await.concat();

        assert!(!steps.contains("rolling-update"), "{steps}");
        if let Some((before_start, _)) = steps.split_once("Start any") {
            assert!(before_start.contains("Do not start any node"), "{steps}");
        }
    }
}

#[tokio::test]
async fn status_after_restoring_only_a_quorum_prepares_for_the_replacement() {
    let account = LocalAws::account();
    lose_cluster(&account, &ALL_MEMBERS, &BOTH, "etcd-manager").await;
    let quorum = json!({
        "cluster": CLUSTER, "etcd_cluster": "main,events", "members": ["b", "c"], "others": "empty"
    });
    follow(&account, quorum).await;
    let console = TestFunction::named("console").account(&account);
    let console = console.start().await;

    for steps in status_steps(&console).await {
        let order = [
            STORE_CHECK,
            "Start any",
            "terraform import",
            "endpoint health",
            "kops update cluster --name",
        ];
        let positions = order.map(|phrase| steps.find(phrase).expect(&steps));
        assert!(positions.is_sorted(), "{steps}");
    }
    attach_all(&account).await;
    let running = status_steps(&console).await.concat();
    assert!(!running.contains("Start any"), "{running}");
}

#[tokio::test]
async fn status_between_the_stages_continues_and_undoes_all_parts() {
    let account = LocalAws::account();
    lose_cluster(&account, &ALL_MEMBERS, &BOTH, "etcd-manager").await;
    let LambdaConsole { plan, restore, .. } = LambdaConsole::start(&account).await;
    let typed = json!({"cluster": CLUSTER, "etcd_cluster": "main,events"});
    let planned = plan.invoke(typed).await.unwrap();
    restore.invoke(planned["apply"].clone()).await.unwrap();
    let console = TestFunction::named("console")
        .account(&account)
        .start()
        .await;

    let overview = console.invoke(json!({})).await.unwrap();
    assert!(!overview.as_str().unwrap().contains(" lost<"), "{overview}");
    let status = status_steps(&console).await.remove(0);
    assert!(status.contains(STORE_CHECK), "{status}");
    assert_eq!(status.matches(r#""mode": "undo""#).count(), 2, "{status}");

    attach_all(&account).await;
    let listed = plan.invoke(json!({})).await.unwrap();
    let finished = restore.invoke(listed["then"].clone()).await.unwrap();
    assert_eq!(
        parts(&finished).filter(|part| part["stage"] == 2).count(),
        2
    );
}

#[tokio::test]
async fn without_recover_the_plan_comes_first_unless_a_member_survives() {
    for (recover_function, lost, is_plan_first) in
        [("", 3, true), ("", 2, false), ("recover", 3, false)]
    {
        let account = LocalAws::account();
        cluster_with_lost_members(&account, &ALL_MEMBERS[..lost]).await;
        let plan = TestFunction::plan().env("RECOVER_FUNCTION", recover_function);
        let plan = plan.account(&account).start().await;

        let listed = plan.invoke(json!({})).await.unwrap();

        assert_eq!(listed["recover"].is_null(), is_plan_first, "{listed:#}");
        let next = Invocation::named_in(&listed).map(|it| it.function);
        // A survivor takes a question instead.
        assert_eq!(next.as_deref(), (lost == 3).then_some("plan"));
    }
}
