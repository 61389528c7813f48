//! Compares the metrics and the readiness checks with the true state of the cluster.

use etcd_backup_contract::readiness::{ProblemKind, Report};
use jiff::SignedDuration;

use super::ClusterLifecycle;
use super::functions::ALL_CLUSTERS;
use super::invariants::LifecycleResult;
use crate::backup::MemberProblem;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::ec2::scope::{ClusterSet, Scope};
use crate::model::readiness::{NoPlanReason, select};
use crate::model::recovery::record::RecoveryRecord;
use crate::model::restore_tags::id::RestoreId;
use crate::recover::tests::operator;
use crate::recover::{ProposalOutcome, RecoveryRequest, check_report, proposal_to_check};
use crate::restore::RefusalKind;
use crate::restore::check::RollbackCheck;

/// Hours until exemptions have expired and `verify` has read two more recovery points.
const HOURS_UNTIL_ALARM: usize = 7;

pub(super) fn has_problem(report: &Report, kind: RefusalKind) -> bool {
    report
        .problems
        .iter()
        .any(|problem| problem.kind == ProblemKind::Refusal(kind))
}

impl ClusterLifecycle {
    /// The reports of `restore` and `recover`, in that order. All dry runs succeed.
    pub(super) fn readiness(&self, scope: &Scope) -> [Report; 2] {
        let selection = select(
            &self.listing(),
            &ClusterSet::ALL,
            scope,
            self.period,
            self.sim.now,
        );
        [Self::check_restore, Self::check_recover].map(|check| {
            let mut report = selection.report.clone();
            for id in selection.to_check.values().flatten() {
                report.merge(
                    check(self, id).unwrap_or_else(|not_planned| not_planned.into_report(id)),
                );
            }
            report
        })
    }

    pub(super) fn check_restore(&self, id: &EtcdClusterId) -> Result<Report, NoPlanReason> {
        let (observed, settings) = (self.observed_by_restore(), operator::settings().restore);
        let restore_id = RestoreId::new(self.sim.now, 1);
        Ok(
            RollbackCheck::plan(&observed, id, &settings, self.period, restore_id)?
                .report(Vec::new()),
        )
    }

    pub(super) fn check_recover(&self, id: &EtcdClusterId) -> Result<Report, NoPlanReason> {
        let mut sim = self.sim.clone();
        let proposed = match sim.dry_run(&RecoveryRequest::readiness_check(id.name.clone(), true)) {
            ProposalOutcome::Ready(proposal) => Ok(*proposal),
            ProposalOutcome::Refused(refusals) => Err(refusals),
            other => panic!("unexpected check outcome: {other:?}"),
        };
        let proposal = proposal_to_check(id, proposed, &sim.aws, self.period, sim.now)?;
        Ok(check_report(id, proposal, Vec::new()))
    }

    pub(super) fn has_expired_restore(&self) -> bool {
        self.abandoned_at
            .is_some_and(|at| self.sim.now.duration_since(at) >= SignedDuration::from_hours(6))
    }

    /// Checks that a healthy cluster is ready, and that an abandoned restore or missing group is
    /// reported.
    pub(super) fn check_readiness(&self) -> LifecycleResult {
        let lacks_group = !self.sim.members.iter().all(|member| self.has_group(member));
        // With any other fault, either result can be right.
        if !self.is_fully_healthy() && !self.has_expired_restore() && !lacks_group {
            return Ok(());
        }
        let [restore_report, recover_report] = self.readiness(&ALL_CLUSTERS);
        for report in [&restore_report, &recover_report] {
            let is_right = if self.has_expired_restore() {
                has_problem(report, RefusalKind::RestoreInProgress)
            } else {
                report.problems.is_empty() || !self.is_fully_healthy()
            };
            if !is_right {
                return Err(format!("the readiness check is wrong: {report:?}"));
            }
        }
        if lacks_group && !recover_report.checked.is_empty() && recover_report.problems.is_empty() {
            return Err("`recover` is ready without a group".to_owned());
        }
        Ok(())
    }

    /// Checks that, without intervention, a member metric rises above 0 if and only if a member is
    /// not working.
    pub(super) fn check_monitoring(&self) -> LifecycleResult {
        self.check_readiness()?;
        let mut later = self.clone();
        later.wait_hours(HOURS_UNTIL_ALARM)?;
        if later.has_expired_restore() {
            later.check_readiness()?;
        }
        later.check_quorum_alarm()?;
        let all_work = later.etcd_clusters.iter().all(|etcd| {
            later
                .sim
                .members
                .iter()
                .all(|member| later.is_member_working(etcd, member))
        });
        let metrics = later.metrics();
        let reported: usize = metrics
            .iter()
            .map(|cluster| cluster.missing + cluster.stalled + cluster.not_working)
            .sum();
        // Once the removed members' leftover volumes are deleted, `backup` reports those members
        // and asks for `accept_members`. That is intended, so allow for them in the metrics.
        let plans = later.next_backup().etcd_clusters;
        let removed = plans
            .iter()
            .flat_map(|plan| &plan.members)
            .filter(|member| member.problem == Some(MemberProblem::MembersShrunk))
            .count();
        // A cluster that has had no volumes for a week counts as deleted, and has no metrics.
        if all_work != (reported == removed) && !metrics.is_empty() {
            return Err(format!(
                "the metrics are wrong (all members working: {all_work}): {metrics:?}"
            ));
        }
        Ok(())
    }

    /// Runs the monitoring checks for a recovery that was just killed and is never resumed.
    pub(super) fn check_abandoned_recovery(&self) -> LifecycleResult {
        if !self.sim.aws.has_open_record() {
            return Ok(());
        }
        let mut abandoned = self.clone();
        abandoned.abandoned_at = Some(
            self.sim
                .aws
                .records()
                .iter()
                .map(RecoveryRecord::started_at)
                .max()
                .unwrap(),
        );
        abandoned.check_monitoring()
    }
}
