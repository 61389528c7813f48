//! The program is killed, loses answers, or runs beside itself. The end is the same.

use std::cell::Cell;
use std::future::pending;

use futures::{StreamExt, stream};
use tokio::sync::Notify;

use super::between::failure;
use super::*;

/// An application that needs every kind of write. Returns its state.
pub(super) async fn application(team: &Team<'_>) -> BTreeMap<String, Value> {
    team.patch(
        "serviceaccounts/default",
        json!({"automountServiceAccountToken": false}),
    )
    .await;
    let shop = team.create(custom("Shop", "a")).await;
    team.patch("shops/a/status", json!({"status": {"id": 7}}))
        .await;
    let set = json!({"spec": {"updateStrategy": {"rollingUpdate": {"partition": 1}}}});
    for one in [
        object("ConfigMap", "empty", json!({})),
        owned(secret("login", "first"), &shop),
        volume(&team.name, "Retain"),
        claim("data", &team.name),
        job("once"),
        merged(workload("StatefulSet", "db", 1), set),
    ] {
        team.create(one).await;
    }
    team.end_job("once", "Succeeded").await;
    team.until("statefulsets/db", |set| set["status"]["replicas"] == 1)
        .await;
    team.patch(
        "statefulsets/db",
        json!({"spec": {"template": {"spec": containers(2)}}}),
    )
    .await;
    team.until("statefulsets/db", |set| {
        set["status"]["observedGeneration"] == 2
    })
    .await;
    team.until("persistentvolumeclaims/data", is_bound).await;
    team.state("shops").await
}

pub(super) async fn is_whole(team: &Team<'_>, before: &BTreeMap<String, Value>) {
    team.until("persistentvolumeclaims/data", is_bound).await;
    let pods = team.until_there_are(1, "pods").await;
    assert_eq!(
        (
            name_of(&pods[0]),
            &pods[0]["spec"]["containers"][0]["image"]
        ),
        ("db-0", &json!("images.invalid/app:1"))
    );
    assert_eq!(end_of(&team.get("jobs/once").await), Some("Complete"));
    team.is_again(before, "shops").await;
}

/// Kills the program when the API server has carried out so many of its writes. Returns whether it
/// got so far.
pub(super) async fn kill(team: &Team<'_>, arguments: &str, after: usize) -> bool {
    let (between, writes, done) = (Between::of(team).await, Cell::new(0), Cell::new(0));
    let (arguments, is_time) = (format!("{arguments} {}", between.flag), Notify::new());
    let serve = between.serve(async |call| {
        let is_write = call.writes();
        writes.set(writes.get() + usize::from(is_write));
        let nth = writes.get();
        if nth > after {
            return pending().await;
        }
        let answer = call.pass(team).await;
        done.set(done.get() + usize::from(is_write));
        if done.get() == after {
            is_time.notify_one();
            return pending().await;
        }
        answer
    });
    team.shell
        .killed(&arguments, async {
            tokio::select! { () = serve => {}, () = is_time.notified() => {} }
        })
        .await;
    done.get() == after
}

/// More than the application needs.
const WRITES: usize = 30;

#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn killed_after_each_write_the_next_run_finishes() {
    Team::new("deaths").await.create(definition("Shop")).await;
    let make = async |name: String| {
        let team = Team::new(&name).await;
        let before = application(&team).await;
        (team, before)
    };
    let names = (1..=WRITES)
        .map(|nth| format!("death-{nth}"))
        .chain(["weather".into(), "twice".into()]);
    let teams: Vec<_> = stream::iter(names).map(make).buffered(8).collect().await;
    futures::future::join_all(teams.iter().map(|(team, _)| team.lose_all())).await;
    let again = async |((team, before), after): (&(Team<'_>, _), usize)| {
        let was_killed = kill(team, &team.all(), after).await;
        team.undeletes("").await;
        is_whole(team, before).await;
        was_killed
    };
    let killed: Vec<bool> = stream::iter(teams.iter().zip(1..=WRITES))
        .map(again)
        .buffered(4)
        .collect()
        .await;
    assert!(killed[20] && !killed[WRITES - 1], "{killed:?}");

    // Of three calls, one is refused for now, and one is carried out but gets no answer.
    let ((team, before), calls) = (&teams[WRITES], Cell::new(0_usize));
    let weather = async |call: between::Call| {
        let nth = calls.replace(calls.get() + 1);
        match nth % 3 {
            0 => failure([429, 500, 503][nth / 3 % 3], "try again later"),
            1 if call.writes() => failure(504, call.pass(team).await.status().as_str()),
            _ => call.pass(team).await,
        }
    };
    let result = result(&Between::run(team, &team.all(), weather).await);
    assert_eq!(
        (&result["failed"], &result["warnings"]),
        (&json!([]), &json!([]))
    );
    is_whole(team, before).await;

    let (team, before) = &teams[WRITES + 1];
    tokio::join!(team.undeletes(""), team.undeletes(""));
    is_whole(team, before).await;
}

/// Only the definition is asked for, so each run must find the rest through what is unfinished.
#[tokio::test]
#[ignore = "needs Kubernetes"]
async fn a_definition_brings_its_objects_in_all_namespaces_however_often_it_is_killed() {
    let teams = [Team::new("defined-a").await, Team::new("defined-b").await];
    teams[0].create(definition("Ticket")).await;
    let mut states = Vec::new();
    for team in &teams {
        let ticket = team.create(custom("Ticket", "a")).await;
        team.patch("tickets/a/status", json!({"status": {"id": 7}}))
            .await;
        team.create(owned(secret("a", "first"), &ticket)).await;
        states.push(team.state("tickets").await);
    }
    let [team, other] = &teams;
    team.save().await;
    team.delete("secrets/a").await;
    team.delete(&path_of_definition("Ticket")).await;
    other.delete(&other.namespace()).await;
    team.until("/apis/example.com/v1", |served| {
        !served.to_string().contains("\"tickets\"")
    })
    .await;
    let mut deaths = 0;
    while kill(
        team,
        "undelete --db db --kind crd --name tickets.example.com --yes",
        1,
    )
    .await
    {
        deaths += 1;
        assert!(deaths < 40, "it makes no progress");
    }
    assert!(
        deaths > 12
            && !team
                .get(&path_of_definition("Ticket"))
                .await
                .to_string()
                .contains("etcd-backup")
    );
    for (team, before) in teams.iter().zip(&states) {
        team.is_again(before, "tickets").await;
    }
}
