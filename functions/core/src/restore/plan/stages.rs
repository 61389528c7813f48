//! Assigns a restore's members to stages.

use std::collections::BTreeSet;

use etcd_backup_contract::advice::{Remedy, Text, enabled_flag, field_error, join};
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::warning::{Warning, WarningType};
use etcd_backup_contract::{field, text};

use crate::model::ec2::ids::{EtcdClusterId, Member};
use crate::model::ec2::slot::Slot;
use crate::model::point::advice::{contradiction_remedies, verify_event, voters_missing_warning};
use crate::model::raft::startup::{MemberContradiction, StartupAssessment};
use crate::model::raft::verdict::Verdict;
use crate::model::volume_plan::source::RestoreSource;
use crate::model::volume_plan::stages::Stages;
use crate::restore::request::validated::{AllowedRisk, RestoreRequest};
use crate::restore::selection::selected::RestoreSelection;

/// A restore's stages, with any refusals and warning about the start order.
pub(super) struct StagePlan {
    pub stages: Stages,
    pub refusals: Vec<Refusal>,
    /// A warning that the start order is unknown and the operator has accepted that risk, or that
    /// no start order lets the members elect a leader.
    pub warning: Option<Warning>,
}

/// Determines the stages. An apply uses the stages in its event, because the restore may already
/// have started. Fails if the event's stages cannot have come from a plan for these members.
pub(super) fn plan_stages(
    request: &RestoreRequest,
    selection: &RestoreSelection<'_>,
) -> Result<StagePlan, Refusal> {
    let mut staging = StagePlan {
        stages: Stages::single_stage(&selection.sources),
        refusals: Vec::new(),
        warning: None,
    };
    // No member starts from an inspection volume, so the order does not matter.
    if !request.cut_over {
        return Ok(staging);
    }
    staging.order_by_positions(request, selection);
    if let Some(apply) = &request.apply {
        staging.use_requested_stages(&apply.stages, selection)?;
    }
    Ok(staging)
}

impl StagePlan {
    /// Derives the start order from the members' Raft log positions.
    fn order_by_positions(&mut self, request: &RestoreRequest, selection: &RestoreSelection<'_>) {
        let etcd_cluster = &selection.sources.etcd_cluster;
        match &selection.start_order {
            None => {}
            // If the order is known it is used, even if `allow_unordered` is set.
            Some(StartupAssessment::Ordered(order)) => self.stages = Stages(order.stages.clone()),
            Some(StartupAssessment::Inconsistent(contradiction)) => {
                self.refusals
                    .push(contradiction_refusal(contradiction, selection));
            }
            Some(StartupAssessment::NoMajority(no_majority)) => {
                self.warning = Some(voters_missing_warning(etcd_cluster, *no_majority));
            }
            Some(StartupAssessment::Unknown { .. }) if request.allows(AllowedRisk::Unordered) => {
                self.warning = Some(unordered_warning(etcd_cluster));
            }
            Some(StartupAssessment::Unknown {
                reason,
                needs_verification,
            }) => {
                let point_to_verify = if *needs_verification {
                    selection.slot.or(selection.trusted_slot())
                } else {
                    None
                };
                self.refusals
                    .push(unknown_order_refusal(reason, selection, point_to_verify));
            }
        }
    }

    /// Adopts the stages in the event, and adds a refusal if they differ from the currently
    /// computed order.
    fn use_requested_stages(
        &mut self,
        requested: &[BTreeSet<Member>],
        selection: &RestoreSelection<'_>,
    ) -> Result<(), Refusal> {
        if requested.is_empty() {
            // A single-member plan lists no stages.
            if selection.sources.members.len() > 1 {
                let message = field_error(field!(restore.stages), "is missing; plan first");
                self.refusals.push(Refusal::invalid(message));
            }
            return Ok(());
        }
        // Skip this check if the snapshot selection already has a refusal, which better explains
        // why a member is missing.
        if selection.refusals.is_empty() {
            check_same_members(requested, selection)?;
        }
        if self.refusals.is_empty() && !is_same_order(&self.stages, requested) {
            let message = text![
                "`verify` has new results since the plan, and the members would now start in a \
                 different order: ",
                Remedy::plan_again(),
            ];
            self.refusals
                .push(Refusal::new(RefusalKind::PlanChanged, message));
        }
        self.stages = Stages(
            requested
                .iter()
                .map(|stage| stage.iter().cloned().collect())
                .collect(),
        );
        Ok(())
    }
}

/// Checks that the event's stages contain exactly the restored members.
fn check_same_members(
    requested: &[BTreeSet<Member>],
    selection: &RestoreSelection<'_>,
) -> Result<(), Refusal> {
    let requested: BTreeSet<&Member> = requested.iter().flatten().collect();
    let restored: BTreeSet<&Member> = selection.sources.restored_members().collect();
    if requested == restored {
        return Ok(());
    }
    let reason = text![
        format!(
            "the plan lists {}, but this restore has members {}; ",
            join(requested),
            join(restored)
        ),
        Remedy::plan_again(),
    ];
    Err(Refusal::invalid(field_error(
        field!(restore.stages),
        reason,
    )))
}

/// Whether the stages have the same members. The order within a stage does not matter.
fn is_same_order(stages: &Stages, requested: &[BTreeSet<Member>]) -> bool {
    let planned: Vec<BTreeSet<Member>> = stages
        .0
        .iter()
        .map(|stage| stage.iter().cloned().collect())
        .collect();
    planned == requested
}

fn contradiction_refusal(
    contradiction: &MemberContradiction,
    selection: &RestoreSelection<'_>,
) -> Refusal {
    let mut message = text![
        "the members' snapshots contradict each other: {contradiction}. They would not form a \
         consistent etcd cluster. "
    ];
    if let Some(slot) = selection.slot {
        let etcd_cluster = &selection.sources.etcd_cluster;
        message.push(contradiction_remedies(etcd_cluster, slot, contradiction));
    }
    Refusal::new(RefusalKind::SetContradicts, message)
}

fn unordered_warning(etcd_cluster: &EtcdClusterId) -> Warning {
    let message = text![
        field!(restore.allow_unordered),
        ": all members are tagged at once. If a member starts without entries that another has \
         seen committed, that other member can hang indefinitely with no error",
    ];
    etcd_cluster.warning(WarningType::RefusalOverridden, message)
}

/// Returns the refusal for an unknown start order. If verifying a point could determine the order,
/// it suggests doing so.
fn unknown_order_refusal(
    reason: &str,
    selection: &RestoreSelection<'_>,
    point_to_verify: Option<Slot>,
) -> Refusal {
    let etcd_cluster = &selection.sources.etcd_cluster;
    let findings = selection
        .sources
        .members
        .iter()
        .filter_map(RestoreSource::verification);
    let worst_verdict = findings.map(|verification| verification.verdict).max();
    let alternative = match point_to_verify {
        Some(slot) => text![
            "It is safer to verify the point first, and then create a new plan. To verify it, ",
            Remedy::send(verify_event(etcd_cluster, slot))
        ],
        None if worst_verdict == Some(Verdict::Unsupported) => text![
            "Choose another point, or ",
            Remedy::PlanAgain(enabled_flag(field!(restore.allow_unordered)))
        ],
        None => Text::from("Choose another point"),
    };
    let message = text![
        "the safe order for starting the members is unknown: {reason}. Setting ",
        field!(restore.allow_unordered),
        " tags them all at once anyway. ",
        alternative,
    ];
    Refusal::new(RefusalKind::PositionUnknown, message)
}
