//! After `verify` has found a wipe, nobody gets the new etcd's data without being told.

use scenarios::TestFunction;

use super::members::STORE;
use super::*;
use crate::export::{export_function, verified_event};

const BEFORE: &str = "11:37:40";
const AFTER: &str = "11:50:00";

impl LatestDataFixture<'_> {
    /// Seeds two verified points between which the revision fell. Returns their snapshots.
    async fn seed_wipe(&self) -> [Vec<String>; 2] {
        let mut snapshots = [Vec::new(), Vec::new()];
        let points = [(BEFORE, 1000, KILLED), (AFTER, 0, STARTED)];
        for (ids, (time, revisions, disk)) in snapshots.iter_mut().zip(points) {
            let point = self.kops.verified_point("main", &timestamp(time));
            ids.extend(point.with_revision_offset(revisions).await.into_values());
            for id in ids {
                self.put(id, &history_volume(disk)).await;
            }
        }
        snapshots
    }
}

fn is_from(result: &Value, snapshots: &[String]) -> bool {
    snapshots.iter().any(|id| result["snapshot"] == **id)
}

/// Returns the events that a message offers.
fn offered_events(message: &str) -> Vec<Value> {
    let parse = |start: usize| {
        let mut values = serde_json::Deserializer::from_str(&message[start..]).into_iter();
        values.next().unwrap().unwrap()
    };
    message
        .match_indices('{')
        .map(|(at, _)| parse(at))
        .collect()
}

#[tokio::test]
async fn export_without_a_point_asks_and_offers_both() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::with_three_members(&account).await;
    let points = fixture.seed_wipe().await;
    let bucket = fixture.create_store().await;
    let control_files = bucket.keys().await;
    let export = export_function(&account).env("STORE", STORE).start().await;

    let shell = fixture.shell.clone().env("STORE", STORE);
    let screen = shell.run("export --etcd-cluster main").await;
    let event = json!({"cluster": CLUSTER, "etcd_cluster": "main"});
    let question = export.invoke(event).await;
    assert_eq!(bucket.keys().await, control_files, "{screen:?}");

    let answers = offered_events(&question.unwrap_err().error_message);
    assert_eq!(answers.len(), points.len());
    for (answer, snapshots) in answers.into_iter().zip(&points) {
        let flag = format!(
            "--recovery-point {}",
            answer["recovery_point"].as_str().unwrap()
        );
        assert!(screen.stderr.contains(&flag), "{screen:?}");
        let exported = export.invoke(answer).await.unwrap();
        assert!(is_from(&exported, snapshots), "{exported}");
    }
}

#[tokio::test]
async fn automatic_export_does_not_ask() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::with_three_members(&account).await;
    let [_, after] = fixture.seed_wipe().await;
    fixture.create_store().await;
    let export = export_function(&account).env("STORE", STORE);
    let export = export.env("EXPORT", "all").start().await;

    let exported = export.invoke(verified_event(&timestamp(AFTER))).await;
    assert!(is_from(&exported.unwrap(), &after));
}

#[tokio::test]
async fn accepted_data_is_exported_without_a_question() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::with_three_members(&account).await;
    let [_, after] = fixture.seed_wipe().await;
    fixture.create_store().await;
    fixture
        .run_json("backup --etcd-cluster main --cluster k8s.example.com --accept-data")
        .await;

    let shell = fixture.shell.clone().env("STORE", STORE);
    assert!(is_from(
        &shell.run_json("export --etcd-cluster main").await,
        &after
    ));
}

#[tokio::test]
async fn objects_leads_to_the_point_before_the_wipe() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::with_three_members(&account).await;
    let [before, after] = fixture.seed_wipe().await;

    let screen = fixture.shell.run("objects list").await;
    let mut lines = screen.stdout.lines();
    let offered = lines.find_map(|line| line.strip_prefix("etcd-backup "));
    let listed = fixture.run_json(offered.unwrap()).await;
    assert!(is_from(&listed, &before), "{screen:?}");
    assert!(!warning_contains(&listed, "DataReplaced"), "{listed}");

    let objects = TestFunction::named("objects")
        .account(&account)
        .start()
        .await;
    for mode in ["list", "get", "log"] {
        let event = json!({"mode": mode, "cluster": CLUSTER});
        let response = objects.invoke(event).await.unwrap();
        assert!(mode == "log" || is_from(&response, &after), "{response}");
        let summary = response["summary"].as_str().unwrap();
        assert!(summary.contains(&timestamp(BEFORE)), "{summary}");
    }
}
