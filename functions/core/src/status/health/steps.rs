//! Orders an etcd cluster's steps, in view of the other etcd clusters on its nodes.

use etcd_backup_contract::advice::Step;
use etcd_backup_contract::status::{FindingKind, Need};
use etcd_backup_contract::text;

use super::HealthAssessor;
use crate::model::catalog::failover::StandbyEtcdCluster;
use crate::model::ec2::ids::EtcdClusterId;
use crate::model::evidence::ClusterEvidence;
use crate::model::inventory::state::EtcdClusterState;
use crate::model::members::QuorumState;
use crate::model::members::diagnosis::EtcdClusterDiagnosis;
use crate::model::restores::undone::recently_undone;
use crate::status::after_restore::{
    closing_steps, introduce_steps, lacks_members, partial_undo_step,
};
use crate::status::health_report::HealthReport;
use crate::status::missing_groups::are_groups_gone;
use crate::status::next_steps::{StageObstacles, next_steps};
use crate::status::restart::Restart;
use crate::status::restore_offer::RestoreOffer;

impl HealthAssessor<'_> {
    /// `on_nodes` has all etcd clusters of the cluster, including this one.
    pub(super) fn add_steps(
        &self,
        report: &mut HealthReport,
        state: &EtcdClusterState<'_>,
        diagnosis: &EtcdClusterDiagnosis<'_>,
        on_nodes: &[(&EtcdClusterState<'_>, &EtcdClusterDiagnosis<'_>)],
    ) {
        let (snapshots, now) = (&self.listing.snapshots, self.now);
        let healths: Vec<_> = on_nodes.iter().map(|(_, it)| it.health).collect();
        let others = on_nodes
            .iter()
            .filter(|(other, _)| other.etcd_cluster != state.etcd_cluster);
        let siblings: Vec<_> = others.clone().map(|(_, diagnosis)| *diagnosis).collect();

        report.urgency.are_groups_gone = are_groups_gone(&healths, self.listing.signals());
        report.urgency.lacks_quorum = on_nodes.iter().any(|(_, diagnosis)| {
            diagnosis.treatment.is_some() && diagnosis.health.quorum() != QuorumState::Available
        });

        let closing = closing_steps(report, state, diagnosis, &siblings, snapshots, now);
        report.has_closing_steps = !closing.is_empty();
        let is_held = report.need == Need::Rejoin || siblings.iter().any(|it| lacks_members(it));
        let repeats_restore = report.has_closing_steps && !is_held;
        let restart = Restart::new(diagnosis.health, &healths, snapshots, now);
        if repeats_restore && report.need.is_urgent() && restart.is_sufficient {
            report.repair = vec![restart.as_repair()];
        }

        let offer = || {
            let evidence =
                ClusterEvidence::collect(self.signals, snapshots, &state.etcd_cluster, now);
            let signals = self.listing.signals();
            let lacks_group = are_groups_gone(&healths, signals)
                || healths
                    .iter()
                    .any(|it| it.has_volume_without_group(signals));
            RestoreOffer::new(&evidence, lacks_group, now)
        };
        let obstacles =
            StageObstacles::find(on_nodes, state, &self.restores, &restart, snapshots, now);
        report.steps = next_steps(report, diagnosis.wait.as_ref(), &offer, &obstacles);
        let index = match report.need {
            // The first step says what to do, and the others run kops.
            Need::Rejoin => report.steps.len().min(1),
            need if need.is_urgent() => report.steps.len(),
            // A backup can wait, and is of no use while the nodes are stopped.
            _ => 0,
        };
        report.steps.splice(index..index, closing);
        if repeats_restore {
            introduce_steps(report, diagnosis, &restart, now);
        }
        let mut others = others.map(|(other, _)| other);
        if let Some(wiped) = others.find(|other| other.lineage().has_fresh_wipe()) {
            hold_nodes(report, diagnosis, &wiped.etcd_cluster);
        }
        let cautions = &mut report.cautions;
        if report.has_closing_steps {
            let mut healths = healths.iter();
            cautions.extend(healths.find_map(|it| partial_undo_step(it, self.listing, now)));
        }
        cautions.extend(self.left_out_step(on_nodes));
        if report.has_closing_steps && report.has_unlisted_members {
            // The members that the restore has removed look lost until a backup accepts that.
            cautions.push(Step::new(
                "Keep kops paused until the cluster spec has only the members that now have a volume",
            ));
        }
    }

    /// Every etcd cluster gets this step, because the steps of each may start the nodes.
    fn left_out_step(
        &self,
        on_nodes: &[(&EtcdClusterState<'_>, &EtcdClusterDiagnosis<'_>)],
    ) -> Option<Step> {
        let intact = on_nodes.iter().filter(|(state, diagnosis)| {
            !matches!(
                diagnosis.need,
                Some(Need::FinishRestore | Need::Restore | Need::Deleted)
            ) && !state.lineage().has_fresh_wipe()
                && recently_undone(diagnosis.health, self.now).is_empty()
        });
        let intact = intact.map(|(state, _)| &state.etcd_cluster);
        let mut states = on_nodes.iter().map(|(state, _)| state);
        states.find_map(|state| self.restores.left_out_step(state, intact.clone()))
    }
}

/// Keeps stopped nodes from starting beside another etcd cluster whose data was just replaced.
fn hold_nodes(
    report: &mut HealthReport,
    diagnosis: &EtcdClusterDiagnosis<'_>,
    wiped: &EtcdClusterId,
) {
    let is_stopped = matches!(report.need, Need::Start | Need::Attach)
        || (report.has_closing_steps && !diagnosis.health.detached().is_empty());
    if is_stopped && !report.has_fresh_wipe {
        report.steps = vec![Step::new(text![
            "Do not start any node until {wiped} is restored, or you have accepted its new data"
        ])];
        report.urgency.is_waiting = true;
    }
}

/// Puts the restore of the cluster's copies before any other step. Nodes that start earlier run an
/// empty or stale etcd.
pub(super) fn add_failover(report: &mut HealthReport, standby: &[StandbyEtcdCluster]) {
    let id = &report.etcd_cluster;
    let own = standby.iter().find(|standby| standby.id == *id);
    let sibling = || {
        let mut standby = standby.iter();
        standby.find(|standby| standby.id.cluster == id.cluster)
    };
    let has_volumes = report.members.iter().any(|member| member.volume.is_some());
    if let Some(own) = own.filter(|own| own.is_failing_over) {
        // `backup` reports such a loss too, and knows nothing of the failover.
        let mut members = report.members.iter();
        let is_lost = report.need == Need::Restore && members.any(|it| it.volume.is_none());
        report.need = Need::Restore;
        report.urgency.need = Need::Restore;
        report.finding = (has_volumes && !is_lost).then_some(FindingKind::CopiesNotRestored);
        report.cautions.clear();
        report.steps = vec![Step::new(own.advice())];
    } else if let Some(first) = own.or_else(sibling) {
        if let Some(own) = own.filter(|_| has_volumes && !report.need.is_urgent()) {
            if own.has_started_empty() {
                report.need = Need::Compare;
                report.urgency.need = Need::Compare;
                report.finding = Some(FindingKind::CopiesNotRestored);
            } else {
                report.need = Need::Attach;
            }
        }
        let is_stopped = own.is_some() || first.is_failing_over;
        let mut steps = vec![Step::new(first.advice())];
        // Otherwise these steps would advise against a restore, and start the nodes.
        if !is_stopped || !matches!(report.need, Need::Start | Need::Attach) {
            steps.extend(report.all_steps().cloned());
        }
        report.cautions.clear();
        report.steps = steps;
    }
}
