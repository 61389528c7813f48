//! An undelete that a released version left unfinished is finished by today's program.

use futures::future::join_all;

use super::deaths::{application, is_whole, kill};
use super::*;
use crate::released::{read, record, versions_since_0_4};

/// The etcd from before the deletion, and the etcd with the unfinished objects.
const BEFORE: &str = "undelete-before.db.gz";
const UNFINISHED: &str = "undelete-unfinished.db.gz";

/// It has the certificate of the control plane, which each test makes anew.
const CERTIFICATE: &str = "configmaps kube-root-ca.crt";

/// Each namespace has the same application, and the program is killed after another number of
/// writes in each.
#[tokio::test]
#[ignore = "writes files"]
async fn record() {
    let cluster = Kubernetes::start(Setup::default()).await;
    let mut teams = Vec::new();
    for writes in [1, 4, 7, 10, 13, 16, 19] {
        let mut team = Team::visiting(&cluster, &format!("killed-{writes}"));
        team.shell = team.shell.at(record::program());
        team.create(
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": team.name}}),
        )
        .await;
        team.until("serviceaccounts/default", Value::is_object)
            .await;
        if teams.is_empty() {
            team.create(definition("Shop")).await;
        }
        let state = application(&team).await;
        teams.push((team, writes, state));
    }
    save_gzipped(&cluster, BEFORE).await;
    join_all(teams.iter().map(|(team, ..)| team.lose_all())).await;

    let mut states = BTreeMap::new();
    for (team, writes, mut state) in teams {
        assert!(
            kill(&team, &team.all(), writes).await,
            "the program has ended before {writes} writes"
        );
        state.remove(CERTIFICATE);
        states.insert(team.name, state);
    }
    save_gzipped(&cluster, UNFINISHED).await;
    record::write("undeletes.json", &json!(states));
}

async fn save_gzipped(cluster: &Kubernetes, name: &str) {
    cluster.save("recorded.db".as_ref()).await;
    cluster.run(&format!(
        "gzip -9nc recorded.db > '{}'",
        record::file(name).display()
    ));
}

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn what_a_version_left_unfinished_is_finished() {
    for version in versions_since_0_4() {
        let cluster = Kubernetes::start(Setup {
            data: Some(version.join(UNFINISHED)),
            ..Setup::default()
        })
        .await;
        let states: BTreeMap<String, BTreeMap<String, Value>> =
            serde_json::from_value(read(&version, "undeletes.json")).unwrap();
        for (namespace, mut before) in states {
            let team = Team::visiting(&cluster, &namespace);
            team.sh(&format!(
                "gzip -dc '{}' > db",
                version.join(BEFORE).display()
            ))
            .await;
            let result = team.undeletes("").await;
            assert_ne!(
                result["created"],
                json!([]),
                "{namespace} was not unfinished"
            );
            before.extend(team.state("shops").await.remove_entry(CERTIFICATE));
            is_whole(&team, &before).await;
        }
    }
}
