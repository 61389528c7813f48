//! Tests `backup` against a reference model. Random sequences of elapsed hours, event deliveries,
//! faults and outside changes run against the real binary on simulated AWS. After every delivery,
//! the model checks the invariants with its own simplified rules. [`crate::sequences`] runs the
//! sequences.

mod convergence;
mod delivery;
mod interference;
mod invariants;
mod operations;
mod points;
mod retention;
mod simulation;
mod verdicts;

use jiff::SignedDuration;
use operations::BackupModelOp;
use simulation::BackupModel;

use crate::sequences::{ModelCheckResult, SequenceTest, pick};

/// Situations that the default cases must cover, so that the test cannot pass vacuously.
/// Operations, faults and verdicts are listed by variant name.
const REQUIRED_COVERAGE: [&str; 24] = [
    "Hour",
    "redelivery",
    "redelivery, same request",
    "Retry",
    "Concurrent",
    "Killed",
    "with injected faults",
    "snapshots taken twice",
    "Manual",
    "Lose",
    "Replace",
    "Fail",
    "Copy",
    "ResponseLost",
    "snapshots deleted",
    "Ok",
    "Degraded",
    "Unsupported",
    "Corrupt",
    "kept as verified",
    "kept in place of a corrupt one",
    "failed or partial, kept beside a corrupt one",
    "surplus of a corrupt point kept",
    "corrupt points gone",
];

#[test]
fn invariants_hold_for_random_operations() {
    let sequences = SequenceTest {
        name: "model",
        cases: 30,
        required_coverage: &REQUIRED_COVERAGE,
    };
    sequences.run(
        operations::arb_case,
        async |account, setup, operations, tally| {
            let mut simulation = BackupModel::new(account, setup, tally).await;
            for operation in operations {
                simulation.apply(operation).await?;
            }
            simulation.check_convergence().await
        },
    );
}

impl BackupModel<'_> {
    async fn apply(&mut self, operation: &BackupModelOp) -> ModelCheckResult {
        match operation {
            BackupModelOp::Hour { hours, faults } => {
                self.slot += i64::from(*hours) * 3600;
                let run = self
                    .deliver_scheduled(self.slot, SignedDuration::from_secs(2), 1, faults)
                    .await?;
                self.check(&run)?;
            }
            BackupModelOp::Redeliver {
                same_request,
                faults,
            } => {
                let Some(mut last) = self.last_delivery.clone() else {
                    return Ok(());
                };
                self.tally.add(
                    if *same_request {
                        "redelivery, same request"
                    } else {
                        "redelivery"
                    },
                    1,
                );
                if !same_request {
                    last.request = self.next_request_id();
                }
                let run = self
                    .deliver_event(last, SignedDuration::from_secs(40), 1, faults)
                    .await?;
                self.check(&run)?;
            }
            BackupModelOp::Retry {
                slot,
                minutes,
                faults,
            } => {
                let Some(slot) = pick(&self.slots, *slot).copied() else {
                    return Ok(());
                };
                let delay = SignedDuration::from_mins((*minutes).into());
                let run = self.deliver_scheduled(slot, delay, 1, faults).await?;
                self.check(&run)?;
            }
            BackupModelOp::Concurrent {
                hours,
                spread_secs,
                faults,
            } => {
                self.slot += i64::from(*hours) * 3600;
                let run = self
                    .deliver_scheduled(self.slot, SignedDuration::from_secs(3), 2, faults)
                    .await?;
                self.check(&run)?;
                self.spread_duplicates(run.slot, *spread_secs).await;
            }
            BackupModelOp::Manual {
                keep,
                prune,
                one_cluster,
                deliveries,
            } => {
                let request = self.next_request_id();
                let first = self
                    .deliver_manual(*keep, *prune, *one_cluster, &request)
                    .await?;
                self.check(&first)?;
                if *deliveries > 1 {
                    let second = self
                        .deliver_manual(*keep, *prune, *one_cluster, &request)
                        .await?;
                    self.check(&second)?;
                    // The second run may pick a new slot if it cannot list the snapshots, but only
                    // if it then creates no snapshot.
                    let is_harmless =
                        second.responses[0].listing_failed() && second.creates.is_empty();
                    proptest::prop_assert!(
                        second.slot == first.slot
                            || is_harmless
                            || !first.creates.iter().any(|call| call.performed),
                        "a redelivered manual invocation should use the same slot"
                    );
                }
            }
            BackupModelOp::Settle { every } => self.settle(*every).await,
            BackupModelOp::Fail(index) => self.fail_snapshot(*index).await,
            BackupModelOp::Stall(index) => self.stall_snapshot(*index).await,
            BackupModelOp::Lose(index) => self.lose_volume(*index).await,
            BackupModelOp::LoseAll(index) => self.lose_all_volumes(*index).await,
            BackupModelOp::Replace(index) => self.replace(*index).await,
            BackupModelOp::Pin(index) => self.pin(*index).await,
            BackupModelOp::Unpin(index) => self.unpin(*index).await,
            BackupModelOp::WriteVerdicts {
                verdicts,
                index,
                only_snapshot,
            } => self.write_verdicts(verdicts, *index, *only_snapshot).await,
            BackupModelOp::Foreign(kind, index) => self.add_foreign_snapshot(*kind, *index).await,
        }
        Ok(())
    }
}
