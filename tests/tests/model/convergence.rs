//! Stops all faults and outside changes. After two clean hours, the snapshots must match the
//! model's prediction.

use std::collections::{BTreeMap, BTreeSet};

use jiff::SignedDuration;
use proptest::prelude::TestCaseError;
use proptest::{prop_assert, prop_assert_eq};

use super::points::{BackupModelPoint, PointsBySlot, slot_name};
use super::retention::{
    ExpectedRetention, kept_quorums, may_be_kept_for_corruption, newest_complete,
    retention_decisions,
};
use super::simulation::BackupModel;

const HOUR: i64 = 3600;
/// An upper bound on the deliveries needed to finish pruning, even with a small `MAX_PRUNE`.
const MAX_DELIVERIES: usize = 40;

/// A recovery point's usable snapshots per member, and its number of failed snapshots.
type PointSnapshotCounts = (BTreeMap<String, usize>, usize);

impl BackupModel<'_> {
    pub(super) async fn check_convergence(&mut self) -> Result<(), TestCaseError> {
        self.account.keep_snapshots_pending().await;
        self.stuck.clear();
        self.fault_injection = None;
        self.replace_lost().await;
        self.run_clean_hour().await?;
        self.settle(1).await;

        let (before, _) = self.observe().await;
        self.run_clean_hour().await?;
        let mut deliveries = 0;
        while self.redelivery_prunes().await? {
            deliveries += 1;
            prop_assert!(
                deliveries < MAX_DELIVERIES,
                "pruning should finish within the delivery limit"
            );
        }

        let (after, _) = self.observe().await;
        for (etcd_cluster, points) in &after {
            let remaining: BTreeMap<_, _> = points
                .iter()
                .map(|(slot, point)| (slot_name(*slot), counts(point)))
                .collect();
            let expected = self.expected_final_state(&before[etcd_cluster], points);
            prop_assert_eq!(
                remaining,
                expected,
                "the snapshots of {:?} should converge to the expected set (right)",
                etcd_cluster
            );
        }
        prop_assert_eq!(after.len(), before.len());
        Ok(())
    }

    async fn run_clean_hour(&mut self) -> Result<(), TestCaseError> {
        self.slot += HOUR;
        let run = self
            .deliver_scheduled(self.slot, SignedDuration::from_secs(2), 1, &[])
            .await?;
        self.check(&run)
    }

    async fn redelivery_prunes(&mut self) -> Result<bool, TestCaseError> {
        let run = self
            .deliver_scheduled(self.slot, SignedDuration::from_mins(1), 1, &[])
            .await?;
        self.check(&run)?;
        prop_assert!(
            run.creates.is_empty(),
            "a redelivery should not create a snapshot"
        );
        Ok(!run.deletes.is_empty())
    }

    /// Returns the snapshot counts that must remain after the last slot's run.
    fn expected_final_state(
        &self,
        points: &PointsBySlot,
        after: &PointsBySlot,
    ) -> BTreeMap<String, PointSnapshotCounts> {
        let newest = newest_complete(points);
        let quorums = kept_quorums(points, &self.setup.rules);
        let mut end = BTreeMap::new();
        for (slot, decision) in retention_decisions(points, &self.setup.rules, self.slot) {
            let (mut good, failed) = counts(&points[&slot]);
            let is_spared = decision == ExpectedRetention::Delete
                && after.contains_key(&slot)
                && (quorums.contains(&slot) || may_be_kept_for_corruption(after, slot));
            let is_whole = points[&slot].is_complete() && !points[&slot].is_defective();
            let decision = if is_spared && !is_whole {
                ExpectedRetention::Keep("its point has a quorum, or shows where damage began")
            } else if is_spared {
                ExpectedRetention::Deduplicate(
                    "its point has a quorum, or may be the last good one",
                )
            } else {
                decision
            };
            match decision {
                ExpectedRetention::Keep(_) => {}
                ExpectedRetention::Deduplicate(_) => {
                    good = good.into_keys().map(|member| (member, 1)).collect();
                }
                ExpectedRetention::Delete => good.clear(),
            }
            let prunes_failed =
                newest.is_some_and(|newest| newest > slot) && !points[&slot].is_pinned();
            end.insert(
                slot_name(slot),
                (good, if prunes_failed { 0 } else { failed }),
            );
        }
        end.retain(|_, (good, failed)| !good.is_empty() || *failed > 0);
        let members: BTreeSet<&str> = points
            .values()
            .flat_map(BackupModelPoint::members)
            .collect();
        let one_each = members
            .into_iter()
            .map(|member| (member.to_owned(), 1))
            .collect();
        end.insert(slot_name(self.slot), (one_each, 0));
        end
    }
}

fn counts(point: &BackupModelPoint) -> PointSnapshotCounts {
    let mut good: BTreeMap<String, usize> = BTreeMap::new();
    for snapshot in point.0.iter().filter(|snapshot| snapshot.is_usable()) {
        *good.entry(snapshot.member.clone()).or_default() += 1;
    }
    (
        good,
        point
            .0
            .iter()
            .filter(|snapshot| !snapshot.is_usable())
            .count(),
    )
}
