//! The readiness check of `restore`: an ordinary rollback plan that is never applied.

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::readiness::{Problem, ProblemKind, Report, Unchecked};
use etcd_backup_contract::restore::{Event, Mode};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};

use super::observed::RestoreObservation;
use super::plan::planner::plan;
use super::plan::restore_plan::RestorePlan;
use super::request::validated::RestoreOperation;
use super::selection::latest::has_default_point;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::slot::{Slot, SlotInterval};
use crate::model::point::advice::verify_event;
use crate::model::raft::startup::StartupAssessment;
use crate::model::readiness::{self, NoPlanReason, point_to_check};
use crate::model::restore_tags::id::RestoreId;
use crate::model::settings::RestoreSettings;
use crate::model::volume_plan::point::RecoveryPoints;

/// A rollback to the latest restorable point, planned only as a readiness check.
#[derive(Debug)]
pub struct RollbackCheck {
    /// The restore plan, which is never applied.
    pub plan: RestorePlan,
    slot: Slot,
    is_unverified: bool,
    /// Whether `latest` finds no point until one is verified.
    needs_verification: bool,
}

impl RollbackCheck {
    /// Plans the rollback, using the timestamp in `id` as the current time.
    pub fn plan(
        observed: &RestoreObservation,
        etcd_cluster: &EtcdClusterId,
        settings: &RestoreSettings,
        interval: SlotInterval,
        id: RestoreId,
    ) -> Result<Self, NoPlanReason> {
        let now = id.planned_at();
        let point = point_to_check(
            etcd_cluster,
            &observed.volumes,
            &observed.snapshots,
            interval,
            now,
        )?;
        let event = Event {
            recovery_point: Some(point.slot.to_string()),
            replace: Some(true),
            // Accept an unknown start order. A real restore would determine the order by verifying
            // the point first, but the check must not write verdicts.
            allow_unordered: matches!(point.assess_startup(), StartupAssessment::Unknown { .. })
                .then_some(true),
            ..etcd_cluster.event(Mode::Plan)
        };
        let request = RestoreOperation::from_event(event, &settings.clusters, id)
            .map_err(Refusal::invalid)?;
        let RestoreOperation::Plan(request) = request else {
            unreachable!("the mode is `plan`");
        };
        let points = RecoveryPoints::new(etcd_cluster, &observed.snapshots);
        Ok(Self {
            plan: plan(observed, &request, settings, now)?,
            slot: point.slot,
            is_unverified: point.lacks_verdict(),
            needs_verification: !has_default_point(&points),
        })
    }

    /// Builds the readiness report from the plan and the warnings from EC2 dry runs.
    #[must_use]
    pub fn report(self, dry_runs: Vec<Warning>) -> Report {
        let Self {
            mut plan,
            slot,
            is_unverified,
            needs_verification,
        } = self;
        let id = &plan.etcd_cluster;
        // Attached volumes would not block a real restore, because the operator stops the nodes
        // before applying the plan.
        plan.refusals
            .retain(|refusal| refusal.kind != RefusalKind::VolumeAttached);
        let mut report = readiness::plan_report(id, slot.time(), plan.refusals, plan.warnings);
        if needs_verification {
            let message = text![
                "{id} has no verified recovery point, so a default restore would fail. To verify \
                 one, or to see why it cannot be read, ",
                Remedy::send(verify_event(id, slot))
            ];
            report
                .warnings
                .insert(0, id.warning(WarningType::NotExamined, message));
        }
        for warning in dry_runs {
            if warning.kind == WarningType::LabelsRefused {
                report.warnings.push(warning);
            } else {
                report.problems.push(Problem {
                    kind: ProblemKind::Warning(warning.kind),
                    cluster: warning.cluster,
                    message: warning.message,
                });
            }
        }
        report.unchecked.push(Unchecked::new(
            "AMIs, Auto Scaling groups and etcd-manager's store, which only `recover` checks",
            &[],
        ));
        if is_unverified {
            let message = format!("the data of {id}, because {slot} has not been verified");
            report.unchecked.push(Unchecked::new(message, &[]));
        }
        if plan.retire.is_empty() {
            let message = format!("retagging the volumes of {id}, because it has none");
            report.unchecked.push(Unchecked::new(
                message,
                &["ec2:CreateTags", "ec2:DeleteTags"],
            ));
        }
        report
    }
}
