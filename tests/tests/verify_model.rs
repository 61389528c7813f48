//! Tests `verify` against a reference model. Random sequences run with the real binary against
//! simulated AWS: snapshots complete or fail, notifications arrive once, twice or never, and sweeps
//! finish or crash. The model knows each snapshot's contents, and checks the invariants after every
//! invocation. [`crate::sequences`] runs the sequences.

mod invariants;
mod operations;
mod simulation;

use operations::{VerifyModelFault, VerifyModelOp};
use simulation::VerifySimulation;

use crate::sequences::{ModelCheckResult, SequenceTest, pick};

/// Situations that the default cases must cover, so that the test cannot pass vacuously. Operations
/// are identified by their variant names.
const REQUIRED_COVERAGE: [&str; 8] = [
    "a snapshot fails",
    "Lost",
    "Notified",
    "Sweep",
    "Concurrent",
    "killed",
    "injected faults",
    "told",
];

#[test]
fn slow_invariants_hold_for_random_sequences() {
    let sequences = SequenceTest {
        name: "verify_model",
        cases: 24,
        required_coverage: &REQUIRED_COVERAGE,
    };
    sequences.run(
        operations::arb_sequence,
        async |account, (), operations, tally| {
            let mut simulation = VerifySimulation::new(account, tally).await;
            for operation in operations {
                simulation.execute(operation).await?;
            }
            simulation.settle_and_check().await
        },
    );
}

impl VerifySimulation<'_> {
    async fn execute(&mut self, operation: &VerifyModelOp) -> ModelCheckResult {
        match operation {
            VerifyModelOp::CreatePoint { corrupt } => self.create_point(*corrupt).await,
            VerifyModelOp::FinishSnapshot { index, fails } => {
                self.finish_snapshot(*index, *fails).await;
            }
            VerifyModelOp::CompleteAllSnapshots => self.complete_all_snapshots().await,
            VerifyModelOp::Lost(index) => {
                if !self.notifications.is_empty() {
                    self.notifications
                        .remove(usize::from(*index) % self.notifications.len());
                }
            }
            VerifyModelOp::Notified { index, fault } => {
                // Keep the notification in the list, because it may be redelivered.
                let Some(event) = pick(&self.notifications, *index).cloned() else {
                    return Ok(());
                };
                self.deliver(&event, *fault).await;
            }
            VerifyModelOp::Sweep(fault) => {
                self.deliver(&VerifySimulation::sweep_event(), *fault).await;
            }
            VerifyModelOp::Concurrent(index) => {
                let event = pick(&self.notifications, *index)
                    .cloned()
                    .unwrap_or_else(VerifySimulation::sweep_event);
                self.deliver_concurrently(&event, &VerifySimulation::sweep_event())
                    .await;
            }
        }
        self.check().await
    }

    /// Completes all snapshots, sweeps without faults and checks the final verdicts. Several sweeps
    /// are needed, because one may defer a snapshot that crashed an earlier sweep.
    async fn settle_and_check(&mut self) -> ModelCheckResult {
        self.complete_all_snapshots().await;
        for _ in 0..3 {
            self.deliver(&VerifySimulation::sweep_event(), VerifyModelFault::None)
                .await;
        }
        self.check().await?;
        self.check_all_verified().await
    }
}
