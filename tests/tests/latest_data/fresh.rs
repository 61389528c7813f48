//! `--fresh` waits a limited time for its recovery point to have the latest data.

use scenarios::{clock, wait};

use super::*;

impl LatestDataFixture<'_> {
    /// Waits for a member's pending snapshot, and completes it with this disk.
    async fn complete(&self, member: &str, disk: &str) {
        let volume = self.kops.volume("main", member);
        let pending = async || {
            let mut snapshots = self.account.snapshots().await.into_iter();
            snapshots.find(|snapshot| snapshot.volume == volume && snapshot.state == "pending")
        };
        let snapshot = wait::until_some("the command has created a snapshot", pending)
            .await
            .id;
        self.put(&snapshot, &history_volume(disk)).await;
        let change = self.account.change_snapshots(&snapshot);
        change.state("completed").await;
    }
}

#[tokio::test]
async fn fresh_waits_for_latest_data_and_omits_hint() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::with_three_members(&account).await;
    fixture.seed_point("11:36:30", &[STARTED; 3]).await;
    account.keep_snapshots_pending().await;
    let complete = async {
        fixture.complete("a", STARTED).await;
        // Wait until the command has polled twice. Each poll of a readable point calls
        // `ListSnapshotBlocks` on its snapshots.
        account.wait_for_calls("ListSnapshotBlocks", 2).await;
        fixture.complete("b", KILLED).await;
        fixture.complete("c", KILLED).await;
    };
    // Query a namespace without deletions, because only then can the output suggest `--fresh`.
    let fresh = fixture.shell.run("objects log -n quiet --fresh");
    let (output, ()) = tokio::join!(fresh, complete);

    let later = fixture.shell.run("objects log -n quiet").await;
    assert_eq!(
        output.stdout.lines().next(),
        later.stdout.lines().next(),
        "{output:?}"
    );
    assert!(later.stdout.contains("--fresh"), "{later:?}");
    assert!(!output.stdout.contains("--fresh"), "{output:?}");
}

/// EC2 refuses a second snapshot of a volume within 15 seconds, and another tool may keep taking
/// them.
#[tokio::test]
async fn fresh_skips_member_whose_snapshot_keeps_failing() {
    let account = LocalAws::account();
    let fixture = LatestDataFixture::with_three_members(&account).await;
    let refused = account.fail_next("CreateSnapshot");
    let refused = refused.on_volume(fixture.kops.volume("main", "a")).always();
    refused
        .with_error("SnapshotCreationPerVolumeRateExceeded", 400)
        .await;

    let started_at = clock::instant();
    let output = fixture.shell.run("objects log --fresh").await;
    let third_of_backup_timeout = std::time::Duration::from_mins(5);
    assert!(
        clock::instant() - started_at < third_of_backup_timeout,
        "{output:?}"
    );
    assert!(
        output.text().contains("could not snapshot a member"),
        "{output:?}"
    );
}
