//! `objects find` leads to an object's last state, which is usually in no recovery point.

use scenarios::TestFunction;

use super::*;

impl LatestDataFixture<'_> {
    /// Returns the values of the `ConfigMap`s in a recovery point, by name.
    async fn values_in(&self, point: &str) -> BTreeMap<String, Value> {
        let get = format!(
            "objects get --kind cm --recovery-point {}",
            timestamp(point)
        );
        let mut values = BTreeMap::new();
        for object in self.run_json(&get).await["items"].as_array().unwrap() {
            let name = object["metadata"]["name"].as_str().unwrap();
            values.insert(name.to_owned(), object["data"]["v"].clone());
        }
        values
    }

    /// Runs a suggested `objects get`, and returns the value of its only `ConfigMap`.
    async fn value_from(&self, command: &str) -> Value {
        let arguments = command.trim_start_matches("etcd-backup ");
        self.run_json(arguments).await["items"][0]["data"]["v"].take()
    }
}

#[tokio::test]
async fn empty_get_leads_through_find_to_the_last_state() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::new(&account, &["a"]).await;
    fixture.seed_point("11:36:50", &[COMPACTED]).await;
    fixture.seed_point("11:37:40", &[KILLED]).await;
    let mut deleted = fixture.values_in("11:36:50").await;
    let remaining = fixture.values_in("11:37:40").await;
    deleted.retain(|name, _| !remaining.contains_key(name));
    let (name, backed_up) = deleted.pop_first().unwrap();
    let mut watched = history_writes("3.7").into_iter().rev();
    let last = watched.find_map(|(_, written, value)| value.filter(|_| written == name));
    assert_ne!(backed_up, json!(last));

    let selection = format!("--kind cm --name {name}");
    let find = format!("objects find {selection}");
    let found = fixture.shell.run(&find).await;
    let value = fixture.value_from(found.next_command()).await;
    assert_eq!(value, json!(last), "{found:?}");

    let empty = fixture.shell.run(&format!("objects get {selection}")).await;
    let suggested = fixture.shell.run_shell(empty.next_command()).await;
    assert_eq!(suggested.next_command(), found.next_command());
}

#[tokio::test]
async fn find_offers_the_point_if_a_gap_hides_the_deletion() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::new(&account, &["a"]).await;
    fixture.seed_point("11:36:50", &[COMPACTED]).await;
    fixture.seed_point("11:37:40", &["3.6-before"]).await;

    let found = fixture.shell.run("objects find --kind cm --name c22").await;
    assert!(found.text().contains("may be missing"), "{found:?}");
    assert!(fixture.value_from(found.next_command()).await.is_string());
}

#[tokio::test]
async fn summary_does_not_call_the_point_before_a_gap_the_last_state() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::new(&account, &["a"]).await;
    fixture.seed_point("11:36:50", &[COMPACTED]).await;
    fixture.seed_point("11:37:40", &["3.6-before"]).await;
    let objects = TestFunction::named("objects")
        .account(&account)
        .start()
        .await;

    let find = json!({"mode": "find", "cluster": CLUSTER, "kind": "cm", "name": "c22"});
    let found = objects.invoke(find).await.unwrap();

    let summary = found["summary"].as_str().unwrap();
    assert!(summary.contains("lacks any later changes"), "{summary}");
}
