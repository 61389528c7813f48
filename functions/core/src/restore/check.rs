//! The readiness check of `restore`: an ordinary rollback plan that is never applied.

use std::collections::BTreeMap;

use etcd_backup_contract::advice::Remedy;
use etcd_backup_contract::error::{Refusal, RefusalKind};
use etcd_backup_contract::readiness::{Problem, ProblemKind, Report, Unchecked};
use etcd_backup_contract::restore::{Event, Mode, ResolvedRequest};
use etcd_backup_contract::text;
use etcd_backup_contract::warning::{Warning, WarningType};

use super::advice::offer::Advisor;
use super::observed::RestoreObservation;
use super::plan::planner::plan;
use super::plan::restore_plan::RestorePlan;
use super::request::validated::RestoreOperation;
use super::selection::latest::has_default_point;
use super::selection::zones::ZoneGuesser;
use crate::model::catalog::failover::standby_etcd_clusters;
use crate::model::catalog::{CopiedHistory, DataCatalog, DataRequest, Recommendation};
use crate::model::ec2::ids::{EtcdClusterId, Member};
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
    /// Whether no point can be restored until it is verified.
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
        let snapshots = observed.snapshots.classified();
        let points = observed.snapshots.points(etcd_cluster);
        let catalog = DataCatalog::new(etcd_cluster, points, snapshots, &observed.volumes, now);
        let standby = standby_etcd_clusters(snapshots, &observed.volumes, now);
        let standby = standby.iter().find(|standby| standby.id == *etcd_cluster);
        let copies = match standby {
            Some(standby) => Some(&standby.copies),
            None => catalog.choose_history(&DataRequest::default()).copies(),
        };
        if let Some(copies) = copies {
            return Self::plan_failover(observed, etcd_cluster, copies, settings, id);
        }
        let point = point_to_check(
            etcd_cluster,
            &observed.volumes,
            &observed.snapshots,
            interval,
            now,
        )?;
        let best = catalog.recommend(&DataRequest::default());
        // A restore may prefer a later quorum. The check cannot follow it past a verification.
        let recommended = best.filter(|best| best.verify.is_none()).and_then(|best| {
            let mut all = points.iter();
            Some((
                all.find(|point| Some(point.slot) == best.entry.point)?,
                best,
            ))
        });
        let (point, quorum) = match &recommended {
            Some((point, best)) if best.members.len() < best.entry.member_count => (
                *point,
                Some(best.members.iter().map(Member::to_string).collect()),
            ),
            Some((point, _)) => (*point, None),
            None => (&point, None),
        };
        let event = Event {
            recovery_point: Some(point.slot.to_string()),
            replace: Some(true),
            others: quorum.is_some().then(|| "empty".to_owned()),
            members: quorum,
            // Accept an unknown start order. A real restore would determine the order by verifying
            // the point first, but the check must not write verdicts.
            allow_unordered: matches!(point.assess_startup(), StartupAssessment::Unknown { .. })
                .then_some(true),
            ..etcd_cluster.event(Mode::Plan)
        };
        Ok(Self {
            plan: plan_event(event, observed, settings, id)?,
            slot: point.slot,
            is_unverified: point.lacks_verdict(),
            needs_verification: !has_default_point(&RecoveryPoints::new(
                etcd_cluster,
                &observed.snapshots,
            )),
        })
    }

    /// Plans the restore that `{}` would suggest, with any guessed zones.
    fn plan_failover(
        observed: &RestoreObservation,
        etcd_cluster: &EtcdClusterId,
        copies: &CopiedHistory,
        settings: &RestoreSettings,
        id: RestoreId,
    ) -> Result<Self, NoPlanReason> {
        let wanted = DataRequest::default();
        let Some(best) = copies.catalog.recommend(&wanted) else {
            let message = text![
                format!(
                    "{etcd_cluster} has no usable copy from {}. To see why, ",
                    copies.region
                ),
                Remedy::send(etcd_cluster.event(Mode::List))
            ];
            return Err(Refusal::new(RefusalKind::NoSuchRecoveryPoint, message).into());
        };
        let options = Event {
            replace: Some(true),
            allow_unordered: Some(true),
            ..Event::default()
        };
        let EtcdClusterId { cluster, name } = etcd_cluster;
        let advisor = Advisor {
            etcd_cluster,
            catalog: &copies.catalog,
            copied_from: Some(&copies.region),
            wanted: &wanted,
            request: &ResolvedRequest::new(options, cluster.as_str(), name.as_str(), None),
            zones: &BTreeMap::new(),
            zone_guesser: ZoneGuesser::new(observed),
            foreign: settings.foreign,
            now: id.planned_at(),
        };
        // Without verification, the event must list the members of a partial point.
        let event = advisor
            .offer(&Recommendation {
                verify: None,
                ..best
            })
            .event;
        Ok(Self {
            plan: plan_event(event, observed, settings, id)?,
            slot: Slot::at(best.entry.time),
            is_unverified: best.verify.is_some(),
            needs_verification: false,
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
        for checked in &mut report.checked {
            checked.source_region = plan.copied_from.as_ref().map(ToString::to_string);
        }
        if needs_verification {
            let message = text![
                "{id} has no verified recovery point, so a restore must wait for that. To verify \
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

fn plan_event(
    event: Event,
    observed: &RestoreObservation,
    settings: &RestoreSettings,
    id: RestoreId,
) -> Result<RestorePlan, Refusal> {
    let now = id.planned_at();
    // The check plans each etcd cluster alone, but a real restore would move them together.
    let event = Event {
        allow_split_zones: Some(true),
        ..event
    };
    let request = RestoreOperation::from_event(event, &settings.clusters, id);
    let RestoreOperation::Plan(request) = request.map_err(Refusal::invalid)? else {
        unreachable!("the mode is `plan`");
    };
    plan(observed, &request, settings, now)
}
