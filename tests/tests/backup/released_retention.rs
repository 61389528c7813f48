//! Compares pruning with a released build, over random verdicts.

use std::collections::BTreeSet;

use proptest::prelude::RngExt;
use proptest::test_runner::{RngAlgorithm, TestRng};
use scenarios::cli::TestShell;
use scenarios::{KopsCluster, LocalAws, tags};

use super::hours_ago;
use crate::etcds::CLUSTER;
use crate::recover::survivors::released_program;

const ITERATIONS: usize = 200;

/// Verdict tags to draw from: unverified, corrupt, etcd 3 with and without missing voters, and etcd
/// 2 before and after its log index dropped.
const VERDICTS: [&str; 9] = [
    "",
    "",
    "corrupt",
    "ok revision=50 term=2 last=2.90 commit=90 cluster=c1 voters=1:1a2b3c4d",
    "ok revision=50 term=2 last=2.90 commit=90 cluster=c1 voters=2:1a2b3c4d",
    "ok revision=9 term=2 last=2.20 commit=20 cluster=c2 voters=2:1a2b3c4d",
    "degraded revision=50 term=2 last=2.90 commit=90 cluster=c1 voters=1:1a2b3c4d",
    "ok term=2 last=2.3088 commit=3088 cluster=c1",
    "ok term=2 last=2.49 commit=49 cluster=c1",
];

async fn points_to_prune(shell: &TestShell) -> BTreeSet<String> {
    let plan = shell
        .run_json("backup --dry-run --only-prune --retention keep-last=1,keep-monthly=3")
        .await;
    let pruned = plan["pruned"].as_array().unwrap().iter();
    pruned
        .map(|entry| entry["recovery_point"].to_string())
        .collect()
}

#[tokio::test]
#[ignore = "needs a released program"]
async fn keeps_every_point_that_released_version_keeps() {
    let account = LocalAws::account();
    let kops = KopsCluster::builder(CLUSTER).etcd(["main"]).single_node();
    let cluster = kops.create(&account).await;
    let mut snapshots = Vec::new();
    for hours in [1, 2, 3, 4, 30, 31, 60, 90, 400, 800, 830, 900, 1500] {
        snapshots.extend(
            cluster
                .past_point("main", &hours_ago(hours))
                .await
                .into_values(),
        );
    }
    let current = TestShell::new(&account);
    let released = TestShell::new(&account).with_binary(released_program());
    let mut rng = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let mut pruned = 0;
    let mut pruned_earlier = Vec::new();
    for _ in 0..ITERATIONS {
        let mut verdicts = Vec::new();
        for snapshot in &snapshots {
            let verdict = VERDICTS[rng.random_range(0..VERDICTS.len())];
            account
                .tag(
                    snapshot,
                    &tags::from_pairs([("etcd-backup/verified", verdict)]),
                )
                .await;
            verdicts.push(verdict);
        }
        let (now, before) = (
            points_to_prune(&current).await,
            points_to_prune(&released).await,
        );
        if !now.is_subset(&before) {
            pruned_earlier.push((&now - &before, verdicts));
        }
        pruned += now.len();
    }
    assert!(pruned_earlier.is_empty(), "{pruned_earlier:#?}");
    assert!(pruned > ITERATIONS);
}
