//! What was released is kept. Each folder in `tests/released` has what a version left in an
//! account, and what it accepted. Today's functions must get along with all of it. A new version is
//! a new folder: CONTRIBUTING.md, "Release".

mod accepted;
mod attacked;
mod points;
pub(crate) mod record;
mod recoveries;
mod restores;
mod terminal;
mod verdicts;

use std::fs;
use std::path::{Path, PathBuf};

use scenarios::{Account, Function, LocalAws, RunningFunction};
use serde_json::{Value, json};

const CLUSTER: &str = "k8s.example.com";
const MEMBERS: [&str; 3] = ["a", "b", "c"];

/// The folders of all released versions.
fn versions() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("released");
    let mut versions: Vec<PathBuf> = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    versions.sort();
    assert!(versions.len() >= 2, "{versions:?}");
    versions
}

/// The folders of the versions from 0.3 on, which have the terminal, and take over the points of
/// version 0.1.
fn versions_since_0_3() -> Vec<PathBuf> {
    let since = versions().split_off(2);
    assert!(!since.is_empty());
    since
}

/// The folders of the versions from 0.4 on, which have `recover` and `undelete`.
pub(crate) fn versions_since_0_4() -> Vec<PathBuf> {
    let since = versions().split_off(3);
    assert!(!since.is_empty());
    since
}

pub(crate) fn read(version: &Path, name: &str) -> Value {
    let path = version.join(name);
    let text =
        fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    serde_json::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// An account with the recovery points that this version left behind.
async fn left_by(version: &Path) -> Account {
    left_with(version, None).await
}

/// The same, but with these volumes.
async fn left_with(version: &Path, volumes: Option<&Value>) -> Account {
    let account = LocalAws::account();
    let mut recorded = read(version, "points.json")["account"].take();
    if let Some(volumes) = volumes {
        recorded["volumes"] = volumes.clone();
    }
    account.put_back(&recorded).await;
    account
}

fn main(fields: Value) -> Value {
    scenarios::events::about(CLUSTER, "main", fields)
}

/// Backup as it is deployed, but with a policy that keeps four points.
async fn backup(account: &Account) -> RunningFunction {
    Function::named("backup")
        .account(account)
        .env("RETENTION", "keep-last=4")
        .start()
        .await
}

/// Whether protokube, etcd-manager and kops accept the restored volumes.
fn is_accepted(result: &Value) -> bool {
    result["acceptance"]
        .as_object()
        .is_some_and(|programs| programs.values().all(|accepts| accepts == "ok"))
}

async fn restore(account: &Account) -> RunningFunction {
    Function::named("restore").account(account).start().await
}

/// Takes over what needs it, as docs/upgrade.md says.
async fn updated(account: &Account) -> Value {
    backup(account)
        .await
        .invoke(json!({"migrate": true}))
        .await
        .unwrap()
}
