//! Tests `restore` against a reference model. Random sequences of plans, applies, second stages and
//! undos run with the real binary against simulated AWS. The function can crash at any call while
//! other actors modify the account. After each invocation, the model checks the invariants for
//! every tag change in the call log. [`crate::sequences`] runs the sequences.

mod delivery;
mod final_checks;
mod interference;
mod interrupted;
mod invariants;
mod operations;
mod refusals;
mod replay;
mod responses;
mod restores;
mod simulation;

use delivery::RestoreEventKind;
use operations::RestoreModelOp;
use simulation::RestoreSimulation;

use crate::sequences::{ModelCheckResult, SequenceTest};

/// Situations that the default cases must cover, so that the test cannot pass vacuously.
const REQUIRED_COVERAGE: [&str; 11] = [
    "applied",
    "already",
    "interrupted",
    "planned in stages",
    "plan with refusals",
    "second stage applied",
    "under way",
    "undone",
    "undone on the way",
    "resumed",
    "RandomFaults",
];

#[test]
fn invariants_hold_for_random_sequences() {
    let sequences = SequenceTest {
        name: "restore_model",
        cases: 48,
        required_coverage: &REQUIRED_COVERAGE,
    };
    sequences.run(
        operations::arb_sequence,
        async |account, setup, operations, tally| {
            let mut simulation = RestoreSimulation::new(account, setup, tally).await;
            for operation in operations {
                simulation.execute(operation).await?;
            }
            simulation.finish_and_undo_all().await
        },
    );
}

impl RestoreSimulation<'_> {
    async fn execute(&mut self, operation: &RestoreModelOp) -> ModelCheckResult {
        match operation {
            RestoreModelOp::Plan(request) => self.plan(request).await?,
            RestoreModelOp::Restore(request, fault) => {
                self.plan(request).await?;
                self.send_to_recent(0, RestoreEventKind::Apply, *fault)
                    .await?;
            }
            RestoreModelOp::Apply(index, fault) => {
                self.send_to_recent(*index, RestoreEventKind::Apply, *fault)
                    .await?;
            }
            RestoreModelOp::SecondStage {
                index,
                allow_unattached,
                fault,
            } => {
                let then = RestoreEventKind::SecondStage {
                    allow_unattached: *allow_unattached,
                };
                self.send_to_recent(*index, then, *fault).await?;
            }
            RestoreModelOp::Undo(index, fault) => {
                self.send_to_recent(*index, RestoreEventKind::Undo, *fault)
                    .await?;
            }
            RestoreModelOp::ApplyConcurrently(first, second) => {
                self.apply_concurrently(*first, *second).await?;
            }
            RestoreModelOp::StartNodes { index, backdated } => {
                self.start_nodes(*index, *backdated).await;
            }
            RestoreModelOp::StopNodes => self.stop_nodes().await,
            RestoreModelOp::AddConflictingVolume(member) => {
                self.add_conflicting_volume(*member).await;
            }
            RestoreModelOp::DeleteConflictingVolumes => self.delete_conflicting_volumes().await,
            RestoreModelOp::DeleteMemberVolume(index) => self.delete_member_volume(*index).await,
            RestoreModelOp::SetVerdict(point, member, verdict) => {
                self.set_verdict(*point, *member, *verdict).await;
            }
        }
        Ok(())
    }
}
