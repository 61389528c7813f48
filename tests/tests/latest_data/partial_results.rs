//! `objects log` provides the most recent results before it has read the whole history.

use std::time::Duration;

use scenarios::cli::CommandOutput;
use scenarios::{clock, wait};

use super::*;

/// Seeds three recovery points and returns the oldest one's snapshot, which only the earlier period
/// needs.
async fn seed_two_periods(fixture: &LatestDataFixture<'_>, newest: &str) -> String {
    let oldest = fixture.seed_point("11:36:30", &[STARTED]).await;
    fixture.seed_point("11:36:50", &[COMPACTED]).await;
    fixture.seed_point("11:37:40", &[newest]).await;
    oldest["a"].clone()
}

/// Stalls reads of `snapshot`, and sends Ctrl-C while the command is waiting for them.
async fn interrupt_while_reading(
    fixture: &LatestDataFixture<'_>,
    snapshot: &str,
    arguments: &str,
) -> CommandOutput {
    let account = fixture.account;
    let slow = account.on_next("GetSnapshotBlock").on_snapshot(snapshot);
    slow.delay_response(Duration::from_mins(2)).await;
    let is_waiting = async || {
        let calls = account.calls("GetSnapshotBlock").await;
        calls
            .iter()
            .any(|call| call.params["SnapshotId"] == snapshot && call.ended.is_none())
    };
    let waits = wait::until("a block of the snapshot is requested", is_waiting);
    let temporary = fixture.shell.file("temporary");
    std::fs::create_dir(&temporary).unwrap();
    let shell = fixture
        .shell
        .clone()
        .env("TMPDIR", temporary.to_str().unwrap());
    let started_at = clock::instant();
    let output = shell.run_and_interrupt(arguments, waits).await;
    let elapsed = clock::instant() - started_at;
    assert!(
        elapsed < Duration::from_secs(1),
        "the command should not wait for the snapshot"
    );
    assert_eq!(temporary.read_dir().unwrap().count(), 0);
    output
}

/// Returns what `objects log` writes to standard error when that is a terminal.
async fn progress_output(fixture: &LatestDataFixture<'_>) -> String {
    let python = scenarios::local_aws::python();
    let spawn = r#"import pty; pty.spawn(["sh", "-c", "etcd-backup objects log > log"])"#;
    let line = format!("TERM=xterm NO_COLOR=1 '{}' -c '{spawn}'", python.display());
    fixture.shell.run_shell(&line).await.stdout
}

#[tokio::test]
async fn ctrl_c_returns_partial_log_with_gap() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::new(&account, &["a"]).await;
    let oldest = seed_two_periods(&fixture, KILLED).await;
    let full_log = fixture.run_json("objects log").await;

    let output = interrupt_while_reading(&fixture, &oldest, "objects log --json").await;
    assert!(output.code == 1 && !output.stdout.is_empty(), "{output:?}");
    let part: Value = serde_json::from_str(&output.stdout).unwrap();
    let [gap] = &part["gaps"].as_array().unwrap()[..] else {
        panic!("{part}")
    };
    assert!(gap["to"].is_string(), "{gap}");
    let revisions = |log: &Value| -> Vec<i64> {
        let changes = log["changes"].as_array().unwrap().iter();
        changes
            .map(|change| change["revision"].as_i64().unwrap())
            .collect()
    };
    let mut after_gap = revisions(&full_log);
    after_gap.retain(|revision| *revision > gap["revision"].as_i64().unwrap());
    assert!(!after_gap.is_empty());
    assert_eq!(revisions(&part), after_gap);
}

#[tokio::test]
async fn ctrl_c_in_first_period_returns_nothing() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::new(&account, &["a"]).await;
    let only = fixture.seed_point("11:37:40", &[KILLED]).await;
    let output = interrupt_while_reading(&fixture, &only["a"], "objects log --json").await;
    assert_eq!((output.code, output.stdout.as_str()), (1, ""));
}

#[tokio::test]
async fn progress_omits_commands_for_possibly_incomplete_incidents() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::new(&account, &["a"]).await;
    seed_two_periods(&fixture, KILLED).await;
    let output = progress_output(&fixture).await;
    for expected in ["2 recovery points", "1 recovery point, about", "deleted"] {
        assert!(output.contains(expected), "{expected}: {output}");
    }
    assert!(!output.contains("etcd-backup undelete"), "{output}");
}

/// A gap precedes the latest period, so older history cannot change its incidents.
#[tokio::test]
async fn commands_shown_early_match_final_log() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::new(&account, &["a"]).await;
    seed_two_periods(&fixture, KILLED_WITHOUT_WAL).await;
    let output = progress_output(&fixture).await;
    let full_log = std::fs::read_to_string(fixture.shell.file("log")).unwrap();
    let mut commands: Vec<&str> = output.lines().collect();
    commands.retain(|line| line.starts_with("etcd-backup undelete"));
    assert!(!commands.is_empty(), "{output}");
    for command in commands {
        assert!(full_log.lines().any(|line| line == command), "{full_log}");
    }
}
