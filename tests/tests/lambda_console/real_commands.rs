//! Runs the commands in the steps of a total loss as they are printed, with the real AWS CLI and real
//! etcd. `make test-etcd` runs this test.

use std::collections::BTreeSet;
use std::path::PathBuf;

use regex_lite::Regex;
use scenarios::cli::{CommandOutput, TestShell};
use scenarios::control_plane::{ControlPlane, Joining, STATE_BUCKET};
use scenarios::{LocalAccount, LocalAws, stack, wait};
use serde_json::{Value, json};

use super::LambdaConsole;
use crate::etcds::CLUSTER;
use crate::recover::ALL_MEMBERS;
use crate::recover::etcds::launch_real_cluster;

const BOTH: [&str; 2] = ["main", "events"];

/// A shell with `aws` and `etcdctl`, and the commands of the last response that have not been run.
struct Operator<'a> {
    plane: &'a ControlPlane<'a>,
    shell: TestShell,
    steps: String,
    pending: BTreeSet<String>,
}

impl<'a> Operator<'a> {
    fn new(plane: &'a ControlPlane<'a>) -> Self {
        let etcd = PathBuf::from(std::env::var_os("ETCD").unwrap());
        let folders = [etcd, stack::python()].map(|it| it.with_file_name("").display().to_string());
        let path = format!("{}:{}", folders.join(":"), std::env::var("PATH").unwrap());
        Self {
            plane,
            shell: plane.cli().env("PATH", &path),
            steps: String::new(),
            pending: BTreeSet::new(),
        }
    }

    fn read(&mut self, response: &Value) {
        assert_eq!(self.pending, BTreeSet::new(), "every command should be run");
        let steps: Vec<String> = serde_json::from_value(response["next_steps"].clone()).unwrap();
        self.steps = steps.join("\n");
        self.pending = self.commands("").into_iter().collect();
    }

    fn commands(&self, words: &str) -> Vec<String> {
        let code = self.steps.split('`').skip(1).step_by(2);
        let commands = code.filter(|it| it.starts_with("aws ") || it.starts_with("etcdctl "));
        let found: Vec<_> = commands
            .filter(|it| it.contains(words))
            .map(str::to_owned)
            .collect();
        assert!(
            !found.is_empty(),
            "no command has {words:?}: {}",
            self.steps
        );
        found
    }

    /// Runs the commands with these words for an etcd cluster's store, and returns their output.
    async fn aws(&mut self, words: &str, etcd: &str) -> String {
        let store = format!("{STATE_BUCKET}/{CLUSTER}/backups/etcd/{etcd}");
        let mut printed = String::new();
        for command in self.commands(words) {
            let filled = command
                .replace("STORE", &store)
                .replace("BACKUP", "2020-01-01T00:00:00Z-000001");
            let output = self.shell.run_shell(&filled).await;
            assert_eq!(output.code, 0, "{filled}: {output:?}");
            printed.push_str(&output.stdout);
            self.pending.remove(&command);
        }
        printed
    }

    /// Runs the command with these words on a member's node, and returns its output.
    async fn etcdctl(&mut self, words: &str, etcd: &str, member: &str) -> String {
        let command = self.commands(words).remove(0);
        let output = self.run_on_node(&command, etcd, member).await;
        assert_eq!(output.code, 0, "{command}: {output:?}");
        self.pending.remove(&command);
        output.stdout
    }

    /// The manual's `etcdctl` function sets the local member's endpoint.
    async fn run_on_node(&self, command: &str, etcd: &str, member: &str) -> CommandOutput {
        let endpoint = &self.plane.endpoints(etcd).await[member];
        let shell = self.shell.clone().env("ETCDCTL_ENDPOINTS", endpoint);
        shell.run_shell(command).await
    }

    /// Returns whether each member in the status has at least the revision that the steps expect.
    async fn has_expected_revision(&mut self, etcd: &str, member: &str) -> bool {
        let expected = Regex::new(&format!(r"(\d+) for {etcd}")).unwrap();
        let expected: u64 = expected.captures(&self.steps).unwrap()[1].parse().unwrap();
        let printed = self.etcdctl("endpoint status", etcd, member).await;
        let statuses: Vec<Value> = serde_json::from_str(&printed).unwrap();
        let revision = |status: &Value| status["Status"]["header"]["revision"].as_u64().unwrap();
        statuses.iter().all(|status| revision(status) >= expected)
    }
}

/// Takes a point in which each member is ahead of the previous one, so that `a` must start last.
async fn back_up_with_skew(
    account: &LocalAccount,
    plane: &ControlPlane<'_>,
    console: &LambdaConsole,
) {
    console.backup.invoke(json!({})).await.unwrap();
    let snapshots = account.snapshots().await;
    for volume in plane.kops.volumes() {
        plane.write(&volume.etcd, &volume.member, 10).await;
        plane.etcd_state(&volume.etcd, &[]).await;
        let snapshot = snapshots.iter().find(|it| it.volume == volume.id).unwrap();
        plane.capture(&volume.id, &snapshot.id).await;
    }
    for etcd in BOTH {
        let event = json!({"cluster": CLUSTER, "etcd_cluster": etcd});
        console.verify.invoke(event).await.unwrap();
    }
}

async fn wait_for_members(plane: &ControlPlane<'_>, count: usize) {
    for etcd in BOTH {
        wait::until("the members run", async || {
            plane.endpoints(etcd).await.len() == count
        })
        .await;
        plane.etcd_state(etcd, &[]).await;
    }
}

/// `main` has lost its marker, and `events` has a pending command.
async fn check_and_fix_stores(operator: &mut Operator<'_>) {
    let (plane, state) = (operator.plane, &operator.plane.state);
    let marker = plane.control_key("main", "etcd-cluster-created");
    let command = plane.control_key("events", "2026-11-23T02:00:00Z-000000/_command.json");
    state.delete(&marker).await;
    state.put(&command, "{}").await;
    let files = ["etcd-cluster-spec", "etcd-cluster-created", "_command.json"];
    for (etcd, expected) in [
        ("main", [true, false, false]),
        ("events", [true, true, true]),
    ] {
        let listing = operator.aws("s3 ls", etcd).await;
        assert_eq!(
            files.map(|file| listing.contains(file)),
            expected,
            "{listing}"
        );
    }

    state.put(&marker, r#"{"timestamp":1}"#).await;
    state.delete(&command).await;
    for etcd in BOTH {
        let listing = operator.aws("s3 ls", etcd).await;
        assert_eq!(
            files.map(|file| listing.contains(file)),
            [true, true, false],
            "{listing}"
        );
        let copied = operator.aws("s3 cp", etcd).await;
        assert!(
            copied.contains("saved-2020-01-01T00:00:00Z-000001/etcd.backup.gz"),
            "{copied}"
        );
    }
}

#[tokio::test]
#[ignore = "needs etcd"]
async fn commands_of_a_total_loss_work_as_printed() {
    let account = LocalAws::real_time_account();
    let plane = launch_real_cluster("ETCD", &account, 3, &BOTH, &[]).await;
    plane.enable_member_replacement(Joining::Automatic).await;
    plane
        .change_groups("master-", json!({"hook_seconds": 0}))
        .await;
    let console = LambdaConsole::start(&account).await;
    back_up_with_skew(&account, &plane, &console).await;
    for etcd in BOTH {
        plane.destroy_volumes(etcd, &ALL_MEMBERS).await;
    }
    let mut operator = Operator::new(&plane);

    let status = console.plan.invoke(json!({})).await.unwrap();
    let planned = console.plan.invoke(status["plan"].clone()).await.unwrap();
    operator.read(&planned);
    operator.aws("--desired-capacity 0", "main").await;
    wait::until("all nodes are terminated", async || {
        let groups = plane.groups().await.groups.into_values();
        groups
            .flat_map(|it| it.nodes)
            .all(|it| it.state == "terminated")
    })
    .await;

    let first_stage = console
        .restore
        .invoke(planned["apply"].clone())
        .await
        .unwrap();
    operator.read(&first_stage);
    check_and_fix_stores(&mut operator).await;
    operator.aws("--desired-capacity 1", "main").await;
    wait_for_members(&plane, 2).await;
    for etcd in BOTH {
        for member in ["b", "c"] {
            operator.etcdctl("endpoint health", etcd, member).await;
            assert!(operator.has_expected_revision(etcd, member).await);
        }
    }
    let with_cluster = operator.run_on_node("etcdctl endpoint health --cluster", "main", "b");
    assert_eq!(
        with_cluster.await.code,
        1,
        "`--cluster` should include the waiting member"
    );

    // Having checked the members takes the place of the minute.
    let mut then = first_stage["then"].clone();
    then["allow_unattached"] = json!(true);
    operator.read(&console.restore.invoke(then).await.unwrap());
    wait_for_members(&plane, 3).await;
    for etcd in BOTH {
        assert!(operator.has_expected_revision(etcd, "a").await);
        operator.etcdctl("endpoint hashkv", etcd, "a").await;
    }
    operator.etcdctl("del --prefix", "main", "a").await;
    assert_eq!(operator.pending, BTreeSet::new());

    plane.wipe_etcd("events").await;
    plane.etcd_state("events", &[]).await;
    assert!(!operator.has_expected_revision("events", "a").await);
    account.close().await;
}
