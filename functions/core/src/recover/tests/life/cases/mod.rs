//! Scripted cases for the lifecycle simulation.

mod advice;
mod alarm;
mod combined;
mod damage;
mod deletion;
mod divergence;
mod health;
mod members;
mod names;
mod new_data;
mod nodes;
mod points;
mod readiness;
mod replacement;
mod same_second;
mod second_failure;
mod shared_nodes;
mod summaries;

use etcd_backup_contract::advice::{Part, Remedy};
use etcd_backup_contract::backup;
use etcd_backup_contract::restore::Event;
use etcd_backup_contract::status::{EtcdClusterStatus, Need};
use etcd_backup_contract::warning::{Warning, WarningType};

use super::events::MemberFault;
use super::{ClusterLifecycle, MAIN_AND_EVENTS, ONLY_MAIN};
use crate::model::fixtures::main_etcd_cluster;
use crate::recover::{Outcome, ProposalOutcome, RecoveryRequest, Response};
use crate::restore::{Mode, RefusalKind};

fn warning_kinds(warnings: &[Warning]) -> Vec<WarningType> {
    warnings.iter().map(|warning| warning.kind).collect()
}

impl ClusterLifecycle {
    /// Creates a cluster and runs it until just after 05:00, when that hour's recovery point is
    /// verified.
    fn with_members(size: usize, etcd_clusters: &'static [&'static str]) -> Self {
        let mut lifecycle = Self::new(etcd_clusters);
        lifecycle.create_cluster_with_size(size);
        lifecycle.advance_hours(3);
        lifecycle
    }

    fn advance_hours(&mut self, hours: usize) {
        self.wait_hours(hours).unwrap();
    }

    fn create_manual_backup(&mut self) {
        self.invoke_backup(&backup::Event::default()).unwrap();
    }

    fn fail_members(&mut self, fault: MemberFault, members: &[&str]) {
        for member in members {
            self.inject_fault(fault, "main", member);
        }
        self.settle();
    }

    fn most_urgent(&self) -> EtcdClusterStatus {
        self.status().etcd_clusters.remove(0)
    }

    /// Returns the point that a plan selects if it may not verify any.
    fn planned_point(&self) -> String {
        let event = Event {
            allow_unordered: Some(true),
            ..main_etcd_cluster().event(Mode::Plan)
        };
        let plan = self.plan(event).unwrap();
        plan.slot.unwrap().time().strftime("%dT%R").to_string()
    }

    fn expect_plan(&mut self, request: &RecoveryRequest) -> Response {
        match self.sim.dry_run(request) {
            ProposalOutcome::Ready(proposal) => proposal.response,
            other => panic!("expected a ready proposal: {other:?}"),
        }
    }

    fn expect_refusal(&mut self, request: &RecoveryRequest) -> RefusalKind {
        match self.sim.propose(request) {
            ProposalOutcome::Refused(refusals) => refusals[0].kind,
            other => panic!("expected a refusal: {other:?}"),
        }
    }

    /// Follows this tool's advice and asserts that all invariants hold.
    fn assert_recovers(&mut self) {
        assert_eq!(
            self.repair_and_check(),
            Ok(()),
            "{}",
            self.event_log.join("\n")
        );
    }
}
