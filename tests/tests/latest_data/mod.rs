//! Every command that reads snapshots must return the latest data they hold, or explain why it
//! cannot. The snapshots contain real etcd 3.6 and 3.7 files; see "Histories" in the fixtures'
//! README.

mod find;
mod fresh;
mod history;
mod members;
mod partial_results;
mod replaced;

use std::collections::BTreeMap;

use scenarios::cli::TestShell;
use scenarios::disk::{SparseBlocks, history_volume, history_writes};
use scenarios::{KopsCluster, LocalAccount, LocalAws};
use serde_json::{Value, json};

use crate::etcds::CLUSTER;

/// The date on which the fixtures were recorded, starting at 11:36.
const FIXTURE_DATE: &str = "2026-12-27";
/// Placeholder disk name for a snapshot that is still pending.
const PENDING: &str = "pending";

/// The earliest copy of an etcd 3.7 cluster. The following constants name later copies, in order.
const STARTED: &str = "3.7-started";
const COMPACTED: &str = "3.7-compacted";
const ELECTED: &str = "3.7-elected";
const KILLED: &str = "3.7-killed";
const KILLED_WITHOUT_WAL: &str = "3.7-killed-without-log";

/// A `main` etcd cluster and a shell to run the CLI in.
struct LatestDataFixture<'a> {
    account: &'a LocalAccount,
    kops: KopsCluster<'a>,
    shell: TestShell,
}

impl<'a> LatestDataFixture<'a> {
    async fn new(account: &'a LocalAccount, members: &[&str]) -> Self {
        account.freeze_clock(&timestamp("12:00:00")).await;
        let zones: Vec<String> = members
            .iter()
            .map(|member| format!("{}{member}", scenarios::REGION))
            .collect();
        let builder = KopsCluster::builder(CLUSTER)
            .etcd(["main"])
            .zones(zones.iter().map(String::as_str));
        Self {
            account,
            kops: builder.create(account).await,
            shell: TestShell::new(account),
        }
    }

    async fn with_three_members(account: &'a LocalAccount) -> Self {
        Self::new(account, &["a", "b", "c"]).await
    }

    /// Seeds a recovery point with one named disk per member, and returns its snapshot IDs by
    /// member.
    async fn seed_point(&self, at: &str, disks: &[&str]) -> BTreeMap<String, String> {
        let members = ["a", "b", "c"].into_iter().zip(disks);
        let mut point = self.kops.past_point("main", &timestamp(at));
        for (member, disk) in members.clone() {
            if *disk == PENDING {
                point = point.with_state(member, "pending");
            }
        }
        let snapshots = point.await;
        for (member, disk) in members {
            if *disk != PENDING {
                self.put(&snapshots[member], &history_volume(disk)).await;
            }
        }
        snapshots
    }

    async fn put(&self, snapshot: &str, disk: &SparseBlocks) {
        self.account.put_disk(snapshot, disk).await;
    }

    /// Runs a command with `--json`, asserts that it succeeds, and returns its output. Warnings are
    /// allowed.
    async fn run_json(&self, arguments: &str) -> Value {
        let output = self.shell.run(&format!("{arguments} --json")).await;
        assert_eq!(output.code, 0, "{arguments}: {output:?}");
        serde_json::from_str(&output.stdout).unwrap()
    }

    /// Asserts that `objects get --revision` returns the `ConfigMap`s that the recorded watch had
    /// seen by `revision`.
    async fn assert_state_at(&self, revision: i64, watch: &str) {
        let mut watched = BTreeMap::new();
        for (written, name, value) in history_writes(watch) {
            if written <= revision {
                watched.insert(name, value);
            }
        }
        watched.retain(|_, value| value.is_some());

        let get = format!("objects get --kind cm --revision {revision}");
        let mut read = BTreeMap::new();
        for object in self.run_json(&get).await["items"].as_array().unwrap() {
            let name = object["metadata"]["name"].as_str().unwrap();
            let value = object["data"]["v"].as_str().map(str::to_owned);
            read.insert(name.to_owned(), value);
        }
        assert_eq!(
            read, watched,
            "the objects should match the watch at revision {revision}"
        );
    }
}

fn timestamp(time_of_day: &str) -> String {
    format!("{FIXTURE_DATE}T{time_of_day}Z")
}

/// Returns whether any warning in `result` contains the given text.
fn warning_contains(result: &Value, text: &str) -> bool {
    result["warnings"].to_string().contains(text)
}
